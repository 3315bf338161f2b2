//! The changes of topics, their partitions and their records.

use super::change::{Change, Exchange, Outcomes, combined, listed, of_codes, outcome, whole_or};
use super::seal;
use super::settings::Values;
use ottla_auth::audit::Outcome;
use ottla_messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
};
use ottla_messages::alter_replica_log_dirs::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};
use ottla_messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsResponse};
use ottla_messages::create_topics::{CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::delete_records::{DeleteRecordsRequest, DeleteRecordsResponse};
use ottla_messages::delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse};
use ottla_messages::elect_leaders::{ElectLeadersRequest, ElectLeadersResponse};
use ottla_messages::write_txn_markers::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use ottla_metadata::ConfigResource;
use ottla_metadata::acl::{CLUSTER_NAME, Operation, Resource};

pub(super) fn create_topics(
    exchange: &Exchange<'_>,
    request: &CreateTopicsRequest<'_>,
    response: &CreateTopicsResponse<'_>,
) -> Vec<Change> {
    let outcomes: Outcomes<_> =
        response.topics.iter().map(|one| (&*one.name, outcome(one.error_code, one.error_message.as_deref()))).collect();
    let changes = request.topics.iter().map(|topic| {
        let mut values = Values::of(ConfigResource::TOPIC);
        let sizes = [("partitions", topic.num_partitions), ("replicas", topic.replication_factor.into())];
        let sizes = sizes.into_iter().filter(|(_, size)| *size >= 0).map(|(name, size)| format!("{name}={size}"));
        let detail =
            listed(sizes.chain(topic.configs.iter().map(|one| values.show(&one.name, "=", one.value.as_deref()))));
        let change = Change::new("topic", &topic.name, detail, values.conceal(outcomes.of(&&*topic.name)));
        Change { breaks_seal: seal::forbids_creation(exchange, &topic.name), ..change }.quiet_if(request.validate_only)
    });
    changes.collect()
}

/// The response also names a topic whose id this broker does not know yet.
pub(super) fn delete_topics(
    exchange: &Exchange<'_>,
    request: &DeleteTopicsRequest<'_>,
    response: &DeleteTopicsResponse<'_>,
) -> Vec<Change> {
    let name = |name: Option<&str>, id| exchange.topic_name(name.unwrap_or_default(), id);
    let change = |name: String, outcome| Change {
        breaks_seal: seal::covers(exchange, &name),
        ..Change::new("topic", name, String::new(), outcome)
    };
    if exchange.has_response {
        let results = response.responses.iter();
        return results
            .map(|one| {
                change(name(one.name.as_deref(), one.topic_id), outcome(one.error_code, one.error_message.as_deref()))
            })
            .collect();
    }
    let by_either = request.topics.iter().map(|one| name(one.name.as_deref(), one.topic_id));
    request
        .topic_names
        .iter()
        .map(ToString::to_string)
        .chain(by_either)
        .map(|name| change(name, Outcome::Done))
        .collect()
}

pub(super) fn create_partitions(
    exchange: &Exchange<'_>,
    request: &CreatePartitionsRequest<'_>,
    response: &CreatePartitionsResponse<'_>,
) -> Vec<Change> {
    let outcomes: Outcomes<_> = response
        .results
        .iter()
        .map(|one| (&*one.name, outcome(one.error_code, one.error_message.as_deref())))
        .collect();
    let changes = request.topics.iter().map(|topic| {
        let change =
            Change::new("topic", &topic.name, format!("partitions={}", topic.count), outcomes.of(&&*topic.name));
        Change { breaks_seal: seal::covers(exchange, &topic.name), ..change }.quiet_if(request.validate_only)
    });
    changes.collect()
}

pub(super) fn delete_records(
    _: &Exchange<'_>,
    request: &DeleteRecordsRequest<'_>,
    response: &DeleteRecordsResponse<'_>,
) -> Vec<Change> {
    let results = response.topics.iter();
    let outcomes: Outcomes<_> =
        results.map(|topic| (&*topic.name, of_codes(topic.partitions.iter().map(|one| one.error_code)))).collect();
    let changes = request.topics.iter().map(|topic| {
        let ends = topic.partitions.iter().map(|one| match one.offset {
            -1 => format!("all of partition {}", one.partition_index),
            offset => format!("partition {} before {offset}", one.partition_index),
        });
        Change::new("topic", &topic.name, listed(ends), outcomes.of(&&*topic.name))
    });
    changes.collect()
}

