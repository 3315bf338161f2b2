//! Produces a stream or a batch of records.
//!
//! Records enter the producer in the order of the request, and their results leave through one queue in the same
//! order. A result is made only from the broker's acknowledgement.

use super::entry::{Entries, Entry, Queued};
use crate::error::{BAD_BATCH, NO_LOGIN, RestError};
use crate::request::{Answer, BODY_BYTES_MAX, Call, Fields, Outcome, Parsed, Splitter, discard};
use crate::state::Service;
use ottla_net::http::{Request, Sink, StatusCode, Upload, response, streamed};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Results that may wait for the client. Many clients read nothing before they have sent their whole body.
const RESULTS_MAX: usize = 100_000;
/// Time without a byte after which a stream ends. A large record must arrive in it as a whole.
const IDLE_MAX: Duration = Duration::from_secs(100);
const ID_BYTES_MAX: usize = 80;

type Pending = Result<Queued, RestError>;

/// The request's half of a stream.
struct Incoming {
    service: Arc<Service>,
    upload: Upload,
    splitter: Splitter,
}

pub(in crate::v3) async fn produce(call: &Call) -> Outcome {
    let bytes_max =
        Some(call.service.config.options.record_bytes_max).filter(|bytes| (1..BODY_BYTES_MAX).contains(bytes));
    let mut entries = Entries::open(call, Request::default()).await?;
    let service = call.service.clone();
    let upload = Upload::take(&call.request).expect("the route is streamed");
    let mut incoming = Incoming { service, upload, splitter: Splitter::new(bytes_max.unwrap_or(BODY_BYTES_MAX)) };
    let first = incoming.next().await.transpose().ok_or_else(RestError::empty_body)?;
    let (cluster, logged_out) = (call.name("cluster_id").to_owned(), call.logged_out());
    Ok(Answer::Raw(streamed(StatusCode::OK, "application/json", move |sink| async move {
        let (queue, results) = mpsc::channel(RESULTS_MAX);
        let reading = async move {
            let ended = tokio::select! {
                biased;
                () = logged_out => Err(RestError::new(NO_LOGIN, "The login no longer holds.")),
                ended = incoming.queue_all(first, &mut entries, &queue) => ended,
            };
            if let Err(error) = ended {
                drop(incoming.splitter);
                drop(queue.send(Err(error)).await);
                discard(&incoming.service.host, incoming.upload).await;
            }
        };
        tokio::join!(Box::pin(reading), report(results, &sink, &cluster));
        Ok(())
    })))
}

pub(in crate::v3) async fn produce_batch(call: &Call) -> Outcome {
    let batch = read_batch(call)?;
    let (mut entries, mut pending) = (Entries::open(call, call.request.clone()).await?, Vec::new());
    for (at, id) in batch.into_iter().enumerate() {
        pending.push((Value::from(id), entries.queue(Entry { body: call.body.clone(), at: Some(at) }).await));
    }
    let (mut successes, mut failures) = (Vec::new(), Vec::new());
    for (id, queued) in pending {
        match settled(queued, &format!(r#""id":{id}"#), call.name("cluster_id")).await {
            Ok(success) => successes.push(success),
            Err(mut failure) => {
                failure["id"] = id;
                failures.push(failure);
            }
        }
    }
    let text = format!(r#"{{"successes":[{}],"failures":{}}}"#, successes.join(","), Value::from(failures));
    Ok(Answer::Raw(response(StatusCode::MULTI_STATUS, "application/json", text)))
}

/// Returns the ids of the entries of a batch.
fn read_batch(call: &Call) -> Result<Vec<&str>, RestError> {
    let refuse = |text: &str| Err(RestError::new(BAD_BATCH, text));
    if call.body.is_null() {
        return refuse("Request body is empty. Data is required.");
    }
    let (entries, mut batch) = (call.fields()?.objects("entries")?, Vec::new());
    if entries.len() > call.service.config.options.batch_entries_max {
        return refuse("Too many entries in batch.");
    }
    for entry in entries {
        let has_letters = |id: &str| id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        let Some(id) = entry.raw("id").as_str().filter(|id| (1..=ID_BYTES_MAX).contains(&id.len()) && has_letters(id))
        else {
            return refuse("Batch entry identifier is not a valid string.");
        };
        if batch.contains(&id) {
            return refuse("Batch entry IDs are not distinct.");
        }
        batch.push(id);
    }
    if batch.is_empty() { refuse("Empty batch.") } else { Ok(batch) }
}

async fn report(mut results: mpsc::Receiver<Pending>, sink: &Sink, cluster: &str) {
    while let Some(pending) = results.recv().await {
        let result = settled(pending, r#""error_code":200"#, cluster).await;
        sink.send(result.unwrap_or_else(|failure| failure.to_string()) + "\r\n").await;
    }
}

/// Returns the text of a success, or the JSON of a failure.
async fn settled(pending: Pending, first: &str, cluster: &str) -> Result<String, Value> {
    let written = async { pending?.written(first, cluster).await };
    written.await.map_err(|error| error.to_result())
}

impl Incoming {
    /// Queues all records. An error ends the stream; that of a single record is among the results.
    async fn queue_all(
        &mut self,
        first: Result<Arc<Parsed>, RestError>,
        entries: &mut Entries,
        queue: &mpsc::Sender<Pending>,
    ) -> Result<(), RestError> {
        let mut first = Some(first?);
        // The place for the result comes first, so that no record is queued without one or holds room while it waits.
        while let Ok(place) = queue.reserve().await {
            let next = if first.is_some() { first.take() } else { self.next().await? };
            let Some(body) = next else { break };
            Fields::of(&body)?;
            place.send(entries.queue(Entry { body, at: None }).await);
        }
        Ok(())
    }

    async fn next(&mut self) -> Result<Option<Arc<Parsed>>, RestError> {
        let Service { host, memory, .. } = &*self.service;
        // The turn of a large record, and when it has begun.
        let mut large = None;
        loop {
            if let Some(text) = self.splitter.next()? {
                let record = Parsed::new(text, memory).await;
                if large.is_some() {
                    self.splitter.release();
                }
                return record.map(Some);
            }
            if large.is_none() && self.splitter.is_large() {
                large = Some((memory.uploads.turn().await, host.clock.monotonic()));
            }
            let spent = large.as_ref().map_or(Duration::ZERO, |(_, begun)| host.clock.monotonic().since(*begun));
            let late = || {
                let what = if spent.is_zero() { "nothing has arrived for" } else { "a record has not arrived within" };
                RestError::bad(format_args!("The stream ends, because {what} {} s.", IDLE_MAX.as_secs()))
            };
            let piece = host.within(IDLE_MAX.saturating_sub(spent), self.upload.next()).await.ok_or_else(late)?;
            match piece.map_err(|_| RestError::bad("The request body is incomplete."))? {
                Some(piece) => self.splitter.push(&piece),
                None => return self.splitter.finish().map(|()| None),
            }
        }
    }
}
