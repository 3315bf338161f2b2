//! Where this node runs, for the guards of object stores.

use ottla_guard::Place;
use ottla_host::Host;
use ottla_metadata::BrokerConfig;

/// Returns a place that a copy of the node's disks does not have, because its boot, device or inode differs.
#[must_use]
pub fn place_of(host: &Host, config: &BrokerConfig) -> Place {
    let address = config.given.get("advertised.listeners").or(config.given.get("listeners"));
    let site = format!("{} {} {}", config.node_id, address.map_or("", String::as_str), config.log_dirs.join(","));
    let mounts = config.log_dirs.iter().map(|dir| host.disk.mount_id(dir.as_ref()));
    Place::new(&site, &[host.disk.boot_id()].into_iter().chain(mounts).collect::<Vec<_>>())
}
