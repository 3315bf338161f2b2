//! What a connector's code reaches without a parameter: timers and tasks of its worker.

use crate::author::{Done, Fault};
use crate::waits::{Impact, Wait, Waits};
use ottla_host::properties::providers::Resolved;
use ottla_host::real::host_of_caller;
use ottla_host::{Host, panics};
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;

tokio::task_local! {
    static CONTEXT: Context;
}

/// The surroundings of a connector's code.
#[derive(Clone)]
pub struct Context {
    pub host: Host,
    /// The settings whose secrets no message may show.
    pub secrets: Vec<Arc<Resolved>>,
    pub waits: Waits,
}

impl Context {
    /// Returns the context of the running task. In an author's test, that is the caller's tokio runtime.
    pub fn current() -> Context {
        CONTEXT.try_with(Context::clone).unwrap_or_else(|_| Context {
            host: host_of_caller().expect("connectors run in a worker or on a tokio runtime"),
            secrets: Vec::new(),
            waits: Waits::default(),
        })
    }

    /// Runs `work` in this context. A panic becomes a fault, and no fault shows a secret.
    pub async fn run<T>(&self, work: impl Future<Output = Done<T>>) -> Done<T> {
        let result = CONTEXT.scope(self.clone(), panics::contain(work)).await;
        result.unwrap_or_else(|panic| Err(panic.into())).map_err(|fault| self.conceal(fault))
    }

    /// Returns a fault without the values of config providers.
    pub fn conceal(&self, fault: Fault) -> Fault {
        fault.map(|text| self.hide(text))
    }

    /// Returns a message without the values of config providers.
    pub fn hide(&self, message: &str) -> String {
        self.secrets.iter().fold(message.to_owned(), |message, secrets| secrets.hide(&message))
    }
}

/// Returns the clocks, network and threads of the worker that runs the caller.
#[must_use]
pub fn host() -> Host {
    Context::current().host
}

/// Waits without blocking a thread.
pub async fn sleep(time: Duration) {
    host().sleep(time).await;
}

/// Logs why the task cannot go on, and shows that as the `trace` of its status RUNNING until the result is dropped.
/// The reason names what the task waits for, and what an operator can do. The health check reports a wait of 30 s.
pub fn begin_wait(reason: &str) -> Wait {
    show(Impact::Blocks, reason)
}

/// Like [`begin_wait`], for a task that goes on. The health check does not report it.
pub fn begin_notice(text: &str) -> Wait {
    show(Impact::Informs, text)
}

/// Like [`begin_wait`], for a task that goes on while its target lacks rows. The health check reports it at once.
pub fn begin_omission(text: &str) -> Wait {
    show(Impact::Omits, text)
}

/// Counts a bad record that the connector leaves out by itself. The worker counts those of [`Batch::reject`](crate::Batch::reject).
pub fn report_skipped(reason: &str) {
    // In an author's test, there is no worker that counts.
    _ = CONTEXT.try_with(|context| context.waits.count_skip(reason));
}

fn show(impact: Impact, reason: &str) -> Wait {
    let context = Context::current();
    let reason = context.hide(reason);
    tracing::warn!("{reason}");
    context.waits.begin(impact, reason.into())
}

/// Runs `work` beside the connector, for example the connection of a database client. It must end by itself when the
/// connector is dropped. A panic in it is logged and ends only `work`.
pub fn background(work: impl Future + Send + 'static) {
    let context = Context::current();
    let tasks = context.host.tasks.clone();
    let work = async {
        work.await;
        Ok(())
    };
    let task = async move {
        if let Err(fault) = context.run(work).await {
            tracing::error!(%fault, "background work of a connector has ended");
        }
    };
    tasks.spawn("connector background", Box::pin(task.in_current_span()));
}
