//! Gaps in a producer's sequence numbers that the broker has caused itself.
//!
//! A partition can refuse a batch and be ready a moment later, when the next batch of the same connection arrives.
//! That batch is out of order. If it is told so, librdkafka takes a new epoch and sends all its unacknowledged batches
//! again with new sequence numbers, which duplicates those that are already in a log. The batch therefore gets the
//! error of its predecessor, and the producer retries both in order. It is not appended in either case.

use ottla_messages::produce::ProduceResponse;
use ottla_wire::ErrorCode;
use ottla_wire::ids::Uuid;
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// The errors with which a partition refuses batches for a while.
const PASSING: [ErrorCode; 3] =
    [ErrorCode::NOT_LEADER_OR_FOLLOWER, ErrorCode::NOT_ENOUGH_REPLICAS, ErrorCode::KAFKA_STORAGE_ERROR];
/// An idempotent producer has at most five batches of a partition in flight. A real gap is reported after this many.
const SUCCESSORS_MAX: u8 = 4;
/// Maximum number of partitions that a connection remembers.
const PARTITIONS_MAX: usize = 4096;

/// The last passing refusal of each partition on one connection. A leaf lock of one task.
#[derive(Default)]
pub(crate) struct Refusals(Mutex<BTreeMap<Place, Refusal>>);

/// A partition as a request names it: by the topic's name or by its id.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    topic_id: Uuid,
    topic: String,
    index: i32,
}

struct Refusal {
    code: ErrorCode,
    /// Number of later batches that may still be in flight.
    successors: u8,
}

impl Refusals {
    /// Records the passing refusals in `response`, and replaces the sequence errors that earlier ones have caused.
    pub(crate) fn explain_gaps(&self, response: &mut ProduceResponse<'_>) {
        for topic in &mut response.responses {
            for answer in topic.partition_responses.iter_mut().filter(|answer| answer.error_code != 0) {
                let code = ErrorCode::from_code(answer.error_code);
                let place = || Place { topic_id: topic.topic_id, topic: topic.name.to_string(), index: answer.index };
                if PASSING.contains(&code) {
                    self.record(place(), code);
                } else if code == ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
                    && let Some(cause) = self.take_cause(&place())
                {
                    answer.error_code = cause.code();
                    answer.error_message = Some("An earlier batch of this partition was refused.".into());
                }
            }
        }
    }

    fn record(&self, place: Place, code: ErrorCode) {
        let mut refusals = self.0.lock();
        if refusals.len() >= PARTITIONS_MAX && !refusals.contains_key(&place) {
            refusals.pop_first();
        }
        refusals.insert(place, Refusal { code, successors: SUCCESSORS_MAX });
    }

    fn take_cause(&self, place: &Place) -> Option<ErrorCode> {
        let mut refusals = self.0.lock();
        let refusal = refusals.get_mut(place)?;
        refusal.successors = refusal.successors.checked_sub(1)?;
        Some(refusal.code)
    }
}

#[cfg(test)]
mod tests {
    use super::{ErrorCode, PARTITIONS_MAX, PASSING, ProduceResponse, Refusals};
    use ottla_messages::produce::{PartitionProduceResponse, TopicProduceResponse};

    const GAP: ErrorCode = ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER;

    /// Returns the error that the client gets for a batch that its partition has answered with `code`.
    fn sent(refusals: &Refusals, topic: &str, index: i32, code: ErrorCode) -> ErrorCode {
        let answer = PartitionProduceResponse { index, error_code: code.code(), ..PartitionProduceResponse::default() };
        let partition_responses = vec![answer];
        let topic = TopicProduceResponse { name: topic.into(), partition_responses, ..TopicProduceResponse::default() };
        let mut response = ProduceResponse { responses: vec![topic], ..ProduceResponse::default() };
        refusals.explain_gaps(&mut response);
        ErrorCode::from_code(response.responses[0].partition_responses[0].error_code)
    }

    #[test]
    fn the_four_batches_behind_a_refused_one_get_its_error_and_a_lasting_gap_is_reported() {
        for code in PASSING {
            let refusals = Refusals::default();
            assert_eq!(sent(&refusals, "a", 0, code), code);
            let later: Vec<_> = (0..6).map(|_| sent(&refusals, "a", 0, GAP)).collect();
            assert_eq!(later, [code, code, code, code, GAP, GAP]);
        }
    }

    #[test]
    fn a_refusal_explains_only_gaps_of_its_own_partition() {
        let refusals = Refusals::default();
        sent(&refusals, "a", 0, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        sent(&refusals, "a", 1, ErrorCode::CORRUPT_MESSAGE);
        assert_eq!(sent(&refusals, "a", 1, GAP), GAP);
        assert_eq!(sent(&refusals, "b", 0, GAP), GAP);
        assert_eq!(sent(&refusals, "a", 0, ErrorCode::NONE), ErrorCode::NONE);
        assert_eq!(sent(&refusals, "a", 0, ErrorCode::CORRUPT_MESSAGE), ErrorCode::CORRUPT_MESSAGE);
    }

    #[test]
    fn a_connection_remembers_a_limited_number_of_partitions() {
        let refusals = Refusals::default();
        for index in 0..5000 {
            sent(&refusals, "a", index, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        assert_eq!(refusals.0.lock().len(), PARTITIONS_MAX);
        assert_eq!(sent(&refusals, "a", 4999, GAP), ErrorCode::NOT_LEADER_OR_FOLLOWER);
    }
}
