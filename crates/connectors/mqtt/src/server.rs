//! The addresses of `mqtt.server.uri`.

use hyper::http::uri::Authority;
use ottla_connector::{Done, Fault};
use std::fmt;

#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) is_encrypted: bool,
    authority: Authority,
}

impl Server {
    /// Its errors do not repeat the address, which may hold a password.
    pub(crate) fn parse(uri: &str) -> Done<Server> {
        let wrong = |why: &str| Fault::Stuck(format!("mqtt.server.uri {why}"));
        let (scheme, rest) = uri.split_once("://").unwrap_or_default();
        let is_encrypted = match scheme.to_ascii_lowercase().as_str() {
            "tcp" | "mqtt" => false,
            "ssl" | "mqtts" => true,
            "ws" | "wss" => return Err(wrong("cannot be a WebSocket; use the server's port for tcp:// or ssl://")),
            _ => return Err(wrong("must begin with tcp:// or ssl://")),
        };
        if rest.contains('@') {
            return Err(wrong("must not have a user or a password; move them to mqtt.username and mqtt.password"));
        }
        let rest = rest.trim_end_matches('/');
        let is_whole = |it: &Authority| !it.host().is_empty() && (it.port_u16().is_some() || it.host() == rest);
        let authority = rest.parse().ok().filter(is_whole).ok_or_else(|| wrong("has no valid host and port"))?;
        Ok(Server { is_encrypted, authority })
    }

    pub(crate) fn host(&self) -> &str {
        self.authority.host().trim_matches(['[', ']'])
    }

    pub(crate) fn port(&self) -> u16 {
        self.authority.port_u16().unwrap_or(if self.is_encrypted { 8883 } else { 1883 })
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.is_encrypted { "ssl" } else { "tcp" }, self.authority)
    }
}
