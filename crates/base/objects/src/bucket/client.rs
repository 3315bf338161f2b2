//! The clients of one bucket, and the attempts of a request.

use super::http::connector::Connector;
use super::http::driver::Driver;
use super::http::failure::{Failure, Remedies};
use super::http::pace::Pace;
use crate::buffers::Buffers;
use crate::store::StoreError;
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, RetryConfig};
use ottla_host::{Backoff, BoxFuture, Host};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Attempts of one request. Callers repeat whole operations.
const ATTEMPTS_MAX: u32 = 5;
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(50), longest: Duration::from_secs(2) };

/// One attempt of a request.
pub(super) type Attempt<'a, T> = BoxFuture<'a, object_store::Result<T>>;

/// A client of `object_store`.
pub(super) trait Backend: ObjectStore + MultipartStore {}

impl<T: ObjectStore + MultipartStore> Backend for T {}

/// Deletes an object in another way than the backend would.
pub(super) trait Delete: Send + Sync {
    fn delete<'a>(&'a self, path: &'a Path) -> Attempt<'a, ()>;
}

pub(crate) struct Client {
    pub(super) host: Host,
    pub(super) remedies: Remedies,
    /// In S3 it protects uploads with the SHA-256 in the signature, which every server knows.
    pub(super) plain: Arc<dyn Backend>,
    /// It protects uploads with CRC-64/NVME, for a third of the CPU.
    pub(super) with_crc: Option<Arc<dyn Backend>>,
    pub(super) deleter: Option<Box<dyn Delete>>,
    pub(super) part_bytes: usize,
    pub(super) storage_class: Option<String>,
    pub(super) call_timeout: Option<Duration>,
    pub(super) attempt_timeout: Option<Duration>,
    /// Whether every server of this kind sorts a listing by whole keys.
    pub(super) lists_in_order: bool,
    refuses_crc: AtomicBool,
    /// Whether a read has shown that the bucket is not missing.
    pub(super) has_bucket: AtomicBool,
    pub(super) buffers: Arc<Buffers>,
    driver: Arc<Driver>,
    pace: Pace,
}

/// Returns the setting that leaves all retries to [`Client::send`].
pub(super) fn no_retries() -> RetryConfig {
    RetryConfig { max_retries: 0, ..RetryConfig::default() }
}

impl Client {
    pub(super) fn new(
        host: &Host,
        connector: &Connector,
        plain: Arc<dyn Backend>,
        remedies: Remedies,
        part_bytes: usize,
    ) -> Client {
        Client {
            host: host.clone(),
            remedies,
            plain,
            with_crc: None,
            deleter: None,
            part_bytes,
            storage_class: None,
            call_timeout: None,
            attempt_timeout: None,
            lists_in_order: true,
            refuses_crc: AtomicBool::new(false),
            has_bucket: AtomicBool::new(false),
            buffers: Buffers::new(host),
            driver: connector.driver(),
            pace: Pace::default(),
        }
    }

    /// Returns the client for requests without a body.
    pub(super) fn bucket(&self) -> &dyn Backend {
        &*self.plain
    }

    /// Sends the first request of an upload, and returns the client that the server has accepted with the result.
    /// Servers refuse the CRC in many words, so only a success without it shows the reason.
    pub(super) async fn begin_upload<'a, T>(
        &'a self,
        attempt: impl Fn(&'a Arc<dyn Backend>) -> Attempt<'a, T>,
    ) -> Result<(&'a Arc<dyn Backend>, T), Failure> {
        let mut rejection = None;
        if let Some(with_crc) = self.with_crc.as_ref().filter(|_| !self.refuses_crc.load(Ordering::Relaxed)) {
            match self.send(|| attempt(with_crc)).await {
                Err(Failure::Rejected(answer)) => rejection = Some(answer),
                result => return Ok((with_crc, result?)),
            }
        }
        let result = self.send(|| attempt(&self.plain)).await?;
        if let Some(answer) = rejection {
            self.give_up_crc(&answer);
        }
        Ok((&self.plain, result))
    }

    pub(super) fn give_up_crc(&self, answer: &str) {
        if !self.refuses_crc.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                "the store refuses CRC-64/NVME checksums, so uploads use SHA-256 signatures and more CPU: {answer}"
            );
        }
    }

    /// Fails if the bucket is missing. SeaweedFS would create it for a put, and a mistyped name would go unnoticed.
    pub(super) async fn require_bucket(&self, path: &Path) -> Result<(), Failure> {
        if self.has_bucket.load(Ordering::Relaxed) {
            return Ok(());
        }
        // Only the body of an error tells a missing bucket from a missing object, so this cannot be a HEAD.
        match self.send(|| Box::pin(self.bucket().get_range(path, 0..1))).await {
            Err(failure) if failure.is_transient() || matches!(failure, Failure::NoBucket(_)) => return Err(failure),
            Ok(_) | Err(_) => self.has_bucket.store(true, Ordering::Relaxed),
        }
        Ok(())
    }

    /// Returns an attempt that sends or receives the bytes of an object, and therefore runs on the driver's thread.
    pub(super) fn transfer<T: Send + 'static>(
        &self,
        request: impl Future<Output = object_store::Result<T>> + Send + 'static,
    ) -> Attempt<'_, T> {
        Box::pin(self.driver.run(Box::pin(request)))
    }

    /// Sends a request until it succeeds, fails for good, or has used its attempts.
    pub(super) async fn send<'a, T>(&self, attempt: impl Fn() -> Attempt<'a, T>) -> Result<T, Failure> {
        let attempts = async {
            let mut failures = 0;
            loop {
                match self.send_once(&attempt).await {
                    Err(failure) if failure.is_transient() && failures + 1 < ATTEMPTS_MAX => failures += 1,
                    result => return result,
                }
                self.host.sleep(BACKOFF.jittered(failures, &*self.host.chance)).await;
            }
        };
        self.limited(self.call_timeout, Box::pin(attempts)).await
    }

    async fn send_once<'a, T>(&self, attempt: &impl Fn() -> Attempt<'a, T>) -> Result<T, Failure> {
        let turn = self.pace.turn(&self.host).await;
        let explained = async { attempt().await.map_err(|error| Failure::of(&error, &self.remedies)) };
        let result = self.limited(self.attempt_timeout, Box::pin(explained)).await;
        if let Err(Failure::Other(StoreError::Busy)) = &result {
            turn.was_busy(self.host.clock.monotonic());
        }
        result
    }

    async fn limited<T>(
        &self,
        timeout: Option<Duration>,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let Some(timeout) = timeout else { return work.await };
        let late =
            || StoreError::Failed(format!("{}: no response within {} ms", self.remedies.origin, timeout.as_millis()));
        self.host.within(timeout, work).await.unwrap_or_else(|| Err(late().into()))
    }
}
