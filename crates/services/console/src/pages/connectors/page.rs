//! One connector: its figures, the states and traces of its tasks, its offsets, topics and config.

use crate::cluster::facts::GroupFacts;
use crate::pages::sections::{cells, guard};
use crate::parts::number::{counted, exact, rate};
use crate::parts::table::{self, Column};
use crate::parts::text::{lines, visible};
use crate::parts::{PageAddress, form, segment};
use crate::services::connect::{Connector, Job};
use crate::visit::{Outcome, Page, PageContext};
use maud::{Html, html};
use ottla_health::jobs::{ConnectorFigures, cause_in_trace, dead_letter_topic, sink_group};
use ottla_host::secrets::Config;
use std::sync::Arc;

/// Offsets that the page lists.
const OFFSETS_MAX: usize = 100;
/// Characters of a trace that the page shows.
const TRACE_CHARS: usize = 20_000;

/// Nothing in it has a secret.
pub(super) struct Data {
    pub(super) connector: Connector,
    pub(super) config: Config,
    /// Workers before Kafka 3.5 do not show offsets.
    pub(super) offsets: Result<Vec<(String, String)>, String>,
    /// Those that the user may see.
    pub(super) topics: Vec<String>,
    pub(super) figures: Option<ConnectorFigures>,
    /// The group of a sink and its topic for dead letters, if the user may see them.
    pub(super) group: Option<Arc<GroupFacts>>,
    pub(super) dead_letters: Option<String>,
    pub(super) may_write: bool,
    /// The name of the view or stored query that it runs.
    pub(super) query_title: Option<String>,
}

pub(crate) fn link(place: &PageAddress, name: &str) -> String {
    place.link(&format!("/connectors/{}", segment(name)))
}

pub(crate) fn state(state: &str) -> Html {
    let state = state.to_lowercase();
    html! { span.bad[state == "failed"].warn[state != "failed" && state != "running"] { (visible(&state)) } }
}

