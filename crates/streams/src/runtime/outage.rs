//! Waits for brokers that are unavailable.

use super::StreamsError;
use ottla_client::{CommitError, ConnectError, RequestError, SendError, TransactionError};
use ottla_host::{Host, Monotonic};
use ottla_wire::ErrorCode;
use std::time::Duration;

/// Time between a failure and the next attempt.
const PAUSE: Duration = Duration::from_millis(250);

/// The failures since the last progress.
pub(super) struct Outage {
    host: Host,
    /// Time from the first failure to the last attempt.
    timeout: Duration,
    since: Option<Monotonic>,
}

impl Outage {
    pub(super) fn new(host: &Host, timeout: Duration) -> Outage {
        Outage { host: host.clone(), timeout, since: None }
    }

    /// Pauses before the next attempt. Returns the error if it is no outage, or if the time is up.
    pub(super) async fn endure(&mut self, error: StreamsError) -> Result<(), StreamsError> {
        if !is_outage(&error) {
            return Err(error);
        }
        let now = self.host.clock.monotonic();
        if now.since(*self.since.get_or_insert(now)) >= self.timeout {
            let timeout_ms = self.timeout.as_millis();
            tracing::error!(
                timeout_ms,
                "brokers stay unavailable: raise task.timeout.ms or ottla.start.timeout.ms to wait longer"
            );
            return Err(error);
        }
        tracing::warn!(%error, "a broker or topic is unavailable: the application waits and tries again");
        self.host.tasks.sleep_until(now + PAUSE).await;
        Ok(())
    }

    /// Repeats an attempt as long as [`Outage::endure`] allows it.
    pub(super) async fn retry<T>(
        &mut self,
        attempt: impl AsyncFn() -> Result<T, StreamsError>,
    ) -> Result<T, StreamsError> {
        loop {
            match attempt().await {
                Ok(done) => return Ok(done),
                Err(error) => self.endure(error).await?,
            }
        }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.since.is_some()
    }

    /// Notes progress, so that the next outage gets the whole time.
    pub(super) fn end(&mut self) {
        self.since = None;
    }
}

/// Whether an error ends by itself when brokers return. Any error that is not named here stops the application.
fn is_outage(error: &StreamsError) -> bool {
    // A deleted changelog topic does not return by waiting.
    let passes = |error: &RequestError| error.may_pass() && error.code() != Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    match error {
        StreamsError::Request(error)
        | StreamsError::Connect(ConnectError::Cluster(error))
        | StreamsError::Commit(CommitError::Failed(error))
        | StreamsError::Send(SendError::Transaction(error))
        | StreamsError::Transaction(TransactionError::Unsettled(error) | TransactionError::Refused(error)) => {
            passes(error)
        }
        // Brokers that hang look like a missing output topic. Kafka Streams waits for both.
        StreamsError::Send(SendError::Topic(error)) => error.may_pass(),
        other => matches!(other, StreamsError::Send(SendError::TimedOut { .. } | SendError::Full { .. })),
    }
}
