//! The broker's replication driver: followers fetch from their leaders, and leaders send ISR changes to the controller.

mod behind;
mod directories;
mod fetcher;
pub(crate) mod inbox;
mod isolation;
mod isr;
mod leader_logs;
mod metrics;
mod operations;
mod repair;
mod request;
pub(crate) mod shortened;
mod strays;
mod successors;
mod wait;
pub(crate) mod works;

use crate::cluster::{ActiveController, Cluster, Control};
use crate::partitions::Registry;
use crate::peers::brokers::{self, Brokers};
use crate::peers::outgoing::Toward;
use crate::storage::cleaner::Cleaner;
use crate::storage::throttles::Throttles;
use crate::storage::{Replication, Storage};
use crate::tier::fetch::RemoteReader;
use crate::timings::Timings;
use arc_swap::ArcSwap;
use fetcher::{Fetcher, FollowOrder, Order};
use inbox::Inbox;
use isolation::Isolation;
use isr::IsrChanges;
use ottla_client::Identity;
use ottla_host::Host;
use ottla_host::metric::{Scrape, SharedCounter};
use ottla_host::reserves::MemoryUse;
use ottla_host::tasks::TaskHandle;
use ottla_log::Claim;
use ottla_metadata::{BrokerConfig, Image};
use ottla_replica::fetch::PartitionId;
use ottla_replica::state::{Assignment, Contacts, Proposal};
use ottla_replica::{Partition, Proposals, Written};
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use successors::OpenBatch;
use tokio::sync::oneshot;

/// Interval at which a throttled partition checks whether it may continue.
const THROTTLE_LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// How followers fetch.
struct FetchSettings {
    /// `replica.fetch.wait.max.ms`.
    wait_max: Duration,
    /// `replica.fetch.min.bytes`.
    min_bytes: i32,
    /// `replica.fetch.response.max.bytes`.
    response_bytes_max: i32,
    /// `replica.fetch.max.bytes`.
    partition_bytes_max: i32,
    /// `replica.fetch.backoff.ms`.
    backoff: Duration,
    /// `replica.socket.timeout.ms`.
    timeout: Duration,
}

impl FetchSettings {
    fn of(config: &BrokerConfig) -> FetchSettings {
        let int = |name| i32::try_from(config.number(name)).unwrap_or(i32::MAX);
        let time = |name| Duration::from_millis(u64::try_from(config.number(name)).unwrap_or(0));
        FetchSettings {
            wait_max: time("replica.fetch.wait.max.ms"),
            min_bytes: int("replica.fetch.min.bytes"),
            response_bytes_max: int("replica.fetch.response.max.bytes"),
            partition_bytes_max: int("replica.fetch.max.bytes"),
            backoff: time("replica.fetch.backoff.ms"),
            // A response may wait for data first.
            timeout: time("replica.socket.timeout.ms") + time("replica.fetch.wait.max.ms"),
        }
    }
}

/// Context shared by all fetchers of a broker.
struct Around {
    host: Host,
    node: BrokerId,
    /// Whether consumers can be sent to this broker's followers.
    has_rack: bool,
    /// Client id and security settings of the fetchers.
    identity: Identity,
    settings: FetchSettings,
    /// Listener that brokers use among each other.
    listener: String,
    image: Arc<ArcSwap<Image>>,
    control: Arc<Control>,
    /// A weak reference avoids a cycle, because the partitions hold the replication.
    registry: Weak<Registry>,
    throttles: Arc<Throttles>,
    cleaner: Arc<Cleaner>,
    timings: Arc<Timings>,
    /// None without remote storage.
    remote: Option<Arc<RemoteReader>>,
    /// Bytes of batches from leaders.
    copied_bytes: SharedCounter,
    /// When the followers of this broker have fetched. Lock order: a leaf.
    contacts: Mutex<Contacts>,
}

impl Around {
    /// Returns the epoch of this broker's registration.
    fn epoch(&self) -> i64 {
        self.control.membership.broker_epoch().unwrap_or(-1)
    }

    /// Returns another broker's epoch, which changes with each restart.
    fn registered(&self, broker: BrokerId) -> Option<i64> {
        self.image.load().broker(broker).map(|broker| broker.epoch)
    }

