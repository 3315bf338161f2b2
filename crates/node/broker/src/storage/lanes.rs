//! Opens logs in parallel on their directories' threads.

use super::open::{Pending, open_log};
use super::{LogDir, Storage};
use crate::partitions::PartitionSlot;
use ottla_host::reserves::Shortage;
use ottla_replica::{Identity, Partition};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Maximum number of threads that open the logs of one directory.
const LANES_MAX: usize = 16;

/// Logs to be opened or created, by directory.
pub(crate) type ByDir = BTreeMap<usize, VecDeque<Pending>>;

/// Which threads open logs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Lanes {
    /// The directory's main thread takes part.
    Own,
    /// The directory's main thread stays free for requests.
    Apart,
}

impl Lanes {
    fn name(self, dir: &LogDir, number: usize) -> String {
        match (self, number) {
            (Lanes::Own, 0) => dir.lane().to_owned(),
            (Lanes::Own | Lanes::Apart, number) => format!("{} open {number}", dir.lane()),
        }
    }
}

impl Storage {
    /// Opens or creates logs, and puts each into its slot as soon as it is open.
    pub(super) async fn open_on(self: &Arc<Self>, by_dir: ByDir, lanes: Lanes) {
        let mut work = Vec::new();
        for (at, pending) in by_dir {
            let dir = self.dirs.lock()[at].dir.clone();
            let count = self.settings().tasks.recovery_threads.clamp(1, LANES_MAX).min(pending.len());
            let queue = Arc::new(Mutex::new(pending));
            for number in 0..count {
                let job = self.clone().open_job(dir.clone(), queue.clone());
                work.push(self.host.tasks.offload(&lanes.name(&dir, number), job));
            }
        }
        for job in work {
            job.await;
        }
    }

    fn open_job(self: Arc<Self>, dir: Arc<LogDir>, queue: Arc<Mutex<VecDeque<Pending>>>) -> Box<dyn FnOnce() + Send> {
        Box::new(move || {
            while !self.opening.is_abandoned() && !self.registry.is_stopping() {
                let Some(pending) = queue.lock().pop_front() else { return };
                if let Some(again) = self.open_one(&dir, pending) {
                    queue.lock().push_back(again);
                }
            }
        })
    }

    /// Opens a log. If a stray log was in its place, it returns the new log to create. That happens after the other strays are
    /// set aside, so that they leave the checkpoints in one write.
    fn open_one(&self, dir: &Arc<LogDir>, pending: Pending) -> Option<Pending> {
        let name = pending.name();
        let log = match open_log(dir, &pending, &self.host) {
            Ok(Some(log)) => log,
            Ok(None) => {
                self.found.lock().remove(&name);
                return Some(Pending { dir_name: None, ..pending });
            }
            Err(error) => {
                if Shortage::of(&error).is_some() {
                    self.release_place(dir);
                    self.postpone(&pending, &error);
                } else {
                    tracing::error!(partition = %name, %error, "the partition is offline");
                    self.broken.lock().insert(name);
                }
                pending.hosted.put(pending.index, PartitionSlot::Broken);
                return None;
            }
        };
        let watermark = dir.high_watermark(&name).unwrap_or(log.view().start());
        let identity =
            Identity { topic: pending.hosted.name.clone(), topic_id: pending.hosted.id, index: pending.index };
        let partition = Partition::new(identity, &self.context, &self.host, log, watermark);
        partition.assign_on_thread(&pending.assignment);
        // Once the slot is filled, a later assignment may arrive. This one must not overtake it.
        self.tell_assigned(&partition, &pending.assignment);
        self.compare_directory(&partition, pending.told);
        pending.hosted.put(pending.index, PartitionSlot::Open(partition));
        self.found.lock().remove(&name);
        None
    }
}
