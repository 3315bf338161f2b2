//! The page of one Streams application: its topology with lag and sizes, its tasks, restores and orphaned topics.

use super::application::{Application, Step};
use super::list::orphans;
use crate::cluster::Total;
use crate::pages::sections::cells;
use crate::parts::number::{bytes, count, counted, exact};
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::parts::topology::{Node, Shape, Topology};
use crate::parts::{PageAddress, segment};
use crate::visit::{Outcome, Page, PageContext, Resource};
use maud::{Html, html};
use ottla_client::admin::Operation;

/// Sub-topologies that the picture shows.
const STEPS_MAX: usize = 100;
/// A topic with more unprocessed records is marked.
const BEHIND_RECORDS: i64 = 10_000;

pub(super) struct Data {
    pub(super) application: Application,
    pub(super) may_reset: bool,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let application = Application::load(cx).await?;
    let may_reset = cx.rights(Resource::Group(cx.name())).await?.allows(Operation::Read);
    Ok(render(&cx.place, &Data { application, may_reset }).into())
}

pub(super) fn link(place: &PageAddress, name: &str) -> String {
    place.link(&format!("/streams/{}", segment(name)))
}

pub(super) fn heading(application: &Application) -> Html {
    let members = counted(application.members.len(), "member");
    html! { h1 { (visible(&application.name)) " " small { "Streams application, " (members) ", " (application.state.to_lowercase()) } } }
}

pub(super) fn render(place: &PageAddress, Data { application, may_reset }: &Data) -> Page {
    let unused = application.orphans.iter().map(|topic| (topic.as_str(), application.bytes.get(topic).copied()));
    let body = html! {
        div.title { (heading(application)) div.buttons {
            a.button href=(place.group(&application.name)) { "Offsets and lag" }
            @if place.may_change && *may_reset && application.members.is_empty() { a.button href={ (link(place, &application.name)) "/reset" } { "Reset…" } }
        } }
        h2 { "Topology " small { "as the brokers know it, without output topics" } }
        (topology(place, application).render())
        @if application.steps.len() > STEPS_MAX { p.quiet { "The picture has the first " (STEPS_MAX) " sub-topologies." } }
        @if !application.has_topology {
            p.quiet { "With group.protocol=streams, brokers also know its sub-topologies, tasks and restores." }
        }
        @if !application.restores.is_empty() { h2 { "Restores " small { "stores that read their changelogs" } } (restores(application)) }
        h2 { "Tasks" }
        @if application.members.is_empty() { p.empty { "No instance is running." } } @else { (members(application)) }
        @if !application.orphans.is_empty() {
            h2 { "Orphaned topics " small { "named like its internal topics, but not in its topology" } }
            (orphans(place, &unused.collect::<Vec<_>>()))
        }
    };
    Page::new(&application.name, body)
}

fn topology(place: &PageAddress, application: &Application) -> Topology {
    let (mut picture, mut topics) = (Topology::default(), Vec::<(&str, usize)>::new());
    for step in application.steps.iter().take(STEPS_MAX) {
        let at = picture.nodes.len();
        picture.nodes.push(step_node(application, step));
        for (topic, is_read) in
            step.reads.iter().map(|topic| (topic, true)).chain(step.writes.iter().map(|topic| (topic, false)))
        {
            let node = topics.iter().find(|(known, _)| known == topic).map(|(_, node)| *node).unwrap_or_else(|| {
                picture.nodes.push(topic_node(place, application, topic));
                topics.push((topic, picture.nodes.len() - 1));
                picture.nodes.len() - 1
            });
            picture.edges.push(if is_read { (node, at) } else { (at, node) });
        }
        for topic in &step.changelogs {
            picture.edges.push((at, picture.nodes.len()));
            let size = application.bytes.get(topic).map(|size| format!(", {} of changelog", bytes(*size)));
            picture.nodes.push(Node {
                shape: Shape::Store,
                label: short(application, topic).trim_end_matches("-changelog").to_owned(),
                note: format!("store{}", size.unwrap_or_default()),
                is_trouble: false,
                link: Some(place.topic(topic)),
            });
        }
    }
    picture
}

fn step_node(application: &Application, step: &Step) -> Node {
    let (label, note) = match application.has_topology {
        true => (format!("Sub-topology {}", step.id), counted(step.tasks, "active task")),
        false => (application.name.clone(), counted(application.members.len(), "member")),
    };
    Node { shape: Shape::Step, label, note, is_trouble: false, link: None }
}

fn topic_node(place: &PageAddress, application: &Application, topic: &str) -> Node {
    let behind = application.behind(topic);
    let note = match behind {
        None => "no committed offset".to_owned(),
        Some(Total::Unknown) => "lag unknown".to_owned(),
        Some(lag) => format!("lag {}", cells::total(lag, exact)),
    };
    let (label, link) = (short(application, topic).to_owned(), Some(place.topic(topic)));
    Node { shape: Shape::Topic, label, note, is_trouble: behind.and_then(Total::bound) > Some(BEHIND_RECORDS), link }
}

/// Returns the name of an internal topic without the application's id.
fn short<'a>(application: &Application, topic: &'a str) -> &'a str {
    let is_internal = application.internal.iter().any(|internal| internal == topic);
    topic.get(application.name.len() + 1..).filter(|_| is_internal).unwrap_or(topic)
}

fn restores(application: &Application) -> Html {
    let columns = [
        Column::text("Task"),
        Column::text("Member").wide(),
        Column::text("Progress").wide(),
        Column::number("Records left"),
        Column::text("Processing"),
    ];
    let rows = html! {
        @for restore in &application.restores {
            tr {
                td { (visible(&restore.task)) }
                td.wide { (visible(&restore.client)) }
                td.wide { progress value=(restore.offset) max=(restore.end) aria-label="Restored part" {} }
                td.n { (count(restore.end - restore.offset)) }
                td.wrap.warn[restore.is_active] { @if restore.is_active { "waits for the restore" } @else { "runs on another member" } }
            }
        }
    };
    table::plain(&columns, rows)
}

fn members(application: &Application) -> Html {
    let columns = [
        Column::text("Member"),
        Column::text("Host").wide(),
        Column::text("Active"),
        Column::text("Standby"),
        Column::text("Warming up").wide(),
    ];
    let rows = html! {
        @for member in &application.members {
            tr {
                td.name { (visible(&member.client)) }
                td.wide { (visible(member.host.trim_start_matches('/'))) }
                td.wrap { (visible(&member.active.join(", "))) }
                td.wrap { (visible(&member.standby.join(", "))) }
                td.wrap.wide { (visible(&member.warmup.join(", "))) }
            }
        }
    };
    table::plain(&columns, rows)
}
