//! Polls futures on one named thread.
//!
//! A transfer copies, checksums and encrypts megabytes in a turn. On a worker it would delay the connections of clients.

use ottla_host::{BoxFuture, Host};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};
use tokio::sync::oneshot;

/// Requests and their connections share the thread, so that no piece of a body passes between two threads.
const THREAD: &str = "objects-s3";

pub(crate) struct Driver {
    host: Host,
    /// Each job is at most once in the queue. None while the thread rests. Lock order: a leaf.
    ready: Mutex<Option<VecDeque<Arc<Job>>>>,
}

/// A future, which its wakers keep alive.
struct Job {
    driver: Arc<Driver>,
    /// None after its end. Only the thread locks it.
    future: Mutex<Option<BoxFuture<'static, ()>>>,
    is_queued: AtomicBool,
}

impl Driver {
    pub(crate) fn new(host: &Host) -> Arc<Driver> {
        Arc::new(Driver { host: host.clone(), ready: Mutex::default() })
    }

    /// Runs `work` on the thread. If the returned future is dropped, the thread drops `work`.
    pub(crate) async fn run<T: Send + 'static>(self: &Arc<Self>, work: BoxFuture<'static, T>) -> T {
        let (mut sender, result) = oneshot::channel();
        let future = async move {
            tokio::select! {
                biased;
                () = sender.closed() => {}
                outcome = work => drop(sender.send(outcome)),
            }
        };
        let future = Mutex::new(Some(Box::pin(future) as BoxFuture<'static, ()>));
        Arc::new(Job { driver: self.clone(), future, is_queued: AtomicBool::new(false) }).wake();
        result.await.expect("a job ends with its result while that is awaited")
    }

    fn push(self: Arc<Self>, job: Arc<Job>) {
        let mut ready = self.ready.lock();
        let rests = ready.is_none();
        ready.get_or_insert_default().push_back(job);
        drop(ready);
        if rests {
            // The thread's queue has room, because each driver adds one entry at a time.
            drop(self.host.tasks.clone().offload(THREAD, Box::new(move || self.poll_ready())));
        }
    }

    fn poll_ready(&self) {
        while let Some(job) = self.next() {
            job.is_queued.swap(false, Ordering::AcqRel);
            let waker = Waker::from(job.clone());
            job.future.lock().take_if(|future| future.as_mut().poll(&mut Context::from_waker(&waker)).is_ready());
        }
    }

    fn next(&self) -> Option<Arc<Job>> {
        let mut ready = self.ready.lock();
        let job = ready.as_mut()?.pop_front();
        if job.is_none() {
            *ready = None;
        }
        job
    }
}

impl Wake for Job {
    fn wake(self: Arc<Self>) {
        if !self.is_queued.swap(true, Ordering::AcqRel) {
            self.driver.clone().push(self);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Driver, THREAD, oneshot};
    use futures_util::FutureExt;
    use ottla_host::Runtime;
    use std::time::Duration;

    #[test]
    fn work_goes_on_on_the_thread_after_a_wait_and_is_dropped_with_its_caller() {
        let runtime = Runtime::start(1).unwrap();
        let host = runtime.host();
        let driver = Driver::new(&host);
        let name = async move {
            host.sleep(Duration::from_millis(1)).await;
            std::thread::current().name().map(str::to_owned)
        };
        assert_eq!(runtime.block_on(driver.run(Box::pin(name))).as_deref(), Some(THREAD));
        let (held, dropped) = oneshot::channel::<()>();
        assert_eq!(driver.run(Box::pin(std::future::pending::<()>().map(|()| drop(held)))).now_or_never(), None);
        assert!(runtime.block_on(dropped).is_err());
    }
}
