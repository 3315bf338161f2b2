//! Open transactions by age, those that hang, and how each kind is aborted.

use crate::pages::sections::action::{Command, Question, lacks};
use crate::pages::sections::cells::known;
use crate::parts::form::{self, Submit};
use crate::parts::number::{counted, exact, span_ms};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::parts::{PageAddress, segment};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::{Html, html};
use ottla_client::admin::{
    Brokers, Configs, HangingTransaction, HangingTransactions, LogOffsets, Operation, ProducerState, Producers, Topics,
    Transaction, TransactionDescription, Transactions,
};
use ottla_client::{Admin, At, RequestError, TopicPartition, pipelined};
use ottla_wire::ErrorCode;
use std::time::Duration;

/// The states in which a transaction holds readers back.
const OPEN: [&str; 4] = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];
/// Transactions that one page describes, each by a request.
const DESCRIBED_MAX: usize = 500;
/// If more are open, only those are described that are older than this.
const YOUNG: Duration = Duration::from_secs(5);
/// The default of `transaction.max.timeout.ms`.
const TIMEOUT_MAX: Duration = Duration::from_secs(900);
/// Partitions that a row names.
const PARTITIONS_SHOWN: usize = 4;
const SORT: &str = "-age";

pub(super) struct Open {
    pub(super) id: String,
    pub(super) found: TransactionDescription,
}

pub(super) struct Data {
    pub(super) open: Vec<Open>,
    /// How many the coordinators list.
    pub(super) listed: usize,
    pub(super) hanging: Vec<(TopicPartition, ProducerState)>,
    /// Whether the user may write markers.
    pub(super) may_abort_hanging: bool,
    pub(super) timeout_max: Duration,
    /// Partitions without a leader, which could not be searched. Those of the transaction log hide their open transactions.
    pub(super) offline: usize,
}

impl Row for &Open {
    fn name(&self) -> &str {
        &self.id
    }

    fn key(&self, sort: &str) -> Key<'_> {
        match sort {
            "age" => Key::Number(self.found.started_ms.unwrap_or(i64::MAX).saturating_neg()),
            _ => Key::Text(&self.id),
        }
    }

    fn matches(&self, find: &str) -> bool {
        let mut names = self.found.partitions.iter().map(|place| &place.topic).chain([&self.id]);
        names.any(|name| table::has(name, find))
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let admin = cx.admin().await?;
    let view = cx.view().await?;
    if let Some(broker) = view.brokers.iter().find(|broker| !broker.is_down && broker.response_ms.is_none()) {
        let text = format!(
            "Broker {} does not respond, so the transactions that it coordinates are unknown. Check its process.",
            broker.id
        );
        return Err(Problem::unavailable(text));
    }
    let offline = view.topics.iter().flat_map(|topic| &topic.partitions).filter(|it| it.leader.is_none()).count();
    let (open, listed) = open(&admin).await?;
    let timeout_max = timeout_max(&admin).await;
    let hanging = hanging(&admin, held_back(&admin).await?, timeout_max).await?;
    let may_abort_hanging = may_write_markers(cx).await?;
    Ok(render(&cx.place, &Data { open, listed, hanging, may_abort_hanging, timeout_max, offline }).into())
}

async fn may_write_markers(cx: &PageContext) -> Result<bool, Problem> {
    let rights = cx.rights(Resource::Cluster).await?;
    Ok(rights.allows(Operation::Alter) || rights.allows(Operation::ClusterAction))
}

