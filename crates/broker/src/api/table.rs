//! The only list of APIs. An API that is not listed is neither served nor advertised.

use crate::api::call::{Call, Outcome, Work, handled_by};
use crate::api::cluster::{
    alter_configs, alter_replica_log_dirs, api_versions, describe_client_quotas, describe_cluster, describe_configs,
    describe_log_dirs, incremental_alter_configs, list_config_resources, unregister_broker, unregister_controller,
    update_features,
};
use crate::api::forwarded;
use crate::api::groups::{
    add_offsets_to_txn, consumer_group_describe, consumer_group_heartbeat, delete_groups, describe_groups,
    find_coordinator, heartbeat, join_group, leave_group, list_groups, offset_commit, offset_delete, offset_fetch,
    sync_group, txn_offset_commit,
};
use crate::api::meters::Meters;
use crate::api::quorum::{
    add_raft_voter, allocate_producer_ids, alter_partition, assign_replicas_to_dirs, begin_quorum_epoch,
    broker_heartbeat, broker_registration, controller_registration, describe_quorum, end_quorum_epoch, envelope,
    fetch as quorum_fetch, fetch_snapshot, remove_raft_voter, update_raft_voter, vote,
};
use crate::api::records::{delete_records, fetch, init_producer_id, list_offsets, offset_for_leader_epoch, produce};
use crate::api::security::{
    alter_client_quotas, alter_user_scram_credentials, create_acls, create_delegation_token, delete_acls,
    describe_acls, describe_delegation_token, describe_user_scram_credentials, expire_delegation_token,
    renew_delegation_token, sasl_authenticate, sasl_handshake,
};
use crate::api::session::ListenerKind;
use crate::api::topics::{
    alter_partition_reassignments, create_partitions, create_topics, delete_topics, describe_topic_partitions,
    elect_leaders, list_partition_reassignments, metadata,
};
use crate::api::transactions::{
    add_partitions_to_txn, describe_producers, describe_transactions, end_txn, list_transactions, write_txn_markers,
};
use crate::cx::Cx;
use crate::cx::rights::Operation;
use ottla_host::BoxFuture;
use ottla_messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use ottla_messages::add_partitions_to_txn::AddPartitionsToTxnRequest;
use ottla_messages::add_raft_voter::AddRaftVoterRequest;
use ottla_messages::allocate_producer_ids::AllocateProducerIdsRequest;
use ottla_messages::alter_client_quotas::AlterClientQuotasRequest;
use ottla_messages::alter_configs::AlterConfigsRequest;
use ottla_messages::alter_partition::AlterPartitionRequest;
use ottla_messages::alter_partition_reassignments::AlterPartitionReassignmentsRequest;
use ottla_messages::alter_replica_log_dirs::AlterReplicaLogDirsRequest;
use ottla_messages::alter_user_scram_credentials::AlterUserScramCredentialsRequest;
use ottla_messages::api::ApiKey;
use ottla_messages::api_versions::ApiVersionsRequest;
use ottla_messages::assign_replicas_to_dirs::AssignReplicasToDirsRequest;
use ottla_messages::begin_quorum_epoch::BeginQuorumEpochRequest;
use ottla_messages::broker_heartbeat::BrokerHeartbeatRequest;
use ottla_messages::broker_registration::BrokerRegistrationRequest;
use ottla_messages::consumer_group_describe::ConsumerGroupDescribeRequest;
use ottla_messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ottla_messages::controller_registration::ControllerRegistrationRequest;
use ottla_messages::create_acls::CreateAclsRequest;
use ottla_messages::create_delegation_token::CreateDelegationTokenRequest;
use ottla_messages::create_partitions::CreatePartitionsRequest;
use ottla_messages::create_topics::CreateTopicsRequest;
use ottla_messages::delete_acls::DeleteAclsRequest;
use ottla_messages::delete_groups::DeleteGroupsRequest;
use ottla_messages::delete_records::DeleteRecordsRequest;
use ottla_messages::delete_topics::DeleteTopicsRequest;
use ottla_messages::describe_acls::DescribeAclsRequest;
use ottla_messages::describe_client_quotas::DescribeClientQuotasRequest;
use ottla_messages::describe_cluster::DescribeClusterRequest;
use ottla_messages::describe_configs::DescribeConfigsRequest;
use ottla_messages::describe_delegation_token::DescribeDelegationTokenRequest;
use ottla_messages::describe_groups::DescribeGroupsRequest;
use ottla_messages::describe_log_dirs::DescribeLogDirsRequest;
use ottla_messages::describe_producers::DescribeProducersRequest;
use ottla_messages::describe_quorum::DescribeQuorumRequest;
use ottla_messages::describe_topic_partitions::DescribeTopicPartitionsRequest;
use ottla_messages::describe_transactions::DescribeTransactionsRequest;
use ottla_messages::describe_user_scram_credentials::DescribeUserScramCredentialsRequest;
use ottla_messages::elect_leaders::ElectLeadersRequest;
use ottla_messages::end_quorum_epoch::EndQuorumEpochRequest;
use ottla_messages::end_txn::EndTxnRequest;
use ottla_messages::envelope::EnvelopeRequest;
use ottla_messages::expire_delegation_token::ExpireDelegationTokenRequest;
use ottla_messages::fetch::FetchRequest;
use ottla_messages::fetch_snapshot::FetchSnapshotRequest;
use ottla_messages::find_coordinator::FindCoordinatorRequest;
use ottla_messages::heartbeat::HeartbeatRequest;
use ottla_messages::incremental_alter_configs::IncrementalAlterConfigsRequest;
use ottla_messages::init_producer_id::InitProducerIdRequest;
use ottla_messages::join_group::JoinGroupRequest;
use ottla_messages::leave_group::LeaveGroupRequest;
use ottla_messages::list_config_resources::ListConfigResourcesRequest;
use ottla_messages::list_groups::ListGroupsRequest;
use ottla_messages::list_offsets::ListOffsetsRequest;
use ottla_messages::list_partition_reassignments::ListPartitionReassignmentsRequest;
use ottla_messages::list_transactions::ListTransactionsRequest;
use ottla_messages::metadata::MetadataRequest;
use ottla_messages::offset_commit::OffsetCommitRequest;
use ottla_messages::offset_delete::OffsetDeleteRequest;
use ottla_messages::offset_fetch::OffsetFetchRequest;
use ottla_messages::offset_for_leader_epoch::OffsetForLeaderEpochRequest;
use ottla_messages::produce::ProduceRequest;
use ottla_messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_messages::renew_delegation_token::RenewDelegationTokenRequest;
use ottla_messages::sasl_authenticate::SaslAuthenticateRequest;
use ottla_messages::sasl_handshake::SaslHandshakeRequest;
use ottla_messages::sync_group::SyncGroupRequest;
use ottla_messages::txn_offset_commit::TxnOffsetCommitRequest;
use ottla_messages::unregister_broker::UnregisterBrokerRequest;
use ottla_messages::unregister_controller::UnregisterControllerRequest;
use ottla_messages::update_features::UpdateFeaturesRequest;
use ottla_messages::update_raft_voter::UpdateRaftVoterRequest;
use ottla_messages::vote::VoteRequest;
use ottla_messages::write_txn_markers::WriteTxnMarkersRequest;
use ottla_wire::ApiVersion;

