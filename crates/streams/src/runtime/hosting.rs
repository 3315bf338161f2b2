//! What differs for an application that is one of many in its process, as a stored query is.

use super::time::TopicWriter;
use ottla_host::tasks::{TaskHandle, Tasks};
use ottla_host::{BoxFuture, Monotonic, Runtime};
use parking_lot::Mutex;
use std::sync::Arc;

/// The shared runtime has a thread for so many processors. It only moves bytes, and the workers process them.
const PROCESSORS_PER_THREAD: usize = 4;

/// What the program around an application with watermarks knows about it.
#[derive(Clone, Default, Debug)]
pub struct Hosting {
    /// The application shares its threads for the network with others, fetches in step with its commits, and rests while its
    /// inputs are quiet. It must have no global table, and nothing that follows the wall clock.
    pub is_frugal: bool,
    /// Its only stores are tables whose present rows a stream joins. No row waits for a watermark then.
    pub joins_present_rows: bool,
    /// The applications whose rows reach tables whose present rows a stream joins. A row of the stream waits until they have
    /// processed the records that they had at its arrival, also while they are paused.
    pub table_writers: Vec<TopicWriter>,
    /// Only the rows that exist at the start wait for `table_writers`.
    pub awaits_writers_once: bool,
    /// The topics that an instance of an earlier build may read. Their stamps are written without Base64.
    pub binary_stamps: Vec<String>,
}

/// The tasks of one application. They end with it, so that no producer of a stopped application writes on.
pub(super) struct ApplicationTasks {
    of_runtime: Arc<dyn Tasks>,
    /// None after the end. Lock order: a leaf.
    running: Mutex<Option<Vec<Arc<dyn TaskHandle>>>>,
}

/// The runtime of an application, which may be shared. Dropping it ends the application's tasks.
pub(super) struct RuntimeLease {
    /// None only during the drop.
    runtime: Option<Arc<Runtime>>,
    pub(super) tasks: Arc<ApplicationTasks>,
}

impl RuntimeLease {
    pub(super) fn start(hosting: &Hosting) -> std::io::Result<RuntimeLease> {
        let runtime = if hosting.is_frugal { shared_runtime()? } else { Arc::new(Runtime::start(1)?) };
        let tasks = ApplicationTasks { of_runtime: runtime.host().tasks, running: Some(Vec::new()).into() };
        Ok(RuntimeLease { runtime: Some(runtime), tasks: Arc::new(tasks) })
    }

    pub(super) fn runtime(&self) -> &Arc<Runtime> {
        self.runtime.as_ref().expect("a lease has its runtime until it is dropped")
    }
}

impl Drop for RuntimeLease {
    fn drop(&mut self) {
        let running = self.tasks.running.lock().take();
        running.into_iter().flatten().for_each(|task| task.abort());
        self.runtime.take().and_then(Arc::into_inner).into_iter().for_each(Runtime::abandon);
    }
}

fn shared_runtime() -> std::io::Result<Arc<Runtime>> {
    static SHARED: Mutex<Option<Arc<Runtime>>> = Mutex::new(None);
    let threads = std::thread::available_parallelism().map_or(1, |it| it.get().div_ceil(PROCESSORS_PER_THREAD));
    Ok(match &mut *SHARED.lock() {
        Some(started) => started.clone(),
        none => none.insert(Arc::new(Runtime::start(threads)?)).clone(),
    })
}

/// An application has few connections, so they are plain tasks, for which no further thread watches.
impl Tasks for ApplicationTasks {
    fn spawn(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        let task = self.of_runtime.spawn(name, task);
        if let Some(running) = &mut *self.running.lock() {
            running.retain(|task| !task.is_finished());
            running.push(task.clone());
        } else {
            task.abort();
        }
        task
    }

    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        self.of_runtime.sleep_until(deadline)
    }

    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        self.of_runtime.offload(lane, work)
    }
}

#[cfg(test)]
mod tests {
    use super::{Hosting, RuntimeLease, Tasks};
    use tokio::sync::oneshot::{self, error::TryRecvError};

    #[test]
    fn tasks_end_with_their_application_on_a_shared_runtime() {
        let [(stopped, of_stopped), (_running, mut of_running)] = [(); 2].map(|()| {
            let lease = RuntimeLease::start(&Hosting { is_frugal: true, ..Hosting::default() }).unwrap();
            let (mut held, ended) = oneshot::channel::<()>();
            lease.tasks.spawn("endless", Box::pin(async move { held.closed().await }));
            (lease, ended)
        });
        drop(stopped);
        assert!(of_stopped.blocking_recv().is_err());
        assert_eq!(of_running.try_recv(), Err(TryRecvError::Empty));
    }
}
