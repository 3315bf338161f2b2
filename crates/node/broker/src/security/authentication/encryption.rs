//! TLS for a listener, and principals from client certificates.

use super::Identity;
use super::error::SecurityError;
use super::names::NameRules;
use ottla_host::clock::WallClock;
use ottla_host::disk::Disk;
use ottla_host::net::Stream;
use ottla_host::{BoxFuture, Host};
use ottla_metadata::BrokerConfig;
use ottla_metadata::settings::Listener;
use ottla_net::tls::{BETWEEN_NODES, Renewed, ServerTls, TlsError, TlsSettings, TlsStream};
use std::io;

/// TLS configuration of a listener (`ssl.*`).
#[derive(Debug)]
pub(crate) struct Encryption {
    server: Renewed<ServerTls>,
    names: NameRules,
}

/// Reads the settings of a listener about certificates.
fn settings(config: &BrokerConfig, listener: &Listener) -> Result<TlsSettings, SecurityError> {
    let find = |name: &str| match name {
        // As in Kafka, a SASL listener requires client certificates only through its listener-specific setting.
        "ssl.client.auth" if listener.protocol.has_sasl() => {
            config.own_of_listener(&listener.name, name).map(str::to_owned)
        }
        BETWEEN_NODES => {
            [&config.inter_broker_listener, &config.quorum.listener].contains(&&listener.name).then(String::new)
        }
        _ => config.for_listener(&listener.name, name),
    };
    TlsSettings::read(&find).map_err(|error| failed(listener, error))
}

fn failed(listener: &Listener, error: TlsError) -> SecurityError {
    SecurityError::Tls { listener: listener.name.clone(), error }
}

/// Checks that TLS listeners would still work if the settings changed from `before` to `after`. Blocks while it reads
/// certificates.
///
/// # Errors
/// The first listener that would fail, and why.
pub(crate) fn check_changed(host: &Host, before: &BrokerConfig, after: &BrokerConfig) -> Result<(), SecurityError> {
    let disk = &*host.disk;
    for listener in after.listeners.iter().filter(|listener| listener.protocol.has_tls()) {
        let changed = settings(after, listener)?;
        if settings(before, listener).as_ref() != Ok(&changed) {
            let new = ServerTls::open(disk, &changed).map_err(|error| failed(listener, error))?;
            check_names_kept(disk, before, listener, &new)?;
            if settings(before, listener).is_ok_and(|former| former.check_between_nodes(host).is_ok()) {
                changed.check_between_nodes(host).map_err(|error| failed(listener, error))?;
            }
        }
    }
    Ok(())
}

/// Applies `ssl.allow.dn.changes=false` and `ssl.allow.san.changes=false`, where the user has written them.
fn check_names_kept(
    disk: &dyn Disk,
    before: &BrokerConfig,
    listener: &Listener,
    new: &ServerTls,
) -> Result<(), SecurityError> {
    let check = |name: &str, keeps: fn(&ServerTls, &ServerTls) -> bool| {
        let given = before.own_of_listener(&listener.name, name).or(before.given.get(name).map(String::as_str));
        if !given.is_some_and(|text| text.trim().eq_ignore_ascii_case("false")) {
            return Ok(());
        }
        let former = ServerTls::open(disk, &settings(before, listener)?).map_err(|error| failed(listener, error))?;
        let reason = format!("the new certificate lacks a name of the present one, which {name}=false forbids");
        if keeps(new, &former) { Ok(()) } else { Err(failed(listener, TlsError::Setup(reason))) }
    };
    check("ssl.allow.dn.changes", ServerTls::keeps_subjects_of)?;
    check("ssl.allow.san.changes", ServerTls::keeps_hosts_of)
}

impl Encryption {
    /// Reads the settings of a listener and its certificate.
    pub(super) fn read(host: &Host, config: &BrokerConfig, listener: &Listener) -> Result<Encryption, SecurityError> {
        let settings = settings(config, listener)?;
        let server = Renewed::server(settings.clone());
        server.get(host).map_err(|error| failed(listener, error))?;
        // A single node needs no trust in itself, and the truststores of nodes may differ.
        if let Err(error) = settings.check_between_nodes(host) {
            tracing::warn!(listener = listener.name, %error, "other nodes may be unable to connect to this one");
        }
        let rules = config.for_listener(&listener.name, "ssl.principal.mapping.rules").unwrap_or_default();
        let names = NameRules::parse(&rules)
            .map_err(|reason| SecurityError::Names { listener: listener.name.clone(), reason })?;
        Ok(Encryption { server, names })
    }

    /// Applies changed settings to new connections. If they are unusable, the previous settings stay.
    pub(crate) fn change(&self, host: &Host, config: &BrokerConfig, listener: &Listener) {
        let change = |settings| self.server.change(host, settings).map_err(|error| failed(listener, error));
        match settings(config, listener).and_then(change) {
            Ok(false) => {}
            Ok(true) => tracing::info!(listener = listener.name, "changed ssl.* settings hold for new connections"),
            Err(error) => tracing::error!(%error, "changed ssl.* settings are not applied: the former ones stay"),
        }
    }

    /// Performs the TLS handshake with a client.
    pub(crate) fn accept<'a>(
        &'a self,
        host: &'a Host,
        stream: Box<dyn Stream>,
    ) -> BoxFuture<'a, io::Result<TlsStream>> {
        Box::pin(async move {
            let server = self.server.get(host).map_err(io::Error::other)?;
            server.accept(stream).await
        })
    }

    /// Returns the identity from the client's certificate.
    ///
    /// # Errors
    /// No mapping rule matches the certificate's subject.
    pub(crate) fn identity(&self, stream: &TlsStream) -> Result<Identity, String> {
        match stream.subject() {
            None => Ok(Identity::ANONYMOUS),
            Some(subject) => Ok(Identity::user(&self.names.name(&subject)?, false)),
        }
    }

    /// Returns when the listener's certificate expires.
    pub(crate) fn expires(&self, host: &Host) -> Option<WallClock> {
        self.server.get(host).ok()?.expires()
    }
}
