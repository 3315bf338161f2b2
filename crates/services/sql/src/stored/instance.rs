//! The Streams instance of a task. Its start and its stop block, so each has a thread for as long as it takes.

use ottla_connector::Done;
use ottla_streams::{Closing, Running, Streams, StreamsError};
use tokio::sync::oneshot;

/// Dropping it stops the instance without waiting.
pub(super) struct QueryInstance(Option<Running>);

/// Returns the receiver of the result. The work also goes on if that is dropped.
fn on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Done<oneshot::Receiver<T>> {
    let (end, ended) = oneshot::channel();
    let span = tracing::Span::current();
    std::thread::Builder::new().name("sql-query".to_owned()).spawn(move || drop(end.send(span.in_scope(work))))?;
    Ok(ended)
}

impl QueryInstance {
    pub(super) async fn start(streams: Streams) -> Done<Result<QueryInstance, StreamsError>> {
        let started = on_thread(|| streams.start().map(|running| QueryInstance(Some(running))))?;
        Ok(started.await?)
    }

    pub(super) fn running(&self) -> &Running {
        self.0.as_ref().expect("only the stop takes the instance")
    }

    /// Commits and leaves the group. Returns the error with which the instance has ended.
    pub(super) async fn stop(mut self) -> Done<Result<(), StreamsError>> {
        let stopped = self.begin_stop()?;
        Ok(stopped.await?)
    }

    fn begin_stop(&mut self) -> Done<oneshot::Receiver<Result<(), StreamsError>>> {
        let running = self.0.take();
        on_thread(|| running.map_or(Ok(()), |running| running.close_with(Closing::Leave)))
    }
}

impl Drop for QueryInstance {
    fn drop(&mut self) {
        if self.0.is_some() {
            drop(self.begin_stop());
        }
    }
}
