//! Gaps in a producer's sequence numbers that the broker has caused itself.
//!
//! A partition can refuse a batch and be ready a moment later, when the next batch of the same connection arrives.
//! That batch is out of order. If it is told so, librdkafka takes a new epoch and sends all its unacknowledged batches
//! again with new sequence numbers, which duplicates those that are already in a log. The batch therefore gets the
//! error of its predecessor, and the producer retries both in order. It is not appended in either case.
//!
//! A log that does not know the producer sees no gap. The partition then has to be told of the refused batch, which may have
//! come before the partition existed.

use crate::context::Sequenced;
use ottla_messages::produce::{PartitionProduceData, ProduceResponse, TopicProduceData};
use ottla_wire::ErrorCode;
use ottla_wire::batch::BatchHeader;
use ottla_wire::ids::{ProducerId, Uuid};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The errors with which a partition refuses batches for a while.
const RETRIABLE: [ErrorCode; 5] = [
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::NOT_ENOUGH_REPLICAS,
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::UNKNOWN_TOPIC_ID,
];
/// An idempotent producer has at most five batches of a partition in flight. A real gap is reported after this many.
const SUCCESSORS_MAX: u8 = 4;
/// Maximum number of partitions that a connection remembers.
const PARTITIONS_MAX: usize = 4096;

/// The retriable refusals of one connection. Both locks are leaves of one task.
#[derive(Default)]
pub(crate) struct SequenceGaps {
    /// The last refusal of each partition.
    refusals: Mutex<BTreeMap<Place, Refusal>>,
    /// The first batch of each producer that did not get to its partition.
    unseen: Mutex<BTreeMap<Stream, Sequenced>>,
}

/// The batches of one producer for one partition.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Stream {
    producer: ProducerId,
    place: Place,
}

impl Stream {
    fn new(producer: ProducerId, topic: &TopicProduceData<'_>, index: i32) -> Stream {
        Stream { producer, place: Place::new(topic.topic_id, &topic.name, index) }
    }
}

/// A partition as a request names it: by the topic's name or by its id.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    /// A hash, because the client chooses the length of a name. A collision would only make the producer retry a batch.
    topic: u64,
    index: i32,
}

impl Place {
    fn new(topic_id: Uuid, name: &str, index: i32) -> Place {
        let mut hasher = DefaultHasher::new();
        topic_id.hash(&mut hasher);
        name.hash(&mut hasher);
        Place { topic: hasher.finish(), index }
    }
}

struct Refusal {
    code: ErrorCode,
    /// Number of later batches that may still be in flight.
    successors: u8,
}

impl SequenceGaps {
    /// Remembers a batch that was refused with `code` before it got to its partition.
    pub(crate) fn note_unseen(&self, topic: &TopicProduceData<'_>, data: &PartitionProduceData<'_>, code: ErrorCode) {
        if !RETRIABLE.contains(&code) {
            return;
        }
        let header = data.records.and_then(|records| BatchHeader::read(records.bytes()).ok());
        let Some(batch) = header.as_ref().and_then(Sequenced::of) else { return };
        let stream = Stream::new(batch.producer, topic, data.index);
        let mut unseen = self.unseen.lock();
        if unseen.get(&stream).is_none_or(|first| batch.is_retried_before(*first)) {
            insert_bounded(&mut unseen, stream, batch);
        }
    }

    /// Returns, once, the refused batch of `producer` that the partition has not seen.
    pub(crate) fn take_unseen(
        &self,
        topic: &TopicProduceData<'_>,
        index: i32,
        producer: ProducerId,
    ) -> Option<Sequenced> {
        let mut unseen = self.unseen.lock();
        if unseen.is_empty() { None } else { unseen.remove(&Stream::new(producer, topic, index)) }
    }

    /// Records the retriable refusals in `response`, and replaces the sequence errors that earlier ones have caused.
    pub(crate) fn explain(&self, response: &mut ProduceResponse<'_>) {
        for topic in &mut response.responses {
            for answer in topic.partition_responses.iter_mut().filter(|answer| answer.error_code != 0) {
                let code = ErrorCode::from_code(answer.error_code);
                let place = Place::new(topic.topic_id, &topic.name, answer.index);
                if RETRIABLE.contains(&code) {
                    insert_bounded(&mut self.refusals.lock(), place, Refusal { code, successors: SUCCESSORS_MAX });
                } else if code == ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
                    && let Some(cause) = self.take_cause(&place)
                {
                    answer.error_code = cause.code();
                    answer.error_message = Some("An earlier batch of this partition was refused.".into());
                }
            }
        }
    }

    fn take_cause(&self, place: &Place) -> Option<ErrorCode> {
        let mut refusals = self.refusals.lock();
        let refusal = refusals.get_mut(place)?;
        refusal.successors = refusal.successors.checked_sub(1)?;
        Some(refusal.code)
    }
}

fn insert_bounded<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, value: V) {
    if map.len() >= PARTITIONS_MAX && !map.contains_key(&key) {
        map.pop_first();
    }
    map.insert(key, value);
}

#[cfg(test)]
mod tests {
    use super::{ErrorCode, PARTITIONS_MAX, ProduceResponse, RETRIABLE, SequenceGaps};
    use ottla_messages::produce::{PartitionProduceResponse, TopicProduceResponse};

    const GAP: ErrorCode = ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER;

    /// Returns the error that the client gets for a batch that its partition has answered with `code`.
    fn sent(gaps: &SequenceGaps, topic: &str, index: i32, code: ErrorCode) -> ErrorCode {
        let answer = PartitionProduceResponse { index, error_code: code.code(), ..PartitionProduceResponse::default() };
        let partition_responses = vec![answer];
        let topic = TopicProduceResponse { name: topic.into(), partition_responses, ..TopicProduceResponse::default() };
        let mut response = ProduceResponse { responses: vec![topic], ..ProduceResponse::default() };
        gaps.explain(&mut response);
        ErrorCode::from_code(response.responses[0].partition_responses[0].error_code)
    }

    #[test]
    fn the_four_batches_behind_a_refused_one_get_its_error_and_a_lasting_gap_is_reported() {
        for code in RETRIABLE {
            let gaps = SequenceGaps::default();
            assert_eq!(sent(&gaps, "a", 0, code), code);
            let later: Vec<_> = (0..6).map(|_| sent(&gaps, "a", 0, GAP)).collect();
            assert_eq!(later, [code, code, code, code, GAP, GAP]);
        }
    }

    #[test]
    fn a_refusal_explains_only_gaps_of_its_own_partition() {
        let gaps = SequenceGaps::default();
        sent(&gaps, "a", 0, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        sent(&gaps, "a", 1, ErrorCode::CORRUPT_MESSAGE);
        assert_eq!(sent(&gaps, "a", 1, GAP), GAP);
        assert_eq!(sent(&gaps, "b", 0, GAP), GAP);
        assert_eq!(sent(&gaps, "a", 0, ErrorCode::NONE), ErrorCode::NONE);
        assert_eq!(sent(&gaps, "a", 0, ErrorCode::CORRUPT_MESSAGE), ErrorCode::CORRUPT_MESSAGE);
    }

    #[test]
    fn a_connection_remembers_a_limited_number_of_partitions() {
        let gaps = SequenceGaps::default();
        for index in 0..5000 {
            sent(&gaps, "a", index, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        assert_eq!(gaps.refusals.lock().len(), PARTITIONS_MAX);
        assert_eq!(sent(&gaps, "a", 4999, GAP), ErrorCode::NOT_LEADER_OR_FOLLOWER);
    }
}
