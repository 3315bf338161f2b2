//! The only list of APIs. An API that is not listed is neither served nor advertised.

use crate::api::audit;
use crate::api::call::{Call, Outcome, Work, handled_by};
use crate::api::cluster::api_versions;
use crate::api::context::RequestContext;
use crate::api::forwarded;
use crate::api::meters::Meters;
use crate::api::row::{On, Row, Table, route};
use crate::api::session::ListenerKind;
use ottla_host::BoxFuture;
use ottla_host::planted::{self, Bug};
use ottla_messages::api::{Api, ApiKey, Request};
use ottla_metadata::acl::Operation;

/// Declares a row in each line: listeners, ACL operation, and the handler's module with its request. That module has the
/// name of the request's module in `ottla_messages`.
macro_rules! rows {
    ($($on:ident $operation:ident $folder:ident::$api:ident($request:ident) $($option:ident)?;)*) => {
        &[$(Row {
            key: <<ottla_messages::$api::$request as Request>::Api as Api>::KEY,
            on: On::$on,
            operation: Operation::$operation,
            audited: audit::apis::of(<<ottla_messages::$api::$request as Request>::Api as Api>::KEY),
            serve: handled_by!(ottla_messages::$api::$request, crate::api::$folder::$api::handle $(, $option)?),
        }),*]
    };
}

