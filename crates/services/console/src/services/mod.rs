//! The servers beside the brokers: Connect's workers and the schema registry. Only settings name their addresses.

pub(crate) mod connect;
mod own_command;
pub(crate) mod registry;
mod service;

pub(crate) use service::{Call, Kind, Service, ServiceError};
pub use service::{Neighbour, Presence};

use std::collections::BTreeMap;

/// The servers of one cluster. None for one that is not configured.
pub(crate) struct Services {
    pub(crate) connect: Option<Service>,
    pub(crate) registry: Option<Service>,
    /// The settings of the client that fetches the schemas of records from that registry.
    pub(crate) decoding: Option<BTreeMap<String, String>>,
    /// The backup of the broker in this process.
    pub(crate) backup: std::sync::OnceLock<ottla_backup::settings::BackupConfig>,
}

impl Services {
    /// Returns whether a setting belongs to one of the servers.
    pub(crate) fn has_setting(name: &str) -> bool {
        [connect::KIND, registry::KIND].iter().any(|kind| name.starts_with(kind.prefix))
    }

    /// Reads the settings of a cluster, and connects to nothing.
    pub(crate) fn new(settings: &BTreeMap<String, String>) -> Result<Services, String> {
        let registry = Service::new(&registry::KIND, settings)?;
        let decoding = registry.as_ref().map(|_| serializer_settings(settings));
        Ok(Services {
            connect: Service::new(&connect::KIND, settings)?,
            registry,
            decoding,
            backup: std::sync::OnceLock::new(),
        })
    }
}

/// Returns the settings of the registry under the names that Confluent's serializers have for them.
fn serializer_settings(settings: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut own = BTreeMap::from([("max.retries".to_owned(), "0".to_owned())]);
    for (name, value) in settings.iter().filter(|(_, value)| !value.is_empty()) {
        own.extend(
            name.strip_prefix(registry::KIND.prefix).map(|name| (format!("schema.registry.{name}"), value.clone())),
        );
    }
    own
}
