//! `ottla --demo`: the thread of the small shop.

mod countries;
mod shipping;

use crate::failure::{Failure, While};
use ottla_host::Host;
use ottla_host::real::Runtime;
use shipping::Shipping;
use std::thread::JoinHandle;
use tokio::sync::oneshot;

/// A shop that runs.
pub(super) struct Demo {
    stop: oneshot::Sender<()>,
    thread: JoinHandle<()>,
}

impl Demo {
    /// Starts the shop and returns at once. The cluster goes on if the shop cannot.
    pub(super) fn start(brokers: String, registry: Option<String>, worker: Option<String>) -> Result<Demo, Failure> {
        let registry = registry.ok_or_else(|| Failure::new("--demo needs a schema registry with a fixed port"))?;
        let doing = || "start the demo".to_owned();
        let (stop, stopped) = oneshot::channel();
        let work = move || {
            let until = async { stopped.await.unwrap_or_default() };
            let ended = Runtime::start(1).map_err(ottla_demo::Failure::from).and_then(|runtime| {
                let ended = runtime.block_on(Box::pin(run(runtime.host(), &brokers, &registry, worker, until)));
                runtime.abandon();
                ended
            });
            if let Err(error) = ended {
                tracing::warn!("the demo does not run: {error}");
            }
        };
        Ok(Demo { stop, thread: std::thread::Builder::new().name("demo".to_owned()).spawn(work).during(doing)? })
    }

    /// Waits a few seconds at most until the shop has committed its offsets. The brokers must still serve.
    pub(super) fn stop(self) {
        drop(self.stop);
        // A panic ends the process.
        drop(self.thread.join());
    }
}

/// Runs the shop, and its connector and its query if there is a worker.
async fn run(
    host: Host,
    brokers: &str,
    registry: &str,
    worker: Option<String>,
    until: impl Future<Output = ()>,
) -> Result<(), ottla_demo::Failure> {
    let mut shipping = worker.as_ref().map(|worker| Shipping::new(host.clone(), worker)).transpose()?;
    let connector = async {
        if let Some(shipping) = &mut shipping
            && let Err(error) = Box::pin(shipping.start(registry)).await
        {
            tracing::warn!("the demo has no connector: {error}");
        } else if let Some(worker) = &worker
            && let Err(error) = countries::store(&host, [brokers, registry, worker]).await
        {
            tracing::warn!("the demo has no stored query: {error}");
        }
    };
    let ended = Box::pin(ottla_demo::run(brokers, registry, connector, until)).await;
    if let Some(shipping) = shipping {
        Box::pin(shipping.stop()).await;
    }
    ended
}
