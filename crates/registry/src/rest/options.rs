//! The settings that change responses.

use crate::record::Level;
use ottla_host::setting::{Field, Kind, Setting, Valid, Value};

const LEVELS: &[&str] =
    &["none", "backward", "backward_transitive", "forward", "forward_transitive", "full", "full_transitive"];
const UNLIMITED: &str = "2147483647";

const fn limit(name: &'static str, default: &'static str) -> Setting {
    Setting::new(name, Kind::Int, default).valid(Valid::AtLeast(1))
}

ottla_host::settings! { #[derive(Clone)] pub(crate) struct Options {
    pub(super) level: Level = Setting::new("schema.compatibility.level", Kind::String, "backward").valid(Valid::OneOfAnyCase(LEVELS))
        .doc("Compatibility level that applies if neither the subject nor the global config sets one."),
    pub(super) validates: bool = Setting::new("schema.validate.new.schemas", Kind::Boolean, "true")
        .doc("Whether new schemas pass stricter checks, such as those of Avro's defaults."),
    pub(super) is_mode_mutable: bool = Setting::new("mode.mutability", Kind::Boolean, "true").doc("Whether `/mode` may change the mode of the registry or of a subject."),
    pub(super) encoder_secret: String = Setting::new("metadata.encoder.secret", Kind::Password, "")
        .doc("If set, new schemas with sensitive metadata are refused, because this registry would store it unencrypted."),
    pub(super) schemas: usize = limit("schema.search.default.limit", "1000").doc("Number of schemas that a list returns if the request has no `limit`."),
    pub(super) schemas_max: usize = limit("schema.search.max.limit", "1000").doc("Maximum `limit` of a request that lists schemas."),
    pub(super) subjects: usize = limit("subject.search.default.limit", UNLIMITED).doc("Number of subjects that a list returns if the request has no `limit`."),
    pub(super) subjects_max: usize = limit("subject.search.max.limit", UNLIMITED).doc("Maximum `limit` of a request that lists subjects."),
    pub(super) versions: usize = limit("subject.version.search.default.limit", UNLIMITED).doc("Number of versions that a list returns if the request has no `limit`."),
    pub(super) versions_max: usize = limit("subject.version.search.max.limit", UNLIMITED).doc("Maximum `limit` of a request that lists versions."),
    pub(super) contexts: usize = limit("context.search.default.limit", UNLIMITED).doc("Number of contexts that a list returns if the request has no `limit`."),
    pub(super) contexts_max: usize = limit("context.search.max.limit", UNLIMITED).doc("Maximum `limit` of a request that lists contexts."),
    ;
    Setting::new("schema.validate.fields", Kind::Boolean, "false").refused("reserved fields are not checked; remove the setting"),
    Setting::new("schema.providers", Kind::List, "").refused("Java classes cannot run here; Avro, Protobuf and JSON Schema are built in"),
    Setting::new("schema.providers.reference.versions.strict", Kind::Boolean, "false").refused("the first reference of a name counts; remove the setting"),
    Setting::new("schema.providers.json.fetch.remote.schemas", Kind::Boolean, "false").without_effect("remote schemas are never fetched"),
    Setting::new("schema.reject.empty.subject", Kind::Boolean, "true").without_effect("an empty subject is always refused"),
    Setting::new("schema.canonicalize.on.consume", Kind::List, "").without_effect("a lookup also compares parsed schemas"),
} }

/// The facts about a node that do not come from the topic.
pub(crate) struct Site {
    pub(crate) options: Options,
    /// `kafkastore.max.request.size`.
    pub(crate) record_bytes_max: usize,
    pub(crate) cluster_id: String,
    pub(crate) group: String,
    /// `kafkastore.topic`.
    pub(crate) topic: String,
}

/// The kinds of lists that have limits of their own.
#[derive(Clone, Copy)]
pub(super) enum Listing {
    Schemas,
    Subjects,
    Versions,
    Contexts,
}

impl Options {
    /// Returns the length of a page. A request for more than the maximum gets the default.
    pub(super) fn limit(&self, listing: Listing, requested: Option<usize>) -> usize {
        let (default, max) = match listing {
            Listing::Schemas => (self.schemas, self.schemas_max),
            Listing::Subjects => (self.subjects, self.subjects_max),
            Listing::Versions => (self.versions, self.versions_max),
            Listing::Contexts => (self.contexts, self.contexts_max),
        };
        requested.filter(|limit| (1..=max).contains(limit)).unwrap_or(default)
    }
}

impl Field for Level {
    fn of(value: Value) -> Option<Level> {
        Level::named(&value.to_string())
    }
}
