//! The `ssl.*` settings of a listener, for its server and for this node's own connections to it.

use ottla_metadata::BrokerConfig;
use ottla_metadata::settings::SecurityProtocol;
use ottla_net::tls::{BETWEEN_NODES, NodeChecks};

const CLIENT_AUTH: &str = "ssl.client.auth";
const HOST_CHECK: &str = "ssl.endpoint.identification.algorithm";
pub(crate) const DN_CHANGES: &str = "ssl.allow.dn.changes";

/// A listener of this node, or that of the controllers.
pub(crate) struct ListenerTls<'a> {
    pub(crate) config: &'a BrokerConfig,
    pub(crate) listener: &'a str,
    pub(crate) protocol: SecurityProtocol,
}

impl ListenerTls<'_> {
    /// Returns the value of a setting.
    pub(crate) fn find(&self, name: &str) -> Option<String> {
        match name {
            // As in Kafka, a SASL listener requires client certificates only through its listener-specific setting.
            CLIENT_AUTH if self.protocol.has_sasl() => {
                self.config.own_of_listener(self.listener, name).map(str::to_owned)
            }
            // An empty value disables host name verification; it does not select the default.
            HOST_CHECK => self.written(name).map(str::to_owned),
            BETWEEN_NODES => self.node_checks().as_ref().map(NodeChecks::text),
            _ => self.config.for_listener(self.listener, name),
        }
    }

    /// Returns whether the user has written this value.
    pub(crate) fn is_written(&self, name: &str, value: &str) -> bool {
        self.written(name).is_some_and(|text| text.trim().eq_ignore_ascii_case(value))
    }

    fn written(&self, name: &str) -> Option<&str> {
        self.config.own_of_listener(self.listener, name).or(self.config.given.get(name).map(String::as_str))
    }

    fn node_checks(&self) -> Option<NodeChecks> {
        let config = self.config;
        let is_client = self.find(CLIENT_AUTH).is_some_and(|demand| !matches!(demand.trim(), "" | "none"));
        let has_rights = is_client && !self.protocol.has_sasl() && config.authorizer.is_some();
        let own = config.listeners.iter().find(|own| own.name == self.listener);
        let host = own.map(|own| own.advertised.as_ref().map_or(&config.machine_name, |at| &at.host));
        (config.inter_broker_listener == self.listener || config.quorum.listener == self.listener).then(|| NodeChecks {
            is_client,
            keeps_subject: has_rights && !self.is_written(DN_CHANGES, "true"),
            host: host.filter(|_| !self.is_written(HOST_CHECK, "")).cloned(),
        })
    }
}
