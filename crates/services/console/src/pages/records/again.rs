//! Sends records again: one, or all hits of a search.
//!
//! The form names the records by their offsets, so exactly those are sent that the page has counted. The server copies
//! their stored bytes. It prepares and checks all of them before it sends the first.

use super::layout::{FieldColumns, Usual};
use super::source::{self, READING, passing};
use super::{content, letters, one};
use crate::pages::heads::TopicHead;
use crate::parts::PageAddress;
use crate::parts::form::{Field, Submit, confirm, hidden, post};
use crate::parts::number::{counted, exact};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::{Html, html};
use ottla_client::admin::Operation;
use ottla_client::{NewRecord, Receipt};
use ottla_host::CollectTree;
use ottla_net::http::{escape, unescape};
use ottla_schema::client::origin_header;
use ottla_search::display::{Hit, LINE_BYTES};
use ottla_search::{Correction, Cursor, Limits, Marks, ORIGINALS_MAX, Original, Searches, Start};
use std::collections::BTreeSet;

const PREVIEWED: usize = 5;
const NAMES_MAX: usize = 50;

/// The records that the page offers to send.
pub(super) struct Chosen {
    pub(super) hits: Vec<Hit>,
    /// What the search has left.
    pub(super) rest: Cursor,
    /// Why the search has left records out.
    pub(super) remarks: Vec<String>,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let head = TopicHead::load(cx, cx.name()).await?;
    let chosen = if cx.query("offset").is_empty() {
        let mut query = source::query(cx)?;
        // The oldest go first, so that a second round keeps the order of each partition.
        query.start = if query.start == Start::Newest { Start::Oldest } else { query.start };
        let found = source::find(cx, &query, Limits { hits: ORIGINALS_MAX, ..Limits::PAGE }).await?;
        Chosen { hits: found.hits, rest: found.rest, remarks: [query.hints(), found.remarks].concat() }
    } else {
        Chosen {
            hits: vec![one::load(cx, cx.number("partition")?, cx.number("offset")?).await?],
            rest: Cursor::default(),
            remarks: Vec::new(),
        }
    };
    Ok(render(&cx.place, &head, &chosen).into())
}

pub(super) fn render(place: &PageAddress, head: &TopicHead, Chosen { hits, rest, remarks }: &Chosen) -> Page {
    let marks = Marks::default();
    let usual = Usual::of(&head.name, hits, "");
    let further = place.with(&[("rest", &rest.to_string())]);
    let body = html! {
        @for remark in remarks { p.warn { (visible(remark)) } }
        @match &hits[..] {
            [] => { h2 { "Send again" } p.empty { "No record was found." } }
            [hit] => {
                h2 { "Send again " small { "offset " (exact(hit.offset)) " of partition " (hit.partition) } }
                div.again { (form(place, &head.name, hits, rest)) (content::parts(place, &head.name, hit, &marks, 4096)) }
            }
            _ => {
                h2 { "Send " (counted(hits.len(), "record")) " again " small { "oldest first" } }
                @for hit in hits.iter().take(PREVIEWED) { div.record-line { (content::cells(hit, &marks, &usual, &FieldColumns::default())) } }
                @if hits.len() > PREVIEWED { p.quiet { "and " (exact((hits.len() - PREVIEWED) as i64)) " more" } }
                (form(place, &head.name, hits, rest))
            }
        }
        @if !rest.is_empty() {
            p.warn { (counted(rest.count(), "further record")) " have not been searched yet. The search continues there after you send these. " a.link href=(further) { "Skip to them" } }
        }
    };
    head.page(place, body).still()
}

