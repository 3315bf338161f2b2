//! What a search sink does, whichever class has configured it, and the rows that both classes have.

use crate::client::{Secrets, Transport, Url};
use crate::delivery::{ENDLESS, Handling, Policy, Warnings};
use hyper::header::HeaderValue;
use ottla_connector::{Done, Fault, Kind, Properties, Setting, Valid};
use ottla_net::http::basic;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const ONE_AT_A_TIME: &str = "each partition has one request at a time, with the records that have arrived";

pub(super) const URLS: Setting = Setting::new("connection.url", Kind::List, "")
    .required()
    .high()
    .doc("URLs of nodes of one cluster. After a failure, the next one is used.");
pub(super) const USER: Setting =
    Setting::new("connection.username", Kind::String, "").null().high().doc("User for basic authentication.");
pub(super) const PASSWORD: Setting =
    Setting::new("connection.password", Kind::Password, "").null().high().doc("Password of the user.");
pub(super) const DOCUMENTS: Setting = Setting::new("batch.size", Kind::Int, "2000")
    .valid(Valid::Between(1, 1_000_000))
    .doc("Most documents in one bulk request.");
pub(super) const PAUSE: Setting = Setting::new("retry.backoff.ms", Kind::Long, "100")
    .valid(Valid::Between(0, 86_400_000))
    .doc("First pause before a request is repeated. It doubles up to 10 s.");
pub(super) const CONNECT: Setting = Setting::new("connection.timeout.ms", Kind::Int, "10000")
    .valid(Valid::AtLeast(1))
    .doc("Longest time for a connection and its TLS handshake.");
pub(super) const RESPONSE: Setting = Setting::new("read.timeout.ms", Kind::Int, "30000")
    .valid(Valid::AtLeast(1))
    .doc("Longest time for a request and its response. After it, the request is repeated with half of its documents.");
pub(super) const NO_KEY: Setting =
    Setting::new("key.ignore", Kind::Boolean, "false").high().doc("With false, the record's key is the document's id.");
pub(super) const NO_KEY_TOPICS: Setting =
    Setting::new("topic.key.ignore", Kind::List, "").doc("Topics for which key.ignore is true.");
pub(super) const NO_SCHEMA: Setting = Setting::new("schema.ignore", Kind::Boolean, "false")
    .high()
    .doc("With false, an index without a mapping gets one from the schema of its first record. With true, decimals are written as Base64, and compact.map.entries has no effect.");
pub(super) const NO_SCHEMA_TOPICS: Setting =
    Setting::new("topic.schema.ignore", Kind::List, "").doc("Topics for which schema.ignore is true.");
pub(super) const COMPACT: Setting = Setting::new("compact.map.entries", Kind::Boolean, "true")
    .doc("With false, maps with a schema become arrays of objects with the fields key and value.");
pub(super) const DROP: Setting = Setting::new("drop.invalid.message", Kind::Boolean, "false")
    .doc("Whether a record that cannot become a document is skipped. With false, errors.tolerance decides.");
pub(super) const MALFORMED: Setting = Setting::new("behavior.on.malformed.documents", Kind::String, "report")
    .valid(Valid::OneOfAnyCase(&["report", "ignore", "warn", "fail"]))
    .doc("What becomes of a document that the server refuses. With report, errors.tolerance decides.");
pub(super) const IN_FLIGHT: Setting =
    Setting::new("max.in.flight.requests", Kind::Int, "5").without_effect(ONE_AT_A_TIME);
pub(super) const LINGER: Setting = Setting::new("linger.ms", Kind::Long, "1").without_effect(ONE_AT_A_TIME);
pub(super) const BUFFERED: Setting =
    Setting::new("max.buffered.records", Kind::Int, "20000").without_effect("task.buffer.bytes limits the memory");
pub(super) const FLUSH: Setting = Setting::new("flush.timeout.ms", Kind::Long, "180000").without_effect(ENDLESS);
pub(super) const RETRIES: Setting = Setting::new("max.retries", Kind::Int, "5").without_effect(ENDLESS);
pub(super) const TYPE: Setting = Setting::new("type.name", Kind::String, "").without_effect("indexes have no types");
pub(super) const INDEX_MAP: Setting = Setting::new("topic.index.map", Kind::List, "")
    .refused("current releases of the original ignore it; remove it, and rename topics with the transform RegexRouter");

