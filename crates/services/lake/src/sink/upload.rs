//! The uploads of a task. They share a bounded amount of memory, and are repeated while the store is away.

use super::cuts::Cut;
use super::format::{Framer, Output, Shape};
use super::spool::Chunk;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use ottla_connector::{Done, Fault, Wait, begin_wait, host};
use ottla_host::{Backoff, BoxFuture, Host};
use ottla_objects::PARTS_IN_FLIGHT;
use ottla_objects::blocking::on_thread;
use ottla_objects::{Key, Parts, Put, Store, StoreError};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The memory of all uploads of a task. An upload that needs more runs alone.
const MEMORY_MIB: usize = 24;
/// The most files of one cut that wait for memory together.
const FILES_AT_ONCE: usize = 8;
/// The bytes of rows that are read and framed in one step.
const STEP_BYTES: usize = 512 << 10;
/// An attempt that takes longer shows in the task's status.
const SLOW: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(10);

pub(super) struct Uploads {
    store: Arc<dyn Store>,
    /// One permit for each MiB.
    memory: Semaphore,
    part_bytes: usize,
    backoff: Backoff,
}

/// A closed file.
struct Object {
    key: Key,
    output: Arc<Output>,
    shape: Shape,
    chunks: Vec<Chunk>,
}

/// An object whose chunks before `next` have been framed.
struct Reading {
    object: Arc<Object>,
    framer: Framer,
    next: usize,
}

impl Uploads {
    pub(super) fn new(store: Arc<dyn Store>, part_bytes: usize, first_pause: Duration) -> Uploads {
        let backoff = Backoff { first: first_pause.max(Duration::from_millis(1)), longest: PAUSE_MAX };
        Uploads { store, memory: Semaphore::new(MEMORY_MIB), part_bytes, backoff }
    }

    /// Returns the upload of all files of a cut. Nothing is sent before it is polled.
    pub(super) fn of(self: Arc<Self>, cut: &mut Cut) -> BoxFuture<'static, Done> {
        let mut uploads: Vec<BoxFuture<'static, Done>> = Vec::new();
        for file in cut.groups.iter_mut().flat_map(|group| &mut group.files) {
            let chunks = file.spool.chunks().to_vec();
            let object =
                Object { key: file.key.clone(), output: file.output.clone(), shape: file.shape.clone(), chunks };
            uploads.push(Box::pin(self.clone().upload(Arc::new(object))));
        }
        Box::pin(stream::iter(uploads).buffer_unordered(FILES_AT_ONCE).try_collect())
    }

    /// It keeps its memory during pauses, so only a few uploads try a store that is away.
    async fn upload(self: Arc<Self>, object: Arc<Object>) -> Done {
        let host = host();
        let bytes: usize = object.chunks.iter().map(|chunk| chunk.length).sum();
        let needed = bytes.min(PARTS_IN_FLIGHT * self.part_bytes) + object.output.format.working_bytes(bytes);
        let _memory = self.memory.acquire_many((1 + (needed >> 20)).min(MEMORY_MIB) as u32).await?;
        let mut wait = None;
        let mut failures: u32 = 0;
        loop {
            match self.attempt(&host, &object, &mut wait).await {
                Ok(()) => return Ok(()),
                Err(error @ (StoreError::Busy | StoreError::Failed(_))) => {
                    show(
                        &mut wait,
                        format!("The task waits and tries again, because an upload to {} fails: {error}", self.store),
                    );
                }
                Err(error @ (StoreError::Refused(_) | StoreError::Missing | StoreError::Exists)) => {
                    return Err(Fault::Stuck(format!("cannot write {}: {error}", object.key)));
                }
            }
            failures = failures.saturating_add(1);
            host.sleep(self.backoff.jittered(failures, &*host.chance)).await;
        }
    }

    async fn attempt(&self, host: &Host, object: &Arc<Object>, wait: &mut Option<Shown>) -> Result<(), StoreError> {
        let mut put = self.store.put(&object.key, parts(host.clone(), object.clone())?, Put::Replace);
        if let Some(result) = host.within(SLOW, &mut put).await {
            return result;
        }
        if wait.is_none() {
            show(wait, format!("The task waits, because an upload to {} takes over {} s", self.store, SLOW.as_secs()));
        }
        put.await
    }
}

/// A reason in the task's status.
struct Shown {
    reason: String,
    _wait: Wait,
}

fn show(shown: &mut Option<Shown>, reason: String) {
    if shown.as_ref().is_none_or(|shown| shown.reason != reason) {
        *shown = Some(Shown { _wait: begin_wait(&reason), reason });
    }
}

/// Returns the bytes of an object. They are read and compressed on another thread.
fn parts(host: Host, object: Arc<Object>) -> Result<Parts<'static>, StoreError> {
    let mut sync = [0; 16];
    host.chance.fill("avro sync", &mut sync);
    let framer = Framer::new(&object.output.format, &object.shape, sync).map_err(|error| unwritable(&error))?;
    let step = move |reading: Option<Box<Reading>>| {
        let host = host.clone();
        async move {
            let Some(reading) = reading else { return Ok(None) };
            on_thread(&host, "s3 files", || reading.step()).await.map(Some).map_err(|error| unwritable(&error))
        }
    };
    Ok(Box::pin(stream::try_unfold(Some(Box::new(Reading { object, framer, next: 0 })), step)))
}

fn unwritable(error: &std::io::Error) -> StoreError {
    StoreError::Refused(format!("its bytes cannot be made: {error}"))
}

impl Reading {
    /// Returns the next bytes, and itself unless they are the last.
    fn step(mut self: Box<Self>) -> std::io::Result<(Bytes, Option<Box<Reading>>)> {
        let mut taken = 0;
        while taken < STEP_BYTES {
            let Some(chunk) = self.object.chunks.get(self.next) else { return Ok((self.framer.finish()?, None)) };
            self.framer.push(&chunk.read()?, chunk.rows)?;
            self.next += 1;
            taken += chunk.length;
        }
        Ok((self.framer.drain()?, Some(self)))
    }
}
