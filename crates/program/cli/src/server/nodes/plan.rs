//! The nodes of a cluster on one machine: addresses, directories and settings, computed from the command line.

use crate::configuration;
use crate::failure::Failure;
use crate::server::{QuickStart, quick};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// Largest number of nodes in one start.
pub(crate) const NODES_MAX: i64 = 9;
/// Replicas of a topic, unless there are fewer nodes (Kafka's own choice for its internal topics).
const REPLICAS: usize = 3;
/// Port of the first node's metrics; each other node has the next one.
const METRICS_PORT: u16 = 9404;
/// Name of the listener between controllers.
pub(super) const CONTROLLER: &str = "CONTROLLER";
/// Setting that names all controllers.
pub(super) const CONTROLLERS: &str = "controller.quorum.bootstrap.servers";

/// What all nodes have in common.
const COMMON: [(&str, &str); 4] = [
    ("process.roles", "broker,controller"),
    ("controller.listener.names", CONTROLLER),
    ("inter.broker.listener.name", "PLAINTEXT"),
    ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"),
];

/// Setting with the address of a node's metrics.
const METRICS: &str = "ottla.http.listener";

/// Settings that differ from node to node, so that one `--override` for all of them would break the cluster.
const OF_ONE_NODE: [&str; 12] = [
    "advertised.listeners",
    "broker.id",
    CONTROLLERS,
    "controller.quorum.voters",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "node.id",
    METRICS,
    "process.roles",
    "controller.listener.names",
];

/// One node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Node {
    /// `node.id`, from 1 on.
    pub(super) id: i32,
    /// Its data directory, relative if the user gave it so.
    pub(super) data: PathBuf,
    /// `host:port` for clients and other brokers.
    pub(super) broker: String,
    /// `host:port` for other controllers.
    pub(super) controller: String,
    /// `host:port` of its metrics; empty for none.
    pub(super) metrics: String,
}

/// Returns the nodes that the arguments ask for. `controllers` has the addresses of controllers that were formatted before:
/// the voters know each other by them, so they stay when `--listen` changes.
pub(super) fn nodes(arguments: &QuickStart, controllers: &[String]) -> Result<Vec<Node>, Failure> {
    let (host, port) = first_address(&arguments.listen)?;
    let mut nodes = Vec::new();
    for index in 0..u16::from(arguments.nodes) {
        let next = |base: u16, step: u16| {
            let beyond = || Failure::new(format!("--listen {}: there are not enough ports above it", arguments.listen));
            base.checked_add(step).ok_or_else(beyond)
        };
        let controller = format!("127.0.0.1:{}", next(port, 2 * index + 1)?);
        nodes.push(Node {
            id: i32::from(index) + 1,
            data: directory(&arguments.data, index + 1),
            broker: format!("{host}:{}", next(port, 2 * index)?),
            controller: controllers.get(usize::from(index)).cloned().unwrap_or(controller),
            metrics: format!("127.0.0.1:{}", METRICS_PORT + index),
        });
    }
    check_ports(arguments, &nodes)?;
    Ok(nodes)
}

/// The directory of a node: beside that of a single node, since Kafka accepts only partitions inside a log directory.
pub(super) fn directory(data: &Path, id: u16) -> PathBuf {
    let mut name = data.as_os_str().to_owned();
    name.push(format!("-{id}"));
    PathBuf::from(name)
}

/// Reads `--listen` as the address of the first node, at which the others find it.
fn first_address(listen: &str) -> Result<(&str, u16), Failure> {
    let parts = listen.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    let (host, port) =
        parts.ok_or_else(|| Failure::new(format!("--listen {listen:?} is not of the form host:port")))?;
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    if bare.is_empty() || bare.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified()) {
        let text = format!("--listen {listen}: the nodes of a cluster need an address at which others find them");
        return Err(Failure::new(text));
    }
    if port == 0 {
        return Err(Failure::new(format!("--listen {listen}: the nodes of a cluster need a fixed port")));
    }
    Ok((host, port))
}

