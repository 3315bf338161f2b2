//! A producer's settings by Kafka's names.

use crate::connection;
use crate::failure::Failure;
use crate::output;
use ottla_client::Client;
use ottla_client::config::{self, Given, client, producer};
use ottla_host::setting::Effect;
use std::collections::BTreeMap;

/// Where and how records are sent.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(super) topic: String,
    pub(crate) settings: BTreeMap<String, String>,
}

/// Settings that say nothing here: bytes are sent as they are.
const IGNORED: [&str; 2] = ["key.serializer", "value.serializer"];
/// What the names of the settings for Connect begin with.
pub(crate) const CONNECT_PREFIX: &str = "connect.";

/// Returns whether a setting of a profile is meant for the registry or for Connect.
pub(super) fn is_for_server(name: &str) -> bool {
    super::registry::is_setting(name) || name.starts_with(CONNECT_PREFIX)
}

impl Settings {
    /// Checks settings, and names those that do nothing here.
    pub(crate) fn read(topic: String, settings: BTreeMap<String, String>) -> Result<Settings, Failure> {
        let mut given = Given::default();
        settings.iter().for_each(|(name, value)| given.set(name, value));
        config::Settings::check(producer::ROWS, &given).map_err(Failure::of)?;
        for (name, _) in given.iter().filter(|(name, _)| !IGNORED.contains(name) && !is_for_server(name)) {
            let row = client::ROWS.iter().chain(producer::ROWS).find(|row| row.name == name);
            if row.is_none_or(|row| matches!(row.effect, Effect::None(_))) {
                output::note(format_args!("WARN The setting {name} does nothing here."));
            }
        }
        Ok(Settings { topic, settings })
    }

    /// Returns the topic and a client of its cluster. Waits up to `max.block.ms` for a broker.
    pub(super) fn connect(self) -> Result<(String, Client), Failure> {
        let timeout = connection::timeout(&self.settings, &producer::MAX_BLOCK_MS);
        Ok((self.topic, connection::client(&self.settings, timeout)?))
    }
}

#[cfg(test)]
mod tests {
    use super::Settings;

    #[test]
    fn a_value_that_a_setting_cannot_have_is_refused_by_name() {
        let read = |key: &str, value: &str| {
            Settings::read("a".to_owned(), [(key.to_owned(), value.to_owned())].into())
                .map_err(|error| error.to_string())
        };
        assert!(read("acks", "-1").is_ok());
        for (key, value) in [("acks", "2"), ("linger.ms", "x"), ("compression.type", "rar"), ("batch.size", "-1")] {
            let error = read(key, value).unwrap_err();
            assert!(error.contains(value), "{error}");
        }
    }
}
