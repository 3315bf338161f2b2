//! The settings of Aiven's `OpenSearchSinkConnector`.

use super::Original;
use super::options::{self, Ids, Names, Options, Routing, Stream, Tombstones, Topics};
use crate::client::{Secrets, Timeouts, Transport, settings_with_tls};
use crate::delivery::{Handling, Policy, Warnings};
use ottla_connector::{About, Done, Fault, Kind, Properties, Setting, Valid};
use std::sync::Arc;
use std::time::Duration;

const BULK_BYTES_MAX: usize = 5 << 20;
const IDLE_MAX: Duration = Duration::from_secs(60);
const METHOD: Setting = options::write_method("index.write.method");
const OTHER_METHOD: Setting = options::other_method("write.method");
const MAPPING: Setting = Setting::new("topic.to.existing.resource.mapping", Kind::List, "").doc(
    "Pairs topic:name of indexes, data streams or aliases that exist. They count if existing.resource.type is set.",
);
const NO_SIGNATURES: &str = "requests are not signed for AWS; log in with connection.username, or use a signing proxy";

settings_with_tls! { "connection.", pub(crate) struct Aiven {
    urls: Vec<String> = options::URLS,
    user: Option<String> = options::USER,
    password: Option<String> = options::PASSWORD,
    ignores_key: bool = options::NO_KEY,
    ignores_schema: bool = options::NO_SCHEMA,
    tombstones: String = options::tombstones("ignore"),
    keyless_topics: Vec<String> = options::NO_KEY_TOPICS,
    schemaless_topics: Vec<String> = options::NO_SCHEMA_TOPICS,
    method: String = METHOD,
    other_ids: String = Setting::new("key.ignore.id.strategy", Kind::String, "topic.partition.offset")
        .valid(Valid::OneOfAnyCase(&["topic.partition.offset", "record.key", "none"]))
        .doc("The id if key.ignore is true. With none, the server chooses it, and a crash can repeat documents."),
    has_compact_maps: bool = options::COMPACT,
    drops_invalid: bool = options::DROP,
    malformed: String = options::MALFORMED,
    conflicts: String = Setting::new("behavior.on.version.conflict", Kind::String, "ignore")
        .valid(Valid::OneOfAnyCase(&["ignore", "warn", "report", "fail"]))
        .doc("What becomes of a record whose document has the same or a higher version. That is normal after a crash."),
    routing: String = Setting::new("routing.type", Kind::String, "none").valid(Valid::OneOfAnyCase(&["none", "key", "value"]))
        .doc("The part of the record that chooses the shard."),
    routing_path: String = Setting::new("routing.type.record.value.path", Kind::String, "")
        .doc("JSON pointer to the string or number that chooses the shard, if routing.type is value."),
    documents_max: usize = options::DOCUMENTS,
    first_pause: Duration = options::PAUSE,
    connect_timeout: Duration = options::CONNECT,
    response_timeout: Duration = options::RESPONSE,
    kind: String = Setting::new("existing.resource.type", Kind::String, "none")
        .valid(Valid::OneOfAnyCase(&["none", "index", "data_stream", "index_alias", "data_stream_alias"]))
        .doc("The kind of the names in topic.to.existing.resource.mapping."),
    existing: Vec<String> = MAPPING,
    has_streams: bool = Setting::new("data.stream.enabled", Kind::Boolean, "false").doc("Whether the targets are data streams."),
    stream_prefix: Option<String> = Setting::new("data.stream.prefix", Kind::String, "").null().valid(Valid::NotEmpty)
        .doc("With it, a data stream is named PREFIX-TOPIC."),
    time_field: String = Setting::new("data.stream.timestamp.field", Kind::String, "@timestamp").valid(Valid::NotEmpty)
        .doc("The time field of a data stream. A document without it gets the record's time."),
    template: Option<String> = Setting::new("data.streams.existing.index.template.name", Kind::String, "").null()
        .doc("Index template of the data streams. It is created if it is missing."),
    ;
    OTHER_METHOD,
    options::IN_FLIGHT,
    options::LINGER,
    options::BUFFERED,
    options::FLUSH,
    options::RETRIES,
    options::TYPE,
    options::INDEX_MAP,
    Setting::new("connection.trust.all.certificates", Kind::Boolean, "false")
        .refused("put the server's certificate or its authority into connection.ssl.truststore.location"),
    Setting::new("aws.region", Kind::String, "").null().refused(NO_SIGNATURES),
    Setting::new("aws.service.signing.name", Kind::String, "").null().refused(NO_SIGNATURES),
    Setting::new("aws.access_key_id", Kind::String, "").null().refused(NO_SIGNATURES),
    Setting::new("aws.secret_access_key", Kind::Password, "").null().refused(NO_SIGNATURES),
    Setting::new("aws.sts.role.arn", Kind::String, "").null().refused(NO_SIGNATURES),
    Setting::new("aws.sts.role.external.id", Kind::String, "").null().refused(NO_SIGNATURES),
    Setting::new("aws.sts.role.session.name", Kind::String, "").null().refused(NO_SIGNATURES),
    Setting::new("aws.sts.role.session.duration", Kind::Int, "3600").refused(NO_SIGNATURES),
} }

