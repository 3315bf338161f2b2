//! The coordinators of one kind: a state machine for each partition of their topic that this broker leads.

use super::replica::Led;
use crate::partitions::{Registry, TopicReplicas};
use arc_swap::ArcSwap;
use ottla_coordinator::Machine;
use ottla_coordinator::memory::Footprint;
use ottla_coordinator::runtime::{Order, Plan, RuntimeSettings, Shard, run};
use ottla_host::{BoxFuture, Host};
use ottla_metadata::image::Partition;
use ottla_metadata::internal::InternalTopic;
use ottla_metadata::{BrokerConfig, Image};
use ottla_wire::Uuid;
use ottla_wire::ids::{LeaderEpoch, PartitionIndex};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::Duration;
use tokio::sync::watch;

/// Maximum time that a clean shutdown waits for pending writes to commit.
const FINISH_MAX: Duration = Duration::from_secs(5);
/// Pause before another attempt to read a state machine that is at work.
const READ_PAUSE: Duration = Duration::from_millis(1);

/// How this broker runs state machines of one kind.
pub(crate) trait Kind:
    Machine<Command: Clone + Send + Sync, Answer: Send, Refusal: Send, Change: Send> + Send + Sized + 'static
{
    /// Settings shared by all state machines of the kind.
    type Settings: Send + Sync;

    /// Returns the topic that stores the state.
    fn topic() -> &'static InternalTopic;

    /// Returns the state machines' settings from the configuration.
    fn settings(config: &BrokerConfig) -> Self::Settings;

    /// Returns the settings of their runtimes.
    fn runtime(config: &BrokerConfig) -> RuntimeSettings;

    /// Returns how many bytes of the log are read at once when a state machine is loaded.
    fn load_bytes(config: &BrokerConfig) -> usize;

    /// Returns the command that passes cluster metadata to a state machine.
    fn news(image: &Arc<Image>) -> Self::Command;

    /// Returns whether `next` must be sent to state machines that have received `last`.
    fn is_news(last: &Self::Command, next: &Self::Command) -> bool;

    /// Returns an empty state machine for a partition in leader epoch `epoch`. `news` is the latest result of
    /// [`Kind::news`].
    fn fresh(settings: &Arc<Self::Settings>, news: &Self::Command, epoch: LeaderEpoch) -> Self;
}

/// A running state machine.
struct Running<M: Machine> {
    shard: Shard<M>,
    /// Topic id (the topic may have been recreated) and leader epoch that the state machine runs for.
    term: (Uuid, LeaderEpoch),
    orders: watch::Sender<Order>,
    /// Metadata updates for the state machine. Each has its own channel, because a channel wakes several receivers in
    /// random order, which would make simulations nondeterministic.
    news: watch::Sender<M::Command>,
}

impl<M: Kind> Clone for Running<M> {
    fn clone(&self) -> Running<M> {
        Running { shard: self.shard.clone(), term: self.term, orders: self.orders.clone(), news: self.news.clone() }
    }
}

/// The state machines of one kind on this broker. Lookups take no lock. Only the metadata task starts and stops them.
pub(crate) struct Shards<M: Kind> {
    host: Host,
    registry: Arc<Registry>,
    settings: Arc<M::Settings>,
    config: Arc<BrokerConfig>,
    running: ArcSwap<BTreeMap<i32, Running<M>>>,
    /// Latest metadata sent to all state machines. Lock order: a leaf.
    told: Mutex<M::Command>,
    /// Set at shutdown, after which no state machine starts.
    finished: AtomicBool,
}

impl<M: Kind> Shards<M> {
    pub(super) fn new(host: Host, config: &Arc<BrokerConfig>, registry: Arc<Registry>) -> Shards<M> {
        Shards {
            host,
            registry,
            settings: Arc::new(M::settings(config)),
            config: config.clone(),
            running: ArcSwap::default(),
            told: Mutex::new(M::news(&Arc::default())),
            finished: AtomicBool::new(false),
        }
    }

    /// Returns the state machine of partition `index`, if it runs on this broker.
    pub(crate) fn shard(&self, index: i32) -> Option<Shard<M>> {
        self.running.load().get(&index).map(|running| running.shard.clone())
    }

    /// Returns every local state machine with its partition.
    pub(crate) fn all(&self) -> Vec<(i32, Shard<M>)> {
        self.running.load().iter().map(|(index, running)| (*index, running.shard.clone())).collect()
    }