fn form(place: &PageAddress, topic: &str, hits: &[Hit], rest: &Cursor) -> Html {
    let origins: BTreeSet<Option<&str>> = hits.iter().map(letters::origin).collect_tree();
    let named: Vec<&str> = origins.iter().flatten().take(NAMES_MAX).map(|name| content::start(name, 249)).collect();
    let (to, hint) = match named[..] {
        [] => {
            ("", format!("No header names a topic of origin. Name the topic, or {topic} to repeat the records here."))
        }
        [origin] if origins.len() == 1 => {
            (origin, "The headers of the dead letter name this topic as its source.".to_owned())
        }
        _ => (
            "",
            format!(
                "Leave it empty to send each dead letter back to the topic named in its headers: {}.",
                named.join(", ")
            ),
        ),
    };
    let names: BTreeSet<&str> = hits.iter().flat_map(|hit| &hit.headers).map(|(name, _)| name.as_str()).collect_tree();
    let offsets = Cursor::of_offsets(hits.iter().map(|hit| (hit.partition, hit.offset)).collect());
    let hint = crate::parts::text::plain(&hint);
    let target = Field::new("to", "To topic").value(to).hint(&hint);
    let target = if named.is_empty() { target.required() } else { target };
    let fields = html! {
        (hidden("records", &offsets.to_string()))
        (target.text())
        (Field::new("field", "Field to correct").placeholder("value.amount").hint("Leave it empty to copy the key and the value unchanged.").text())
        (Field::new("typed", "New value").text())
        @if !names.is_empty() {
            fieldset {
                legend { "Leave out headers" }
                @for name in names.iter().filter(|name| name.len() <= LINE_BYTES).take(NAMES_MAX) {
                    label.check { input type="checkbox" name="without" value=(escape(name)) checked[letters::tells_of_failure(name)]; " " (visible(name)) }
                }
            }
        }
        @if hits.len() > 1 { (confirm(topic)) }
    };
    let action = match rest.is_empty() {
        true => passing(place, place.here(), &READING),
        false => place.with(&[("rest", &rest.to_string())]),
    };
    post(action, fields, Submit::Go(&format!("Send {}", counted(hits.len(), "record"))))
}

pub(super) async fn send(cx: &PageContext) -> Outcome {
    let (topic, searches) = (cx.name(), source::searches(cx)?);
    let wanted: Cursor = cx.field("records").parse()?;
    if wanted.count() > 1 {
        cx.confirmed(topic)?;
    }
    let (query, correction) = (source::query_of(cx, 0, 0)?, correction(cx)?);
    let keeps_key = !cx.field("field").trim().starts_with("key");
    let originals = Box::pin(searches.originals(&cx.client().await?, &query, &wanted, correction)).await?;
    let targets: Vec<&str> =
        originals.iter().map(|original| target(cx, &searches, original)).collect::<Result<_, _>>()?;
    let distinct: Vec<&str> = BTreeSet::from_iter(targets.iter().copied()).into_iter().collect();
    for target in &distinct {
        check(cx, &searches, target).await?;
    }
    let (count, names) = (counted(originals.len(), "record"), distinct.join(", "));
    cx.audit(format_args!("{count} to {names}, from {}", content::start(cx.field("records"), LINE_BYTES)));
    let receipts = Box::pin(produce(cx, &originals, &targets, keeps_key)).await?;
    let sentence = match &receipts[..] {
        [receipt] => format!("Sent the record to {receipt}."),
        _ => format!("Sent {count} to {names}."),
    };
    let next = match distinct[..] {
        _ if !cx.query("rest").is_empty() => cx.place.with(&[]),
        [only] if cx.rights(Resource::Topic(only)).await.is_ok_and(|rights| rights.allows(Operation::Read)) => {
            cx.place.topic(only) + "/records"
        }
        _ => cx.place.topic(topic) + "/records",
    };
    Ok(Answer::done(next, sentence, ""))
}

fn correction(cx: &PageContext) -> Result<Option<Correction>, Problem> {
    match (cx.field("field").trim(), cx.field("typed")) {
        ("", "") => Ok(None),
        ("", _) => Err(Problem::bad("Name the field that gets the new value, such as value.amount.")),
        (field, typed) => Ok(Some(Correction { field: field.to_owned(), typed: typed.to_owned() })),
    }
}

