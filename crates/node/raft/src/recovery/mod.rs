//! Brings back a quorum that has lost its majority for good, from the files of a stopped controller.
//!
//! The recovery writes one file, so a crash leaves it either done or not begun. That file is a snapshot whose offset and
//! epoch lie far beyond all that the lost quorum can have written. Every other log is therefore behind it, also one that
//! was ahead of the survivor's, and its node fetches the snapshot as after any long absence.

mod remains;
mod restart;
#[cfg(test)]
mod tests;

pub use remains::{Remains, RemainsError};

use crate::VersionedRecord;
use crate::snapshot::{self, Contents, Kraft, WriteError};
use crate::state::ids::{EPOCHS_PER_RECOVERY, KraftVersion, OffsetAndEpoch, Voter, VoterSet, recoveries_before};
use ottla_host::{Disk, WallClock};
use ottla_metadata::Image;
use ottla_metadata::features::KRAFT_VERSION;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::path::Path;

/// More records than the lost quorum can have written without the survivor. Broker epochs are offsets, so they rise too.
const OFFSET_LEAP: i64 = 10_000_000_000;
/// The level of `metadata.version` that voters in the log need: 3.9-IV0.
const DYNAMIC_VOTERS_SINCE: i16 = 21;

/// The snapshot with which the survivor continues alone.
#[derive(Debug)]
pub struct Recovery {
    id: OffsetAndEpoch,
    kraft: Option<Kraft>,
    records: Vec<VersionedRecord>,
}

/// Why a quorum cannot be recovered.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub enum RecoveryError {
    /// The log has no cluster.
    #[error("the metadata log is empty; name a copy of another node's log with --from")]
    Empty,
    /// The voters cannot be written into the log.
    #[error(
        "this cluster is older than Kafka 3.9, so only the files can name its voters: leave only node {0} in \
         controller.quorum.voters of every node, and run this command again"
    )]
    StaticVoters(BrokerId),
    /// No higher epoch or offset is left.
    #[error("the metadata log ends at {0}, which leaves no room for another recovery")]
    Exhausted(OffsetAndEpoch),
}

impl Recovery {
    /// Makes `survivor` the only voter. `configured` are the ids in its `controller.quorum.voters`.
    ///
    /// Static voters become dynamic if the cluster allows it. The log then overrides the list in the file of a lost controller
    /// that returns, and further voters can be added safely.
    pub fn plan(remains: &Remains, survivor: Voter, configured: &[BrokerId]) -> Result<Recovery, RecoveryError> {
        let image = &remains.image;
        if image.features().is_empty() {
            return Err(RecoveryError::Empty);
        }
        let me = survivor.key.id;
        let is_dynamic = remains.voters.is_some() || allows_dynamic_voters(image);
        if !is_dynamic && configured != [me] {
            return Err(RecoveryError::StaticVoters(me));
        }
        let recorded = remains.voters.iter().flat_map(VoterSet::ids);
        let controllers = recorded.chain(configured.iter().copied()).chain(image.controllers().map(|it| it.id));
        let lost: Vec<i32> = controllers.filter(|id| *id != me).map(|id| id.0).collect();
        let release = image.metadata_version();
        let records = restart::records(image, me.0, &lost).into_iter();
        Ok(Recovery {
            id: beyond(remains).ok_or(RecoveryError::Exhausted(remains.end))?,
            kraft: is_dynamic
                .then(|| Kraft { version: KraftVersion::DYNAMIC, voters: Some(VoterSet::new([survivor])) }),
            records: records
                .map(|record| VersionedRecord { version: release.record_version(&record), record })
                .collect(),
        })
    }

    /// Returns whether the log names the voters from now on.
    #[must_use]
    pub fn has_dynamic_voters(&self) -> bool {
        self.kraft.is_some()
    }

    /// Writes the snapshot into the survivor's `metadata.log.dir`, whose lock the caller holds. The next start empties the log.
    pub fn write(&self, disk: &dyn Disk, log_dir: &Path, now: WallClock) -> Result<(), WriteError> {
        let contents = Contents {
            id: self.id,
            last_timestamp_ms: now.0,
            now_ms: now.0,
            kraft: self.kraft.as_ref(),
            records: &self.records,
        };
        snapshot::write(disk, &remains::partition_dir(log_dir), contents)
    }
}

fn allows_dynamic_voters(image: &Image) -> bool {
    let mut levels = image.brokers().map(|broker| broker.features.get(KRAFT_VERSION));
    image.metadata_version().0 >= DYNAMIC_VOTERS_SINCE
        && levels.all(|levels| levels.is_some_and(|levels| levels.max >= KraftVersion::DYNAMIC.0))
}

/// The survivor may know the epoch of a recovery whose snapshot it has never fetched. That recovery has leapt too.
fn beyond(remains: &Remains) -> Option<OffsetAndEpoch> {
    let recoveries = recoveries_before(remains.known_epoch.max(remains.end.epoch)) + 1;
    let leaps = i64::from(recoveries - recoveries_before(remains.end.epoch));
    Some(OffsetAndEpoch {
        epoch: LeaderEpoch(recoveries.checked_mul(EPOCHS_PER_RECOVERY)?),
        offset: Offset(remains.end.offset.0.checked_add(leaps * OFFSET_LEAP)?),
    })
}
