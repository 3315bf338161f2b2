//! The log directories of this broker. Partitions are opened, created, reassigned and removed according to the image.
//!
//! Slow work runs on the threads of the affected directory. Image changes are applied one at a time, and only after
//! startup has opened the logs.

mod backlog;
pub(crate) mod cleaner;
pub(crate) mod damages;
mod directories;
mod follow;
pub(crate) mod holds;
mod lanes;
mod listing;
pub(crate) mod moves;
mod open;
pub(crate) mod other_files;
mod phase;
mod postponed;
pub(crate) mod report;
mod room;
mod settings;
mod shortened;
mod start;
mod swap;
pub(crate) mod tasks;
pub(crate) mod threads;
pub(crate) mod throttles;

use crate::partitions::copies::Copies;
use crate::partitions::{Registry, TopicReplicas, log_config};
use arc_swap::{ArcSwap, ArcSwapOption};
pub(crate) use backlog::DiskBacklog;
use cleaner::Cleaner;
use directories::Misplaced;
pub(crate) use directories::Placement;
use holds::{Hold, Holds};
use listing::DirListing;
use moves::Moves;
use ottla_host::metric::Scrape;
use ottla_host::{BoxFuture, Host};
use ottla_log::log::finish_moves;
use ottla_log::removed::{Loss, latest_loss};
use ottla_log::stray::unique;
use ottla_log::{LogConfig, LogDir, PartitionName, PendingDeletion};
use ottla_metadata::{BrokerConfig, Image};
use ottla_replica::state::Assignment;
use ottla_replica::{BrokerContext, Partition, Proposals, Written};
use ottla_wire::ids::{BrokerId, ProducerId};
use parking_lot::Mutex;
pub(crate) use phase::Abandoned;
use phase::Opening;
use postponed::Postponed;
use room::GivenUp;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use throttles::Throttles;
use tokio::sync::oneshot;

/// Callback for changed settings.
pub(crate) type SettingsFollower = Box<dyn Fn(&Arc<BrokerConfig>) + Send + Sync>;

/// A log directory and how many partitions it holds.
struct Dir {
    dir: Arc<LogDir>,
    partitions: usize,
}

/// A log found at startup.
struct Found {
    /// Its directory, as an index of [`Storage::dirs`].
    at: usize,
    /// Name of its own directory there.
    dir_name: String,
    /// Whether the image assigns the log to this broker.
    is_wanted: bool,
    /// Whether the log was shortened, and now ends within a batch.
    is_torn: bool,
}

/// The partitions of this broker on their disks.
pub(crate) struct Storage {
    host: Host,
    /// The settings at startup.
    config: Arc<BrokerConfig>,
    /// The settings including dynamic changes.
    running: ArcSwap<BrokerConfig>,
    /// Callbacks for each change of the settings. Lock order: a leaf.
    followers: Mutex<Vec<SettingsFollower>>,
    registry: Arc<Registry>,
    /// Context shared by the partitions.
    context: Arc<BrokerContext>,
    /// Logs found at startup that are not open. Their offsets are known only from the checkpoints read at startup. Lock
    /// order: a leaf, like the other locks here.
    found: Mutex<BTreeMap<PartitionName, Found>>,
    /// Progress of opening these logs.
    opening: Opening,
    dirs: Mutex<Vec<Dir>>,
    /// Partitions whose logs could not be opened: they stay offline, and nothing is made in their place.
    broken: Mutex<BTreeSet<PartitionName>>,
    /// A log directory failed at startup, so a missing log may be in that directory.
    lacks_dirs: bool,
    /// Files and directories scheduled for deletion.
    doomed: Mutex<Vec<(Arc<LogDir>, PendingDeletion)>>,
    /// Deleted topics whose logs are yet to be removed. Lock order: a leaf.
    deleted: Mutex<Vec<Arc<TopicReplicas>>>,
    /// Settings that many topics share.
    default_config: Arc<LogConfig>,
    /// The defaults with which the topics are hosted.
    topic_defaults: Mutex<settings::TopicDefaults>,
    cleaner: Arc<Cleaner>,
    /// The damaged segments.
    pub(crate) damages: damages::Damages,
    /// Copies partitions from their leaders; none in a cluster of one broker.
    replication: OnceLock<Arc<dyn Replication>>,
    /// None without `remote.log.storage.system.enable`.
    tier: OnceLock<Arc<dyn RemoteSegments>>,
    /// The claims of Iceberg tables on records.
    pub(crate) holds: OnceLock<Arc<Holds>>,
    misplaced: Misplaced,
    given_up: GivenUp,
    postponed: Postponed,
    moves: Moves,
    other_files: ArcSwapOption<other_files::OtherFiles>,
    throttles: Arc<Throttles>,
    /// The mirror partitions that this broker leads.
    pub(crate) copies: Arc<Copies>,
}

