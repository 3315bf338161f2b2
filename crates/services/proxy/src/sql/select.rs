//! Runs a `SELECT` on a thread, and streams its rows.

use super::lines::{LineFormat, ResultLines, ResultPiece};
use crate::error::{NO_LOGIN, RestError, TOO_MANY, UNAVAILABLE};
use crate::request::{Answer, Call, Outcome};
use crate::state::WorkerLogin;
use ottla_host::Host;
use ottla_net::http::{Sink, StatusCode, disconnected, response, streamed};
use ottla_sql::{GateError, QueryTimeout, SqlSession, Statement, Value, parse_with};
use serde_json::Value as Json;
use std::io;
use std::time::Duration;
use tokio::sync::mpsc;

/// The time of a `SELECT` that ends, and of one that keeps running between two fetches.
const TIMEOUT: QueryTimeout =
    QueryTimeout { time_max: Duration::from_secs(60), advice: "The command ottla sql has no such limit." };
/// The time for which a client that takes no rows keeps its thread.
const STALL_MAX: Duration = Duration::from_secs(60);

pub(super) async fn select(call: &Call) -> Outcome {
    let fields = call.fields()?.only(&["query", "parameters"])?;
    let text: String = fields.need("query")?;
    let parameters = parameters(fields.raw("parameters"))?;
    let format =
        if call.accepted().any(|media_type| media_type == "text/csv") { LineFormat::Csv } else { LineFormat::Json };
    let mut pieces = start(call, format, move |session, lines| execute(session, &text, &parameters, lines))?;
    let first = tokio::select! {
        biased;
        first = pieces.recv() => first.ok_or(GateError::Stopping)?,
        () = disconnected(&call.request) => return Err(GateError::Abandoned.into()),
    };
    let host = call.service.host.clone();
    let has_left = disconnected(&call.request);
    let logged_out = call.logged_out();
    Ok(Answer::Raw(match first {
        ResultPiece::Failure(_, error) => return Err(error),
        ResultPiece::Last(text, warnings) => {
            with_warnings(response(StatusCode::OK, format.media_type(), text), &warnings)
        }
        ResultPiece::Part(text) => streamed(StatusCode::OK, format.media_type(), move |sink| async move {
            let (unsent, error) = tokio::select! {
                biased;
                () = logged_out => (String::new(), RestError::new(NO_LOGIN, "The login no longer holds.")),
                failure = pass_on(&host, text, &mut pieces, &sink) => match failure? {
                    Some(failure) => failure,
                    None => return Ok(()),
                },
                () = has_left => return Err(io::ErrorKind::ConnectionAborted.into()),
            };
            drop(pieces);
            let sent = host.within(STALL_MAX, sink.send(unsent + &format.failure(&error))).await;
            // CSV has no line for an error, so only a broken connection keeps a client from taking this for the end.
            sent.filter(|()| format == LineFormat::Json).ok_or_else(|| io::Error::other(error.message))
        }),
    }))
}

/// Passes a query to the gate, and returns the pieces of its result. Dropping them cancels the query.
fn start(
    call: &Call,
    format: LineFormat,
    query: impl FnOnce(SqlSession, &mut ResultLines) -> Result<(), RestError> + Send + 'static,
) -> Result<mpsc::Receiver<ResultPiece>, RestError> {
    let session = call.service.sql_session(&call.user, WorkerLogin::Anonymous);
    let service = call.service.clone();
    let (sender, pieces) = mpsc::channel(1);
    let running = async move {
        let (host, own) = (service.host.clone(), sender.clone());
        let work = move |session, deadline| {
            let mut lines = ResultLines::new(host, format, own, deadline);
            let outcome = query(session, &mut lines);
            lines.end(outcome);
        };
        if let Err(refusal) = service.sql_gate.run(session, TIMEOUT, sender.closed(), work).await {
            _ = sender.send(ResultPiece::Failure(String::new(), refusal.into())).await;
        }
    };
    call.service.host.tasks.spawn("SQL query", Box::pin(running));
    Ok(pieces)
}

impl From<GateError> for RestError {
    fn from(error: GateError) -> RestError {
        match error {
            GateError::Busy => RestError::new(TOO_MANY, error),
            GateError::Abandoned => RestError::bad(error),
            GateError::Stopping => RestError::new(UNAVAILABLE, error),
        }
    }
}

/// Sends pieces up to the last one, or returns the failure with the lines before it.
async fn pass_on(
    host: &Host,
    first: String,
    pieces: &mut mpsc::Receiver<ResultPiece>,
    sink: &Sink,
) -> io::Result<Option<(String, RestError)>> {
    let mut piece = ResultPiece::Part(first);
    loop {
        let is_last = matches!(piece, ResultPiece::Last(..));
        match piece {
            ResultPiece::Failure(text, error) => return Ok(Some((text, error))),
            ResultPiece::Part(text) | ResultPiece::Last(text, _) if text.is_empty() => {}
            ResultPiece::Part(text) | ResultPiece::Last(text, _) => {
                host.within(STALL_MAX, sink.send(text)).await.ok_or(io::ErrorKind::TimedOut)?
            }
        }
        if is_last {
            return Ok(None);
        }
        piece = pieces.recv().await.ok_or(io::ErrorKind::UnexpectedEof)?;
    }
}

fn with_warnings(mut response: ottla_net::http::Response, warnings: &[String]) -> ottla_net::http::Response {
    for warning in warnings.iter().filter_map(|warning| warning.escape_default().to_string().parse().ok()) {
        response.headers_mut().append("sql-warning", warning);
    }
    response
}

fn execute(
    mut session: SqlSession,
    text: &str,
    parameters: &[Value],
    lines: &mut ResultLines,
) -> Result<(), RestError> {
    let refused = |error: ottla_sql::SqlError| RestError::bad(error.in_script(text));
    match &parse_with(text, parameters).map_err(refused)?[..] {
        [rules @ .., select] if select.is_select() && rules.iter().all(Statement::is_rule_for_stale_rows) => {
            rules.iter().try_for_each(|rule| session.execute(rule, lines)).map_err(refused)?;
            lines.is_following = select.is_following();
            session.execute(select, lines).map_err(refused)
        }
        _ => Err(RestError::bad("The query must be one SELECT.")),
    }
}

fn parameters(given: &Json) -> Result<Vec<Value>, RestError> {
    let wrong = || RestError::bad("parameters must be an array of strings, numbers, booleans and nulls.");
    let value = |json: &Json| match json {
        Json::Null => Some(Value::Null),
        Json::Bool(flag) => Some(Value::Boolean(*flag)),
        Json::String(text) => Some(Value::String(text.clone())),
        Json::Number(number) if number.is_f64() => number.as_f64().map(Value::Float64),
        Json::Number(number) => {
            number.as_i64().map(|number| number.try_into().map_or(Value::Int64(number), Value::Int32))
        }
        Json::Array(_) | Json::Object(_) => None,
    };
    if given.is_null() {
        return Ok(Vec::new());
    }
    given.as_array().and_then(|all| all.iter().map(value).collect()).ok_or_else(wrong)
}