fn target<'a>(cx: &'a PageContext, searches: &Searches, original: &'a Original) -> Result<&'a str, Problem> {
    let Original { partition, offset, key, value, headers, .. } = original;
    let refused = |why| Problem::bad(format!("Nothing was sent. Offset {offset} of partition {partition} {why}"));
    if key.is_none() && value.is_none() && headers.iter().any(|(name, _)| letters::is_of_share_group(name)) {
        return Err(refused("is a dead letter without a copy of its record. Use ottla share-groups --redrive."));
    }
    match cx.field("to").trim() {
        "" => origin_header(headers.iter().map(|(name, value)| (&name[..], value)))
            .filter(|(name, _)| !searches.mask(cx.name()).hides_header(name))
            .and_then(|(_, topic)| std::str::from_utf8(topic.as_deref()?).ok().filter(|topic| topic.len() < 250))
            .ok_or_else(|| refused("does not name the topic that it came from. Name a topic in the form.")),
        topic => Ok(topic),
    }
}

async fn check(cx: &PageContext, searches: &Searches, target: &str) -> Result<(), Problem> {
    let source = cx.name();
    if !searches.mask(source).is_kept_by(&searches.mask(target)) {
        let why = format!("{source} has masked fields that {target} would show (ottla.console.mask)");
        return Err(Problem::forbidden(format!("Nothing was sent, because {why}.")));
    }
    if !cx.rights(Resource::Topic(target)).await?.allows(Operation::Write) {
        return Err(Problem::forbidden(format!("Nothing was sent, because you may not write to {target}.")));
    }
    crate::pages::sections::own_topics::guard(cx, target)
}

/// In its own topic a record keeps its partition, so that it follows the others of its key, whatever partitioner they had.
async fn produce(
    cx: &PageContext,
    originals: &[Original],
    targets: &[&str],
    keeps_key: bool,
) -> Result<Vec<Receipt>, Problem> {
    let without: Vec<Vec<u8>> = cx.form.all("without").filter_map(unescape).collect();
    let (producer, mut deliveries, mut failure) = (source::producer(cx).await?, Vec::new(), None);
    for (original, target) in originals.iter().zip(targets) {
        let mut record = NewRecord::to(target).key(original.key.as_deref()).value(original.value.as_deref());
        for (name, value) in &original.headers {
            let is_left_out = without.iter().any(|other| other == String::from_utf8_lossy(name).as_bytes());
            record = if is_left_out { record } else { record.raw_header(name, value.as_deref()) };
        }
        record = if keeps_key && *target == cx.name() { record.partition(original.partition) } else { record };
        match producer.enqueue(record).await {
            Ok(delivery) => deliveries.push((original, delivery)),
            Err(error) => {
                failure = Some(error);
                break;
            }
        }
    }
    let mut unsent: Vec<_> = originals[deliveries.len()..].iter().map(|one| (one.partition, one.offset)).collect();
    let (mut receipts, mut first_failure) = (Vec::new(), None);
    for (original, delivery) in deliveries {
        match delivery.await {
            Ok(receipt) => receipts.push(receipt),
            Err(error) => {
                unsent.push((original.partition, original.offset));
                first_failure.get_or_insert(error);
            }
        }
    }
    let Some(error) = first_failure.or(failure) else { return Ok(receipts) };
    let done =
        format!("{} of {} records were sent. The others are {}. ", receipts.len(), originals.len(), places(unsent));
    Err(source::write_problem(&error, &done))
}

/// Returns `offsets 3 to 5 of partition 0, offset 7 of partition 1`.
fn places(offsets: Vec<(i32, i64)>) -> String {
    let ranges = Cursor::of_offsets(offsets).0;
    let words = ranges.iter().take(NAMES_MAX).map(|(partition, range)| match (range.start, range.end - 1) {
        (first, last) if first == last => format!("offset {first} of partition {partition}"),
        (first, last) => format!("offsets {first} to {last} of partition {partition}"),
    });
    words.collect::<Vec<_>>().join(", ") + if ranges.len() > NAMES_MAX { ", and more" } else { "" }
}