fn check_ports(arguments: &QuickStart, nodes: &[Node]) -> Result<(), Failure> {
    let mut seen = BTreeSet::new();
    for address in nodes.iter().flat_map(|node| [&node.broker, &node.controller]) {
        let port = address.rsplit_once(':').map(|(_, port)| port);
        if !seen.insert(port) {
            let text = format!(
                "--listen {}: {address} is needed twice, because the controllers keep the ports of their first start",
                arguments.listen
            );
            return Err(Failure::new(text));
        }
    }
    Ok(())
}

impl Node {
    /// The settings of this node among `nodes`.
    pub(super) fn settings(&self, nodes: &[Node], arguments: &QuickStart) -> Result<BTreeMap<String, String>, Failure> {
        let replicas = nodes.len().min(REPLICAS);
        // One node may be missing. Fewer than three replicas would then take no records if two had to have them.
        let min_isr = if replicas < REPLICAS { 1 } else { REPLICAS - 1 };
        let controllers: Vec<&str> = nodes.iter().map(|node| node.controller.as_str()).collect();
        let mut settings: BTreeMap<String, String> =
            COMMON.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let data = std::path::absolute(&self.data).unwrap_or_else(|_| self.data.clone());
        let own = [
            ("node.id", self.id.to_string()),
            ("listeners", format!("PLAINTEXT://{},{CONTROLLER}://{}", self.broker, self.controller)),
            (CONTROLLERS, controllers.join(",")),
            ("log.dirs", data.display().to_string()),
            (METRICS, self.metrics.clone()),
            ("default.replication.factor", replicas.to_string()),
            ("min.insync.replicas", min_isr.to_string()),
            ("offsets.topic.replication.factor", replicas.to_string()),
            ("transaction.state.log.replication.factor", replicas.to_string()),
            ("transaction.state.log.min.isr", min_isr.to_string()),
            ("share.coordinator.state.topic.replication.factor", replicas.to_string()),
            ("share.coordinator.state.topic.min.isr", min_isr.to_string()),
        ];
        settings.extend(own.map(|(key, value)| (key.to_owned(), value)));
        if arguments.durable {
            settings.insert("ottla.durable.acks".to_owned(), "true".to_owned());
        }
        let mut given = BTreeMap::new();
        configuration::add(&mut given, &arguments.overrides)?;
        // No metrics at all is the same for all nodes.
        let differs = |(name, value): &(&String, &String)| {
            OF_ONE_NODE.contains(&name.as_str()) && (name.as_str(), value.as_str()) != (METRICS, "")
        };
        if let Some((name, _)) = given.iter().find(differs) {
            let text = format!(
                "--override {name}: each node of a cluster has a value of its own; use --listen and --data, or `ottla server`"
            );
            return Err(Failure::new(text));
        }
        settings.extend(given);
        quick::add_kind(&mut settings, arguments);
        if self.id != 1 {
            crate::server::lake::leave_ports_to_first_node(&mut settings);
            crate::server::registry::use_that_of_first_node(&mut settings);
        }
        // Only one process can have a port, so the servers beside the brokers run in the first node.
        settings.retain(|name, _| self.id == 1 || !configuration::BESIDE.iter().any(|prefix| name.starts_with(prefix)));
        Ok(settings)
    }
}

#[cfg(test)]
mod tests {
    use super::{Node, nodes};
    use crate::failure::Failure;
    use crate::server::QuickStart;
    use clap::{Args, FromArgMatches};
    use std::path::Path;

    fn arguments(line: &str) -> QuickStart {
        let command = QuickStart::augment_args(clap::Command::new("ottla"));
        QuickStart::from_arg_matches(&command.get_matches_from(line.split(' '))).unwrap()
    }

    fn planned(line: &str) -> Result<Vec<Node>, Failure> {
        nodes(&arguments(line), &[])
    }

