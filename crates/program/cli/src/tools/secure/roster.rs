//! The machines of a secured cluster, and the file `cluster.properties` that keeps them between runs.

use crate::failure::{Failure, While};
use crate::{properties, text};
use ottla_host::net::is_loopback;
use ottla_net::tls::certified_hosts;
use std::fmt::Write as _;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::str::FromStr;

const FILE: &str = "cluster.properties";
/// The port of clients. Controllers have the next one, and brokers the one after that.
const PORT: u16 = 9092;
const PORTS: u16 = 3;
/// Controllers of a cluster with as many machines or more. A smaller cluster has one, because two would need each other.
const CONTROLLERS: usize = 3;

/// Where a machine is reached.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Address {
    /// A name in lower case, or an address without brackets.
    pub(super) host: String,
    /// The first of its three ports.
    pub(super) port: u16,
}

/// A node of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Machine {
    pub(super) id: i32,
    pub(super) address: Address,
    pub(super) is_controller: bool,
    /// Whether its files are in the authority's folder itself, as for a cluster that began with one machine.
    pub(super) is_in_root: bool,
    /// Further names in its certificate.
    aliases: Vec<String>,
}

/// A cluster and its nodes.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Roster {
    pub(super) cluster_id: String,
    /// Replicas of new topics.
    pub(super) replicas: usize,
    pub(super) machines: Vec<Machine>,
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Address, String> {
        let text = text.trim().to_ascii_lowercase();
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if !host.contains(':') || host.ends_with(']') => (host, port.parse().ok()),
            Some(_) | None => (text.as_str(), Some(PORT)),
        };
        let host = host.trim_matches(['[', ']']);
        let is_label = |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        match port.filter(|port| (1..=u16::MAX - PORTS).contains(port)) {
            Some(port) if host.parse::<IpAddr>().is_ok() || host.split('.').all(is_label) => {
                Ok(Address { host: host.to_owned(), port })
            }
            Some(_) | None => {
                Err("a machine is a host name or an address, with or without a port, such as kafka1".to_owned())
            }
        }
    }
}

impl Address {
    /// Returns `host:port` of the listener for clients.
    pub(super) fn clients(&self) -> String {
        self.at(self.port)
    }

    /// Returns `host:port` of the controller's listener.
    pub(super) fn controller(&self) -> String {
        self.at(self.port + 1)
    }

    /// Returns `host:port` of the listener for other brokers.
    pub(super) fn brokers(&self) -> String {
        self.at(self.port + 2)
    }

    fn check_reachable(&self) -> Result<(), Failure> {
        if self.host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified()) {
            return Err(Failure::new(format!(
                "clients cannot connect to {}: give the name or address at which they reach the machine. The node \
                 listens on all addresses in any case",
                self.host
            )));
        }
        Ok(())
    }

    fn at(&self, port: u16) -> String {
        if self.host.contains(':') { format!("[{}]:{port}", self.host) } else { format!("{}:{port}", self.host) }
    }
}

impl Machine {
    /// Returns its folder, given that of the authority.
    pub(super) fn dir(&self, root: &Path) -> PathBuf {
        // scp takes a colon for the end of a host name.
        let name = self.address.host.replace(':', "-");
        match self.address.port {
            _ if self.is_in_root => root.to_owned(),
            PORT => root.join(name),
            port => root.join(format!("{name}-{port}")),
        }
    }

    /// Returns the names and addresses of its certificate.
    pub(super) fn names(&self) -> Vec<String> {
        let mut names = self.aliases.clone();
        names.extend([&self.address.host, "localhost", "127.0.0.1"].map(str::to_owned));
        names.sort();
        names.dedup();
        names
    }
}

impl Roster {
    /// Returns a cluster of this machine alone. Clients are told the first name.
    fn alone(cluster_id: String, aliases: Vec<String>) -> Roster {
        let address = Address { host: aliases.first().map_or("localhost", String::as_str).to_owned(), port: PORT };
        let machine = Machine { id: 1, address, is_controller: true, is_in_root: true, aliases };
        Roster { cluster_id, replicas: 1, machines: vec![machine] }
    }

    /// Returns the cluster of `--host`. Its port is that of the first name.
    pub(super) fn of_hosts(cluster_id: String, hosts: &[String]) -> Result<Roster, Failure> {
        // A certificate may have names that no machine can have, such as `*.example.com`.
        let read = |host: &String| match host.parse::<Address>() {
            Err(_) if !host.contains(':') => Ok(Address { host: host.clone(), port: PORT }),
            parsed => parsed.map_err(|reason| Failure::new(format!("--host {host}: {reason}"))),
        };
        let addresses = hosts.iter().map(read).collect::<Result<Vec<Address>, Failure>>()?;
        let first = addresses.first().ok_or_else(|| Failure::new("--host names this machine"))?;
        first.check_reachable()?;
        if let Some(other) = addresses.iter().find(|other| other.port != PORT && other.port != first.port) {
            let other = other.clients();
            return Err(Failure::new(format!("--host {other}: the node has one port, which the first --host names")));
        }
        let mut roster = Roster::alone(cluster_id, addresses.iter().map(|address| address.host.clone()).collect());
        roster.machines[0].address = first.clone();
        Ok(roster)
    }

