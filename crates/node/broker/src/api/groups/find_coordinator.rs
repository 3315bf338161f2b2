//! FindCoordinator: which broker leads the partition that a group, a transactional id or a share partition
//! belongs to; several at once since KIP-699.

use crate::api::call::Call;
use crate::api::cluster::nodes;
use crate::api::context::RequestContext;
use crate::api::context::share_states::ShareKey;
use crate::coordinators::partition_of;
use ottla_messages::find_coordinator::{self, Coordinator, FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::internal::{InternalTopic, OFFSETS, SHARES, TRANSACTIONS};
use ottla_wire::ErrorCode;
use ottla_wire::ids::PartitionIndex;
use std::borrow::Cow;

/// Kafka's coordinator key types.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;
/// Stands for a broker that is not known.
const NOBODY: (i32, &str, i32) = (-1, "", -1);

type Asking<'a> = Call<'a, FindCoordinatorRequest<'a>>;

/// A broker's id, host and port.
type Place = (i32, String, i32);

/// Returns one result per key.
pub(crate) async fn handle<'a>(cx: &RequestContext, mut call: Asking<'a>) -> FindCoordinatorResponse<'a> {
    if call.version.can(find_coordinator::BATCHED) {
        let keys = std::mem::take(&mut call.request.coordinator_keys);
        let mut coordinators = Vec::with_capacity(keys.len());
        for key in keys {
            let found = find(cx, &call, &key).await;
            // Kafka sends no text with a refused key of a share partition.
            let is_bare = call.request.key_type == SHARE && found == Err(ErrorCode::INVALID_REQUEST);
            let shown = shown(key, found);
            coordinators.push(if is_bare { Coordinator { error_message: Some("".into()), ..shown } } else { shown });
        }
        return FindCoordinatorResponse { coordinators, ..FindCoordinatorResponse::default() };
    }
    let key = std::mem::take(&mut call.request.key);
    let found = find(cx, &call, &key).await;
    let code = found.as_ref().err().copied().unwrap_or(ErrorCode::NONE);
    let Coordinator { node_id, host, port, .. } = shown(key, found);
    FindCoordinatorResponse {
        error_code: code.code(),
        error_message: Some(if code == ErrorCode::NONE { "NONE".into() } else { code.text().into() }),
        node_id,
        host,
        port,
        ..FindCoordinatorResponse::default()
    }
}

async fn find(cx: &RequestContext, call: &Asking<'_>, key: &str) -> Result<Place, ErrorCode> {
    match call.request.key_type {
        GROUP if !call.may(cx, Resource::Group(key)) => Err(ErrorCode::GROUP_AUTHORIZATION_FAILED),
        GROUP => leader(cx, call, &OFFSETS, key).await,
        TRANSACTION if !call.may(cx, Resource::TransactionalId(key)) => {
            Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
        }
        TRANSACTION => leader(cx, call, &TRANSACTIONS, key).await,
        SHARE if !call.version.can(find_coordinator::SHARE_GROUPS) => Err(ErrorCode::INVALID_REQUEST),
        SHARE if !cx.access.allows(call.peer, Operation::ClusterAction, Resource::Cluster) => {
            Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED)
        }
        SHARE => {
            let key = ShareKey::parse(key).ok_or(ErrorCode::INVALID_REQUEST)?;
            leader(cx, call, &SHARES, &key.to_string()).await
        }
        _ => Err(ErrorCode::INVALID_REQUEST),
    }
}

/// Returns the leader of the partition of `topic` that `key` belongs to. The topic is created if it does not exist.
async fn leader(
    cx: &RequestContext,
    call: &Asking<'_>,
    topic: &'static InternalTopic,
    key: &str,
) -> Result<Place, ErrorCode> {
    cx.cluster.make_internal_topic(topic).await;
    let image = cx.cluster.image();
    let partition = partition_of(&image, topic, key).and_then(|at| image.partition(topic.name, PartitionIndex(at)));
    let leader = partition.and_then(|partition| image.broker(partition.leader)).filter(|broker| !broker.fenced);
    let address = leader.and_then(|broker| Some((broker.id.0, nodes::address(cx, call.peer, broker)?)));
    let (id, address) = address.ok_or(ErrorCode::COORDINATOR_NOT_AVAILABLE)?;
    Ok((id, address.host, i32::from(address.port)))
}

fn shown(key: Cow<'_, str>, found: Result<Place, ErrorCode>) -> Coordinator<'_> {
    let code = found.as_ref().err().copied().unwrap_or(ErrorCode::NONE);
    let (node_id, host, port) = found.unwrap_or_else(|_| (NOBODY.0, NOBODY.1.to_owned(), NOBODY.2));
    Coordinator {
        key,
        node_id,
        host: host.into(),
        port,
        error_code: code.code(),
        error_message: (code != ErrorCode::NONE).then(|| code.text().into()).or(Some("".into())),
    }
}