    /// Pauses a partition that is out of sync and over its replication quota. Other partitions continue.
    /// Returns the length of the pause.
    async fn throttle(&self, partition: &Partition, bytes: usize) -> Duration {
        let mut paused = Duration::ZERO;
        let mut rest = self.throttles.received(partition, &*self.host.clock, bytes);
        while !rest.is_zero() && !self.is_in_sync(partition) {
            // The limit may be lifted at any time.
            let pause = rest.min(THROTTLE_LOOK_INTERVAL);
            self.host.sleep(pause).await;
            paused += pause;
            rest = self.throttles.received(partition, &*self.host.clock, 0);
        }
        paused
    }

    /// Returns whether a replica stays behind, because its disk is nearly full and the ISR is large enough without it.
    fn saves_room(&self, partition: &Partition) -> bool {
        if !partition.view().log_dir().lacks_room() || Claim::of_topic(partition.topic()) != Claim::Records {
            return false;
        }
        let Some(hosted) = self.registry.upgrade().and_then(|registry| registry.by_id(partition.topic_id())) else {
            return false;
        };
        let image = self.image.load();
        let fact = image.partition(partition.topic(), partition.index());
        fact.is_some_and(|fact| !fact.isr.contains(self.node) && fact.isr.as_slice().len() >= hosted.min_insync)
    }

    /// Returns whether a move adds this replica, and the ISR is as large without it as the partition was before the move.
    fn is_surplus(&self, partition: &Partition) -> bool {
        let image = self.image.load();
        image.partition(partition.topic(), partition.index()).is_some_and(|fact| {
            fact.adding().contains(&self.node.0)
                && !fact.isr.contains(self.node)
                && fact.isr.as_slice().len() + fact.adding().len() >= fact.replicas.as_slice().len()
        })
    }

    fn is_in_sync(&self, partition: &Partition) -> bool {
        let image = self.image.load();
        image.partition(partition.topic(), partition.index()).is_some_and(|fact| fact.isr.contains(self.node))
    }

    /// Returns the host and port of another broker.
    fn address(&self, broker: BrokerId) -> Option<(String, u16)> {
        brokers::address(&self.image.load(), broker, &self.listener)
    }
}

/// Lag in records behind each leader's high watermark. Partitions without lag are omitted.
#[derive(Default)]
pub(crate) struct Lags(Mutex<BTreeMap<PartitionId, i64>>);

impl Lags {
    fn note(&self, partition: PartitionId, lag: i64) {
        let mut lags = self.0.lock();
        if lag > 0 {
            lags.insert(partition, lag);
        } else if !lags.is_empty() {
            lags.remove(&partition);
        }
    }

    fn has(&self, partition: PartitionId) -> bool {
        self.0.lock().contains_key(&partition)
    }

    fn forget(&self, partition: PartitionId) {
        self.0.lock().remove(&partition);
    }

    /// Returns the largest lag.
    pub(crate) fn max(&self) -> i64 {
        self.0.lock().values().copied().max().unwrap_or(0)
    }
}

/// The leader that a partition is fetched from, and the number of the connection to that leader.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Source {
    leader: BrokerId,
    number: u64,
}

/// Replicates every follower partition from its leader, and sends the ISR changes of leader partitions to the
/// controller.
pub(crate) struct Replicator {
    around: Arc<Around>,
    lags: Arc<Lags>,
    isr_changes: Arc<IsrChanges>,
    open_batches: Arc<Inbox<OpenBatch>>,
    state: Mutex<State>,
}

/// A partition that a fetcher replicates.
struct FollowedPartition {
    partition: Arc<Partition>,
    source: Source,
    epoch: LeaderEpoch,
    /// Closes when that fetcher can no longer change the log.
    released: oneshot::Receiver<()>,
}

#[derive(Default)]
struct State {
    /// `num.replica.fetchers`.
    for_each_leader: u64,
    /// Fetchers run until their number changes. Idle ones cost nothing.
    inboxes: BTreeMap<Source, Arc<Inbox<Order>>>,
    /// Current source of each follower partition.
    copied: BTreeMap<PartitionId, FollowedPartition>,
    tasks: Vec<Arc<dyn TaskHandle>>,
    is_stopped: bool,
}

