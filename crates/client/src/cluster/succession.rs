//! Checks with the other replicas of a partition that its leader has not been replaced.
//!
//! A broker that is cut off still names itself, and its log lacks the newest records. But a successor knows its leader epoch
//! before it acknowledges anything, and epochs only rise. So a replica with a higher epoch proves a successor, and there is none
//! if no replica has one. A silent replica proves nothing. Metadata has the epochs, and needs only `Describe` on the topic.

use super::nodes::{Address, Lane};
use super::refresh::request;
use super::{Cluster, Metadata, Node, Partition, within};
use crate::connection::Reply;
use crate::partition::TopicPartition;
use ottla_host::{BoxFuture, CollectTree, Monotonic};
use ottla_messages::metadata::MetadataApi;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

const PROOF_WAIT: Duration = Duration::from_millis(500);
const CONFIRMATION_WAIT: Duration = Duration::from_secs(3);
/// Time for which a search for proof leaves a silent broker out, so that an outage does not slow each call down.
const SILENCE_KEPT: Duration = Duration::from_secs(10);

/// What the caller of a check needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CheckGoal {
    /// The caller goes on unless there is a successor, so silent replicas are hardly awaited.
    Proof,
    /// The caller needs the word of every replica.
    Confirmation,
}

/// The newest leader of a partition that any replica knows.
#[derive(Clone, Debug)]
pub(crate) struct CheckedLeader {
    pub(crate) id: Option<BrokerId>,
    pub(crate) epoch: LeaderEpoch,
    /// The replicas that may know a successor.
    pub(crate) silent: Vec<BrokerId>,
}

type Checking<'a> = BoxFuture<'a, BTreeMap<TopicPartition, CheckedLeader>>;

/// What the brokers have responded in one check.
struct LeaderSurvey {
    /// The metadata that has named the leaders.
    first: Arc<Metadata>,
    /// The client's own metadata, which may be newer.
    own: Arc<Metadata>,
    /// None for a broker that is silent.
    responses: BTreeMap<BrokerId, Option<Metadata>>,
}

impl Cluster {
    /// Checks the leaders that a response names. Partitions that it lacks are left out.
    pub(crate) fn check_named_leaders<'a>(
        self: &'a Arc<Self>,
        reply: &Reply<MetadataApi>,
        partitions: &'a BTreeSet<TopicPartition>,
        goal: CheckGoal,
    ) -> Checking<'a> {
        let named = image_of(reply).unwrap_or_default();
        let own = self.metadata();
        let is_news = |place| {
            let both = find(&named, place).zip(find(&own, place));
            both.is_some_and(|(named, own)| named.0 != own.0 || named.1.leader_epoch > own.1.leader_epoch)
        };
        if partitions.iter().any(is_news) {
            drop(self.take(reply, false));
        }
        self.check_leaders(Arc::new(named), partitions, goal)
    }

    /// Checks the leaders of `first`. The client's metadata takes in each successor, so that its readers follow.
    pub(crate) fn check_leaders<'a>(
        self: &'a Arc<Self>,
        first: Arc<Metadata>,
        partitions: &'a BTreeSet<TopicPartition>,
        goal: CheckGoal,
    ) -> Checking<'a> {
        Box::pin(async move {
            let names: BTreeSet<Arc<str>> = partitions.iter().map(|place| place.topic.as_str().into()).collect_tree();
            let names: Vec<Arc<str>> = names.into_iter().collect();
            let mut survey = LeaderSurvey { first, own: self.metadata(), responses: BTreeMap::new() };
            // A successor may have other replicas. Each round asks at least one more broker.
            loop {
                let unasked = survey.unasked(partitions);
                if unasked.is_empty() {
                    return partitions.iter().filter_map(|it| Some((it.clone(), survey.leader(it)?))).collect_tree();
                }
                for (broker, reply) in self.probe_all(unasked, &names, goal).await {
                    let image = reply.as_ref().and_then(image_of);
                    if let Some((reply, image)) = reply.as_ref().zip(image.as_ref())
                        && partitions.iter().any(|place| survey.is_outdated_by(image, place))
                    {
                        drop(self.take(reply, false));
                    }
                    survey.responses.insert(broker, image);
                }
            }
        })
    }

    async fn probe_all(
        self: &Arc<Self>,
        brokers: BTreeMap<BrokerId, Address>,
        names: &[Arc<str>],
        goal: CheckGoal,
    ) -> Vec<(BrokerId, Option<Reply<MetadataApi>>)> {
        let now = self.now();
        let (deadline, skipped) = match goal {
            CheckGoal::Proof => (now + PROOF_WAIT, self.silent_until.lock().clone()),
            CheckGoal::Confirmation => (now + CONFIRMATION_WAIT, BTreeMap::new()),
        };
        let probe = |(broker, address)| {
            let is_skipped = skipped.get(&broker).is_some_and(|until| now < *until);
            (broker, (!is_skipped).then(|| self.probe(broker, address, names.to_vec())))
        };
        let mut replies = Vec::new();
        for (broker, probe) in brokers.into_iter().map(probe).collect::<Vec<_>>() {
            let mut reply = None;
            if let Some(probe) = probe {
                reply = within(&self.host, deadline, probe).await.and_then(Result::ok);
                if reply.is_none() {
                    self.silent_until.lock().insert(broker, self.now() + SILENCE_KEPT);
                }
            }
            replies.push((broker, reply));
        }
        replies
    }

    /// Asks one broker in a task that outlasts the wait, so that a slow connection is open for the next check.
    fn probe(
        self: &Arc<Self>,
        broker: BrokerId,
        address: Address,
        names: Vec<Arc<str>>,
    ) -> oneshot::Receiver<Reply<MetadataApi>> {
        let (sender, receiver) = oneshot::channel();
        let cluster = self.clone();
        let task = async move {
            let deadline = cluster.answer_until(Monotonic(u64::MAX));
            let Ok(connection) = cluster.nodes.shared(&address, Lane::Probe, deadline).await else { return };
            if let Ok(reply) = cluster.exchange(&connection, &request(Some(&names), false), None, deadline).await {
                cluster.silent_until.lock().remove(&broker);
                drop(sender.send(reply));
            }
        };
        drop(self.host.tasks.spawn_brief("leader check", Box::pin(task)));
        receiver
    }
}

