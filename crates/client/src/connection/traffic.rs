//! What a client has exchanged with one broker, over all its connections.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The totals for one address since the client was made.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct BrokerStatistics {
    /// Connections that were opened.
    pub connects: u64,
    /// Attempts to connect or to log in that have failed.
    pub failed_connects: u64,
    /// Requests that were sent, apart from those that open a connection.
    pub requests: u64,
    /// Their bytes.
    pub bytes_sent: u64,
    /// Responses that were received.
    pub responses: u64,
    /// Their bytes.
    pub bytes_received: u64,
    /// The sum of the waits for these responses. A broker holds a fetch while it has no records.
    pub response_time: Duration,
    /// Requests whose time was over before their response.
    pub timeouts: u64,
}

/// The counters behind [`BrokerStatistics`].
#[derive(Default)]
pub(crate) struct TrafficCounters {
    connects: AtomicU64,
    failed_connects: AtomicU64,
    requests: AtomicU64,
    bytes_sent: AtomicU64,
    responses: AtomicU64,
    bytes_received: AtomicU64,
    response_micros: AtomicU64,
    timeouts: AtomicU64,
}

impl TrafficCounters {
    pub(super) fn count_connect(&self) {
        self.connects.fetch_add(1, Relaxed);
    }

    pub(crate) fn count_failed_connect(&self) {
        self.failed_connects.fetch_add(1, Relaxed);
    }

    pub(super) fn count_request(&self, bytes: usize) {
        self.requests.fetch_add(1, Relaxed);
        self.bytes_sent.fetch_add(bytes as u64, Relaxed);
    }

    pub(super) fn count_response(&self, bytes: usize, waited: Duration) {
        self.responses.fetch_add(1, Relaxed);
        self.bytes_received.fetch_add(bytes as u64, Relaxed);
        self.response_micros.fetch_add(waited.as_micros() as u64, Relaxed);
    }

    pub(super) fn count_timeout(&self) {
        self.timeouts.fetch_add(1, Relaxed);
    }

    pub(crate) fn read(&self) -> BrokerStatistics {
        BrokerStatistics {
            connects: self.connects.load(Relaxed),
            failed_connects: self.failed_connects.load(Relaxed),
            requests: self.requests.load(Relaxed),
            bytes_sent: self.bytes_sent.load(Relaxed),
            responses: self.responses.load(Relaxed),
            bytes_received: self.bytes_received.load(Relaxed),
            response_time: Duration::from_micros(self.response_micros.load(Relaxed)),
            timeouts: self.timeouts.load(Relaxed),
        }
    }
}
