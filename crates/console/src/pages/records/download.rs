//! Downloads: the hits of a search as lines of JSON, and the stored bytes of one key or value.

use super::{one, source};
use crate::visit::{Answer, Outcome, PageContext, Problem};
use ottla_client::data::Part;
use ottla_net::http::header::{CONTENT_DISPOSITION, HeaderValue};
use ottla_net::http::{Sink, StatusCode, escape, streamed};
use ottla_search::display::may_have_secrets;
use ottla_search::{Limits, Query};
use std::io;

/// Between two parts of a download, other searches get their turn.
const PART: Limits = Limits { hits: 2000, time: std::time::Duration::from_secs(2) };

/// Sends all hits among the records that the topic has now. A failure breaks the connection, so that no cut file looks whole.
pub(super) async fn hits(cx: &PageContext) -> Outcome {
    let (query, searches, client) = (source::query(cx)?, source::searches(cx)?, cx.client().await?);
    let mut found = Box::pin(searches.find(&client, &query, PART)).await?;
    let name = format!("attachment; filename*=UTF-8''{}.jsonl", escape(&query.topic));
    let mut response = streamed(StatusCode::OK, "application/x-ndjson", move |sink: Sink| async move {
        loop {
            let remarks = found.remarks.iter().map(|remark| serde_json::json!({ "remark": remark }).to_string());
            // A part without hits sends a space, which JSON ignores. That write ends the search if the browser has left.
            let lines: String =
                found.hits.iter().map(|hit| hit.to_json()).chain(remarks).map(|line| line + "\n").collect();
            if found.rest.is_empty() {
                sink.send(lines).await;
                return Ok(());
            }
            sink.send(if lines.is_empty() { " ".to_owned() } else { lines }).await;
            let query = Query { rest: Some(found.rest), ..query.clone() };
            found = Box::pin(searches.find(&client, &query, PART)).await.map_err(io::Error::other)?;
        }
    });
    response.headers_mut().extend(HeaderValue::try_from(name).ok().map(|name| (CONTENT_DISPOSITION, name)));
    Ok(Answer::Raw(response))
}

pub(super) async fn part(cx: &PageContext) -> Outcome {
    let ((partition, offset), searches) = (one::address(cx)?, source::searches(cx)?);
    let (query, name) = (source::query_of(cx, partition, offset)?, cx.argument("part"));
    let part = match name {
        "key" => Part::Key,
        "value" => Part::Value,
        _ => return Err(Problem::missing("A record has a key and a value.")),
    };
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
