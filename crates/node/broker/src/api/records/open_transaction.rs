//! The first batch of a transaction in a partition: appended once the coordinator has confirmed that the partition belongs
//! to the ongoing transaction (KIP-890).
//!
//! A batch is first submitted like any other. If its producer has no open transaction, the log rejects it as
//! unverified. Only then is the coordinator contacted, once per transaction and partition. Clients of
//! `transaction.version` 2 never add partitions themselves, so this request adds them.

use super::outcome::Rejected;
use crate::api::call::Call;
use crate::api::context::transactions::{Add, Fault, Producer, TopicPartition};
use crate::api::context::{FirstBatch, Guard, Origin, Partition, RequestContext, RequiredAcks};
use ottla_messages::produce::{self, ProduceRequest};
use ottla_wire::ErrorCode;
use ottla_wire::batch::SharedBatch;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A transactional batch, kept until it is in the log: it may have to be submitted again.
pub(super) struct Opening {
    pub(super) partition: Arc<Partition>,
    pub(super) batch: SharedBatch,
    pub(super) acks: RequiredAcks,
    /// Index among the batches of the request.
    pub(super) at: usize,
}

impl Opening {
    fn producer(&self) -> Producer {
        let batch = self.batch.get();
        Producer { id: batch.producer_id(), epoch: batch.producer_epoch() }
    }

    fn place(&self) -> TopicPartition {
        (self.partition.topic().clone(), self.partition.index().0)
    }

    fn first_batch(&self, has_own_epoch: bool) -> FirstBatch {
        let Producer { id, epoch } = self.producer();
        let sequence = self.batch.get().base_sequence();
        FirstBatch { producer_id: id.0, epoch: epoch.0, sequence, has_own_epoch }
    }
}

/// For each batch, how it may be appended, or why the log or the coordinator rejected it.
type Confirmed = Vec<Result<Origin, Rejected>>;

/// Verifies with the coordinator that these batches may open a transaction in their partitions.
pub(super) async fn confirm(
    cx: &RequestContext,
    call: &Call<'_, ProduceRequest<'_>>,
    openings: &[&Opening],
) -> Confirmed {
    if !call.version.can(produce::TRANSACTION_V2) && !cx.partitions.storage.settings().transactions.verifies_partitions
    {
        return openings.iter().map(|_| Ok(Origin::Verified(Guard::NOT_NEEDED))).collect();
    }
    // Create the guards before the confirmation, so that a marker written in between invalidates them.
    let mut confirmed = begin_all(cx, call, openings).await;
    let Some(add) = question(call, openings, &confirmed) else { return confirmed };
    if let Err(fault) = cx.coordinators.confirm_in_transaction(add).await {
        for outcome in confirmed.iter_mut().filter(|outcome| matches!(outcome, Ok(Origin::Verified(_)))) {
            *outcome = Err(rejected(fault, call));
        }
    }
    confirmed
}

/// Begins the verification in each partition whose transaction is still not open.
async fn begin_all(cx: &RequestContext, call: &Call<'_, ProduceRequest<'_>>, openings: &[&Opening]) -> Confirmed {
    let producer = openings.first().map(|opening| opening.producer());
    let mut confirmed = Vec::with_capacity(openings.len());
    for opening in openings {
        if Some(opening.producer()) != producer {
            let text = "Transactional records contained more than one producer ID";
            confirmed.push(Err(Rejected::Text(ErrorCode::INVALID_PRODUCER_ID_MAPPING, text.into())));
            continue;
        }
        let first = opening.first_batch(call.version.can(produce::TRANSACTION_V2));
        let now = cx.host.clock.wall();
        let begun = opening.partition.when_free(|log| log.begin_verification(&first, now)).await;
        confirmed.push(match begun {
            Ok(Some(guard)) => Ok(Origin::Verified(guard)),
            // Another request of the producer has opened it.
            Ok(None) => Ok(Origin::Client),
            Err(refusal) => Err(Rejected::Refused(refusal.into())),
        });
    }
    confirmed
}

/// Builds the coordinator request for the partitions that have a guard. Returns None if there are none.
fn question(call: &Call<'_, ProduceRequest<'_>>, openings: &[&Opening], begun: &Confirmed) -> Option<Add> {
    let waiting = openings.iter().zip(begun).filter(|(_, begun)| matches!(begun, Ok(Origin::Verified(_))));
    let producer = openings.first()?.producer();
    let partitions: BTreeSet<_> = waiting.map(|(opening, _)| opening.place()).collect();
    let transactional_id = Arc::from(call.request.transactional_id.as_deref()?);
    let client_version = if call.version.can(produce::TRANSACTION_V2) { 2 } else { 0 };
    let connection = call.peer.connection;
    (!partitions.is_empty()).then_some(Add { transactional_id, producer, partitions, client_version, connection })
}

/// Maps the coordinator's error to one that producers of this version understand.
fn rejected(fault: Fault, call: &Call<'_, ProduceRequest<'_>>) -> Rejected {
    // Older clients do not retry a produce request after coordinator errors, but they do after NOT_ENOUGH_REPLICAS.
    let again = |code: ErrorCode| {
        let text = format!(
            "Unable to verify the partition has been added to the transaction. Underlying error: {}",
            code.name()
        );
        Rejected::Text(ErrorCode::NOT_ENOUGH_REPLICAS, text.into())
    };
    match fault.code() {
        ErrorCode::PRODUCER_FENCED => Rejected::Code(ErrorCode::INVALID_PRODUCER_EPOCH),
        code @ (ErrorCode::NOT_COORDINATOR
        | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
        | ErrorCode::COORDINATOR_NOT_AVAILABLE) => again(code),
        code @ ErrorCode::CONCURRENT_TRANSACTIONS if !call.version.can(produce::TRANSACTION_V2) => again(code),
        ErrorCode::TRANSACTION_ABORTABLE if call.version.can(produce::TRANSACTION_ABORTABLE) => {
            Rejected::Code(ErrorCode::TRANSACTION_ABORTABLE)
        }
        ErrorCode::TRANSACTION_ABORTABLE | ErrorCode::INVALID_TXN_STATE => {
            Rejected::Text(ErrorCode::INVALID_TXN_STATE, "Partition was not added to the transaction".into())
        }
        code => Rejected::Code(code),
    }
}
