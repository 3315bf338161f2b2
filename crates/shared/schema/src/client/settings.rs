//! The settings of Confluent's serializers.

use super::contract::RULES_DISABLED;
use ottla_host::setting::{Kind, Setting, Settings, Valid};
use ottla_host::settings;
use std::time::Duration;

/// The settings of a client, apart from `schema.registry.ssl.*`, which are those of a Kafka client.
pub const ROWS: &[Setting] = ClientSettings::ROWS;

const BY_TOPIC: &str = "io.confluent.kafka.serializers.subject.TopicNameStrategy";
pub(super) const BY_RECORD: &str = "io.confluent.kafka.serializers.subject.RecordNameStrategy";
pub(super) const BY_BOTH: &str = "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy";
const STRATEGIES: Valid = Valid::OneOf(&[BY_TOPIC, BY_RECORD, BY_BOTH]);
const IN_PREFIX: &str = "io.confluent.kafka.serializers.schema.id.PrefixSchemaIdSerializer";
const PREFIX_ONLY: &str = "remove it: the id is written before the payload, where every deserializer finds it";

settings! { pub(super) struct ClientSettings {
    pub(super) urls: Vec<String> = Setting::new("schema.registry.url", Kind::List, "").required().high()
        .doc("URLs of the registry's nodes, which are tried in turn. A URL may hold `user:password@` and end with `/contexts/NAME`."),
    pub(super) registers: bool = Setting::new("auto.register.schemas", Kind::Boolean, "true")
        .doc("Whether a new schema is registered. Otherwise its subject must have it already."),
    pub(super) normalizes: bool = Setting::new("normalize.schemas", Kind::Boolean, "false")
        .doc("Whether the registry normalizes a schema before it stores or looks for it."),
    pub(super) fixed_id: i32 = Setting::new("use.schema.id", Kind::Int, "-1")
        .doc("Id of the schema to write with if auto.register.schemas is false."),
    pub(super) checks_fixed: bool = Setting::new("id.compatibility.strict", Kind::Boolean, "true")
        .doc("Whether the schema of use.schema.id must be able to read data of the record's own schema."),
    pub(super) uses_latest: bool = Setting::new("use.latest.version", Kind::Boolean, "false")
        .doc("Whether to write with the subject's latest schema if auto.register.schemas is false."),
    pub(super) checks_latest: bool = Setting::new("latest.compatibility.strict", Kind::Boolean, "true")
        .doc("Whether the latest schema must be able to read data of the record's own schema."),
    pub(super) key_strategy: String = Setting::new("key.subject.name.strategy", Kind::String, BY_TOPIC)
        .valid(STRATEGIES).doc("Class that names the subject of a key: Confluent's TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy."),
    pub(super) value_strategy: String = Setting::new("value.subject.name.strategy", Kind::String, BY_TOPIC)
        .valid(STRATEGIES).doc("Class that names the subject of a value: Confluent's TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy."),
    pub(super) skips_rules: bool = Setting::new(RULES_DISABLED, Kind::Boolean, "false")
        .doc("Whether records are written without the rules of their data contract, which Ottla cannot run. Rules for encryption are never skipped."),
    _login_source: String = Setting::new("basic.auth.credentials.source", Kind::String, "URL")
        .valid(Valid::OneOf(&["URL", "USER_INFO"])).doc("Source of the user name and password: `URL`, or `USER_INFO` for basic.auth.user.info."),
    pub(super) login: Option<String> = Setting::new("basic.auth.user.info", Kind::Password, "").null()
        .doc("user:password for basic authentication."),
    pub(super) old_login: Option<String> = Setting::new("schema.registry.basic.auth.user.info", Kind::Password, "")
        .null().doc("The earlier name of basic.auth.user.info."),
    pub(super) token: Option<String> = Setting::new("bearer.auth.token", Kind::Password, "").null()
        .doc("A token that is sent with each request."),
    pub(super) timeout: Duration = Setting::new("http.read.timeout.ms", Kind::Int, "15000")
        .doc("Maximum time for a request to one node."),
    pub(super) retries: u32 = Setting::new("max.retries", Kind::Int, "3")
        .doc("How often all nodes are tried again if none is available."),
    pub(super) retry_wait: Duration = Setting::new("retries.wait.ms", Kind::Int, "1000")
        .doc("Delay before the nodes are tried again."),
    ;
    Setting::new("bearer.auth.credentials.source", Kind::String, "STATIC_TOKEN")
        .refused("use bearer.auth.token or basic.auth.user.info"),
    Setting::new("key.schema.id.serializer", Kind::String, IN_PREFIX).refused(PREFIX_ONLY),
    Setting::new("value.schema.id.serializer", Kind::String, IN_PREFIX).refused(PREFIX_ONLY),
    Setting::new("context.name.strategy", Kind::String, "io.confluent.kafka.serializers.context.NullContextNameStrategy")
        .refused("end schema.registry.url with /contexts/NAME"),
    Setting::new("use.latest.with.metadata", Kind::String, "").refused("name the schema by use.schema.id"),
    Setting::new("rule.executors", Kind::List, "").refused("rules are not executed; use Confluent's serializers"),
    Setting::new("proxy.host", Kind::String, "").refused("name the proxy in schema.registry.url"),
} }
