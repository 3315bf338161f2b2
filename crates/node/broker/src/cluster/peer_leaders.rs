//! Learns of new partition leaders from other brokers while the controller is silent.
//!
//! Silence proves nothing, because the controllers may all be down. A higher leader epoch at another broker is proof,
//! because only committed metadata raises an epoch. This broker then applies that leader as if the controller had sent it:
//! it stops leading, follows the successor, and sends clients there. No request waits for these queries.
//!
//! The queries are Metadata requests, so brokers that run Apache Kafka take part too.

use super::control::Control;
use crate::peers::brokers::Brokers;
use arc_swap::ArcSwap;
use futures_util::future::join_all;
use ottla_host::{CollectTree, Host};
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use ottla_metadata::image::{self, Leadership};
use ottla_metadata::{BrokerConfig, Image};
use ottla_wire::ids::{BrokerId, LeaderEpoch, PartitionIndex};
use ottla_wire::{ApiVersion, ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;

/// The time between two rounds of queries. The first round begins when a heartbeat has been unanswered for as long.
const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// Time limit of a connection and of the list of brokers. A silent broker stretches a round to this time.
const BROKERS_TIMEOUT: Duration = Duration::from_secs(1);
/// Time limit of the list of leaders, which may have megabytes.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of partitions that the regular queries read for each round, which bounds their cost in a large cluster.
const PARTITIONS_PER_ROUND: usize = 5_000;
/// The first version in which topics can be requested by their ids.
const VERSION: ApiVersion = ApiVersion(12);

/// Leaders with a higher epoch than the metadata of this broker has, by topic id and partition.
pub(super) type LaterLeaders = BTreeMap<(Uuid, PartitionIndex), Leadership>;

/// The task that queries the other brokers.
pub(super) struct LeaderProbe {
    host: Host,
    node: BrokerId,
    control: Arc<Control>,
    /// The published image, which includes the leaders that were found so far.
    shown: Arc<ArcSwap<Image>>,
    peers: Brokers,
    found: mpsc::Sender<LaterLeaders>,
    /// Whether a missing right was logged.
    has_warned: AtomicBool,
}

impl LeaderProbe {
    pub(super) fn new(
        host: &Host,
        config: &BrokerConfig,
        control: &Arc<Control>,
        shown: &Arc<ArcSwap<Image>>,
        found: mpsc::Sender<LaterLeaders>,
    ) -> LeaderProbe {
        LeaderProbe {
            host: host.clone(),
            node: config.node_id,
            control: control.clone(),
            shown: shown.clone(),
            peers: Brokers::new(host, config, control.outgoing(), "leaders"),
            found,
            has_warned: AtomicBool::new(false),
        }
    }

    /// Runs until it is dropped.
    pub(super) async fn run(self) {
        // The unfenced brokers that each peer had when its leaders were last read.
        let mut listed = BTreeMap::new();
        for round in 0..usize::MAX {
            let began = self.host.clock.monotonic();
            if self.control.membership.controller_silence(began) >= ROUND_INTERVAL {
                self.query_all(round, &mut listed).await;
            } else {
                listed.clear();
            }
            self.host.tasks.sleep_until(began + ROUND_INTERVAL).await;
        }
    }

    /// Reads the list of brokers from every peer, which is cheap. Leaders move when a broker is fenced or unfenced, so they
    /// are read from each peer whose list has changed. For all other elections, they are read from one peer in turn.
    async fn query_all(&self, round: usize, listed: &mut BTreeMap<BrokerId, BTreeSet<i32>>) {
        let image = self.shown.load_full();
        self.peers.follow(&image);
        for peer in image.brokers().filter(|broker| broker.id != self.node) {
            let unfenced = image.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id.0);
            listed.entry(peer.id).or_insert_with(|| unfenced.collect_tree());
        }
        let rounds_per_turn = 1 + image.partition_count() / PARTITIONS_PER_ROUND;
        let turn =
            (round / rounds_per_turn).checked_rem(listed.len()).filter(|_| round.is_multiple_of(rounds_per_turn));
        let queries = listed.iter_mut().enumerate();
        join_all(queries.map(|(at, (peer, listed))| self.query(*peer, listed, turn == Some(at)))).await;
    }

    /// Returns None if the peer does not respond. The next round tries again.
    async fn query(&self, peer: BrokerId, listed: &mut BTreeSet<i32>, is_turn: bool) -> Option<()> {
        let deadline = self.host.clock.monotonic() + BROKERS_TIMEOUT;
        let connection = self.peers.connection_until(peer, deadline).await?;
        let reply = connection.call(&request([]), Some(VERSION), deadline).await.ok()?;
        let present = reply.body().ok()?.brokers.iter().map(|broker| broker.node_id).collect_tree();
        if present == *listed && !is_turn {
            return Some(());
        }
        let image = self.shown.load_full();
        let leaders = request(image.topics().map(|topic| topic.id));
        let reply =
            connection.call(&leaders, Some(VERSION), self.host.clock.monotonic() + LEADERS_TIMEOUT).await.ok()?;
        let response = reply.body().ok()?;
        self.warn_if_denied(peer, &response);
        *listed = present;
        let later = later_leaders(&image, self.node, &response);
        if later.is_empty() { Some(()) } else { self.found.send(later).await.ok() }
    }

    fn warn_if_denied(&self, peer: BrokerId, response: &MetadataResponse<'_>) {
        let denial = ErrorCode::TOPIC_AUTHORIZATION_FAILED.code();
        if response.topics.iter().any(|topic| topic.error_code == denial)
            && !self.has_warned.swap(true, Ordering::Relaxed)
        {
            tracing::warn!(
                broker = peer.0,
                "another broker denies the description of topics, so this broker cannot notice a successor without the \
                 controller; allow the brokers Describe on all topics"
            );
        }
    }
}

fn request(topics: impl IntoIterator<Item = Uuid>) -> MetadataRequest<'static> {
    let topics = topics.into_iter().map(|topic_id| MetadataRequestTopic { topic_id, name: None }).collect();
    MetadataRequest { topics: Some(topics), allow_auto_topic_creation: false, ..MetadataRequest::default() }
}

/// Returns the other brokers that lead in a higher epoch than `image` has. Only the controller can make this broker a
/// leader, because a leader needs the partition epoch. A partition without a leader has no successor, and stays served.
fn later_leaders(image: &Image, node: BrokerId, response: &MetadataResponse<'_>) -> LaterLeaders {
    let mut later = LaterLeaders::new();
    for topic in &response.topics {
        let Some(known) = image.topic_by_id(&topic.topic_id) else { continue };
        for partition in topic.partitions.iter().filter(|one| one.leader_id >= 0 && one.leader_id != node.0) {
            let index = PartitionIndex(partition.partition_index);
            let epoch = LeaderEpoch(partition.leader_epoch);
            if known.partitions.get(&index).is_some_and(|known| known.leader_epoch < epoch) {
                let isr = image::Brokers::new(&partition.isr_nodes);
                later.insert((topic.topic_id, index), Leadership { leader: BrokerId(partition.leader_id), epoch, isr });
            }
        }
    }
    later
}