impl LeaderSurvey {
    /// Returns the metadata with the highest epoch of a partition. Epochs of two topics with one name are not comparable.
    fn newest(&self, place: &TopicPartition) -> Option<(&Metadata, Uuid, &Partition)> {
        let (id, partition) = find(&self.first, place)?;
        let mut newest = (&*self.first, id, partition);
        for image in self.responses.values().flatten().chain([&*self.own]) {
            if let Some((other, partition)) = find(image, place)
                && other == id
                && partition.leader_epoch > newest.2.leader_epoch
            {
                newest = (image, id, partition);
            }
        }
        Some(newest)
    }

    fn is_outdated_by(&self, image: &Metadata, place: &TopicPartition) -> bool {
        let both = self.newest(place).zip(find(image, place));
        both.is_some_and(|((_, id, known), (other, found))| id == other && found.leader_epoch > known.leader_epoch)
    }

    /// Returns the replicas that could have taken over. Metadata lists no fenced broker.
    fn followers(&self, place: &TopicPartition) -> impl Iterator<Item = &Node> {
        self.newest(place).into_iter().flat_map(|(image, _, partition)| {
            let others = partition.replicas.iter().filter(move |replica| Some(**replica) != partition.leader);
            others.filter_map(move |replica| image.brokers.get(replica))
        })
    }

    fn unasked(&self, partitions: &BTreeSet<TopicPartition>) -> BTreeMap<BrokerId, Address> {
        let followers = partitions.iter().flat_map(|place| self.followers(place));
        let unasked = followers.filter(|node| !self.responses.contains_key(&node.id));
        unasked.map(|node| (node.id, (node.host.clone(), node.port))).collect_tree()
    }

    fn leader(&self, place: &TopicPartition) -> Option<CheckedLeader> {
        let (_, id, partition) = self.newest(place)?;
        let confirms = |broker: &BrokerId| {
            let image = self.responses.get(broker).and_then(Option::as_ref);
            image.is_some_and(|image| find(image, place).is_none_or(|(other, _)| other == id))
        };
        let silent = self.followers(place).map(|node| node.id).filter(|broker| !confirms(broker)).collect();
        Some(CheckedLeader { id: partition.leader, epoch: partition.leader_epoch, silent })
    }
}

fn image_of(reply: &Reply<MetadataApi>) -> Option<Metadata> {
    Some(Metadata::default().merged(&reply.body().ok()?, false))
}

/// Returns a partition with the id of its topic.
fn find<'m>(image: &'m Metadata, place: &TopicPartition) -> Option<(Uuid, &'m Partition)> {
    let topic = image.topic(&place.topic)?;
    Some((topic.id, topic.partitions.get(usize::try_from(place.partition).ok()?)?))
}
