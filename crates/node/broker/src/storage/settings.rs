//! The settings of a running node: those of its file, with the changes that the metadata has for it (KIP-226).

use super::Storage;
use ottla_host::java::SystemProperties;
use ottla_host::properties::providers::{self, PROVIDERS};
use ottla_host::setting::Fault;
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::settings::dynamic;
use ottla_metadata::{BrokerConfig, ConfigResource, Image};

impl Storage {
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
