//! `ottla safe-to-stop`: whether a broker may be stopped while clients go on. Scripts ask it before a restart.

use crate::connection::Bootstrap;
use crate::failure::Failure;
use crate::{configuration, connection, output};
use ottla_health::facts::Gap;
use ottla_health::stop::{self, Harm, Objection};
use ottla_health::survey::REQUEST_TIMEOUT_MS;
use ottla_tools::survey::Surveyor;
use ottla_tools::units;
use ottla_wire::ids::BrokerId;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Time between two checks with `--wait-seconds`.
const PAUSE: Duration = Duration::from_millis(500);
/// How long the node of `--server-config` may take to respond, in ms. A node that hangs must not delay its own stop for long.
const OWN_NODE_MS: &str = "10000";

/// Say whether a broker may be stopped: ends with 0 if every partition stays available, else with 1 and a list of those that do
/// not.
#[derive(clap::Args, Debug)]
pub(crate) struct Arguments {
    /// Id of the broker.
    #[arg(required_unless_present = "server_config")]
    broker: Option<i32>,
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// The node's server.properties, which gives its id, its address and the login of brokers.
    #[arg(long, conflicts_with_all = ["broker", "bootstrap_server", "command_config"])]
    server_config: Option<PathBuf>,
    /// Wait up to this long, such as 90 or 2min, for replicas and controllers that are missing. A partition with too few replicas is not waited for.
    #[arg(long, default_value = "0", value_parser = units::seconds)]
    wait_seconds: Duration,
}

/// Prints what would suffer.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let (surveyor, broker) = match (&arguments.server_config, arguments.broker) {
        (None, Some(broker)) => {
            // Scripts ask right after a restart. This waits for a broker as long as other tools do.
            arguments.bootstrap.admin()?;
            (Surveyor::connect(arguments.bootstrap.settings()?)?, BrokerId(broker))
        }
        (file, _) => own_node(file.as_deref().ok_or_else(|| Failure::new("name the id of a broker"))?)?,
    };
    let deadline = Instant::now() + arguments.wait_seconds;
    let mut found = objections(&surveyor, broker)?;
    if let Some(first) = found.iter().find(|objection| objection.may_pass && !arguments.wait_seconds.is_zero()) {
        output::note(format_args!(
            "waiting for up to {} s, because {}",
            arguments.wait_seconds.as_secs_f64(),
            first.text
        ));
    }
    while found.iter().any(|objection| objection.may_pass) && Instant::now() < deadline {
        std::thread::sleep(PAUSE);
        found = objections(&surveyor, broker)?;
    }
    found.iter().for_each(|objection| output::line(&objection.text));
    let certain = found.iter().filter(|objection| objection.harm == Harm::Partition).count();
    if certain > 0 {
        let partitions = output::counted(certain as i64, "partition");
        return Err(Failure::new(format!("broker {broker} must not be stopped now: {partitions} would suffer")));
    } else if found.iter().any(|objection| objection.harm == Harm::Restart) {
        return Err(Failure::new(format!(
            "broker {broker} must not be stopped now: correct its certificate files first"
        )));
    } else if !found.is_empty() {
        return Err(Failure::new(format!("it is unknown whether broker {broker} may be stopped")));
    }
    output::line(format_args!("broker {broker} may be stopped"));
    Ok(())
}

/// Connects to the node of a `server.properties`.
fn own_node(file: &Path) -> Result<(Surveyor, BrokerId), Failure> {
    let config = configuration::load(file, &[])?;
    let mut properties = ottla_broker::client_settings(&config).ok_or_else(|| {
        Failure::new(format!(
            "node {0} is no broker: ask a broker with `safe-to-stop {0} --bootstrap-server …`",
            config.node_id
        ))
    })?;
    for name in ["socket.connection.setup.timeout.ms", "default.api.timeout.ms"] {
        properties.insert(name.to_owned(), OWN_NODE_MS.to_owned());
    }
    properties.insert("request.timeout.ms".to_owned(), REQUEST_TIMEOUT_MS.to_string());
    Ok((Surveyor::with(connection::client(&properties, Duration::ZERO)?)?, config.node_id))
}

fn objections(surveyor: &Surveyor, node: BrokerId) -> Result<Vec<Objection>, Failure> {
    let facts = surveyor.replicas()?;
    if stop::is_stranger(&facts, node) {
        return Err(Failure::new(format!(
            "the cluster has no node {node}; `ottla cluster list-endpoints --include-fenced-brokers` lists its brokers"
        )));
    }
    for silent in facts.brokers.iter().filter(|broker| broker.is_outdated() && broker.id != node.0) {
        output::note(format_args!("broker {} does not respond, so its replicas do not count", silent.id));
    }
    let found = stop::objections(&facts, node);
    if found.is_empty() && facts.gaps.contains(&Gap::Timings) {
        output::note(format_args!("certificate files are not checked without DescribeConfigs on the cluster"));
    }
    Ok(found)
}
