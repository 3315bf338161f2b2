//! Runs a broker in the foreground: format if asked, start, tell, wait for a signal, stop.

use super::banner::{Banner, Line};
use super::beside::{Beside, Node, Quick, Services};
use super::demo::Demo;
use super::holder::holder;
use super::{console, health, outages, peer_names, registry, systemd};
use crate::failure::{Failure, While};
use crate::tools::storage;
use ottla_broker::broker::StartProgress;
use ottla_broker::{Broker, StartError};
use ottla_host::real::{ProcessMetrics, Runtime, raise_file_limit, stop_signal};
use ottla_host::{Host, Loggers};
use ottla_metadata::settings::BrokerConfig;
use ottla_wire::ids::BrokerId;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long tasks may take to end after the broker has stopped.
pub(super) const LAST_TASKS: Duration = Duration::from_millis(500);

/// Is called once, when the node with this id serves. It must not block.
pub(crate) type OnReady = Box<dyn Fn(&Broker, BrokerId)>;

/// How a broker is started.
pub(super) struct Start {
    /// When the process began.
    pub(super) since: Instant,
    /// Levels of the process's log.
    pub(super) loggers: Arc<dyn Loggers>,
    /// Format the directories if they are empty.
    pub(super) format_if_empty: bool,
    /// The data directory of a quick start, which shows a banner; None for a server with a file, which logs.
    pub(super) data: Option<PathBuf>,
    /// The servers that run in this process, too.
    pub(super) beside: Beside,
    /// Reports the start to the user of a container.
    pub(super) on_ready: Option<OnReady>,
    /// Shows probes how far the start has come.
    pub(super) progress: StartProgress,
}

/// Serves until SIGTERM or Ctrl-C.
pub(super) fn serve(config: BrokerConfig, start: &Start) -> Result<(), Failure> {
    for warning in &config.warnings {
        tracing::warn!("{warning}");
    }
    raise_file_limit();
    let runtime = Runtime::start_sharded(0).during(|| "start threads".to_owned())?;
    crate::memory::return_unused(&runtime);
    let host = Host { loggers: start.loggers.clone(), ..runtime.host() };
    let formatted = if start.format_if_empty { storage::format_if_empty(&host, &config)? } else { false };
    let own = config.clone();
    let served = runtime.block_on(async {
        let signal = stop_signal().during(|| "listen for signals".to_owned())?;
        tokio::pin!(signal);
        // A start may wait for other nodes.
        let broker = tokio::select! {
            biased;
            name = &mut signal => {
                tracing::info!("{name}: stopping before the node has joined its cluster");
                return Ok(());
            }
            started = Broker::start_watched(host.clone(), config, &start.progress) => started.map_err(|error| explained(&error, start))?,
        };
        broker.add_metrics(Box::new(ProcessMetrics));
        health::add_metric(&own, &broker);
        broker.report_outages(outages::list);
        peer_names::keep_resolved(&host, &own, &broker);
        ottla_web::audit::share_trail(broker.audit_trail());
        let node = Node { config: &own, broker: &broker, host: &host };
        let ended = Box::pin(serve_beside(node, start, formatted, signal)).await;
        systemd::notify(systemd::STOPPING);
        broker.stop().await;
        ended
    });
    runtime.stop(LAST_TASKS);
    served
}

/// Opens the servers beside a running broker, reports the start, and serves until a signal or a fault.
async fn serve_beside(
    node: Node<'_>,
    start: &Start,
    formatted: bool,
    signal: impl Future<Output = &'static str>,
) -> Result<(), Failure> {
    let Node { config, broker, .. } = node;
    let services = Box::pin(Services::open(node, &start.beside)).await?;
    let mut demo = None;
    // With `--nodes`, the demo runs in the process that has started the nodes.
    if start.beside.quick == Quick::Demo && start.data.is_some() {
        let brokers = registry::plain_address(config, broker).map(|address| address.to_string()).unwrap_or_default();
        demo = Some(Demo::start(brokers, services.registry_url(), services.worker_url())?);
    }
    match &start.data {
        Some(data) => show_banner(node, start, data, formatted, &services.lines),
        None => log_start(broker, start, &services),
    }
    systemd::notify(systemd::READY);
    start.on_ready.iter().for_each(|report| report(broker, config.node_id));
    // A broker that lost its metadata must not go on serving: the process ends, and says why.
    let end = async {
        let ended = tokio::select! {
            biased;
            name = signal => {
                tracing::info!("{name}: stopping");
                Ok(())
            }
            fault = broker.failed() => Err(Failure::new(format!("the broker cannot go on: {fault}"))),
        };
        if let Some(demo) = demo {
            drop(tokio::task::spawn_blocking(|| demo.stop()).await);
        }
        ended
    };
    Box::pin(services.serve(end)).await
}

fn log_start(broker: &Broker, start: &Start, services: &Services<'_>) {
    for (name, address) in broker.addresses() {
        tracing::info!("listener {name} on {address}");
    }
    if start.beside.quick.is_local() {
        // The first node of `--nodes` prints its part of their banner. An empty line ends it.
        let text: String = services.lines.iter().map(|line| line.to_string() + "\n").collect();
        drop(writeln!(std::io::stdout(), "{text}"));
    } else {
        services.lines.iter().for_each(Line::log);
        console::show_links(&services.login_links());
    }
    tracing::info!("ready in {} ms, cluster {}", start.since.elapsed().as_millis(), broker.cluster_id());
}

fn show_banner(node: Node<'_>, start: &Start, data: &Path, formatted: bool, beside: &[Line]) {
    let broker = node.broker;
    let Some((_, address)) = broker.addresses().first() else { return };
    let program = std::env::args().next().unwrap_or_else(|| "ottla".to_owned());
    let banner = Banner {
        ready_after: start.since.elapsed(),
        resident: resident(),
        broker: *address,
        controller: broker.addresses().get(1).map(|(_, address)| *address),
        data,
        formatted,
        cluster_id: broker.cluster_id(),
        durable: node.config.durable_acks,
        metrics: broker.http_address(),
        beside,
        build: ottla_tools::output::DEBUG_BUILD,
        has_demo: start.beside.quick == Quick::Demo,
        program: &program,
    };
    // A broker that nobody watches serves all the same.
    drop(writeln!(std::io::stdout(), "{banner}"));
}

/// Resident memory of this process in bytes, on a system with `/proc`.
fn resident() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kilobytes = line.and_then(|line| line.trim().trim_end_matches("kB").trim().parse::<u64>().ok());
    Some(kilobytes? * 1024)
}

/// A start that failed, with who holds the port if one is taken.
fn explained(error: &StartError, start: &Start) -> Failure {
    let taken = match error {
        StartError::Listen { error, address, .. } if error.kind() == std::io::ErrorKind::AddrInUse => {
            address.rsplit_once(':').and_then(|(_, port)| holder(port.parse().ok()?))
        }
        _ => None,
    };
    match taken {
        Some((name, id)) => {
            let how = if start.data.is_some() { "with --listen" } else { "in the node's settings" };
            Failure::new(format!("{error}: {name} (process {id}) has it. Stop that, or take another address {how}."))
        }
        None => Failure::new(error.to_string()),
    }
}
