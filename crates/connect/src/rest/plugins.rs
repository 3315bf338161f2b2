//! Routes from which UIs draw their forms.

use super::call::{Call, error, ok};
use super::connectors::draft;
use crate::catalogue::PluginType;
use crate::herd::{Outcome, Refusal};
use ottla_net::http::{Response, StatusCode};

pub(super) async fn list(call: &Call) -> Outcome<Response> {
    let mut plugins = call.herd.runner.catalogue().plugins();
    if call.query.get("connectorsOnly").is_none() || call.query.flag("connectorsOnly") {
        plugins.retain(|plugin| matches!(plugin.kind, PluginType::Sink | PluginType::Source));
    }
    ok(&plugins)
}

pub(super) async fn definitions(call: &Call) -> Outcome<Response> {
    let definitions = call.herd.runner.catalogue().definitions(call.name());
    ok(&definitions.ok_or_else(|| Refusal::NotFound(format!("Unknown plugin {}.", call.name())))?)
}

pub(super) async fn validate(call: &Call) -> Outcome<Response> {
    let (plugin, draft) = (call.name(), draft(call.body()?)?);
    if let Some(Some(class)) = draft.get("connector.class")
        && !class.trim_end_matches("Connector").ends_with(plugin.trim_end_matches("Connector"))
    {
        return Err(Refusal::Invalid(format!("Included connector type {class} does not match request type {plugin}")));
    }
    // Only on this route, Kafka has the status 500 for a missing or unknown class.
    let infos = call.herd.validate(&draft).await;
    infos.map_or_else(|refusal| Ok(error(StatusCode::INTERNAL_SERVER_ERROR, &refusal.to_string())), |infos| ok(&infos))
}
