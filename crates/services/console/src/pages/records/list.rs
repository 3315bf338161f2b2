//! The tab Records: the search, its progress and its hits.
//!
//! A request searches for at most a second. The script then fetches the URL of the rest, until a page is full, its time is
//! over or the person stops. So the server keeps nothing, and a closed tab ends its search.

use super::code::{self, Connection};
use super::content;
use super::layout::{COLUMNS, FieldColumns, Usual, WIDTHS, chooser};
use super::source::{self, CHOOSING, READING, passing};
use crate::pages::heads::TopicHead;
use crate::parts::PageAddress;
use crate::parts::form::{Field, choices, hidden};
use crate::parts::number::{count, counted, exact};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_client::admin::Operation;
use ottla_net::http::StatusCode;
use ottla_search::display::{Format, Hit};
use ottla_search::{Found, KeyScope, Limits, Marks, Query, Start};
use std::time::Duration;

const FIRST_SLICE: Duration = Duration::from_millis(400);
const SLICE: Duration = Duration::from_secs(1);
const FOLLOW_PAUSE: Duration = Duration::from_secs(1);
/// Bytes of a key or value in a row that is unfolded.
const UNFOLDED_BYTES: usize = 2048;
/// Up to these, keys and offsets leave a part of their columns to the values.
const SHORT_KEY_BYTES: usize = 12;
const SHORT_OFFSET_MAX: i64 = 900_000;
const STARTS: [(&str, &str); 4] =
    [("newest", "newest first"), ("oldest", "oldest first"), ("time", "from a time"), ("offset", "from an offset")];
const KEY_SCOPES: [(&str, &str); 3] =
    [("", "in its likely partition first"), ("key", "only in its likely partition"), ("all", "in all partitions")];

/// A search so far. The URL of its rest carries the sums.
#[derive(Default)]
pub(super) struct Progress {
    pub(super) query: Query,
    pub(super) found: Found,
    /// The offsets that were searched, with those of earlier requests.
    pub(super) searched: i64,
    /// The hits on this page and the time for them, with those of earlier requests.
    pub(super) hits: usize,
    pub(super) spent: Duration,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    if cx.is_refresh() && !(cx.query("rest").is_empty() && cx.query("since").is_empty()) {
        return Ok(Page::new(cx.name(), results(&cx.place, &search(cx).await?)).still().into());
    }
    if let Some(shorter) = without_defaults(&cx.place) {
        return Ok(Answer::go(shorter));
    }
    let head = TopicHead::load(cx, cx.name()).await?;
    if !head.rights.allows(Operation::Read) && cx.place.with(&[]) == cx.place.here() {
        // Each link to a topic leads here.
        return Ok(Answer::go(cx.place.topic(&head.name) + "/partitions"));
    }
    let progress = match search(cx).await {
        Err(problem) if problem.status != StatusCode::BAD_REQUEST => return Err(problem),
        progress => progress,
    };
    Ok(render(&cx.place, &head, &Connection::of(cx), &progress).into())
}

/// Returns the URL without the fields that a form has sent empty, so that it is short enough to pass on.
/// A time that was copied from the list gets its year.
fn without_defaults(place: &PageAddress) -> Option<String> {
    if let Some(at) = crate::parts::number::as_parameter(place.parameter("at"), place.now) {
        return Some(place.with(&[("at", &at)]));
    }
    let has_no_at = matches!(place.parameter("from"), "newest" | "oldest");
    let is_default = |name: &&str| match (*name, place.query.get(name)) {
        ("at", Some(_)) if has_no_at => true,
        ("from", Some("newest")) | (_, Some("")) => true,
        _ => false,
    };
    let defaults: Vec<_> = CHOOSING.into_iter().chain(READING).filter(is_default).map(|name| (name, "")).collect();
    (!defaults.is_empty()).then(|| place.with(&defaults))
}

fn is_following(place: &PageAddress) -> bool {
    place.parameter("follow") == "true"
}

/// Returns whether this request of a search, or an earlier one, has left out records in tiered storage.
fn skips_remote(place: &PageAddress, found: &Found) -> bool {
    found.skips_remote || place.parameter("skipped") == "true"
}

async fn search(cx: &PageContext) -> Result<Progress, Problem> {
    let (mut query, sum) = (source::query(cx)?, |name| cx.query(name).parse::<u32>().unwrap_or(0));
    let (mut limits, earlier) = (Limits::PAGE, sum("found") as usize);
    if is_following(&cx.place) {
        query.start = Start::Newest;
        // The next record with the key may arrive in any partition.
        query.key_scope = if query.key_scope == KeyScope::Likely { KeyScope::Likely } else { KeyScope::All };
    } else {
        limits.hits = limits.hits.saturating_sub(earlier).max(1);
    }
    if query.since.is_some() {
        cx.host.sleep(FOLLOW_PAUSE).await;
    }
    if cx.query("wait").is_empty() {
        limits.time = if cx.is_refresh() { SLICE } else { FIRST_SLICE };
    }
    let began = cx.host.clock.monotonic();
    let found = source::find(cx, &query, limits).await?;
    let spent = Duration::from_millis(sum("spent").into()) + cx.host.clock.monotonic().since(began);
    let searched = found.searched.saturating_add(cx.query("searched").parse().unwrap_or(0).max(0));
    Ok(Progress { query, searched, hits: earlier + found.hits.len(), spent, found })
}

