//! Reads the metadata log of a stopped node, or a copy of it, and changes no file.

use crate::VersionedRecord;
use crate::disk_log::METADATA_TOPIC;
use crate::quorum_state::{self, QuorumStateError};
use crate::records::{Batch, Content, ControlRecord, ReadError};
use crate::snapshot::{self, FileBatches, SnapshotError, SnapshotFile};
use crate::state::ids::{OffsetAndEpoch, VoterSet};
use ottla_host::disk::Open;
use ottla_host::{Disk, WallClock};
use ottla_metadata::{Image, ImageFault};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// All that one node has of the metadata. Its last records count too, because the lost majority may have committed them.
#[derive(Default, Debug)]
pub struct Remains {
    /// The end of the readable log. Of two logs, the one with the greater end is more complete.
    pub end: OffsetAndEpoch,
    /// When its last record was written.
    pub written: WallClock,
    /// The epoch in `quorum-state`.
    pub known_epoch: LeaderEpoch,
    /// The voters that the log names. None with static voters.
    pub voters: Option<VoterSet>,
    /// The cluster at that end.
    pub image: Image,
    /// The segment whose remaining bytes do not continue the log, as after a power loss.
    pub damaged: Option<PathBuf>,
}

/// Why a metadata log cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum RemainsError {
    /// The disk failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// `quorum-state` is damaged.
    #[error(transparent)]
    QuorumState(#[from] QuorumStateError),
    /// The latest snapshot is damaged.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// A record is unknown.
    #[error("{0}; if a newer release wrote it, use that release")]
    Read(#[from] ReadError),
    /// A record does not fit those before it.
    #[error(transparent)]
    Image(#[from] ImageFault),
}

pub(super) fn partition_dir(log_dir: &Path) -> PathBuf {
    log_dir.join(format!("{METADATA_TOPIC}-0"))
}

impl Remains {
    /// Reads the latest snapshot in a `metadata.log.dir`, and the log after it.
    pub fn read(disk: &dyn Disk, log_dir: &Path) -> Result<Remains, RemainsError> {
        let dir = partition_dir(log_dir);
        let mut latest = None;
        let mut segments = BTreeMap::new();
        for entry in disk.list(&dir)? {
            if let Some(SnapshotFile::Whole(id)) = snapshot::parse_name(&entry.name) {
                latest = latest.max(Some(id));
            } else if let Some(base) = entry.name.strip_suffix(".log").and_then(|base| base.parse().ok()) {
                segments.insert(Offset(base), dir.join(&entry.name));
            }
        }
        let known_epoch = quorum_state::read(disk, &dir)?.unwrap_or_default().epoch;
        let mut remains = Remains { known_epoch, end: OffsetAndEpoch::BOOTSTRAP, ..Remains::default() };
        // The first leader writes the records of the bootstrap snapshot into the log.
        if let Some(id) = latest.filter(|id| *id != OffsetAndEpoch::BOOTSTRAP) {
            let snapshot = snapshot::read(disk, &dir.join(snapshot::file_name(id)))?;
            remains.apply(&snapshot.records)?;
            remains.voters = snapshot.kraft.and_then(|kraft| kraft.voters);
            remains.written = WallClock(snapshot.last_timestamp_ms);
            remains.end = id;
        }
        let first = segments.range(..=remains.end.offset).next_back().map_or(Offset(0), |(base, _)| *base);
        for path in segments.split_off(&first).into_values() {
            if !remains.read_segment(disk, &path)? {
                remains.damaged = Some(path);
                break;
            }
        }
        Ok(remains)
    }

    /// Returns whether the segment was read to its end.
    fn read_segment(&mut self, disk: &dyn Disk, path: &Path) -> Result<bool, RemainsError> {
        let file = disk.open(path, Open::Read)?;
        let mut batches = FileBatches { file: &*file, at: 0, len: file.len()? };
        while let Some(bytes) = batches.next().transpose() {
            match bytes.and_then(|bytes| Batch::read(&bytes)) {
                Ok(batch) if batch.last < self.end.offset || batch.epoch < self.end.epoch => {}
                Ok(batch) if batch.base == self.end.offset => self.take(batch)?,
                Ok(_) | Err(ReadError::Batch { .. }) => return Ok(false),
                Err(error @ (ReadError::Record { .. } | ReadError::Control { .. })) => return Err(error.into()),
            }
        }
        Ok(true)
    }

    fn take(&mut self, batch: Batch) -> Result<(), ImageFault> {
        self.end = OffsetAndEpoch { epoch: batch.epoch, offset: batch.last.plus(1) };
        self.written = WallClock(batch.timestamp_ms);
        match batch.content {
            Content::Data(records) => self.apply(&records)?,
            Content::Control(records) => {
                for record in records {
                    if let ControlRecord::Voters(voters) = record {
                        self.voters = Some(voters);
                    }
                }
            }
        }
        Ok(())
    }

    fn apply(&mut self, records: &[VersionedRecord]) -> Result<(), ImageFault> {
        self.image.apply(records.iter().map(|one| &one.record)).map(drop)
    }
}
