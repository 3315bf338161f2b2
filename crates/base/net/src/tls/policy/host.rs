//! Whether a server's certificate names the host that a client has connected to.

use super::Certificate;
use super::refusal::{Reason, Untrusted, shortened};
use std::net::IpAddr;
use x509_parser::prelude::GeneralName;

/// Checks a host as Java's TLS does.
pub(in crate::tls) fn check_host(certificate: &Certificate<'_>, host: &str) -> Result<(), Untrusted> {
    certificate.require(!host.contains('_'), Reason::Underscore(host.to_owned()))?;
    check_named(certificate, host)
}

/// An address must be an alternative name. The common name counts only without any DNS name.
fn check_named(certificate: &Certificate<'_>, host: &str) -> Result<(), Untrusted> {
    let addresses = addresses(certificate);
    let mut names = dns_names(certificate);
    if names.is_empty() {
        names.extend(certificate.common_name());
    }
    names.retain(|name| name.parse::<IpAddr>().is_err());
    let is_named = match host.parse::<IpAddr>() {
        Ok(address) => addresses.contains(&address),
        Err(_) => names.iter().any(|name| covers(name, host.strip_suffix('.').unwrap_or(host))),
    };
    names.extend(addresses.iter().map(IpAddr::to_string));
    certificate.require(is_named, Reason::Host { host: host.to_owned(), names: shortened(&names.join(", ")) })
}

/// Checks that the certificate of a database names `host`. The clients of databases also take an address that is written as a
/// DNS name or, in a certificate without addresses, as the common name, and a host with an underscore.
///
/// # Errors
/// The certificate is malformed, or names other hosts.
pub fn check_database_host(der: &[u8], host: &str) -> Result<(), Untrusted> {
    let certificate = Certificate::parse(der)?;
    let mut names = dns_names(&certificate);
    names.extend(certificate.common_name().filter(|_| addresses(&certificate).is_empty()));
    if host.parse::<IpAddr>().is_ok_and(|address| names.iter().any(|name| name.parse() == Ok(address))) {
        return Ok(());
    }
    check_named(&certificate, host)
}

fn dns_names(certificate: &Certificate<'_>) -> Vec<String> {
    let names = certificate.alternative_names().iter();
    names
        .filter_map(|name| if let GeneralName::DNSName(name) = name { Some((*name).to_owned()) } else { None })
        .collect()
}

fn addresses(certificate: &Certificate<'_>) -> Vec<IpAddr> {
    certificate.alternative_names().iter().filter_map(address).collect()
}

/// Returns None for a name of another kind.
pub(in crate::tls) fn address(name: &GeneralName<'_>) -> Option<IpAddr> {
    let GeneralName::IPAddress(bytes) = *name else { return None };
    <[u8; 4]>::try_from(bytes).map(IpAddr::from).or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// Returns whether a text could match a host.
pub(super) fn is_dns_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_*".contains(&byte);
    text.split('.').all(|label| !label.is_empty() && label.bytes().all(is_allowed))
}

/// Returns whether a name stands for `host`. The first of several labels may have a star, as in `kafka-*.example.com`.
pub(super) fn covers(name: &str, host: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let host = host.to_ascii_lowercase();
    let Some((before, after)) = name.split_once('*') else { return name == host && is_dns_name(&name) };
    let starred = host.strip_prefix(before).and_then(|rest| rest.strip_suffix(after));
    is_dns_name(&host)
        && !before.contains('.')
        && after.contains('.')
        && starred.is_some_and(|part| !part.contains('.'))
}
