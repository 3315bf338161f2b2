//! Who may read the HTTP port: this machine, or whoever has the token.

use ottla_net::http::{host_of, serves_host};
use std::net::SocketAddr;

/// Why a port is not opened.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// It is no address.
    #[error("the HTTP port cannot be {address:?}: it is an address and a port, such as 127.0.0.1:7070")]
    Address {
        /// What was given.
        address: String,
    },
    /// Other machines could read the state.
    #[error(
        "other machines could read the state of the application at {address}: set ottla.http.token, or serve 127.0.0.1:{}", address.port()
    )]
    Open {
        /// The address.
        address: SocketAddr,
    },
}

/// Whose requests are answered.
pub(crate) struct Access {
    token: Option<String>,
    /// The names that are served without a token, beside those of this machine.
    pub(crate) hosts: Vec<String>,
}

impl Access {
    /// Checks an address, which needs a token unless it is one of this machine only.
    pub(crate) fn check(address: &str, token: &str) -> Result<(SocketAddr, Access), Refusal> {
        let address: SocketAddr = address.parse().map_err(|_| Refusal::Address { address: address.to_owned() })?;
        let token = Some(token.to_owned()).filter(|token| !token.is_empty());
        if token.is_none() && !address.ip().is_loopback() {
            return Err(Refusal::Open { address });
        }
        Ok((address, Access { token, hosts: Vec::new() }))
    }

    /// Returns whether a `Host` is served. A foreign page can point its own domain at 127.0.0.1, but does not have the token.
    pub(crate) fn serves(&self, host: &[u8]) -> bool {
        self.token.is_some() || serves_host(&self.hosts, host_of(&String::from_utf8_lossy(host)))
    }

    /// Whether a request with this header is answered.
    pub(crate) fn allows(&self, authorization: Option<&[u8]>) -> bool {
        let Some(token) = &self.token else { return true };
        let given = authorization.and_then(|header| header.strip_prefix(b"Bearer "));
        given.is_some_and(|given| is_same(given, token.as_bytes()))
    }
}

/// Compares in a time that depends on the length only, so that a token cannot be found byte by byte.
fn is_same(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && one.iter().zip(other).fold(0, |found, (one, other)| found | (one ^ other)) == 0
}

#[cfg(test)]
mod tests {
    use super::{Access, Refusal};

    #[test]
    fn an_address_that_others_reach_needs_a_token() {
        assert!(matches!(Access::check("0.0.0.0:7070", ""), Err(Refusal::Open { .. })));
        assert!(matches!(Access::check("localhost", ""), Err(Refusal::Address { .. })));
        let (_, open) = Access::check("127.0.0.1:7070", "").unwrap();
        assert!(open.allows(None));
        let (_, closed) = Access::check("0.0.0.0:7070", "secret").unwrap();
        assert!(closed.allows(Some(b"Bearer secret")));
        for header in [None, Some(&b"secret"[..]), Some(b"Bearer secret2"), Some(b"Bearer ")] {
            assert!(!closed.allows(header));
        }
    }
}
