//! Sends the records of one partition, one request at a time, and decides what each status means.

use super::headers::Forwarder;
use super::options::{Options, Tombstones};
use super::reporter::{Report, Reporter, Subject};
use crate::client::{CallError, Connection, Reply, Secrets};
use crate::delivery::{Courier, Handling, Limit, Pending, Setback, describe, effect};
use crate::json::Json;
use hyper::header::{AUTHORIZATION, HeaderName, HeaderValue};
use hyper::{HeaderMap, Method, StatusCode};
use ottla_connector::data::BadRecord;
use ottla_connector::{Done, Fault, Record, TopicPartition, Wait, begin_notice, host};
use ottla_host::Monotonic;
use ottla_net::http::{Request, request};
use std::sync::Arc;
use std::time::Duration;

const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// A request takes no further record at this size.
const BODY_BYTES_MAX: usize = 5 << 20;
/// The rest of a response is not read. Even as a JSON string, this much fits into a report.
const RESPONSE_BYTES_MAX: usize = 128 << 10;
/// The service may carry a request out each time that its response cannot be parsed.
const UNREADABLE_MAX: u32 = 3;
/// For so long after a request without a known end, 409 means that the service is still working on it. A service that
/// reports each finished duplicate with 409 must not hold the task for ever.
const IN_WORK_MAX: Duration = Duration::from_secs(300);
const CONFLICTS_SHOWN: u64 = 10;
const JAVA_TEXT: &str =
    "values are sent as Java's text, such as {n=1} or Struct{n=1}. For JSON, set request.body.format=json";

pub(crate) struct Poster {
    options: Arc<Options>,
    place: TopicPartition,
    /// The begin of each `Idempotency-Key`.
    source: String,
    connection: Connection,
    json: Json,
    forwarder: Forwarder,
    limit: Limit,
    /// The repetitions of the first pending record that count against `max.retries`.
    retries: u32,
    /// When a request for the first pending record has last ended without the service's own response.
    unanswered_at: Option<Monotonic>,
    /// The responses in a row that were no HTTP.
    unreadable: u32,
    /// The records in a row that the service claims to have, and the status that shows them.
    conflicts: u64,
    notice: Option<Wait>,
    /// The token of the last request.
    token: Option<HeaderValue>,
    reporter: Option<Arc<Reporter>>,
    /// The first report that could not be queued.
    unreported: Option<Fault>,
}

/// Neighbouring records with equal heads may share a request.
#[derive(PartialEq)]
struct Head {
    method: Method,
    target: String,
    headers: HeaderMap,
    batch_key: String,
}

/// A request for the first `count` pending records.
struct Post {
    request: Request,
    count: usize,
}

impl Poster {
    pub(super) fn new(
        options: Arc<Options>,
        place: TopicPartition,
        source: String,
        reporter: Option<Arc<Reporter>>,
    ) -> Poster {
        Poster {
            place,
            source,
            connection: Connection::new(options.server.clone(), options.transport.clone()),
            json: Json::new(options.format.decimals),
            forwarder: Forwarder::new(),
            limit: Limit::new(options.records_max),
            retries: 0,
            unanswered_at: None,
            unreadable: 0,
            conflicts: 0,
            notice: None,
            token: None,
            reporter,
            unreported: None,
            options,
        }
    }

    /// Returns None for a tombstone that does nothing.
    fn head(&mut self, record: &Record) -> Result<Option<Head>, BadRecord> {
        let options = &self.options;
        let method = match (record.value.is_null(), options.tombstones) {
            (false, _) => options.method.clone(),
            (true, Tombstones::Delete) => Method::DELETE,
            (true, Tombstones::Ignore | Tombstones::Log) => return Ok(None),
            (true, Tombstones::Fail) => {
                return Err(BadRecord("its value is null; see behavior.on.null.values".to_owned()));
            }
        };
        let headers = options.forwards_headers.then(|| self.forwarder.headers(record, &options.headers));
        Ok(Some(Head {
            method,
            target: options.target.target(record)?,
            headers: headers.transpose()?.unwrap_or_default(),
            batch_key: options.batch_key.text(record),
        }))
    }