async fn open(admin: &Admin) -> Result<(Vec<Open>, usize), RequestError> {
    let wanted = OPEN.into_iter().fold(Transactions::all(), Transactions::in_state);
    let mut listings = admin.list(wanted.clone()).await?;
    let listed = listings.len();
    // Brokers before 3.8 cannot filter by age.
    if listed > DESCRIBED_MAX
        && let Ok(older) = admin.list(wanted.older_than(YOUNG)).await
    {
        listings = older;
    }
    let mut open = Vec::new();
    listings.truncate(DESCRIBED_MAX);
    let described = pipelined(listings.iter().map(|listing| admin.describe(Transaction::of(&listing.id)))).await;
    for (listing, described) in listings.into_iter().zip(described) {
        match described {
            Ok(found) if OPEN.contains(&found.state.as_str()) => open.push(Open { id: listing.id, found }),
            Err(error) if error.code() != Some(ErrorCode::TRANSACTIONAL_ID_NOT_FOUND) => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok((open, listed))
}

/// Returns the brokers' longest timeout, or its default if the user may not read it.
async fn timeout_max(admin: &Admin) -> Duration {
    let read = async {
        let broker = admin.list(Brokers::all()).await.ok()?.first()?.id;
        let settings = admin.describe(Configs::broker(broker)).await.ok()?;
        settings.into_iter().find(|setting| setting.name == "transaction.max.timeout.ms")?.value?.parse().ok()
    };
    read.await.map_or(TIMEOUT_MAX, Duration::from_millis)
}

/// Returns the partitions whose last stable offset is below their end.
async fn held_back(admin: &Admin) -> Result<Vec<TopicPartition>, RequestError> {
    let mut places = Vec::new();
    for topic in admin.list(Topics::all()).await? {
        let led = topic.partitions.iter().filter(|found| found.leader.is_some());
        places.extend(led.map(|found| TopicPartition::new(&topic.name, found.partition)));
    }
    let ends = admin.describe(LogOffsets::of(places.clone(), At::Latest)).await?;
    let stable = admin.describe(LogOffsets::of(places.clone(), At::Latest).committed()).await?;
    places.retain(|place| match (stable.get(place), ends.get(place)) {
        (Some(Ok(Some(stable))), Some(Ok(Some(end)))) => stable.offset < end.offset,
        _ => false,
    });
    Ok(places)
}

/// Leaves out the partitions whose producers the user may not read.
async fn hanging(
    admin: &Admin,
    places: Vec<TopicPartition>,
    timeout: Duration,
) -> Result<Vec<(TopicPartition, ProducerState)>, RequestError> {
    let mut producers = Vec::new();
    for (place, found) in admin.describe(Producers::of(places)).await? {
        producers.extend(found.into_iter().flatten().map(|producer| (place.clone(), producer)));
    }
    admin.list(HangingTransactions::among(producers, timeout)).await
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let timeout = span_ms(i64::try_from(data.timeout_max.as_millis()).unwrap_or(i64::MAX));
    let body = html! {
        h1 { "Transactions " small { (data.listed) " open, " (data.hanging.len()) " hanging" } }
        p { "Consumers with read_committed wait in each partition for its oldest open transaction." }
        @if data.offline > 0 {
            p.warn { "Transactions may be missing here, because " (counted(data.offline, "partition")) " without a leader could not be checked." }
        }
        @if !data.hanging.is_empty() {
            h2.bad { "Hanging " small { "no coordinator will end them" } }
            (hanging_table(place, data))
        }
        h2 { "Open " small { "the coordinator aborts each after its timeout" } }
        @if data.open.is_empty() { p.empty { "The coordinators list no open transaction." } } @else { (open_table(place, data)) }
        @if data.listed > DESCRIBED_MAX { p.quiet { "The table has " (data.open.len()) " of them." } }
        p.empty {
            "A transaction counts as hanging after " (timeout) " without a record, if no coordinator knows it. "
            a.link href=(place.with(&[])) { "Reload" }
        }
    };
    Page::new("Transactions", body).still()
}

fn open_table(place: &PageAddress, data: &Data) -> Html {
    let cut = table::cut(place, data.open.iter().collect(), SORT);
    let columns = [
        Column::text("Transactional id").sorted("name"),
        Column::number("Open for").sorted("age"),
        Column::number("Timeout").wide(),
        Column::number("Producer id").wide(),
        Column::text("State").wide(),
        Column::text("Partitions"),
    ];
    let rows = html! {
        @for Open { id, found } in &cut.rows {
            @let age = age_ms(place, found);
            @let timeout = i64::try_from(found.timeout.as_millis()).unwrap_or(i64::MAX);
            tr {
                td.name { a.link href=(place.link(&format!("/transactions/{}", segment(id)))) { (visible(id)) } }
                td.n.warn[age > Some(timeout / 2)] { (known(age, span_ms)) }
                td.n.wide { (span_ms(timeout)) }
                td.n.wide { (found.producer.0) i { " epoch " (found.producer_epoch) } }
                td.wide { (visible(&found.state)) }
                td.wrap { (partitions(place, found, PARTITIONS_SHOWN)) }
            }
        }
    };
    html! { (table::bar(place, &cut.range, "Find an id or a topic", html! {})) (table::table(place, &columns, SORT, rows)) }
}

fn age_ms(place: &PageAddress, found: &TransactionDescription) -> Option<i64> {
    found.started_ms.map(|start| place.now.0.saturating_sub(start).max(0))
}

fn partitions(place: &PageAddress, found: &TransactionDescription, shown: usize) -> Html {
    html! {
        @for (at, partition) in found.partitions.iter().take(shown).enumerate() {
            @if at > 0 { ", " }
            a href=(place.topic(&partition.topic)) { (visible(&partition.to_string())) }
        }
        @if found.partitions.len() > shown { i { " and " (counted(found.partitions.len() - shown, "other")) } }
    }
}

fn hanging_table(place: &PageAddress, data: &Data) -> Html {
    let columns = [
        Column::text("Partition"),
        Column::number("Last record"),
        Column::number("Consumers wait at offset"),
        Column::number("Producer id").wide(),
        Column::text("Action"),
    ];
    let rows = html! {
        @for (partition, producer) in &data.hanging {
            @let start = producer.transaction_start.unwrap_or(0);
            @let path = format!("/transactions/{}/{}/{start}", segment(&partition.topic), partition.partition);
            tr {
                td.name { a href=(place.topic(&partition.topic)) { (visible(&partition.to_string())) } }
                td.n.bad { (span_ms(place.now.0.saturating_sub(producer.last_timestamp_ms))) i { " ago" } }
                td.n { (exact(start)) }
                td.n.wide { (producer.producer.0) i { " epoch " (producer.producer_epoch) } }
                td { @if place.may_change && data.may_abort_hanging { a.button href=(place.link(&path)) { "Abort…" } } }
            }
        }
    };
    table::plain(&columns, rows)
}

fn terminating(id: &str) -> Command {
    Command::new("transactions", &["forceTerminateTransaction"]).option("--transactionalId", id)
}

pub(super) async fn ask_terminate(cx: &PageContext) -> Outcome {
    let id = cx.name();
    let found = cx.admin().await?.describe(Transaction::of(id)).await?;
    Ok(render_terminate(&cx.place, &Open { id: id.to_owned(), found }, &terminating(id).text(cx)).into())
}

/// Brokers do not report the rights on a transactional id, so the form is shown to each user.
pub(super) fn render_terminate(place: &PageAddress, Open { id, found }: &Open, command: &str) -> Page {
    let fields = html! { (form::hidden("started", &started(found))) (form::confirm(id)) };
    let question = Question {
        title: "Abort the transaction",
        consequence: html! { p { "Its records are never delivered to consumers with read_committed. Its producer is fenced, and must start again." } },
        lacks: None,
        form: form::post(place.here(), fields, Submit::Danger("Abort the transaction")),
        command,
    };
    let body = html! {
        h1 { (visible(id)) " " small { "transactional id" } }
        dl.facts {
            dt { "State" } dd { (visible(&found.state)) }
            dt { "Producer id" } dd { (found.producer.0) i { " epoch " (found.producer_epoch) } }
            @if OPEN.contains(&found.state.as_str()) {
                dt { "Open for" } dd { (known(age_ms(place, found), span_ms)) }
                dt { "Partitions" } dd { (partitions(place, found, usize::MAX)) }
            }
        }
        @if found.state == OPEN[0] { (question.render(place)) } @else { p.empty { "It has no transaction that could be aborted." } }
    };
    Page::new(id, body).still()
}

/// Returns what tells a transaction from the next one of its producer.
fn started(found: &TransactionDescription) -> String {
    found.started_ms.unwrap_or(-1).to_string()
}

pub(super) async fn terminate(cx: &PageContext) -> Outcome {
    let (id, admin) = (cx.name(), cx.admin().await?);
    cx.confirmed(id)?;
    let found = admin.describe(Transaction::of(id)).await?;
    if found.state != OPEN[0] || cx.field("started") != started(&found) {
        return Err(Problem::bad(format!(
            "The transaction of {id} has ended by itself, so its producer is left alone."
        )));
    }
    admin.delete(Transaction::of(id)).await?;
    let sentence = format!("The transaction of {id} is aborted.");
    Ok(Answer::done(cx.place.link("/transactions"), sentence, terminating(id).text(cx)))
}

/// Returns the transaction that the path names by topic, partition and first offset, with its command. A marker in a transaction
/// that a coordinator still knows would break its atomicity, so each request checks that it hangs.
async fn named_hanging(cx: &PageContext) -> Result<(HangingTransaction, String), Problem> {
    let gone = || Problem::missing("No transaction hangs at this offset. It may have ended meanwhile.");
    let place = TopicPartition::new(cx.name(), cx.argument("partition").parse().map_err(|_| gone())?);
    let (start, admin) = (cx.argument("offset").parse::<i64>().map_err(|_| gone())?, cx.admin().await?);
    let all = hanging(&admin, vec![place.clone()], timeout_max(&admin).await).await?;
    let (_, producer) = all.iter().find(|(_, producer)| producer.transaction_start == Some(start)).ok_or_else(gone)?;
    let command = Command::new("transactions", &["abort"]).option("--topic", &place.topic);
    let command =
        command.option("--partition", cx.argument("partition")).option("--start-offset", cx.argument("offset"));
    Ok((HangingTransaction::of(place, producer), command.text(cx)))
}

pub(super) async fn ask_abort(cx: &PageContext) -> Outcome {
    let (hanging, command) = named_hanging(cx).await?;
    let (place, name) = (&cx.place, hanging.place.to_string());
    let question = Question {
        title: &format!("Abort the transaction of producer {} in {name}", hanging.producer),
        consequence: html! {
            p { "The leader writes an abort marker. Consumers with read_committed skip the records of the transaction, and go on." }
        },
        lacks: lacks(may_write_markers(cx).await?, "Alter on the cluster"),
        form: form::post(place.here(), form::confirm(&name), Submit::Danger("Abort the transaction")),
        command: &command,
    };
    Ok(Page::new("Hanging transaction", html! { h1 { "Hanging transaction" } (question.render(place)) }).still().into())
}

pub(super) async fn abort(cx: &PageContext) -> Outcome {
    let (hanging, command) = named_hanging(cx).await?;
    let name = hanging.place.to_string();
    cx.confirmed(&name)?;
    cx.admin().await?.delete(hanging).await?;
    Ok(Answer::done(cx.place.link("/transactions"), format!("The hanging transaction in {name} is aborted."), command))
}
