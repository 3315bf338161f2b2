//! Stops mirror partitions: each leader aborts the open transactions, and reports to the controller when that is committed.

use crate::cluster::{ActiveController, Cluster};
use crate::partitions::copies::{Copied, Copies};
use ottla_host::Host;
use ottla_log::log::ProducerFacts;
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_metadata::ConfigResource;
use ottla_metadata::mirror::SEALED;
use ottla_mirror::status::{Aborted, Trouble};
use ottla_wire::ErrorCode;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Time before a step is repeated.
const RETRY: Duration = Duration::from_millis(500);
/// Time that a step may take before it is reported and repeated.
const STEP_MAX: Duration = Duration::from_secs(5);
/// Time in which sealed partitions are gathered for one request.
const GATHER: Duration = Duration::from_millis(10);
/// Most partitions in one request. Their list must fit a string of the protocol.
const SEALS_MAX: usize = 1_500;

/// Aborts the open transactions of a stopping partition, until that is committed.
pub(super) async fn abort(host: Host, copies: Arc<Copies>, copy: Arc<Copied>) {
    let partition = &copy.partition;
    loop {
        let aborted = async {
            partition.leads()?;
            note_aborted(&copy, &partition.open_transactions().await);
            partition.abort_copied(copy.epoch).await
        };
        let trouble = match host.within(STEP_MAX, aborted).await {
            Some(Ok(())) => break,
            Some(Err(error)) => {
                Trouble::new(format!("The stop cannot write its markers: {error}."), "It is tried again.")
            }
            None => Trouble::new(
                "The stop waits until the last records are committed.",
                "Start the brokers that have the other replicas, or lower min.insync.replicas.",
            ),
        };
        copy.follower.lock().release(Some(trouble));
        copies.changed.notify_one();
        host.sleep(RETRY).await;
    }
    copy.is_sealed.store(true, Ordering::SeqCst);
    copies.sealed.notify_one();
}

fn note_aborted(copy: &Copied, open: &[ProducerFacts]) {
    let mut aborted = copy.aborted.lock();
    for producer in open {
        let first_offset = producer.open_transaction.map_or(-1, |first| first.0);
        let one = Aborted { producer_id: producer.producer_id.0, first_offset };
        if !aborted.contains(&one) {
            tracing::warn!(
                partition = %copy.partition.view().name(), producer = one.producer_id, first_offset,
                "a copied transaction is aborted, because its mirror stops"
            );
            aborted.push(one);
        }
    }
}

/// Reports sealed partitions to the controller, until the metadata shows them as stopped.
pub(super) async fn seal(cluster: Arc<Cluster>, copies: Arc<Copies>) {
    let controller = cluster.controller.another("mirrors");
    loop {
        let mut sealed = copies.all();
        sealed.retain(|copy| copy.is_sealed.load(Ordering::SeqCst));
        for part in sealed.chunks(SEALS_MAX) {
            if let Err(error) = send(&cluster.host, &controller, part).await {
                tracing::warn!(
                    error,
                    "mirror partitions take no records until the controller has learned that they have stopped"
                );
            }
        }
        if sealed.is_empty() {
            copies.sealed.notified().await;
        } else {
            cluster.host.within(RETRY, copies.sealed.notified()).await;
        }
        cluster.host.sleep(GATHER).await;
    }
}

async fn send(host: &Host, controller: &ActiveController, sealed: &[Arc<Copied>]) -> Result<(), String> {
    let topics = sealed.chunk_by(|one, other| one.partition.topic_id() == other.partition.topic_id());
    let resources = topics.map(|topic| {
        let pairs: Vec<_> = topic.iter().map(|copy| format!("{}:{}", copy.partition.index(), copy.epoch)).collect();
        let config = AlterableConfig { name: SEALED.into(), config_operation: 0, value: Some(pairs.join(",").into()) };
        let resource_name = (&**topic[0].partition.topic()).into();
        AlterConfigsResource { resource_type: ConfigResource::TOPIC, resource_name, configs: vec![config] }
    });
    let request = IncrementalAlterConfigsRequest { resources: resources.collect(), validate_only: false };
    let reply =
        controller.call(&request, host.clock.monotonic() + STEP_MAX).await.map_err(|error| error.to_string())?;
    let response = reply.body().map_err(|error| error.to_string())?;
    let refused = response.responses.iter().find(|one| one.error_code != 0);
    refused.map_or(Ok(()), |one| Err(ErrorCode::from_code(one.error_code).to_string()))
}
