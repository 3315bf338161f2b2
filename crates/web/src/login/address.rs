//! Which addresses demand a login, and which requests come from another site.

use super::brokers::Entry;
use ottla_host::net::is_loopback;
use ottla_net::http::header::{HOST, ORIGIN};
use ottla_net::http::{HeaderMap, Origin};

/// What a listener demands of its visitors.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Demand {
    /// Nothing, because all who reach it can reach the brokers without a login too.
    Nothing,
    /// A login.
    Login,
}

/// The rule for addresses. `can_check` is whether people can be checked without the brokers' SASL.
pub(super) fn demand(listener: &Origin, entry: Entry, can_check: bool) -> Result<Demand, String> {
    match entry {
        Entry::Sasl => Ok(Demand::Login),
        Entry::Open if is_loopback(&listener.host) => Ok(Demand::Nothing),
        Entry::Open if can_check => Ok(Demand::Login),
        Entry::Open => Err(format!(
            "{listener} can be reached from other machines, so it demands a login, but there is no way to log in. Do one of \
             these: listen on {}://localhost:{}; give the brokers a SASL listener; name an identity provider in \
             ottla.console.oidc.issuer; or, inside a broker, first create a user with `ottla configs --alter --entity-type \
             users --entity-name NAME --add-config 'SCRAM-SHA-512=[password=…]'`",
            listener.scheme(),
            listener.port
        )),
        Entry::Certificates => Err(format!(
            "{listener} demands a login, but the brokers know clients only by their certificates. Give the brokers a \
             SASL_SSL listener with SCRAM-SHA-512. Outside of a broker, name it in \
             ottla.console.login.client.bootstrap.servers and ottla.console.login.client.security.protocol"
        )),
    }
}

/// Returns the host of `host`, `host:port` or `[address]:port`.
pub(super) fn host_of(authority: &str) -> &str {
    let is_port = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
    let host = authority.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(authority, |(host, _)| host);
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
}

/// Returns whether a `Host` header names this machine. A foreign domain that points at 127.0.0.1 does not.
pub fn is_loopback_host(header: &str) -> bool {
    is_loopback(host_of(header))
}

/// Returns whether `Origin` has the host and port of `Host`. The scheme may differ, because a proxy may end TLS.
pub fn is_same_origin(headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let origin = text(ORIGIN).and_then(|origin| origin.strip_prefix("https://").or(origin.strip_prefix("http://")));
    origin.zip(text(HOST)).is_some_and(|(origin, host)| !host.is_empty() && origin.eq_ignore_ascii_case(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(url: &str, entry: Entry, can_check: bool) -> Result<Demand, String> {
        demand(&Origin::parse(url).unwrap(), entry, can_check)
    }

    #[test]
    fn only_loopback_of_an_open_cluster_needs_no_login() {
        for url in ["http://localhost:1", "https://127.0.0.1:1", "http://127.9.9.9:1", "http://[::1]:1"] {
            assert_eq!(rule(url, Entry::Open, false), Ok(Demand::Nothing), "{url}");
            assert_eq!(rule(url, Entry::Sasl, false), Ok(Demand::Login), "{url}");
            assert!(rule(url, Entry::Certificates, true).unwrap_err().contains("SASL_SSL listener"));
        }
        for url in
            ["http://:1", "http://0.0.0.0:1", "http://[::]:1", "https://192.0.2.1:1", "http://localhost.example:1"]
        {
            assert_eq!(rule(url, Entry::Open, true), Ok(Demand::Login), "{url}");
            assert_eq!(rule(url, Entry::Sasl, false), Ok(Demand::Login), "{url}");
            assert!(rule(url, Entry::Open, false).unwrap_err().contains("ottla.console.oidc.issuer"), "{url}");
        }
    }

    #[test]
    fn host_must_be_a_name_that_cannot_be_pointed_elsewhere() {
        for host in ["localhost", "LOCALHOST:8080", "127.0.0.1:80", "[::1]", "[::1]:8080"] {
            assert!(is_loopback_host(host), "{host}");
        }
        for host in
            ["", "shop.example", "localhost.example:1", "127.0.0.1.example", "localhost:1@a.example", "0.0.0.0:1"]
        {
            assert!(!is_loopback_host(host), "{host}");
        }
    }

    #[test]
    fn origin_must_have_the_host_and_the_port() {
        let is_same = |origin: Option<&str>| {
            let mut headers = HeaderMap::new();
            headers.insert(HOST, "a.example:8080".parse().unwrap());
            headers.extend(origin.map(|origin| (ORIGIN, origin.parse().unwrap())));
            is_same_origin(&headers)
        };
        assert!(is_same(Some("http://a.example:8080")) && is_same(Some("https://A.example:8080")));
        for other in [None, Some("null"), Some("http://a.example"), Some("http://a.example:8080.b.example")] {
            assert!(!is_same(other), "{other:?}");
        }
    }
}