pub(super) fn elect_leaders(
    _: &Exchange<'_>,
    request: &ElectLeadersRequest<'_>,
    response: &ElectLeadersResponse<'_>,
) -> Vec<Change> {
    let election = if request.election_type == 0 { "preferred" } else { "unclean" };
    let results = response.replica_election_results.iter();
    let results = results
        .flat_map(|topic| topic.partition_result.iter().map(|one| (&*topic.topic, outcome(one.error_code, None))));
    let whole = |parts| whole_or(response.error_code, None, parts);
    let Some(topics) = &request.topic_partitions else {
        // The response omits the partitions that need no election.
        let parts = combined(results.map(|(_, outcome)| outcome).chain([Outcome::Done]));
        return vec![Change::new("cluster", CLUSTER_NAME, format!("{election}, all partitions"), whole(parts))];
    };
    let outcomes: Outcomes<_> = results.collect();
    let changes = topics.iter().map(|one| {
        let detail = format!("{election}, partitions {:?}", one.partitions);
        Change::new("topic", &one.topic, detail, whole(outcomes.of(&&*one.topic)))
    });
    changes.collect()
}

pub(super) fn alter_partition_reassignments(
    _: &Exchange<'_>,
    request: &AlterPartitionReassignmentsRequest<'_>,
    response: &AlterPartitionReassignmentsResponse<'_>,
) -> Vec<Change> {
    let results = response.responses.iter();
    let outcomes: Outcomes<_> =
        results.map(|topic| (&*topic.name, of_codes(topic.partitions.iter().map(|one| one.error_code)))).collect();
    let changes = request.topics.iter().map(|topic| {
        let moves = topic.partitions.iter().map(|one| match &one.replicas {
            Some(replicas) => format!("partition {} to {replicas:?}", one.partition_index),
            None => format!("cancel partition {}", one.partition_index),
        });
        let outcome = whole_or(response.error_code, response.error_message.as_deref(), outcomes.of(&&*topic.name));
        Change::new("topic", &topic.name, listed(moves), outcome)
    });
    changes.collect()
}

pub(super) fn alter_replica_log_dirs(
    _: &Exchange<'_>,
    request: &AlterReplicaLogDirsRequest<'_>,
    response: &AlterReplicaLogDirsResponse<'_>,
) -> Vec<Change> {
    let results = response.results.iter();
    let outcomes: Outcomes<_> = results
        .map(|topic| (&*topic.topic_name, of_codes(topic.partitions.iter().map(|one| one.error_code))))
        .collect();
    let mut changes = Vec::new();
    for dir in &request.dirs {
        for topic in &dir.topics {
            let detail = format!("partitions {:?} to {:.200}", topic.partitions, dir.path);
            changes.push(Change::new("topic", &topic.name, detail, outcomes.of(&&*topic.name)));
        }
    }
    changes
}

/// Returns the ends of hanging transactions. The markers of a coordinator belong to the writes of its producer.
pub(super) fn write_txn_markers(
    exchange: &Exchange<'_>,
    request: &WriteTxnMarkersRequest<'_>,
    response: &WriteTxnMarkersResponse<'_>,
) -> Vec<Change> {
    let client_id = exchange.head.client_id.as_deref().unwrap_or_default();
    let is_coordinator = ottla_metadata::own_names::is_marker_sender(client_id);
    if is_coordinator && exchange.peer.cx.access.shows(exchange.peer, Operation::ClusterAction, Resource::Cluster) {
        return Vec::new();
    }
    let results = response.markers.iter().flat_map(|marker| &marker.topics);
    let outcomes: Outcomes<_> =
        results.map(|topic| (&*topic.name, of_codes(topic.partitions.iter().map(|one| one.error_code)))).collect();
    let mut changes = Vec::new();
    for marker in &request.markers {
        let end = if marker.transaction_result { "commit" } else { "abort" };
        for topic in &marker.topics {
            let detail =
                format!("{end} for producer {} in partitions {:?}", marker.producer_id, topic.partition_indexes);
            changes.push(Change::new("topic", &topic.name, detail, outcomes.of(&&*topic.name)));
        }
    }
    changes
}
