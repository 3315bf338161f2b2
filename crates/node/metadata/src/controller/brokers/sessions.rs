//! Which brokers are alive, as the active controller hears them. None of this is in the metadata log: a new active
//! controller begins it anew.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_host::planted::{self, Bug};
use ottla_host::{CollectTree, Monotonic};
use ottla_messages::records::metadata::MetadataRecord;
use ottla_wire::ids::BrokerId;

use crate::controller::Heartbeat;
use crate::image::{Broker, Image};

/// How long a broker may be silent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Patience {
    /// `broker.session.timeout.ms`: silence after which any broker counts as dead.
    pub session: Duration,
    /// `ottla.broker.disconnect.grace.ms`: silence after which a broker whose connection has ended counts as dead. Zero
    /// leaves it to the session.
    pub disconnected: Duration,
}

impl Default for Patience {
    fn default() -> Patience {
        Patience { session: Duration::from_secs(9), disconnected: Duration::from_secs(1) }
    }
}

/// Time in which every living broker has found a new controller and reported to it: Kafka's brokers do so every 2 s.
const REPORT_MAX: Duration = Duration::from_secs(4);

/// One registered broker.
#[derive(Clone, Debug)]
struct Session {
    /// Epoch of its registration.
    epoch: i64,
    /// When it was last heard; None if nobody waits for it, because it has not reported yet or was fenced.
    heard: Option<Monotonic>,
    /// When it last fetched metadata.
    fetched: Monotonic,
    /// Its connection has ended, or none could be made, since it was last heard.
    is_disconnected: bool,
    /// Offset up to which it has followed the metadata; -1 before it has reported.
    followed: i64,
    /// Offset of its registration, or a later one.
    registered_at: i64,
    /// Last offset of the decision that moved its leaderships, once it is on its way out.
    moved_at: Option<i64>,
}

impl Session {
    fn new(epoch: i64, registered_at: i64) -> Session {
        Session {
            epoch,
            heard: None,
            fetched: Monotonic::default(),
            is_disconnected: false,
            followed: -1,
            registered_at,
            moved_at: None,
        }
    }

    /// When it counts as dead unless it is heard again; None if nobody waits for it.
    fn ends(&self, patience: Patience) -> Option<Monotonic> {
        let heard = self.heard?;
        let end = heard + patience.session;
        if !self.is_disconnected || patience.disconnected.is_zero() {
            return Some(end);
        }
        Some(end.min(heard.max(self.fetched) + patience.disconnected))
    }

    /// When another process may take its place; None if it may at once. A process that lives reports to a new controller
    /// within [`REPORT_MAX`].
    fn yields(&self, patience: Patience) -> Option<Monotonic> {
        let heard = self.heard?;
        let has_reported = self.followed >= 0;
        let silence = match (self.is_disconnected, has_reported) {
            _ if patience.disconnected.is_zero() => patience.session,
            (true, _) => patience.disconnected,
            (false, true) => patience.session,
            (false, false) => patience.session.min(REPORT_MAX),
        };
        Some(heard + silence)
    }
}

/// The sessions of all brokers.
#[derive(Clone, Debug, Default)]
pub struct Sessions {
    patience: Patience,
    brokers: BTreeMap<BrokerId, Session>,
}

impl Sessions {
    /// The sessions of a controller that becomes active with this image, whose last record is at `last`. Every broker
    /// that serves gets a whole session, because nobody knows when it was last heard.
    #[must_use]
    pub fn begin(image: &Image, last: i64, patience: Patience, now: Monotonic) -> Sessions {
        let session = |broker: &Arc<Broker>| {
            let heard = (!broker.fenced).then_some(now);
            let moved_at = (!broker.fenced && broker.in_controlled_shutdown).then_some(last);
            (broker.id, Session { heard, moved_at, ..Session::new(broker.epoch, last) })
        };
        Sessions { patience, brokers: image.brokers().map(session).collect_tree() }
    }

