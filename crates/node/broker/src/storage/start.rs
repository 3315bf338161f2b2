//! Opens logs at startup. Internal topics open before anything is served; every other log is served as soon as it is
//! open.

use super::follow::Concern;
use super::lanes::{ByDir, Lanes};
use super::open::set_aside;
use super::phase::Abandoned;
use super::{LogDir, Storage};
use ottla_host::BoxFuture;
use ottla_host::clock::Monotonic;
use ottla_log::PartitionName;
use ottla_log::dir::boot::LastEnd;
use ottla_log::dir::checkpoint::{CLEANER, HIGH_WATERMARK, LOG_START, RECOVERY_POINT};
use ottla_metadata::image::NO_LEADER;
use ottla_metadata::internal::is_internal_topic;
use ottla_metadata::{Image, Topic};
use std::path::PathBuf;
use std::sync::Arc;

impl Storage {
    /// Publishes every topic with a local replica, and opens or creates the logs of internal topics. Returns the logs
    /// for [`Storage::open_rest`], whose slots stay empty until then.
    pub(crate) async fn begin(self: &Arc<Self>, image: &Image) -> ByDir {
        self.take_settings(image);
        self.take_topic_defaults(image);
        self.follow_brokers(image);
        // The high watermark of a missing log stays, because it shows the loss.
        self.forget_missing_logs(&[RECOVERY_POINT, LOG_START, CLEANER]);
        let topics: Vec<_> = image.topics().cloned().collect();
        self.note_missing(&topics);
        let (mut internal, mut rest) = (ByDir::new(), ByDir::new());
        let mut hosted = Vec::with_capacity(topics.len());
        for topic in &topics {
            let pending = if is_internal_topic(&topic.name) { &mut internal } else { &mut rest };
            hosted.extend(self.host_topic(image, topic, &Concern::Topic, pending).await);
        }
        self.registry.publish(hosted);
        self.open_on(internal, Lanes::Own).await;
        rest
    }

    /// Removes the entries of logs that are not in their directories from these checkpoints.
    fn forget_missing_logs(&self, files: &[&str]) {
        for (at, dir) in self.dirs().iter().enumerate() {
            // A log that was found twice counts as broken.
            let exists = |name: &PartitionName| {
                let is_here = self.found.lock().get(name).is_some_and(|log| log.at == at);
                is_here || self.broken.lock().contains(name)
            };
            files.iter().for_each(|file| dir.forget_missing_logs(file, exists));
        }
    }

    /// Opens no logs, because this node has no broker role. Its directories stay unchanged.
    pub(crate) fn host_nothing(&self) {
        self.opening.end();
    }

    /// Opens the remaining logs, unless the broker stops first.
    pub(crate) async fn open_rest(self: Arc<Self>, rest: ByDir) {
        self.open_on(rest, Lanes::Apart).await;
        if !self.opening.is_abandoned() {
            for (at, dir) in self.dirs().into_iter().enumerate() {
                self.settle(at, &dir).await;
            }
            self.forget_missing_logs(&[HIGH_WATERMARK]);
        }
        self.opening.end();
    }

    /// Returns whether every partition is open or has failed to open.
    pub(crate) fn is_open(&self) -> bool {
        self.opening.is_done()
    }

    /// Returns the directories of the logs that the image assigns to this broker, and that the start has yet to open.
    pub(crate) fn logs_to_open(&self) -> Vec<PathBuf> {
        if self.is_open() {
            return Vec::new();
        }
        let dirs = self.dirs();
        let found = self.found.lock();
        let wanted = found.values().filter(|log| log.is_wanted);
        wanted.filter_map(|log| Some(dirs.get(log.at)?.path().join(&log.dir_name))).collect()
    }

    /// Waits until every partition is open.
    ///
    /// # Errors
    /// The broker stops first.
    pub(crate) async fn until_open(&self) -> Result<(), Abandoned> {
        self.opening.done().await
    }

    /// Stops opening logs at shutdown.
    pub(crate) fn abandon_opening(&self) {
        self.opening.abandon();
    }

    /// Waits until no thread is opening logs. Returns false if `deadline` passes first.
    pub(crate) async fn opening_ended(&self, deadline: Monotonic) -> bool {
        tokio::select! {
            biased;
            () = self.opening.ended() => true,
            () = self.host.tasks.sleep_until(deadline) => false,
        }
    }

    /// If a directory has failed, prevents missing logs from being recreated, because their records are in that
    /// directory.
    fn note_missing(&self, topics: &[Arc<Topic>]) {
        if !self.lacks_dirs {
            return;
        }
        let (found, mut broken) = (self.found.lock(), self.broken.lock());
        for topic in topics {
            let here = topic.partitions.iter().filter(|(_, fact)| fact.replicas.contains(self.config.node_id));
            let names = here.map(|(index, _)| PartitionName::new(&topic.name, *index));
            broken.extend(names.filter(|name| !found.contains_key(name)));
        }
        tracing::error!(partitions = broken.len(), "partitions are offline: a log directory does not work");
    }

    /// Returns whether this broker could lead one of the first logs of a restored cluster, and lacks it. Only these have no
    /// leader in epoch 0. An empty leader of the metadata topic would hide all remote records.
    pub(crate) fn lacks_restored_log(&self, image: &Image) -> bool {
        let found = self.found.lock();
        image.topics().any(|topic| {
            topic.partitions.iter().any(|(index, fact)| {
                let is_first = fact.leader == NO_LEADER && fact.leader_epoch.0 == 0;
                is_first
                    && fact.isr.contains(self.config.node_id)
                    && !found.contains_key(&PartitionName::new(&topic.name, *index))
            })
        })
    }

    /// Marks logs that the image does not assign here as stray, and records that the whole directory was validated.
    fn settle(&self, at: usize, dir: &Arc<LogDir>) -> BoxFuture<'static, ()> {
        let strays: Vec<_> = {
            let mut found = self.found.lock();
            found.extract_if(.., |_, log| log.at == at && !log.is_wanted).collect()
        };
        let is_all_open = self.unopened(dir).is_empty();
        let (dir, host, lane) = (dir.clone(), self.host.clone(), dir.lane().to_owned());
        let work = move || {
            for (name, log) in strays {
                if let Err(error) = set_aside(&host, &dir, &name, &log.dir_name) {
                    dir.fail("set a stray log aside", &error);
                }
            }
            // After a failed fsync, every startup validates all logs until the machine reboots. Logs that could not be
            // opened are validated again too: the next startup may trust only logs that this one has validated.
            if is_all_open
                && dir.last_end() == LastEnd::Lost
                && !dir.is_offline()
                && let Err(error) = dir.recovered()
            {
                tracing::warn!(dir = %dir.path().display(), %error, "recovery not noted; a kill is followed by another");
            }
        };
        self.host.tasks.offload(&lane, Box::new(work))
    }
}
