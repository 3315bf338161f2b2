//! Returns records as JSON, with the search of the console.

use super::follow::follow;
use crate::error::RestError;
use crate::request::{Answer, Call, Outcome};
use ottla_net::http::{StatusCode, escape, response};
use ottla_search::{Limits, Query};
use serde_json::json;

const HITS_MAX: usize = 1000;

pub(in crate::v3) async fn search(call: &Call) -> Outcome {
    let query = Query::parse(call.name("topic_name"), &|name| call.query.get(name).map(str::to_owned))?;
    if call.accepted().any(|media_type| media_type == "text/event-stream") {
        return Box::pin(follow(call, query)).await;
    }
    let hits = call.query_number("limit")?.map_or(Some(Limits::PAGE.hits), |limit| limit.try_into().ok());
    let hits = hits.filter(|hits| (1..=HITS_MAX).contains(hits));
    let hits = hits.ok_or_else(|| RestError::bad(format_args!("limit must be between 1 and {HITS_MAX}.")))?;
    let found =
        Box::pin(call.service.searches.find(&call.user.client, &query, Limits { hits, ..Limits::PAGE })).await?;
    let own = call.url();
    let next = (!found.rest.is_empty()).then(|| {
        let (path, parameters) = own.split_once('?').unwrap_or((&own, ""));
        let kept = parameters.split('&').filter(|pair| !pair.is_empty() && !pair.starts_with("rest="));
        format!(
            "{path}?{}rest={}",
            kept.flat_map(|pair| [pair, "&"]).collect::<String>(),
            escape(&found.rest.to_string())
        )
    });
    let remarks = [query.hints(), found.remarks].concat();
    let head = json!({"kind": "KafkaRecordList", "metadata": {"self": own, "next": next}, "searched": found.searched, "total": found.total, "remarks": remarks});
    let (mut text, data) = (head.to_string(), found.hits.iter().map(|hit| hit.to_json()).collect::<Vec<_>>().join(","));
    text.pop();
    Ok(Answer::Raw(response(StatusCode::OK, "application/json", format!(r#"{text},"data":[{data}]}}"#))))
}
