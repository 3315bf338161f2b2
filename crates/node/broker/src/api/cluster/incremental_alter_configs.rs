//! IncrementalAlterConfigs: sets, deletes, appends to or subtracts from settings of topics, groups and brokers
//! (KIP-339, KIP-848). Responds once this broker has applied the changes.

use super::broker_loggers;
use super::config_changes::{Outcomes, check_own, check_right, check_setting_rights, submit, told};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterConfigsResourceResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};
use ottla_metadata::ConfigResource;
use ottla_metadata::controller::{ConfigChange, ConfigOperation, Refusal};
use ottla_metadata::mirror::SEALED;
use ottla_wire::ErrorCode;

/// Returns one result per resource, in the order of the request.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, IncrementalAlterConfigsRequest<'a>>,
) -> IncrementalAlterConfigsResponse<'a> {
    let asked = &call.request.resources;
    let (mut changes, mut outcomes) = (Vec::new(), Outcomes::new());
    for resource in asked {
        let key = key(resource);
        // A leader that reports its markers acts as a broker, and needs no right on the topic.
        let is_report = matches!(&resource.configs[..], [only] if only.name == SEALED);
        let allowed =
            if is_report && key.kind == ConfigResource::TOPIC { Ok(()) } else { check_right(cx, &call, &key) };
        if key.kind == ConfigResource::LOGGER {
            let is_repeated = asked.iter().filter(|other| self::key(other) == key).count() > 1;
            let repeated = || Refusal::new(ErrorCode::INVALID_REQUEST, "Each resource must appear at most once.");
            let altered =
                if is_repeated { Err(repeated()) } else { allowed.and_then(|()| alter_loggers(cx, &call, resource)) };
            outcomes.insert(key, altered);
            continue;
        }
        match allowed.and_then(|()| change(cx, &call, resource)) {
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
    IncrementalAlterConfigsResponse { responses: responses.collect(), ..IncrementalAlterConfigsResponse::default() }
}

fn key(resource: &AlterConfigsResource<'_>) -> ConfigResource {
    ConfigResource { kind: resource.resource_type, name: resource.resource_name.as_ref().into() }
}

/// Changes log levels locally, without the controller.
fn alter_loggers(
    cx: &RequestContext,
    call: &Call<'_, IncrementalAlterConfigsRequest<'_>>,
    resource: &AlterConfigsResource<'_>,
) -> Result<(), Refusal> {
    let changes: Vec<_> = resource
        .configs
        .iter()
        .map(|config| (&*config.name, config.config_operation, config.value.as_deref()))
        .collect();
    broker_loggers::alter(cx, &resource.resource_name, &changes, call.request.validate_only)
}

fn change(
    cx: &RequestContext,
    call: &Call<'_, IncrementalAlterConfigsRequest<'_>>,
    resource: &AlterConfigsResource<'_>,
) -> Result<ConfigChange, Refusal> {
    let operations = resource.configs.iter().map(|config| {
        let value = config.value.clone().map(Into::into);
        let unknown =
            || Refusal::new(ErrorCode::INVALID_REQUEST, format!("Unknown operations type {}", config.config_operation));
        let operation = ConfigOperation::of_number(config.config_operation).ok_or_else(unknown)?;
        Ok((config.name.clone().into_owned(), operation, value))
    });
    let operations = operations.collect::<Result<Vec<_>, Refusal>>()?;
    let change = ConfigChange { resource: key(resource), replaces: false, operations };
    check_setting_rights(cx, call, &change)?;
    check_own(cx, call.peer.kind, &change)?;
    Ok(change)
}
