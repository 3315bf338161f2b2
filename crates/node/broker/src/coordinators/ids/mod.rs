//! Bounds the memory of producers, transactional ids and groups by refusing new ones.
//!
//! Nothing is forgotten early, so retries are still detected and fencing holds. Replication and loading are never refused.

mod creators;

pub(crate) use creators::IdCreator;

use creators::CreatorLedger;
use ottla_coordinator::memory::Addition;
use ottla_host::reserves::{MemoryUse, PRODUCER_STATE_BYTES};
use ottla_host::{Host, Monotonic};
use ottla_metadata::BrokerConfig;
use ottla_metadata::condition::{IdKind, IdMemory};
use ottla_wire::ErrorCode;
use ottla_wire::ids::ProducerId;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::Notify;

/// The kinds that a broker bounds.
const KINDS: [IdKind; 3] = [IdKind::Producers, IdKind::TransactionalIds, IdKind::Groups];
/// From this percentage of a share on, requests are examined and their senders are counted.
const WATCHED_PERCENT: usize = 25;
/// The use up to which expired producers of copied history are kept. Health warns at 50.
const HISTORY_PERCENT: usize = 40;
/// The percentages from which on additions are refused: first for the senders that are to blame, then for all.
const BLAMED_NEW_PERCENT: usize = 100;
const BLAMED_GROWTH_PERCENT: usize = 125;
const NEW_PERCENT: usize = 150;
const GROWTH_PERCENT: usize = 200;
/// This part of a share is enough for blame, and for another measurement.
const NOTABLE_PART: usize = 16;
/// A refusal is reported for this time, and logged once in it.
const REPORTED: Duration = Duration::from_secs(60);
const HALF_LIFE: Duration = Duration::from_hours(48);

/// The use of the shares on one broker.
pub(crate) struct IdBudget {
    host: Host,
    share_bytes: AtomicUsize,
    /// In the order of [`KINDS`].
    accounts: [IdAccount; 3],
    /// Requests a measurement of the coordinators.
    pub(super) grown: Notify,
}

#[derive(Default)]
struct IdAccount {
    measured: AtomicUsize,
    /// An upper estimate of the growth since the measurement. It only makes the next one come sooner.
    unmeasured: AtomicUsize,
    /// Lock order: a leaf.
    history: Mutex<IdHistory>,
}

#[derive(Default)]
struct IdHistory {
    creators: CreatorLedger,
    decays_at: Monotonic,
    reported_until: Monotonic,
    next_warning: Monotonic,
}

impl IdBudget {
    pub(super) fn new(host: &Host, config: &BrokerConfig) -> IdBudget {
        let budget =
            IdBudget { host: host.clone(), share_bytes: 1.into(), accounts: Default::default(), grown: Notify::new() };
        budget.configure(config);
        budget
    }

    /// Applies changed settings.
    pub(crate) fn configure(&self, config: &BrokerConfig) {
        let given = usize::try_from(config.number("ottla.ids.memory.bytes")).ok().filter(|bytes| *bytes > 0);
        let bytes = given.unwrap_or_else(|| self.host.reserves.memory_for(MemoryUse::Ids)).max(1);
        self.share_bytes.store(bytes, Ordering::Relaxed);
        self.host.reserves.producers.set_limit(bytes.saturating_mul(GROWTH_PERCENT) / 100);
    }

    /// Returns the value for [`ottla_replica::BrokerContext::limit_history`].
    pub(crate) fn history_bytes_max(&self) -> usize {
        self.share_bytes().saturating_mul(HISTORY_PERCENT) / 100
    }

    fn share_bytes(&self) -> usize {
        self.share_bytes.load(Ordering::Relaxed)
    }

    fn used_bytes(&self, kind: IdKind) -> usize {
        if kind == IdKind::Producers {
            return self.host.reserves.producers.bytes();
        }
        self.accounts[kind as usize].measured.load(Ordering::Relaxed)
    }

    fn used_percent(&self, kind: IdKind) -> usize {
        self.used_bytes(kind).saturating_mul(100) / self.share_bytes()
    }

