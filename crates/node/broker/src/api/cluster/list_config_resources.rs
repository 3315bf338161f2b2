//! ListConfigResources: resources that have or can have settings (KIP-1142). Groups are listed only if they have their
//! own settings.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::list_config_resources::{
    self, ConfigResource as Shown, ListConfigResourcesRequest, ListConfigResourcesResponse,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::{ConfigResource, Image};
use ottla_wire::ErrorCode;

/// Supported resource types. Version 0 supports only client metrics.
const KINDS: [i8; 5] = [
    ConfigResource::GROUP,
    ConfigResource::CLIENT_METRICS,
    ConfigResource::LOGGER,
    ConfigResource::BROKER,
    ConfigResource::TOPIC,
];

/// Returns the resource names of each type.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ListConfigResourcesRequest>,
) -> ListConfigResourcesResponse<'a> {
    let refused = |code: ErrorCode| ListConfigResourcesResponse {
        error_code: code.code(),
        ..ListConfigResourcesResponse::default()
    };
    if !call.may(cx, Resource::Cluster) {
        return refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let known: &[i8] = if call.version.can(list_config_resources::RESOURCE_TYPES) {
        &KINDS
    } else {
        &[ConfigResource::CLIENT_METRICS]
    };
    let asked = &call.request.resource_types;
    if !asked.iter().all(|kind| known.contains(kind)) {
        return refused(ErrorCode::UNSUPPORTED_VERSION);
    }
    let image = cx.cluster.image();
    let kinds = known.iter().filter(|kind| asked.is_empty() || asked.contains(kind));
    let config_resources = kinds.flat_map(|kind| {
        let shown = |name: String| Shown { resource_name: name.into(), resource_type: *kind };
        names(&image, *kind).into_iter().map(shown)
    });
    ListConfigResourcesResponse {
        config_resources: config_resources.collect(),
        ..ListConfigResourcesResponse::default()
    }
}

fn names(image: &Image, kind: i8) -> Vec<String> {
    match kind {
        ConfigResource::TOPIC => image.topics().map(|topic| topic.name.to_string()).collect(),
        ConfigResource::BROKER | ConfigResource::LOGGER => {
            image.brokers().map(|broker| broker.id.to_string()).collect()
        }
        _ => image.configs_of_kind(kind).map(|(resource, _)| resource.name.to_string()).collect(),
    }
}
