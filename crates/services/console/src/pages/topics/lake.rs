//! The Iceberg table of a topic, and the list of all tables.

use crate::cluster::View;
use crate::cluster::facts::Gap;
use crate::pages::sections::cells::{self, known};
use crate::parts::PageAddress;
use crate::parts::form::shell;
use crate::parts::number::{Figure, bytes, counted, exact, span_ms};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_balance::tables::{self, TableState};
use ottla_health::findings::Kind;
use ottla_health::jobs::JobKind;

const COLUMNS: [Column; 9] = [
    Column::text("Table"),
    Column::text("State"),
    Column::text("Mode").wide(),
    Column::number("Rows").sorted("rows"),
    Column::number("Lag").sorted("lag"),
    Column::number("Time behind").wide(),
    Column::number("Files").wide(),
    Column::number("Size").sorted("size").wide(),
    Column::number("Bad records"),
];

struct TableRow<'a> {
    topic: &'a str,
    state: &'a TableState,
}

impl Row for TableRow<'_> {
    fn name(&self) -> &str {
        self.topic
    }

    fn key(&self, sort: &str) -> Key<'_> {
        match sort {
            "rows" => Key::Number(self.state.rows.unwrap_or(-1)),
            "lag" => Key::Number(self.state.lag.unwrap_or(-1)),
            "size" => Key::Number(self.state.bytes.unwrap_or(-1)),
            _ => Key::Text(self.topic),
        }
    }

    fn matches(&self, find: &str) -> bool {
        table::has(self.topic, find) || self.state.table.as_ref().is_some_and(|name| table::has(name, find))
    }
}

/// Loads and renders the section of a topic that has `ottla.lake.enable`.
pub(super) async fn section(cx: &PageContext, topic: &str, now_ms: i64) -> Result<Html, Problem> {
    let state = Box::pin(tables::read(&cx.admin().await?, topic, true, now_ms)).await;
    let unread = |error| TableState {
        state: "unknown",
        problem: Some(format!("its group cannot be read: {error}")),
        ..TableState::default()
    };
    Ok(render(&state.unwrap_or_else(unread), &cx.shell("tables", &["--topic", topic])))
}

pub(super) async fn show_all(cx: &PageContext) -> Outcome {
    Ok(render_all(&cx.place, &cx.view().await?).into())
}

pub(super) fn render_all(place: &PageAddress, view: &View) -> Page {
    let cut = table::cut(place, view.tables.iter().map(|(topic, state)| TableRow { topic, state }).collect(), "topic");
    let findings: Vec<_> =
        view.findings().iter().filter(|it| matches!(it.kind, Kind::Job(JobKind::Table, _))).collect();
    let columns = [&[Column::text("Topic").sorted("topic")], &COLUMNS[..]].concat();
    let rows = html! {
        @for TableRow { topic, state } in &cut.rows {
            tr { td.name { a href={ (place.topic(topic)) "/partitions#table" } { (visible(topic)) } } (figures(state)) }
        }
    };
    let body = html! {
        h1 { "Tables " small { (counted(view.tables.len(), "Iceberg table")) } }
        (cells::findings(place, view, &findings))
        @if view.gaps.contains(&Gap::Tables) { p.warn { "Some tables are left out, because their groups cannot be described." } }
        @if view.tables.is_empty() {
            p.empty { "A topic with the setting " code { "ottla.lake.enable=true" } " is also an Iceberg table, which DuckDB, Spark and Trino can query." }
        } @else {
            (table::bar(place, &cut.range, "Find a table", html! {}))
            (table::table(place, &columns, "topic", rows))
        }
    };
    Page::new("Tables", body)
}

fn figures(state: &TableState) -> Html {
    let text =
        |value: Option<&str>| html! { @if let Some(text) = value { (visible(text)) } @else { (Figure::unknown()) } };
    html! {
        td { (text(state.table.as_deref())) }
        td.warn[state.problem.is_some()].bad[state.state == "stopped"] { (state.state) }
        td.wide { (text(state.mode.as_deref())) }
        td.n { (known(state.rows, exact)) }
        td.n { (known(state.lag, exact)) }
        td.n.wide { (known(state.delay_ms, span_ms)) }
        td.n.wide { (known(state.files, exact)) }
        td.n.wide { (known(state.bytes, bytes)) }
        td.n { (known(state.bad_records, exact)) }
    }
}

fn render(state: &TableState, command: &str) -> Html {
    html! {
        h2 #table { "Iceberg table" }
        @if let Some(problem) = &state.problem { p { strong { "Needs attention: " } (visible(problem)) "." } }
        @if let Some(lost) = state.lost_offsets.filter(|lost| *lost > 0) {
            p { "The table lacks " (exact(lost)) " offsets that the topic had deleted before they were read." }
        }
        @for difference in &state.differences { p { "Queries can be wrong: " (visible(difference)) "." } }
        (table::plain(&COLUMNS, html! { tr { (figures(state)) } }))
        @if let Some(location) = &state.location { p { "It lies in " code { (visible(location)) } "." } }
        (shell(command))
    }
}
