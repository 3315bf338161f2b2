//! The settings of Confluent's `S3SinkConnector`, and the store that they name.

use ottla_connector::{Done, Fault, Kind, Setting, Valid, settings};
use ottla_objects::STALL_TIMEOUT;
use ottla_objects::s3::{Credentials, Encryption, Keys, Provider, Proxy, S3Config, SettingNames};
use std::time::Duration;

const NAMES: SettingNames = SettingNames {
    bucket: "s3.bucket.name",
    region: "s3.region",
    endpoint: "store.url",
    access_key: "aws.access.key.id",
    secret_key: "aws.secret.access.key",
};
const AVRO: &str = "io.confluent.connect.s3.format.avro.AvroFormat";
const ENDLESS: &str = "an upload is repeated without end, and the task's status shows why it waits";
const SPOOLED: &str = "task.buffer.bytes limits the memory, and the rest goes to temporary files";
const ANNOUNCED: &str = "each cut is committed before its upload, so a replay writes the same objects";
const NO_TAGS: &str = "objects get no tags; remove it, and select objects by their prefix";
const PROXY: &str = "s3.proxy.url";
const NO_HIVE: &str = "it belongs to the sink for HDFS";
const NO_ROLE: &str = "the sink assumes no role by itself; give the worker the role, as with AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE";

