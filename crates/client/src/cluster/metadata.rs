//! What is known of the cluster: brokers, topics, and who leads each partition. Answers of brokers are merged into it.

use ottla_host::CollectTree;
use ottla_messages::metadata::{MetadataResponse, MetadataResponsePartition, MetadataResponseTopic};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Uuid};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Answers in a row without a topic after which it counts as deleted. A broker that has just started may not know it yet.
const MISSES_MAX: u8 = 2;

/// An image of the cluster. It never changes; a newer one has a higher version.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Metadata {
    /// Grows with every answer.
    pub version: u64,
    /// Id of the cluster, None before the first answer.
    pub cluster_id: Option<Arc<str>>,
    /// Broker that takes requests for the controller.
    pub controller: Option<BrokerId>,
    /// Brokers that are alive.
    pub brokers: BTreeMap<BrokerId, Node>,
    /// Topics that someone here is interested in, by name.
    pub topics: BTreeMap<Arc<str>, Arc<Topic>>,
    /// Why a topic that was asked for is not among the topics.
    pub errors: BTreeMap<Arc<str>, ErrorCode>,
}

/// A broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Node {
    /// Its `node.id`.
    pub id: BrokerId,
    /// Host name or address.
    pub host: Arc<str>,
    /// Port.
    pub port: u16,
    /// Rack or zone.
    pub rack: Option<Arc<str>>,
}

/// A topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Topic {
    /// Its name.
    pub name: Arc<str>,
    /// Its id, zero with brokers before 2.8. A topic that is deleted and created again has a new one.
    pub id: Uuid,
    /// Whether it belongs to the cluster itself.
    pub is_internal: bool,
    /// Its partitions by number.
    pub partitions: Vec<Partition>,
    /// Id of the topic that had the name before, zero without one. It never comes back.
    former: Uuid,
    /// Answers in a row without the topic.
    misses: u8,
}

/// A partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Partition {
    /// Broker that takes its records, None while there is none.
    pub leader: Option<BrokerId>,
    /// Epoch of the leader, -1 with brokers before 2.4.
    pub leader_epoch: LeaderEpoch,
    /// Brokers that have it.
    pub replicas: Vec<BrokerId>,
    /// Brokers that are in sync.
    pub isr: Vec<BrokerId>,
    /// Brokers that have it but are not running.
    pub offline: Vec<BrokerId>,
}