/// Sorted by key. An API has two rows if each kind of listener serves it in its own way.
pub(crate) static TABLE: Table = rows! {
    Broker     Write           records::produce(ProduceRequest) or_outcome;
    Broker     Read            records::fetch(FetchRequest);
    Controller ClusterAction   quorum::fetch(FetchRequest);
    Broker     Describe        records::list_offsets(ListOffsetsRequest);
    Broker     Describe        topics::metadata(MetadataRequest);
    Broker     Read            groups::offset_commit(OffsetCommitRequest);
    Broker     Describe        groups::offset_fetch(OffsetFetchRequest);
    Broker     Describe        groups::find_coordinator(FindCoordinatorRequest);
    Broker     Read            groups::join_group(JoinGroupRequest);
    Broker     Read            groups::heartbeat(HeartbeatRequest);
    Broker     Read            groups::leave_group(LeaveGroupRequest);
    Broker     Read            groups::sync_group(SyncGroupRequest);
    Broker     Describe        groups::describe_groups(DescribeGroupsRequest);
    Broker     Describe        groups::list_groups(ListGroupsRequest);
    Both       Describe        security::sasl_handshake(SaslHandshakeRequest);
    Both       Describe        cluster::api_versions(ApiVersionsRequest) with_table;
    Decided    Create          topics::create_topics(CreateTopicsRequest);
    Decided    Delete          topics::delete_topics(DeleteTopicsRequest);
    Broker     Delete          records::delete_records(DeleteRecordsRequest);
    Broker     IdempotentWrite records::init_producer_id(InitProducerIdRequest);
    Broker     Describe        records::offset_for_leader_epoch(OffsetForLeaderEpochRequest);
    Broker     Write           transactions::add_partitions_to_txn(AddPartitionsToTxnRequest);
    Broker     Write           groups::add_offsets_to_txn(AddOffsetsToTxnRequest);
    Broker     Write           transactions::end_txn(EndTxnRequest);
    Broker     ClusterAction   transactions::write_txn_markers(WriteTxnMarkersRequest);
    Broker     Write           groups::txn_offset_commit(TxnOffsetCommitRequest);
    Both       Describe        security::describe_acls(DescribeAclsRequest) or_outcome;
    Decided    Alter           security::create_acls(CreateAclsRequest) or_outcome;
    Decided    Alter           security::delete_acls(DeleteAclsRequest) or_outcome;
    Both       DescribeConfigs cluster::describe_configs(DescribeConfigsRequest);
    Decided    AlterConfigs    cluster::alter_configs(AlterConfigsRequest);
    Broker     Alter           cluster::alter_replica_log_dirs(AlterReplicaLogDirsRequest);
    Broker     Describe        cluster::describe_log_dirs(DescribeLogDirsRequest);
    Both       Describe        security::sasl_authenticate(SaslAuthenticateRequest);
    Decided    Alter           topics::create_partitions(CreatePartitionsRequest);
    Decided    CreateTokens    security::create_delegation_token(CreateDelegationTokenRequest);
    Decided    CreateTokens    security::renew_delegation_token(RenewDelegationTokenRequest);
    Decided    CreateTokens    security::expire_delegation_token(ExpireDelegationTokenRequest);
    Broker     DescribeTokens  security::describe_delegation_token(DescribeDelegationTokenRequest);
    Broker     Delete          groups::delete_groups(DeleteGroupsRequest);
    Decided    Alter           topics::elect_leaders(ElectLeadersRequest);
    Decided    AlterConfigs    cluster::incremental_alter_configs(IncrementalAlterConfigsRequest);
    Decided    Alter           topics::alter_partition_reassignments(AlterPartitionReassignmentsRequest);
    Decided    Describe        topics::list_partition_reassignments(ListPartitionReassignmentsRequest);
    Broker     Delete          groups::offset_delete(OffsetDeleteRequest);
    Broker     DescribeConfigs cluster::describe_client_quotas(DescribeClientQuotasRequest);
    Decided    AlterConfigs    security::alter_client_quotas(AlterClientQuotasRequest);
    Broker     Describe        security::describe_user_scram_credentials(DescribeUserScramCredentialsRequest);
    Decided    Alter           security::alter_user_scram_credentials(AlterUserScramCredentialsRequest);
    Controller ClusterAction   quorum::vote(VoteRequest);
    Controller ClusterAction   quorum::begin_quorum_epoch(BeginQuorumEpochRequest);
    Controller ClusterAction   quorum::end_quorum_epoch(EndQuorumEpochRequest);
    Decided    Describe        quorum::describe_quorum(DescribeQuorumRequest);
    Controller ClusterAction   quorum::alter_partition(AlterPartitionRequest);
    Decided    Alter           cluster::update_features(UpdateFeaturesRequest);
    Controller ClusterAction   quorum::envelope(EnvelopeRequest) with_table;
    Controller ClusterAction   quorum::fetch_snapshot(FetchSnapshotRequest);
    Both       Describe        cluster::describe_cluster(DescribeClusterRequest);
    Broker     Read            transactions::describe_producers(DescribeProducersRequest);
    Controller ClusterAction   quorum::broker_registration(BrokerRegistrationRequest);
    Controller ClusterAction   quorum::broker_heartbeat(BrokerHeartbeatRequest);
    Decided    Alter           cluster::unregister_broker(UnregisterBrokerRequest);
    Broker     Describe        transactions::describe_transactions(DescribeTransactionsRequest);
    Broker     Describe        transactions::list_transactions(ListTransactionsRequest);
    Controller ClusterAction   quorum::allocate_producer_ids(AllocateProducerIdsRequest);
    Broker     Read            groups::consumer_group_heartbeat(ConsumerGroupHeartbeatRequest);
    Broker     Describe        groups::consumer_group_describe(ConsumerGroupDescribeRequest);
    Controller ClusterAction   quorum::controller_registration(ControllerRegistrationRequest);
    Broker     Describe        telemetry::get_telemetry_subscriptions(GetTelemetrySubscriptionsRequest);
    Broker     Describe        telemetry::push_telemetry(PushTelemetryRequest);
    Controller ClusterAction   quorum::assign_replicas_to_dirs(AssignReplicasToDirsRequest);
    Broker     DescribeConfigs cluster::list_config_resources(ListConfigResourcesRequest);
    Broker     Describe        topics::describe_topic_partitions(DescribeTopicPartitionsRequest);
    Broker     Read            share_groups::share_group_heartbeat(ShareGroupHeartbeatRequest);
    Broker     Describe        share_groups::share_group_describe(ShareGroupDescribeRequest);
    Broker     Read            share::share_fetch(ShareFetchRequest);
    Broker     Read            share::share_acknowledge(ShareAcknowledgeRequest);
    Decided    Alter           quorum::add_raft_voter(AddRaftVoterRequest);
    Decided    Alter           quorum::remove_raft_voter(RemoveRaftVoterRequest);
    Controller ClusterAction   quorum::update_raft_voter(UpdateRaftVoterRequest);
    Broker     ClusterAction   share_state::initialize_share_group_state(InitializeShareGroupStateRequest);
    Broker     ClusterAction   share_state::read_share_group_state(ReadShareGroupStateRequest);
    Broker     ClusterAction   share_state::write_share_group_state(WriteShareGroupStateRequest);
    Broker     ClusterAction   share_state::delete_share_group_state(DeleteShareGroupStateRequest);
    Broker     ClusterAction   share_state::read_share_group_state_summary(ReadShareGroupStateSummaryRequest);
    Broker     Read            streams::streams_group_heartbeat(StreamsGroupHeartbeatRequest);
    Broker     Describe        streams::streams_group_describe(StreamsGroupDescribeRequest);
    Broker     Describe        share_groups::describe_share_group_offsets(DescribeShareGroupOffsetsRequest);
    Broker     Read            share_groups::alter_share_group_offsets(AlterShareGroupOffsetsRequest);
    Broker     Delete          share_groups::delete_share_group_offsets(DeleteShareGroupOffsetsRequest);
    Broker     Read            streams::streams_group_topology_description_update(StreamsGroupTopologyDescriptionUpdateRequest);
    Decided    Alter           cluster::unregister_controller(UnregisterControllerRequest);
};

