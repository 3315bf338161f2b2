//! The protocol of a group that exists. A KIP-848 member would make the coordinator convert a classic group.

use super::CONSUMERS;
use crate::cluster::{Cluster, RequestError, Route, Verdict};
use ottla_messages::describe_groups::{DescribeGroupsRequest, DescribeGroupsResponse};

/// Whether classic consumers use the group, or have used it last. A group that only holds offsets has no protocol type, and
/// DescribeGroups treats a KIP-848 group as missing.
///
/// # Errors
/// Only errors that may pass. After any other, the attempt to join returns the reason.
pub(super) async fn is_classic(cluster: &Cluster, group: &str) -> Result<bool, RequestError> {
    let request = DescribeGroupsRequest { groups: vec![group.into()], ..DescribeGroupsRequest::default() };
    let judge = |response: DescribeGroupsResponse<'_>, _| match response.groups.first() {
        Some(found) => Verdict::of(found.error_code, None, || found.protocol_type == CONSUMERS),
        None => Verdict::Done(false),
    };
    let found = cluster.ask(&Route::Group(group.to_owned()), &request, cluster.deadline(), judge).await;
    found.or_else(|error| if error.may_pass() { Err(error) } else { Ok(false) })
}
