//! Downloads: the hits of a search as lines of JSON or as CSV, and one key or value.

use super::{one, source};
use crate::visit::{Answer, Outcome, PageContext, Problem};
use jiff::Timestamp;
use ottla_client::data::Part;
use ottla_net::http::header::{CONTENT_DISPOSITION, HeaderValue};
use ottla_net::http::{Sink, StatusCode, escape, streamed};
use ottla_search::display::{Body, Hit, may_have_secrets};
use ottla_search::sheet::csv;
use ottla_search::{Found, Limits, Query};
use std::io;

/// Between two parts of a download, other searches get their turn.
const PART: Limits = Limits { hits: 2000, time: std::time::Duration::from_secs(2) };
const COLUMNS: [&str; 9] =
    ["time", "partition", "offset", "key", "key format", "value", "value format", "headers", "remark"];

/// The kind of file that has the hits.
#[derive(Clone, Copy)]
enum File {
    JsonLines,
    Csv,
}

impl File {
    /// Returns the lines of a part. A part without any sends white space, and that write ends the search if the browser has left.
    fn lines(self, found: &Found) -> String {
        let lines: String = match self {
            File::JsonLines => {
                let remarks = found.remarks.iter().map(|remark| serde_json::json!({ "remark": remark }).to_string());
                found.hits.iter().map(Hit::to_json).chain(remarks).map(|line| line + "\n").collect()
            }
            File::Csv => {
                let remark = |remark: &String| csv::line([""; COLUMNS.len() - 1].into_iter().chain([remark.as_str()]));
                found.hits.iter().map(row).chain(found.remarks.iter().map(remark)).collect()
            }
        };
        match self {
            _ if !lines.is_empty() || found.rest.is_empty() => lines,
            File::JsonLines => " ".to_owned(),
            File::Csv => "\r\n".to_owned(),
        }
    }
}

fn row(hit: &Hit) -> String {
    let text = |body: &Body| body.text().unwrap_or_default().into_owned();
    let time =
        Timestamp::from_millisecond(hit.timestamp).map_or_else(|_| hit.timestamp.to_string(), |at| format!("{at:.3}"));
    let headers: Vec<String> = hit.headers.iter().map(|(name, body)| format!("{name}: {}", text(body))).collect();
    let remarks: Vec<&str> = [&hit.key, &hit.value].iter().filter_map(|shown| shown.remark.as_deref()).collect();
    csv::line([
        if hit.timestamp < 0 { String::new() } else { time },
        hit.partition.to_string(),
        hit.offset.to_string(),
        text(&hit.key.body),
        hit.key.format.clone(),
        text(&hit.value.body),
        hit.value.format.clone(),
        headers.join("\n"),
        remarks.join(" "),
    ])
}

/// Sends all hits among the records that the topic has now. A failure breaks the connection, so that no cut file looks whole.
pub(super) async fn hits(cx: &PageContext) -> Outcome {
    let (query, searches, client) = (source::query(cx)?, source::searches(cx)?, cx.client().await?);
    let mut found = Box::pin(searches.find(&client, &query, PART)).await?;
    let file = if cx.query("as") == "csv" { File::Csv } else { File::JsonLines };
    let (extension, media_type) = match file {
        File::JsonLines => ("jsonl", "application/x-ndjson"),
        File::Csv => ("csv", "text/csv; charset=utf-8"),
    };
    let name = format!("attachment; filename*=UTF-8''{}.{extension}", escape(&query.topic));
    let mut response = streamed(StatusCode::OK, media_type, move |sink: Sink| async move {
        if matches!(file, File::Csv) {
            sink.send(csv::START.to_owned() + &csv::line(COLUMNS)).await;
        }
        loop {
            sink.send(file.lines(&found)).await;
            if found.rest.is_empty() {
                return Ok(());
            }
            let query = Query { rest: Some(found.rest), ..query.clone() };
            found = Box::pin(searches.find(&client, &query, PART)).await.map_err(io::Error::other)?;
        }
    });
    response.headers_mut().extend(HeaderValue::try_from(name).ok().map(|name| (CONTENT_DISPOSITION, name)));
    Ok(Answer::Raw(response))
}

fn named_part(cx: &PageContext) -> Result<Part, Problem> {
    match cx.argument("part") {
        "key" => Ok(Part::Key),
        "value" => Ok(Part::Value),
        _ => Err(Problem::missing("A record has a key and a value.")),
    }
}

/// Sends the whole key or value, decoded and masked, for a copy button.
pub(super) async fn text(cx: &PageContext) -> Outcome {
    let (partition, offset) = one::address(cx)?;
    let part = named_part(cx)?;
    let hit = one::load(cx, partition, offset).await?;
    let shown = if part == Part::Key { hit.key } else { hit.value };
    let text = shown.body.text().ok_or_else(|| Problem::missing(format!("The record has no {part}.")))?;
    Ok(Answer::download(format!("{}-{partition}-{offset}.{part}.txt", cx.name()), text.into_owned()))
}

/// Sends the stored bytes of a key or value.
pub(super) async fn part(cx: &PageContext) -> Outcome {
    let ((partition, offset), searches) = (one::address(cx)?, source::searches(cx)?);
    let (query, name) = (source::query_of(cx, partition, offset)?, cx.argument("part"));
    let part = named_part(cx)?;
    if searches.mask(&query.topic).touches(part) {
        return Err(Problem::forbidden(format!("The {name} is masked (ottla.console.mask).")));
    }
    let wanted = query.rest.clone().unwrap_or_default();
    let original = Box::pin(searches.originals(&cx.client().await?, &query, &wanted, None)).await?.pop();
    let bytes = original.and_then(|original| if part == Part::Key { original.key } else { original.value });
    let bytes = bytes.ok_or_else(|| Problem::missing(format!("The record has no {name}.")))?;
    if may_have_secrets(&bytes) {
        return Err(Problem::forbidden(format!("The {name} is a record of Connect that may hold secrets.")));
    }
    Ok(Answer::download(format!("{}-{partition}-{offset}.{name}", query.topic), bytes))
}