pub(super) const fn write_method(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "insert")
        .valid(Valid::OneOfAnyCase(&["insert", "upsert"]))
        .doc("An insert replaces the document. An upsert changes only the fields that the record has.")
}

/// The name that the other class has for the method.
pub(super) const fn other_method(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "")
        .low()
        .doc("The other class's name for the method. It counts if this class's own is not set.")
}

pub(super) const fn tombstones(default: &'static str) -> Setting {
    Setting::new("behavior.on.null.values", Kind::String, default)
        .valid(Valid::OneOfAnyCase(&["ignore", "delete", "fail"]))
        .high()
        .doc("What a record without a value does. With fail, it is an invalid record.")
}

pub(crate) struct Options {
    pub(super) nodes: Vec<Url>,
    pub(super) transport: Arc<Transport>,
    pub(super) authorization: Option<HeaderValue>,
    pub(super) secrets: Secrets,
    pub(super) compresses: bool,
    pub(super) documents_max: usize,
    pub(super) bytes_max: usize,
    pub(super) first_pause: Duration,
    pub(super) ignores_key: Topics,
    /// The ids in the topics of `ignores_key`.
    pub(super) other_ids: Ids,
    pub(super) ignores_schema: Topics,
    pub(super) has_compact_maps: bool,
    pub(super) upserts: bool,
    pub(super) tombstones: Tombstones,
    pub(super) version_header: Option<String>,
    pub(super) routing: Routing,
    pub(super) names: Names,
    /// None for plain indexes.
    pub(super) stream: Option<Stream>,
    pub(super) invalid: Policy,
    pub(super) malformed: Policy,
    /// None if a conflict of versions counts as success.
    pub(super) conflicts: Option<Policy>,
    pub(super) warnings: Warnings,
}

