//! Messages that consumers of a classic group exchange through the coordinator: a version, then a subscription or assignment.

use super::assignor::{Assignor, Share, Standing, Subscriber};
use super::{Partitions, Strategy};
use crate::partition::{TopicPartition, by_topic};
use ottla_host::CollectTree;
use ottla_messages::join_group::JoinGroupResponseMember;
use ottla_messages::records::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, consumer_protocol_assignment,
    consumer_protocol_subscription,
};
use ottla_wire::{ApiVersion, Cursor, DecodeError, EncodeError, Encoder};

/// The newest layout, which Kafka's consumers write.
const VERSION: ApiVersion = ApiVersion(3);

/// Protocol type of consumer groups.
pub const CONSUMERS: &str = "consumer";
/// Generation of a member that is in none.
const NO_GENERATION: i32 = -1;

/// Writes the subscription of a member for the leader's `assignor`.
pub fn subscription(
    assignor: &dyn Assignor,
    member: &Standing<'_>,
    rack: Option<&str>,
) -> Result<Vec<u8>, EncodeError> {
    let owned = by_topic(member.owned.iter().map(|place| (place, ()))).into_iter();
    let subscription = ConsumerProtocolSubscription {
        topics: member.topics.iter().map(|topic| topic.as_str().into()).collect(),
        owned_partitions: owned
            .map(|(topic, partitions)| consumer_protocol_subscription::TopicPartition {
                topic: topic.into(),
                partitions: partitions.into_iter().map(|(partition, ())| partition).collect(),
            })
            .collect(),
        generation_id: member.generation,
        user_data: assignor.user_data(member).map(Into::into),
        rack_id: rack.map(Into::into),
    };
    bytes(|out| subscription.encode(out, VERSION))
}

/// Reads what a member gets; layouts newer than ours begin like ours. No bytes mean no partitions.
pub fn read_assignment(bytes: &[u8]) -> Result<Share, DecodeError> {
    if bytes.is_empty() {
        return Ok(Share::default());
    }
    let mut cursor = Cursor::new(bytes);
    let version = ApiVersion(cursor.i16()?.clamp(0, VERSION.0));
    let assignment = ConsumerProtocolAssignment::decode(&mut cursor, version)?;
    let topics = assignment.assigned_partitions.iter();
    let place = |topic: &str, partition: &i32| TopicPartition::new(topic, *partition);
    let partitions = topics.flat_map(|topic| topic.partitions.iter().map(|partition| place(&topic.topic, partition)));
    let user_data = assignment.user_data.as_deref().unwrap_or_default().to_vec();
    Ok(Share { partitions: partitions.collect_tree(), user_data })
}

/// Writes what a member gets.
pub(super) fn assignment(share: &Share) -> Result<Vec<u8>, EncodeError> {
    let topics = by_topic(share.partitions.iter().map(|place| (place, ()))).into_iter();
    let assignment = ConsumerProtocolAssignment {
        assigned_partitions: topics
            .map(|(topic, partitions)| consumer_protocol_assignment::TopicPartition {
                topic: topic.into(),
                partitions: partitions.into_iter().map(|(partition, ())| partition).collect(),
            })
            .collect(),
        user_data: (!share.user_data.is_empty()).then(|| share.user_data.as_slice().into()),
    };
    bytes(|out| assignment.encode(out, VERSION))
}

fn bytes(encode: impl FnOnce(&mut Encoder) -> Result<(), EncodeError>) -> Result<Vec<u8>, EncodeError> {
    let mut out = Encoder::new();
    out.i16(VERSION.0);
    encode(&mut out)?;
    Ok(out.bytes().to_vec())
}

