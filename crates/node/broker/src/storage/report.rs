//! Reports the contents of this broker's log directories (KIP-113, KIP-827).

use super::Storage;
use crate::storage::threads::on_directory_thread;
use arc_swap::ArcSwap;
use ottla_log::LogDir;
use ottla_log::dir::DirSpace;
use ottla_metadata::Image;
use std::collections::BTreeMap;
use std::sync::Arc;

/// One of `log.dirs`.
pub(crate) struct DirReport {
    /// Its absolute path.
    pub(crate) path: String,
    /// Whether it takes no new replicas (KIP-1066).
    pub(crate) is_cordoned: bool,
    /// The directory's contents; None if it is offline.
    pub(crate) content: Option<DirContent>,
}

/// Contents of an online directory.
pub(crate) struct DirContent {
    /// Disk space of its file system; None if the disk hangs.
    pub(crate) space: Option<DirSpace>,
    /// Replicas by topic.
    pub(crate) topics: BTreeMap<Arc<str>, Vec<ReplicaReport>>,
}

/// A replica in a directory.
pub(crate) struct ReplicaReport {
    /// Number of the partition.
    pub(crate) index: i32,
    /// Bytes of its segments.
    pub(crate) size: u64,
    /// Offsets that it lacks.
    pub(crate) lag: i64,
    /// It is the copy of a replica that moves here.
    pub(crate) is_copy: bool,
}

impl Storage {
    /// Returns the absolute paths of the directories whose disks hang.
    pub(crate) fn hung_dirs(&self) -> Vec<String> {
        let hung = self.dirs().into_iter().filter(|dir| dir.is_hung());
        hung.map(|dir| text(&std::path::absolute(dir.path()).unwrap_or_default())).collect()
    }

    /// Describes every directory of `log.dirs`, with the replicas that are asked for.
    pub(crate) async fn report_log_dirs(
        &self,
        image: &ArcSwap<Image>,
        is_asked: impl Fn(&str, i32) -> bool,
    ) -> Vec<DirReport> {
        let mut reports: Vec<DirReport> = Vec::new();
        let dirs = self.dirs();
        for configured in &self.config.log_dirs {
            let path = std::path::absolute(configured).map_or_else(|_| configured.clone(), |path| text(&path));
            if reports.iter().any(|report| report.path == path) {
                continue;
            }
            let dir = dirs.iter().find(|dir| *dir.path() == **configured && !dir.is_offline());
            let space = match dir {
                Some(dir) => {
                    let own = dir.clone();
                    // A stalled file system blocks only its own thread.
                    tokio::select! {
                        biased;
                        () = dir.until_hung() => Ok(None),
                        space = on_directory_thread(&self.host, dir, move || own.measure_space()) => space.map(Some).map_err(|error| {
                            tracing::warn!(dir = path, %error, "the file system does not tell how much room there is");
                        }),
                    }
                }
                None => Err(()),
            };
            let content = space.ok().map(|space| DirContent { space, topics: BTreeMap::new() });
            let is_cordoned = image.load().metadata_version().has_cordoned_directories()
                && self.settings().is_cordoned(configured.as_ref());
            reports.push(DirReport { path, is_cordoned, content });
        }
        let mut add = |dir: &LogDir, topic: &Arc<str>, replica: ReplicaReport| {
            let path = text(&std::path::absolute(dir.path()).unwrap_or_default());
            let report = reports.iter_mut().find(|report| report.path == path);
            if let Some(content) = report.and_then(|report| report.content.as_mut()) {
                content.topics.entry(topic.clone()).or_default().push(replica);
            }
        };
        self.registry().each(|topic, partition| {
            let (view, index) = (partition.view(), partition.index().0);
            if !is_asked(&topic.name, index) {
                return;
            }
            let end = view.end().0;
            let lag = (partition.watermark().0 - end).max(0);
            add(view.log_dir(), &topic.name, ReplicaReport { index, size: view.size(), lag, is_copy: false });
            let wanted = self.moves().of(view.name());
            if let Some((to, copy)) = wanted.and_then(|wanted| Some((wanted.to, wanted.copy?))) {
                let lag = (end - copy.end.0).max(0);
                add(&to, &topic.name, ReplicaReport { index, size: copy.bytes, lag, is_copy: true });
            }
        });
        reports
    }
}

fn text(path: &std::path::Path) -> String {
    path.to_string_lossy().into_owned()
}