    /// Reads the state machine of partition `index`, if it serves on this broker. It waits for no disk.
    pub(super) async fn read<T>(&self, index: i32, read: impl Fn(&M) -> T) -> Option<T> {
        loop {
            if let Poll::Ready(found) = self.shard(index)?.try_read(&read) {
                return found;
            }
            self.host.sleep(READ_PAUSE).await;
        }
    }

    /// Returns the memory of the state machines that serve.
    pub(super) async fn memory_bytes(&self) -> usize
    where
        M: Footprint,
    {
        let mut sum = 0;
        for (index, _) in self.all() {
            let bytes = self.read(index, M::memory_bytes).await.unwrap_or(0);
            sum += bytes;
            if bytes > 1 << 20 {
                // Other tasks get the thread between long measurements.
                self.host.sleep(READ_PAUSE).await;
            }
        }
        sum
    }

    /// Applies a newer image, whose partitions are already open. State machines start and stop with this broker's
    /// leadership. Returns the newly started ones with their partitions.
    pub(super) fn apply(&self, image: &Arc<Image>) -> Vec<(i32, Shard<M>)> {
        let mut begun = Vec::new();
        if self.finished.load(Ordering::SeqCst) {
            return begun;
        }
        let next = M::news(image);
        let is_news = M::is_news(&std::mem::replace(&mut *self.told.lock(), next.clone()), &next);
        let topic = image.topic(M::topic().name);
        let hosted = topic.and_then(|topic| self.registry.by_id(topic.id));
        let mut running = BTreeMap::clone(&self.running.load());
        let led = |index: i32| {
            let topic = topic?;
            let fact = topic.partitions.get(&PartitionIndex(index))?;
            (fact.leader == self.config.node_id).then_some((topic.id, fact.leader_epoch))
        };
        let before = running.len();
        running.retain(|index, one| {
            let stays = led(*index) == Some(one.term) && !one.orders.is_closed();
            if !stays {
                one.orders.send_replace(Order::Unload);
            }
            if stays && is_news {
                one.news.send_replace(next.clone());
            }
            stays
        });
        let is_ended = running.len() != before;
        if let (Some(topic), Some(hosted)) = (topic, hosted) {
            for (index, fact) in topic.partitions.iter().filter(|(_, fact)| fact.leader == self.config.node_id) {
                if !running.contains_key(&index.0)
                    && let Some(one) = self.begin(&hosted, *index, fact, &next)
                {
                    begun.push((index.0, one.shard.clone()));
                    running.insert(index.0, one);
                }
            }
        }
        if is_ended || !begun.is_empty() {
            self.running.store(Arc::new(running));
        }
        begun
    }

    fn begin(
        &self,
        hosted: &TopicReplicas,
        index: PartitionIndex,
        fact: &Partition,
        first: &M::Command,
    ) -> Option<Running<M>> {
        let partition = hosted.partition(index.0)?.clone();
        let (shard, asked) = Shard::new();
        let (orders, order) = watch::channel(Order::Serve);
        let (news_sender, news) = watch::channel(first.clone());
        let settings = self.settings.clone();
        let (latest, epoch) = (news.clone(), fact.leader_epoch);
        let plan = Plan {
            host: self.host.clone(),
            replica: Arc::new(Led::new(partition, epoch, self.registry.clone())),
            settings: M::runtime(&self.config),
            load_bytes: M::load_bytes(&self.config),
            fresh: Box::new(move || M::fresh(&settings, &latest.borrow(), epoch)),
            news,
            orders: order,
            asked,
            name: format!("{}-{}", hosted.name, index.0),
        };
        let task: BoxFuture<'static, ()> = Box::pin(run(plan));
        self.host.tasks.spawn("coordinator", task);
        Some(Running { shard, term: (hosted.id, epoch), orders, news: news_sender })
    }

    /// Waits a bounded time for every state machine to commit its pending writes. Requests still waiting get an error
    /// that makes the client find another coordinator.
    pub(super) async fn finish(&self) {
        self.finished.store(true, Ordering::SeqCst);
        let running = self.running.swap(Arc::default());
        for one in running.values() {
            one.orders.send_replace(Order::Finish);
        }
        let ended = async {
            for one in running.values() {
                one.orders.closed().await;
            }
        };
        tokio::select! {
            biased;
            () = ended => {}
            () = self.host.tasks.sleep_until(self.host.clock.monotonic() + FINISH_MAX) => {
                tracing::warn!(topic = M::topic().name, "not all coordinators have finished in time");
            }
        }
    }
}
