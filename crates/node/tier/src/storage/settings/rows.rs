//! The settings of the plug-in and of Kafka's `LocalTieredStorage`, under their usual prefix.

use ottla_host::setting::{Kind, Setting, Valid};
use std::path::PathBuf;
use std::time::Duration;

const NO_ICEBERG: &str = "segments are stored in Kafka's format only";
const NO_THREADS: &str = "the caches have no threads of their own";
const NO_TIMEOUT: &str = "remote.fetch.max.wait.ms limits the wait of a fetch";
const NO_EXPIRY: &str = "the caches are limited by their size";
const NO_SAMPLES: &str = "metrics are counters, which are not sampled";
const NO_PROXY: &str = "the plug-in uses its SOCKS proxy only for GCS and Azure, where it stops the start";
const FIXED_CACHE: &str = "manifests and thinned indexes have a fixed part of memory";
const FIXED_PARTS: &str = "uploads have parts of 8 MiB";
const NODE: &str = "the node knows its id";

/// The classes from which S3 returns an object at once.
const STORAGE_CLASSES: &[&str] = &[
    "STANDARD",
    "REDUCED_REDUNDANCY",
    "STANDARD_IA",
    "ONEZONE_IA",
    "INTELLIGENT_TIERING",
    "GLACIER_IR",
    "OUTPOSTS",
    "SNOW",
    "EXPRESS_ONEZONE",
    "FSX_OPENZFS",
];

pub(super) const BACKEND: &str = "rsm.config.storage.backend.class";
pub(super) const ROOT: &str = "rsm.config.storage.root";
pub(super) const BUCKET: &str = "rsm.config.storage.s3.bucket.name";
pub(super) const GCS_BUCKET: &str = "rsm.config.storage.gcs.bucket.name";
pub(super) const CONTAINER: &str = "rsm.config.storage.azure.container.name";
pub(super) const SOCKS_PROXY: &str = "rsm.config.storage.proxy.host";
pub(super) const REGION: &str = "rsm.config.storage.s3.region";
pub(super) const ENDPOINT: &str = "rsm.config.storage.s3.endpoint.url";
pub(super) const PROXY: &str = "rsm.config.storage.s3.proxy.url";
pub(super) const ACCESS_KEY: &str = "rsm.config.storage.aws.access.key.id";
pub(super) const SECRET_KEY: &str = "rsm.config.storage.aws.secret.access.key";
pub(super) const KEY_FILE: &str = "rsm.config.storage.aws.credentials.file";
pub(super) const PROVIDER: &str = "rsm.config.storage.aws.credentials.provider.class";
pub(super) const PREFIX: &str = "rsm.config.key.prefix";
pub(super) const PAIR_ID: &str = "rsm.config.encryption.key.pair.id";
pub(super) const PAIRS: &str = "rsm.config.encryption.key.pairs";
pub(super) const DIR: &str = "rsm.config.dir";

/// The plug-in has these names for Google and Azure, and those of [`Rows`] for S3.
pub(super) const CLOUD_ROWS: &[Setting] = ottla_objects::store_rows!("rsm.config.storage.");

