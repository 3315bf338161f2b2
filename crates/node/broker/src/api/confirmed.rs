//! The responses that write nothing and that clients take as final. Before each, this broker confirms that it still leads.
//!
//! A broker that is cut off does not learn of its successor. It can commit no record, so a response that waits for one is
//! safe. But its old offsets would make an exactly-once application repeat its input or load an old state. Its old state of
//! a transaction would acknowledge a commit that was never written, or fence the rightful producer.

use crate::api::context::transactions::{Add, Answer, Command, Fault, Refused};
use crate::api::context::{PartitionId, RequestContext};
use crate::api::draining::is_observer;
use crate::coordinators::partition_of;
use crate::partitions::TopicReplicas;
use ottla_host::CollectTree;
use ottla_metadata::internal::{InternalTopic, TRANSACTIONS};
use ottla_wire::ids::PartitionIndex;
use std::collections::BTreeSet;

/// Beginnings of the client ids that take a copy for whole once it has reached the end of a log.
const COPIERS: [&str; 3] = ["ottla-backup", "ottla-migrate", "ottla-mirror"];
/// The client id of Ottla's tools.
const TOOLS: &str = "ottla";

/// Returns false for Ottla's tools, and for its services that only copy or watch logs.
pub(crate) fn is_application(client_id: &str) -> bool {
    client_id != TOOLS && !is_observer(client_id)
}

/// Returns whether a client gets the end of a topic only from a confirmed leader. Applications load their state from
/// compacted topics and changelogs. Other reads are not confirmed, so that the last broker of a cluster stays readable.
pub(super) fn needs_true_end(topic: &TopicReplicas, client_id: &str) -> bool {
    let holds_state = topic.is_compacted || topic.name.ends_with("-changelog");
    (holds_state && is_application(client_id)) || COPIERS.iter().any(|copier| client_id.starts_with(copier))
}

/// Returns those groups or transactional ids whose coordinator on this broker had no successor when the call began.
pub(super) async fn coordinated<'a>(cx: &RequestContext, kind: &InternalTopic, ids: Vec<&'a str>) -> BTreeSet<&'a str> {
    let image = cx.cluster.image().clone();
    let partition = |id: &str| {
        Some(PartitionId { topic: image.topic(kind.name)?.id, index: PartitionIndex(partition_of(&image, kind, id)?) })
    };
    let partitions = ids.iter().filter_map(|id| partition(id)).collect_tree();
    let led = Box::pin(cx.cluster.confirm_led(partitions)).await;
    ids.into_iter().filter(|id| partition(id).is_some_and(|partition| led.contains(&partition))).collect_tree()
}

/// Sends a command to the coordinator of a transactional id on this broker.
pub(super) async fn transaction(cx: &RequestContext, id: &str, command: Command) -> Result<Answer, Fault> {
    let outcome = cx.coordinators.transaction(id, command).await;
    let is_unwritten_verdict = match &outcome {
        Ok(Answer::Verified(partitions)) => partitions.iter().any(|(_, found)| found.is_err_and(ends_producer)),
        Ok(answer) => matches!(answer, Answer::Repeated(_)),
        Err(fault) => ends_producer(*fault),
    };
    if is_unwritten_verdict {
        check_coordinator(cx, id).await?;
    }
    outcome
}

/// Checks with the coordinator, on any broker, that partitions belong to the ongoing transaction.
pub(super) async fn in_transaction(cx: &RequestContext, add: Add) -> Result<(), Fault> {
    let id = add.transactional_id.clone();
    // Another broker confirms its own verdict.
    let is_local = cx.coordinators.coordinator_elsewhere(&id).is_none();
    let outcome = cx.coordinators.confirm_in_transaction(add).await;
    if is_local && outcome.is_err_and(ends_producer) {
        check_coordinator(cx, &id).await?;
    }
    outcome
}

/// Older producers get `Abortable` as INVALID_TXN_STATE.
fn ends_producer(fault: Fault) -> bool {
    matches!(fault, Fault::ProducerFenced | Fault::InvalidProducerIdMapping | Fault::InvalidTxnState | Fault::Abortable)
}

async fn check_coordinator(cx: &RequestContext, id: &str) -> Result<(), Refused> {
    if coordinated(cx, &TRANSACTIONS, vec![id]).await.is_empty() { Err(Refused::NotCoordinator) } else { Ok(()) }
}
