//! Downloads: the hits of a search as lines of JSON or as CSV, and one key or value.

use super::{layout, one, source};
use crate::parts::PageAddress;
use crate::visit::{Answer, Outcome, PageContext, Problem};
use ottla_client::data::Part;
use ottla_net::http::header::CONTENT_DISPOSITION;
use ottla_net::http::{Sink, StatusCode, escape, header_value, streamed};
use ottla_search::display::{Hit, may_have_secrets};
use ottla_search::sheet::RecordWriter;
use ottla_search::{Found, Limits, Query};
use std::io;

/// Between two parts of a download, other searches get their turn.
const PART: Limits = Limits { hits: 2000, time: std::time::Duration::from_secs(2) };

/// The kind of file that has the hits.
enum File {
    JsonLines,
    Csv(RecordWriter),
}

impl File {
    /// Returns CSV with the fields that the page shows as columns.
    fn csv(place: &PageAddress) -> File {
        let mut writer = RecordWriter::with_fields(layout::chosen(place));
        writer.extra = Some("remark");
        File::Csv(writer)
    }

    /// Returns the lines of a part. A part without any sends white space, and that write ends the search if the browser has left.
    fn lines(&self, found: &Found) -> String {
        let lines: String = match self {
            File::JsonLines => {
                let remarks = found.remarks.iter().map(|remark| serde_json::json!({ "remark": remark }).to_string());
                found.hits.iter().map(Hit::to_json).chain(remarks).map(|line| line + "\n").collect()
            }
            File::Csv(writer) => {
                let row = |hit: &Hit| {
                    let remarks = Vec::from_iter([&hit.key, &hit.value].iter().filter_map(|it| it.remark.as_deref()));
                    writer.row(hit, &remarks.join(" ")).expect("the file has a column for whole values")
                };
                found.hits.iter().map(row).chain(found.remarks.iter().map(|remark| writer.extra_row(remark))).collect()
            }
        };
        match self {
            _ if !lines.is_empty() || found.rest.is_empty() => lines,
            File::JsonLines => " ".to_owned(),
            File::Csv(_) => "\r\n".to_owned(),
        }
    }
}

/// Sends all hits among the records that the topic has now. A failure breaks the connection, so that no cut file looks whole.
pub(super) async fn hits(cx: &PageContext) -> Outcome {
    let (query, searches, client) = (source::query(cx)?, source::searches(cx)?, cx.client().await?);
    let mut found = Box::pin(searches.find(&client, &query, PART)).await?;
    let file = if cx.query("as") == "csv" { File::csv(&cx.place) } else { File::JsonLines };
    let (extension, media_type) = match file {
        File::JsonLines => ("jsonl", "application/x-ndjson"),
        File::Csv(_) => ("csv", "text/csv; charset=utf-8"),
    };
    let name = format!("attachment; filename*=UTF-8''{}.{extension}", escape(&query.topic));
    let mut response = streamed(StatusCode::OK, media_type, move |sink: Sink| async move {
        if let File::Csv(writer) = &file {
            sink.send(writer.head()).await;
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
    response.headers_mut().extend(header_value(&name).ok().map(|name| (CONTENT_DISPOSITION, name)));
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