    pub(super) fn is_watched(&self, kind: IdKind) -> bool {
        self.used_percent(kind) >= WATCHED_PERCENT
    }

    pub(super) fn set_measured(&self, kind: IdKind, bytes: usize) {
        self.accounts[kind as usize].measured.store(bytes, Ordering::Relaxed);
    }

    /// Notes a request that may add so many bytes to a coordinator.
    pub(super) fn expect_growth(&self, kind: IdKind, bytes: usize) {
        let unmeasured = &self.accounts[kind as usize].unmeasured;
        if unmeasured.fetch_add(bytes, Ordering::Relaxed) + bytes
            >= self.share_bytes().max(self.used_bytes(kind)) / NOTABLE_PART
        {
            unmeasured.store(0, Ordering::Relaxed);
            self.grown.notify_one();
        }
    }

    /// Checks that the sender may get a new producer id.
    pub(crate) fn admit_producer(&self, creator: IdCreator<'_>) -> Result<(), ErrorCode> {
        self.admit(IdKind::Producers, creator, Addition::NewId(PRODUCER_STATE_BYTES), 0)
    }

    /// Notes a batch with sequence 0, whose producer may have its id from a broker with more room.
    /// Only the log refuses the batch, because it knows its producers and keeps their later batches behind a refused one.
    #[cold]
    pub(crate) fn note_first_batch(&self, creator: IdCreator<'_>, producer: ProducerId) {
        if self.is_watched(IdKind::Producers) {
            let admitted = self.admit(IdKind::Producers, creator, Addition::Growth(PRODUCER_STATE_BYTES), 0);
            self.host.reserves.producers.set_barred(producer.0, admitted.is_err());
        }
    }

    /// Counts an addition with its texts for its sender, or returns an error that clients retry after their backoff.
    pub(super) fn admit(
        &self,
        kind: IdKind,
        creator: IdCreator<'_>,
        addition: Addition,
        text_bytes: usize,
    ) -> Result<(), ErrorCode> {
        let percent = self.used_percent(kind);
        let (bytes, blamed_percent, all_percent) = match addition {
            Addition::NewId(bytes) if percent >= WATCHED_PERCENT => (bytes, BLAMED_NEW_PERCENT, NEW_PERCENT),
            Addition::Growth(bytes) if percent >= WATCHED_PERCENT => (bytes, BLAMED_GROWTH_PERCENT, GROWTH_PERCENT),
            Addition::Nothing | Addition::NewId(_) | Addition::Growth(_) => return Ok(()),
        };
        let now = self.host.clock.monotonic();
        let mut history = self.accounts[kind as usize].history.lock();
        if now >= history.decays_at {
            history.creators.decay();
            history.decays_at = now + HALF_LIFE;
        }
        let is_blamed =
            percent >= blamed_percent && history.creators.blames(creator, self.share_bytes() / NOTABLE_PART);
        if percent < all_percent && !is_blamed {
            history.creators.add(creator, bytes + text_bytes);
            return Ok(());
        }
        history.reported_until = now + REPORTED;
        if now >= history.next_warning {
            history.next_warning = now + REPORTED;
            tracing::warn!(
                kind = kind.name(),
                percent,
                most_from = history.creators.largest(),
                "new ids are refused, because their memory is used up; make the application reuse its ids, or raise \
                 ottla.ids.memory.bytes"
            );
        }
        Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)
    }

    /// Returns the use of each share.
    pub(crate) fn report(&self) -> [IdMemory; 3] {
        KINDS.map(|kind| {
            let history = self.accounts[kind as usize].history.lock();
            let percent = self.used_percent(kind);
            let has_refused = self.host.clock.monotonic() < history.reported_until;
            IdMemory {
                kind,
                used_bytes: self.used_bytes(kind),
                share_bytes: self.share_bytes(),
                is_refusing: percent >= if has_refused { BLAMED_NEW_PERCENT } else { NEW_PERCENT },
                creator: history.creators.largest(),
            }
        })
    }
}
