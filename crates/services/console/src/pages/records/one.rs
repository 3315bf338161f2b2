//! The page of one record.

use super::content;
use super::source::{self, READING, passing};
use crate::pages::heads::TopicHead;
use crate::parts::PageAddress;
use crate::parts::number::{dated, exact};
use crate::visit::{Outcome, Page, PageContext, Problem};
use maud::html;
use ottla_host::WallClock;
use ottla_search::display::{Body, Hit};
use ottla_search::{Limits, Marks};

/// Bytes of a key or value that the page shows. The download has all.
const SHOWN_BYTES: usize = 128 << 10;

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let (head, (partition, offset)) = (TopicHead::load(cx, cx.name()).await?, address(cx)?);
    let hit = load(cx, partition, offset).await?;
    Ok(render(&cx.place, &head, &hit, source::searches(cx)?.mask(&head.name).is_empty()).into())
}

/// Returns the partition and the offset in the path.
pub(super) fn address(cx: &PageContext) -> Result<(i32, i64), Problem> {
    let address =
        cx.argument("partition").parse().ok().zip(cx.argument("offset").parse().ok().filter(|offset| *offset >= 0));
    address.ok_or_else(|| Problem::missing("The address of a record ends with its partition and its offset."))
}

/// Returns the record at an offset.
pub(super) async fn load(cx: &PageContext, partition: i32, offset: i64) -> Result<Hit, Problem> {
    let mut found = source::find(cx, &source::query_of(cx, partition, offset)?, Limits::PAGE).await?;
    let usual = "It may have been deleted, or belong to a transaction that was not committed.";
    let why = found.remarks.first().map_or(usual, String::as_str);
    let missing = Problem::missing(format!("Partition {partition} has no record at offset {offset}. {why}"));
    found.hits.pop().ok_or(missing)
}

/// `is_unmasked` is true if the topic has no mask, so that the stored bytes may be downloaded.
pub(super) fn render(place: &PageAddress, head: &TopicHead, hit: &Hit, is_unmasked: bool) -> Page {
    let (Hit { partition, offset, timestamp, .. }, topic) = (hit, place.topic(&head.name));
    let link = |path: String| passing(place, path, &READING);
    let body = html! {
        h2 {
            "Offset " (exact(*offset)) " of partition " (partition) " "
            small { @if *timestamp >= 0 { (dated(WallClock(*timestamp))) } }
        }
        div.bar {
            @if place.may_change { a.button href=(link(format!("{topic}/send-again?partition={partition}&offset={offset}"))) { "Send again…" } }
            a.link href=(link(format!("{topic}/records?from=offset&at={offset}&partition={partition}"))) { "List the records from this offset" }
            @for (name, shown) in [("key", &hit.key), ("value", &hit.value)] {
                @if is_unmasked && shown.body != Body::Null { a.link href=(link(format!("{}/{name}", place.here()))) { "Download the raw " (name) } }
            }
        }
        (content::parts(place, &head.name, hit, &Marks::default(), SHOWN_BYTES))
    };
    head.page(place, body).still()
}