    /// A heartbeat has arrived. Call this before the heartbeat waits for other work, so that a busy controller fences
    /// nobody who is alive.
    pub fn heard(&mut self, beat: &Heartbeat, now: Monotonic) {
        if let Some(session) = self.of(beat.id, beat.epoch) {
            session.heard = Some(now);
            session.is_disconnected = false;
            session.followed = beat.metadata_offset;
        }
    }

    /// A broker has fetched metadata. This proves that its process runs, not that it can serve.
    pub fn fetched(&mut self, id: BrokerId, now: Monotonic) {
        if let Some(session) = self.brokers.get_mut(&id) {
            session.fetched = now;
        }
    }

    /// The connection on which a broker sent its heartbeats has ended, or its listener refuses connections. Alone this
    /// means nothing; with silence it is the sign of a process that has died.
    pub fn disconnected(&mut self, id: BrokerId, epoch: i64) {
        if let Some(session) = self.of(id, epoch) {
            session.is_disconnected = true;
        }
    }

    fn of(&mut self, id: BrokerId, epoch: i64) -> Option<&mut Session> {
        self.brokers.get_mut(&id).filter(|session| session.epoch == epoch)
    }

    /// Returns a broker that was silent too long and ends its session; fence it. Call this again only after that is
    /// decided, so that each election sees the one before.
    pub fn expire(&mut self, now: Monotonic) -> Option<(BrokerId, i64)> {
        let patience = self.patience;
        let (id, session) =
            self.brokers.iter_mut().find(|(_, session)| session.ends(patience).is_some_and(|end| now >= end))?;
        session.heard = None;
        Some((*id, session.epoch))
    }

    /// When the next session ends if nothing is heard until then.
    #[must_use]
    pub fn next_end(&self) -> Option<Monotonic> {
        self.brokers.values().filter_map(|session| session.ends(self.patience)).min()
    }

    /// Follows what this controller has decided. `first` is the offset of the first record.
    pub fn follow(&mut self, records: &[MetadataRecord<'_>], first: i64) {
        let last = first + records.len() as i64 - 1;
        for (offset, record) in (first..).zip(records) {
            match record {
                MetadataRecord::RegisterBroker(record) => {
                    let id = BrokerId(record.broker_id);
                    match self.of(id, record.broker_epoch) {
                        Some(session) => session.registered_at = offset,
                        None => drop(self.brokers.insert(id, Session::new(record.broker_epoch, offset))),
                    }
                }
                MetadataRecord::UnregisterBroker(record) => drop(self.brokers.remove(&BrokerId(record.broker_id))),
                MetadataRecord::BrokerRegistrationChange(record) => {
                    let Some(session) = self.of(BrokerId(record.broker_id), record.broker_epoch) else { continue };
                    if record.fenced == 1 {
                        // Its process may end now, and the next one registers at once.
                        (session.heard, session.moved_at) = (None, None);
                    }
                    if record.in_controlled_shutdown == 1 {
                        session.moved_at = Some(last);
                    }
                }
                _ => {}
            }
        }
    }

    /// Whether the process that registered with this epoch still counts as alive when another wants its place. Fetches of
    /// metadata say nothing here, because the other process fetches under the same id.
    #[must_use]
    pub fn is_alive(&self, id: BrokerId, epoch: i64, now: Monotonic) -> bool {
        let session = self.brokers.get(&id).filter(|session| session.epoch == epoch);
        session.and_then(|session| session.yields(self.patience)).is_some_and(|end| now < end)
    }

    /// Whether a broker has followed the metadata to its own registration.
    pub(in crate::controller) fn is_caught_up(&self, id: BrokerId) -> bool {
        let session = self.brokers.get(&id);
        session.is_some_and(|session| session.followed >= session.registered_at || planted::active(Bug::EarlyUnfence))
    }

    /// Whether every active broker knows who has taken over from a broker on its way out.
    pub(in crate::controller) fn know_successors(&self, image: &Image, id: BrokerId) -> bool {
        let Some(moved_at) = self.brokers.get(&id).and_then(|session| session.moved_at) else { return true };
        let has_followed = |id: &BrokerId| self.brokers.get(id).is_some_and(|session| session.followed >= moved_at);
        image.brokers().filter(|broker| broker.is_active()).all(|broker| has_followed(&broker.id))
    }
}
