//! The APIs whose requests change something other than records and the state of their own client.

use super::change::Audited;
use super::{access, cluster, groups, settings, topics};
use ottla_auth::audit::Activity;
use ottla_messages::api::{Api, ApiKey, Request};

/// Each request of the API is a change.
const ALL: bool = true;
/// Only a few of its requests are.
const FEW: bool = false;

/// Declares an API in each line. Its function has the name of the request's module in `ottla_messages`.
macro_rules! apis {
    ($($share:ident $activity:ident $file:ident::$api:ident($request:ident);)*) => {
        /// Returns how an API is audited, or None if it changes nothing.
        pub(crate) const fn of(key: ApiKey) -> Option<Audited> {
            match key {
                $(<<ottla_messages::$api::$request as Request>::Api as Api>::KEY => Some(Audited {
                    activity: Activity::$activity,
                    is_whole: $share,
                    describe: |exchange, mut request, response| {
                        use ottla_messages::$api::$request;
                        let version = exchange.head.version;
                        let request = $request::decode(&mut request, version).ok()?;
                        let response = response.map(|mut body| <$request as Request>::Api::decode(&mut body, version));
                        Some($file::$api(exchange, &request, &response.transpose().ok()?.unwrap_or_default()))
                    },
                }),)*
                _ => None,
            }
        }
    };
}

apis! {
    ALL Create topics::create_topics(CreateTopicsRequest);
    ALL Delete topics::delete_topics(DeleteTopicsRequest);
    ALL Update topics::create_partitions(CreatePartitionsRequest);
    ALL Delete topics::delete_records(DeleteRecordsRequest);
    ALL Update topics::elect_leaders(ElectLeadersRequest);
    ALL Update topics::alter_partition_reassignments(AlterPartitionReassignmentsRequest);
    ALL Update topics::alter_replica_log_dirs(AlterReplicaLogDirsRequest);
    FEW Update topics::write_txn_markers(WriteTxnMarkersRequest);
    ALL Update settings::alter_configs(AlterConfigsRequest);
    ALL Update settings::incremental_alter_configs(IncrementalAlterConfigsRequest);
    ALL Delete groups::delete_groups(DeleteGroupsRequest);
    FEW Update groups::offset_commit(OffsetCommitRequest);
    FEW Update groups::leave_group(LeaveGroupRequest);
    ALL Delete groups::offset_delete(OffsetDeleteRequest);
    ALL Update groups::alter_share_group_offsets(AlterShareGroupOffsetsRequest);
    ALL Delete groups::delete_share_group_offsets(DeleteShareGroupOffsetsRequest);
    ALL Update cluster::update_features(UpdateFeaturesRequest);
    ALL Delete cluster::unregister_broker(UnregisterBrokerRequest);
    ALL Delete cluster::unregister_controller(UnregisterControllerRequest);
    ALL Create cluster::add_raft_voter(AddRaftVoterRequest);
    ALL Delete cluster::remove_raft_voter(RemoveRaftVoterRequest);
    ALL Create access::create_acls(CreateAclsRequest);
    ALL Delete access::delete_acls(DeleteAclsRequest);
    ALL Update access::alter_client_quotas(AlterClientQuotasRequest);
    ALL Update access::alter_user_scram_credentials(AlterUserScramCredentialsRequest);
    ALL Create access::create_delegation_token(CreateDelegationTokenRequest);
    ALL Update access::renew_delegation_token(RenewDelegationTokenRequest);
    ALL Delete access::expire_delegation_token(ExpireDelegationTokenRequest);
}
