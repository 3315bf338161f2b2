//! The part of a produce request that waits for the schema registry.
//!
//! The wait comes before the batch is submitted, while the request is still at `Stage::Working`. The connection begins no further
//! request at that stage, so no later batch can overtake this one.

use super::admission::Admitted;
use crate::api::context::RequestContext;
use crate::api::records::outcome::Rejected;
use crate::api::serving::schemas::{CLAIMS_MAX, Candidate, Claim, Objection, Position, Writer};
use crate::partitions::TopicReplicas;
use ottla_host::Monotonic;
use ottla_wire::ErrorCode;
use ottla_wire::batch::{DoorRules, TimestampType, ValidBatch};

/// Most records of a batch that a response names.
const NAMED_MAX: usize = 100;

/// Returns whether the batch needs no [`confirm`].
pub(super) fn passes(cx: &RequestContext, topic: &TopicReplicas, admitted: &Admitted<'_>) -> bool {
    topic.rules.schema_validation.is_none()
        || (admitted.claims.len() <= CLAIMS_MAX && cx.partitions.schemas.passes(&candidate(topic, admitted)))
}

pub(super) async fn confirm(
    cx: &RequestContext,
    topic: &TopicReplicas,
    admitted: &Admitted<'_>,
    arrived: Monotonic,
) -> Result<(), Rejected> {
    match cx.partitions.schemas.confirm(&candidate(topic, admitted), arrived).await {
        Ok(()) if admitted.claims.len() <= CLAIMS_MAX => Ok(()),
        Ok(()) => {
            let text = format!("A batch may name at most {CLAIMS_MAX} different schemas.");
            Err(Rejected::Text(ErrorCode::MESSAGE_TOO_LARGE, text.into()))
        }
        // Every client retries this code, and knows that nothing was stored.
        Err(Objection::Postponed(reason)) => {
            let text = format!("The schemas of the batch cannot be checked now, because {reason:.1000}.");
            Err(Rejected::Text(ErrorCode::NOT_ENOUGH_REPLICAS, text.into()))
        }
        Err(Objection::Invalid { claim, reason }) => {
            let part = claim.part();
            let reason = format!("the {part} fails confluent.{part}.schema.validation, because {reason:.600}");
            Err(Rejected::Records { indexes: claimants(&admitted.batch.get(), &claim)?, reason })
        }
    }
}

fn candidate<'a>(topic: &'a TopicReplicas, admitted: &'a Admitted<'_>) -> Candidate<'a> {
    let batch = admitted.batch.get();
    let writer = Writer {
        topic: topic.id,
        partition: admitted.partition.index(),
        producer: batch.producer_id(),
        epoch: batch.producer_epoch(),
    };
    let position = batch.has_producer_id().then_some(Position { writer, sequence: batch.base_sequence() });
    Candidate { topic: &topic.name, claims: &admitted.claims, position }
}

/// Returns the indexes of the first records that make `claim`. The batch has passed the limits of its topic.
fn claimants(batch: &ValidBatch<'_>, claim: &Claim) -> Result<Vec<i32>, Rejected> {
    let rules = DoorRules {
        message_bytes_max: batch.size(),
        timestamp_type: TimestampType::LogAppendTime,
        ..DoorRules::default()
    };
    let mut indexes = Vec::new();
    let walked = ValidBatch::inspect(batch.bytes(), &rules, 0, |record| {
        if indexes.len() < NAMED_MAX && claim.is_made_by(&record) {
            indexes.push(record.index);
        }
    });
    walked.map(|_| indexes).map_err(Rejected::Batch)
}
