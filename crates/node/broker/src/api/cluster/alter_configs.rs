//! AlterConfigs: replaces all settings of a resource, as clients did before KIP-339.

use super::config_changes::{Outcomes, check_own, check_right, check_setting_rights, submit, told};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::alter_configs::{
    AlterConfigsRequest, AlterConfigsResource, AlterConfigsResourceResponse, AlterConfigsResponse,
};
use ottla_metadata::ConfigResource;
use ottla_metadata::controller::{ConfigChange, ConfigOperation, Refusal};
use ottla_wire::ErrorCode;

/// Returns one result per resource, in the order of the request.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, AlterConfigsRequest<'a>>,
) -> AlterConfigsResponse<'a> {
    let asked = &call.request.resources;
    let (mut changes, mut outcomes) = (Vec::new(), Outcomes::new());
    for resource in asked {
        let key = key(resource);
        let allowed = check_right(cx, &call, &key).and_then(|()| change(cx, &call, resource));
        match allowed {
            Ok(change) => changes.push(change),
            Err(refusal) => drop(outcomes.insert(key, Err(refusal))),
        }
    }
    outcomes.extend(submit(cx, changes, call.request.validate_only).await);
    let responses = asked.iter().map(|resource| {
        let (error_code, message) = told(outcomes.get(&key(resource)));
        AlterConfigsResourceResponse {
            error_code,
            error_message: message.map(Into::into),
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.to_string().into(),
        }
    });
    AlterConfigsResponse { responses: responses.collect(), ..AlterConfigsResponse::default() }
}

fn key(resource: &AlterConfigsResource<'_>) -> ConfigResource {
    ConfigResource { kind: resource.resource_type, name: resource.resource_name.as_ref().into() }
}

fn change(
    cx: &RequestContext,
    call: &Call<'_, AlterConfigsRequest<'_>>,
    resource: &AlterConfigsResource<'_>,
) -> Result<ConfigChange, Refusal> {
    let key = key(resource);
    // Log levels are not stored, so there is no set of values to replace.
    if key.kind == ConfigResource::LOGGER {
        return Err(Refusal::new(ErrorCode::INVALID_REQUEST, format!("Unknown resource type {}", key.kind)));
    }
    let operations = resource.configs.iter().map(|config| {
        let value = config.value.as_deref().map(str::to_owned);
        (config.name.to_string(), ConfigOperation::Set, value)
    });
    let change = ConfigChange { resource: key, replaces: true, operations: operations.collect() };
    check_setting_rights(cx, call, &change)?;
    check_own(cx, call.peer.kind, &change)?;
    Ok(change)
}