settings! { pub(super) struct S3SinkSettings {
    bucket: String = Setting::new(NAMES.bucket, Kind::String, "").required().high().doc("Bucket of the objects. It must exist."),
    region: String = Setting::new(NAMES.region, Kind::String, "us-west-2").high().doc("Region of the bucket."),
    pub(super) endpoint: Option<String> = Setting::new(NAMES.endpoint, Kind::String, "").null().high()
        .doc("URL of the S3 server, if that is not Amazon's."),
    proxy: String = Setting::new(PROXY, Kind::Password, "").low().doc("HTTP proxy before the store, as `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`."),
    proxy_user: String = Setting::new("s3.proxy.user", Kind::String, "").low().doc("User at the proxy, in place of that in its URL."),
    proxy_password: String = Setting::new("s3.proxy.password", Kind::Password, "").low().doc("Password of `s3.proxy.user`."),
    path_style: Option<bool> = Setting::new("s3.path.style.access.enabled", Kind::Boolean, "").null().low()
        .doc("Whether the bucket is named in the path instead of the host. By default it is if store.url is set."),
    access_key: String = Setting::new(NAMES.access_key, Kind::String, "").high()
        .doc("Access key. Without it, s3.credentials.provider.class finds the keys."),
    secret_key: String = Setting::new(NAMES.secret_key, Kind::Password, "").high().doc("Secret key."),
    provider: String = Setting::new("s3.credentials.provider.class", Kind::String, "DefaultCredentialsProvider").low()
        .doc("Provider of the AWS SDK: the default chain, or that for the environment, a web identity, a profile, a container or an instance."),
    algorithm: String = Setting::new("s3.ssea.name", Kind::String, "").low()
        .doc("Encryption by the server: AES256 or aws:kms. By default, the bucket decides."),
    kms_key: String = Setting::new("s3.sse.kms.key.id", Kind::String, "").low().doc("Key for s3.ssea.name=aws:kms."),
    pub(super) part_bytes: usize = Setting::new("s3.part.size", Kind::Int, "8388608").valid(Valid::AtLeast(5 << 20))
        .doc("Bytes of each part of a large upload. An upload has two parts in memory, and at most 10,000 in all."),
    pub(super) first_pause: Duration = Setting::new("s3.retry.backoff.ms", Kind::Long, "200").valid(Valid::Between(0, 86_400_000)).low()
        .doc("First pause before an upload is repeated. It doubles up to 10 s."),

    pub(super) format: String = Setting::new("format.class", Kind::String, "").required().high()
        .doc("JsonFormat, AvroFormat, ParquetFormat or ByteArrayFormat, with or without its package."),
    pub(super) compression: String = Setting::new("s3.compression.type", Kind::String, "none").valid(Valid::OneOfAnyCase(&["none", "gzip"]))
        .doc("Compression of JSON and of bytes."),
    pub(super) level: i32 = Setting::new("s3.compression.level", Kind::Int, "-1").valid(Valid::Between(-1, 9)).low()
        .doc("Level of gzip; -1 for its default."),
    pub(super) avro_codec: String = Setting::new("avro.codec", Kind::String, "null")
        .valid(Valid::OneOf(&["null", "deflate", "snappy", "zstandard"])).doc("Compression of Avro files."),
    pub(super) parquet_codec: String = Setting::new("parquet.codec", Kind::String, "snappy")
        .valid(Valid::OneOfAnyCase(&["none", "uncompressed", "snappy", "gzip", "lz4", "zstd"])).doc("Compression of Parquet files."),
    pub(super) decimals: String = Setting::new("json.decimal.format", Kind::String, "BASE64")
        .valid(Valid::OneOfAnyCase(&["BASE64", "NUMERIC"])).low().doc("How decimals are written in JSON."),
    pub(super) extension: String = Setting::new("format.bytearray.extension", Kind::String, ".bin").low().doc("End of the names of files of bytes."),
    pub(super) is_enhanced: bool = Setting::new("enhanced.avro.schema.support", Kind::Boolean, "true").low()
        .doc("Whether enums stay enums in Avro and Parquet. With false, they become strings."),
    pub(super) has_metadata: bool = Setting::new("connect.meta.data", Kind::Boolean, "true").low()
        .doc("Whether Avro schemas carry Connect's names, versions and parameters."),
    pub(super) allows_optional_keys: bool = Setting::new("allow.optional.map.keys", Kind::Boolean, "false").low()
        .doc("Whether a map with optional strings as keys is a map in Avro and Parquet, instead of an array of entries."),
    pub(super) compatibility: String = Setting::new("schema.compatibility", Kind::String, "NONE")
        .valid(Valid::OneOfAnyCase(&["NONE", "BACKWARD", "FORWARD", "FULL"]))
        .doc("Which records are converted to the schema of the open file. With NONE, each change of the schema closes the files."),

    pub(super) flush_size: u64 = Setting::new("flush.size", Kind::Int, "").required().valid(Valid::AtLeast(1)).high()
        .doc("Number of records of a partition after which its files close."),
    pub(super) interval_ms: i64 = Setting::new("rotate.interval.ms", Kind::Long, "-1").high()
        .doc("Longest span of the timestamps in a partition's files, and longest wait of a silent partition; -1 for none."),
    pub(super) schedule_ms: i64 = Setting::new("rotate.schedule.interval.ms", Kind::Long, "-1")
        .doc("Files close at each multiple of this time since midnight in timezone; -1 for never."),
    pub(super) follows_directory: bool = Setting::new("rotate.file.on.partition.change", Kind::Boolean, "true").low()
        .doc("Whether a record for another directory closes the files, if they are partitioned by time and rotate.interval.ms is set."),
    pub(super) files_max: i64 = Setting::new("partitioner.max.open.files", Kind::Int, "-1").valid(Valid::BetweenOrMinusOne(1, i32::MAX as i64)).low()
        .doc("Most directories with an open file for one partition; -1 for 10,000."),

    pub(super) partitioner: String = Setting::new("partitioner.class", Kind::String, "io.confluent.connect.storage.partitioner.DefaultPartitioner").high()
        .doc("DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, DailyPartitioner or HourlyPartitioner, with or without its package."),
    pub(super) fields: Vec<String> = Setting::new("partition.field.name", Kind::List, "").doc("Fields for FieldPartitioner. Dots lead into nested ones."),
    pub(super) duration_ms: i64 = Setting::new("partition.duration.ms", Kind::Long, "-1").doc("Time that one directory of TimeBasedPartitioner covers."),
    pub(super) path_format: String = Setting::new("path.format", Kind::String, "")
        .doc("Directory of TimeBasedPartitioner as a pattern of Joda-Time, such as 'year'=YYYY/'month'=MM."),
    pub(super) locale: String = Setting::new("locale", Kind::String, "").doc("Language of the names of months and days in path.format. Only English is built in."),
    pub(super) zone: String = Setting::new("timezone", Kind::String, "").doc("Time zone of directories and of the schedule, such as Europe/Berlin. By default it is UTC."),
    pub(super) extractor: String = Setting::new("timestamp.extractor", Kind::String, "Wallclock")
        .doc("The time that chooses a record's directory: Wallclock, Record or RecordField."),
    pub(super) time_field: String = Setting::new("timestamp.field", Kind::String, "timestamp")
        .doc("Field for RecordField, with ms since 1970 or a text of ISO 8601."),
    pub(super) affix: String = Setting::new("s3.schema.partition.affix.type", Kind::String, "NONE").valid(Valid::OneOfAnyCase(&["NONE", "PREFIX", "SUFFIX"])).low()
        .doc("Whether the directory begins or ends with schema_name=NAME."),
    pub(super) top: String = Setting::new("topics.dir", Kind::String, "topics").high().doc("Start of all object names. It may be empty."),
    pub(super) directory_delimiter: String = Setting::new("directory.delim", Kind::String, "/").low().doc("Text between the directories of a name."),
    pub(super) file_delimiter: String = Setting::new("file.delim", Kind::String, "+").low().doc("Text between topic, partition and offset in a name."),
    pub(super) digits: usize = Setting::new("filename.offset.zero.pad.width", Kind::Int, "10").valid(Valid::Between(0, 100)).low()
        .doc("Least number of digits of the offset in a name."),

    pub(super) tombstones: String = Setting::new("behavior.on.null.values", Kind::String, "fail").valid(Valid::OneOfAnyCase(&["fail", "ignore", "write"]))
        .doc("What a record without a value does. With write, its key and headers go to the directory tombstone.encoded.partition."),
    pub(super) tombstone_directory: String = Setting::new("tombstone.encoded.partition", Kind::String, "tombstone").low().doc("Directory of records without a value."),
    pub(super) reports_tombstones: bool = Setting::new("report.null.values.to.dlq", Kind::Boolean, "true").low()
        .doc("Whether an ignored record without a value becomes a dead letter, if the connector has a topic for those."),
    pub(super) has_keys: bool = Setting::new("store.kafka.keys", Kind::Boolean, "false").doc("Whether keys are written to files of their own."),
    pub(super) key_format: String = Setting::new("keys.format.class", Kind::String, AVRO).low().doc("Format of the files of keys."),
    pub(super) has_headers: bool = Setting::new("store.kafka.headers", Kind::Boolean, "false").doc("Whether headers are written to files of their own."),
    pub(super) header_format: String = Setting::new("headers.format.class", Kind::String, AVRO).low().doc("Format of the files of headers."),
    pub(super) buffer_bytes: usize = Setting::new("task.buffer.bytes", Kind::Int, "8388608").valid(Valid::AtLeast(2 << 20)).low()
        .doc("Bytes of open files that a task keeps in memory. The rest goes to the worker's temporary directory."),
    ;
    Setting::new(SEPARATOR, Kind::String, "").null().low().doc("Text behind each record in a file of bytes. By default it is a line feed."),
    Setting::new("storage.class", Kind::String, "io.confluent.connect.s3.storage.S3Storage").refused("only S3Storage is built in; remove it"),
    Setting::new("s3.acl.canned", Kind::String, "").null()
        .refused("objects get no ACL; remove it, and set the bucket's Object Ownership to \"bucket owner enforced\""),
    Setting::new("s3.sse.customer.key", Kind::Password, "").refused("keys of the client are not built in; use s3.ssea.name=aws:kms"),
    Setting::new("s3.object.tagging", Kind::Boolean, "false").refused(NO_TAGS),
    Setting::new("s3.wan.mode", Kind::Boolean, "false")
        .refused("set store.url=https://s3-accelerate.amazonaws.com and s3.path.style.access.enabled=false instead"),
    Setting::new("s3.credentials.provider.sts.role.arn", Kind::String, "").refused(NO_ROLE),
    Setting::new("hive.integration", Kind::Boolean, "false").refused("the original has no Hive for S3 either; remove it"),
    Setting::new("s3.object.tagging.key.value.pairs", Kind::List, "").without_effect("objects get no tags"),
    Setting::new("s3.object.behavior.on.tagging.error", Kind::String, "ignore").without_effect("objects get no tags"),
    Setting::new("s3.part.retries", Kind::Int, "3").without_effect(ENDLESS),
    Setting::new("retry.backoff.ms", Kind::Long, "5000").without_effect(ENDLESS),
    Setting::new("max.write.duration.ms", Kind::Long, "9223372036854775807").without_effect("uploads do not block the task"),
    Setting::new("shutdown.timeout.ms", Kind::Long, "3000").without_effect("uploads do not block the task"),
    Setting::new("s3.elastic.buffer.enable", Kind::Boolean, "false").without_effect(SPOOLED),
    Setting::new("s3.elastic.buffer.init.capacity", Kind::Int, "131072").without_effect(SPOOLED),
    Setting::new("enable.conditional.writes", Kind::Boolean, "true").without_effect(ANNOUNCED),
    Setting::new("max.files.scan.limit", Kind::Int, "100").without_effect(ANNOUNCED),
    Setting::new("s3.send.digest", Kind::Boolean, "false").without_effect("each upload has a checksum"),
    Setting::new("s3.http.send.expect.continue", Kind::Boolean, "true").without_effect("uploads begin at once"),
    Setting::new("schemas.cache.config", Kind::Int, "1000").without_effect("a task keeps 64 schemas"),
    Setting::new("schema.generator.class", Kind::String, "").without_effect(NO_HIVE),
} }