impl State {
    fn source(&self, id: PartitionId, leader: BrokerId) -> Source {
        let mut hash = u64::from(id.index.0.unsigned_abs());
        for byte in id.topic.0 {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        Source { leader, number: (hash >> 32) % self.for_each_leader }
    }
}

impl Replicator {
    /// Starts sending ISR proposals.
    pub(crate) fn start(
        cluster: &Cluster,
        storage: &Storage,
        remote: Option<Arc<RemoteReader>>,
        timings: &Arc<Timings>,
    ) -> Arc<Replicator> {
        let Cluster { host, config, control, image_cell: image, .. } = cluster;
        let controller = cluster.controller.another("isr");
        let around = Arc::new(Around {
            host: host.clone(),
            node: config.node_id,
            has_rack: config.rack.is_some(),
            identity: control.outgoing().identity(Toward::Brokers, format!("broker-{}-fetcher", config.node_id)),
            settings: FetchSettings::of(config),
            listener: config.inter_broker_listener.clone(),
            image: image.clone(),
            control: control.clone(),
            registry: Arc::downgrade(storage.registry()),
            throttles: storage.throttles().clone(),
            cleaner: storage.cleaner().clone(),
            remote,
            timings: timings.clone(),
            copied_bytes: SharedCounter::new(),
            contacts: Mutex::new(Contacts::new(isolation::patience(config))),
        });
        let isr_changes = Arc::<IsrChanges>::default();
        let sending = isr_changes.clone().run(around.clone(), controller);
        let sending = host.tasks.spawn("isr changes", Box::pin(sending));
        let open_batches = Arc::new(Inbox::default());
        let leaders = Brokers::new(host, config, control.outgoing(), "former-leader");
        let settling = successors::run(around.clone(), leaders, open_batches.clone());
        let settling = host.tasks.spawn("batches of a deposed leader", Box::pin(settling));
        Arc::new(Replicator {
            around,
            lags: Arc::default(),
            isr_changes,
            open_batches,
            state: Mutex::new(State { for_each_leader: 1, tasks: vec![sending, settling], ..State::default() }),
        })
    }

    /// Starts reporting the replicas' log directories to the controller. `controller` is a dedicated channel.
    pub(crate) fn report_directories(&self, storage: &Arc<Storage>, controller: ActiveController) {
        let report = directories::report(self.around.clone(), storage.clone(), controller);
        let task = self.around.host.tasks.spawn("directories of replicas", Box::pin(report));
        self.state.lock().tasks.push(task);
    }

    /// Starts watching whether this broker is cut off from its followers. `controller` is a dedicated channel.
    pub(crate) fn watch_followers(&self, storage: &Arc<Storage>, controller: ActiveController) {
        let watch = Isolation::new(self.around.clone(), storage.clone(), controller).run();
        let task = self.around.host.tasks.spawn("silent followers", Box::pin(watch));
        self.state.lock().tasks.push(task);
    }

    /// Starts deleting the stray logs whose records the cluster has.
    pub(crate) fn clear_strays(&self, cluster: &Cluster, storage: &Arc<Storage>) {
        let leaders = Brokers::new(&cluster.host, &cluster.config, cluster.control.outgoing(), "former-replica");
        let clear = strays::run(self.around.clone(), storage.clone(), leaders);
        let task = self.around.host.tasks.spawn("former replicas", Box::pin(clear));
        self.state.lock().tasks.push(task);
    }

    /// Starts repairing damaged segments from other replicas.
    pub(crate) fn repair_damage(&self, cluster: &Cluster, storage: &Arc<Storage>) {
        let sources = Brokers::new(&cluster.host, &cluster.config, cluster.control.outgoing(), "repair");
        let repair = repair::run(self.around.clone(), storage.clone(), sources);
        let task = self.around.host.tasks.spawn("damaged segments", Box::pin(repair));
        self.state.lock().tasks.push(task);
    }

    /// Sets the brokers that have to fetch a partition from this one.
    fn expect_fetches(&self, partition: &Partition, followers: Vec<BrokerId>) {
        let now = self.around.host.clock.monotonic();
        self.around.contacts.lock().assigned(now, partition.id(), followers);
    }

    fn order(&self, state: &mut State, source: Source, order: Order) {
        if state.is_stopped {
            return;
        }
        let State { inboxes, tasks, .. } = state;
        let inbox = inboxes.entry(source).or_insert_with(|| {
            let inbox = Arc::new(Inbox::default());
            let fetcher = Fetcher::new(self.around.clone(), source.leader, inbox.clone(), self.lags.clone());
            // Fetchers and connections are often ready together, and one thread serves both without waking another.
            tasks.push(self.around.host.tasks.spawn_brief("replica fetcher", Box::pin(fetcher.run())));
            inbox
        });
        inbox.put(order);
    }