/// The topics for which a switch is on.
pub(super) struct Topics {
    pub(super) all: bool,
    pub(super) listed: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ids {
    Key,
    /// `topic+partition+offset`.
    Place,
    /// The server chooses.
    Generated,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tombstones {
    Ignore,
    Delete,
    Fail,
}

pub(super) enum Routing {
    None,
    Key,
    /// A JSON pointer into the document.
    Value(String),
}

/// How the topic becomes the name of an index or data stream.
pub(super) enum Names {
    /// The topic behind a prefix.
    Topic { prefix: String },
    /// Elastic's `type-dataset-namespace`, in whose namespace `${topic}` is replaced.
    Namespace { prefix: String, namespace: String },
    /// Names of what exists and is never created, with the setting that lists them.
    Existing { setting: &'static str, by_topic: BTreeMap<String, String> },
}

/// How a data stream gets its time field and its template.
pub(super) enum Stream {
    /// `@timestamp` is the first of these fields, or the record's time if there are none. The template must exist.
    Elastic { time_fields: Vec<String> },
    /// The record's time is added if the field is missing. A missing template is created.
    Open { time_field: String, template: Option<String> },
}

impl Topics {
    pub(super) fn has(&self, topic: &str) -> bool {
        self.all || self.listed.iter().any(|listed| listed == topic)
    }

    pub(super) fn is_for_any(&self) -> bool {
        self.all || !self.listed.is_empty()
    }
}

impl Tombstones {
    pub(super) fn named(name: &str) -> Tombstones {
        match name.to_lowercase().as_str() {
            "ignore" => Tombstones::Ignore,
            "delete" => Tombstones::Delete,
            _ => Tombstones::Fail,
        }
    }
}

impl Names {
    pub(super) fn existing(setting: &'static str, pairs: &[String]) -> Done<Names> {
        let wrong = || Fault::Stuck(format!("{setting} must be a list of topic:name, with each topic once"));
        let pair = |pair: &String| pair.split_once(':').map(|(topic, name)| (topic.trim().into(), name.trim().into()));
        let by_topic: BTreeMap<String, String> = pairs.iter().map(pair).collect::<Option<_>>().ok_or_else(wrong)?;
        if by_topic.is_empty() || by_topic.len() != pairs.len() {
            return Err(wrong());
        }
        Ok(Names::Existing { setting, by_topic })
    }
}

/// Reads `connection.url`, in which a URL without a scheme is one of HTTP. With a `user`, the login in a URL is left out,
/// because the URLs of hosted clusters have one.
pub(super) fn nodes(urls: &[String], user: Option<&str>) -> Done<Vec<Url>> {
    let node = |url: &String| {
        let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
        let login_end = rest.split('/').next().unwrap_or_default().rfind('@').filter(|_| user.is_some());
        Url::parse(URLS.name, &format!("{scheme}://{}", &rest[login_end.map_or(0, |at| at + 1)..]))
    };
    urls.iter().map(node).collect()
}

/// Returns the header of a login, and notes its secrets.
pub(super) fn login(user: Option<&str>, password: Option<&str>, secrets: &mut Secrets) -> Option<HeaderValue> {
    let (user, password) = user.filter(|user| !user.is_empty()).zip(password)?;
    secrets.add_login(user, password);
    Some(basic(user, password))
}

pub(super) fn invalid_policy(drops: bool) -> Policy {
    Policy { handling: if drops { Handling::Warn } else { Handling::Tolerance }, remedy: "drop.invalid.message=true" }
}

pub(super) fn malformed_policy(behavior: &str) -> Policy {
    Policy { handling: Handling::named(Some(behavior)), remedy: "behavior.on.malformed.documents=warn" }
}

impl Options {
    /// Takes upserts from the other class's name for the method. The originals ignore it, so it makes no config invalid.
    pub(super) fn with_other_method(mut self, given: &Properties, own: &Setting, other: &Setting) -> Options {
        let is_asked = given.get(other.name).is_some_and(|method| method.trim().eq_ignore_ascii_case("upsert"));
        if !is_asked || self.upserts {
            return self;
        }
        let obstacle = if given.contains_key(own.name) {
            format!("{} is insert", own.name)
        } else if self.stream.is_some() {
            "a data stream takes no upserts".to_owned()
        } else if self.has_ids(Ids::Generated) {
            "the server chooses the ids".to_owned()
        } else {
            self.upserts = true;
            return self;
        };
        self.warnings.note(format!("{}=upsert has no effect, because {obstacle}. Remove one of the two", other.name));
        self
    }

    /// Returns whether topics whose key is ignored have these ids.
    pub(super) fn has_ids(&self, ids: Ids) -> bool {
        self.other_ids == ids && self.ignores_key.is_for_any()
    }

    /// Notes the settings that do not do what they promise.
    pub(super) fn note_doubts(&self, given: &Properties) {
        let warnings = &self.warnings;
        let lacks_keys = self.has_ids(Ids::Place) || self.has_ids(Ids::Generated);
        let deletes = self.tombstones == Tombstones::Delete;
        let routes_by_time =
            given.iter().any(|(name, class)| name.starts_with("transforms.") && class.contains("TimestampRouter"));
        warnings.note_if(
            self.version_header.is_some() && (self.upserts || self.stream.is_some() || lacks_keys),
            "external.version.header has no effect on upserts, in data streams or where the key is ignored, so an older \
             record can win. Use write.method=insert and key.ignore=false with an index",
        );
        warnings.note_if(
            deletes && lacks_keys,
            "behavior.on.null.values=delete deletes nothing where the key is not the id. Set key.ignore=false, without generated ids",
        );
        warnings.note_if(
            deletes && matches!(self.routing, Routing::Value(_)),
            "each tombstone is a bad record, because it has no value for routing.type=value. Use routing.type=key",
        );
        warnings.note_if(
            deletes && routes_by_time,
            "a tombstone deletes only in the index of its own time. To delete older documents, use one index for the topic",
        );
        warnings.note_if(
            !self.has_compact_maps && self.ignores_schema.is_for_any(),
            "compact.map.entries=false has no effect where the schema is ignored. Set schema.ignore=false",
        );
        self.transport.early_end.iter().for_each(|text| warnings.note(text));
    }

    pub(super) fn checked(self) -> Done<Options> {
        self.nodes.iter().try_for_each(|node| self.transport.check(&node.server))?;
        let wrong = if self.nodes.is_empty() {
            "connection.url must have a URL"
        } else if self.nodes.iter().any(|node| node.target.contains('?')) {
            "connection.url must have no query"
        } else if self.upserts && self.stream.is_some() {
            "a data stream takes no upserts; use the method insert"
        } else if self.stream.is_some() && self.tombstones == Tombstones::Delete {
            "behavior.on.null.values must not be delete, because a data stream takes no deletes"
        } else if self.upserts && self.has_ids(Ids::Generated) {
            "key.ignore.id.strategy must not be none, because an upsert needs an id"
        } else {
            return Ok(self);
        };
        Err(Fault::stuck(wrong))
    }
}
