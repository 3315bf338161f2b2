//! A request of every API in every version, about one name.

use bytes::Bytes;
use ottla_messages::api::{Api, ApiKey, Request};
use ottla_messages::header::{RequestHeader, ResponseHeader};
use ottla_messages::{
    add_offsets_to_txn as aot, add_partitions_to_txn as apt, add_raft_voter as arv, allocate_producer_ids as api,
    alter_client_quotas as acq, alter_configs as ac, alter_partition as ap, alter_partition_reassignments as apr,
    alter_replica_log_dirs as ald, alter_user_scram_credentials as aus, api_versions as av,
    assign_replicas_to_dirs as ard, begin_quorum_epoch as bq, broker_heartbeat as bh, broker_registration as br,
    consumer_group_describe as cgd, consumer_group_heartbeat as cgh, controller_registration as cr, create_acls as ca,
    create_delegation_token as cdt, create_partitions as cp, create_topics as ct, delete_acls as da,
    delete_groups as dg, delete_records as dr, delete_topics as dt, describe_acls as dea,
    describe_client_quotas as dcq, describe_cluster as dcl, describe_configs as dc, describe_delegation_token as ddt,
    describe_groups as deg, describe_log_dirs as dld, describe_producers as dp, describe_quorum as dq,
    describe_topic_partitions as dtp, describe_transactions as dtx, describe_user_scram_credentials as dus,
    elect_leaders as el, end_quorum_epoch as eq, end_txn as et, envelope as en, expire_delegation_token as edt,
    fetch as f, fetch_snapshot as fs, find_coordinator as fc, heartbeat as hb, incremental_alter_configs as iac,
    init_producer_id as ip, join_group as jg, leave_group as lg, list_config_resources as lcr, list_groups as lig,
    list_offsets as lo, list_partition_reassignments as lpr, list_transactions as ltx, metadata as m,
    offset_commit as oc, offset_delete as od, offset_fetch as of, offset_for_leader_epoch as ole, produce as p,
    remove_raft_voter as rrv, renew_delegation_token as rdt, sasl_authenticate as sa, sasl_handshake as sh,
    sync_group as sg, txn_offset_commit as toc, unregister_broker as ub, unregister_controller as uc,
    update_features as uf, update_raft_voter as urv, vote as v, write_txn_markers as wtm,
};
use ottla_messages::{
    streams_group_describe as stgd, streams_group_heartbeat as stgh, streams_group_topology_description_update as stgu,
};
use ottla_wire::{ApiVersion, Cursor, Encoder, ErrorCode, Uuid};

/// A request, and how its response is read.
pub(super) struct Question {
    pub(super) frame: Bytes,
    /// Whether the response has an error code, as a whole or in any part.
    pub(super) has_error: fn(&[u8], ApiVersion, ErrorCode) -> bool,
}

pub(super) fn ask<R: Request>(version: ApiVersion, request: &R) -> Question {
    let key = R::Api::KEY;
    let header = RequestHeader {
        request_api_key: key.into(),
        request_api_version: version.0,
        correlation_id: 5,
        client_id: Some("eve".into()),
    };
    let mut out = Encoder::new();
    header.encode(&mut out, key.info().request_header_version(version)).expect("a header");
    request.encode(&mut out, version).unwrap_or_else(|error| panic!("{key} {}: {error}", version.0));
    Question { frame: Bytes::from(out.into_parts().0), has_error: has_error::<R::Api> }
}

fn has_error<A: Api>(answer: &[u8], version: ApiVersion, code: ErrorCode) -> bool {
    let mut c = Cursor::new(answer);
    c.i32().expect("length");
    ResponseHeader::decode(&mut c, A::KEY.info().response_header_version(version)).expect("a header");
    A::has_error(&A::decode(&mut c, version).expect("a response"), code)
}

