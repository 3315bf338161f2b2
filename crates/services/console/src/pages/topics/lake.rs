//! The Iceberg table of a topic.

use crate::parts::form::shell;
use crate::parts::number::{Figure, bytes, exact, span_ms};
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::visit::{PageContext, Problem};
use maud::{Markup, html};
use ottla_balance::tables::{self, TableState};

const COLUMNS: [Column; 9] = [
    Column::text("Table"),
    Column::text("State"),
    Column::text("Mode").wide(),
    Column::number("Rows"),
    Column::number("Lag"),
    Column::number("Time behind").wide(),
    Column::number("Files").wide(),
    Column::number("Size").wide(),
    Column::number("Bad records"),
];

/// Loads and renders the section of a topic that has `ottla.lake.enable`.
pub(super) async fn section(cx: &PageContext, topic: &str, now_ms: i64) -> Result<Markup, Problem> {
    let state = Box::pin(tables::read(&cx.admin().await?, topic, true, now_ms)).await;
    let unread = |error| TableState {
        state: "unknown",
        problem: Some(format!("its group cannot be read: {error}")),
        ..TableState::default()
    };
    Ok(render(&state.unwrap_or_else(unread), &cx.shell("tables", &["--topic", topic])))
}

fn render(state: &TableState, command: &str) -> Markup {
    let number =
        |value: Option<i64>, show: fn(i64) -> Figure| html! { td.n { (value.map_or_else(Figure::unknown, show)) } };
    let text =
        |value: &Option<String>| html! { @if let Some(text) = value { (visible(text)) } @else { (Figure::unknown()) } };
    let row = html! {
        tr {
            td { (text(&state.table)) } td { (state.state) } td.wide { (text(&state.mode)) }
            (number(state.rows, exact)) (number(state.lag, exact))
            td.n.wide { (state.delay_ms.map_or_else(Figure::unknown, span_ms)) }
            td.n.wide { (state.files.map_or_else(Figure::unknown, exact)) }
            td.n.wide { (state.bytes.map_or_else(Figure::unknown, bytes)) }
            (number(state.bad_records, exact))
        }
    };
    html! {
        h2 { "Iceberg table" }
        @if let Some(problem) = &state.problem { p { strong { "Needs attention: " } (visible(problem)) "." } }
        @if let Some(lost) = state.lost_offsets.filter(|lost| *lost > 0) {
            p { "The table lacks " (exact(lost)) " offsets that the topic had deleted before they were read." }
        }
        @for difference in &state.differences { p { "Queries can be wrong: " (visible(difference)) "." } }
        (table::plain(&COLUMNS, row))
        @if let Some(location) = &state.location { p { "It lies in " code { (visible(location)) } "." } }
        (shell(command))
    }
}