    /// Returns None or an error if the first record needs no request. A later such record ends the request.
    fn post(&mut self, pending: &Pending<'_>) -> Result<Option<Post>, BadRecord> {
        let (first, record) = &pending.records[0];
        let Some(head) = self.head(record)? else { return Ok(None) };
        if self.options.format.is_java_text(record) {
            self.options.warnings.once(JAVA_TEXT);
        }
        let values = if head.method == Method::DELETE { Vec::new() } else { self.values(&head, pending)? };
        let body = if values.is_empty() { Vec::new() } else { self.options.format.frame.join(&values) };
        let count = values.len().max(1);
        let key = format!("{}:{first}-{}", self.source, pending.records[count - 1].0);
        let mut request =
            request(head.method, &head.target, body).ok_or_else(|| BadRecord("its URL is invalid".into()))?;
        let headers = request.headers_mut();
        *headers = head.headers;
        headers.extend(self.options.headers.clone());
        headers.entry(IDEMPOTENCY_KEY).or_insert(key.try_into().expect("names of topics are visible ASCII"));
        Ok(Some(Post { request, count }))
    }

    fn values(&mut self, head: &Head, pending: &Pending<'_>) -> Result<Vec<Vec<u8>>, BadRecord> {
        let mut values = vec![self.options.format.value(&mut self.json, &pending.records[0].1)?];
        let mut bytes = values[0].len();
        for (_, record) in pending.records.iter().take(self.limit.get()).skip(1) {
            if bytes >= BODY_BYTES_MAX || !self.head(record).is_ok_and(|other| other.as_ref() == Some(head)) {
                break;
            }
            let Ok(value) = self.options.format.value(&mut self.json, record) else { break };
            bytes += value.len();
            values.push(value);
        }
        Ok(values)
    }

    /// After 401, the request is repeated once with a new token.
    async fn call(&mut self, request: &Request) -> Result<Reply, Setback> {
        let reply = self.call_with_token(request.clone(), None).await?;
        match self.token.clone().filter(|_| reply.status == StatusCode::UNAUTHORIZED) {
            Some(refused) => self.call_with_token(request.clone(), Some(&refused)).await,
            None => Ok(reply),
        }
    }

    async fn call_with_token(&mut self, mut request: Request, refused: Option<&HeaderValue>) -> Result<Reply, Setback> {
        let options = &self.options;
        if let Some(login) = &options.login {
            let token = Box::pin(login.authorization(refused, &options.transport, &options.secrets)).await?;
            request.headers_mut().insert(AUTHORIZATION, token.clone());
            self.token = Some(token);
        }
        let replied = self.connection.call(request, RESPONSE_BYTES_MAX).await;
        let may_be_in_work = match &replied {
            Ok(reply) => matches!(reply.status, StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT),
            Err(CallError::Broken(_) | CallError::TimedOut(_)) => true,
            Err(CallError::Connect(_)) => false,
        };
        if may_be_in_work {
            self.unanswered_at = Some(host().clock.monotonic());
        }
        let is_unreadable = matches!(&replied, Err(CallError::Broken(error)) if error.is_parse());
        self.unreadable = if is_unreadable { self.unreadable + 1 } else { 0 };
        replied.map_err(|error| match self.unreadable {
            ..UNREADABLE_MAX => Setback::of_call(&options.server, &error),
            count => Setback::Stuck(format!(
                "{} {error}. It may have carried the request out {count} times. Check {}, or correct the service",
                options.server, options.url_setting
            )),
        })
    }

    fn secrets(&self) -> Secrets {
        let mut secrets = self.options.secrets.clone();
        self.token.iter().for_each(|token| secrets.add_header(token));
        secrets
    }

    /// Fails unless the records are at fault. A wrong setting must not turn a whole topic into dead letters.
    fn check_refusal(&mut self, reply: &Reply, offset: i64) -> Result<(), Setback> {
        let Options { server, url_setting, retried, retries_max, .. } = &*self.options;
        let secrets = self.secrets();
        let status = reply.status.as_u16();
        let is_listed = retried.has(status);
        // Some services send the header with every response, so it counts only where a wait can change the status.
        let is_put_off = matches!(status, 403 | 409 | 413 | 420 | 423) && reply.has_retry_after();
        if is_put_off || matches!(status, 402 | 408 | 425 | 429 | 502..=504) {
            return Err(Setback::busy(server, reply, &secrets));
        }
        if status == 409 && self.unanswered_at.is_some_and(|at| host().clock.monotonic().since(at) < IN_WORK_MAX) {
            return Err(Setback::busy(server, reply, &secrets).and("The earlier request may still be in work"));
        }
        if reply.is_passing() && is_listed {
            return Err(Setback::busy(server, reply, &secrets).and(&format!(
                "The request begins at offset {offset} of {}. If the service never takes it, leave {status} out of retry.on.status.codes",
                self.place
            )));
        }
        if is_listed && self.retries < *retries_max {
            self.retries += 1;
            return Err(Setback::busy(server, reply, &secrets));
        }
        let is_skipped = matches!(self.options.refused.handling, Handling::Ignore | Handling::Warn);
        let remedy = match status {
            404 if self.options.target.varies() && is_skipped => return Ok(()),
            404 if self.options.target.varies() => {
                format!("Check {url_setting}, or set behavior.on.error=log to skip such records")
            }
            410 if self.options.target.varies() => return Ok(()),
            ..=399 | 404 | 405 | 410 | 421 | 426 => format!("Check {url_setting} and the method"),
            401 | 403 | 407 => "Check the settings of the login, and the privileges that it has".to_owned(),
            415 => "Check the header Content-Type and the format of the body".to_owned(),
            _ => return Ok(()),
        };
        Err(Setback::of_reply(server, reply, &secrets, &remedy))
    }

