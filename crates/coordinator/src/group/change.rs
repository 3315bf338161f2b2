//! Changes of the groups' state.

use super::offsets::{Claim, Transaction};
use super::record::Record;
use super::timers::Timer;
use super::{classic, consumer};
use ottla_host::Monotonic;
use ottla_metadata::Image;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::sync::Arc;

/// A change of the groups' state.
#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    /// Written to the log, and known to every later leader.
    Record(Record<'static>),
    /// Written to the log as part of this producer's transaction.
    Transactional(ProducerId, ProducerEpoch, Record<'static>),
    /// Volatile: a producer has a claim.
    Claim(ProducerId, Claim),
    /// Volatile: a producer commits offsets on a different connection than before.
    Arrived(Transaction),
    /// A volatile change of a classic group.
    Classic(Arc<str>, classic::Soft),
    /// A volatile change of a KIP-848 group.
    Consumer(Arc<str>, consumer::Soft),
    /// The cluster as last seen.
    Image(Arc<Image>),
    /// Sets or cancels a timer.
    Timer(Timer, Option<Monotonic>),
}
