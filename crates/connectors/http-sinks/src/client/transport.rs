//! The proxy, the certificates and the timeouts of a task's connections.

use super::Server;
use ottla_connector::{Done, Fault, Properties, host};
use ottla_net::http::{Proxy, Route};
use ottla_net::tls::{ClientTls, Renewed, TlsError, TlsSettings};
use std::time::Duration;

/// The worker restarts a task whose request takes longer than this setting allows.
const PROGRESS_TIMEOUT: &str = "task.progress.timeout.ms";
const PROGRESS_TIMEOUT_DEFAULT: Duration = Duration::from_secs(60);

/// What the connections of a task have in common.
pub(crate) struct Transport {
    pub(super) timeouts: Timeouts,
    proxy: Option<Proxy>,
    tls: Renewed<ClientTls>,
    tls_prefix: &'static str,
    /// A warning, if the worker ends a request before its timeout.
    pub(crate) early_end: Option<String>,
}

#[derive(Clone, Copy)]
pub(crate) struct Timeouts {
    pub(crate) connect: Duration,
    /// From the first byte of the request to the last of the response.
    pub(crate) response: Duration,
    /// A connection that was idle for longer is replaced.
    pub(crate) idle: Duration,
}

impl Transport {
    /// Reads the `ssl.*` settings under `tls_prefix`.
    pub(crate) fn new(
        given: &Properties,
        tls_prefix: &'static str,
        proxy: Option<Proxy>,
        timeouts: Timeouts,
    ) -> Done<Transport> {
        let tls = TlsSettings::read(&|name| given.get(&format!("{tls_prefix}{name}")).cloned());
        let tls = tls.map_err(|error| Fault::Stuck(with_prefix(&error, tls_prefix)))?;
        Ok(Transport {
            timeouts,
            proxy,
            tls: Renewed::client(tls),
            tls_prefix,
            early_end: early_end(given, timeouts.response),
        })
    }

    /// Opens the stores if the server needs them, so that a validation shows a wrong path or password.
    pub(crate) fn check(&self, server: &Server) -> Done {
        if server.is_encrypted {
            self.tls.get(&host()).map_err(|error| Fault::Stuck(with_prefix(&error, self.tls_prefix)))?;
        }
        Ok(())
    }

    pub(super) fn route<'a>(&'a self, server: &'a Server) -> Route<'a> {
        Route {
            authority: &server.authority,
            tls: server.is_encrypted.then_some(&self.tls),
            proxy: self.proxy.as_ref(),
        }
    }
}

fn early_end(given: &Properties, response: Duration) -> Option<String> {
    let limit = given.get(PROGRESS_TIMEOUT).and_then(|text| text.trim().parse().ok());
    let limit = limit.map_or(PROGRESS_TIMEOUT_DEFAULT, Duration::from_millis);
    (response >= limit).then(|| {
        format!(
            "A request is given up and sent again after {PROGRESS_TIMEOUT}={}. Raise that above the request's timeout of {} ms.",
            limit.as_millis(),
            response.as_millis()
        )
    })
}

fn with_prefix(error: &TlsError, prefix: &str) -> String {
    error.to_string().replacen("ssl.", &format!("{prefix}ssl."), 1)
}