/// Renders what follows the state of a connector whose records do not arrive.
pub(super) fn problems(connector: &Connector) -> Html {
    html! {
        @if connector.flow.blocker.is_some() { span.warn { ", held up" } }
        @if connector.flow.skipped > 0 { span.warn { ", skips records" } }
        @if connector.flow.omission.is_some() { span.warn { ", leaves out rows" } }
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let (name, guarded) = (cx.name(), guard::workers(cx).await?);
    let workers = guarded.service;
    let config = workers.config(name).await?;
    let (secrets, mut connector) = (workers.secrets(&config).await?, workers.connector(name).await?);
    connector.jobs.iter_mut().for_each(|job| job.trace = secrets.hide_in_text(&job.trace));
    let hide =
        |(partition, offset): (String, String)| (secrets.hide_in_text(&partition), secrets.hide_in_text(&offset));
    let offsets = match workers.offsets(name).await {
        Ok(offsets) => Ok(offsets.into_iter().map(hide).collect()),
        Err(error) => Err(secrets.hide_in_text(&error.to_string())),
    };
    // A worker with `topic.tracking.enable=false` refuses.
    let (mut topics, view) = (workers.topics(name).await.unwrap_or_default(), cx.view().await?);
    topics.retain(|topic| view.topic(topic).is_some());
    let figures = workers.figures(&connector).await;
    let figures =
        figures.map(|it| ConnectorFigures { last_error: it.last_error.map(|text| secrets.hide_in_text(&text)), ..it });
    let group = view
        .group(&sink_group(name, connector.group.as_deref(), &config))
        .filter(|_| connector.kind == "sink")
        .cloned();
    let dead_letters = dead_letter_topic(&config).filter(|topic| view.topic(topic).is_some()).map(str::to_owned);
    let data = Data {
        connector,
        config: secrets.hide_in_config(&config),
        offsets,
        topics,
        figures,
        group,
        dead_letters,
        may_write: guarded.may_write,
        query_title: view.query(name).map(|query| query.title.clone()),
    };
    Ok(render(&cx.place, &data).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let connector = &data.connector;
    let title = data.query_title.as_ref().unwrap_or(&connector.name);
    let failed = connector.tasks().filter(|task| task.has_failed()).count();
    let body = html! {
        div.title { h1 {
            (visible(title)) " "
            small { @if data.query_title.is_some() { "connector " (visible(&connector.name)) } @else { (visible(&connector.kind)) " connector" } ", " (counted(connector.tasks().count(), "task")) ", " (state(&connector.state())) (problems(connector))
                @if failed > 0 { span.bad { " with " (counted(failed, "failed task")) } } }
        }
        @if place.may_change && data.may_write { (buttons(place, connector)) } }
        @for job in connector.jobs.iter().filter(|job| !job.trace.is_empty()) { (trace(job)) }
        (flow(place, data))
        h2 { "Tasks" }
        (jobs(connector))
        @if !data.topics.is_empty() {
            h2 { "Topics" }
            p { @for (at, topic) in data.topics.iter().enumerate() { @if at > 0 { ", " } a.link href=(place.topic(topic)) { (visible(topic)) } } }
        }
        h2 { "Offsets" }
        @match &data.offsets {
            Ok(offsets) if offsets.is_empty() => p.empty { "It has committed no offset yet." },
            Ok(offsets) => (pairs(["Partition", "Offset"], offsets.iter().take(OFFSETS_MAX).map(|(place, offset)| (place, offset)))),
            Err(text) => p.empty { "The worker does not show them: " (visible(text)) },
        }
        @if data.offsets.as_ref().is_ok_and(|offsets| offsets.len() > OFFSETS_MAX) { p.quiet { "These are the first " (OFFSETS_MAX) "." } }
        h2 { "Config" }
        (pairs(["Setting", "Value"], data.config.iter()))
    };
    Page::new(title, body)
}

fn flow(place: &PageAddress, data: &Data) -> Html {
    html! {
        h2 { "Records" }
        dl.facts {
            dt { "Rate" }
            @if let Some(figures) = &data.figures {
                dd { (cells::known(figures.records_per_second, |records| rate(records).per_second())) }
                dt { "Read" } dd { (exact(figures.read)) " " small { "since its tasks have started" } }
                dt { "Skipped" } dd.warn[figures.skipped > 0] { (exact(figures.skipped)) }
                @if let Some(error) = &figures.last_error { dt { "Last error" } dd { (visible(error)) } }
            } @else {
                dd.quiet { "The workers report no figures." }
            }
            @if let Some(group) = &data.group {
                dt { "Lag" }
                dd { (cells::total(group.progress().lag(), exact)) " " small { "offsets" } ", " (cells::total(group.progress().behind_ms(), cells::age)) }
                dt { "Group" } dd { a.link href=(place.group(&group.name)) { (visible(&group.name)) } }
            }
            @if let Some(topic) = &data.dead_letters {
                dt { "Dead letters" } dd { a.link href={ (place.topic(topic)) "/records" } { (visible(topic)) } }
            }
        }
    }
}

fn buttons(place: &PageAddress, connector: &Connector) -> Html {
    let base = link(place, &connector.name);
    let button = |action: &str, label: &str, fields: Html| {
        html! { form method="post" action={ (base) "/" (action) } { (fields) button { (label) } } }
    };
    html! {
        div.buttons {
            @if connector.has_failed() { (button("restart", "Restart what has failed", form::hidden("only", "failed"))) }
            @if ["paused", "stopped"].contains(&connector.state().as_str()) {
                (button("resume", "Resume", html! {}))
            } @else {
                (button("pause", "Pause", html! {}))
            }
            @if connector.state() == "stopped" {
                a.button href={ (base) "/offsets" } { "Change the offsets…" }
                a.button href={ (base) "/offsets/reset" } { "Reset the offsets…" }
            } @else {
                (button("stop", "Stop", html! {}))
                (button("restart", "Restart", html! {}))
            }
            a.button href={ (base) "/config" } { "Change the config…" }
            a.button href={ (base) "/delete" } { "Delete…" }
        }
    }
}

fn title(job: &Job) -> String {
    job.task.map_or_else(|| "The connector".to_owned(), |task| format!("Task {task}"))
}

fn trace(job: &Job) -> Html {
    let trace: String = job.trace.chars().take(TRACE_CHARS).collect();
    let reason: String = cause_in_trace(&job.trace).chars().take(TRACE_CHARS).collect();
    html! {
        h2.bad { (title(job)) @if job.has_failed() { " has failed" } @else { " has reported an error" } }
        p.reason { (visible(&reason)) }
        @if trace.trim_end() != reason { details { summary { "Whole trace" } pre.text { (lines(&trace)) } } }
    }
}

fn jobs(connector: &Connector) -> Html {
    let rows = html! {
        @for job in &connector.jobs { tr { td { (title(job)) } td { (state(&job.state)) } td { (visible(&job.worker)) } } }
    };
    table::plain(&[Column::text("Instance"), Column::text("State"), Column::text("Worker")], rows)
}

fn pairs<'a>(titles: [&'static str; 2], rows: impl Iterator<Item = (&'a String, &'a String)>) -> Html {
    let rows = html! { @for (name, value) in rows { tr { td.wrap { (visible(name)) } td.wrap { (visible(value)) } } } };
    html! { div.pairs { (table::plain(&titles.map(Column::text), rows)) } }
}
