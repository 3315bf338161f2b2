//! StreamsGroupTopologyDescriptionUpdate (KIP-1331). Kafka stores descriptions through a Java plugin. The answer is that
//! of a broker without one.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest as Request, StreamsGroupTopologyDescriptionUpdateResponse as Response,
};
use ottla_metadata::acl::Resource;
use ottla_wire::ErrorCode;

/// Refuses the description.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Call<'a, Request<'a>>) -> Response<'a> {
    let (code, message) = if !super::is_served(cx) {
        (ErrorCode::UNSUPPORTED_VERSION, None)
    } else if call.may(cx, Resource::Group(&call.request.group_id)) {
        (
            ErrorCode::UNSUPPORTED_VERSION,
            Some("The broker has no streams group topology description plugin configured.".into()),
        )
    } else {
        (ErrorCode::GROUP_AUTHORIZATION_FAILED, None)
    };
    Response { error_code: code.code(), error_message: message, ..Response::default() }
}