/// Its value is taken as it is written, because reading a setting trims it.
pub(super) const SEPARATOR: &str = "format.bytearray.separator";

/// Returns the name of a Java class without its package.
pub(super) fn simple_name(class: &str) -> &str {
    class.rsplit(['.', '$']).next().unwrap_or(class)
}

impl S3SinkSettings {
    pub(super) fn store(&self) -> Done<S3Config> {
        let given = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let credentials = match (given(&self.access_key), given(&self.secret_key)) {
            (Some(id), Some(secret)) => Credentials::Keys(Keys { id, secret, token: None }),
            (None, None) => Credentials::of_process(self.providers()?),
            _ => return Err(Fault::stuck("aws.access.key.id and aws.secret.access.key must be set together")),
        };
        let proxy = Proxy::of_setting(PROXY, &self.proxy).map_err(Fault::stuck)?;
        Ok(S3Config {
            bucket: self.bucket.clone(),
            region: self.region.clone(),
            endpoint: self.endpoint.as_deref().and_then(given),
            path_style: self.path_style,
            proxy: proxy.map(|proxy| proxy.with_login(&self.proxy_user, &self.proxy_password)),
            credentials,
            storage_class: None,
            part_bytes: self.part_bytes,
            call_timeout: None,
            attempt_timeout: None,
            stall_timeout: STALL_TIMEOUT,
            names: NAMES,
        })
    }