/// A supported API.
pub(crate) struct Row {
    /// Key; versions and layout come from its definition.
    pub(crate) key: ApiKey,
    /// The listeners that serve the API.
    pub(crate) on: On,
    /// The ACL operation required on each resource in a request.
    pub(crate) operation: Operation,
    /// Decodes, handles, encodes.
    serve: fn(Work, &'static Row, ApiVersion) -> BoxFuture<'static, Outcome>,
}

/// Listeners that serve an API.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum On {
    /// Broker listeners.
    Broker,
    /// Controller listeners.
    Controller,
    /// Broker and controller listeners.
    Both,
    /// Broker and controller listeners. Brokers forward the request, because only the active controller can decide it.
    Decided,
}

impl Row {
    /// Returns whether brokers forward it to the active controller.
    pub(crate) fn is_forwarded(&self) -> bool {
        self.on == On::Decided
    }

    /// Serves a request here.
    pub(crate) fn serve(&'static self, work: Work, version: ApiVersion) -> BoxFuture<'static, Outcome> {
        (self.serve)(work, self, version)
    }

    /// Returns whether a listener of `kind` serves it.
    pub(crate) fn is_on(&self, kind: ListenerKind) -> bool {
        match (self.on, kind) {
            (On::Both | On::Decided, _)
            | (On::Broker, ListenerKind::Broker)
            | (On::Controller, ListenerKind::Controller) => true,
            (On::Broker, ListenerKind::Controller) | (On::Controller, ListenerKind::Broker) => false,
        }
    }
}

/// Sorted by key. An API has two rows if each kind of listener serves it in its own way.
pub(crate) static TABLE: &[Row] = &[
    Row {
        key: ApiKey::Produce,
        on: On::Broker,
        operation: Operation::Write,
        serve: handled_by!(ProduceRequest<'_>, produce::handle, or_outcome),
    },
    Row {
        key: ApiKey::Fetch,
        on: On::Broker,
        operation: Operation::Read,
        serve: handled_by!(FetchRequest<'_>, fetch::handle),
    },
    Row {
        key: ApiKey::Fetch,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(FetchRequest<'_>, quorum_fetch::handle),
    },
    Row {
        key: ApiKey::ListOffsets,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(ListOffsetsRequest<'_>, list_offsets::handle),
    },
    Row {
        key: ApiKey::Metadata,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(MetadataRequest<'_>, metadata::handle),
    },
    Row {
        key: ApiKey::OffsetCommit,
        on: On::Broker,
        operation: Operation::Read,
        serve: handled_by!(OffsetCommitRequest<'_>, offset_commit::handle),
    },
    Row {
        key: ApiKey::OffsetFetch,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(OffsetFetchRequest<'_>, offset_fetch::handle),
    },
    Row {
        key: ApiKey::FindCoordinator,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(FindCoordinatorRequest<'_>, find_coordinator::handle),
    },
    Row {
        key: ApiKey::JoinGroup,
        on: On::Broker,
        operation: Operation::Read,
        serve: handled_by!(JoinGroupRequest<'_>, join_group::handle),
    },
    Row {
        key: ApiKey::Heartbeat,
        on: On::Broker,
        operation: Operation::Read,
        serve: handled_by!(HeartbeatRequest<'_>, heartbeat::handle),
    },
    Row {
        key: ApiKey::LeaveGroup,
        on: On::Broker,
        operation: Operation::Read,
        serve: handled_by!(LeaveGroupRequest<'_>, leave_group::handle),
    },
    Row {
        key: ApiKey::SyncGroup,
        on: On::Broker,
        operation: Operation::Read,
        serve: handled_by!(SyncGroupRequest<'_>, sync_group::handle),
    },
    Row {
        key: ApiKey::DescribeGroups,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(DescribeGroupsRequest<'_>, describe_groups::handle),
    },
    Row {
        key: ApiKey::ListGroups,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(ListGroupsRequest<'_>, list_groups::handle),
    },
    Row {
        key: ApiKey::SaslHandshake,
        on: On::Both,
        operation: Operation::Describe,
        serve: handled_by!(SaslHandshakeRequest<'_>, sasl_handshake::handle),
    },
    Row {
        key: ApiKey::ApiVersions,
        on: On::Both,
        operation: Operation::Describe,
        serve: handled_by!(ApiVersionsRequest<'_>, api_versions::handle),
    },
    Row {
        key: ApiKey::CreateTopics,
        on: On::Decided,
        operation: Operation::Create,
        serve: handled_by!(CreateTopicsRequest<'_>, create_topics::handle),
    },
    Row {
        key: ApiKey::DeleteTopics,
        on: On::Decided,
        operation: Operation::Delete,
        serve: handled_by!(DeleteTopicsRequest<'_>, delete_topics::handle),
    },
    Row {
        key: ApiKey::DeleteRecords,
        on: On::Broker,
        operation: Operation::Delete,
        serve: handled_by!(DeleteRecordsRequest<'_>, delete_records::handle),
    },
    Row {
        key: ApiKey::InitProducerId,
        on: On::Broker,
        operation: Operation::IdempotentWrite,
        serve: handled_by!(InitProducerIdRequest<'_>, init_producer_id::handle),
    },
    Row {
        key: ApiKey::OffsetForLeaderEpoch,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(OffsetForLeaderEpochRequest<'_>, offset_for_leader_epoch::handle),
    },
    Row {
        key: ApiKey::AddPartitionsToTxn,
        on: On::Broker,
        operation: Operation::Write,
        serve: handled_by!(AddPartitionsToTxnRequest<'_>, add_partitions_to_txn::handle),
    },
    Row {
        key: ApiKey::AddOffsetsToTxn,
        on: On::Broker,
        operation: Operation::Write,
        serve: handled_by!(AddOffsetsToTxnRequest<'_>, add_offsets_to_txn::handle),
    },
    Row {
        key: ApiKey::EndTxn,
        on: On::Broker,
        operation: Operation::Write,
        serve: handled_by!(EndTxnRequest<'_>, end_txn::handle),
    },
    Row {
        key: ApiKey::WriteTxnMarkers,
        on: On::Broker,
        operation: Operation::ClusterAction,
        serve: handled_by!(WriteTxnMarkersRequest<'_>, write_txn_markers::handle),
    },
    Row {
        key: ApiKey::TxnOffsetCommit,
        on: On::Broker,
        operation: Operation::Write,
        serve: handled_by!(TxnOffsetCommitRequest<'_>, txn_offset_commit::handle),
    },
    Row {
        key: ApiKey::DescribeAcls,
        on: On::Both,
        operation: Operation::Describe,
        serve: handled_by!(DescribeAclsRequest<'_>, describe_acls::handle, or_outcome),
    },
    Row {
        key: ApiKey::CreateAcls,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(CreateAclsRequest<'_>, create_acls::handle, or_outcome),
    },
    Row {
        key: ApiKey::DeleteAcls,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(DeleteAclsRequest<'_>, delete_acls::handle, or_outcome),
    },
    Row {
        key: ApiKey::DescribeConfigs,
        on: On::Both,
        operation: Operation::DescribeConfigs,
        serve: handled_by!(DescribeConfigsRequest<'_>, describe_configs::handle),
    },
    Row {
        key: ApiKey::AlterConfigs,
        on: On::Decided,
        operation: Operation::AlterConfigs,
        serve: handled_by!(AlterConfigsRequest<'_>, alter_configs::handle),
    },
    Row {
        key: ApiKey::AlterReplicaLogDirs,
        on: On::Broker,
        operation: Operation::Alter,
        serve: handled_by!(AlterReplicaLogDirsRequest<'_>, alter_replica_log_dirs::handle),
    },
    Row {
        key: ApiKey::DescribeLogDirs,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(DescribeLogDirsRequest<'_>, describe_log_dirs::handle),
    },
    Row {
        key: ApiKey::SaslAuthenticate,
        on: On::Both,
        operation: Operation::Describe,
        serve: handled_by!(SaslAuthenticateRequest<'_>, sasl_authenticate::handle),
    },
    Row {
        key: ApiKey::CreatePartitions,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(CreatePartitionsRequest<'_>, create_partitions::handle),
    },
    Row {
        key: ApiKey::CreateDelegationToken,
        on: On::Decided,
        operation: Operation::CreateTokens,
        serve: handled_by!(CreateDelegationTokenRequest<'_>, create_delegation_token::handle),
    },
    Row {
        key: ApiKey::RenewDelegationToken,
        on: On::Decided,
        operation: Operation::CreateTokens,
        serve: handled_by!(RenewDelegationTokenRequest<'_>, renew_delegation_token::handle),
    },
    Row {
        key: ApiKey::ExpireDelegationToken,
        on: On::Decided,
        operation: Operation::CreateTokens,
        serve: handled_by!(ExpireDelegationTokenRequest<'_>, expire_delegation_token::handle),
    },
    Row {
        key: ApiKey::DescribeDelegationToken,
        on: On::Broker,
        operation: Operation::DescribeTokens,
        serve: handled_by!(DescribeDelegationTokenRequest<'_>, describe_delegation_token::handle),
    },
    Row {
        key: ApiKey::DeleteGroups,
        on: On::Broker,
        operation: Operation::Delete,
        serve: handled_by!(DeleteGroupsRequest<'_>, delete_groups::handle),
    },
    Row {
        key: ApiKey::ElectLeaders,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(ElectLeadersRequest<'_>, elect_leaders::handle),
    },
    Row {
        key: ApiKey::IncrementalAlterConfigs,
        on: On::Decided,
        operation: Operation::AlterConfigs,
        serve: handled_by!(IncrementalAlterConfigsRequest<'_>, incremental_alter_configs::handle),
    },
    Row {
        key: ApiKey::AlterPartitionReassignments,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(AlterPartitionReassignmentsRequest<'_>, alter_partition_reassignments::handle),
    },
    Row {
        key: ApiKey::ListPartitionReassignments,
        on: On::Decided,
        operation: Operation::Describe,
        serve: handled_by!(ListPartitionReassignmentsRequest<'_>, list_partition_reassignments::handle),
    },
    Row {
        key: ApiKey::OffsetDelete,
        on: On::Broker,
        operation: Operation::Delete,
        serve: handled_by!(OffsetDeleteRequest<'_>, offset_delete::handle),
    },
    Row {
        key: ApiKey::DescribeClientQuotas,
        on: On::Broker,
        operation: Operation::DescribeConfigs,
        serve: handled_by!(DescribeClientQuotasRequest<'_>, describe_client_quotas::handle),
    },
    Row {
        key: ApiKey::AlterClientQuotas,
        on: On::Decided,
        operation: Operation::AlterConfigs,
        serve: handled_by!(AlterClientQuotasRequest<'_>, alter_client_quotas::handle),
    },
    Row {
        key: ApiKey::DescribeUserScramCredentials,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(DescribeUserScramCredentialsRequest<'_>, describe_user_scram_credentials::handle),
    },
    Row {
        key: ApiKey::AlterUserScramCredentials,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(AlterUserScramCredentialsRequest<'_>, alter_user_scram_credentials::handle),
    },
    Row {
        key: ApiKey::Vote,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(VoteRequest<'_>, vote::handle),
    },
    Row {
        key: ApiKey::BeginQuorumEpoch,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(BeginQuorumEpochRequest<'_>, begin_quorum_epoch::handle),
    },
    Row {
        key: ApiKey::EndQuorumEpoch,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(EndQuorumEpochRequest<'_>, end_quorum_epoch::handle),
    },
    Row {
        key: ApiKey::DescribeQuorum,
        on: On::Decided,
        operation: Operation::Describe,
        serve: handled_by!(DescribeQuorumRequest<'_>, describe_quorum::handle),
    },
    Row {
        key: ApiKey::AlterPartition,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(AlterPartitionRequest, alter_partition::handle),
    },
    Row {
        key: ApiKey::UpdateFeatures,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(UpdateFeaturesRequest<'_>, update_features::handle),
    },
    Row {
        key: ApiKey::Envelope,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(EnvelopeRequest<'_>, envelope::handle),
    },
    Row {
        key: ApiKey::FetchSnapshot,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(FetchSnapshotRequest<'_>, fetch_snapshot::handle),
    },
    Row {
        key: ApiKey::DescribeCluster,
        on: On::Both,
        operation: Operation::Describe,
        serve: handled_by!(DescribeClusterRequest, describe_cluster::handle),
    },
    Row {
        key: ApiKey::DescribeProducers,
        on: On::Broker,
        operation: Operation::Read,
        serve: handled_by!(DescribeProducersRequest<'_>, describe_producers::handle),
    },
    Row {
        key: ApiKey::BrokerRegistration,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(BrokerRegistrationRequest<'_>, broker_registration::handle),
    },
    Row {
        key: ApiKey::BrokerHeartbeat,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(BrokerHeartbeatRequest, broker_heartbeat::handle),
    },
    Row {
        key: ApiKey::UnregisterBroker,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(UnregisterBrokerRequest, unregister_broker::handle),
    },
    Row {
        key: ApiKey::DescribeTransactions,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(DescribeTransactionsRequest<'_>, describe_transactions::handle),
    },
    Row {
        key: ApiKey::ListTransactions,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(ListTransactionsRequest<'_>, list_transactions::handle),
    },
    Row {
        key: ApiKey::AllocateProducerIds,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(AllocateProducerIdsRequest, allocate_producer_ids::handle),
    },
    Row {
        key: ApiKey::ConsumerGroupHeartbeat,
        on: On::Broker,
        operation: Operation::Read,
        serve: handled_by!(ConsumerGroupHeartbeatRequest<'_>, consumer_group_heartbeat::handle),
    },
    Row {
        key: ApiKey::ConsumerGroupDescribe,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(ConsumerGroupDescribeRequest<'_>, consumer_group_describe::handle),
    },
    Row {
        key: ApiKey::ControllerRegistration,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(ControllerRegistrationRequest<'_>, controller_registration::handle),
    },
    Row {
        key: ApiKey::AssignReplicasToDirs,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(AssignReplicasToDirsRequest, assign_replicas_to_dirs::handle),
    },
    Row {
        key: ApiKey::ListConfigResources,
        on: On::Broker,
        operation: Operation::DescribeConfigs,
        serve: handled_by!(ListConfigResourcesRequest, list_config_resources::handle),
    },
    Row {
        key: ApiKey::DescribeTopicPartitions,
        on: On::Broker,
        operation: Operation::Describe,
        serve: handled_by!(DescribeTopicPartitionsRequest<'_>, describe_topic_partitions::handle),
    },
    Row {
        key: ApiKey::AddRaftVoter,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(AddRaftVoterRequest<'_>, add_raft_voter::handle),
    },
    Row {
        key: ApiKey::RemoveRaftVoter,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(RemoveRaftVoterRequest<'_>, remove_raft_voter::handle),
    },
    Row {
        key: ApiKey::UpdateRaftVoter,
        on: On::Controller,
        operation: Operation::ClusterAction,
        serve: handled_by!(UpdateRaftVoterRequest<'_>, update_raft_voter::handle),
    },
    Row {
        key: ApiKey::UnregisterController,
        on: On::Decided,
        operation: Operation::Alter,
        serve: handled_by!(UnregisterControllerRequest, unregister_controller::handle),
    },
];

/// Returns whether `key` is that of Produce, whose requests may append together.
pub(crate) fn is_produce(key: i16) -> bool {
    key == i16::from(ApiKey::Produce)
}

/// Returns the API's row for listeners of `kind`, and the index of the API's first row, under which all its requests
/// are counted.
fn find(key: i16, kind: ListenerKind) -> Option<(usize, &'static Row)> {
    let first = TABLE.partition_point(|row| i16::from(row.key) < key);
    let of_key = TABLE.iter().skip(first).take_while(|row| i16::from(row.key) == key);
    Some((first, of_key.into_iter().find(|row| row.is_on(kind))?))
}

/// A request that has begun, and its row of the table.
pub(crate) struct Begun {
    pub(crate) future: BoxFuture<'static, Outcome>,
    pub(crate) row: usize,
}

/// Starts a request, or returns why its connection must be closed.
pub(crate) fn serve(work: Work, meters: &Meters) -> Result<Begun, String> {
    let (at, row, version) = route(&work)?;
    if !row.key.info().versions.contains(version) {
        if row.key == ApiKey::ApiVersions {
            return Ok(Begun { future: Box::pin(async move { api_versions::refuse_version(&work) }), row: at });
        }
        return Err(format!("{} is not served in version {}", row.key.info().name, version.0));
    }
    meters.begun(at, version);
    let is_forwarded = row.is_forwarded() && work.peer.kind == ListenerKind::Broker;
    let future = if is_forwarded { forwarded::serve(work, row, version) } else { row.serve(work, version) };
    Ok(Begun { future, row: at })
}

/// Finds the row of a request, its place, and the version.
pub(crate) fn route(work: &Work) -> Result<(usize, &'static Row, ApiVersion), String> {
    let Some((key, rest)) = work.frame.split_first_chunk::<2>() else {
        return Err("a request is too short for its header".to_owned());
    };
    let Some((version, _)) = rest.split_first_chunk::<2>() else {
        return Err("a request is too short for its header".to_owned());
    };
    let key = i16::from_be_bytes(*key);
    let Some((at, row)) = find(key, work.peer.kind) else {
        let name = ApiKey::try_from(key).map_or("an unknown API", |key| key.info().name);
        return Err(format!("API {key} ({name}) is not served by listener {}", work.peer.listener));
    };
    Ok((at, row, ApiVersion(i16::from_be_bytes(*version))))
}

#[cfg(test)]
pub(in crate::api) mod tests;