impl Original for Aiven {
    const ABOUT: About = About {
        name: "OpenSearchSink",
        java: &[
            "io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector",
            "io.aiven.kafka.connect.opensearch.OpensearchSinkConnector",
        ],
        version: env!("CARGO_PKG_VERSION"),
    };
    const TASK: &'static str = "io.aiven.kafka.connect.opensearch.OpenSearchSinkTask";
    const NEEDS_SERVER: bool = false;

    fn options(self, given: &Properties) -> Done<Options> {
        let mut secrets = Secrets::default();
        let timeouts = Timeouts { connect: self.connect_timeout, response: self.response_timeout, idle: IDLE_MAX };
        let is_stream = self.has_streams || self.kind.to_lowercase().starts_with("data_stream");
        let conflicts =
            Policy { handling: Handling::named(Some(&self.conflicts)), remedy: "behavior.on.version.conflict=ignore" };
        let options = Options {
            nodes: options::nodes(&self.urls, self.user.as_deref())?,
            transport: Arc::new(Transport::new(given, "connection.", None, timeouts)?),
            authorization: options::login(self.user.as_deref(), self.password.as_deref(), &mut secrets),
            secrets,
            names: self.names()?,
            routing: self.routing()?,
            other_ids: self.other_ids(),
            stream: is_stream.then_some(Stream::Open { time_field: self.time_field, template: self.template }),
            compresses: false,
            documents_max: self.documents_max,
            bytes_max: BULK_BYTES_MAX,
            first_pause: self.first_pause,
            ignores_key: Topics { all: self.ignores_key, listed: self.keyless_topics },
            ignores_schema: Topics { all: self.ignores_schema, listed: self.schemaless_topics },
            has_compact_maps: self.has_compact_maps,
            upserts: self.method.eq_ignore_ascii_case("upsert"),
            tombstones: Tombstones::named(&self.tombstones),
            version_header: None,
            invalid: options::invalid_policy(self.drops_invalid),
            malformed: options::malformed_policy(&self.malformed),
            // With warn, the warning of each minute is enough, and a repeated record must be no dead letter.
            conflicts: matches!(conflicts.handling, Handling::Tolerance | Handling::Fail).then_some(conflicts),
            warnings: Warnings::default(),
        };
        Ok(options.with_other_method(given, &METHOD, &OTHER_METHOD))
    }
}

impl Aiven {
    fn names(&self) -> Done<Names> {
        if !self.kind.eq_ignore_ascii_case("none") {
            return Names::existing(MAPPING.name, &self.existing);
        }
        if !self.existing.is_empty() {
            return Err(Fault::Stuck(format!("existing.resource.type must be set, because {} is", MAPPING.name)));
        }
        let prefix = self.stream_prefix.as_ref().filter(|_| self.has_streams);
        Ok(Names::Topic { prefix: prefix.map(|prefix| format!("{prefix}-")).unwrap_or_default() })
    }

    fn routing(&self) -> Done<Routing> {
        match self.routing.to_lowercase().as_str() {
            "key" => Ok(Routing::Key),
            "value" if self.routing_path.starts_with('/') => Ok(Routing::Value(self.routing_path.clone())),
            "value" => Err(Fault::stuck("routing.type.record.value.path must be a JSON pointer, such as /customer/id")),
            _ => Ok(Routing::None),
        }
    }

    fn other_ids(&self) -> Ids {
        match self.other_ids.to_lowercase().as_str() {
            "none" => Ids::Generated,
            "record.key" => Ids::Key,
            _ => Ids::Place,
        }
    }
}