pub(super) fn render(
    place: &PageAddress,
    head: &TopicHead,
    connection: &Connection,
    progress: &Result<Progress, Problem>,
) -> Page {
    let is_written = |hit: &&Hit| place.parameter("written") == format!("{}-{}", hit.partition, hit.offset);
    let body = html! {
        (form(place))
        @match progress {
            Ok(progress) => {
                @if let Some(hit) = progress.found.hits.iter().find(is_written) { (code::same_step(connection, &head.name, hit)) }
                @for hint in progress.query.hints() { p.warn role="note" { (visible(&hint)) } }
                (chooser(place, &progress.found.hits))
                (results(place, progress))
            }
            Err(problem) => p.problem.bad role="alert" { (visible(&problem.text)) },
        }
    };
    head.page(place, body).still().status(progress.as_ref().map_or_else(|problem| problem.status, |_| StatusCode::OK))
}

fn form(place: &PageAddress) -> Html {
    let given = |name| place.parameter(name);
    let formats = Format::ALL.map(|(_, name, label)| (name, label));
    let has_more = READING.iter().chain(&["partition", "partitions"]).any(|name| !given(name).is_empty());
    html! {
        form.search action=(place.here()) {
            div.bar {
                select name="from" aria-label="Order" { (choices(&STARTS, given("from"))) }
                input.at name="at" value=(given("at")) placeholder="2026-12-23 02:57, or offset" aria-label="Time, or offset";
                input name="key" value=(given("key")) placeholder="Whole key" aria-label="Key" spellcheck="false";
                input type="search" name="filter" value=(given("filter")) placeholder="Any text, or value.amount > 900" aria-label="Filter" spellcheck="false";
                @if given("remote") == "true" { label { input type="checkbox" name="remote" value="true" checked; " With tiered storage" } }
                @if !given(COLUMNS).is_empty() { (hidden(COLUMNS, given(COLUMNS))) }
                button.go { "Find" }
                button.scripted name="follow" value="true" { "Follow" }
            }
            details open[has_more] {
                summary { "Partition, formats, isolation level" }
                div.bar {
                    (Field::new("partition", "Partition").value(given("partition")).placeholder("any").number())
                    (Field::new("partitions", "Look for the key").value(given("partitions")).select(&KEY_SCOPES))
                    (Field::new("key_format", "Format of keys").value(given("key_format")).select(&formats))
                    (Field::new("value_format", "Format of values").value(given("value_format")).select(&formats))
                    (Field::new("isolation", "Isolation level").value(given("isolation")).select(&[("", "read_committed"), ("read_uncommitted", "read_uncommitted")]))
                }
            }
        }
    }
}

fn results(place: &PageAddress, progress: &Progress) -> Html {
    let marks = Marks::of(&progress.query.filter);
    let usual = Usual::of(&progress.query.topic, &progress.found.hits, place.parameter("usual"));
    let hits = &progress.found.hits;
    let columns = FieldColumns::of(place, hits);
    let are_all = |is_short: fn(&Hit) -> bool| !hits.is_empty() && hits.iter().all(is_short);
    html! {
        div #progress .bar data-status { @if is_following(place) { (following(place, progress)) } @else { (status(place, progress)) } }
        div #remarks data-status[!progress.found.remarks.is_empty()] { @for remark in &progress.found.remarks { p.warn { (visible(remark)) } } }
        div.short-keys[are_all(|hit| hit.key.body.line().len() <= SHORT_KEY_BYTES)].short-offsets[are_all(|hit| hit.offset < SHORT_OFFSET_MAX)] {
            div.record-heads aria-hidden="true" { span.when { "Time" } span.n { "Partition" } span.n { "Offset" } span { "Key" } span { "Format" } (columns.heads()) }
            div #hits data-more=[more(place, progress, usual.value, &columns.widths())] data-at=[is_following(place).then_some("start")] {
                @for hit in hits { (row(place, &progress.query.topic, hit, &marks, &content::cells(hit, &marks, &usual, &columns))) }
            }
        }
        div #further .bar data-status { @if !is_following(place) { (further(place, progress)) } }
    }
}

