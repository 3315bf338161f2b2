//! What a test has planned for the next requests of an API.

use crate::release::Release;
use arc_swap::ArcSwap;
use ottla_messages::api::ApiKey;
use ottla_metadata::Image;
use ottla_wire::{ErrorCode, Uuid};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// What happens to a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Trick {
    /// It fails with this code and has no effect.
    Refuse(ErrorCode),
    /// It fails with this code for one partition, which it does not change.
    RefusePartition(ErrorCode, Place),
    /// It is carried out, and the response leaves after this time.
    Delay(Duration),
    /// It has no effect, and the connection is closed.
    Disconnect,
    /// It is carried out, then the connection is closed instead of a response.
    Lose,
    /// It is carried out, but neither it nor any later request of the connection gets a response.
    Stall,
}

/// A partition of a topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Place {
    /// The name of the topic.
    pub topic: String,
    /// The index of the partition; None for each of the topic.
    pub partition: Option<i32>,
}

/// A trick that the next requests of an API meet.
///
/// One request meets it, unless [`times`](Fault::times) says otherwise. Faults of an API are met in the order in which they
/// were planned. Dropping this value changes nothing.
#[derive(Clone, Debug)]
pub struct Fault {
    api: ApiKey,
    trick: Trick,
    count: watch::Sender<Count>,
}

#[derive(Clone, Copy, Debug)]
struct Count {
    planned: usize,
    met: usize,
}

impl Fault {
    /// Has this many requests meet the fault, those that have met it already included.
    pub fn times(&self, requests: usize) -> &Fault {
        self.count.send_modify(|count| count.planned = requests);
        self
    }

    /// Has every request from now on meet the fault, until [`end`](Fault::end).
    pub fn always(&self) -> &Fault {
        self.times(usize::MAX)
    }

    /// Lets later requests pass.
    pub fn end(&self) {
        self.count.send_modify(|count| count.planned = count.met);
    }

    /// Requests that have met the fault.
    #[must_use]
    pub fn met(&self) -> usize {
        self.count.borrow().met
    }

    /// Waits until as many requests as planned have met the fault.
    pub async fn over(&self) {
        let mut count = self.count.subscribe();
        let is_over = count.wait_for(|count| count.met >= count.planned).await;
        is_over.expect("the sender is in `self`");
    }

    fn is_over(&self) -> bool {
        let count = self.count.borrow();
        count.met >= count.planned
    }

    /// Counts a request if one more is planned.
    fn meets(&self) -> bool {
        self.count.send_if_modified(|count| {
            let is_next = count.met < count.planned;
            count.met += usize::from(is_next);
            is_next
        })
    }
}

/// All faults of a broker, in the order in which they were planned, and the release that it seems to be.
#[derive(Clone, Default, Debug)]
pub(crate) struct Script {
    release: Option<Release>,
    /// Lock order: before `metadata`.
    faults: Arc<Mutex<Vec<Fault>>>,
    /// Metadata of the running broker. Lock order: a leaf.
    metadata: Arc<Mutex<Option<Arc<ArcSwap<Image>>>>>,
}

impl Script {
    pub(crate) fn of(release: Option<Release>) -> Script {
        Script { release, ..Script::default() }
    }

    pub(crate) fn release(&self) -> Option<&Release> {
        self.release.as_ref()
    }

    /// Takes the metadata of a broker that has started.
    pub(crate) fn follow(&self, metadata: Arc<ArcSwap<Image>>) {
        *self.metadata.lock() = Some(metadata);
    }

    /// Plans a trick for the next request of `api`.
    pub(crate) fn plan(&self, api: ApiKey, trick: Trick) -> Fault {
        let fault = Fault { api, trick, count: watch::Sender::new(Count { planned: 1, met: 0 }) };
        self.faults.lock().push(fault.clone());
        fault
    }

    /// Whether the next request of `api` is to fail.
    pub(crate) fn refuses(&self, api: ApiKey) -> bool {
        let faults = self.faults.lock();
        let next = faults.iter().find(|fault| fault.api == api && !fault.is_over());
        next.is_some_and(|fault| matches!(fault.trick, Trick::Refuse(_) | Trick::RefusePartition(..)))
    }

    /// Returns the trick that a request of `api` meets now. `has` tells whether the request names a partition.
    pub(crate) fn next(&self, api: ApiKey, has: impl Fn(&Place) -> bool) -> Option<Trick> {
        let faults = self.faults.lock();
        let is_next = |fault: &&Fault| {
            let concerns = match &fault.trick {
                Trick::RefusePartition(_, place) => !fault.is_over() && has(place),
                Trick::Refuse(_) | Trick::Delay(_) | Trick::Disconnect | Trick::Lose | Trick::Stall => true,
            };
            fault.api == api && concerns && fault.meets()
        };
        faults.iter().find(is_next).map(|fault| fault.trick.clone())
    }

    /// Whether `place` is a partition that a request calls by the topic's name or id, whichever its version has.
    pub(crate) fn is_at(&self, place: &Place, topic: &str, id: Uuid, partition: i32) -> bool {
        if place.partition.is_some_and(|own| own != partition) {
            return false;
        }
        if !topic.is_empty() {
            return place.topic == topic;
        }
        let metadata = self.metadata.lock();
        let image = metadata.as_ref().map(|metadata| metadata.load());
        image.is_some_and(|image| image.topic(&place.topic).is_some_and(|topic| topic.id == id))
    }
}
