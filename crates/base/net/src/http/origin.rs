//! Scheme, host and port of a server, as `listeners` names them.

use ottla_host::Host;
use ottla_host::net::{Listener, listen_at};
use std::{fmt, io};

/// Connections that may wait to be accepted.
const BACKLOG: u32 = 1024;

/// Where a server listens or is reached.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Origin {
    /// Whether the scheme is `https`.
    pub is_encrypted: bool,
    /// A name, an address without brackets, or nothing for all addresses of this machine.
    pub host: String,
    /// The port; 0 picks a free one.
    pub port: u16,
}

impl Origin {
    /// Reads `http://host:port` or `https://host:port`, with the scheme in any letter case.
    #[must_use]
    pub fn parse(text: &str) -> Option<Origin> {
        let (scheme, rest) = text.trim().split_once("://")?;
        let is_encrypted = scheme.eq_ignore_ascii_case("https");
        let (host, port) = rest.trim_end_matches('/').rsplit_once(':')?;
        let origin = Origin { is_encrypted, host: host.trim_matches(['[', ']']).to_owned(), port: port.parse().ok()? };
        (scheme.eq_ignore_ascii_case(origin.scheme()) && !host.contains(['/', '@', ' '])).then_some(origin)
    }

    /// Returns `http` or `https`.
    #[must_use]
    pub fn scheme(&self) -> &'static str {
        if self.is_encrypted { "https" } else { "http" }
    }

    /// Opens the port.
    ///
    /// # Errors
    /// The host is not this machine, or the port is taken.
    pub async fn listen(&self, host: &Host) -> io::Result<Box<dyn Listener>> {
        listen_at(&*host.net, &self.host, self.port, BACKLOG).await
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (open, close) = if self.host.contains(':') { ("[", "]") } else { ("", "") };
        write!(f, "{}://{open}{}{close}:{}", self.scheme(), self.host, self.port)
    }
}

#[cfg(test)]
mod tests {
    use super::Origin;

    #[test]
    fn listener_needs_a_scheme_and_a_port() {
        assert_eq!(Origin::parse(" HTTP://:8083").unwrap().to_string(), "http://:8083");
        assert_eq!(Origin::parse("https://[::1]:1/").unwrap().to_string(), "https://[::1]:1");
        for text in ["a:1", "ftp://a:1", "http://a", "http://a:70000", "http://me@a:1"] {
            assert_eq!(Origin::parse(text), None, "{text}");
        }
    }
}
