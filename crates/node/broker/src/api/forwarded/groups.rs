//! Applies the denials of a client's groups before its request is forwarded. A controller of Apache Kafka knows no groups.

use crate::api::audit;
use crate::api::call::Work;
use crate::api::row::Row;
use ottla_auth::audit::Object;
use ottla_messages::api::ApiKey;
use ottla_metadata::acl::Resource;

/// Returns whether an ACL denies a part of the request to a group of the client, which itself would have the right.
pub(in crate::api) fn is_denied(work: &Work, row: &Row) -> bool {
    let peer = &work.peer;
    let denies = |resources: &[Resource<'_>]| peer.cx.access.is_denied_by_group(peer, row.operation, resources);
    // The forwarded APIs that change nothing all concern the cluster.
    let Some(audited) = row.audited else { return denies(&[Resource::Cluster]) };
    let principal = peer.identity.principal.as_str();
    audit::objects(work, audited).iter().any(|object| denies(&resources(row.key, object, principal)))
}

/// Returns the resources on one of which the change of an object needs the operation of its API.
fn resources<'o>(api: ApiKey, Object { kind, name }: &'o Object, principal: &str) -> Vec<Resource<'o>> {
    match (api, kind.as_str()) {
        (ApiKey::CreateTopics | ApiKey::DeleteTopics, _) => vec![Resource::Topic(name), Resource::Cluster],
        (ApiKey::CreatePartitions | ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs, "topic") => {
            vec![Resource::Topic(name)]
        }
        (ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs, "group") => vec![Resource::Group(name)],
        (ApiKey::CreateDelegationToken, _) if name != principal => vec![Resource::User(name)],
        (ApiKey::CreateDelegationToken | ApiKey::RenewDelegationToken | ApiKey::ExpireDelegationToken, _) => Vec::new(),
        _ => vec![Resource::Cluster],
    }
}
