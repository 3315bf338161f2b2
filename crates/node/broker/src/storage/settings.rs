//! The settings of a running node: those of its file, with the changes that the metadata has for it (KIP-226).

use super::Storage;
use crate::partitions::log_config;
use ottla_host::java::SystemProperties;
use ottla_host::properties::providers::{self, PROVIDERS};
use ottla_host::setting::Fault;
use ottla_log::LogConfig;
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::settings::{Layers, dynamic, topic};
use ottla_metadata::{BrokerConfig, ConfigResource, Image};

/// Everything that the broker's settings contribute to a hosted topic.
#[derive(Default, PartialEq)]
pub(super) struct TopicDefaults {
    /// The value of each topic setting in a topic that does not override it.
    values: Vec<Option<String>>,
    /// The settings of logs that have no topic setting.
    log: LogConfig,
}

impl Storage {
    /// Returns the layers of settings below those of a topic.
    pub(super) fn layers<'a>(&'a self, image: &'a Image) -> Layers<'a> {
        Layers {
            topic: None,
            broker: image.configs(&ConfigResource::broker(self.config.node_id)).map(|configs| &**configs),
            cluster: image.configs(&ConfigResource::all_brokers()).map(|configs| &**configs),
            file: Some(&self.config.given),
            provided: None,
        }
    }

    /// Returns whether the defaults of topics have changed since the last call. Call it after [`Storage::take_settings`].
    pub(super) fn take_topic_defaults(&self, image: &Image) -> bool {
        let layers = self.layers(image);
        let values = topic::ROWS.iter().map(|row| layers.topic_value(row)).collect();
        let next = TopicDefaults { values, log: log_config(&self.config.log, &self.settings()) };
        let mut known = self.topic_defaults.lock();
        let has_changed = *known != next;
        *known = next;
        has_changed
    }

    /// Returns [`Storage::settings_with`] the changes in an image.
    pub(super) fn settings_in(&self, image: &Image) -> Result<BrokerConfig, Fault> {
        let own = image.configs(&ConfigResource::broker(self.config.node_id));
        let cluster = image.configs(&ConfigResource::all_brokers());
        self.settings_with(cluster.map(|configs| &**configs), own.map(|configs| &**configs))
    }

    /// Returns the settings with the changes for all brokers and for this node. Blocks while config providers read their files.
    ///
    /// # Errors
    /// Values contradict each other, or a provider lacks a value.
    pub(crate) fn settings_with(
        &self,
        cluster: Option<&Configs>,
        own: Option<&Configs>,
    ) -> Result<BrokerConfig, Fault> {
        self.config.running(cluster, own.map(with_passwords).transpose()?.as_ref())
    }
}

/// Resolves references in passwords with the config providers in the same settings (KIP-421). Other values stay
/// unresolved, because error messages quote them and would expose local files to a client.
fn with_passwords(own: &Configs) -> Result<Configs, Fault> {
    let allowed = SystemProperties::of_environment().check_providers(|name| own.get(name).map(String::as_str));
    allowed.map_err(|error| Fault(error.to_string()))?;
    let (secret, mut open): (Configs, Configs) =
        own.clone().into_iter().partition(|(name, _)| name.starts_with(PROVIDERS) || dynamic::is_password(name));
    open.extend(
        providers::resolve(&secret, ottla_java::pattern::matches).map_err(|error| Fault(error.to_string()))?.values,
    );
    Ok(open)
}

#[cfg(test)]
mod tests {
    use super::with_passwords;
    use ottla_host::properties;

    #[test]
    fn providers_supply_passwords_and_nothing_else() {
        let own = "config.providers=env
            config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
            listener.name.a.ssl.key.password=${env:PATH}
            listener.name.a.ssl.keystore.location=${env:PATH}";
        let resolved = with_passwords(&properties::parse(own).unwrap()).unwrap();
        assert_eq!(resolved["listener.name.a.ssl.key.password"], std::env::var("PATH").unwrap());
        assert_eq!(resolved["listener.name.a.ssl.keystore.location"], "${env:PATH}");
    }
}
