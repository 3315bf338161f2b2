//! The host names that no stranger can point at this machine.

use ottla_host::net::is_loopback;
use ottla_host::setting::{Kind, Setting};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::LazyLock;

/// The setting with the further names for [`serves_host`].
pub const ALLOWED_HOSTS: Setting = Setting::new("ottla.allowed.hosts", Kind::List, "").doc(
    "Further host names that are served on a loopback address without a login, such as that of a reverse proxy or a \
     sidecar, or `*`.",
);

/// The names of this machine, in lower case. They are read when the first unusual name arrives.
static OF_MACHINE: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let read = |path| std::fs::read_to_string(path).unwrap_or_default().to_ascii_lowercase();
    names_in(&ottla_host::real::host_name().to_ascii_lowercase(), &read("/etc/hosts"), &read("/etc/resolv.conf"))
});

/// Returns the host of `host`, `host:port` or `[address]:port`.
#[must_use]
pub fn host_of(authority: &str) -> &str {
    let is_port = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
    let host = authority.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(authority, |(host, _)| host);
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
}

/// Returns whether a server without a login serves a host: one of its machine, or one of `allowed`. Each of those may have a port,
/// and `*` stands for all.
#[must_use]
pub fn serves_host(allowed: &[String], host: &str) -> bool {
    let is_named = |named: &String| named == "*" || host_of(named).eq_ignore_ascii_case(host.trim_end_matches('.'));
    allowed.iter().any(is_named) || is_own(host)
}

/// Returns whether a host is an address, `localhost`, or a name of this machine.
fn is_own(host: &str) -> bool {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    is_loopback(&host) || host.parse::<IpAddr>().is_ok() || host.ends_with(".localhost") || OF_MACHINE.contains(&host)
}

/// Returns the host name alone and in each domain of the resolver, and the names that the file `hosts` has for this machine.
fn names_in(machine: &str, hosts: &str, resolver: &str) -> BTreeSet<String> {
    let short = machine.split('.').next().unwrap_or(machine);
    let mut names = BTreeSet::from([machine.to_owned(), short.to_owned(), format!("{short}.local")]);
    for line in hosts.lines().chain(resolver.lines()) {
        let words: Vec<&str> = line.split('#').next().unwrap_or_default().split_whitespace().collect();
        match words.as_slice() {
            ["domain" | "search", domains @ ..] => {
                names.extend(domains.iter().map(|domain| format!("{short}.{}", domain.trim_end_matches('.'))));
            }
            [address, listed @ ..] if is_loopback(address) || listed.contains(&machine) || listed.contains(&short) => {
                names.extend(listed.iter().map(|name| (*name).to_owned()));
            }
            _ => {}
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::{host_of, is_own, names_in};

    #[test]
    fn host_must_be_a_name_that_cannot_be_pointed_elsewhere() {
        for host in ["localhost", "LOCALHOST.:8080", "a.localhost", "127.0.0.1:80", "0.0.0.0:1", "[::1]", "[::1]:8080"]
        {
            assert!(is_own(host_of(host)), "{host}");
        }
        for host in ["shop.example", "localhost.example:1", "127.0.0.1.example", "localhost:1@a.example"] {
            assert!(!is_own(host_of(host)), "{host}");
        }
    }

    #[test]
    fn machine_has_its_names_of_the_hosts_file_and_of_its_domains() {
        let hosts = "127.0.0.1 kafka # old\n192.0.2.1 box.lab.example box\n192.0.2.2 other\n#127.0.0.1 gone";
        let names = names_in("box", hosts, "nameserver 127.0.0.53\nsearch corp.example.");
        assert_eq!(Vec::from_iter(names), ["box", "box.corp.example", "box.lab.example", "box.local", "kafka"]);
    }
}