/// Replicates follower partitions, and reports the ISR changes of leader partitions.
pub(crate) trait Replication: Proposals {
    /// Called after an open partition has applied an assignment. The partition may be leader or follower, and its role
    /// may be unchanged.
    fn assigned(&self, partition: &Arc<Partition>, assignment: &Assignment);

    /// Called after a partition is removed from this broker.
    fn removed(&self, partition: &Arc<Partition>);

    /// Called when a follower's fetch arrives.
    fn fetched_by(&self, follower: BrokerId);

    /// See [`Storage::is_silent`].
    fn is_silent(&self, follower: BrokerId) -> bool;

    /// See [`Storage::ask_successor`].
    fn ask_successor(&self, partition: &Arc<Partition>, written: Written, confirmation: oneshot::Sender<()>);

    /// Applies changed settings.
    fn configure(&self, config: &BrokerConfig);

    /// Stops replication before the logs are closed.
    fn stop(&self);

    /// Exports the replication metrics.
    fn collect(&self, scrape: &mut Scrape<'_>);
}

/// Tiered storage, as local retention needs it.
pub(crate) trait RemoteSegments: Send + Sync {
    /// Lets local retention delete the records that finished segments hold now, and no others.
    fn refresh_copied<'a>(&'a self, partition: &'a Partition) -> BoxFuture<'a, ()>;
}

impl Storage {
    /// Lists the logs in the directories without opening them. `lacks_dirs` means that other directories have failed.
    pub(crate) fn new(
        host: Host,
        config: Arc<BrokerConfig>,
        (dirs, lacks_dirs): (Vec<Arc<LogDir>>, bool),
    ) -> io::Result<Storage> {
        finish_moves(&dirs, || unique(&host))?;
        let DirListing { found, broken, doomed, moves } = DirListing::read(&host, &dirs)?;
        let default_config = log_config(&config.log, &config);
        let registry = Arc::new(Registry::new());
        for dir in &dirs {
            dir.on_failure(tell_readers(&registry));
        }
        let lag_max = Duration::from_millis(u64::try_from(config.tasks.replica_lag_ms_max).unwrap_or(0));
        let context = BrokerContext::new(config.node_id, config.durable_acks, lag_max);
        Ok(Storage {
            throttles: Throttles::new(&config, &registry),
            host,
            context,
            registry,
            found: Mutex::new(found),
            opening: Opening::default(),
            broken: Mutex::new(broken),
            lacks_dirs,
            dirs: Mutex::new(dirs.into_iter().map(|dir| Dir { dir, partitions: 0 }).collect()),
            doomed: Mutex::new(doomed),
            deleted: Mutex::default(),
            default_config: Arc::new(default_config),
            topic_defaults: Mutex::default(),
            cleaner: Arc::default(),
            damages: damages::Damages::default(),
            replication: OnceLock::new(),
            tier: OnceLock::new(),
            holds: OnceLock::new(),
            misplaced: Misplaced::default(),
            given_up: GivenUp::default(),
            postponed: Postponed::default(),
            moves,
            other_files: ArcSwapOption::empty(),
            copies: Arc::default(),
            running: ArcSwap::new(config.clone()),
            followers: Mutex::default(),
            config,
        })
    }

    /// Returns the interfaces to the operating system.
    pub(crate) fn host(&self) -> &Host {
        &self.host
    }

    /// Returns 32 hexadecimal digits that make a partition's directory name unique.
    pub(crate) fn unique(&self) -> String {
        unique(&self.host)
    }

    /// Returns the partitions.
    pub(crate) fn registry(&self) -> &Arc<Registry> {
        &self.registry
    }

    /// Returns the shared compaction state.
    pub(crate) fn cleaner(&self) -> &Arc<Cleaner> {
        &self.cleaner
    }

    /// Enables replication. Call it before any partition is hosted.
    pub(crate) fn replicate_with(&self, replication: Arc<dyn Replication>) {
        self.context.propose_to(replication.clone());
        let configured = replication.clone();
        self.follow_settings(Box::new(move |config| configured.configure(config)));
        let is_first = self.replication.set(replication).is_ok();
        assert!(is_first, "one broker has one replication");
    }

    /// Enables tiered storage. Call it before any partition is hosted.
    pub(crate) fn tier_with(&self, tier: Arc<dyn RemoteSegments>) {
        let is_first = self.tier.set(tier).is_ok();
        assert!(is_first, "one broker has one tier");
    }

    /// Returns tiered storage, if this broker has it.
    pub(crate) fn tier(&self) -> Option<&Arc<dyn RemoteSegments>> {
        self.tier.get()
    }

    /// Waits until a tiered partition has closed a segment or has a new leader epoch. Only one task may wait.
    pub(crate) async fn until_tier_due(&self) {
        self.context.tier_due.notified().await;
    }

    /// Returns the claim of a topic's table on the records of a partition.
    pub(crate) fn hold_on(&self, partition: &Partition) -> Option<Hold> {
        self.holds.get()?.on(partition.view())
    }

