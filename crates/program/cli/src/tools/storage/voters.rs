//! The first voters of a quorum as `--initial-controllers` lists them (KIP-853).

use crate::failure::Failure;
use ottla_metadata::settings::BrokerConfig;
use ottla_raft::state::ids::{Endpoint, ReplicaKey, Voter, VoterSet};
use ottla_wire::Uuid;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;

/// Reads `id@host:port:directory-id,…`.
pub(super) fn parse(text: &str, config: &BrokerConfig) -> Result<VoterSet, Failure> {
    let mut voters = Vec::new();
    let mut ids = BTreeSet::new();
    for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let voter = voter(part, &config.quorum.listener).ok_or_else(|| {
            Failure::new(format!("--initial-controllers: {part:?} is not of the form id@host:port:directory-id"))
        })?;
        if !ids.insert(voter.key.id) {
            return Err(Failure::new(format!("Node id {} was specified more than once.", voter.key.id)));
        }
        voters.push(voter);
    }
    if voters.is_empty() {
        return Err(Failure::new("--initial-controllers names no controller"));
    }
    Ok(VoterSet::new(voters))
}

fn voter(text: &str, listener: &str) -> Option<Voter> {
    let (id, rest) = text.split_once('@')?;
    let id: i32 = id.parse().ok().filter(|id| *id >= 0)?;
    let (address, directory) = rest.rsplit_once(':')?;
    let (host, port) = address.rsplit_once(':')?;
    // Only an address of IPv6 has colons, and stands in brackets then.
    let host =
        host.strip_prefix('[').map_or(Some(host).filter(|host| !host.contains(':')), |host| host.strip_suffix(']'))?;
    let endpoint = Endpoint { listener: listener.to_owned(), host: host.to_owned(), port: port.parse().ok()? };
    let key = ReplicaKey::new(BrokerId(id), Uuid::parse(directory)?);
    (!host.is_empty()).then(|| Voter { key, endpoints: vec![endpoint], kraft_versions: (0, 1) })
}

#[cfg(test)]
mod tests {
    use super::voter;

    #[test]
    fn a_voter_is_id_host_port_and_directory() {
        let read = |text: &str| {
            let voter = voter(text, "CONTROLLER")?;
            let endpoint = &voter.endpoints[0];
            Some(format!("{} {} {}", voter.key.id.0, endpoint.host, endpoint.port))
        };
        assert_eq!(read("3@example.com:9093:JEXY6aqzQY-32P5TStzaFg").as_deref(), Some("3 example.com 9093"));
        assert_eq!(read("3@[::1]:9093:JEXY6aqzQY-32P5TStzaFg").as_deref(), Some("3 ::1 9093"));
        for wrong in
            ["3@localhost:9093", "-1@localhost:9093:JEXY6aqzQY-32P5TStzaFg", "3@::1:9093:JEXY6aqzQY-32P5TStzaFg"]
        {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }
}
