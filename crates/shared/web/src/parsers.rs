//! Threads that start when they are needed, and those among them that parse schemas and check values.

use ottla_host::panics::{self, Panic};
use ottla_host::real::Runtime;
use ottla_host::tasks::TaskHandle;
use ottla_host::{BoxFuture, Host, Monotonic, Tasks};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::oneshot;

/// Time before a closed connection ends its work. Some clients close their half at once, and still wait for the response.
const GRACE: Duration = Duration::from_secs(1);

/// Threads for long computations, so that those that serve requests stay free. Their number bounds the memory of that work.
pub struct Parsers(Host);

/// Why work has no result.
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    /// Nobody waits for it.
    #[error("the client has left, or the server stops")]
    Abandoned,
    /// A fault of this program.
    #[error("{0}")]
    Panic(Panic),
}

/// Ends a task at its next wait, or before it has begun.
struct Abort(Arc<dyn TaskHandle>);

/// Tasks on threads that start with the first task. Timers are those of the parent.
struct OnFirstUse {
    parent: Arc<dyn Tasks>,
    threads: usize,
    own: OnceLock<Option<(Runtime, Arc<dyn Tasks>)>>,
}

impl Parsers {
    /// Returns parsers whose threads start with the first work.
    #[must_use]
    pub fn new(host: &Host, threads: usize) -> Parsers {
        Parsers(threads_on_first_use(host, threads))
    }

    /// Runs `work`. When `left` has ended or the future is dropped, work that is queued or waits does not go on.
    ///
    /// # Errors
    /// The work has not reached its end.
    pub async fn run<T: Send + 'static>(
        &self,
        left: impl Future<Output = ()>,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, ParseError> {
        let (sender, result) = oneshot::channel();
        let work = panics::contain(work);
        let _abort = Abort(self.0.tasks.spawn("parse", Box::pin(async { drop(sender.send(work.await)) })));
        let left = async {
            self.0.sleep(GRACE).await;
            left.await;
        };
        tokio::select! {
            biased;
            result = result => result.map_err(|_| ParseError::Abandoned)?.map_err(ParseError::Panic),
            () = left => Err(ParseError::Abandoned),
        }
    }
}

impl Drop for Abort {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Returns a host with threads of its own, which start with its first task. A simulated host gets none.
#[must_use]
pub fn threads_on_first_use(parent: &Host, threads: usize) -> Host {
    if parent.tasks.has_virtual_time() {
        return parent.clone();
    }
    Host {
        tasks: Arc::new(OnFirstUse { parent: parent.tasks.clone(), threads, own: OnceLock::new() }),
        ..parent.clone()
    }
}

impl Tasks for OnFirstUse {
    fn spawn(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        let own = self.own.get_or_init(|| {
            let runtime = Runtime::start(self.threads).ok()?;
            let tasks = runtime.host().tasks;
            Some((runtime, tasks))
        });
        own.as_ref().map_or(&self.parent, |(_, tasks)| tasks).spawn(name, task)
    }

    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        self.parent.sleep_until(deadline)
    }

    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        self.parent.offload(lane, work)
    }
}

impl Drop for OnFirstUse {
    fn drop(&mut self) {
        if let Some((runtime, _)) = self.own.take().flatten() {
            runtime.abandon();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{ParseError, Parsers, Runtime};
    use std::future::{pending, ready};
    use std::sync::mpsc;

    #[test]
    fn queued_work_of_a_client_that_has_left_never_runs() {
        let runtime = Runtime::start(1).unwrap();
        let parsers = Parsers::new(&runtime.host(), 1);
        let (release, released) = mpsc::channel();
        let (report, reports) = mpsc::channel();
        let slow = parsers.run(pending(), async move { released.recv().unwrap() });
        let queued = async {
            let result = parsers.run(ready(()), async move { report.send(()).unwrap() }).await;
            release.send(()).unwrap();
            result
        };
        let results = runtime.block_on(async { tokio::join!(biased; slow, queued) });
        assert!(matches!(results, (Ok(()), Err(ParseError::Abandoned))));
        assert!(reports.recv().is_err());
    }
}