impl Metadata {
    /// Returns a topic.
    #[must_use]
    pub fn topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.get(name)
    }

    /// Returns the topic with an id.
    #[must_use]
    pub fn topic_of(&self, id: Uuid) -> Option<&Arc<Topic>> {
        self.topics.values().find(|topic| topic.id == id && id != Uuid::ZERO)
    }

    /// Returns the leader of a partition and its epoch.
    #[must_use]
    pub fn leader(&self, topic: &str, partition: i32) -> Option<(BrokerId, LeaderEpoch)> {
        let partition = self.topic(topic)?.partitions.get(usize::try_from(partition).ok()?)?;
        Some((partition.leader?, partition.leader_epoch))
    }

    /// Returns the image after an answer. `has_all` says that the answer names every topic there is.
    #[must_use]
    pub(super) fn merged(&self, response: &MetadataResponse<'_>, has_all: bool) -> Metadata {
        let mut next = self.clone();
        next.version += 1;
        if let Some(id) = &response.cluster_id {
            next.cluster_id = Some(id.as_ref().into());
        }
        next.controller = Some(BrokerId(response.controller_id)).filter(|id| id.0 >= 0);
        if !response.brokers.is_empty() {
            next.brokers = response.brokers.iter().filter_map(node).map(|node| (node.id, node)).collect_tree();
        }
        for topic in &response.topics {
            let Some(name) = topic.name.as_deref() else { continue };
            let error = ErrorCode::from_code(topic.error_code);
            if topic.partitions.is_empty() {
                next.miss(name, if error.is_error() { error } else { ErrorCode::LEADER_NOT_AVAILABLE });
                continue;
            }
            let known = next.topics.get(name);
            if known.is_some_and(|known| !topic.topic_id.is_zero() && known.former == topic.topic_id) {
                // A broker that lags behind still has the topic that was deleted.
                continue;
            }
            let former =
                known.map_or(Uuid::ZERO, |known| if known.id == topic.topic_id { known.former } else { known.id });
            let same = known.filter(|known| known.id == topic.topic_id);
            let merged = Arc::new(Topic { former, ..merge(name, topic, same.map(Arc::as_ref)) });
            next.errors.remove(name);
            next.topics.insert(merged.name.clone(), merged);
        }
        if has_all {
            let is_named = |name: &str| response.topics.iter().any(|topic| topic.name.as_deref() == Some(name));
            let left_out: Vec<Arc<str>> = next.topics.keys().filter(|name| !is_named(name)).cloned().collect();
            left_out.iter().for_each(|name| next.miss(name, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
        }
        next
    }

    /// An answer came without a topic.
    fn miss(&mut self, name: &str, error: ErrorCode) {
        if let Some(known) = self.topics.get_mut(name)
            && known.misses + 1 < MISSES_MAX
        {
            Arc::make_mut(known).misses += 1;
            return;
        }
        self.topics.remove(name);
        self.errors.insert(name.into(), error);
    }

    /// Forgets topics that nobody is interested in.
    pub(super) fn retain(&mut self, mut is_wanted: impl FnMut(&str) -> bool) {
        self.topics.retain(|name, _| is_wanted(name));
        self.errors.retain(|name, _| is_wanted(name));
    }
}

fn node(broker: &ottla_messages::metadata::MetadataResponseBroker<'_>) -> Option<Node> {
    let port = u16::try_from(broker.port).ok()?;
    let rack = broker.rack.as_deref().map(Into::into);
    Some(Node { id: BrokerId(broker.node_id), host: broker.host.as_ref().into(), port, rack })
}

fn merge(name: &str, topic: &MetadataResponseTopic<'_>, known: Option<&Topic>) -> Topic {
    let known = known.map_or(&[][..], |known| &known.partitions);
    let none = Partition {
        leader: None,
        leader_epoch: LeaderEpoch::UNKNOWN,
        replicas: Vec::new(),
        isr: Vec::new(),
        offline: Vec::new(),
    };
    // A topic with the same id has never fewer partitions than before.
    let mut partitions = known.to_vec();
    partitions.resize(known.len().max(topic.partitions.len()), none);
    for partition in &topic.partitions {
        let index = usize::try_from(partition.partition_index).ok();
        let Some(place) = index.and_then(|index| partitions.get_mut(index)) else { continue };
        // A broker that lags behind still names an earlier leader.
        let is_older = partition.leader_epoch >= 0 && LeaderEpoch(partition.leader_epoch) < place.leader_epoch;
        if !is_older {
            *place = read(partition);
        }
    }
    let (id, former) = (topic.topic_id, Uuid::ZERO);
    Topic { name: name.into(), id, is_internal: topic.is_internal, partitions, former, misses: 0 }
}

fn read(partition: &MetadataResponsePartition) -> Partition {
    let brokers = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
    Partition {
        leader: Some(BrokerId(partition.leader_id)).filter(|id| id.0 >= 0),
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        replicas: brokers(&partition.replica_nodes),
        isr: brokers(&partition.isr_nodes),
        offline: brokers(&partition.offline_replicas),
    }
}

#[cfg(test)]
mod tests {
    use super::{Metadata, MetadataResponse, MetadataResponsePartition, MetadataResponseTopic};
    use ottla_wire::ErrorCode;
    use ottla_wire::ids::{BrokerId, LeaderEpoch, Uuid};

    fn topic(id: u8, leaders: &[(i32, i32)]) -> MetadataResponseTopic<'static> {
        let partitions = leaders.iter().zip(0..).map(|((leader_id, leader_epoch), partition_index)| {
            let (leader_id, leader_epoch) = (*leader_id, *leader_epoch);
            MetadataResponsePartition { partition_index, leader_id, leader_epoch, ..Default::default() }
        });
        let topic_id = Uuid([id; 16]);
        MetadataResponseTopic {
            name: Some("a".into()),
            topic_id,
            partitions: partitions.collect(),
            ..Default::default()
        }
    }

    fn after(answers: &[MetadataResponseTopic<'static>]) -> Metadata {
        answers.iter().fold(Metadata::default(), |image, topic| {
            image.merged(&MetadataResponse { topics: vec![topic.clone()], ..Default::default() }, false)
        })
    }

    fn leader(image: &Metadata, partition: i32) -> Option<(i32, i32)> {
        image.leader("a", partition).map(|(leader, epoch)| (leader.0, epoch.0))
    }

    #[test]
    fn metadata_ignores_older_leader_epochs_unless_the_topic_is_new() {
        let image = after(&[topic(1, &[(1, 5), (2, 5)]), topic(1, &[(3, 4), (3, 6)])]);
        assert_eq!((leader(&image, 0), leader(&image, 1)), (Some((1, 5)), Some((3, 6))));
        assert_eq!(leader(&after(&[topic(1, &[(1, 5)]), topic(2, &[(3, 0)])]), 0), Some((3, 0)));
    }

    #[test]
    fn topic_that_was_replaced_does_not_come_back() {
        let image = after(&[topic(1, &[(1, 5)]), topic(2, &[(3, 0)]), topic(1, &[(1, 6)]), topic(2, &[(3, 1)])]);
        assert_eq!((leader(&image, 0), image.topic("a").unwrap().id), (Some((3, 1)), Uuid([2; 16])));
        let image = after(&[topic(1, &[(1, 5)]), topic(2, &[(3, 0)]), topic(1, &[(1, 6)])]);
        assert_eq!(leader(&image, 0), Some((3, 0)));
    }

    #[test]
    fn metadata_keeps_a_partition_that_one_answer_lacks() {
        let image = after(&[topic(1, &[(1, 5), (2, 5)]), topic(1, &[(3, 6)])]);
        assert_eq!(image.leader("a", 1), Some((BrokerId(2), LeaderEpoch(5))));
    }

    #[test]
    fn topic_is_gone_after_two_answers_without_it() {
        let unknown = MetadataResponseTopic {
            error_code: ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.code(),
            partitions: Vec::new(),
            ..topic(1, &[])
        };
        let image = after(&[topic(1, &[(1, 5)]), unknown.clone()]);
        assert!(image.topic("a").is_some() && image.errors.is_empty());
        let image = after(&[topic(1, &[(1, 5)]), unknown.clone(), unknown]);
        assert!(image.topic("a").is_none());
        assert_eq!(image.errors["a"], ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    }

    #[test]
    fn partition_numbers_beyond_the_list_take_no_memory() {
        let mut wild = topic(1, &[(1, 1)]);
        wild.partitions[0].partition_index = i32::MAX;
        assert_eq!(after(&[wild]).topic("a").unwrap().partitions.len(), 1);
    }
}
