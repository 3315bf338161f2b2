//! Renders keys, values and headers, in a line or in full.

use super::layout::{FieldColumns, Usual};
use super::source::{READING, passing};
use crate::parts::number::{bytes, exact, time};
use crate::parts::text::{lines, visible};
use crate::parts::{PageAddress, copy};
use maud::{Html, html};
use ottla_host::WallClock;
use ottla_search::Marks;
use ottla_search::display::{Body, Hit, LINE_BYTES, Shown, hex, json_tokens};

const HEADERS_SHOWN_MAX: usize = 100;
const BYTES_PER_ROW: usize = 16;
const PAYLOAD: &str = "payload of a JsonConverter envelope";

/// Renders the cells of a row: time, partition, offset, key, format and value.
pub(super) fn cells(hit: &Hit, marks: &Marks, usual: &Usual<'_>, columns: &FieldColumns<'_>) -> Html {
    html! {
        span.when { (when(hit)) }
        span.n { (hit.partition) }
        span.n { (exact(hit.offset)) }
        span.key { (line(&hit.key.body, marks)) }
        (usual.cell(hit))
        (columns.cells(&hit.value.body, |body| line(body, marks)))
    }
}

/// Returns a record with the payloads instead of their envelopes, whose schemas would fill an unfolded row.
pub(super) fn without_envelopes(hit: &Hit) -> Hit {
    let mut listed = hit.clone();
    for shown in [&mut listed.key, &mut listed.value] {
        if let Some(payload) = shown.body.payload() {
            shown.size = payload.len();
            shown.body = Body::Json(payload.to_owned());
            PAYLOAD.clone_into(&mut shown.format);
        }
    }
    listed
}

/// Renders the time of a record.
pub(super) fn when(hit: &Hit) -> Html {
    html! { @if hit.timestamp < 0 { small { "no time" } } @else { (time(WallClock(hit.timestamp))) } }
}

/// Renders key, value and headers, each up to `bytes_max` bytes.
pub(super) fn parts(place: &PageAddress, topic: &str, hit: &Hit, marks: &Marks, bytes_max: usize) -> Html {
    let button = |name: &str| {
        let link = format!("{}/records/{}/{}/{name}/text", place.topic(topic), hit.partition, hit.offset);
        copy::fetched(&format!("the {name}"), &passing(place, link, &READING))
    };
    html! {
        dl.parts {
            (part("Key", &hit.key, &button("key"), marks, bytes_max))
            (part("Value", &hit.value, &button("value"), marks, bytes_max))
            @if !hit.headers.is_empty() {
                dt { "Headers" }
                dd {
                    @for (name, body) in hit.headers.iter().take(HEADERS_SHOWN_MAX) {
                        pre { span.k { (visible(start(name, LINE_BYTES))) ": " } (block(body, marks, bytes_max / 8)) }
                    }
                    @if hit.headers.len() > HEADERS_SHOWN_MAX { small { "and " (hit.headers.len() - HEADERS_SHOWN_MAX) " more" } }
                }
            }
        }
    }
}

fn part(name: &str, shown: &Shown, copy: &Html, marks: &Marks, bytes_max: usize) -> Html {
    html! {
        dt { (name) @if shown.body != Body::Null { " " small { (shown.format) ", " (bytes(shown.size as i64)) } " " (copy) } }
        dd { pre { (block(&shown.body, marks, bytes_max)) } @if let Some(remark) = &shown.remark { p.warn { (visible(remark)) } } }
    }
}

/// Renders the start of a body in one line.
pub(super) fn line(body: &Body, marks: &Marks) -> Html {
    match (body.placeholder(), body) {
        (Some(word), _) => html! { small { (word) } },
        // The style sheet adds the label, so that a person who copies the cell does not get it.
        (None, Body::Json(_)) if body.payload().is_some() => {
            html! { span.payload title={ "The " (PAYLOAD) } { (json_text(&body.line(), marks, None)) } }
        }
        (None, Body::Json(_)) => json_text(&body.line(), marks, None),
        (None, _) => marked(&body.line(), marks, visible),
    }
}

fn block(body: &Body, marks: &Marks, bytes_max: usize) -> Html {
    let (shown, left) = match body {
        Body::Json(text) => (json_text(start(text, bytes_max), marks, Some(0)), text.len().saturating_sub(bytes_max)),
        Body::Text(text) if !text.is_empty() => {
            (marked(start(text, bytes_max), marks, lines), text.len().saturating_sub(bytes_max))
        }
        Body::Bytes(all) => (dump(&all[..all.len().min(bytes_max / 4)]), all.len().saturating_sub(bytes_max / 4)),
        Body::Text(_) | Body::Null | Body::Masked => (line(body, marks), 0),
    };
    html! { (shown) @if left > 0 { small { " … and " (bytes(left as i64)) " more" } } }
}

/// Returns at most `bytes_max` bytes from the start of a text.
pub(super) fn start(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}

fn dump(all: &[u8]) -> Html {
    let letter = |byte: &u8| if byte.is_ascii_graphic() { char::from(*byte) } else { '.' };
    html! {
        @for (at, row) in all.chunks(BYTES_PER_ROW).enumerate() {
            @if at > 0 { "\n" }
            (format!("{:width$}", hex(row), width = BYTES_PER_ROW * 3 + 1)) span.k { (row.iter().map(letter).collect::<String>()) }
        }
    }
}

fn marked(text: &str, marks: &Marks, render: fn(&str) -> Html) -> Html {
    if marks.text.is_empty() {
        return render(text);
    }
    html! { @for (at, run) in text.split(&marks.text).enumerate() { @if at > 0 { mark { (render(&marks.text)) } } (render(run)) } }
}

/// Renders JSON that may be cut off: with a line for each value if there is a `depth`, and else in one line.
fn json_text(text: &str, marks: &Marks, mut depth: Option<usize>) -> Html {
    let tokens: Vec<&str> = json_tokens(text).map(|place| &text[place]).collect();
    let token = |at: Option<usize>| at.and_then(|at| tokens.get(at)).copied().unwrap_or_default();
    html! {
        @for (at, own) in tokens.iter().copied().enumerate() {
            @let before = token(at.checked_sub(1));
            @if let Some(depth) = &mut depth { (gap(before, own, depth)) }
            @let name = token(at.checked_sub(2)).trim_matches('"');
            @let is_read = before == ":" && !matches!(own, "{" | "[") && marks.fields.iter().any(|field| field == name);
            @if is_read { mark { (visible(own)) } }
            @else if depth.is_none() || !own.starts_with('"') { (marked(own, marks, visible)) }
            @else { span class=(if token(Some(at + 1)) == ":" { "k" } else { "s" }) { (marked(own, marks, visible)) } }
        }
    }
}

/// Returns the white space between two tokens.
fn gap(before: &str, token: &str, depth: &mut usize) -> String {
    match (before, token) {
        (":", _) => return " ".to_owned(),
        ("{", "}") | ("[", "]") => return String::new(),
        ("{" | "[", _) => *depth += 1,
        (_, "}" | "]") => *depth = depth.saturating_sub(1),
        (",", _) => {}
        _ => return String::new(),
    }
    format!("\n{}", "  ".repeat(*depth))
}
