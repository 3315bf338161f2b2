//! The start offsets and high watermarks of partitions, from whichever brokers lead them.

use super::Coordinators;
use futures_util::future::join_all;
use ottla_host::{CollectTree, Monotonic};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_metadata::Image;
use ottla_metadata::image::NO_LEADER;
use ottla_wire::ids::{BrokerId, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet};

/// The replica id of a client.
const CLIENT: i32 = -1;
/// The timestamps that select an end in ListOffsets.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

type Partition = (Uuid, i32);
type Ends = BTreeMap<Partition, Result<i64, ErrorCode>>;

/// An end of a log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Start,
    /// The last stable offset.
    Stable,
    HighWatermark,
}

impl Coordinators {
    /// Returns this end of each partition, or the error of ListOffsets. Leaders have until `deadline`.
    pub(crate) async fn end_offsets(&self, partitions: &BTreeSet<Partition>, end: End, deadline: Monotonic) -> Ends {
        let image = self.image.load().clone();
        let mut by_leader = BTreeMap::<BrokerId, Vec<Partition>>::new();
        for (topic, index) in partitions {
            let fact = image.topic_by_id(topic).and_then(|topic| topic.partitions.get(&PartitionIndex(*index)));
            by_leader.entry(fact.map_or(NO_LEADER, |fact| fact.leader)).or_default().push((*topic, *index));
        }
        let ends =
            join_all(by_leader.iter().map(|(leader, led)| self.ends_at(&image, *leader, led, (end, deadline)))).await;
        ends.into_iter().flatten().collect_tree()
    }

    async fn ends_at(
        &self,
        image: &Image,
        leader: BrokerId,
        partitions: &[Partition],
        (end, deadline): (End, Monotonic),
    ) -> Ends {
        if leader == self.config.node_id {
            return partitions.iter().map(|partition| (*partition, self.end_here(*partition, end))).collect_tree();
        }
        let (known, otherwise) = match leader {
            NO_LEADER => (None, ErrorCode::LEADER_NOT_AVAILABLE),
            _ => (
                self.ask_leader(image, leader, &request(image, partitions, end), deadline).await,
                ErrorCode::NETWORK_EXCEPTION,
            ),
        };
        let found =
            |partition| known.as_ref().and_then(|known| known.get(partition)).copied().unwrap_or(Err(otherwise));
        partitions.iter().map(|partition| (*partition, found(partition))).collect_tree()
    }

    fn end_here(&self, (topic, index): Partition, end: End) -> Result<i64, ErrorCode> {
        let hosted = self.storage.registry().by_id(topic);
        let partition = hosted.as_ref().and_then(|hosted| hosted.partition(index));
        let partition = partition.filter(|one| one.leads().is_ok()).ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
        match end {
            End::Start => Ok(partition.view().start().0),
            End::HighWatermark if partition.knows_committed() => Ok(partition.watermark().0),
            End::Stable if partition.knows_committed() => Ok(partition.stable().0),
            End::Stable | End::HighWatermark => Err(ErrorCode::OFFSET_NOT_AVAILABLE),
        }
    }

    /// Returns None if the leader does not respond.
    async fn ask_leader(
        &self,
        image: &Image,
        leader: BrokerId,
        request: &ListOffsetsRequest<'_>,
        deadline: Monotonic,
    ) -> Option<Ends> {
        let connection = self.lookups.connection_until(leader, deadline).await?;
        let reply = connection.call(request, None, deadline).await.ok()?;
        let mut ends = Ends::new();
        for topic in reply.body().ok()?.topics {
            let id = image.topic(&topic.name)?.id;
            for one in topic.partitions {
                let found =
                    if one.error_code == 0 { Ok(one.offset) } else { Err(ErrorCode::from_code(one.error_code)) };
                ends.insert((id, one.partition_index), found);
            }
        }
        Some(ends)
    }
}

fn request<'a>(image: &'a Image, partitions: &[Partition], end: End) -> ListOffsetsRequest<'a> {
    let asked = |(_, index): &Partition| ListOffsetsPartition {
        partition_index: *index,
        timestamp: if end == End::Start { EARLIEST } else { LATEST },
        ..ListOffsetsPartition::default()
    };
    let topics = partitions.chunk_by(|left, right| left.0 == right.0).filter_map(|same| {
        let name = (*image.topic_by_id(&same[0].0)?.name).into();
        Some(ListOffsetsTopic { name, partitions: same.iter().map(asked).collect() })
    });
    let isolation_level = i8::from(end == End::Stable);
    ListOffsetsRequest {
        replica_id: CLIENT,
        isolation_level,
        topics: topics.collect(),
        ..ListOffsetsRequest::default()
    }
}
