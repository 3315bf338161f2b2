//! The schema registry of a stored query's task.

use crate::formats::{RemoteSchemas, SchemaStore};
use ottla_connector::plugin::ApplicationTask;
use ottla_connector::{Done, Fault, host};
use ottla_schema::client::RegistryClient;
use std::sync::Arc;

const REGISTRY_URL: &str = "schema.registry.url";

/// `url` counts only if the worker names no registry.
pub(super) fn task_schemas(task: &ApplicationTask, url: Option<&str>) -> Done<Arc<dyn SchemaStore>> {
    let mut registry = task.registry.clone();
    registry.retain(|name, _| name.starts_with("schema.registry.") || name.contains("auth."));
    if let Some(url) = url {
        registry.entry(REGISTRY_URL.to_owned()).or_insert_with(|| url.to_owned());
    }
    let client = registry.contains_key(REGISTRY_URL).then(|| RegistryClient::new(&registry)).transpose();
    Ok(Arc::new(RemoteSchemas { host: host(), client: client.map_err(Fault::stuck)?.map(Arc::new) }))
}
