//! The schema registry as tools call it: from a plain thread, with settings that stand among others.

use super::inherited::OF_REGISTRY;
use crate::connection::Properties;
use crate::failure::{Failure, While};
use ottla_host::Host;
use ottla_host::real::Runtime;
use ottla_schema::client::{ROWS, RegistryClient};

/// The setting that names a registry.
pub(crate) const URL: &str = "schema.registry.url";
/// Where the quick start and Confluent's scripts have the registry.
pub(crate) const LOCAL_URL: &str = "http://localhost:8081";

/// A client with the runtime on which its calls run.
pub(crate) struct Registry {
    pub(crate) client: RegistryClient,
    pub(crate) host: Host,
    pub(crate) runtime: Runtime,
}

impl Registry {
    /// Checks the settings. It connects only when it is used.
    pub(crate) fn new(settings: &Properties) -> Result<Registry, Failure> {
        let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
        Ok(Registry {
            client: RegistryClient::new(&OF_REGISTRY.resolved(settings)).map_err(Failure::of)?,
            host: runtime.host(),
            runtime,
        })
    }

    /// Takes the registry's settings out of the properties of a formatter or line reader.
    /// Unless they name a registry, the settings of the Kafka client do, so that a login reaches only its own registry.
    pub(crate) fn take(properties: &mut Properties, of_client: &Properties) -> Result<Registry, Failure> {
        let is_other = properties.get(URL).is_some_and(|url| of_client.get(URL) != Some(url));
        let mut settings = if is_other { Properties::new() } else { of_client.clone() };
        settings.extend(properties.extract_if(.., |name, _| is_setting(name)));
        settings.entry(URL.to_owned()).or_insert_with(|| LOCAL_URL.to_owned());
        Registry::new(&settings)
    }
}

/// Returns whether a setting is meant for the client of a registry.
pub(crate) fn is_setting(name: &str) -> bool {
    name.starts_with("schema.registry.") || ROWS.iter().any(|row| row.name == name)
}
