//! The headers by which a request shows the site that it belongs to.

use ottla_host::http::HeaderMap;
use ottla_host::http::header::{HOST, HeaderName, ORIGIN};
use std::net::IpAddr;

/// Returns whether a host name or address, without port and brackets, can only be this machine.
pub(super) fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Returns whether `Host` names this machine. A foreign domain can be pointed at 127.0.0.1, and its pages could then read ours.
pub(super) fn names_loopback(headers: &HeaderMap) -> bool {
    let authority = text(headers, &HOST);
    let is_port = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
    let host = authority.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(authority, |(host, _)| host);
    is_loopback(host.trim_matches(['[', ']']))
}

/// Returns whether `Origin` has the host and the port of `Host`.
pub(super) fn is_same(headers: &HeaderMap) -> bool {
    let authority = text(headers, &ORIGIN).split_once("://").map(|(_, authority)| authority);
    authority.is_some_and(|authority| !authority.is_empty() && authority.eq_ignore_ascii_case(text(headers, &HOST)))
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}
