//! All connectors, failed ones first.

use super::page::{link, problems, state};
use crate::cluster::facts::QueryFacts;
use crate::pages::sections::guard;
use crate::parts::PageAddress;
use crate::parts::number::counted;
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::services::connect::Connector;
use crate::visit::{Outcome, Page, PageContext};
use maud::html;
use ottla_host::CollectTree;
use std::collections::BTreeSet;

const SORT: &str = "state";

pub(super) struct Data {
    pub(super) connectors: Vec<Connector>,
    pub(super) may_write: bool,
    /// The stored queries, which some of the connectors run.
    pub(super) queries: Vec<QueryFacts>,
}

impl Row for &Connector {
    fn name(&self) -> &str {
        &self.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        match sort {
            SORT if self.has_failed() => Key::Number(0),
            SORT => Key::Number(1 + i64::from(self.state() == "running")),
            _ => Key::Text(&self.name),
        }
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    if cx.cluster.config.services.connect.is_none() {
        let setting = "ottla.console.connect.url=http://localhost:8083";
        return Ok(guard::unconfigured("Connectors", "Connect worker", setting).into());
    }
    let workers = guard::workers(cx).await?;
    let connectors = workers.service.connectors().await?;
    let queries = cx.view().await.ok().and_then(|view| view.queries.clone()).unwrap_or_default();
    Ok(render(&cx.place, &Data { connectors, may_write: workers.may_write, queries }).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let cut = table::cut(place, data.connectors.iter().collect(), SORT);
    let columns = [
        Column::text("Connector").sorted("name"),
        Column::text("State").sorted(SORT),
        Column::text("Tasks"),
        Column::text("Kind").wide(),
        Column::text("Workers").wide(),
    ];
    let rows = html! {
        @for connector in &cut.rows {
            @let failed = connector.tasks().filter(|task| task.has_failed()).count();
            @let workers: BTreeSet<&str> = connector.jobs.iter().map(|job| job.worker.as_str()).collect_tree();
            @let query = data.queries.iter().find(|query| query.name == connector.name);
            tr {
                td.name { a href=(link(place, &connector.name)) { (visible(query.map_or(&connector.name, |query| &query.title))) } }
                td { (state(&connector.state())) (problems(connector)) }
                td { @if failed > 0 { span.bad { (failed) " of " (connector.tasks().count()) " failed" } } @else { (connector.tasks().count()) } }
                td.wide { @if query.is_some() { "query" } @else { (visible(&connector.kind)) } }
                td.wide.wrap { (visible(&Vec::from_iter(workers).join(", "))) }
            }
        }
    };
    let new = html! { @if place.may_change && data.may_write { a.button href=(place.link("/new-connector")) { "New connector…" } } };
    let body = html! {
        div.title { h1 { "Connectors " small { (counted(data.connectors.len(), "connector")) } } (new) }
        (table::bar(place, &cut.range, "Find a connector", html! {}))
        @if data.connectors.is_empty() { p.empty { "The workers run no connector yet." } } @else { (table::table(place, &columns, SORT, rows)) }
    };
    Page::new("Connectors", body)
}
