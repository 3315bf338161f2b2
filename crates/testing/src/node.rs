//! A broker on a directory and a host, for callers that block: formats, starts, stops and kills.

use ottla_broker::Broker;
use ottla_host::{Host, Runtime};
use ottla_metadata::BrokerConfig;
use ottla_raft::format::{Plan, Quorum, format};
use ottla_raft::state::ids::Endpoint;
use std::collections::BTreeMap;
use std::error::Error;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

/// Threads that serve requests: while one waits for a disk, the other serves.
const WORKERS: usize = 2;
/// Longest time that tasks have to end after the broker has stopped.
const STOP_MAX: Duration = Duration::from_secs(5);
/// Longest time that tasks have to end when the broker is killed.
const KILL_MAX: Duration = Duration::from_secs(20);
/// All that a node needs to be the whole cluster. Settings of the test come on top.
const SETTINGS: [(&str, &str); 6] = [
    ("process.roles", "broker,controller"),
    ("node.id", "1"),
    ("listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
    ("controller.listener.names", "CONTROLLER"),
    // Has to be set, but the only voter is this process, which it reaches without a socket.
    ("controller.quorum.bootstrap.servers", "127.0.0.1:9093"),
    ("ottla.http.listener", "127.0.0.1:0"),
];

/// The only broker of its cluster, with all its parts in the hands of the test. Its calls block, so that they do not belong
/// into asynchronous code. [`Broker`](crate::Broker) is for tests of clients.
pub struct Node {
    /// What the broker runs on. None when it has ended.
    pub runtime: Option<Runtime>,
    /// The broker itself. None when it has stopped.
    pub broker: Option<Broker>,
    /// Where clients find it.
    pub address: SocketAddr,
    /// All its files.
    pub dir: TempDir,
}

impl Node {
    /// Starts a broker in a fresh directory with these settings of `server.properties` besides the necessary ones.
    ///
    /// # Panics
    /// If the broker cannot start, with the reason. The same holds for the other calls.
    #[must_use]
    pub fn start(settings: &[(&str, &str)]) -> Node {
        Node::start_in(tempfile::tempdir().expect("a temporary directory can be made"), settings)
    }

    /// Starts a broker in a directory that another may have used.
    #[must_use]
    pub fn start_in(dir: TempDir, settings: &[(&str, &str)]) -> Node {
        Node::start_on(dir, settings, |host| host)
    }

    /// Starts a broker on a host that `changed` makes of the real one.
    #[must_use]
    pub fn start_on(dir: TempDir, settings: &[(&str, &str)], changed: impl FnOnce(Host) -> Host) -> Node {
        Node::open(dir, settings, changed).unwrap_or_else(|error| panic!("the broker does not start: {error}"))
    }

    /// Starts a broker, or returns why it does not.
    pub(crate) fn open(
        dir: TempDir,
        settings: &[(&str, &str)],
        changed: impl FnOnce(Host) -> Host,
    ) -> Result<Node, Box<dyn Error>> {
        let log_dir = dir.path().display().to_string();
        let needed = SETTINGS.iter().copied().chain([("log.dirs", log_dir.as_str())]);
        let texts: BTreeMap<String, String> =
            needed.chain(settings.iter().copied()).map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let config = BrokerConfig::parse(&texts)?;
        let runtime = Runtime::start(WORKERS)?;
        let host = changed(runtime.host());
        format_new(&host, &config)?;
        let broker = runtime.block_on(Broker::start(host, config))?;
        runtime.block_on(broker.until_open());
        let address = broker.addresses()[0].1;
        Ok(Node { runtime: Some(runtime), broker: Some(broker), address, dir })
    }

    /// Returns the value of `listeners` that has the next start use the same ports.
    pub(crate) fn listeners(&self) -> String {
        let addresses = self.broker.as_ref().map(Broker::addresses).unwrap_or_default();
        // No client knows the controller's port, and another test may take it meanwhile.
        let listeners = addresses.iter().map(|(name, address)| {
            format!(
                "{name}://{}",
                SocketAddr::new(address.ip(), if &**name == "CONTROLLER" { 0 } else { address.port() })
            )
        });
        listeners.collect::<Vec<_>>().join(",")
    }

    /// Returns the value of a metric's series, or None if there is no such series.
    #[must_use]
    pub fn metric(&self, series: &str) -> Option<f64> {
        let http = self.broker.as_ref().and_then(Broker::http_address).expect("the HTTP port is open");
        let mut stream = TcpStream::connect(http).expect("the broker listens");
        write!(stream, "GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").expect("the broker reads");
        let mut text = String::new();
        stream.read_to_string(&mut text).expect("metrics are text");
        let line = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        line.map(|value| value.parse().expect("the value of a metric is a number"))
    }

    /// Stops cleanly and returns the directory for another start.
    #[must_use]
    pub fn stop(mut self) -> TempDir {
        let fresh = tempfile::tempdir().expect("a temporary directory can be made");
        self.end();
        std::mem::replace(&mut self.dir, fresh)
    }

    /// Ends the broker as `kill -9` does: nothing is finished, written or marked. Returns a copy of the directory for
    /// another start, since threads of this process may still hold the directory itself.
    #[must_use]
    pub fn kill(mut self) -> TempDir {
        if let Some(runtime) = self.runtime.take() {
            // Nothing may be written while the files are copied: they would not be of one moment.
            runtime.stop(KILL_MAX);
        }
        drop(self.broker.take());
        let copy = tempfile::tempdir().expect("a temporary directory can be made");
        copy_all(self.dir.path(), copy.path());
        copy
    }

    fn end(&mut self) {
        let Some(runtime) = self.runtime.take() else { return };
        if let Some(broker) = self.broker.take() {
            runtime.block_on(broker.stop());
        }
        runtime.stop(STOP_MAX);
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.end();
    }
}

fn copy_all(from: &Path, to: &Path) {
    for entry in from.read_dir().expect("a directory can be read").map(|entry| entry.expect("an entry can be read")) {
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        if source.is_dir() {
            std::fs::create_dir(&target).expect("a directory can be made");
            copy_all(&source, &target);
        } else {
            std::fs::copy(&source, &target).expect("a file can be copied");
        }
    }
}

/// Formats the directories as those of the only node of a cluster, unless they were formatted before.
fn format_new(host: &Host, config: &BrokerConfig) -> Result<(), Box<dyn Error>> {
    let metadata_dir = PathBuf::from(&config.metadata_log_dir);
    if metadata_dir.join("meta.properties").exists() {
        return Ok(());
    }
    let endpoint = Endpoint { listener: "CONTROLLER".to_owned(), host: "127.0.0.1".to_owned(), port: 9093 };
    let plan = Plan {
        cluster_id: "AAAAAAAAAAAAAAAAAAAAAQ".to_owned(),
        node_id: config.node_id,
        log_dirs: config.log_dirs.iter().map(PathBuf::from).collect(),
        metadata_dir,
        controller: true,
        release: None,
        features: BTreeMap::new(),
        quorum: Quorum::Standalone(vec![endpoint]),
        ignore_formatted: true,
        records: Vec::new(),
    };
    format(&*host.disk, &*host.chance, host.clock.wall(), &plan)?;
    Ok(())
}
