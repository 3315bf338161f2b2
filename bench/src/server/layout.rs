//! Files and command lines of a broker: the same `server.properties` for Ottla and Apache Kafka.

use std::fmt::Write as _;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use ottla_wire::Uuid;

use super::{Kind, jvm};
use crate::failure::{Doing, Failure, Result};
use crate::protocol::link::tls;

/// `kafka-server-start.sh` begins with its whole heap.
const BROKER_HEAP: &[&str] = &["-Xms1g"];
/// The heap of a node under load. With the regions that Kafka's documentation recommends, a fetch of 1 MB is no humongous object.
const CLUSTER_HEAP: &[&str] = &["-Xms2g", "-Xmx2g", "-XX:G1HeapRegionSize=16m", "-XX:+AlwaysPreTouch"];

/// The place of a node in its cluster: its ports, and the controllers of all nodes.
#[derive(Clone, Debug)]
pub(crate) struct Seat {
    id: usize,
    port: u16,
    controller: u16,
    tls_port: u16,
    /// The folder of the certificates, if the node has a listener with TLS.
    certificates: Option<PathBuf>,
    /// Whether other nodes use that listener too.
    is_all_tls: bool,
    voters: String,
    nodes: usize,
}

impl Seat {
    /// Free ports for nodes that form a cluster, numbered from 1.
    pub(crate) fn of_cluster(nodes: usize) -> Result<Vec<Seat>> {
        let ports = free_ports(3 * nodes)?;
        let (ports, _) = ports.as_chunks::<3>();
        let voters = ports.iter().zip(1..).map(|([_, controller, _], id)| format!("{id}@127.0.0.1:{controller}"));
        let voters = voters.collect::<Vec<_>>().join(",");
        let seat = |(&[port, controller, tls_port], id): (&[u16; 3], usize)| Seat {
            id,
            port,
            controller,
            tls_port,
            certificates: None,
            is_all_tls: false,
            voters: voters.clone(),
            nodes,
        };
        Ok(ports.iter().zip(1..).map(seat).collect())
    }

    /// Adds a listener with TLS. The plaintext listener stays for administration.
    pub(crate) fn with_tls(self, certificates: &Path, is_all_tls: bool) -> Seat {
        Seat { certificates: Some(certificates.to_owned()), is_all_tls, ..self }
    }

    pub(crate) fn address(&self, has_tls: bool) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], if has_tls { self.tls_port } else { self.port }))
    }

    /// Returns the address that other nodes send records to.
    pub(crate) fn records_address(&self) -> SocketAddr {
        self.address(self.is_all_tls)
    }

    fn listeners(&self) -> String {
        let Seat { port, controller, tls_port, .. } = self;
        let mut advertised = format!("PLAINTEXT://127.0.0.1:{port}");
        let protocol = if self.is_all_tls { "SSL" } else { "PLAINTEXT" };
        let mut stores = String::new();
        if let Some(folder) = &self.certificates {
            advertised = format!("{advertised},SSL://127.0.0.1:{tls_port}");
            stores = format!(
                "ssl.keystore.type=PEM\nssl.keystore.location={}\nssl.truststore.type=PEM\nssl.truststore.location={}\n",
                folder.join(tls::KEY_STORE).display(),
                folder.join(tls::TRUST_STORE).display(),
            );
        }
        format!(
            "listeners={advertised},CONTROLLER://127.0.0.1:{controller}\n\
             advertised.listeners={advertised}\n\
             controller.listener.names=CONTROLLER\n\
             inter.broker.listener.name={protocol}\n\
             listener.security.protocol.map=CONTROLLER:{protocol},PLAINTEXT:PLAINTEXT,SSL:SSL\n\
             {stores}"
        )
    }

    /// The port for clients.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }
}