    #[test]
    fn only_the_first_node_has_the_proxy_and_the_registry() {
        let line = "ottla --nodes 3 --override ottla.rest.listeners=http://a:1 --override schema.registry.listeners=http://a:2";
        let nodes = planned(line).unwrap();
        let ports = |node: &Node| {
            let settings = node.settings(&nodes, &arguments(line)).unwrap();
            settings.iter().filter(|(name, value)| name.ends_with(".listeners") && value.contains("//a:")).count()
        };
        assert_eq!(nodes.iter().map(ports).collect::<Vec<_>>(), [2, 0, 0]);
    }

    #[test]
    fn each_node_has_its_ports_and_its_directory_beside_that_of_a_single_node() {
        let nodes = planned("ottla --nodes 3").unwrap();
        let brokers: Vec<&str> = nodes.iter().map(|node| node.broker.as_str()).collect();
        let controllers: Vec<&str> = nodes.iter().map(|node| node.controller.as_str()).collect();
        assert_eq!(brokers, ["127.0.0.1:9092", "127.0.0.1:9094", "127.0.0.1:9096"]);
        assert_eq!(controllers, ["127.0.0.1:9093", "127.0.0.1:9095", "127.0.0.1:9097"]);
        assert_eq!(nodes[2].data, Path::new("./ottla-data-3"));
        assert_eq!(nodes[2].metrics, "127.0.0.1:9406");
    }

    #[test]
    fn controllers_keep_their_first_addresses() {
        let before: Vec<String> = planned("ottla --nodes 3").unwrap().into_iter().map(|node| node.controller).collect();
        let moved = nodes(&arguments("ottla --nodes 3 --listen 127.0.0.1:19092"), &before).unwrap();
        assert_eq!([&*moved[1].broker, &*moved[1].controller], ["127.0.0.1:19094", "127.0.0.1:9095"]);
        let overlapping = nodes(&arguments("ottla --nodes 3 --listen 127.0.0.1:9093"), &before).unwrap_err();
        assert!(overlapping.to_string().contains("is needed twice"), "{overlapping}");
    }

    #[test]
    fn others_must_be_able_to_find_a_node() {
        for listen in ["0.0.0.0:9092", "[::]:9092", ":9092", "localhost:0", "localhost", "localhost:65534"] {
            assert!(planned(&format!("ottla --nodes 3 --listen {listen}")).is_err(), "{listen}");
        }
    }

    #[test]
    fn topics_have_a_replica_on_each_of_three_nodes_and_work_without_one_of_them() {
        let given = arguments("ottla --nodes 5 --durable --override num.partitions=7");
        let nodes = nodes(&given, &[]).unwrap();
        let settings = nodes[4].settings(&nodes, &given).unwrap();
        let expected = [
            ("node.id", "5"),
            ("default.replication.factor", "3"),
            ("min.insync.replicas", "2"),
            ("transaction.state.log.min.isr", "2"),
            ("num.partitions", "7"),
            ("ottla.durable.acks", "true"),
            ("listeners", "PLAINTEXT://127.0.0.1:9100,CONTROLLER://127.0.0.1:9101"),
        ];
        for (name, value) in expected {
            assert_eq!(settings[name], value, "{name}");
        }
    }

    #[test]
    fn a_setting_of_one_node_is_not_given_to_all() {
        let given = arguments("ottla --nodes 3 --override node.id=7");
        let nodes = nodes(&given, &[]).unwrap();
        assert!(nodes[0].settings(&nodes, &given).unwrap_err().to_string().contains("node.id"));
        let given = arguments("ottla --nodes 3 --override ottla.http.listener=127.0.0.1:1");
        assert!(nodes[0].settings(&nodes, &given).is_err());
    }

    #[test]
    fn all_nodes_can_go_without_metrics() {
        let given = arguments("ottla --nodes 3 --override ottla.http.listener=");
        let nodes = nodes(&given, &[]).unwrap();
        assert!(nodes.iter().all(|node| node.settings(&nodes, &given).unwrap()["ottla.http.listener"].is_empty()));
    }
}
