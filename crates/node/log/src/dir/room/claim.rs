//! The order in which writes stop while a disk fills.

/// Topic of the metadata log.
pub(super) const METADATA_TOPIC: &str = "__cluster_metadata";

/// How much of the reserve and the ballast a write may use. Each claim reaches further than the one before.
///
/// ```text
/// |  free for all  |       reserve        |               ballast               |
/// |--- Records --->|
/// |-------- Copies ---------->|
/// |-------------------- Coordination ------------------------>|
/// |--------------------------- Upkeep -------------------------------->|
/// |-------------------------------- Quorum ------------------------------------>|
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Claim {
    /// Records of producers, and replicas that move here from another directory.
    Records,
    /// Records of leaders, compactions and new partitions. A follower thus takes all that a leader with an equal disk took.
    Copies,
    /// The topics of coordinators, and the markers of transactions.
    Coordination,
    /// Indexes, producer snapshots and checkpoints.
    Upkeep,
    /// The metadata log, votes, deletions, and what a start writes.
    Quorum,
}

impl Claim {
    /// Returns the claim of a topic's records on their leader.
    #[must_use]
    pub fn of_topic(topic: &str) -> Claim {
        match topic {
            METADATA_TOPIC => Claim::Quorum,
            "__consumer_offsets" | "__transaction_state" | "__share_group_state" | "__remote_log_metadata" => {
                Claim::Coordination
            }
            _ => Claim::Records,
        }
    }

    /// Returns the bytes of a whole `ballast` that must remain for higher claims.
    pub(super) fn ballast_floor(self, ballast: u64) -> u64 {
        match self {
            Claim::Records | Claim::Copies => ballast,
            Claim::Coordination => ballast / 2,
            Claim::Upkeep => ballast / 4,
            Claim::Quorum => 0,
        }
    }
}