/// Returns the URL that the script fetches next.
fn more(
    place: &PageAddress,
    Progress { found, searched, hits, spent, .. }: &Progress,
    usual: &str,
    widths: &str,
) -> Option<String> {
    if is_following(place) {
        return Some(place.with(&[
            ("since", &found.ends.to_string()),
            ("found", &hits.to_string()),
            ("usual", usual),
            (WIDTHS, widths),
        ]));
    }
    let goes_on = !found.rest.is_empty() && *hits < Limits::PAGE.hits && *spent < Limits::PAGE.time;
    let [rest, searched, hits, spent] =
        [found.rest.to_string(), searched.to_string(), hits.to_string(), spent.as_millis().to_string()];
    let sums = [
        ("rest", &*rest),
        ("searched", &searched),
        ("found", &hits),
        ("spent", &spent),
        ("usual", usual),
        (WIDTHS, widths),
        ("wait", ""),
        ("skipped", if skips_remote(place, found) { "true" } else { "" }),
    ];
    // Hits that fill the memory of one request fill the page too.
    (goes_on && !found.is_full).then(|| place.with(&sums))
}

fn following(place: &PageAddress, progress: &Progress) -> Html {
    let skipped = progress.query.since.as_ref().map_or(0, |_| progress.found.rest.count());
    html! {
        button.running type="button" data-stop { "Stop" }
        small.running role="status" {
            "Following. New records appear at the top."
            @if skipped > 0 { " Records arrive faster than the page shows them: " (count(skipped)) " were skipped." }
        }
        small.stopped { "Stopped. " a.link href=(place.with(&[("since", ""), ("found", "")])) { "Follow again" } }
    }
}

fn status(place: &PageAddress, progress: &Progress) -> Html {
    let Progress { query, found, searched, hits, .. } = progress;
    let total = searched.saturating_add(found.rest.count());
    let is_narrowed = query.is_narrowed();
    let link = |path: &str| passing(place, passing(place, place.topic(&query.topic) + path, &CHOOSING), &READING);
    let anew = ["rest", "searched", "usual", "found", "spent", "wait", "skipped"].map(|name| (name, ""));
    html! {
        @if is_narrowed && total > 0 { progress value=(searched) max=(total) aria-label="Searched" {} }
        button.running type="button" data-stop { "Stop" }
        small role="status" {
            @if let Some(partition) = found.likely_partition {
                @if found.is_widened { "Nothing in partition " (partition) ", where Java's partitioner puts this key. In all partitions: " }
                @else { "Java's partitioner puts this key in partition " (partition) ": " }
            }
            @if total == 0 { @if found.remarks.is_empty() { "no records" } @else { "no records could be read" } }
            @else if !is_narrowed && found.rest.is_empty() { (counted(*hits, "record")) }
            @else if !is_narrowed { (exact(*hits as i64)) " of " (count(total)) " records" }
            @else { (count(*searched)) " of " (count(total)) " records searched, " (exact(*hits as i64)) " found" }
        }
        @if found.likely_partition.is_some() && !found.is_widened { a.link href=(place.with(&[&anew[..], &[("partitions", "all")]].concat())) { "Search all partitions" } }
        @if skips_remote(place, found) { a.link href=(place.with(&[&anew[..], &[("remote", "true")]].concat())) { "Search tiered storage too" } }
        @if *hits > 0 {
            span.end {
                a.link href=(link("/download")) { "Download JSON" }
                a.link href=(passing(place, link("/download?as=csv"), &[COLUMNS])) { "Download CSV" }
                @if place.may_change { a.link href=(link("/send-again")) { @if is_narrowed { "Send all hits again…" } @else { "Send all again…" } } }
            }
        }
    }
}

/// Renders the link to the next page. Without script, that page takes its whole time in one request.
fn further(place: &PageAddress, Progress { found, searched, .. }: &Progress) -> Html {
    let rest = found.rest.to_string();
    let searched = searched.to_string();
    let skipped = if skips_remote(place, found) { "true" } else { "" };
    let link = |wait| {
        place.with(&[
            ("rest", &rest),
            ("searched", &searched),
            ("found", ""),
            ("spent", ""),
            ("wait", wait),
            ("skipped", skipped),
        ])
    };
    html! {
        @if !found.rest.is_empty() {
            a.button.stopped.scripted href=(link("")) { "Continue" }
            a.button.unscripted href=(link("true")) { "Continue" }
            small.stopped { (counted(found.rest.count(), "record")) " not searched yet" }
        }
    }
}

fn row(place: &PageAddress, name: &str, hit: &Hit, marks: &Marks, cells: &Html) -> Html {
    let Hit { partition, offset, .. } = hit;
    let topic = place.topic(name);
    let link = |path: String| passing(place, path, &READING);
    html! {
        details.record {
            summary { (cells) }
            (content::parts(place, name, &content::without_envelopes(hit), marks, UNFOLDED_BYTES))
            div.bar {
                @if place.may_change { a.button href=(link(format!("{topic}/send-again?partition={partition}&offset={offset}"))) { "Send again…" } }
                a.link href=(link(format!("{topic}/records/{partition}/{offset}"))) { "Open this record" }
            }
        }
    }
}
