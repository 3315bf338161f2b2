//! One run of a temporary node, on threads of its own.

use super::settings::NodePlan;
use crate::failure::{Failure, While};
use crate::server::banner::Line;
use crate::server::beside::{self, Beside, Node, Services};
use crate::server::serve::LAST_TASKS;
use ottla_broker::Broker;
use ottla_host::real::Runtime;
use ottla_host::{Host, Loggers};
use ottla_metadata::BrokerConfig;
use ottla_testing::temporary::{Faults, Metadata};
use std::sync::Arc;
use tokio::sync::oneshot;

/// While one thread waits for the disk, the other serves. More would crowd a machine that runs many tests.
const WORKERS: usize = 2;
/// The stack of a main thread, on which other nodes start.
const STACK_BYTES: usize = 8 << 20;

/// A node whose thread has been started.
pub(super) struct Run {
    /// None until it serves.
    pub(super) serving: Option<Serving>,
    started: oneshot::Receiver<Serving>,
    stop: oneshot::Sender<Stop>,
    ended: oneshot::Receiver<Result<(), Failure>>,
}

/// What a node has once it serves.
pub(super) struct Serving {
    pub(super) metadata: Metadata,
    pub(super) beside: Vec<Line>,
    /// What is doubtful in its settings.
    pub(super) warnings: Vec<String>,
}

/// How a node ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stop {
    /// It hands its leaderships over and closes its logs.
    Cleanly,
    /// Its files are about to be removed.
    ForGood,
}

/// The thread's ends of the channels.
struct Signals {
    started: oneshot::Sender<Serving>,
    stop: oneshot::Receiver<Stop>,
}

impl Run {
    /// Starts the node, and returns at once.
    pub(super) fn start(plan: NodePlan, faults: Faults, loggers: Arc<dyn Loggers>) -> Result<Run, Failure> {
        let (report_start, started) = oneshot::channel();
        let (stop, stop_order) = oneshot::channel();
        let (report_end, ended) = oneshot::channel();
        let thread = std::thread::Builder::new().name(format!("node {}", plan.node.id)).stack_size(STACK_BYTES);
        let signals = Signals { started: report_start, stop: stop_order };
        // The receiver is gone only if the process is ending.
        let work = move || drop(report_end.send(run(plan, &faults, loggers, signals)));
        thread.spawn(work).during(|| "start a thread".to_owned())?;
        Ok(Run { serving: None, started, stop, ended })
    }

    /// Returns whether the node has ended without an order. Notes its start on the way.
    pub(super) fn has_failed(&mut self) -> bool {
        if let Ok(serving) = self.started.try_recv() {
            self.serving = Some(serving);
        }
        self.stop.is_closed()
    }

    /// Orders the stop at once. The future waits until the node has released its ports and files.
    pub(super) fn stop(self, how: Stop) -> impl Future<Output = Result<(), Failure>> {
        // A node that has failed needs no order.
        let _ = self.stop.send(how);
        async { self.ended.await.map_err(Failure::of)? }
    }
}

fn run(plan: NodePlan, faults: &Faults, loggers: Arc<dyn Loggers>, signals: Signals) -> Result<(), Failure> {
    let (config, mut beside) = beside::split(plan.settings)?;
    beside.ports = plan.beside;
    if plan.node.id == 1 {
        config.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    }
    let runtime = Runtime::start(WORKERS).during(|| "start threads".to_owned())?;
    let host = faults.at_port(Host { loggers, ..runtime.host() }, plan.client_port);
    let served = runtime.block_on(Box::pin(serve(&host, &config, &beside, signals)));
    runtime.stop(LAST_TASKS);
    served
}

async fn serve(host: &Host, config: &BrokerConfig, beside: &Beside, mut signals: Signals) -> Result<(), Failure> {
    let broker = tokio::select! {
        biased;
        _ = &mut signals.stop => return Ok(()),
        started = Box::pin(Broker::start(host.clone(), config.clone())) => started.map_err(Failure::of)?,
    };
    broker.until_open().await;
    // All nodes share this process, and the first one has the servers.
    if config.node_id.0 == 1 {
        ottla_web::audit::share_trail(broker.audit_trail());
    }
    let mut services = Box::pin(Services::open(Node { config, broker: &broker, host }, beside)).await?;
    drop(signals.started.send(Serving {
        metadata: broker.metadata(),
        beside: std::mem::take(&mut services.lines),
        warnings: config.warnings.clone(),
    }));
    let mut how = Stop::Cleanly;
    let end = async {
        tokio::select! {
            biased;
            order = signals.stop => how = order.unwrap_or(Stop::ForGood),
            fault = broker.failed() => return Err(Failure::of(fault)),
        }
        Ok(())
    };
    let ended = Box::pin(services.serve(end)).await;
    if how == Stop::Cleanly {
        broker.stop().await;
    }
    ended.inspect_err(|failure| tracing::error!("node {} cannot go on: {failure}", config.node_id))
}
