//! The stopwatches of one connection: it starts one for each chosen request, and hands it in once the response is sent.

use crate::api::session::{ClientSession, ListenerKind};
use crate::timings::{Dice, Sender, Stopwatch, Timeline};
use ottla_host::Monotonic;
use ottla_messages::api::ApiKey;
use std::collections::VecDeque;
use std::sync::Arc;

/// Bytes of a client id that traces and the list of clients keep.
const CLIENT_ID_BYTES_MAX: usize = 256;

/// State of a connection's timing.
pub(super) struct Watches {
    dice: Dice,
    /// When the first bytes of the next request were read. None if the broker itself has stopped reading since.
    pub(super) first_read: Option<Monotonic>,
    /// Requests whose responses are in the outbox, each with the number of responses up to and including its own.
    sending: VecDeque<(u64, Arc<Stopwatch>)>,
}

impl Watches {
    pub(super) fn new(peer: &ClientSession) -> Watches {
        let dice = Dice(peer.connection.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        Watches { dice, first_read: None, sending: VecDeque::new() }
    }

    /// Returns a running stopwatch if the request is to be timed. `arrived` is the time of the connection's last read.
    pub(super) fn start(&mut self, peer: &ClientSession, frame: &[u8], arrived: Monotonic) -> Option<Arc<Stopwatch>> {
        // If the inbox has bytes of a further request, they came with the last read.
        let first_read = self.first_read.replace(arrived).unwrap_or(arrived);
        if peer.kind == ListenerKind::Controller {
            return None;
        }
        let timings = &peer.cx.timings;
        let weight = timings.choose(&mut self.dice, arrived)?;
        let request = ApiKey::try_from(i16::from_be_bytes(*frame.first_chunk()?)).ok()?.info().name;
        let sender =
            timings.traces().map(|_| Sender { address: peer.address, client_id: client_id(frame), bytes: frame.len() });
        let begun = peer.cx.host.clock.monotonic();
        let timeline = Timeline { request, weight, first_read, arrived, begun, sender, ..Timeline::default() };
        Some(Arc::new(Stopwatch::new(timeline)))
    }

    /// Notes that a request's response is ready to be sent, as the last of `responses`.
    pub(super) fn queued(&mut self, stopwatch: Arc<Stopwatch>, now: Monotonic, responses: u64) {
        stopwatch.lock().queued = now;
        self.sending.push_back((responses, stopwatch));
    }

    /// Hands in the stopwatches of the first `responses`, which are sent.
    pub(super) fn sent(&mut self, peer: &ClientSession, responses: u64) {
        while let Some((_, stopwatch)) = self.sending.front().filter(|(number, _)| *number <= responses) {
            let timeline = Timeline { sent: peer.cx.host.clock.monotonic(), ..std::mem::take(&mut *stopwatch.lock()) };
            peer.cx.timings.record(&timeline);
            self.sending.pop_front();
        }
    }
}

/// Returns the client id, which follows key, version and correlation id in every header.
pub(super) fn client_id(frame: &[u8]) -> String {
    let Some((length, rest)) = frame.get(8..).and_then(<[u8]>::split_first_chunk::<2>) else { return String::new() };
    let length = usize::try_from(i16::from_be_bytes(*length)).unwrap_or(0).min(CLIENT_ID_BYTES_MAX);
    String::from_utf8_lossy(rest.get(..length).unwrap_or_default()).into_owned()
}
