//! Why a mirror partition does not go on by itself, and what the operator can do.

use crate::status::Trouble;
use ottla_wire::ids::Offset;

/// How an operator gets a new copy. Removing all records in place could leave old ones on a follower, under the same epoch.
const ANEW: &str = "Delete the topic here and start it again to copy it anew, or stop it to keep this copy.";

/// Why a partition has failed. It stays readable, and can be stopped.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Failure {
    /// The source's address leads to the cluster with this id.
    OtherCluster(String),
    /// The source does not have the partition.
    Deleted,
    /// The source's topic is another one of the same name.
    Recreated,
    /// The source lacks records that are here.
    Diverged {
        /// The first of them.
        from: Offset,
        /// The offset after the last.
        end: Offset,
    },
    /// The source has another batch where our log ends, under the same leader epoch or without epochs.
    Unrelated(Offset),
    /// The source has deleted records before they were copied, and this log keeps older ones.
    Gap {
        /// The end of this log.
        end: Offset,
        /// The start of the source's.
        start: Offset,
    },
    /// The source has compacted records that are not here, after its tombstones may have expired.
    Tombstones,
    /// The transaction that begins at this offset has ended on the source, but not here.
    MissingMarker(Offset),
    /// The batch at this offset is damaged each time that it is fetched.
    Damaged(Offset),
}

impl Failure {
    /// Returns whether another leader of the source may not have this failure.
    pub(super) fn depends_on_leader(&self) -> bool {
        !matches!(self, Failure::Tombstones | Failure::MissingMarker(_))
    }

    /// Returns the cause and the remedy.
    #[must_use]
    pub fn trouble(&self) -> Trouble {
        match self {
            Failure::OtherCluster(id) => Trouble::new(
                format!("The address of the source leads to another cluster, {id}."),
                "Correct bootstrap.servers of the mirror, or stop the topic.",
            ),
            Failure::Deleted => Trouble::new(
                "The partition does not exist on the source.",
                "The copy here is kept. Stop the topic, or delete it.",
            ),
            Failure::Recreated => Trouble::new("The topic was deleted on the source and created again.", ANEW),
            Failure::Diverged { from, end } => Trouble::new(
                format!("The source lacks the records at offsets {from} to {}, which are here.", end.plus(-1)),
                "Read them if they are needed. Then --recover removes them, and copying goes on.",
            ),
            Failure::Unrelated(offset) => Trouble::new(
                format!("The source has another record at offset {offset}, so this topic is not a copy of it."),
                ANEW,
            ),
            Failure::Gap { end, start } => Trouble::new(
                format!("The source has deleted the offsets {end} to {} before they were copied.", start.plus(-1)),
                ANEW,
            ),
            Failure::Tombstones => Trouble::new(
                "The mirror was behind for longer than delete.retention.ms, so keys that the source has deleted may remain here.",
                format!("{ANEW} With --recover it goes on, and such keys remain."),
            ),
            Failure::MissingMarker(first) => Trouble::new(
                format!("The transaction at offset {first} has ended on the source, but its marker is gone there."),
                format!("{ANEW} A stop aborts the transaction."),
            ),
            Failure::Damaged(offset) => Trouble::new(
                format!("The source sends a damaged batch at offset {offset}."),
                "Copying goes on once the source has repaired it, or is led by a replica that has the batch whole.",
            ),
        }
    }
}
