//! FetchSnapshot: a replica that lacks the beginning of the metadata log gets a snapshot (KIP-630).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::peers::fetch_snapshot;
use ottla_messages::fetch_snapshot::{FetchSnapshotRequest, FetchSnapshotResponse};

/// Passes the request to the local quorum and returns its response.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, FetchSnapshotRequest<'a>>,
) -> FetchSnapshotResponse<'a> {
    let request = fetch_snapshot::asked(&call.request);
    match super::ask(cx, &call, call.request.cluster_id.as_deref(), request).await {
        Ok(reply) => {
            let bytes = super::lend(&call, reply.bytes);
            fetch_snapshot::answer(&reply.answer, bytes, &call.peer.listener, call.version)
        }
        Err(code) => FetchSnapshotResponse { error_code: code.code(), ..FetchSnapshotResponse::default() },
    }
}