/// Returns whether `key` is that of Produce, whose requests may append together.
pub(crate) fn is_produce(key: i16) -> bool {
    key == i16::from(ApiKey::Produce)
}

/// The budget of memory that pays for a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Traffic {
    /// Records, and most other requests of clients.
    Clients,
    /// Requests that writes and memberships depend on, and that therefore must not wait for the memory of writes.
    Cluster,
}

impl Traffic {
    pub(crate) fn of(key: i16) -> Traffic {
        use ApiKey::{
            AddPartitionsToTxn, ConsumerGroupHeartbeat, Heartbeat, ListOffsets, OffsetForLeaderEpoch,
            ShareGroupHeartbeat, StreamsGroupHeartbeat,
        };
        if is_produce(key) || planted::active(Bug::StarvedFollower) {
            return Traffic::Clients;
        }
        // Fetch is among these, by its row for controllers.
        let mut rows =
            TABLE.iter().skip_while(|row| i16::from(row.key) < key).take_while(|row| i16::from(row.key) == key);
        let is_vital = rows.any(|row| {
            row.operation == Operation::ClusterAction
                || matches!(row.key, ListOffsets | OffsetForLeaderEpoch | AddPartitionsToTxn)
                || matches!(row.key, Heartbeat | ConsumerGroupHeartbeat | ShareGroupHeartbeat | StreamsGroupHeartbeat)
        });
        if is_vital { Traffic::Cluster } else { Traffic::Clients }
    }
}

/// Returns whether a request of the table's `row` changes nothing more once it is settled.
pub(crate) fn only_waits_when_settled(row: usize) -> bool {
    matches!(TABLE[row].key, ApiKey::Produce | ApiKey::Fetch | ApiKey::ShareFetch)
}

/// A request that has begun, and its row of the table.
pub(crate) struct Begun {
    pub(crate) future: BoxFuture<'static, Outcome>,
    pub(crate) row: usize,
}

/// Starts a request, or returns why its connection must be closed.
pub(crate) fn serve(work: Work, meters: &Meters) -> Result<Begun, String> {
    let (at, row, version) = route(TABLE, &work)?;
    if !row.key.info().versions.contains(version) {
        if row.key == ApiKey::ApiVersions {
            return Ok(Begun { future: Box::pin(async move { api_versions::refuse_version(&work) }), row: at });
        }
        return Err(format!("{} is not served in version {}", row.key.info().name, version.0));
    }
    meters.begun(at, version);
    let is_forwarded = row.is_forwarded() && work.peer.kind == ListenerKind::Broker;
    let future = audit::around(work, row, version, |work| {
        if is_forwarded { forwarded::serve(work, row, version) } else { row.serve(work, version) }
    });
    Ok(Begun { future, row: at })
}

#[cfg(test)]
pub(in crate::api) mod tests;
