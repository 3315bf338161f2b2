//! What the log directories hold when the broker starts.

use super::Found;
use super::moves::Moves;
use ottla_host::Host;
use ottla_log::dir::names::DirKind;
use ottla_log::{LogDir, PartitionName, PendingDeletion};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

/// The directories of partitions, by what has to happen to them.
pub(super) struct DirListing {
    pub(super) found: BTreeMap<PartitionName, Found>,
    /// Partitions that are in two log directories.
    pub(super) broken: BTreeSet<PartitionName>,
    /// Deleted logs, and the copies of unfinished moves.
    pub(super) doomed: Vec<(Arc<LogDir>, PendingDeletion)>,
    pub(super) moves: Moves,
}

impl DirListing {
    /// Lists the log directories without opening their logs.
    pub(super) fn read(host: &Host, dirs: &[Arc<LogDir>]) -> io::Result<DirListing> {
        let (mut found, mut broken): (BTreeMap<_, Found>, _) = (BTreeMap::new(), BTreeSet::new());
        let (mut doomed, moves) = (Vec::new(), Moves::default());
        for (at, dir) in dirs.iter().enumerate() {
            let (partitions, foreign) = dir.partitions()?;
            for name in foreign {
                tracing::warn!(dir = %dir.path().display(), name, "unknown directory in a log directory is left alone");
            }
            for partition in partitions {
                match partition.kind {
                    DirKind::Current if partition.name.topic.as_ref() == "__cluster_metadata" => {}
                    DirKind::Current => match found.get_mut(&partition.name) {
                        None => {
                            let log = Found { at, dir_name: partition.dir_name, is_wanted: false, is_torn: false };
                            found.insert(partition.name, log);
                        }
                        Some(other) => {
                            // Neither log is marked stray, because the operator must decide which one has the records.
                            other.is_wanted = true;
                            log_found_twice(&partition.name, &dirs[other.at], dir);
                            broken.insert(partition.name);
                        }
                    },
                    DirKind::Delete | DirKind::Future => {
                        let paths = vec![dir.path().join(partition.dir_name)];
                        doomed.push((dir.clone(), PendingDeletion { paths, due: host.clock.wall() }));
                        if partition.kind == DirKind::Future {
                            // The copy begins again.
                            moves.want(partition.name, dir);
                        }
                    }
                    DirKind::Stray => {}
                }
            }
        }
        Ok(DirListing { found, broken, doomed, moves })
    }
}

fn log_found_twice(partition: &impl std::fmt::Display, one: &LogDir, other: &LogDir) {
    let [one, other] = [one, other].map(|dir| dir.path().display());
    tracing::error!(
        %partition,
        "the partition is offline: {one} and {other} both have it; stop the broker, remove the older directory of the \
         partition, and start again"
    );
}
