//! The replicas of a topic's partitions move to other brokers, and moves are cancelled.

use crate::pages::sections::action::{Command, Question, all_done, lacks};
use crate::pages::sections::obstacles::{self, unless};
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number::counted;
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::{Html, html};
use ottla_client::admin::{Brokers, Operation, Reassignment, Reassignments, Replicas, TopicDescription};
use ottla_client::{Topic, TopicPartition};
use ottla_wire::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Moves that the page lists.
const ROWS_MAX: usize = 100;

pub(super) struct Data {
    pub(super) may_alter: bool,
    pub(super) brokers: Vec<BrokerId>,
    pub(super) moves: BTreeMap<TopicPartition, Reassignment>,
    /// The one that the parameter `topic` names.
    pub(super) topic: Option<TopicDescription>,
}

/// Returns `1, 2, 3`, or `none`.
pub(in crate::pages) fn listed(brokers: &[BrokerId]) -> String {
    if brokers.is_empty() {
        return "none".to_owned();
    }
    brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let admin = cx.admin().await?;
    if let Some(obstacle) = obstacles::of_metadata(&*cx.view().await?) {
        return Err(Problem::unavailable(obstacle));
    }
    let topic = match cx.query("topic").trim() {
        "" => None,
        name => Some(admin.describe(Topic::named(name)).await?),
    };
    let rights = cx.rights(Resource::Cluster).await?;
    let mut moves = BTreeMap::new();
    if rights.allows(Operation::Describe) {
        moves = admin.list(Reassignments::all()).await?;
        // Brokers list the moves of all topics, also of those that the user may not see.
        let view = cx.view().await?;
        moves.retain(|place, _| view.topic(&place.topic).is_some());
    }
    let brokers = admin.list(Brokers::all()).await?.iter().map(|broker| broker.id).collect();
    Ok(render(&cx.place, &Data { may_alter: rights.allows(Operation::Alter), brokers, moves, topic }).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let name = data.topic.as_ref().map_or("", |topic| &topic.name);
    let body = html! {
        h1 { "Move replicas" }
        @if !data.moves.is_empty() { h2 { "Reassignments in progress" } (moves(place, data)) }
        section.action {
            @if !data.moves.is_empty() { h2 { "Another move" } }
            p { "This page moves the partitions of one topic. " code { "ottla balance" } " and " code { "ottla drain" }
                " plan and throttle moves for a whole cluster." }
            form.fields method="get" action=(place.here()) {
                (Field::new("topic", "Topic").value(name).required().text())
                div { button.go[data.topic.is_none()] { "Show its replicas" } }
            }
        }
        @if let Some(topic) = &data.topic { (editor(place, data, topic)) }
    };
    let page = Page::new("Move replicas", body).section("/brokers");
    if data.topic.is_some() || data.moves.is_empty() { page.still() } else { page }
}

fn moves(place: &PageAddress, data: &Data) -> Html {
    let columns = [
        Column::text("Partition"),
        Column::text("Adding brokers"),
        Column::text("Removing brokers"),
        Column::text("Action"),
    ];
    let rows = html! {
        @for (partition, moving) in data.moves.iter().take(ROWS_MAX) {
            tr {
                td.name { a href=(place.topic(&partition.topic)) { (visible(&partition.to_string())) } }
                td { (listed(&moving.adding)) }
                td { (listed(&moving.removing)) }
                td {
                    @if place.may_change && data.may_alter {
                        form method="post" action={ (place.here()) "/cancel" } {
                            (form::hidden("topic", &partition.topic))
                            (form::hidden("partition", &partition.partition.to_string()))
                            button { "Cancel" }
                        }
                    }
                }
            }
        }
    };
    html! {
        (table::plain(&columns, rows))
        @if data.moves.len() > ROWS_MAX { p.quiet { "And " (counted(data.moves.len() - ROWS_MAX, "further move")) "." } }
    }
}

fn editor(place: &PageAddress, data: &Data, topic: &TopicDescription) -> Html {
    let columns = [
        Column::text("Partition"),
        Column::text("Replicas on brokers"),
        Column::text("In sync on brokers").wide(),
        Column::text("New replicas"),
    ];
    let rows = html! {
        @for found in &topic.partitions {
            tr {
                td { (found.partition) }
                td { (listed(&found.replicas)) }
                td.wide { (listed(&found.isr)) }
                td {
                    @if found.leader.is_none() { span.bad { "no leader to copy from" } } @else {
                        input name={ "p" (found.partition) } placeholder="unchanged"
                            aria-label={ "New replicas of partition " (found.partition) };
                    }
                }
            }
        }
    };
    let fields =
        html! { (table::plain(&columns, rows)) (form::hidden("topic", &topic.name)) (form::confirm(&topic.name)) };
    let is_offline = topic.partitions.iter().all(|found| found.leader.is_none());
    let offline =
        is_offline.then_some("No partition of this topic has a leader to copy from. Start the brokers that are down.");
    let question = Question {
        title: &format!("Replicas of {}", topic.name),
        consequence: html! {
            p { "List the ids of brokers with commas, the preferred leader first. The running brokers have the ids " (listed(&data.brokers)) "." }
            p { "New replicas copy all records at full speed, unless a throttle is set. Old ones are removed afterwards." }
        },
        lacks: lacks(data.may_alter, "Alter on the cluster"),
        form: unless(offline, form::post(place.here(), fields, Submit::Danger("Move the replicas"))),
        command: "",
    };
    question.render(place)
}

fn reassigning(action: &[&str], topic: &str, partitions: &[(i32, Vec<i32>)]) -> Command {
    let row =
        |(partition, brokers): &(i32, Vec<i32>)| json!({ "topic": topic, "partition": partition, "replicas": brokers });
    let file = json!({ "version": 1, "partitions": partitions.iter().map(row).collect::<Value>() });
    Command::new("reassign-partitions", action).file("--reassignment-json-file", file.to_string())
}

pub(super) async fn start(cx: &PageContext) -> Outcome {
    let (name, admin) = (cx.field("topic"), cx.admin().await?);
    cx.confirmed(name)?;
    let (mut wanted, mut replicas) = (Vec::new(), Replicas::default());
    for found in admin.describe(Topic::named(name)).await?.partitions {
        let (number, text) = (found.partition, cx.field(&format!("p{}", found.partition)));
        let brokers: Result<Vec<i32>, _> = text.split([',', ' ']).filter(|id| !id.is_empty()).map(str::parse).collect();
        let brokers =
            brokers.map_err(|_| Problem::bad(format!("Partition {number} needs ids of brokers, such as 1, 2.")))?;
        if !brokers.is_empty() {
            cx.audit(format_args!("{name}-{number} to {text}"));
            replicas = replicas.and_of(TopicPartition::new(name, number), brokers.iter().copied().map(BrokerId));
            wanted.push((number, brokers));
        }
    }
    if wanted.is_empty() {
        return Err(Problem::bad("Type the new replicas of at least one partition."));
    }
    all_done(admin.alter(replicas).await?)?;
    let sentence = format!("The move of {} of {name} has begun.", counted(wanted.len(), "partition"));
    Ok(Answer::done(cx.place.here(), sentence, reassigning(&["--execute", "--additional"], name, &wanted).text(cx)))
}

pub(super) async fn cancel(cx: &PageContext) -> Outcome {
    let (place, admin) = (TopicPartition::new(cx.field("topic"), cx.number("partition")?), cx.admin().await?);
    cx.audit(&place);
    let moving = admin.list(Reassignments::of([place.clone()])).await?.remove(&place);
    let moving = moving.ok_or_else(|| Problem::bad(format!("{place} is not moving any more.")))?;
    all_done(admin.alter(Replicas::default().stay(place.clone())).await?)?;
    let target = moving.replicas.iter().filter(|id| !moving.removing.contains(id)).map(|id| id.0).collect();
    let command = reassigning(&["--cancel", "--preserve-throttles"], &place.topic, &[(place.partition, target)]);
    let back = cx.place.here().trim_end_matches("/cancel").to_owned();
    Ok(Answer::done(back, format!("{place} stays where it was."), command.text(cx)))
}
