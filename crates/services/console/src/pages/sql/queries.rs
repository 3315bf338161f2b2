//! The stored queries: their states and lags, and for each its statement, its operators and the rows of a view.

use super::SECTION;
use super::editor::{editor_link, heading};
use super::results::{OutputPart, TIME_MAX};
use super::session::{run_script, with_session};
use super::sources::quoted;
use crate::pages::connectors::page::{link as connector_link, state};
use crate::parts::form;
use crate::parts::number::exact;
use crate::parts::table::{self, Column};
use crate::parts::text::{lines, visible};
use crate::parts::{PageAddress, segment};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_net::http::{StatusCode, response};
use ottla_sql::{CATALOG_TOPIC, QueryStatus};

const VIEW_ROWS_MAX: usize = 100;

pub(super) async fn show_all(cx: &PageContext) -> Outcome {
    Ok(render_all(&cx.place, &listed(cx, None).await?).into())
}

async fn listed(cx: &PageContext, name: Option<String>) -> Result<Vec<QueryStatus>, Problem> {
    with_session(cx, TIME_MAX, move |session, _| match session.queries(name.as_deref()) {
        Err(_) if session.is_catalog_denied() => Err(Problem::forbidden(format!(
            "To see stored queries, you need the right Read on the topic {CATALOG_TOPIC}."
        ))),
        listed => listed.map_err(|error| Problem::unavailable(error.to_string())),
    })
    .await?
}

async fn named(cx: &PageContext) -> Result<QueryStatus, Problem> {
    let name = cx.argument("query");
    match <[QueryStatus; 1]>::try_from(listed(cx, Some(name.to_owned())).await?) {
        Ok([only]) => Ok(only),
        Err(none) if none.is_empty() => Err(Problem::missing(format!("There is no query {name}."))),
        Err(_) => Err(Problem::missing(format!("Several queries write to {name}. Choose one of the stored queries."))),
    }
}

pub(super) async fn show_one(cx: &PageContext) -> Outcome {
    let query = named(cx).await?;
    let mut rows = Vec::new();
    if query.view_plan.is_some() {
        let select = format!("SELECT * FROM {} {} LIMIT {VIEW_ROWS_MAX}", quoted(&query.target), query.view_order);
        cx.audit(&select);
        rows = run_script(cx, select).await?;
    }
    let postgres_url = if cx.cluster.config.name.is_empty() { cx.options().postgres_url.as_str() } else { "" };
    Ok(render_one(&cx.place, &query, &rows, postgres_url).into())
}

pub(super) async fn picture(cx: &PageContext) -> Outcome {
    let name = cx.argument("query").to_owned();
    let svg = with_session(cx, TIME_MAX, move |session, _| session.picture(&name)).await?;
    Ok(Answer::Raw(response(
        StatusCode::OK,
        "image/svg+xml",
        svg.map_err(|error| Problem::missing(error.to_string()))?,
    )))
}

/// Returns the link to the query that a connector runs.
pub(crate) fn link(place: &PageAddress, connector: &str) -> String {
    place.link(&format!("/~sql/queries/{}", segment(connector)))
}

fn lag(query: &QueryStatus) -> Html {
    html! { @match query.lag { Some(lag) => (exact(lag)), None => span.quiet { "unknown" } } }
}

pub(super) fn render_all(place: &PageAddress, queries: &[QueryStatus]) -> Page {
    let columns = [
        Column::text("Query"),
        Column::text("Writes to"),
        Column::text("State"),
        Column::number("Lag"),
        Column::text("Note").wide(),
    ];
    let rows = html! {
        @for query in queries { tr {
            td.name { a href=(link(place, &query.name)) { (visible(&query.target)) } }
            td { a.link href=(place.topic(&query.topic)) { (visible(&query.topic)) } }
            td { (state(&query.state)) }
            td.n { (lag(query)) }
            td.wide.wrap { (visible(&query.note)) }
        } }
    };
    let body = html! {
        (heading(place))
        @if queries.is_empty() {
            p.empty { "No query is stored yet. CREATE MATERIALIZED VIEW name AS SELECT … stores one, which then keeps running." }
        } @else { (table::plain(&columns, rows)) }
    };
    Page::new("Stored queries", body).section(SECTION)
}

fn render_one(place: &PageAddress, query: &QueryStatus, rows: &[OutputPart], postgres_url: &str) -> Page {
    let action = if query.state == "RUNNING" { ("PAUSE", "Pause") } else { ("RESUME", "Resume") };
    let body = html! {
        div.title {
            h1 { (visible(&query.target)) " " small { (if query.view_plan.is_some() { "view, " } else { "stored query, " }) (state(&query.state)) } }
            div.buttons {
                @if place.may_change { form method="post" action=(place.link("/~sql/change")) {
                    (form::hidden("text", &format!("{} `{}`", action.0, query.name))) button { (action.1) }
                } }
                a.button href=(editor_link(place, &query.statement)) { "Open in the editor" }
            }
        }
        @if !query.note.is_empty() { p.reason.bad[query.state == "FAILED"] { (visible(&query.note)) } }
        dl.facts {
            dt { "Lag" } dd { (lag(query)) }
            dt { "Writes to" } dd { a.link href=(place.topic(&query.topic)) { (visible(&query.topic)) } }
            dt { "Connector" } dd { a.link href=(connector_link(place, &query.name)) { (visible(&query.name)) } }
            @if query.view_plan.is_some() && !postgres_url.is_empty() { dt { "Read it at" } dd { code { (postgres_url) } } }
        }
        @if !rows.is_empty() {
            h2 { "Rows " small { "at most " (VIEW_ROWS_MAX) } }
            @for part in rows { (part.render()) }
        }
        h2 { "Statement" }
        pre.text { (lines(&query.statement)) }
        h2 { "Operators" }
        @if let Some(plan) = &query.view_plan { pre.text { (lines(plan)) } } @else {
            div.topology role="group" aria-label="Operators" tabindex="0" {
                img src={ (link(place, &query.name)) "/picture" } alt="The operators and stores of the query, which EXPLAIN lists as text";
            }
        }
    };
    Page::new(&query.target, body).section(SECTION)
}