    /// Replicates the partition from a leader in an epoch. None stops its replication.
    fn copy(&self, partition: &Arc<Partition>, from: Option<(BrokerId, LeaderEpoch)>) {
        let id = partition.id();
        let mut state = self.state.lock();
        if state.copied.get(&id).map(|former| (former.source.leader, former.epoch)) == from {
            return;
        }
        if let Some(former) = state.copied.remove(&id)
            && from.is_none_or(|(leader, _)| leader != former.source.leader)
        {
            self.order(&mut state, former.source, Order::Leave(id));
        }
        if let Some((leader, epoch)) = from {
            let (tenure, released) = oneshot::channel();
            let source = state.source(id, leader);
            state.copied.insert(id, FollowedPartition { partition: partition.clone(), source, epoch, released });
            let order = FollowOrder { partition: partition.clone(), epoch, tenure, predecessor: None };
            self.order(&mut state, source, Order::Follow(order));
        }
    }

    /// Replaces all fetchers by `count` new ones for each leader.
    ///
    /// The leader epochs stay, so they do not fence the former fetchers. A late truncation by one of them could remove records
    /// that its successor has confirmed. So each partition waits until its former fetcher has released it.
    fn resize(&self, count: u64) {
        let mut state = self.state.lock();
        if std::mem::replace(&mut state.for_each_leader, count) == count {
            return;
        }
        std::mem::take(&mut state.inboxes).values().for_each(|inbox| inbox.put(Order::Retire));
        state.tasks.retain(|task| !task.is_finished());
        for (id, former) in std::mem::take(&mut state.copied) {
            let FollowedPartition { partition, epoch, .. } = former;
            let (tenure, released) = oneshot::channel();
            let source = state.source(id, former.source.leader);
            state.copied.insert(id, FollowedPartition { partition: partition.clone(), source, epoch, released });
            let order = FollowOrder { partition, epoch, tenure, predecessor: Some(former.released) };
            self.order(&mut state, source, Order::Follow(order));
        }
    }
}

impl Replication for Replicator {
    fn assigned(&self, partition: &Arc<Partition>, assignment: &Assignment) {
        let leader = assignment.leader.filter(|leader| *leader != self.around.node);
        let follows = leader.filter(|_| assignment.replicas.contains(&self.around.node));
        let from = follows.map(|leader| (leader, assignment.leader_epoch));
        self.copy(partition, from);
        let leads = assignment.leader == Some(self.around.node);
        let in_sync = assignment.isr.iter().copied().filter(|id| leads && *id != self.around.node);
        self.expect_fetches(partition, in_sync.collect());
    }

    fn removed(&self, partition: &Arc<Partition>) {
        self.copy(partition, None);
        self.expect_fetches(partition, Vec::new());
    }

    fn fetched_by(&self, follower: BrokerId) {
        let now = self.around.host.clock.monotonic();
        self.around.contacts.lock().fetched(now, follower);
    }

    fn is_silent(&self, follower: BrokerId) -> bool {
        let now = self.around.host.clock.monotonic();
        self.around.contacts.lock().is_silent(now, follower)
    }

    fn ask_successor(&self, partition: &Arc<Partition>, written: Written, confirmation: oneshot::Sender<()>) {
        let heard_at = self.around.host.clock.monotonic();
        self.open_batches.put(OpenBatch { partition: partition.clone(), written, confirmation, heard_at });
    }

    fn configure(&self, config: &BrokerConfig) {
        let count = if config.given.contains_key("num.replica.fetchers") {
            config.number("num.replica.fetchers").unsigned_abs().max(1)
        } else {
            let response_bytes = self.around.settings.response_bytes_max.unsigned_abs() as usize;
            self.around.host.reserves.workers_for(MemoryUse::ClusterRequests, response_bytes) as u64
        };
        self.resize(count);
    }

    fn stop(&self) {
        let mut state = self.state.lock();
        state.is_stopped = true;
        state.tasks.drain(..).for_each(|task| task.abort());
    }

    fn collect(&self, scrape: &mut Scrape<'_>) {
        metrics::collect(&self.around, &self.isr_changes, &self.lags, scrape);
    }
}

impl Proposals for Replicator {
    fn propose(&self, partition: &Arc<Partition>, proposal: Proposal) {
        self.isr_changes.put(partition, proposal);
    }
}
