//! Fetch of the metadata log by a replica, which listeners of the controller serve (KIP-595).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::peers::{Request, fetch};
use ottla_messages::fetch::{self as messages, FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData};
use ottla_wire::ErrorCode;

/// Passes the request to the local quorum and returns its response.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Call<'a, FetchRequest<'a>>) -> FetchResponse<'a> {
    let request = fetch::asked(&call.request, call.version);
    if let Ok(Request::Fetch { replica, .. }) = &request {
        cx.cluster.control.has_fetched(replica.id);
    }
    match super::ask(cx, &call, call.request.cluster_id.as_deref(), request).await {
        Ok(reply) => {
            let bytes = super::lend(&call, reply.bytes);
            fetch::answer(&reply.answer, bytes, &call.peer.listener, call.version)
        }
        Err(code) => refused(&call, code),
    }
}

/// Before topics had ids, each partition of the response carries the error too, because the oldest versions have no other place.
fn refused<'a>(call: &Call<'a, FetchRequest<'a>>, code: ErrorCode) -> FetchResponse<'a> {
    let mut response = FetchResponse { error_code: code.code(), ..FetchResponse::default() };
    if call.version.can(messages::TOPIC_IDS) {
        return response;
    }
    response.responses = (call.request.topics.iter())
        .map(|topic| FetchableTopicResponse {
            topic: topic.topic.clone(),
            partitions: (topic.partitions.iter())
                .map(|asked| PartitionData {
                    partition_index: asked.partition,
                    error_code: code.code(),
                    high_watermark: -1,
                    ..PartitionData::default()
                })
                .collect(),
            ..FetchableTopicResponse::default()
        })
        .collect();
    response
}
