//! What takes space in the log directories beside the replicas, for the findings of health.

use super::Storage;
use crate::storage::threads::on_directory_thread;
use ottla_log::dir::names::DirKind;
use ottla_log::journal::JOURNAL;
use ottla_log::{LogDir, PartitionName, stray};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

#[derive(Default)]
pub(crate) struct OtherFiles {
    /// The logs that were set aside, because the cluster does not assign them here.
    pub(crate) strays: Vec<StrayDir>,
    /// The size of the journal of one directory.
    pub(crate) journal_bytes: u64,
}

/// The directory of a stray log.
#[derive(Clone)]
pub(crate) struct StrayDir {
    pub(crate) log_dir: Arc<LogDir>,
    /// The topic may be shortened.
    pub(crate) name: PartitionName,
    pub(crate) path: PathBuf,
}

impl Storage {
    /// Returns None until the logs are open and the directories are listed.
    pub(crate) fn other_files(&self) -> Option<Arc<OtherFiles>> {
        self.other_files.load_full()
    }

    /// Deletes a stray log.
    pub(crate) async fn delete_stray(&self, stray: &StrayDir) -> io::Result<()> {
        let own = stray.clone();
        on_directory_thread(&self.host, &stray.log_dir, move || stray::delete(own.log_dir.host(), &own.name, &own.path))
            .await
    }

    /// Lists the directories once, and again as long as they have strays.
    pub(super) async fn review_other_files(&self) {
        let has_more = self.dirs().iter().any(|dir| stray::take_added(dir));
        if !self.is_open() || (!has_more && self.other_files().is_some_and(|known| known.strays.is_empty())) {
            return;
        }
        let mut all = OtherFiles::default();
        for dir in self.dirs().into_iter().filter(|dir| !dir.is_offline()) {
            let own = dir.clone();
            let found = match on_directory_thread(&self.host, &dir, move || list(&own)).await {
                Ok(found) => found,
                Err(error) => {
                    tracing::warn!(%error, dir = %dir.path().display(), "stray logs are unknown until the directory can be listed");
                    return;
                }
            };
            all.strays.extend(found.strays);
            all.journal_bytes = all.journal_bytes.max(found.journal_bytes);
        }
        self.other_files.store(Some(Arc::new(all)));
    }
}

fn list(dir: &Arc<LogDir>) -> io::Result<OtherFiles> {
    let (logs, _) = dir.partitions()?;
    let path = std::path::absolute(dir.path())?;
    let strays = logs.into_iter().filter(|log| log.kind == DirKind::Stray);
    Ok(OtherFiles {
        strays: strays
            .map(|log| StrayDir { log_dir: dir.clone(), name: log.name, path: path.join(log.dir_name) })
            .collect(),
        journal_bytes: dir.host().disk.stat(&dir.path().join(JOURNAL))?.map_or(0, |stat| stat.len),
    })
}
