//! A broker's configuration from a properties file with overrides.

pub(crate) mod kubernetes;

use crate::failure::{Failure, While};
use crate::properties;
use ottla_host::java::SystemProperties;
use ottla_host::properties::providers::{Providers, Resolved};
use ottla_metadata::settings::{BrokerConfig, broker};
use std::collections::BTreeMap;
use std::path::Path;

/// Begin the settings of the servers that run in a broker's process.
pub(crate) const BESIDE: [&str; 6] =
    ["schema.registry.", "ottla.console.", "ottla.rest.", "ottla.connect.", "ottla.quick.", "ottla.postgresql."];

/// Returns whether the lake of a node reads a setting. The broker has the defaults of the topics' settings.
pub(crate) fn is_of_lake(name: &str) -> bool {
    name.starts_with(broker::lake::PREFIX) && broker::find(name).is_none()
}

/// Reads a properties file, puts the overrides over it and checks every setting of the broker.
pub(crate) fn load(file: &Path, overrides: &[String]) -> Result<BrokerConfig, Failure> {
    of_broker(settings(file, overrides)?)
}

/// Checks the settings of the broker, and leaves out those of the servers beside it.
pub(crate) fn of_broker(mut settings: BTreeMap<String, String>) -> Result<BrokerConfig, Failure> {
    settings.retain(|name, _| !BESIDE.iter().any(|prefix| name.starts_with(prefix)) && !is_of_lake(name));
    settings.retain(|name, _| !name.starts_with(ottla_backup::settings::PREFIX));
    checked(&settings)
}

/// The settings of a properties file with overrides, as they are written.
pub(crate) fn settings(file: &Path, overrides: &[String]) -> Result<BTreeMap<String, String>, Failure> {
    let mut settings = properties::read(file)?;
    add(&mut settings, overrides)?;
    Ok(settings)
}

/// Puts `key=value` arguments over settings.
pub(crate) fn add(settings: &mut BTreeMap<String, String>, overrides: &[String]) -> Result<(), Failure> {
    for text in overrides {
        let (key, value) = properties::pair(text).during(|| "read --override".to_owned())?;
        settings.insert(key, value);
    }
    Ok(())
}

/// The configuration that settings make once config providers have given their parts, or all that is wrong with them.
pub(crate) fn checked(settings: &BTreeMap<String, String>) -> Result<BrokerConfig, Failure> {
    let Resolved { values, provided, .. } = resolved(settings)?;
    let mut config = BrokerConfig::parse_provided(&values, &provided).map_err(Failure::of)?;
    if config.listeners.iter().any(|listener| listener.advertised.is_none()) {
        match ottla_tools::machine::name() {
            Ok(name) => config.machine_name = name,
            Err(nameless) => config.warnings.push(nameless.to_string()),
        }
    }
    Ok(config)
}

/// Replaces references by the values of the config providers, if Java's options allow those.
pub(crate) fn resolved(settings: &BTreeMap<String, String>) -> Result<Resolved, Failure> {
    let allowed = SystemProperties::of_environment().check_providers(|name| settings.get(name).map(String::as_str));
    allowed.map_err(|error| Failure::new(error.to_string()))?;
    let providers = Providers::with_foreign(settings, ottla_java::pattern::matches).map_err(Failure::of)?;
    let fetched = kubernetes::texts(&providers, settings).map_err(Failure::of)?;
    providers.resolve_with(settings, &fetched).map_err(Failure::of)
}
