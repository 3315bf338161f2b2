//! APIs of the metadata quorum, for its replicas and for clients.

pub(crate) mod add_raft_voter;
pub(crate) mod allocate_producer_ids;
pub(crate) mod alter_partition;
pub(crate) mod assign_replicas_to_dirs;
pub(crate) mod begin_quorum_epoch;
pub(crate) mod broker_heartbeat;
pub(crate) mod broker_registration;
pub(crate) mod controller_registration;
pub(crate) mod describe_quorum;
pub(crate) mod end_quorum_epoch;
pub(crate) mod envelope;
pub(crate) mod fetch;
pub(crate) mod fetch_snapshot;
pub(crate) mod remove_raft_voter;
pub(crate) mod update_raft_voter;
pub(crate) mod vote;

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::session::Stage;
use crate::cluster::peers::{Reply, Request};
use crate::partitions::region::Region;
use bytes::Bytes;
use ottla_metadata::acl::Resource;
use ottla_metadata::features::SupportedLevels;
use ottla_metadata::image::NodeEndpoint;
use ottla_wire::{ErrorCode, Records};

/// Passes another replica's request to the local quorum. As in Kafka, a wrong cluster id is rejected and a missing one
/// is accepted.
async fn ask<R>(
    cx: &RequestContext,
    call: &Call<'_, R>,
    cluster_id: Option<&str>,
    request: Result<Request, ErrorCode>,
) -> Result<Reply, ErrorCode> {
    if !call.may(cx, Resource::Cluster) {
        return Err(cx.access.cluster_denial());
    }
    let own = cx.cluster.control.cluster_id();
    let quorum = cx.cluster.control.quorum().ok_or(ErrorCode::BROKER_NOT_AVAILABLE)?;
    if let Some(foreign) = cluster_id.filter(|id| *id != own) {
        if call.peer.is_first_warning() {
            tracing::warn!(
                peer = %call.peer.address, cluster = %foreign, %own,
                "a replica of another cluster's quorum was refused: look at its controller.quorum.voters"
            );
        }
        return Err(ErrorCode::INCONSISTENT_CLUSTER_ID);
    }
    call.set_stage(Stage::Settled);
    quorum.request(request?).await.map_err(|_| ErrorCode::BROKER_NOT_AVAILABLE)
}

/// Puts bytes into a response without borrowing them.
fn lend<R>(call: &Call<'_, R>, bytes: Bytes) -> Records<'static> {
    if bytes.is_empty() {
        return Records::Bytes(&[]);
    }
    let mut regions = call.regions.lock();
    let id = u32::try_from(regions.len()).expect("an answer has few regions");
    let length = u32::try_from(bytes.len()).expect("the quorum bounds what it reads");
    regions.push(Region::Bytes(bytes.into()));
    Records::Elsewhere { id, length }
}

/// Builds the endpoint of a registering node for one listener.
fn endpoint(listener: &str, host: &str, port: u16, security_protocol: i16) -> NodeEndpoint {
    NodeEndpoint { listener: listener.to_owned(), host: host.to_owned(), port, security_protocol }
}

/// Builds the supported levels of one feature of a registering node.
fn levels(name: &str, min: i16, max: i16) -> (String, SupportedLevels) {
    (name.to_owned(), SupportedLevels { min, max })
}
