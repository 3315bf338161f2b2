//! TLS for a listener, and principals from client certificates.

use super::Identity;
use super::error::SecurityError;
use super::names::NameRules;
use crate::peers::tls_settings::{DN_CHANGES, ListenerTls};
use ottla_host::clock::WallClock;
use ottla_host::net::Stream;
use ottla_host::{BoxFuture, Host};
use ottla_metadata::BrokerConfig;
use ottla_metadata::settings::Listener;
use ottla_net::tls::{Renewed, ServerTls, TlsError, TlsSettings, TlsStream};
use std::io;

/// TLS configuration of a listener (`ssl.*`).
#[derive(Debug)]
pub(crate) struct Encryption {
    pub(crate) listener: Listener,
    server: Renewed<ServerTls>,
    names: NameRules,
}

fn texts<'a>(config: &'a BrokerConfig, listener: &'a Listener) -> ListenerTls<'a> {
    ListenerTls { config, listener: &listener.name, protocol: listener.protocol }
}

/// Reads the settings of a listener about certificates.
fn settings(config: &BrokerConfig, listener: &Listener) -> Result<TlsSettings, SecurityError> {
    TlsSettings::read(&|name| texts(config, listener).find(name)).map_err(|error| failed(listener, error))
}

fn failed(listener: &Listener, error: TlsError) -> SecurityError {
    SecurityError::Tls { listener: listener.name.clone(), error }
}

impl Encryption {
    /// Reads the settings of a listener and its certificate.
    pub(super) fn read(host: &Host, config: &BrokerConfig, listener: &Listener) -> Result<Encryption, SecurityError> {
        let server = Renewed::server(settings(config, listener)?);
        server.get(host).map_err(|error| failed(listener, error))?;
        if let Some(error) = server.refusal_by_nodes() {
            tracing::warn!(listener = listener.name, %error, "other nodes may be unable to connect to this one");
        }
        let rules = config.for_listener(&listener.name, "ssl.principal.mapping.rules").unwrap_or_default();
        let names = NameRules::parse(&rules)
            .map_err(|reason| SecurityError::Names { listener: listener.name.clone(), reason })?;
        Ok(Encryption { listener: listener.clone(), server, names })
    }

    /// Checks that the listener would still work if the settings changed from `before` to `after`. Blocks while it reads
    /// certificates.
    pub(crate) fn check_change(
        &self,
        host: &Host,
        before: &BrokerConfig,
        after: &BrokerConfig,
    ) -> Result<(), SecurityError> {
        let listener = &self.listener;
        let changed = settings(after, listener)?;
        if settings(before, listener).as_ref() == Ok(&changed) {
            return Ok(());
        }
        let former = self.server.get(host).map_err(|error| failed(listener, error))?;
        let new = self.server.preview(host, changed).map_err(|error| failed(listener, error))?;
        for (name, is_kept) in
            [(DN_CHANGES, new.keeps_subjects_of(&former)), ("ssl.allow.san.changes", new.keeps_hosts_of(&former))]
        {
            if !is_kept && texts(before, listener).is_written(name, "false") {
                let reason = format!("the new certificate lacks a name of the present one, which {name}=false forbids");
                return Err(failed(listener, TlsError::Setup(reason)));
            }
        }
        Ok(())
    }

    /// Returns why changed files of certificates are not in use.
    pub(crate) fn refused_renewal(&self, host: &Host) -> Option<TlsError> {
        self.server.refused_renewal(host)
    }

    /// Applies changed settings to new connections. If they are unusable, the previous settings stay.
    pub(crate) fn change(&self, host: &Host, config: &BrokerConfig) {
        let listener = &self.listener;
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