/// Data of `sticky`: the partitions of an assignment by topic, then its generation.
fn sticky_data((partitions, generation): &(Partitions, i32)) -> Result<Vec<u8>, EncodeError> {
    let topics = by_topic(partitions.iter().map(|place| (place, ())));
    let mut out = Encoder::new();
    out.count(false, Some(topics.len()))?;
    for (topic, partitions) in &topics {
        out.string(false, topic)?;
        out.count(false, Some(partitions.len()))?;
        partitions.iter().for_each(|(partition, ())| out.i32(*partition));
    }
    out.i32(*generation);
    Ok(out.bytes().to_vec())
}

/// Reads what `sticky` was told; members older than Kafka 2.3 tell no generation.
fn read_sticky_data(bytes: &[u8]) -> Result<(Partitions, i32), DecodeError> {
    let mut cursor = Cursor::new(bytes);
    let mut partitions = Partitions::new();
    for _ in 0..cursor.count_required(false, 6, "topics")? {
        let topic = cursor.string(false, "topic")?;
        for _ in 0..cursor.count_required(false, 4, "partitions")? {
            partitions.insert(TopicPartition::new(topic, cursor.i32()?));
        }
    }
    let generation = if cursor.remaining() == 0 { NO_GENERATION } else { cursor.i32()? };
    Ok((partitions, generation))
}

/// Reads a member's subscription; layouts newer than ours begin like ours.
pub fn subscriber(member: &JoinGroupResponseMember<'_>) -> Result<Subscriber, DecodeError> {
    let mut cursor = Cursor::new(&member.metadata);
    let version = ApiVersion(cursor.i16()?.clamp(0, VERSION.0));
    let subscription = ConsumerProtocolSubscription::decode(&mut cursor, version)?;
    let topics = subscription.owned_partitions.iter();
    let place = |topic: &str, partition: &i32| TopicPartition::new(topic, *partition);
    let owned = topics.flat_map(|owned| owned.partitions.iter().map(|partition| place(&owned.topic, partition)));
    Ok(Subscriber {
        member: member.member_id.to_string(),
        instance: member.group_instance_id.as_deref().map(str::to_owned),
        rack: subscription.rack_id.as_deref().map(str::to_owned),
        topics: subscription.topics.iter().map(ToString::to_string).collect_tree(),
        owned: owned.collect_tree(),
        generation: subscription.generation_id,
        user_data: subscription.user_data.as_deref().unwrap_or_default().to_vec(),
    })
}

/// Returns a member whose metadata has a format of its assignor's own.
pub(super) fn raw_subscriber(member: &JoinGroupResponseMember<'_>) -> Result<Subscriber, DecodeError> {
    Ok(Subscriber {
        member: member.member_id.to_string(),
        user_data: member.metadata.to_vec(),
        ..Subscriber::default()
    })
}

/// Returns what Kafka's assignors tell their leader of a member's last assignment.
pub(super) fn user_data(assignor: Strategy, last: &(Partitions, i32)) -> Option<Vec<u8>> {
    match assignor {
        Strategy::Range | Strategy::RoundRobin => None,
        Strategy::Sticky if last.1 == NO_GENERATION => None,
        Strategy::Sticky => sticky_data(last).ok(),
        Strategy::CooperativeSticky => Some(last.1.to_be_bytes().to_vec()),
    }
}

/// Returns a member with what it has had, from where `assignor` looks for it.
pub(super) fn with_history(assignor: Strategy, member: &Subscriber) -> Subscriber {
    let (owned, generation) = match assignor {
        Strategy::Range | Strategy::RoundRobin => (Partitions::new(), NO_GENERATION),
        // As in Kafka, a member whose data cannot be read has had nothing.
        Strategy::Sticky => read_sticky_data(&member.user_data).unwrap_or((Partitions::new(), NO_GENERATION)),
        Strategy::CooperativeSticky if member.generation != NO_GENERATION => (member.owned.clone(), member.generation),
        // Older layouts have no field for the generation.
        Strategy::CooperativeSticky => {
            let told = member.user_data.as_slice().try_into();
            (member.owned.clone(), told.map_or(NO_GENERATION, i32::from_be_bytes))
        }
    };
    Subscriber { owned, generation, ..member.clone() }
}