    /// Stops replication.
    pub(crate) fn stop_replication(&self) {
        self.replication.get().iter().for_each(|replication| replication.stop());
    }

    /// Exports the replication metrics.
    pub(crate) fn collect_replication(&self, scrape: &mut Scrape<'_>) {
        self.replication.get().iter().for_each(|replication| replication.collect(scrape));
    }

    /// Notes that a follower reaches this broker.
    pub(crate) fn note_fetch(&self, follower: BrokerId) {
        self.replication.get().iter().for_each(|replication| replication.fetched_by(follower));
    }

    /// Returns whether an in-sync follower has stopped fetching from this broker.
    pub(crate) fn is_silent(&self, follower: BrokerId) -> bool {
        self.replication.get().is_some_and(|replication| replication.is_silent(follower))
    }

    /// Returns a confirmation that the new leader has committed a batch which this broker wrote as the leader. It fails if the
    /// producer has to send the batch again.
    pub(crate) fn ask_successor(&self, partition: &Arc<Partition>, written: Written) -> oneshot::Receiver<()> {
        let (confirmation, confirmed) = oneshot::channel();
        if let Some(replication) = self.replication.get() {
            replication.ask_successor(partition, written, confirmation);
        }
        confirmed
    }

    /// Notes that a batch was refused before it got to its partition.
    pub(crate) fn note_refused(&self, producer: ProducerId) {
        self.context.note_refused(producer);
    }

    fn tell_assigned(&self, partition: &Arc<Partition>, assignment: &Assignment) {
        self.replication.get().iter().for_each(|replication| replication.assigned(partition, assignment));
    }

    fn tell_removed(&self, partition: &Arc<Partition>) {
        self.replication.get().iter().for_each(|replication| replication.removed(partition));
    }

    /// Returns the current settings, including dynamic changes (KIP-226).
    pub(crate) fn settings(&self) -> Arc<BrokerConfig> {
        self.running.load_full()
    }

    /// Returns what all replicas of this broker share.
    pub(crate) fn replica_context(&self) -> &Arc<BrokerContext> {
        &self.context
    }

    /// Calls `follower` with the settings now and after every change.
    pub(crate) fn follow_settings(&self, follower: SettingsFollower) {
        follower(&self.settings());
        self.followers.lock().push(follower);
    }

    /// Applies the dynamic settings of the image. If they conflict, the broker keeps its previous settings.
    pub(crate) fn take_settings(&self, image: &Image) {
        self.limit_moves(image);
        self.follow_throttles(image);
        match self.settings_in(image) {
            Ok(running) => {
                if running.warnings != self.settings().warnings {
                    running.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
                }
                self.running.store(Arc::new(running));
                self.followers.lock().iter().for_each(|follower| follower(&self.settings()));
            }
            Err(error) => {
                tracing::error!(%error, "changed broker settings are not applied: correct them with `ottla configs`");
            }
        }
    }

    /// Returns the log directories.
    pub(crate) fn dirs(&self) -> Vec<Arc<LogDir>> {
        self.dirs.lock().iter().map(|dir| dir.dir.clone()).collect()
    }

    /// Returns the logs of a directory that were found at startup and are not open.
    pub(crate) fn unopened(&self, dir: &Arc<LogDir>) -> Vec<PartitionName> {
        let at = self.dirs.lock().iter().position(|entry| Arc::ptr_eq(&entry.dir, dir));
        let found = self.found.lock();
        let of_dir = found.iter().filter(|(_, log)| Some(log.at) == at);
        of_dir.map(|(name, _)| name.clone()).collect()
    }

    /// Returns the latest removal of committed records in any directory.
    pub(crate) fn latest_loss(&self) -> Option<Loss> {
        self.dirs().iter().filter_map(|dir| latest_loss(dir)).max_by_key(|loss| loss.at.0)
    }

    /// Schedules files for delayed deletion.
    pub(crate) fn doom(&self, dir: &Arc<LogDir>, doomed: PendingDeletion) {
        if !doomed.is_empty() {
            self.doomed.lock().push((dir.clone(), doomed));
        }
    }

    /// Takes the deletions that are due. A full disk does not wait for `file.delete.delay.ms`.
    pub(crate) fn take_due(&self) -> Vec<(Arc<LogDir>, PendingDeletion)> {
        let now = self.host.clock.wall();
        self.doomed.lock().extract_if(.., |(dir, doomed)| doomed.due <= now || dir.needs_room()).collect()
    }
}

/// Returns a callback that wakes all waiters on partitions in a failed directory.
fn tell_readers(registry: &Arc<Registry>) -> Box<dyn Fn() + Send + Sync> {
    // A weak reference avoids a cycle: the registry holds the logs, which hold the directory.
    let registry = Arc::downgrade(registry);
    Box::new(move || {
        let Some(registry) = registry.upgrade() else { return };
        registry.each(|_, partition| {
            if partition.view().log_dir().is_offline() {
                partition.ring();
            }
        });
    })
}