ottla_host::settings! {
    /// The values as they were given.
    pub(super) struct Rows {
        pub(super) backend: Option<String> = Setting::new(BACKEND, Kind::Class, "").null().doc("The plug-in's `S3Storage`, `GcsStorage`, `AzureBlobStorage` or `FileSystemStorage`. Without it, the bucket or the root directory selects the store."),
        pub(super) region: Option<String> = Setting::new(REGION, Kind::String, "").null().valid(Valid::NotEmpty).high().doc("The region of the bucket. With an endpoint, the default is us-east-1."),
        pub(super) endpoint: Option<String> = Setting::new(ENDPOINT, Kind::String, "").null().valid(Valid::NotEmpty).doc("The URL of an S3-compatible server."),
        pub(super) proxy: String = Setting::new(PROXY, Kind::Password, "").doc("The HTTP proxy before the store, as `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`."),
        pub(super) path_style: Option<bool> = Setting::new("rsm.config.storage.s3.path.style.access.enabled", Kind::Boolean, "").null().doc("Whether requests name the bucket in the path instead of the host name. By default they do so if an endpoint is set."),
        pub(super) storage_class: String = Setting::new("rsm.config.storage.s3.storage.class", Kind::String, "STANDARD").valid(Valid::OneOf(STORAGE_CLASSES)).doc("The storage class of new objects. Archive classes are refused, because consumers could not read them."),
        pub(super) part_bytes: usize = Setting::new("rsm.config.storage.s3.multipart.upload.part.size", Kind::Int, "8388608").valid(Valid::AtLeast(5 << 20)).low().doc("Bytes of each part of an upload. A copy holds two parts in memory."),
        pub(super) call_timeout: Option<Duration> = Setting::new("rsm.config.storage.s3.api.call.timeout", Kind::Long, "").null().valid(Valid::AtLeast(1)).low().doc("Milliseconds that a request may take with all its retries."),
        pub(super) attempt_timeout: Option<Duration> = Setting::new("rsm.config.storage.s3.api.call.attempt.timeout", Kind::Long, "").null().valid(Valid::AtLeast(1)).low().doc("Milliseconds that one attempt of a request may take. An attempt without progress always ends after 60 s."),
        pub(super) access_key: Option<String> = Setting::new(ACCESS_KEY, Kind::Password, "").null().valid(Valid::NotEmpty).doc("The access key. Without keys, they are searched as in the AWS SDK: environment, web identity, profile, container, instance."),
        pub(super) secret_key: Option<String> = Setting::new(SECRET_KEY, Kind::Password, "").null().valid(Valid::NotEmpty).doc("The secret of the access key."),
        pub(super) token: Option<String> = Setting::new("rsm.config.storage.aws.session.token", Kind::Password, "").null().valid(Valid::NotEmpty).doc("The session token of temporary keys."),
        pub(super) key_file: Option<PathBuf> = Setting::new(KEY_FILE, Kind::String, "").null().valid(Valid::NotEmpty).doc("A properties file with `aws.access.key.id`, `aws.secret.access.key` and optionally `aws.session.token`. It is read again every 10 s."),
        pub(super) provider: Option<String> = Setting::new(PROVIDER, Kind::Class, "").null().low().doc("Limits the search for keys to one provider of the AWS SDK. Other classes are refused."),
        pub(super) prefix: String = Setting::new(PREFIX, Kind::String, "").high().doc("The beginning of the names of all objects. Segments that were copied under another prefix are not found."),
        pub(super) chunk_bytes: u32 = Setting::new("rsm.config.chunk.size", Kind::Int, "4194304").valid(Valid::Between(1, (1 << 30) - 1)).doc("Bytes of a segment that are compressed and encrypted together."),
        pub(super) compresses: bool = Setting::new("rsm.config.compression.enabled", Kind::Boolean, "false").doc("Whether chunks are compressed with zstd."),
        pub(super) spares_compressed: bool = Setting::new("rsm.config.compression.heuristic.enabled", Kind::Boolean, "false").doc("Whether a segment whose first batch is compressed is copied without compression."),
        pub(super) encrypts: bool = Setting::new("rsm.config.encryption.enabled", Kind::Boolean, "false").doc("Whether new segments are encrypted with AES-256-GCM."),
        pub(super) pair_id: Option<String> = Setting::new(PAIR_ID, Kind::String, "").null().doc("The RSA key pair that protects the keys of new segments."),
        pub(super) pairs: Vec<String> = Setting::new(PAIRS, Kind::List, "").doc("The ids of all key pairs that segments use. Each needs `rsm.config.encryption.key.pairs.ID.public.key.file` and `rsm.config.encryption.key.pairs.ID.private.key.file`, in PEM format."),
        pub(super) custom_fields: Vec<String> = Setting::new("rsm.config.custom.metadata.fields.include", Kind::List, "").valid(Valid::Several(&["REMOTE_SIZE", "OBJECT_PREFIX", "OBJECT_KEY"])).low().doc("What the metadata topic records about the objects of a segment."),
        pub(super) upload_rate: Option<u64> = Setting::new("rsm.config.upload.rate.limit.bytes.per.second", Kind::Int, "").null().valid(Valid::Between(1 << 20, 1_000_000_000)).doc("Limits uploads, as `remote.log.manager.copy.max.bytes.per.second` does. The lower limit holds."),
        pub(super) cache_bytes: i64 = Setting::new("rsm.config.fetch.chunk.cache.size", Kind::Long, "1073741824").valid(Valid::AtLeast(-1)).doc("Bytes of the file that keeps chunks which were downloaded from S3 twice. 0 turns it off, and -1 means 64 GiB."),
        pub(super) cache_dir: Option<PathBuf> = Setting::new("rsm.config.fetch.chunk.cache.path", Kind::String, "").null().valid(Valid::NotEmpty).low().doc("The directory of that file, `.ottla-tier-cache`. The default is the first log directory."),
        pub(super) dir: Option<PathBuf> = Setting::new(DIR, Kind::String, "").null().valid(Valid::NotEmpty).low().doc("The directory of Kafka's `LocalTieredStorage`."),
        ;
        Setting::new(ROOT, Kind::String, "").null().valid(Valid::NotEmpty).high().doc("A directory as the store. It must exist, and all brokers must share it."),
        Setting::new(BUCKET, Kind::String, "").null().valid(Valid::NotEmpty).high().doc("An S3 bucket as the store."),
        Setting::new(GCS_BUCKET, Kind::String, "").null().valid(Valid::NotEmpty).high().doc("A bucket of Google Cloud Storage as the store."),
        Setting::new(CONTAINER, Kind::String, "").null().valid(Valid::NotEmpty).high().doc("A container of Azure Blob Storage as the store."),
        Setting::new("rsm.config.storage.gcs.resumable.upload.chunk.size", Kind::Int, "").null().without_effect(FIXED_PARTS),
        Setting::new("rsm.config.storage.azure.upload.block.size", Kind::Int, "").null().without_effect(FIXED_PARTS),
        Setting::new("rsm.config.segment.format", Kind::String, "kafka").refused("segments are stored in Kafka's format only; keep this node on Kafka while it has Iceberg topics"),
        Setting::new("rsm.config.storage.aws.certificate.check.enabled", Kind::Boolean, "true").refused("certificates are always checked; name the server's authority in the environment variable SSL_CERT_FILE"),
        Setting::new("rsm.config.delete.on.close", Kind::Boolean, "false").refused("a stop never deletes remote segments; remove it"),
        Setting::new("rsm.config.delete.enable", Kind::Boolean, "true").refused("expired segments are always deleted; remove it"),
        Setting::new("rsm.config.transferer.class", Kind::Class, "").null().refused("Java classes cannot be loaded; remove it"),
        Setting::new("rsm.config.node.id", Kind::Int, "").null().without_effect(NODE),
        Setting::new("rsm.config.broker.id", Kind::Int, "").null().without_effect(NODE),
        Setting::new("rsm.config.key.prefix.mask", Kind::Boolean, "false").without_effect("messages name segments without the prefix"),
        Setting::new("rsm.config.storage.overwrite.enabled", Kind::Boolean, "false").without_effect("only a repeated copy replaces a file, with the same bytes"),
        Setting::new("rsm.config.storage.aws.checksum.check.enabled", Kind::Boolean, "false").without_effect("uploads always have checksums, and the CRCs of batches are always checked"),
        Setting::new("rsm.config.storage.s3.legacy.md5.plugin.enabled", Kind::Boolean, "false").without_effect("no request that requires MD5 is sent"),
        Setting::new(SOCKS_PROXY, Kind::String, "").null().without_effect(NO_PROXY),
        Setting::new("rsm.config.storage.proxy.port", Kind::Int, "").null().without_effect(NO_PROXY),
        Setting::new("rsm.config.storage.proxy.username", Kind::Password, "").null().without_effect(NO_PROXY),
        Setting::new("rsm.config.storage.proxy.password", Kind::Password, "").null().without_effect(NO_PROXY),
        Setting::new("rsm.config.fetch.chunk.cache.class", Kind::Class, "").null().without_effect("chunks are always kept in memory, and in a file after their second download"),
        Setting::new("rsm.config.fetch.chunk.cache.prefetch.max.size", Kind::Int, "0").without_effect("the read-ahead adapts to each consumer"),
        Setting::new("rsm.config.fetch.chunk.cache.retention.ms", Kind::Long, "600000").without_effect(NO_EXPIRY),
        Setting::new("rsm.config.fetch.chunk.cache.get.timeout.ms", Kind::Long, "10000").without_effect(NO_TIMEOUT),
        Setting::new("rsm.config.fetch.chunk.cache.thread.pool.size", Kind::Int, "0").without_effect(NO_THREADS),
        Setting::new("rsm.config.fetch.manifest.cache.size", Kind::Long, "1000").without_effect(FIXED_CACHE),
        Setting::new("rsm.config.fetch.manifest.cache.retention.ms", Kind::Long, "3600000").without_effect(NO_EXPIRY),
        Setting::new("rsm.config.fetch.manifest.cache.get.timeout.ms", Kind::Long, "10000").without_effect(NO_TIMEOUT),
        Setting::new("rsm.config.fetch.manifest.cache.thread.pool.size", Kind::Int, "0").without_effect(NO_THREADS),
        Setting::new("rsm.config.fetch.indexes.cache.size", Kind::Long, "10485760").without_effect(FIXED_CACHE),
        Setting::new("rsm.config.fetch.indexes.cache.retention.ms", Kind::Long, "600000").without_effect(NO_EXPIRY),
        Setting::new("rsm.config.fetch.indexes.cache.get.timeout.ms", Kind::Long, "10000").without_effect(NO_TIMEOUT),
        Setting::new("rsm.config.fetch.indexes.cache.thread.pool.size", Kind::Int, "0").without_effect(NO_THREADS),
        Setting::new("rsm.config.metrics.num.samples", Kind::Int, "2").without_effect(NO_SAMPLES),
        Setting::new("rsm.config.metrics.sample.window.ms", Kind::Long, "30000").without_effect(NO_SAMPLES),
        Setting::new("rsm.config.metrics.recording.level", Kind::String, "INFO").without_effect(NO_SAMPLES),
        Setting::new("rsm.config.structure.provider.class", Kind::Class, "").null().without_effect(NO_ICEBERG),
        Setting::new("rsm.config.iceberg.namespace", Kind::String, "").null().without_effect(NO_ICEBERG),
        Setting::new("rsm.config.iceberg.catalog.class", Kind::Class, "").null().without_effect(NO_ICEBERG),
        Setting::new("rsm.config.iceberg.catalog.cache.enabled", Kind::Boolean, "true").without_effect(NO_ICEBERG),
        Setting::new("rsm.config.iceberg.catalog.cache.expiration.ms", Kind::Long, "600000").without_effect(NO_ICEBERG),
    }
}
