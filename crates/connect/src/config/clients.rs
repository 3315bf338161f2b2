//! The settings of a connector's clients: the worker's, then the connector's overrides as far as the policy allows (KIP-458).

use super::rows::TaskDefaults;
use crate::{Properties, Setting};
use ottla_client::config::{admin, client, consumer, producer};
use ottla_connector::class::{Invalid, below};
use ottla_host::properties::providers::PROVIDERS;

/// What a client is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    Producer,
    Consumer,
    Admin,
}

impl Role {
    pub(crate) const ALL: [Role; 3] = [Role::Producer, Role::Admin, Role::Consumer];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Role::Producer => "producer",
            Role::Consumer => "consumer",
            Role::Admin => "admin",
        }
    }

    /// Returns the prefix of the overrides in a connector's config.
    pub(crate) fn overrides(self) -> String {
        format!("{}.override.", self.name())
    }

    pub(crate) fn row(self, name: &str) -> Option<&'static Setting> {
        let rows = match self {
            Role::Producer => producer::ROWS,
            Role::Consumer => consumer::ROWS,
            Role::Admin => admin::ROWS,
        };
        client::ROWS.iter().chain(rows).find(|row| row.name == name)
    }

    /// Returns the given settings of a client. As in Kafka, only the admin client inherits the worker's own login.
    pub(crate) fn settings(self, worker: &Properties, connector: &Properties) -> Properties {
        let is_of_client =
            |name: &str| name.starts_with("ssl.") || name.starts_with("sasl.") || self.row(name).is_some();
        let mut settings = worker.clone();
        settings.retain(|name, _| name == "bootstrap.servers" || (self == Role::Admin && is_of_client(name)));
        settings.extend(below(worker, &format!("{}.", self.name())));
        settings.extend(below(connector, &self.overrides()));
        // Providers of a connector's own would bypass the worker's `allowed.paths`. The runtime chooses transactional ids.
        settings.retain(|name, _| !name.starts_with(PROVIDERS) && name != "transactional.id");
        settings
    }
}

/// The client settings that connectors may override.
pub(crate) struct Policy {
    name: String,
    /// None allows all.
    allowed: Option<Vec<String>>,
}

impl Policy {
    pub(crate) fn new(defaults: &TaskDefaults) -> Result<Policy, Invalid> {
        let name = defaults.policy.trim_start_matches("org.apache.kafka.connect.connector.policy.");
        let name = name.trim_end_matches("ConnectorClientConfigOverridePolicy");
        let allowed = match name {
            "All" => None,
            "None" => Some(Vec::new()),
            "Principal" => Some(["security.protocol", "sasl.jaas.config", "sasl.mechanism"].map(String::from).into()),
            "Allowlist" => Some(defaults.allowlist.clone()),
            _ => {
                let remedy = "Use All, None, Principal or Allowlist";
                return Err(Invalid::value("connector.client.config.override.policy", &defaults.policy, remedy));
            }
        };
        Ok(Policy { name: name.to_owned(), allowed })
    }

    /// Returns an error for each override that is not allowed.
    pub(crate) fn violations(&self, config: &Properties) -> Vec<Invalid> {
        let Policy { name: policy, allowed: Some(allowed) } = self else { return Vec::new() };
        let mut violations = Vec::new();
        for prefix in Role::ALL.map(Role::overrides) {
            for name in below(config, &prefix).keys().filter(|name| !allowed.contains(name)) {
                let text = format!(
                    "The '{policy}' policy does not allow '{name}' to be overridden in the connector configuration."
                );
                violations.push(Invalid::new(name, text).under(&prefix));
            }
        }
        violations
    }
}
