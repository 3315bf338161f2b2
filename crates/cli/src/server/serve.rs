//! Runs a broker in the foreground: format if asked, start, tell, wait for a signal, stop.

use super::balancer;
use super::banner::Banner;
use super::beside::Beside;
use super::holder::holder;
use super::{console, registry, rest, systemd};
use crate::failure::{Failure, While};
use crate::tools::storage;
use ottla_broker::{Broker, StartError};
use ottla_console::Console;
use ottla_host::real::{ProcessMetrics, Runtime, raise_file_limit, stop_signal};
use ottla_host::{Host, Loggers};
use ottla_metadata::settings::BrokerConfig;
use ottla_proxy::RestProxy;
use ottla_wire::ids::BrokerId;
use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long tasks may take to end after the broker has stopped.
const LAST_TASKS: Duration = Duration::from_millis(500);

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
}

/// What has been started beside a broker, and ends before it.
#[derive(Default)]
struct Services {
    console: Option<Console>,
    rest: Option<RestProxy>,
    balancer: Option<balancer::Running>,
}

/// Serves until SIGTERM or Ctrl-C.
pub(super) fn serve(config: BrokerConfig, start: &Start) -> Result<(), Failure> {
    for warning in &config.warnings {
        tracing::warn!("{warning}");
    }
    raise_file_limit();
    let runtime = Runtime::start(0).during(|| "start threads".to_owned())?;
    let host = Host { loggers: start.loggers.clone(), ..runtime.host() };
    let formatted = if start.format_if_empty { storage::format_if_empty(&host, &config)? } else { false };
    let (id, durable) = (config.node_id, config.durable_acks);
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
            started = Broker::start(host.clone(), config) => started.map_err(|error| explained(&error))?,
        };
        broker.add_metrics(Box::new(ProcessMetrics));
        let mut services = Services::default();
        if let Err(failure) = Box::pin(services.start(&start.beside, &own, &broker, &host)).await {
            Box::pin(services.stop()).await;
            broker.stop().await;
            return Err(failure);
        }
        tell(&broker, start, formatted, durable, &services);
        systemd::notify(systemd::READY);
        start.on_ready.iter().for_each(|report| report(&broker, id));
        // A broker that lost its metadata must not go on serving: the process ends, and says why.
        let end = async {
            tokio::select! {
                biased;
                name = &mut signal => {
                    tracing::info!("{name}: stopping");
                    Ok(())
                }
                fault = broker.failed() => Err(Failure::new(format!("the broker cannot go on: {fault}"))),
            }
        };
        let ended = match &start.beside.registry {
            Some(embedded) => Box::pin(registry::serve(embedded, &own, &broker, end)).await,
            None => end.await,
        };
        systemd::notify(systemd::STOPPING);
        Box::pin(services.stop()).await;
        broker.stop().await;
        ended
    });
    runtime.stop(LAST_TASKS);
    served
}

impl Services {
    async fn start(
        &mut self,
        beside: &Beside,
        config: &BrokerConfig,
        broker: &Broker,
        host: &Host,
    ) -> Result<(), Failure> {
        if let Some(embedded) = &beside.console {
            self.console = console::start(embedded, config, broker, host).await?;
        }
        if let Some(embedded) = &beside.rest {
            self.rest = rest::start(embedded, config, broker, host).await?;
        }
        self.balancer = balancer::start(config, broker)?;
        Ok(())
    }

    async fn stop(self) {
        if let Some(console) = self.console {
            console.stop().await;
        }
        if let Some(rest) = self.rest {
            rest.stop().await;
        }
        self.balancer.into_iter().for_each(balancer::Running::stop);
    }
}

fn tell(broker: &Broker, start: &Start, formatted: bool, durable: bool, services: &Services) {
    let (console, rest) = (services.console.as_ref().map(Console::url), services.rest.as_ref().map(RestProxy::url));
    let ready_after = start.since.elapsed();
    let cluster_id = broker.cluster_id();
    let Some(data) = &start.data else {
        for (name, address) in broker.addresses() {
            tracing::info!("listener {name} on {address}");
        }
        console.inspect(|url| tracing::info!("console on {url}"));
        rest.inspect(|url| tracing::info!("REST proxy on {url}"));
        tracing::info!("ready in {} ms, cluster {cluster_id}", ready_after.as_millis());
        return;
    };
    let Some((_, address)) = broker.addresses().first() else { return };
    let program = std::env::args().next().unwrap_or_else(|| "ottla".to_owned());
    let banner = Banner {
        ready_after,
        resident: resident(),
        broker: *address,
        controller: broker.addresses().get(1).map(|(_, address)| *address),
        data,
        formatted,
        cluster_id,
        durable,
        metrics: broker.http_address(),
        console,
        rest: rest.as_deref(),
        program: &program,
    };
    // A broker that nobody watches serves all the same.
    drop(writeln!(std::io::stdout(), "{banner}"));
}

/// Resident memory of this process in bytes; 0 where the system does not tell.
fn resident() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kilobytes = line.and_then(|line| line.trim().trim_end_matches("kB").trim().parse::<u64>().ok());
    kilobytes.unwrap_or_default() * 1024
}

/// A start that failed, with who holds the port if one is taken.
fn explained(error: &StartError) -> Failure {
    let taken = match error {
        StartError::Listen { error, address, .. } if error.kind() == std::io::ErrorKind::AddrInUse => {
            address.rsplit_once(':').and_then(|(_, port)| holder(port.parse().ok()?))
        }
        _ => None,
    };
    match taken {
        Some((name, id)) => {
            let text =
                format!("{error}: {name} (process {id}) has it. Stop that, or take another address with --listen.");
            Failure::new(text)
        }
        None => Failure::new(error.to_string()),
    }
}
