//! The name under which other machines reach this one.

use std::fs::read_to_string;
use std::net::ToSocketAddrs;

/// The machine has no name that leads to it.
#[derive(Debug, thiserror::Error)]
#[error(
    "the name {0:?} of this machine cannot be resolved, so a listener without a host is announced as localhost, which no \
     other machine reaches; name the host in advertised.listeners"
)]
pub struct Nameless(String);

/// Returns the name that a listener without a host announces. As in Kafka, it has the domain that `/etc/hosts` gives it.
pub fn name() -> Result<String, Nameless> {
    let short = ottla_host::real::host_name();
    let hosts = read_to_string("/etc/hosts").unwrap_or_default();
    let name = qualified(&short, &hosts);
    if (name, 0).to_socket_addrs().is_ok() { Ok(name.to_owned()) } else { Err(Nameless(name.to_owned())) }
}

fn qualified<'a>(short: &'a str, hosts: &'a str) -> &'a str {
    let mut lines = hosts.lines().map(|line| line.split('#').next().unwrap_or_default().split_whitespace().skip(1));
    let canonical = lines.find(|names| names.clone().any(|name| name == short)).and_then(|mut names| names.next());
    canonical.filter(|name| name.split('.').next() == Some(short)).unwrap_or(short)
}

#[cfg(test)]
mod tests {
    use super::qualified;

    #[test]
    fn name_gets_its_domain_and_never_becomes_localhost() {
        let hosts = "127.0.0.1 localhost one\n# 10.0.0.9 two.old two\n10.0.0.2 two.kafka.svc two";
        assert_eq!(["one", "two", "three"].map(|short| qualified(short, hosts)), ["one", "two.kafka.svc", "three"]);
    }
}
