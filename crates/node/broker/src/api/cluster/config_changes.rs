//! Code shared by AlterConfigs and IncrementalAlterConfigs: authorization, target broker checks and submission to the
//! controller.

use super::table_rights;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::session::ListenerKind;
use ottla_host::CollectTree;
use ottla_host::setting::Fault;
use ottla_messages::alter_configs::AlterConfigsRequest;
use ottla_messages::api::ApiKey;
use ottla_messages::frame::Head;
use ottla_messages::incremental_alter_configs::IncrementalAlterConfigsRequest;
use ottla_metadata::ConfigResource;
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::controller::{Answer, Command, ConfigChange, ConfigOperation, Refusal};
use ottla_metadata::mirror::{PREFIX, SEALED};
use ottla_metadata::settings::dynamic;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// Outcome by resource.
pub(super) type Outcomes = BTreeMap<ConfigResource, Result<(), Refusal>>;

/// Why a resource is not described: code and text.
pub(super) type Refused = (ErrorCode, Option<String>);

/// Checks the caller's right. A kind of resource that Kafka does not have is left to the controller, which refuses it.
pub(super) fn check_right<R>(
    cx: &RequestContext,
    call: &Call<'_, R>,
    resource: &ConfigResource,
) -> Result<(), Refusal> {
    let (asked, denied) = match resource.kind {
        ConfigResource::TOPIC => (Resource::Topic(&resource.name), ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        ConfigResource::GROUP => (Resource::Group(&resource.name), ErrorCode::GROUP_AUTHORIZATION_FAILED),
        _ => (Resource::Cluster, ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
    };
    if call.may(cx, asked) { Ok(()) } else { Err(denied.into()) }
}

/// Checks the rights that the settings of a change need beside AlterConfigs.
pub(super) fn check_setting_rights<R>(
    cx: &RequestContext,
    call: &Call<'_, R>,
    change: &ConfigChange,
) -> Result<(), Refusal> {
    if change.resource.kind == ConfigResource::TOPIC {
        table_rights::check_change(cx, call, change)?;
    }
    check_mirror_right(cx, call, change)
}

/// Checks the rights for a change to the mirror settings of a topic. A mirror reads with its own login, so the right to alter a
/// topic must not be enough to fill it from the source.
fn check_mirror_right<R>(cx: &RequestContext, call: &Call<'_, R>, change: &ConfigChange) -> Result<(), Refusal> {
    let image = cx.cluster.image();
    let stored = image.configs(&change.resource);
    for (name, operation, value) in change.operations.iter().filter(|(name, ..)| name.starts_with(PREFIX)) {
        let is_kept =
            *operation == ConfigOperation::Set && stored.and_then(|stored| stored.get(name)) == value.as_ref();
        let needed = if name == SEALED { Operation::ClusterAction } else { Operation::AlterConfigs };
        let is_allowed = (is_kept && change.replaces) || cx.access.allows(call.peer, needed, Resource::Cluster);
        if !is_allowed {
            return Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED.into());
        }
    }
    Ok(())
}

/// Checks that a per-node change targets this node, and that the node could run with the result. A broker checks before
/// forwarding, because the controller has neither its configuration file nor its certificates.
pub(super) fn check_own(cx: &RequestContext, kind: ListenerKind, change: &ConfigChange) -> Result<(), Refusal> {
    check_own_id(cx, kind, &change.resource)?;
    let (cluster, own) = (ConfigResource::all_brokers(), ConfigResource::broker(cx.config.node_id));
    let is_cluster = change.resource == cluster && kind == ListenerKind::Broker;
    if !is_cluster && change.resource != own {
        return Ok(());
    }
    let image = cx.cluster.image();
    let stored = |resource| image.configs(resource).map(|configs| &**configs);
    let before = stored(&change.resource).cloned().unwrap_or_default();
    let after = change.applied_to(&before)?;
    let running = |changed| match is_cluster {
        true => cx.partitions.storage.settings_with(Some(changed), stored(&own)),
        false => cx.partitions.storage.settings_with(stored(&cluster), Some(changed)),
    };
    let wrong = |Fault(text)| Refusal::new(ErrorCode::INVALID_REQUEST, text);
    dynamic::check(&dynamic::changed(&before, &after), is_cluster).map_err(wrong)?;
    // Stored settings that cannot be applied may need several changes to be repaired.
    let Ok(present) = running(&before) else { return Ok(()) };
    let wanted = running(&after).map_err(wrong)?;
    dynamic::check_step(&present, &wanted, &cx.host.reserves).map_err(wrong)?;
    let checked = cx.access.tls_listeners().iter().try_for_each(|tls| tls.check_change(&cx.host, &present, &wanted));
    checked.map_err(|error| wrong(Fault(error.to_string())))
}

/// Returns whether a request changes log levels, or settings of brokers. This broker serves it before the controller does.
pub(crate) fn concern_brokers(frame: &[u8]) -> bool {
    let wanted = |kind| kind == ConfigResource::BROKER || kind == ConfigResource::LOGGER;
    let Ok((head, mut body)) = Head::read(frame) else { return false };
    match head.api {
        ApiKey::AlterConfigs => AlterConfigsRequest::decode(&mut body, head.version)
            .is_ok_and(|request| request.resources.iter().any(|one| wanted(one.resource_type))),
        ApiKey::IncrementalAlterConfigs => IncrementalAlterConfigsRequest::decode(&mut body, head.version)
            .is_ok_and(|request| request.resources.iter().any(|one| wanted(one.resource_type))),
        _ => false,
    }
}

fn check_own_id(cx: &RequestContext, kind: ListenerKind, resource: &ConfigResource) -> Result<(), Refusal> {
    let (own, name) = (cx.config.node_id.0, &resource.name);
    if kind == ListenerKind::Controller || resource.kind != ConfigResource::BROKER || name.is_empty() {
        return Ok(());
    }
    let wrong = |text| Err(Refusal::new(ErrorCode::INVALID_REQUEST, text));
    match name.parse::<i32>() {
        Ok(id) if id == own => Ok(()),
        Ok(_) => wrong(format!("Unexpected broker id, expected {own}, but received {name}")),
        Err(_) => wrong(format!("Node id must be an integer, but it is: {name}")),
    }
}

/// Submits the changes to the controller, and waits until this broker has applied them.
pub(super) async fn submit(cx: &RequestContext, changes: Vec<ConfigChange>, validate_only: bool) -> Outcomes {
    if changes.is_empty() {
        return Outcomes::new();
    }
    let resources: Vec<_> = changes.iter().map(|change| change.resource.clone()).collect();
    let command = Command::AlterConfigs { changes, validate_only };
    match cx.cluster.control.submit(&command).await {
        Ok(Answer::Configs(decided)) => decided.into_iter().collect_tree(),
        Ok(_) => Outcomes::new(),
        Err(refusal) => resources.into_iter().map(|resource| (resource, Err(refusal.clone()))).collect_tree(),
    }
}

/// Returns the code and text of an outcome.
pub(super) fn told(outcome: Option<&Result<(), Refusal>>) -> (i16, Option<String>) {
    match outcome {
        Some(Ok(())) => (ErrorCode::NONE.code(), None),
        Some(Err(refusal)) => (refusal.code.code(), refusal.message.clone()),
        None => (ErrorCode::UNKNOWN_SERVER_ERROR.code(), None),
    }
}
