//! The editor. Statements that only read run at once, and their page has a link of its own. Others run after a confirmation.

use super::results::OutputPart;
use super::session::run_script;
use super::sources::TopicList;
use super::{SECTION, download};
use crate::pages::sections::guard;
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::text::lines;
use crate::visit::{Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_net::http::{StatusCode, escape};
use ottla_sql::{Statement, parse};

const TEXT: &str = "text";

#[derive(Default)]
pub(super) struct EditorData {
    pub(super) text: String,
    pub(super) shown: Vec<OutputPart>,
    /// The statements that wait for a confirmation.
    pub(super) changes: Vec<String>,
    pub(super) command: String,
    /// The statement that would keep the shown result up to date.
    pub(super) view_statement: Option<String>,
    pub(super) topics: TopicList,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    Ok(with_topics(cx, EditorData { text: cx.query(TEXT).to_owned(), ..EditorData::default() }).await.into())
}

pub(super) async fn read(cx: &PageContext) -> Outcome {
    let mut data = typed(cx, cx.query(TEXT));
    let statements = parse(&data.text).unwrap_or_default();
    data.changes = statements.iter().filter(|it| it.changes_cluster()).map(|it| it.text().to_owned()).collect();
    if data.changes.is_empty() {
        return run(cx, data).await;
    }
    cx.audit("not carried out before a confirmation");
    Ok(with_topics(cx, data).await.into())
}

pub(super) async fn change(cx: &PageContext) -> Outcome {
    let data = typed(cx, cx.field(TEXT));
    if parse(&data.text).is_ok_and(|all| !all.iter().any(Statement::changes_cluster)) {
        return Err(Problem::bad("The form has no statement that changes anything."));
    }
    if cx.cluster.config.services.registry.is_some() {
        // Statements register and delete schemas with the console's login.
        guard::registry(cx).await?.writable()?;
    }
    run(cx, data).await
}

/// Returns the script of a request, and adds it to the audit.
pub(super) fn typed_script(cx: &PageContext, text: &str) -> String {
    // Browsers send a line break as CR LF.
    let text = text.replace("\r\n", "\n");
    cx.audit(text.trim());
    text
}

fn typed(cx: &PageContext, text: &str) -> EditorData {
    let text = typed_script(cx, text);
    EditorData { command: cx.shell("sql", &[&text]), text, ..EditorData::default() }
}

async fn run(cx: &PageContext, mut data: EditorData) -> Outcome {
    data.shown = run_script(cx, data.text.clone()).await?;
    let has_failed = matches!(data.shown.last(), Some(OutputPart::Error(_)));
    data.view_statement = view_statement(&data.text).filter(|_| !has_failed);
    Ok(with_topics(cx, data).await.status(if has_failed { StatusCode::BAD_REQUEST } else { StatusCode::OK }).into())
}

/// Returns the `CREATE` for a script that is one `SELECT` that ends.
fn view_statement(script: &str) -> Option<String> {
    let [select] = &parse(script).ok()?[..] else { return None };
    (select.is_select() && !select.is_following())
        .then(|| format!("CREATE MATERIALIZED VIEW my_view AS\n{}", select.text()))
}

/// The editor also works without the list of topics.
async fn with_topics(cx: &PageContext, data: EditorData) -> Page {
    let topics = cx.view().await.map(|view| TopicList::of(&view)).unwrap_or_default();
    render(&cx.place, &EditorData { topics, ..data })
}

/// Returns the link that shows a script in the editor.
pub(super) fn editor_link(place: &PageAddress, script: &str) -> String {
    format!("{}?{TEXT}={}", place.link(SECTION), escape(script))
}

/// Returns the link that runs a script.
pub(super) fn result_link(place: &PageAddress, script: &str) -> String {
    format!("{}?{TEXT}={}", place.link("/~sql/result"), escape(script))
}

/// Renders the heading of the section with its tabs.
pub(super) fn heading(place: &PageAddress) -> Html {
    let queries = place.link("/~sql/queries");
    let is_editor = !place.is_within(&queries);
    html! {
        h1 { "SQL" }
        nav.tabs aria-label="Tabs" {
            a href=(place.link(SECTION)) aria-current=[is_editor.then_some("page")] { "Editor" }
            a href=(queries) aria-current=[(!is_editor).then_some("page")] { "Stored queries" }
        }
    }
}

pub(super) fn render(place: &PageAddress, data: &EditorData) -> Page {
    let body = html! {
        (heading(place))
        div.workbench { div { (statements(place, data)) } (data.topics.render(place)) }
    };
    Page::new("SQL", body).section(SECTION).still()
}

fn statements(place: &PageAddress, data: &EditorData) -> Html {
    let hint = "Ctrl+Enter runs the statements. A result with a time and numbers is drawn. SHOW FUNCTIONS lists the functions.";
    let has_rows = data.shown.iter().any(|part| matches!(part, OutputPart::Rows(_)));
    html! {
        form.fields.sql action=(place.link("/~sql/result")) {
            (Field::new(TEXT, "Statements").value(&data.text).hint(hint).required().area())
            div.buttons {
                button.go { "Run" }
                @if has_rows { (download::links(place, &data.text)) }
                @if let Some(statement) = data.view_statement.as_ref().filter(|_| place.may_change) {
                    a.button href=(editor_link(place, statement)) { "Keep up to date" }
                }
            }
        }
        @if data.text.is_empty() { (data.topics.example(place)) }
        @if !data.changes.is_empty() { section.action {
            h2 { "These statements change the cluster" }
            @for statement in &data.changes { pre.text { (lines(statement)) } }
            @if place.may_change {
                (form::post(place.link("/~sql/change"), form::hidden(TEXT, &data.text), Submit::Go("Carry them out")))
            } @else {
                p.empty { "You can only read in this console." }
            }
        } }
        @for part in &data.shown { (part.render()) }
        @if !data.command.is_empty() { (form::shell(&data.command)) }
    }
}
