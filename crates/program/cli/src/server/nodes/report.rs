//! What a person reads about a cluster on one machine: the banner, and a line when a node has ended.

use super::directories::Directories;
use super::plan::Node;
use super::{brokers, settings_file, typed};
use crate::server::banner::DEMO;
use std::fmt;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

/// What the banner says.
pub(super) struct Banner<'a> {
    /// Time from the start of the process until all nodes were in the cluster.
    pub(super) ready_after: Duration,
    /// The nodes.
    pub(super) nodes: &'a [Node],
    /// Process id of each node.
    pub(super) processes: Vec<u32>,
    /// What was found in the data directories.
    pub(super) directories: &'a Directories,
    /// Whether acknowledgements wait for the device.
    pub(super) durable: bool,
    /// The first node's lines about the servers beside it.
    pub(super) beside: &'a [String],
    /// What to know about this build.
    pub(super) build: Option<&'a str>,
    /// Whether the demo runs.
    pub(super) has_demo: bool,
    /// The path that this program was started by.
    pub(super) program: String,
}

impl fmt::Display for Banner<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (version, ready) = (env!("CARGO_PKG_VERSION"), self.ready_after.as_millis());
        let count = self.nodes.len();
        writeln!(f, "ottla {version} · Kafka 4.4 protocol · {count} nodes ready in {ready} ms")?;
        for line in self.beside {
            writeln!(f, "{line}")?;
        }
        for (node, process) in self.nodes.iter().zip(&self.processes) {
            let (broker, data) = (local(&node.broker), node.data.display());
            writeln!(f, "  node {}      {broker}   process {process}   {data}", node.id)?;
        }
        let Directories { cluster_id, is_new, joining } = self.directories;
        let age = if *is_new { "new" } else { "found" };
        let durable = if self.durable { "; acks survive power loss" } else { "" };
        writeln!(f, "  cluster     {cluster_id}, {age}{durable}")?;
        for id in joining {
            writeln!(f, "  node {id} had no data: it copies that of the others and has no vote among the controllers")?;
        }
        if let Some(build) = self.build {
            writeln!(f, "  build       {build}")?;
        }
        if self.has_demo {
            writeln!(f, "{DEMO}")?;
        }
        let at = local(&brokers(self.nodes));
        writeln!(f, "try   {} console-producer --topic hello --bootstrap-server {at}", self.program)?;
        // More than half of the controllers must run, so two nodes cannot lose one.
        match self.processes.as_slice() {
            [_, _, .., last] if joining.is_empty() => writeln!(f, "      kill -9 {last}     the others go on")?,
            [_, _] => writeln!(f, "both nodes must run; --nodes 3 survives the loss of one")?,
            _ => {}
        }
        write!(f, "Ctrl-C stops all of them cleanly")
    }
}

/// Addresses as a person types them.
fn local(addresses: &str) -> String {
    addresses.replace("127.0.0.1:", "localhost:")
}

/// Returns the line about the node with this index, whose process has ended. `serving` are the nodes that still take
/// connections.
pub(super) fn ended(nodes: &[Node], index: usize, status: ExitStatus, serving: &[usize], program: &str) -> String {
    let node = &nodes[index];
    let how = match (status.signal(), status.code()) {
        (Some(signal), _) => format!("was killed by signal {signal}"),
        (None, Some(0)) => "has stopped".to_owned(),
        (None, code) => format!("has failed with exit code {}", code.unwrap_or_default()),
    };
    let others: Vec<String> = serving.iter().map(|index| nodes[*index].id.to_string()).collect();
    let rest = match others.as_slice() {
        [] => "no node is left".to_owned(),
        _ if others.len() * 2 <= nodes.len() => {
            format!("{} cannot go on without a majority of {}", listed("node", &others), nodes.len())
        }
        [one] => format!("node {one} is running"),
        _ => format!("{} are running", listed("node", &others)),
    };
    let settings = typed(&settings_file(node));
    format!("node {} {how}; {rest}. Start it again: {program} server --config {settings}", node.id)
}

/// `nodes 1 and 3`.
fn listed(noun: &str, names: &[String]) -> String {
    match names {
        [] => format!("no {noun}"),
        [one] => format!("{noun} {one}"),
        [first @ .., last] => format!("{noun}s {} and {last}", first.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::{Banner, ended};
    use crate::server::nodes::directories::Directories;
    use crate::server::nodes::plan::Node;
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;
    use std::time::Duration;

    fn nodes() -> Vec<Node> {
        let node = |id: i32| Node {
            id,
            data: format!("./ottla-data-{id}").into(),
            broker: format!("127.0.0.1:{}", 9090 + 2 * id),
            controller: format!("127.0.0.1:{}", 9091 + 2 * id),
            metrics: String::new(),
        };
        (1..=3).map(node).collect()
    }

    #[test]
    fn the_banner_names_each_node_and_a_first_command() {
        let nodes = nodes();
        let directories = Directories { cluster_id: "5L6g3nShT-eMCtK".to_owned(), is_new: true, joining: Vec::new() };
        let banner = Banner {
            ready_after: Duration::from_millis(800),
            nodes: &nodes,
            processes: vec![4711, 4712, 4713],
            directories: &directories,
            durable: false,
            beside: &[],
            build: None,
            has_demo: false,
            program: "ottla".to_owned(),
        };
        let expected = concat!(
            "ottla ",
            env!("CARGO_PKG_VERSION"),
            " · Kafka 4.4 protocol · 3 nodes ready in 800 ms
  node 1      localhost:9092   process 4711   ./ottla-data-1
  node 2      localhost:9094   process 4712   ./ottla-data-2
  node 3      localhost:9096   process 4713   ./ottla-data-3
  cluster     5L6g3nShT-eMCtK, new
try   ottla console-producer --topic hello --bootstrap-server localhost:9092,localhost:9094,localhost:9096
      kill -9 4713     the others go on
Ctrl-C stops all of them cleanly"
        );
        assert_eq!(banner.to_string(), expected);
        let of_two = Banner { nodes: &nodes[..2], processes: vec![4711, 4712], ..banner }.to_string();
        assert!(of_two.contains("both nodes must run") && !of_two.contains("kill"), "{of_two}");
    }

    #[test]
    fn a_node_that_ends_is_reported_with_the_command_that_starts_it_again() {
        let said = |status: i32, serving: &[usize]| ended(&nodes(), 1, ExitStatus::from_raw(status), serving, "ottla");
        let again = "Start it again: ottla server --config ./ottla-data-2/server.properties";
        assert_eq!(said(9, &[0, 2]), format!("node 2 was killed by signal 9; nodes 1 and 3 are running. {again}"));
        assert_eq!(said(0, &[2]), format!("node 2 has stopped; node 3 cannot go on without a majority of 3. {again}"));
        assert_eq!(said(256, &[]), format!("node 2 has failed with exit code 1; no node is left. {again}"));
    }
}
