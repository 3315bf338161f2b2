//! Elections: the preferred replica leads again, or any replica leads where none does.

use crate::pages::sections::action::{Command, Question, all_done, lacks};
use crate::pages::sections::obstacles::{self, unless};
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number::counted;
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::{Html, html};
use ottla_client::TopicPartition;
use ottla_client::admin::{Brokers, Election, Operation, PartitionDescription, Topics};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

/// Partitions that a table lists.
const ROWS_MAX: usize = 50;
const RIGHT: &str = "Alter on the cluster";

pub(super) struct Data {
    pub(super) may_alter: bool,
    /// The partitions in which another replica than the first one leads, or none.
    pub(super) partitions: Vec<(String, PartitionDescription)>,
    /// The brokers that are not fenced.
    pub(super) running: Vec<BrokerId>,
    /// Why no election is possible now.
    pub(super) obstacle: Option<String>,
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
    let running = cx.admin().await?.list(Brokers::all()).await?.iter().map(|broker| broker.id).collect();
    let obstacle = obstacles::of_metadata(&*cx.view().await?);
    Ok(render(&cx.place, &Data { may_alter, partitions, running, obstacle, command: preferring().text(cx) }).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let (led, unled): (Vec<_>, Vec<_>) = data.partitions.iter().partition(|(_, found)| found.leader.is_some());
    let can_return = led.iter().any(|(_, found)| found.replicas.first().is_some_and(|first| found.isr.contains(first)));
    let out_of_sync =
        (!can_return).then_some("No election is possible, because none of these preferred leaders is in sync.");
    let elect = unless(
        data.obstacle.as_deref().or(out_of_sync),
        form::post(place.here(), html! {}, Submit::Go("Elect the preferred leaders")),
    );
    let preferred = Question {
        title: "Preferred leaders",
        consequence: html! {
            p { "A partition's first replica is its preferred leader. If it is in sync, an election makes it the leader again, and no record is lost." }
            @if led.is_empty() { p.empty { "No partition is led by another replica." } } @else { (list(place, &led)) }
        },
        lacks: lacks(data.may_alter, RIGHT),
        form: html! { @if !led.is_empty() { (elect) } },
        command: &data.command,
    };
    let name = Field::new("partition", "Partition").hint("Type its name, such as orders-3, to confirm.").required();
    let has_candidate = unled.iter().flat_map(|(_, found)| &found.replicas).any(|id| data.running.contains(id));
    let all_down = (!has_candidate)
        .then_some("No election is possible, because all replicas of these partitions are on brokers that are down.");
    let elect = form::post(format!("{}/unclean", place.here()), name.text(), Submit::Danger("Elect an unclean leader"));
    let unclean = Question {
        title: "Partitions without a leader",
        consequence: html! {
            p { "The replicas that were last in sync are offline. Start their brokers to bring these partitions back without an unclean election." }
            @if has_candidate { p.bad { "An unclean election lets another replica lead. Acknowledged records that it lacks are lost permanently." } }
            (list(place, &unled))
        },
        lacks: lacks(data.may_alter, RIGHT),
        form: unless(data.obstacle.as_deref().or(all_down), elect),
        command: "",
    };
    let body =
        html! { h1 { "Elect leaders" } @if !unled.is_empty() { (unclean.render(place)) } (preferred.render(place)) };
    Page::new("Elect leaders", body).section("/brokers").still()
}

fn list(place: &PageAddress, partitions: &[&(String, PartitionDescription)]) -> Html {
    let columns = [
        Column::text("Partition"),
        Column::text("Leader"),
        Column::text("Replicas on brokers"),
        Column::text("In sync on brokers"),
    ];
    let rows = html! {
        @for (topic, found) in partitions.iter().take(ROWS_MAX) {
            tr {
                td.name { a href=(place.topic(topic)) { (visible(topic)) "-" (found.partition) } }
                td { @if let Some(leader) = found.leader { small { "Broker " } (leader.0) } @else { span.bad { "none" } } }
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
    let mut sentence = format!("The leader has changed in {}.", counted(elected, "partition"));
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
