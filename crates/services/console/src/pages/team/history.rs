//! The history of a topic, a group or a user, which is searched in the audit topic with the visitor's own rights.

use super::rule;
use super::tabs::{self, Listed};
use crate::pages::heads::{GroupHead, TopicHead};
use crate::pages::records::searches;
use crate::parts::PageAddress;
use crate::parts::form::choices;
use crate::parts::number::{bytes, counted, dated};
use crate::parts::table::{self, Column};
use crate::parts::text::{plain, visible};
use crate::visit::{Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_client::admin::{Authorized, Operation};
use ottla_host::WallClock;
use ottla_search::display::Body;
use ottla_search::{Limits, Query};
use ottla_web::audit::{CHANGES, TOPIC, USE};
use ottla_wire::ErrorCode;
use serde_json::Value;
use std::collections::BTreeSet;

const KINDS: [(&str, &str); 5] =
    [("user", "user"), ("topic", "topic"), ("group", "group"), ("subject", "subject"), ("connector", "connector")];
const WITHOUT_TOPIC: &str = "This cluster keeps its audit only in the logs of its nodes. For a history, set ottla.audit.enable=true on all nodes.";
const WITHOUT_RIGHT: &str = "You may not see the history; that takes Read on the topic __ottla_audit.";

/// One page of events, the newest first.
struct History {
    events: Vec<Value>,
    /// Where the search goes on; None at the start of the topic.
    older: Option<String>,
    /// Sentences about records that are left out.
    remarks: Vec<String>,
}

pub(super) async fn of_topic(cx: &PageContext) -> Outcome {
    let head = TopicHead::load(cx, cx.name()).await?;
    Ok(head.page(&cx.place, section(&cx.place, &load(cx, "topic", cx.name()).await?)).still().into())
}

pub(super) async fn of_group(cx: &PageContext) -> Outcome {
    let head = GroupHead::load(cx, cx.name()).await?;
    Ok(head.page(&cx.place, section(&cx.place, &load(cx, "group", cx.name()).await?)).still().into())
}

/// Shows the history of a name that the visitor types, which may be that of something deleted.
pub(super) async fn of_anything(cx: &PageContext) -> Outcome {
    let kind = KINDS.iter().find(|(kind, _)| *kind == cx.query("kind")).map_or("user", |(kind, _)| kind);
    Ok(render(&cx.place, &load(cx, kind, cx.query("name").trim()).await?).into())
}

async fn load(cx: &PageContext, kind: &str, name: &str) -> Result<Listed<History>, Problem> {
    let client = cx.client().await?;
    match Box::pin(client.admin().describe(Authorized::topic(TOPIC))).await {
        Ok(rights) if rights.allows(Operation::Read) => {}
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => return Ok(Err(WITHOUT_TOPIC)),
        Err(error) if error.code() != Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => return Err(error.into()),
        Ok(_) | Err(_) => return Ok(Err(WITHOUT_RIGHT)),
    }
    let paged = Query::parse(TOPIC, &|parameter| (parameter == "rest").then(|| cx.query("rest").to_owned()))?;
    let partition = Some(if shows_use(&cx.place) { USE } else { CHANGES });
    let query = Query { partition, filter: filter(kind, name), ..paged };
    let found = Box::pin(searches(cx)?.find(&client, &query, Limits::PAGE)).await?;
    let texts =
        found.hits.iter().filter_map(|hit| if let Body::Json(text) = &hit.value.body { Some(text) } else { None });
    let mut events: Vec<Value> = texts.filter_map(|text| serde_json::from_str(text).ok()).collect();
    let mut ids = BTreeSet::new();
    events.retain(|event| ids.insert(event["metadata"]["uid"].to_string()));
    Ok(Ok(History { events, older: (!found.rest.is_empty()).then(|| found.rest.to_string()), remarks: found.remarks }))
}

fn shows_use(place: &PageAddress) -> bool {
    place.parameter("show") == "use"
}

/// Returns the expression for the events about an object. Those of a user include what the user has done.
fn filter(kind: &str, name: &str) -> String {
    let about = |name: &Value| format!("value.resources.exists(one, one.type == \"{kind}\" && one.name == {name})");
    let quoted = Value::from(name);
    match kind {
        _ if name.is_empty() => String::new(),
        "user" => {
            let principal = Value::from(rule::principal(name));
            format!("value.actor.user.name == {quoted} || value.actor.user.uid == {principal} || {}", about(&principal))
        }
        _ => about(&quoted),
    }
}

fn render(place: &PageAddress, history: &Listed<History>) -> Page {
    let body = html! {
        form.question method="get" action=(place.here()) {
            label { "What has happened with the " select name="kind" { (choices(&KINDS, place.parameter("kind"))) } }
            input name="name" value=(plain(place.parameter("name"))) aria-label="Its name" placeholder="its name";
            button.go { "Show" }
        }
        (section(place, history))
    };
    tabs::page(place, "History", None, &body)
}

fn section(place: &PageAddress, history: &Listed<History>) -> Html {
    let history = match history {
        Ok(history) => history,
        Err(why) => return html! { p.empty { (why) } },
    };
    let columns = ["Time", "Who", "From", "What", "Object", "Result"].map(Column::text);
    let other = |show| place.with(&[("show", show), ("rest", "")]);
    html! {
        p.quiet {
            @if shows_use(place) { "Logins, reads and writes, the newest first. " a.act href=(other("")) { "Show changes and refusals" } }
            @else { "Changes and refusals, the newest first. " a.act href=(other("use")) { "Show logins, reads and writes" } }
        }
        @for remark in &history.remarks { p.warn { (visible(remark)) } }
        @if !history.events.is_empty() { (table::plain(&columns, html! { @for event in &history.events { (row(place, event)) } })) }
        @else if history.older.is_some() { p.empty { "The events that were searched so far have no match." } }
        @else { p.empty { "The audit topic has no such event." } }
        @if let Some(older) = &history.older { p { a.button href=(place.with(&[("rest", older)])) { "Search older events" } } }
    }
}

fn row(place: &PageAddress, event: &Value) -> Html {
    let text = |path: &str| event.pointer(path).and_then(Value::as_str).unwrap_or_default();
    let user = text("/actor/user/name");
    let objects = event["resources"].as_array().into_iter().flatten();
    html! { tr {
        td { @if let Some(time) = event["time"].as_i64() { (dated(WallClock(time))) } }
        td { @if user.is_empty() { "unknown" } @else { a href=(tabs::link(place, "/access/history", &[("name", user)])) { (visible(user)) } } }
        td { (visible(text("/src_endpoint/ip"))) div.quiet { "at the " (visible(text("/dst_endpoint/svc_name"))) } }
        td.wrap {
            (visible(text("/metadata/event_code")))
            div.quiet { (visible(text("/message"))) @if let Some(size) = event["unmapped"]["bytes"].as_i64() { (bytes(size)) } }
        }
        td.names { @for object in objects { div {
            span.quiet { (visible(object["type"].as_str().unwrap_or_default())) } " " (visible(object["name"].as_str().unwrap_or_default()))
        } } }
        td.wrap {
            span.bad[text("/status_code") != "done"] { (visible(text("/status_code"))) }
            @if let Some(count @ 2..) = event["count"].as_i64() { ", " (counted(count, "time")) }
            div.quiet { (visible(text("/status_detail"))) }
        }
    } }
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    let event = serde_json::json!({
        "time": 1_797_994_800_000_i64, "count": 3, "actor": { "user": { "name": "dana" } }, "src_endpoint": { "ip": "10.0.4.17" },
        "dst_endpoint": { "svc_name": "broker" }, "metadata": { "event_code": "DeleteTopics" }, "status_code": "denied",
        "resources": [{ "type": "topic", "name": "<payments>" }], "status_detail": "TOPIC_AUTHORIZATION_FAILED",
    });
    render(place, &Ok(History { events: vec![event], older: None, remarks: Vec::new() }))
}
