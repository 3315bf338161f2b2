//! Routes from which UIs draw their forms.

use super::call::{Call, error, ok};
use super::connectors::draft;
use crate::catalogue::{PluginInfo, PluginType};
use crate::herd::{Outcome, Refusal};
use ottla_net::http::{Response, StatusCode};
use serde_json::{Value as Json, json};

/// Lists a Java class only if no built-in plugin has its name. `?runtime=java` and `?runtime=builtin` list one side.
pub(super) async fn list(call: &Call) -> Outcome<Response> {
    let runner = &call.herd.runner;
    let has_java = call.query.get("runtime").is_none_or(|runtime| runtime != "builtin");
    if has_java {
        // Without Java, the built-in plugins are still listed. A failure of the JVM is in the log.
        drop(runner.java().list().await);
    }
    let mut plugins = if asks_for_java(call) { Vec::new() } else { runner.catalogue().plugins() };
    let mut of_java: Vec<PluginInfo> = runner.java().classes().iter().map(PluginInfo::of_java).collect();
    of_java.retain(|java| has_java && !plugins.iter().any(|own| own.class == java.class && own.kind == java.kind));
    plugins.extend(of_java);
    plugins.sort_by(|one, other| (one.kind, &one.class).cmp(&(other.kind, &other.class)));
    if call.query.get("connectorsOnly").is_none() || call.query.flag("connectorsOnly") {
        plugins.retain(|plugin| matches!(plugin.kind, PluginType::Sink | PluginType::Source));
    }
    let mut listed: Vec<Json> = plugins.iter().map(|plugin| json!(plugin)).collect();
    if asks_for_java(call) {
        listed.iter_mut().for_each(|plugin| plugin["runtime"] = "java".into());
    }
    ok(&listed)
}

pub(super) async fn definitions(call: &Call) -> Outcome<Response> {
    let runner = &call.herd.runner;
    let definitions = match runner.catalogue().definitions(call.name()).filter(|_| !asks_for_java(call)) {
        Some(built_in) => Some(built_in),
        None => runner.java_definitions(call.name()).await?,
    };
    ok(&definitions.ok_or_else(|| Refusal::NotFound(format!("Unknown plugin {}.", call.name())))?)
}

fn asks_for_java(call: &Call) -> bool {
    call.query.get("runtime").is_some_and(|runtime| runtime == "java")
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
