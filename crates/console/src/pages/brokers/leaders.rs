//! Elections: the preferred replica leads again, or any replica leads where none does.

use crate::pages::sections::action::{Command, Question, all_done, lacks};
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number::counted;
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::{Markup, html};
use ottla_client::TopicPartition;
use ottla_client::admin::{Election, Operation, PartitionDescription, Topics};
use ottla_wire::ErrorCode;

/// Partitions that a table lists.
const ROWS_MAX: usize = 50;
const RIGHT: &str = "Alter on the cluster";

pub(super) struct Data {
    pub(super) may_alter: bool,
    /// The partitions in which another replica than the first one leads, or none.
    pub(super) partitions: Vec<(String, PartitionDescription)>,
    pub(super) command: String,
}

fn preferring() -> Command {
    Command::new("leader-election", &["--election-type", "preferred", "--all-topic-partitions"])
}

pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let mut partitions = Vec::new();
    for topic in cx.admin().await?.list(Topics::all()).await? {
        let displaced = topic.partitions.into_iter().filter(|found| found.leader != found.replicas.first().copied());
        partitions.extend(displaced.map(|found| (topic.name.clone(), found)));
    }
    let may_alter = cx.rights(Resource::Cluster).await?.allows(Operation::Alter);
    Ok(render(&cx.place, &Data { may_alter, partitions, command: preferring().text(cx) }).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let (led, unled): (Vec<_>, Vec<_>) = data.partitions.iter().partition(|(_, found)| found.leader.is_some());
    let preferred = Question {
        title: "Preferred leaders",
        consequence: html! {
            p { "A partition's first replica is its preferred leader. If it is in sync, it takes the lead back, and no record is lost." }
            @if led.is_empty() { p.empty { "No partition is led by another replica." } } @else { (list(place, &led)) }
        },
        lacks: lacks(data.may_alter, RIGHT),
        form: html! { @if !led.is_empty() { (form::post(place.here(), html! {}, Submit::Go("Elect the preferred leaders"))) } },
        command: &data.command,
    };
    let name = Field::new("partition", "Partition").hint("Type its name, such as orders-3, to confirm.").required();
    let unclean = Question {
        title: "Partitions without a leader",
        consequence: html! {
            p { "No replica that is in sync is running. Starting one of them loses nothing." }
            p.bad { "An unclean election lets another replica lead. Acknowledged records that it lacks are lost for good." }
            (list(place, &unled))
        },
        lacks: lacks(data.may_alter, RIGHT),
        form: form::post(format!("{}/unclean", place.here()), name.text(), Submit::Danger("Elect an unclean leader")),
        command: "",
    };
    let body =
        html! { h1 { "Elect leaders" } @if !unled.is_empty() { (unclean.render(place)) } (preferred.render(place)) };
    Page::new("Elect leaders", body).section("/brokers").still()
}

fn list(place: &PageAddress, partitions: &[&(String, PartitionDescription)]) -> Markup {
    let columns =
        [Column::text("Partition"), Column::text("Leader"), Column::text("Replicas"), Column::text("In sync")];
    let rows = html! {
        @for (topic, found) in partitions.iter().take(ROWS_MAX) {
            tr {
                td.name { a href=(place.topic(topic)) { (visible(topic)) "-" (found.partition) } }
                td { @if let Some(leader) = found.leader { (leader.0) } @else { span.bad { "none" } } }
                td { (super::replicas::listed(&found.replicas)) }
                td { (super::replicas::listed(&found.isr)) }
            }
        }
    };
    html! {
        (table::plain(&columns, rows))
        @if partitions.len() > ROWS_MAX { p.quiet { "And " (counted(partitions.len() - ROWS_MAX, "further partition")) "." } }
    }
}

pub(super) async fn elect(cx: &PageContext) -> Outcome {
    let mut results = cx.admin().await?.create(Election::preferred()).await?;
    let has = |result: &Result<(), ottla_client::RequestError>, code| {
        result.as_ref().is_err_and(|error| error.code() == Some(code))
    };
    results.retain(|_, result| !has(result, ErrorCode::ELECTION_NOT_NEEDED));
    let needed = results.len();
    results.retain(|_, result| !has(result, ErrorCode::PREFERRED_LEADER_NOT_AVAILABLE));
    let elected = results.len();
    all_done(results)?;
    let mut sentence = format!("The lead has changed in {}.", counted(elected, "partition"));
    if needed > elected {
        sentence +=
            &format!(" In {}, the preferred replica is not in sync.", counted(needed - elected, "other partition"));
    }
    Ok(Answer::done(cx.place.here(), sentence, preferring().text(cx)))
}

pub(super) async fn elect_unclean(cx: &PageContext) -> Outcome {
    let name = cx.field("partition").trim();
    let read = name.rsplit_once('-').and_then(|(topic, number)| Some(TopicPartition::new(topic, number.parse().ok()?)));
    let place =
        read.ok_or_else(|| Problem::bad("Type the partition as its topic, a dash and its number: orders-3."))?;
    cx.audit(&place);
    all_done(cx.admin().await?.create(Election::unclean().of([place.clone()])).await?)?;
    let command = Command::new("leader-election", &["--election-type", "unclean"]).option("--topic", &place.topic);
    let command = command.option("--partition", &place.partition.to_string()).text(cx);
    Ok(Answer::done(cx.place.here().trim_end_matches("/unclean").to_owned(), format!("{place} has a leader."), command))
}
