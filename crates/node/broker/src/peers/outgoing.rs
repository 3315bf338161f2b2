//! How this node secures the connections that it opens to other nodes.

use super::refusals::PeerRefusals;
use super::tls_settings::ListenerTls;
use ottla_client::{Identity, Security, SecurityError};
use ottla_host::Host;
use ottla_metadata::BrokerConfig;
use ottla_metadata::settings::SecurityProtocol;
use ottla_net::tls::TlsError;
use std::sync::Arc;

/// The certificates and logins of all connections that a node opens. Clones share them.
#[derive(Clone)]
pub(crate) struct Outgoing {
    brokers: Security,
    controllers: Security,
    broker_refusals: Arc<PeerRefusals>,
    controller_refusals: Arc<PeerRefusals>,
}

/// The target of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Toward {
    /// Brokers, at `inter.broker.listener.name`.
    Brokers,
    /// Controllers, at the first of `controller.listener.names`.
    Controllers,
}

/// Why this node could not log in to others.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum OutgoingError {
    /// The settings have no login.
    #[error("this node cannot secure its own connections to listener {listener}: {error}")]
    Settings {
        /// Name of the listener.
        listener: String,
        /// The cause.
        error: SecurityError,
    },
    /// A node does not fall back to the ticket cache of its user, as a tool does.
    #[error(
        "{name} is GSSAPI (Kerberos), which is its default, and listener.name.{}.gssapi.sasl.jaas.config is missing: set one of them, \
         or add a Krb5LoginModule to the section KafkaServer of a JAAS file", listener.to_ascii_lowercase()
    )]
    NoKerberosLogin {
        /// Name of the setting with the mechanism.
        name: &'static str,
        /// Name of the listener.
        listener: String,
    },
    /// The other nodes would refuse it.
    #[error(
        "{name} must be included in sasl.enabled.mechanisms when SASL is used between nodes: listener {listener} has not \
         enabled {mechanism}"
    )]
    Disabled {
        /// Name of the setting.
        name: &'static str,
        /// Name of the listener.
        listener: String,
        /// Value of the setting.
        mechanism: String,
    },
}

impl Toward {
    /// Returns the name and protocol of the listener, and the setting that has the SASL mechanism.
    fn listener(self, config: &BrokerConfig) -> (&str, SecurityProtocol, &'static str) {
        match self {
            Toward::Brokers => {
                let protocol = config.inter_broker_protocol();
                (&config.inter_broker_listener, protocol, "sasl.mechanism.inter.broker.protocol")
            }
            Toward::Controllers => {
                (&config.quorum.listener, config.quorum.protocol, "sasl.mechanism.controller.protocol")
            }
        }
    }
}

/// Checks that this node can connect and log in to others of the same settings. Blocks while it reads certificates.
///
/// # Errors
/// The settings that are missing or do not fit.
pub(crate) fn check(host: &Host, config: &BrokerConfig) -> Result<(), OutgoingError> {
    for toward in [Toward::Brokers, Toward::Controllers] {
        let (listener, protocol, name) = toward.listener(config);
        let is_kerberos = protocol.has_sasl() && config.for_listener(listener, name).is_none_or(|it| it == "GSSAPI");
        if is_kerberos && setting(config, toward, "sasl.jaas.config").is_none() {
            return Err(OutgoingError::NoKerberosLogin { name, listener: listener.to_owned() });
        }
        let failed = |error| OutgoingError::Settings { listener: listener.to_owned(), error };
        security(config, toward).and_then(|security| security.check(host)).map_err(failed)?;
        let is_own = config.listeners.iter().any(|own| own.name == listener);
        let (Some(mechanism), true) = (config.for_listener(listener, name), is_own && protocol.has_sasl()) else {
            continue;
        };
        let enabled = config.for_listener(listener, "sasl.enabled.mechanisms").unwrap_or_default();
        if !enabled.split(',').any(|one| one.trim() == mechanism) {
            return Err(OutgoingError::Disabled { name, listener: listener.to_owned(), mechanism });
        }
    }
    Ok(())
}

/// Returns the security settings for connections, derived from those of the target listener.
fn security(config: &BrokerConfig, toward: Toward) -> Result<Security, SecurityError> {
    Security::read(&|name| setting(config, toward, name))
}

/// Returns the value that a client's setting has for this node's own connections.
pub(crate) fn setting(config: &BrokerConfig, toward: Toward, name: &str) -> Option<String> {
    let (listener, protocol, mechanism) = toward.listener(config);
    match name {
        "security.protocol" => Some(protocol.name().to_owned()),
        "sasl.mechanism" => config.for_listener(listener, mechanism),
        // Each mechanism of a listener has a login of its own, which its brokers use too.
        "sasl.jaas.config" => {
            let mechanism = config.for_listener(listener, mechanism)?.to_lowercase();
            config.for_listener(listener, &format!("{mechanism}.{name}"))
        }
        // Settings of OAUTHBEARER and Kerberos may also be prefixed with the mechanism's name.
        _ if name.starts_with("sasl.oauthbearer.") => config
            .for_listener(listener, &format!("oauthbearer.{name}"))
            .or_else(|| config.for_listener(listener, name)),
        _ if name.starts_with("sasl.kerberos.") => {
            config.for_listener(listener, &format!("gssapi.{name}")).or_else(|| config.for_listener(listener, name))
        }
        _ => ListenerTls { config, listener, protocol }.find(name),
    }
}

impl Outgoing {
    /// Reads settings that have passed [`check`].
    pub(crate) fn new(config: &BrokerConfig) -> Outgoing {
        let read = |toward| security(config, toward).expect("`check` has read the same settings at the start");
        let refusals = |toward| Arc::new(PeerRefusals::new(&|name| setting(config, toward, name)));
        Outgoing {
            brokers: read(Toward::Brokers),
            controllers: read(Toward::Controllers),
            broker_refusals: refusals(Toward::Brokers),
            controller_refusals: refusals(Toward::Controllers),
        }
    }

    /// Returns where this node reports that other nodes deny its requests.
    pub(crate) fn refusals(&self, toward: Toward) -> &Arc<PeerRefusals> {
        match toward {
            Toward::Brokers => &self.broker_refusals,
            Toward::Controllers => &self.controller_refusals,
        }
    }

    /// Returns how this node presents itself under a `client.id`.
    pub(crate) fn identity(&self, toward: Toward, client_id: impl Into<String>) -> Identity {
        Identity::new(client_id).secured(self.security(toward).clone())
    }

    /// Applies changed `ssl.*` settings to new connections, also for identities that were made before.
    pub(crate) fn change(&self, host: &Host, config: &BrokerConfig) {
        for toward in [Toward::Brokers, Toward::Controllers] {
            if let Err(error) = self.security(toward).change_tls(host, &|name| setting(config, toward, name)) {
                tracing::error!(?toward, %error, "changed ssl.* settings are not applied to this node's own connections");
            }
        }
    }

    /// Returns why changed files of certificates are not in use.
    pub(crate) fn refused_renewal(&self, host: &Host) -> Option<TlsError> {
        self.brokers.refused_renewal(host).or_else(|| self.controllers.refused_renewal(host))
    }

    fn security(&self, toward: Toward) -> &Security {
        match toward {
            Toward::Brokers => &self.brokers,
            Toward::Controllers => &self.controllers,
        }
    }
}