    async fn refuse(&mut self, post: &Post, reply: &Reply, pending: &mut Pending<'_>) -> Result<(), Setback> {
        let secrets = self.secrets();
        let why = describe(&self.options.server, reply, &secrets);
        // After a crash, a service may refuse many records in a row because it has them.
        if matches!(reply.status, StatusCode::CONFLICT | StatusCode::PRECONDITION_FAILED) {
            self.conflicts += 1;
            if self.conflicts == CONFLICTS_SHOWN {
                self.notice = Some(begin_notice(&format!(
                    "The task goes on, but skips every record of {} as a duplicate: {why}",
                    self.place
                )));
            }
        } else {
            pending.note_refused(
                pending.records[0].0,
                effect(&pending.records[0].1),
                &self.options.refused.bad(&why),
            )?;
        }
        let response = secrets.excerpt(&reply.body);
        let headers = vec![
            ("response_content", response.clone()),
            ("status_code", reply.status.as_u16().to_string()),
            ("payload", secrets.excerpt(post.request.body())),
            ("reason_phrase", reply.status.canonical_reason().unwrap_or_default().to_owned()),
            ("url", self.options.server.to_string()),
        ];
        self.skip(Report::Error { why: why.clone(), headers, response }, why, pending).await
    }

    async fn skip(&mut self, report: Report, why: String, pending: &mut Pending<'_>) -> Result<(), Setback> {
        let (offset, timestamp) =
            pending.records.front().map(|(offset, it)| (*offset, it.timestamp)).expect("a record is pending");
        self.report(offset, timestamp, &report).await;
        pending.skip(offset, &self.options.refused.bad(why))?;
        pending.records.pop_front();
        self.retries = 0;
        self.unanswered_at = None;
        Ok(())
    }

    async fn accept(&mut self, count: usize, reply: Reply, pending: &mut Pending<'_>) {
        pending.note_accepted(pending.records[count - 1].0, effect(&pending.records[0].1));
        self.conflicts = 0;
        self.notice = None;
        let report = Report::Result { response: reply.body };
        for (offset, record) in pending.records.drain(..count) {
            self.report(offset, record.timestamp, &report).await;
        }
        self.retries = 0;
        self.unanswered_at = None;
        self.limit.double();
    }

    async fn report(&mut self, offset: i64, timestamp: Option<i64>, report: &Report) {
        if let Some(reporter) = self.reporter.as_ref().filter(|_| self.unreported.is_none()) {
            let subject = Subject { place: &self.place, offset, timestamp };
            self.unreported = Box::pin(reporter.write(&subject, report)).await.err();
        }
    }
}

impl Courier for Poster {
    async fn send(&mut self, pending: &mut Pending<'_>) -> Result<(), Setback> {
        let post = match self.post(pending) {
            Ok(Some(post)) => post,
            Ok(None) => {
                let passed = pending.records.pop_front().map(|(offset, _)| offset);
                if self.options.tombstones == Tombstones::Log {
                    tracing::info!(partition = %self.place, offset = passed, "a record without a value is skipped");
                }
                return Ok(());
            }
            Err(BadRecord(why)) => {
                let report = Report::Error { why: why.clone(), headers: Vec::new(), response: why.clone() };
                return self.skip(report, why, pending).await;
            }
        };
        let reply = self.call(&post.request).await?;
        // A delete that is repeated after a crash finds nothing.
        let is_gone = post.request.method() == Method::DELETE && matches!(reply.status.as_u16(), 404 | 410);
        if reply.status.is_success() || is_gone {
            self.accept(post.count, reply, pending).await;
            return Ok(());
        }
        self.check_refusal(&reply, pending.records[0].0)?;
        if post.count > 1 {
            // The halves of the request find the bad records.
            self.limit.halve(post.count);
            return Ok(());
        }
        self.refuse(&post, &reply, pending).await
    }

    async fn flush(&mut self) -> Done {
        self.unreported.take().map_or(Ok(()), Err)?;
        match &self.reporter {
            Some(reporter) => Box::pin(reporter.flush()).await,
            None => Ok(()),
        }
    }
}
