//! The clients of one bucket, and the attempts of a request.

use super::config::{ConfigError, Encryption, S3Config};
use super::connector::{Connector, origin};
use super::credentials;
use super::driver::Driver;
use super::failure::Failure;
use super::pace::Pace;
use crate::buffers::Buffers;
use crate::store::StoreError;
use hyper::Uri;
use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};
use object_store::path::Path;
use object_store::{ObjectStoreExt, RetryConfig};
use ottla_host::{Backoff, BoxFuture, Host};
use ottla_net::tls::{Renewed, TlsSettings};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Attempts of one request. Callers repeat whole operations.
const ATTEMPTS_MAX: u32 = 5;
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(50), longest: Duration::from_secs(2) };

/// One attempt of a request.
pub(super) type Attempt<'a, T> = BoxFuture<'a, object_store::Result<T>>;

pub(super) struct Client {
    pub(super) host: Host,
    pub(super) config: S3Config,
    pub(super) origin: String,
    /// Protects uploads with CRC-64/NVME.
    with_crc: AmazonS3,
    /// Protects them with the SHA-256 in the signature, which every server knows and which costs three times the CPU.
    with_signature: AmazonS3,
    knows_crc: AtomicBool,
    /// Whether a read has shown that the bucket is not missing.
    pub(super) has_bucket: AtomicBool,
    pub(super) buffers: Arc<Buffers>,
    driver: Arc<Driver>,
    pace: Pace,
}

/// Returns the builder of a client that has no keys yet.
pub(super) fn builder(
    host: &Host,
    config: &S3Config,
    url: &Uri,
    driver: Arc<Driver>,
) -> Result<AmazonS3Builder, ConfigError> {
    let tls = TlsSettings::read(&|_| None).map_err(|error| ConfigError(error.to_string()))?;
    Ok(AmazonS3Builder::new()
        .with_bucket_name(&config.bucket)
        .with_region(&config.region)
        // With this flag the endpoint is taken as the URL of the bucket, in either style.
        .with_virtual_hosted_style_request(true)
        .with_endpoint(url.to_string().trim_end_matches('/'))
        .with_disable_bulk_delete(true)
        .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
        .with_http_connector(Connector::new(host, driver, Renewed::client(tls), config, url.clone())))
}

fn encrypted(builder: AmazonS3Builder, encryption: &Encryption) -> AmazonS3Builder {
    let kind = "aws_server_side_encryption".parse().expect("object_store has this setting");
    match encryption {
        Encryption::OfBucket => builder,
        Encryption::Aes256 => builder.with_config(kind, "AES256"),
        Encryption::Kms(None) => builder.with_config(kind, "aws:kms"),
        Encryption::Kms(Some(key)) => builder.with_sse_kms_encryption(key),
    }
}

impl Client {
    pub(super) fn new(host: &Host, config: S3Config, encryption: &Encryption) -> Result<Client, ConfigError> {
        let url = config.bucket_url()?;
        let driver = Driver::new(host);
        let builder = encrypted(builder(host, &config, &url, driver.clone())?, encryption);
        let build = |builder: AmazonS3Builder| builder.build().map_err(|error| ConfigError(error.to_string()));
        let purpose = format!("bucket {}", config.bucket);
        let with_signature = build(credentials::apply(host, &config, &purpose, builder.clone())?)?;
        let builder = builder.with_credentials(with_signature.credentials().clone());
        let with_crc = build(builder.with_checksum_algorithm(Checksum::CRC64NVME).with_unsigned_payload(true))?;
        let knows_crc = AtomicBool::new(true);
        Ok(Client {
            host: host.clone(),
            config,
            origin: origin(&url),
            with_crc,
            with_signature,
            knows_crc,
            has_bucket: AtomicBool::new(false),
            buffers: Buffers::new(host),
            driver,
            pace: Pace::default(),
        })
    }

    /// Returns the client for requests without a body.
    pub(super) fn bucket(&self) -> &AmazonS3 {
        &self.with_signature
    }

    /// Returns the client for an upload.
    pub(super) fn uploader(&self) -> &AmazonS3 {
        if self.knows_crc.load(Ordering::Relaxed) { &self.with_crc } else { &self.with_signature }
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
        self.limited(self.config.call_timeout, Box::pin(attempts)).await
    }

    async fn send_once<'a, T>(&self, attempt: &impl Fn() -> Attempt<'a, T>) -> Result<T, Failure> {
        let turn = self.pace.turn(&self.host).await;
        let explained = async { attempt().await.map_err(|error| Failure::of(&error, &self.config, &self.origin)) };
        let result = self.limited(self.config.attempt_timeout, Box::pin(explained)).await;
        match &result {
            Err(Failure::Other(StoreError::Busy)) => turn.was_busy(self.host.clock.monotonic()),
            Err(Failure::Checksum(answer)) if self.knows_crc.swap(false, Ordering::Relaxed) => {
                tracing::warn!(
                    "the store refuses CRC-64/NVME checksums, so uploads use SHA-256 signatures and more CPU: {answer}"
                );
            }
            Ok(_) | Err(_) => {}
        }
        result
    }

    async fn limited<T>(
        &self,
        timeout: Option<Duration>,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let Some(timeout) = timeout else { return work.await };
        let late = || StoreError::Failed(format!("{}: no response within {} ms", self.origin, timeout.as_millis()));
        self.host.within(timeout, work).await.unwrap_or_else(|| Err(late().into()))
    }
}
