//! What all partitions of a broker share: which broker it is, and what it knows of the others.

use crate::fetch::PartitionId;
use crate::partition::Partition;
use crate::partition::activity::ActivePartitions;
use crate::partition::new_copy::PromisedRoom;
use crate::state::{Eligible, Proposal};
use arc_swap::ArcSwap;
use ottla_host::striped::Striped;
use ottla_wire::ids::{BrokerId, Offset, ProducerId};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::Notify;

/// Most refused producers that a broker remembers. Beyond that it forgets the lowest id, which is the oldest.
const REFUSED_MAX: usize = 4096;

/// Takes the ISRs that partitions propose to the controller (`AlterPartitionManager`).
pub trait Proposals: Send + Sync {
    /// Sends a proposal, and later tells [`Partition::isr_answered`] what came of it. It is called while the partition is
    /// locked, so it must neither wait nor call the partition.
    fn propose(&self, partition: &Arc<Partition>, proposal: Proposal);
}

/// The broker around its partitions.
pub struct BrokerContext {
    /// The broker.
    pub broker: BrokerId,
    /// Whether only what the journal holds counts (`ottla.durable.acks`).
    pub durable: bool,
    /// How long a follower in the ISR may lag (`replica.lag.time.max.ms`).
    pub lag_max: Duration,
    /// Is notified when a tiered partition has closed a segment or has taken a decision of the controller.
    pub tier_due: Notify,
    proposals: OnceLock<Arc<dyn Proposals>>,
    /// Equal copies, because each append and each fetch of a follower changes the reference count of one.
    eligible: Striped<ArcSwap<Eligible>>,
    /// Idempotent producers of which this broker has refused a batch. Lock order: a leaf.
    refused: Mutex<BTreeSet<ProducerId>>,
    /// See [`BrokerContext::limit_history`].
    history_bytes_max: AtomicUsize,
    pub(super) active: ActivePartitions,
    /// The partitions with reads since their last [`Partition::take_stalls`]. Lock order: a leaf.
    pub(super) read: Mutex<Vec<Weak<Partition>>>,
    /// See [`BrokerContext::take_suspects`]. Lock order: a leaf.
    pub(super) suspects: Mutex<BTreeMap<(PartitionId, Offset), Weak<Partition>>>,
    /// The space for the replicas that are copied anew. Lock order: a leaf.
    pub(super) promised_rooms: Mutex<Vec<Weak<PromisedRoom>>>,
}

impl BrokerContext {
    /// A broker that knows of no others yet.
    #[must_use]
    pub fn new(broker: BrokerId, durable: bool, lag_max: Duration) -> Arc<BrokerContext> {
        Arc::new(BrokerContext {
            broker,
            durable,
            lag_max,
            tier_due: Notify::new(),
            proposals: OnceLock::new(),
            eligible: Striped::default(),
            refused: Mutex::default(),
            history_bytes_max: AtomicUsize::new(usize::MAX),
            active: ActivePartitions::default(),
            read: Mutex::default(),
            suspects: Mutex::default(),
            promised_rooms: Mutex::default(),
        })
    }

    /// The only broker of a cluster.
    #[must_use]
    pub fn alone(broker: BrokerId, durable: bool) -> Arc<BrokerContext> {
        BrokerContext::new(broker, durable, Duration::MAX)
    }

    /// Returns the partitions that were written, read or assigned lately, or that await a sync.
    #[must_use]
    pub fn active_partitions(&self) -> Vec<Arc<Partition>> {
        self.active.all()
    }

    /// Returns the partitions that were read. Each is listed again only after its [`Partition::take_stalls`].
    pub fn take_read_partitions(&self) -> Vec<Arc<Partition>> {
        let read = std::mem::take(&mut *self.read.lock());
        read.iter().filter_map(Weak::upgrade).collect()
    }

    /// Sets the memory of all producer states above which a replica that catches up keeps no further expired producers.
    pub fn limit_history(&self, bytes: usize) {
        self.history_bytes_max.store(bytes, Ordering::Relaxed);
    }

    pub(super) fn history_bytes_max(&self) -> usize {
        self.history_bytes_max.load(Ordering::Relaxed)
    }

    /// Says who takes the ISRs that partitions propose. To be called before the first partition has a follower.
    pub fn propose_to(&self, proposals: Arc<dyn Proposals>) {
        let is_first = self.proposals.set(proposals).is_ok();
        assert!(is_first, "one broker has one way for proposals");
    }

    /// Passes a proposal on. Without other brokers there is nobody who could join or leave an ISR.
    pub(crate) fn propose(&self, partition: &Arc<Partition>, proposal: Proposal) {
        if let Some(proposals) = self.proposals.get() {
            proposals.propose(partition, proposal);
        }
    }

    /// Notes that a batch of `producer` was refused. Call it before the producer's next batch is submitted.
    pub fn note_refused(&self, producer: ProducerId) {
        if producer.0 < 0 {
            return;
        }
        let mut refused = self.refused.lock();
        if refused.len() >= REFUSED_MAX && !refused.contains(&producer) {
            refused.pop_first();
        }
        refused.insert(producer);
    }

    /// Returns whether any broker may have refused a batch of `producer`. Only a sole broker can rule that out.
    pub(super) fn may_have_refused(&self, producer: ProducerId) -> bool {
        self.eligible().len() > 1 || self.refused.lock().contains(&producer)
    }

    /// The brokers that may join an ISR.
    #[must_use]
    pub fn eligible(&self) -> Arc<Eligible> {
        self.eligible.local().load_full()
    }

    /// Takes over which brokers may join an ISR. The partitions look at it with their next event: see [`Partition::look`].
    pub fn set_eligible(&self, eligible: Eligible) {
        for (stripe, copy) in self.eligible.all().zip(std::iter::repeat(eligible)) {
            stripe.store(Arc::new(copy));
        }
    }
}
