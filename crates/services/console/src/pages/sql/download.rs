//! The result of a script as a file. The file is complete before its first byte is sent, so a query that fails or
//! meets a limit gives a page and no file. The response states its length, so a browser notices a broken connection.

use super::SECTION;
use super::editor::{heading, result_link, typed_script};
use super::results::{OutputPart, USE_COMMAND};
use super::session::{execute, with_session};
use crate::parts::{PageAddress, form};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use bytes::Bytes;
use maud::{Html, html};
use ottla_net::http::{StatusCode, escape};
use ottla_search::sheet::csv;
use ottla_sql::{CsvMarks, ResultColumn, ResultSink, SqlSession, Value, parse};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const FILE_MAX_MIB: usize = 32;
/// The files that are in memory at one time, while they are written or sent.
const FILES_MAX: usize = 2;
const TIME_MAX: Duration = Duration::from_secs(30);
/// The parameter with which a person accepts the warnings of a result.
const WARNED: &str = "warned";

struct FilePermits(Arc<Semaphore>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum FileFormat {
    Csv,
    JsonLines,
}

/// The last result of a script. It keeps its permit until the server has sent it.
struct ResultFile {
    format: FileFormat,
    columns: Vec<ResultColumn>,
    text: String,
    warnings: Vec<OutputPart>,
    /// Why the text is not the whole result.
    failure: Option<String>,
    _permit: OwnedSemaphorePermit,
}

impl Default for FilePermits {
    fn default() -> FilePermits {
        FilePermits(Semaphore::new(FILES_MAX).into())
    }
}

/// Returns whether a script only reads, and comes to an end.
fn is_downloadable(script: &str) -> bool {
    parse(script).is_ok_and(|all| all.iter().all(|it| !it.changes_cluster() && !it.is_following()))
}

/// Renders the links that download the last result of a script.
pub(super) fn links(place: &PageAddress, script: &str) -> Html {
    let link = |format| format!("{}?as={format}&text={}", place.link("/~sql/download"), escape(script));
    html! { @if is_downloadable(script) {
        a.button href=(link("csv")) { "Download CSV" } a.button href=(link("jsonl")) { "Download JSON" }
    } }
}

pub(super) async fn send(cx: &PageContext) -> Outcome {
    let script = typed_script(cx, cx.query("text"));
    if parse(&script).is_ok() && !is_downloadable(&script) {
        return Err(Problem::bad("Only statements that read and come to an end have a download."));
    }
    let busy = |_| Problem::unavailable("The console is sending as many results as it can. Try again in a minute.");
    let permit = cx.cluster.kept::<FilePermits>().0.clone().try_acquire_owned().map_err(busy)?;
    let format = if cx.query("as") == "csv" { FileFormat::Csv } else { FileFormat::JsonLines };
    let (file, text) = (ResultFile::new(format, permit), script.clone());
    let file = with_session(cx, TIME_MAX, move |session, _| file.filled(session, &text)).await?;
    if file.failure.is_some() || !(file.warnings.is_empty() || cx.place.query.flag(WARNED)) {
        return Ok(instead_of(cx, &file, &script).into());
    }
    let name = if format == FileFormat::Csv { "result.csv" } else { "result.jsonl" };
    Ok(Answer::download(name, Bytes::from_owner(file)))
}

/// Returns the page that states why no file is sent.
fn instead_of(cx: &PageContext, file: &ResultFile, script: &str) -> Page {
    let body = html! {
        (heading(&cx.place))
        h2 { "Nothing was downloaded" }
        @for warning in &file.warnings { (warning.render()) }
        @if let Some(why) = &file.failure { (OutputPart::Error(why.clone()).render()) }
        div.bar {
            @if file.failure.is_none() { a.button.go href=(cx.place.with(&[(WARNED, "true")])) { "Download all the same" } }
            a.button href=(result_link(&cx.place, script)) { "Back to the editor" }
        }
        (form::shell(cx.shell("sql", &["--format", if file.format == FileFormat::Csv { "csv" } else { "json" }, script])))
    };
    let status = if file.failure.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::CONFLICT };
    Page::new("SQL", body).section(SECTION).still().status(status)
}

impl ResultFile {
    fn new(format: FileFormat, permit: OwnedSemaphorePermit) -> ResultFile {
        ResultFile {
            format,
            columns: Vec::new(),
            text: String::new(),
            warnings: Vec::new(),
            failure: None,
            _permit: permit,
        }
    }

    fn filled(mut self, mut session: SqlSession, script: &str) -> ResultFile {
        let error = execute(&mut session, script, &mut self);
        let no_rows = self.columns.is_empty().then(|| "The statements have no result with rows.".to_owned());
        self.failure = self.failure.or(error).or(no_rows);
        self
    }

    fn fail(&mut self, why: String) -> ControlFlow<()> {
        self.failure.get_or_insert(why);
        ControlFlow::Break(())
    }

    fn line(&self, row: &[Value]) -> String {
        let cells = self.columns.iter().zip(row);
        match self.format {
            // Readers skip an empty line.
            FileFormat::Csv if row == [Value::Null] => "null\r\n".to_owned(),
            FileFormat::Csv => {
                Vec::from_iter(cells.map(|(column, value)| column.of.csv(value, CsvMarks::All))).join(",") + "\r\n"
            }
            FileFormat::JsonLines => {
                let members = cells.map(|(it, value)| format!("{}:{}", serde_json::json!(it.name), it.of.json(value)));
                format!("{{{}}}\n", Vec::from_iter(members).join(","))
            }
        }
    }
}

impl AsRef<[u8]> for ResultFile {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

impl ResultSink for ResultFile {
    fn columns(&mut self, columns: Vec<ResultColumn>, _: bool) {
        self.text = match self.format {
            FileFormat::Csv => csv::START.to_owned() + &csv::line(columns.iter().map(|column| &column.name)),
            FileFormat::JsonLines => String::new(),
        };
        self.columns = columns;
    }

    fn row(&mut self, row: &[Value]) -> ControlFlow<()> {
        let line = self.line(row);
        if self.text.len() + line.len() > FILE_MAX_MIB << 20 {
            return self.fail(format!("The result is larger than {FILE_MAX_MIB} MiB. {USE_COMMAND}"));
        }
        self.text += &line;
        ControlFlow::Continue(())
    }

    fn deletion(&mut self, _: &[Value]) -> ControlFlow<()> {
        self.fail("A file cannot take a row back.".to_owned())
    }

    fn pause(&mut self, _: bool) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn done(&mut self, _: &str) {}

    fn warn(&mut self, sentence: &str) {
        self.warnings.push(OutputPart::Warning(sentence.to_owned()));
    }
}
