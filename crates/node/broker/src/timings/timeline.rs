//! The moments in the life of one timed request, and the stages between them.
//!
//! ```text
//! first_read   arrived    begun      waits       resumed     ended      queued     sent
//!     |  read    |  queue   |  append  | replicate |  append   |  queue   |  send    |
//! ```

use ottla_host::Monotonic;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;

/// Kafka's name for the fetches of consumers.
pub(crate) const FETCH_CONSUMER: &str = "FetchConsumer";
/// Kafka's name for the fetches of followers.
pub(crate) const FETCH_FOLLOWER: &str = "FetchFollower";

/// A timeline that the connection and the handler fill in turn, on one task. Lock order: a leaf.
pub(crate) type Stopwatch = Mutex<Timeline>;

/// What is known of a timed request.
#[derive(Clone, Default, Debug)]
pub(crate) struct Timeline {
    /// Kafka's name of the API, or of the kind of fetch.
    pub(crate) request: &'static str,
    /// The number of requests that it stands for.
    pub(crate) weight: u64,
    pub(crate) first_read: Monotonic,
    /// Its last bytes were read.
    pub(crate) arrived: Monotonic,
    pub(crate) begun: Monotonic,
    /// It began to wait for followers, for records or for a coordinator.
    pub(crate) waits: Option<Monotonic>,
    /// It stopped waiting, if work followed.
    pub(crate) resumed: Option<Monotonic>,
    /// Its response was ready.
    pub(crate) ended: Monotonic,
    /// All earlier responses of its connection were ready, too.
    pub(crate) queued: Monotonic,
    /// The kernel had taken the last byte of its response.
    pub(crate) sent: Monotonic,
    /// The follower that it has waited for.
    pub(crate) follower: Option<BrokerId>,
    /// The topic of its first batch.
    pub(crate) topic: Option<Arc<str>>,
    /// The name of the first error in its response. Only Produce and Fetch set it.
    pub(crate) error: Option<&'static str>,
    /// Only set if requests are traced.
    pub(crate) sender: Option<Sender>,
}

/// Who has sent a request.
#[derive(Clone, Debug)]
pub(crate) struct Sender {
    pub(crate) address: SocketAddr,
    pub(crate) client_id: String,
    /// Size of the request.
    pub(crate) bytes: usize,
}

/// Microseconds in each stage, by Kafka's names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Stages {
    pub(super) read: u64,
    pub(super) request_queue: u64,
    pub(super) local: u64,
    pub(super) remote: u64,
    pub(super) response_queue: u64,
    pub(super) send: u64,
}

impl Timeline {
    /// Returns the eight moments of the diagram in ascending order.
    pub(super) fn moments(&self) -> [Monotonic; 8] {
        let resumed = self.resumed.unwrap_or(self.ended);
        // A fetch that finds records at once resumes before it first yields to read them from the disk.
        let waits = self.waits.unwrap_or(resumed).min(resumed);
        let mut latest = self.first_read;
        [self.first_read, self.arrived, self.begun, waits, resumed, self.ended, self.queued, self.sent].map(|moment| {
            latest = latest.max(moment);
            latest
        })
    }

    pub(super) fn stages(&self) -> Stages {
        let moments = self.moments();
        let after = |at: usize| moments[at + 1].0 / 1000 - moments[at].0 / 1000;
        Stages {
            read: after(0),
            request_queue: after(1),
            local: after(2) + after(4),
            remote: after(3),
            response_queue: after(5),
            send: after(6),
        }
    }

    /// Returns whether its wait is one for records, which the client has asked for.
    pub(super) fn is_fetch(&self) -> bool {
        [FETCH_CONSUMER, FETCH_FOLLOWER, "ShareFetch"].contains(&self.request)
    }

    /// Returns the microseconds by which the broker has delayed the client.
    pub(super) fn delay(&self) -> u64 {
        let stages = self.stages();
        stages.five().iter().sum::<u64>() - if self.is_fetch() { stages.remote } else { 0 }
    }
}

impl Stages {
    /// Returns read, queue, append, replicate and send.
    pub(super) fn five(&self) -> [u64; 5] {
        [self.read, self.request_queue + self.response_queue, self.local, self.remote, self.send]
    }
}

#[cfg(test)]
mod tests {
    use super::{FETCH_CONSUMER, Timeline};
    use ottla_host::Monotonic;

    fn timeline(request: &'static str, waits: Option<u64>, resumed: Option<u64>) -> Timeline {
        let at = |micros: u64| Monotonic(micros * 1000);
        let (waits, resumed) = (waits.map(at), resumed.map(at));
        let read = Timeline { request, first_read: at(100), arrived: at(101), begun: at(103), ..Timeline::default() };
        Timeline { waits, resumed, ended: at(200), queued: at(210), sent: at(214), ..read }
    }

    #[test]
    fn stages_of_a_produce_request_add_up_to_its_time() {
        let produce = timeline("Produce", Some(110), None);
        assert_eq!((produce.stages().five(), produce.delay()), ([1, 12, 7, 90, 4], 114));
        assert_eq!(timeline("Produce", None, None).stages().five(), [1, 12, 97, 0, 4]);
    }

    #[test]
    fn waiting_for_records_is_no_delay_but_reading_them_is() {
        assert_eq!(timeline(FETCH_CONSUMER, Some(110), Some(190)).delay(), 34);
        assert_eq!(timeline(FETCH_CONSUMER, Some(110), Some(105)).stages().five(), [1, 12, 97, 0, 4]);
    }
}