/// Writes `server.properties` of a node into `folder`.
pub(crate) fn write_properties(folder: &Path, seat: &Seat, settings: &[(&str, &str)]) -> Result<()> {
    let Seat { id, voters, nodes, .. } = seat;
    let listeners = seat.listeners();
    let data = folder.join("data");
    let mut text = format!(
        "process.roles=broker,controller\n\
         node.id={id}\n\
         controller.quorum.voters={voters}\n\
         {listeners}\
         offsets.topic.replication.factor={nodes}\n\
         transaction.state.log.replication.factor={nodes}\n\
         transaction.state.log.min.isr=1\n\
         group.initial.rebalance.delay.ms=0\n\
         log.dirs={}\n",
        data.display()
    );
    for (name, value) in settings {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name}={value}");
    }
    std::fs::write(properties(folder), text).doing("write server.properties")
}

/// The command that formats the data directory.
pub(crate) fn format_command(kind: Kind, binary: Option<&Path>, folder: &Path, cluster: &str) -> Result<Command> {
    let mut command = program(kind, binary, &["storage"], &["kafka.tools.StorageTool"])?;
    command.args(["format", "-t", cluster, "-c"]).arg(properties(folder));
    Ok(command)
}

/// The command that runs the broker.
pub(crate) fn start_command(kind: Kind, binary: Option<&Path>, folder: &Path, seat: &Seat) -> Result<Command> {
    let heap = if seat.nodes > 1 { CLUSTER_HEAP } else { BROKER_HEAP };
    let mut command = program(kind, binary, &["server", "--config"], &[heap, &["kafka.Kafka"]].concat())?;
    command.arg(properties(folder));
    Ok(command)
}

fn program(kind: Kind, binary: Option<&Path>, ottla: &[&str], kafka: &[&str]) -> Result<Command> {
    if kind.is_ottla() {
        let mut command = Command::new(binary.map_or_else(ottla_binary, |binary| Ok(binary.to_owned()))?);
        command.args(ottla);
        return Ok(command);
    }
    let mut command = jvm::command(broker_jvm()?)?;
    command.args(kafka);
    Ok(command)
}

/// Returns the words that start a JVM with Apache Kafka's broker. Only the first call takes time.
pub(crate) fn broker_jvm() -> Result<&'static [String]> {
    static WORDS: OnceLock<Vec<String>> = OnceLock::new();
    if let Some(words) = WORDS.get() {
        return Ok(words);
    }
    let words = jvm::words("broker", None)?;
    Ok(WORDS.get_or_init(|| words))
}

/// `OTTLA_BIN`, or the `ottla` beside this program.
pub(crate) fn ottla_binary() -> Result<PathBuf> {
    if let Some(named) = std::env::var_os("OTTLA_BIN") {
        return Ok(PathBuf::from(named));
    }
    let beside = std::env::current_exe().doing("find this program")?.with_file_name("ottla");
    if beside.exists() {
        return Ok(beside);
    }
    Err(Failure::Said(format!(
        "{} is not there: `cargo build --release` makes it, OTTLA_BIN names another",
        beside.display()
    )))
}

/// Returns the repository that contains the current directory, or else the one in which this program was built.
pub(crate) fn repository() -> PathBuf {
    let current = std::env::current_dir().unwrap_or_default();
    let around =
        current.ancestors().find(|folder| folder.join("interop/run").exists() && folder.join("bench").exists());
    around.or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).parent()).map(Path::to_owned).unwrap_or_default()
}

fn properties(folder: &Path) -> PathBuf {
    folder.join("server.properties")
}

/// A new id for a cluster.
pub(crate) fn cluster_id() -> Result<String> {
    let mut bytes = [0; 16];
    let mut source = std::fs::File::open("/dev/urandom").doing("open /dev/urandom")?;
    std::io::Read::read_exact(&mut source, &mut bytes).doing("read /dev/urandom")?;
    // A first letter `-` would look like an option to the command line.
    bytes[0] &= 0x7f;
    Ok(Uuid::from_chance(bytes).to_string())
}

fn free_ports(count: usize) -> Result<Vec<u16>> {
    // All are held until the last is found, so that no two are the same.
    let listeners = (0..count).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<std::io::Result<Vec<_>>>();
    let ports =
        listeners.doing("find free ports")?.iter().map(TcpListener::local_addr).collect::<std::io::Result<Vec<_>>>();
    Ok(ports.doing("find free ports")?.iter().map(SocketAddr::port).collect())
}