/// Builds a request for the topic, group or transactional id `name`. Versions with topic ids use `id`.
pub(super) fn about(key: ApiKey, version: ApiVersion, name: &'static str, id: Uuid) -> Question {
    let name = || name.into();
    let since = |first: i16| version.0 >= first;
    macro_rules! ask {
        ($request:expr) => {
            ask(version, &$request)
        };
    }
    match key {
        ApiKey::Produce => {
            let partition_data = vec![p::PartitionProduceData::default()];
            let topic = p::TopicProduceData { name: name(), topic_id: id, partition_data };
            ask!(p::ProduceRequest { acks: 1, topic_data: vec![topic], ..Default::default() })
        }
        ApiKey::Fetch => {
            let topic = f::FetchTopic { topic: name(), topic_id: id, partitions: vec![f::FetchPartition::default()] };
            ask!(f::FetchRequest { topics: vec![topic], ..Default::default() })
        }
        ApiKey::ListOffsets => {
            let topic = lo::ListOffsetsTopic { name: name(), partitions: vec![lo::ListOffsetsPartition::default()] };
            ask!(lo::ListOffsetsRequest { topics: vec![topic], ..Default::default() })
        }
        ApiKey::Metadata => {
            let topic = m::MetadataRequestTopic { name: Some(name()), ..Default::default() };
            ask!(m::MetadataRequest { topics: Some(vec![topic]), ..Default::default() })
        }
        ApiKey::ApiVersions => ask!(av::ApiVersionsRequest {
            client_software_name: "eve".into(),
            client_software_version: "1".into(),
            ..Default::default()
        }),
        ApiKey::CreateTopics => {
            let topic =
                ct::CreatableTopic { name: name(), num_partitions: 1, replication_factor: 1, ..Default::default() };
            ask!(ct::CreateTopicsRequest { topics: vec![topic], ..Default::default() })
        }
        ApiKey::DeleteTopics => {
            let topic = dt::DeleteTopicState { name: Some(name()), topic_id: Uuid::ZERO };
            let topics = if since(6) { vec![topic] } else { Vec::new() };
            ask!(dt::DeleteTopicsRequest { topic_names: vec![name()], topics, ..Default::default() })
        }
        ApiKey::DeleteRecords => {
            let topic =
                dr::DeleteRecordsTopic { name: name(), partitions: vec![dr::DeleteRecordsPartition::default()] };
            ask!(dr::DeleteRecordsRequest { topics: vec![topic], ..Default::default() })
        }
        ApiKey::InitProducerId => ask!(ip::InitProducerIdRequest { transactional_id: None, ..Default::default() }),
        ApiKey::OffsetForLeaderEpoch => {
            let partitions = vec![ole::OffsetForLeaderPartition::default()];
            let topic = ole::OffsetForLeaderTopic { topic: name(), partitions };
            ask!(ole::OffsetForLeaderEpochRequest { topics: vec![topic], ..Default::default() })
        }
        ApiKey::AddOffsetsToTxn => {
            ask!(aot::AddOffsetsToTxnRequest { transactional_id: name(), group_id: "g".into(), ..Default::default() })
        }
        ApiKey::TxnOffsetCommit => {
            let partitions = vec![toc::TxnOffsetCommitRequestPartition::default()];
            let topic = toc::TxnOffsetCommitRequestTopic { name: name(), topic_id: id, partitions };
            ask!(toc::TxnOffsetCommitRequest { topics: vec![topic], ..Default::default() })
        }
        ApiKey::AddPartitionsToTxn => {
            let topics = vec![apt::AddPartitionsToTxnTopic { name: name(), partitions: vec![0] }];
            if since(4) {
                let transaction = apt::AddPartitionsToTxnTransaction { topics, ..Default::default() };
                return ask!(apt::AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() });
            }
            ask!(apt::AddPartitionsToTxnRequest { v3_and_below_topics: topics, ..Default::default() })
        }
        ApiKey::EndTxn => ask!(et::EndTxnRequest { transactional_id: name(), ..Default::default() }),
        ApiKey::DescribeProducers => {
            let topics = vec![dp::TopicRequest { name: name(), partition_indexes: vec![0] }];
            ask!(dp::DescribeProducersRequest { topics })
        }
        ApiKey::DescribeTransactions => ask!(dtx::DescribeTransactionsRequest { transactional_ids: vec![name()] }),
        ApiKey::ListTransactions => ask!(ltx::ListTransactionsRequest::default()),
        ApiKey::WriteTxnMarkers => {
            let topics = vec![wtm::WritableTxnMarkerTopic { name: name(), partition_indexes: vec![0] }];
            let marker = wtm::WritableTxnMarker { topics, ..Default::default() };
            ask!(wtm::WriteTxnMarkersRequest { markers: vec![marker] })
        }
        ApiKey::DescribeAcls => ask!(dea::DescribeAclsRequest {
            resource_type_filter: 2,
            resource_name_filter: Some(name()),
            operation: 1,
            permission_type: 1,
            ..Default::default()
        }),
        ApiKey::CreateAcls => {
            let creation = ca::AclCreation {
                resource_type: 2,
                resource_name: name(),
                principal: "User:eve".into(),
                host: "*".into(),
                operation: 3,
                permission_type: 3,
                ..Default::default()
            };
            ask!(ca::CreateAclsRequest { creations: vec![creation] })
        }
        ApiKey::DeleteAcls => {
            let filter = da::DeleteAclsFilter {
                resource_type_filter: 2,
                resource_name_filter: Some(name()),
                operation: 1,
                permission_type: 1,
                ..Default::default()
            };
            ask!(da::DeleteAclsRequest { filters: vec![filter] })
        }
        ApiKey::CreateDelegationToken if since(3) => ask!(cdt::CreateDelegationTokenRequest {
            owner_principal_type: Some("User".into()),
            owner_principal_name: Some(name()),
            ..Default::default()
        }),
        ApiKey::CreateDelegationToken => ask!(cdt::CreateDelegationTokenRequest::default()),
        ApiKey::RenewDelegationToken => ask!(rdt::RenewDelegationTokenRequest::default()),
        ApiKey::ExpireDelegationToken => ask!(edt::ExpireDelegationTokenRequest::default()),
        ApiKey::DescribeDelegationToken => ask!(ddt::DescribeDelegationTokenRequest::default()),
        ApiKey::DescribeConfigs => {
            let resource =
                dc::DescribeConfigsResource { resource_type: 2, resource_name: name(), configuration_keys: None };
            ask!(dc::DescribeConfigsRequest { resources: vec![resource], ..Default::default() })
        }
        ApiKey::IncrementalAlterConfigs => {
            let resource = iac::AlterConfigsResource { resource_type: 2, resource_name: name(), ..Default::default() };
            ask!(iac::IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false })
        }
        ApiKey::ListConfigResources => ask!(lcr::ListConfigResourcesRequest::default()),
        ApiKey::CreatePartitions => {
            let topic = cp::CreatePartitionsTopic { name: name(), count: 2, ..Default::default() };
            ask!(cp::CreatePartitionsRequest { topics: vec![topic], ..Default::default() })
        }
        ApiKey::DescribeCluster => {
            ask!(dcl::DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() })
        }
        ApiKey::DescribeTopicPartitions => {
            let topics = vec![dtp::TopicRequest { name: name() }];
            ask!(dtp::DescribeTopicPartitionsRequest { topics, response_partition_limit: 10, ..Default::default() })
        }
        ApiKey::FindCoordinator if since(4) => {
            ask!(fc::FindCoordinatorRequest { coordinator_keys: vec![name()], ..Default::default() })
        }
        ApiKey::FindCoordinator => ask!(fc::FindCoordinatorRequest { key: name(), ..Default::default() }),
        ApiKey::OffsetCommit => {
            let partitions = vec![oc::OffsetCommitRequestPartition::default()];
            let topic = oc::OffsetCommitRequestTopic { name: name(), topic_id: id, partitions };
            ask!(oc::OffsetCommitRequest { group_id: "group".into(), topics: vec![topic], ..Default::default() })
        }
        ApiKey::OffsetFetch if since(8) => {
            let group = of::OffsetFetchRequestGroup { group_id: name(), topics: None, ..Default::default() };
            ask!(of::OffsetFetchRequest { groups: vec![group], ..Default::default() })
        }
        ApiKey::OffsetFetch => {
            let topic = of::OffsetFetchRequestTopic { name: name(), partition_indexes: vec![0] };
            ask!(of::OffsetFetchRequest { group_id: name(), topics: Some(vec![topic]), ..Default::default() })
        }
        ApiKey::OffsetDelete => ask!(od::OffsetDeleteRequest { group_id: name(), ..Default::default() }),
        ApiKey::JoinGroup => ask!(jg::JoinGroupRequest { group_id: name(), ..Default::default() }),
        ApiKey::SyncGroup => {
            let (protocol_type, protocol_name) = (Some("consumer".into()), Some("range".into()));
            ask!(sg::SyncGroupRequest { group_id: name(), protocol_type, protocol_name, ..Default::default() })
        }
        ApiKey::Heartbeat => ask!(hb::HeartbeatRequest { group_id: name(), ..Default::default() }),
        ApiKey::LeaveGroup => ask!(lg::LeaveGroupRequest { group_id: name(), ..Default::default() }),
        ApiKey::DescribeGroups => {
            ask!(deg::DescribeGroupsRequest { groups: vec![name()], include_authorized_operations: since(3) })
        }
        ApiKey::ConsumerGroupHeartbeat => {
            ask!(cgh::ConsumerGroupHeartbeatRequest { group_id: name(), ..Default::default() })
        }
        ApiKey::ConsumerGroupDescribe => {
            ask!(cgd::ConsumerGroupDescribeRequest { group_ids: vec![name()], ..Default::default() })
        }
        ApiKey::StreamsGroupHeartbeat => {
            ask!(stgh::StreamsGroupHeartbeatRequest { group_id: name(), ..Default::default() })
        }
        ApiKey::StreamsGroupDescribe => {
            ask!(stgd::StreamsGroupDescribeRequest { group_ids: vec![name()], ..Default::default() })
        }
        ApiKey::StreamsGroupTopologyDescriptionUpdate => {
            ask!(stgu::StreamsGroupTopologyDescriptionUpdateRequest { group_id: name(), ..Default::default() })
        }
        ApiKey::ListGroups => ask!(lig::ListGroupsRequest::default()),
        ApiKey::DeleteGroups => ask!(dg::DeleteGroupsRequest { groups_names: vec![name()] }),
        ApiKey::AlterConfigs => {
            let resource = ac::AlterConfigsResource { resource_type: 2, resource_name: name(), ..Default::default() };
            ask!(ac::AlterConfigsRequest { resources: vec![resource], validate_only: false })
        }
        ApiKey::AlterReplicaLogDirs => {
            let topic = ald::AlterReplicaLogDirTopic { name: name(), partitions: vec![0] };
            let dir = ald::AlterReplicaLogDir { path: "/elsewhere".into(), topics: vec![topic] };
            ask!(ald::AlterReplicaLogDirsRequest { dirs: vec![dir] })
        }
        ApiKey::DescribeLogDirs => ask!(dld::DescribeLogDirsRequest { topics: None }),
        ApiKey::ElectLeaders => {
            let topic = el::TopicPartitions { topic: name(), partitions: vec![0] };
            ask!(el::ElectLeadersRequest { topic_partitions: Some(vec![topic]), ..Default::default() })
        }
        ApiKey::AlterPartitionReassignments => {
            let partitions = vec![apr::ReassignablePartition::default()];
            let topics = vec![apr::ReassignableTopic { name: name(), partitions }];
            ask!(apr::AlterPartitionReassignmentsRequest { topics, ..Default::default() })
        }
        ApiKey::ListPartitionReassignments => ask!(lpr::ListPartitionReassignmentsRequest::default()),
        ApiKey::AlterClientQuotas => {
            let part = acq::RequestEntityData { entity_type: "user".into(), entity_name: Some(name()) };
            let entry = acq::RequestEntryData { entity: vec![part], ops: Vec::new() };
            ask!(acq::AlterClientQuotasRequest { entries: vec![entry], validate_only: false })
        }
        ApiKey::DescribeClientQuotas => ask!(dcq::DescribeClientQuotasRequest::default()),
        ApiKey::DescribeUserScramCredentials => {
            ask!(dus::DescribeUserScramCredentialsRequest { users: Some(vec![dus::UserName { name: name() }]) })
        }
        ApiKey::AlterUserScramCredentials => {
            let deletions = vec![aus::ScramCredentialDeletion { name: name(), mechanism: 1 }];
            ask!(aus::AlterUserScramCredentialsRequest { deletions, ..Default::default() })
        }
        ApiKey::GetTelemetrySubscriptions => {
            ask!(ottla_messages::get_telemetry_subscriptions::GetTelemetrySubscriptionsRequest::default())
        }
        ApiKey::PushTelemetry => ask!(ottla_messages::push_telemetry::PushTelemetryRequest::default()),
        ApiKey::SaslHandshake => ask!(sh::SaslHandshakeRequest::default()),
        ApiKey::SaslAuthenticate => ask!(sa::SaslAuthenticateRequest::default()),
        ApiKey::DescribeQuorum => ask!(dq::DescribeQuorumRequest::default()),
        ApiKey::UpdateFeatures => ask!(uf::UpdateFeaturesRequest::default()),
        ApiKey::UnregisterBroker => ask!(ub::UnregisterBrokerRequest { broker_id: 1 }),
        ApiKey::UnregisterController => ask!(uc::UnregisterControllerRequest { controller_id: 1 }),
        ApiKey::AddRaftVoter => ask!(arv::AddRaftVoterRequest::default()),
        ApiKey::RemoveRaftVoter => ask!(rrv::RemoveRaftVoterRequest::default()),
        ApiKey::UpdateRaftVoter => ask!(urv::UpdateRaftVoterRequest::default()),
        ApiKey::AlterPartition => ask!(ap::AlterPartitionRequest::default()),
        ApiKey::AssignReplicasToDirs => ask!(ard::AssignReplicasToDirsRequest::default()),
        ApiKey::Vote => ask!(v::VoteRequest::default()),
        ApiKey::BrokerRegistration => ask!(br::BrokerRegistrationRequest::default()),
        ApiKey::BrokerHeartbeat => ask!(bh::BrokerHeartbeatRequest::default()),
        ApiKey::AllocateProducerIds => ask!(api::AllocateProducerIdsRequest::default()),
        ApiKey::ControllerRegistration => ask!(cr::ControllerRegistrationRequest::default()),
        ApiKey::BeginQuorumEpoch => ask!(bq::BeginQuorumEpochRequest::default()),
        ApiKey::EndQuorumEpoch => ask!(eq::EndQuorumEpochRequest::default()),
        ApiKey::Envelope => ask!(en::EnvelopeRequest::default()),
        ApiKey::FetchSnapshot => ask!(fs::FetchSnapshotRequest::default()),
        other => panic!("{other} has a row and no case here: say what it answers to somebody without rights"),
    }
}