    /// Returns a new cluster, whose first machines are controllers too.
    pub(super) fn of(cluster_id: String, addresses: &[Address]) -> Result<Roster, Failure> {
        let mut roster = Roster { cluster_id, replicas: addresses.len().min(CONTROLLERS), machines: Vec::new() };
        for address in addresses {
            roster.add(address)?;
        }
        let controllers = if addresses.len() < CONTROLLERS { 1 } else { CONTROLLERS };
        roster.machines.iter_mut().take(controllers).for_each(|machine| machine.is_controller = true);
        Ok(roster)
    }

    /// Returns the machine that had this address, with its id and roles, or else a new broker.
    pub(super) fn admit(&mut self, address: &Address) -> Result<Machine, Failure> {
        match self.machines.iter().find(|machine| machine.address == *address) {
            Some(former) if former.is_controller && self.controllers().count() == 1 => Err(Failure::new(format!(
                "{} is the only controller, so no other node has its metadata: restore it from a backup",
                address.host
            ))),
            Some(former) => Ok(former.clone()),
            None if !is_loopback(&address.host) && self.controllers().all(|own| is_loopback(&own.address.host)) => {
                let host = &address.host;
                Err(Failure::new(format!(
                    "{host} cannot reach a controller on loopback: begin a cluster with --host NAME"
                )))
            }
            None => self.add(address),
        }
    }

    pub(super) fn controllers(&self) -> impl Iterator<Item = &Machine> {
        self.machines.iter().filter(|machine| machine.is_controller)
    }

    fn add(&mut self, address: &Address) -> Result<Machine, Failure> {
        address.check_reachable()?;
        let is_near =
            |other: &&Machine| other.address.host == address.host && other.address.port.abs_diff(address.port) < PORTS;
        if let Some(other) = self.machines.iter().find(is_near) {
            let (one, other) = (address.clients(), other.address.clients());
            return Err(Failure::new(format!("{one} and {other} overlap: each node takes {PORTS} ports in a row")));
        }
        let id = self.machines.iter().map(|machine| machine.id).max().unwrap_or(0).saturating_add(1);
        let machine =
            Machine { id, address: address.clone(), is_controller: false, is_in_root: false, aliases: Vec::new() };
        self.machines.push(machine.clone());
        Ok(machine)
    }

    /// Reads the machine in the authority's folder, if there is one, and those of `cluster.properties`.
    pub(super) fn read(root: &Path) -> Result<Roster, Failure> {
        let file = root.join(FILE);
        let first = root.join("node.pem").exists().then(|| Roster::read_first(root)).transpose()?;
        let mut roster = match first {
            Some(roster) if !file.exists() => return Ok(roster),
            Some(roster) => roster,
            None => Roster { cluster_id: String::new(), replicas: 1, machines: Vec::new() },
        };
        for (name, value) in properties::read(&file)? {
            let wrong = || Failure::new(format!("{}: {name}={value} is not a line of `ottla secure`", file.display()));
            match name.split_once('.').ok_or_else(wrong)? {
                ("cluster", "id") => value.trim().clone_into(&mut roster.cluster_id),
                ("replication", "factor") => roster.replicas = value.trim().parse().map_err(|_| wrong())?,
                (role @ ("controller" | "broker"), id) => roster.machines.push(Machine {
                    id: id.parse().map_err(|_| wrong())?,
                    address: value.parse().map_err(|_| wrong())?,
                    is_controller: role == "controller",
                    is_in_root: false,
                    aliases: Vec::new(),
                }),
                _ => return Err(wrong()),
            }
        }
        roster.machines.sort_by_key(|machine| machine.id);
        Ok(roster)
    }

    fn read_first(root: &Path) -> Result<Roster, Failure> {
        let value = |file: &str, name: &str| {
            let value = properties::read(&root.join(file))?.remove(name);
            value.ok_or_else(|| Failure::new(format!("{} has no {name}", root.join(file).display())))
        };
        let certificate = root.join("node.pem");
        let names = certified_hosts(&text::read_properties(&certificate)?);
        let names = names.during(|| format!("read {}", certificate.display()))?;
        let mut roster = Roster::alone(value("data/meta.properties", "cluster.id")?, names);
        let controller = value("server.properties", "controller.quorum.bootstrap.servers")?.parse::<Address>();
        let Address { host, port } = controller.during(|| "read controller.quorum.bootstrap.servers".to_owned())?;
        roster.machines[0].address = Address { host, port: port - 1 };
        Ok(roster)
    }

    /// Writes `cluster.properties`, unless the folder's own machine is the whole cluster.
    pub(super) fn write(&self, root: &Path) -> Result<(), Failure> {
        if self.machines.iter().all(|machine| machine.is_in_root) {
            return Ok(());
        }
        let mut text = "# The nodes for `ottla secure --join` and `--renew`. Controllers are brokers too.\n".to_owned();
        let _ = writeln!(text, "cluster.id={}\nreplication.factor={}", self.cluster_id, self.replicas);
        for machine in self.machines.iter().filter(|machine| !machine.is_in_root) {
            let role = if machine.is_controller { "controller" } else { "broker" };
            let _ = writeln!(text, "{role}.{}={}", machine.id, machine.address.clients());
        }
        super::write(&root.join(FILE), &text)
    }
}