    fn providers(&self) -> Done<&'static [Provider]> {
        Ok(match simple_name(&self.provider) {
            "DefaultCredentialsProvider" | "DefaultAWSCredentialsProviderChain" => Provider::ALL,
            "EnvironmentVariableCredentialsProvider" => &[Provider::Environment],
            "WebIdentityTokenCredentialsProvider" | "WebIdentityTokenFileCredentialsProvider" => {
                &[Provider::WebIdentity]
            }
            "ProfileCredentialsProvider" => &[Provider::Profile],
            "ContainerCredentialsProvider" => &[Provider::Container],
            "EC2ContainerCredentialsProviderWrapper" => &[Provider::Container, Provider::Instance],
            "InstanceProfileCredentialsProvider" => &[Provider::Instance],
            other => {
                return Err(Fault::Stuck(format!(
                    "s3.credentials.provider.class is {other}, which is not built in; remove it, and give the keys or a role to the worker"
                )));
            }
        })
    }

    pub(super) fn encryption(&self) -> Done<Encryption> {
        match (self.algorithm.as_str(), self.kms_key.as_str()) {
            ("", "") => Ok(Encryption::OfBucket),
            ("AES256", "") => Ok(Encryption::Aes256),
            ("aws:kms", key) => Ok(Encryption::Kms((!key.is_empty()).then(|| key.to_owned()))),
            ("" | "AES256", _) => Err(Fault::stuck("s3.sse.kms.key.id needs s3.ssea.name=aws:kms")),
            (other, _) => Err(Fault::Stuck(format!("s3.ssea.name is {other}; use AES256 or aws:kms"))),
        }
    }
}
