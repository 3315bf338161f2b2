//! The keys of a mirror that are no client settings: what it copies, and what tools ask of its sync task.

use crate::kind::{self, Weight};
use ottla_client::config::Given;
use ottla_host::CollectTree;
use ottla_host::setting::{Fault, Kind, Setting, Settings, nearest};
use ottla_java::pattern::Pattern;
use ottla_metadata::mirror::{SOURCE_CLUSTER_ID, TOPIC_PROPERTIES_EXCLUDE};
pub use ottla_metadata::own_names::SCHEMAS_TOPIC;
use ottla_metadata::own_names::{PROGRESS_GROUPS, is_reserved_topic};
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::settings::mirror::KEY_ROWS;
use std::collections::BTreeSet;

/// Key: the topics to copy.
pub const TOPICS_INCLUDE: &str = "topics.include";
/// Key: the topics not to copy.
pub const TOPICS_EXCLUDE: &str = "topics.exclude";
/// Key: the URL of the source's schema registry.
pub const REGISTRY_URL: &str = "schema.registry.url";
/// Key: the kinds of differences that are no obstacles.
pub const ACCEPT: &str = "differences.accept";
/// Key: a number that tools raise to get a whole round at once. The report of the round repeats it.
pub const REQUEST: &str = "sync.request";
/// Key: the patterns of existing topics that the requested round adopts if they have never had a record.
pub const ADOPT_EMPTY: &str = "sync.adopt.empty";
/// Key: the patterns of existing topics that the requested round adopts if they share their history with the source's.
pub const ADOPT_RELATED: &str = "sync.adopt.related";
/// Key: the `topics.include` of the file that `migrate` was last given. It is the default of `--topics`.
pub const FILE_TOPICS: &str = "migrate.topics";
/// Beginning of a key for each topic that a switch has closed on the source. It holds the former `max.message.bytes`.
pub const FENCE: &str = "migrate.fence.";
/// Beginning of a key for each switched topic. It holds the source's high watermarks at the switch.
pub const ENDS: &str = "migrate.ends.";
/// The value of [`ENDS`] for a topic that was stopped without a switch.
pub const NO_ENDS: &str = "unknown";

/// Beginnings of keys that have no row of their own.
const FAMILIES: [&str; 6] =
    ["schema.registry.ssl.", "target.schema.registry.ssl.", "sync.", FENCE, ENDS, "basic.auth.credentials.source"];

ottla_host::settings! {
    /// The keys of a mirror beside the client settings, as text.
    pub struct Keys {
        topics_include: String = Setting::new(TOPICS_INCLUDE, Kind::String, "")
            .doc("Regular expressions, separated by commas, of the topics that are copied as they appear on the source. `--start` adds to it."),
        topics_exclude: String = Setting::new(TOPICS_EXCLUDE, Kind::String, "")
            .doc("Regular expressions of topics that are not copied. It does not stop a topic that is copied already."),
        groups_include: String = Setting::new("groups.include", Kind::String, ".*")
            .doc("Regular expressions of the groups whose offsets and settings are copied."),
        groups_exclude: String = Setting::new("groups.exclude", Kind::String, "")
            .doc("Regular expressions of groups whose offsets are not copied, and for which a switch does not wait."),
        acls_include: String = Setting::new("acls.include", Kind::String, ".*")
            .doc("Regular expressions of the ACLs that are copied. They are matched against texts such as `TOPIC;orders;READ;ALLOW;User:alice`."),
        acls_exclude: String = Setting::new("acls.exclude", Kind::String, "")
            .doc("Regular expressions of ACLs that are not copied. With `.*`, the source's ACLs are not read."),
        quotas_include: String = Setting::new("quotas.include", Kind::String, ".*")
            .doc("Regular expressions of the quotas that are copied. They are matched against texts such as `client-id=app;user=alice`."),
        quotas_exclude: String = Setting::new("quotas.exclude", Kind::String, "")
            .doc("Regular expressions of quotas that are not copied. With `.*`, the source's quotas are not read."),
        properties_exclude: String = Setting::new(TOPIC_PROPERTIES_EXCLUDE, Kind::String, "")
            .doc("Regular expressions of topic settings that are not copied. With `retention.ms`, a mirror topic has a retention of its own."),
        accept: String = Setting::new(ACCEPT, Kind::String, "")
            .doc("Kinds of differences between the clusters, separated by commas, that are only noted and do not prevent a switch. Each such obstacle names its kind."),
        replicas: Option<i16> = Setting::new("replication.factor", Kind::Short, "").null()
            .doc("Number of replicas of new mirror topics. Without it, they have `default.replication.factor`."),
        source_cluster_id: Option<String> = Setting::new(SOURCE_CLUSTER_ID, Kind::String, "").null().internal(),
        registry_url: Option<String> = Setting::new(REGISTRY_URL, Kind::String, "").null()
            .doc("URLs of the source's schema registry, separated by commas. `schema.registry.ssl.*` are its TLS settings."),
        registry_login: Option<String> = Setting::new("basic.auth.user.info", Kind::Password, "").null()
            .doc("`user:password` for the source's schema registry."),
        target_registry_url: Option<String> = Setting::new("target.schema.registry.url", Kind::String, "").null()
            .doc("URLs of the schema registry that receives the schemas. `target.schema.registry.ssl.*` are its TLS settings."),
        target_registry_login: Option<String> = Setting::new("target.basic.auth.user.info", Kind::Password, "").null()
            .doc("`user:password` for the schema registry that receives the schemas."),
        request: i64 = Setting::new(REQUEST, Kind::Long, "0").internal(),
        adopt_empty: String = Setting::new(ADOPT_EMPTY, Kind::String, "").internal(),
        adopt_related: String = Setting::new(ADOPT_RELATED, Kind::String, "").internal(),
    }
}

/// Regular expressions in Java's syntax, each of which has to match a whole name.
#[derive(Default)]
pub struct Patterns {
    texts: Vec<String>,
    compiled: Vec<Pattern>,
}

/// The names that some patterns include and others do not exclude.
pub struct Filter {
    /// The included names.
    pub include: Patterns,
    /// The excluded names.
    pub exclude: Patterns,
}

/// How to reach a schema registry.
pub struct RegistryAccess {
    /// Its URLs, separated by commas.
    pub urls: String,
    /// `user:password`.
    pub login: Option<String>,
    /// The beginning of the keys with its `ssl.*` settings.
    pub prefix: &'static str,
}

/// The schema registries of both clusters.
pub struct Registries {
    /// The registry that is read.
    pub source: RegistryAccess,
    /// The registry that imports.
    pub target: RegistryAccess,
}

/// The checked keys of a mirror.
pub struct Rules {
    /// `topics.include` and `topics.exclude`. Use [`Rules::copies_topic`].
    pub topics: Filter,
    /// `groups.include` and `groups.exclude`.
    pub groups: Filter,
    /// `acls.include` and `acls.exclude`.
    pub acls: Filter,
    /// `quotas.include` and `quotas.exclude`.
    pub quotas: Filter,
    /// `topic.properties.exclude`.
    pub properties_exclude: Patterns,
    /// [`ACCEPT`].
    pub accepted: Vec<kind::Kind>,
    /// The topics with a key of [`ENDS`]. They have been writable here, so their deletion here is final.
    pub switched: BTreeSet<String>,
    /// `replication.factor`.
    pub replicas: Option<i16>,
    /// `source.cluster.id`.
    pub source_cluster_id: Option<String>,
    /// The registries, if schemas are copied.
    pub registries: Option<Registries>,
    /// [`REQUEST`].
    pub request: i64,
    /// [`ADOPT_EMPTY`].
    pub adopt_empty: Patterns,
    /// [`ADOPT_RELATED`].
    pub adopt_related: Patterns,
}

impl Patterns {
    /// Reads patterns that are separated by commas. `name` is the key or option that has them.
    ///
    /// # Errors
    /// One is no regular expression.
    pub fn parse(name: &str, list: &str) -> Result<Patterns, Fault> {
        let texts = split(list);
        let compile = |text: &String| {
            Pattern::new(text).map_err(|error| Fault(format!("{name}: {text:?} is no regular expression: {error}")))
        };
        Ok(Patterns { compiled: texts.iter().map(compile).collect::<Result<_, _>>()?, texts })
    }

    /// Returns the patterns as they were written.
    #[must_use]
    pub fn texts(&self) -> &[String] {
        &self.texts
    }

    /// Returns whether a pattern matches all of the name. A pattern that takes too many steps does not match.
    #[must_use]
    pub fn matches(&self, name: &str) -> bool {
        self.compiled.iter().any(|pattern| pattern.matches(name).unwrap_or(false))
    }
}

/// Splits at the commas that are not part of a regular expression such as `a{1,3}`.
fn split(list: &str) -> Vec<String> {
    let mut depth = 0_u32;
    let is_separator = |letter| {
        match letter {
            '{' | '[' | '(' => depth += 1,
            '}' | ']' | ')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        letter == ',' && depth == 0
    };
    list.split(is_separator).map(str::trim).filter(|text| !text.is_empty()).map(str::to_owned).collect()
}

impl Filter {
    fn parse(noun: &str, include: &str, exclude: &str) -> Result<Filter, Fault> {
        Ok(Filter {
            include: Patterns::parse(&format!("{noun}.include"), include)?,
            exclude: Patterns::parse(&format!("{noun}.exclude"), exclude)?,
        })
    }

    /// Returns whether a name is included and not excluded.
    #[must_use]
    pub fn admits(&self, name: &str) -> bool {
        self.include.matches(name) && !self.exclude.matches(name)
    }

    /// Returns whether it is evident that no name is admitted.
    #[must_use]
    pub fn admits_nothing(&self) -> bool {
        self.include.texts.is_empty() || self.exclude.texts.iter().any(|text| text == ".*")
    }
}

impl Rules {
    /// Checks the keys of a mirror.
    ///
    /// # Errors
    /// A value cannot be used.
    pub fn read(settings: &Configs) -> Result<Rules, Fault> {
        let mut given = settings.clone();
        given.retain(|name, value| !value.trim().is_empty() || name.ends_with(".include"));
        let keys = Keys::read(&given)?;
        if keys.replicas.is_some_and(|count| count < 1) {
            return Err(Fault("replication.factor must be at least 1".to_owned()));
        }
        Ok(Rules {
            topics: Filter::parse("topics", &keys.topics_include, &keys.topics_exclude)?,
            groups: Filter::parse(
                "groups",
                &keys.groups_include,
                &format!("{PROGRESS_GROUPS},{}", keys.groups_exclude),
            )?,
            acls: Filter::parse("acls", &keys.acls_include, &keys.acls_exclude)?,
            quotas: Filter::parse("quotas", &keys.quotas_include, &keys.quotas_exclude)?,
            properties_exclude: Patterns::parse(TOPIC_PROPERTIES_EXCLUDE, &keys.properties_exclude)?,
            adopt_empty: Patterns::parse(ADOPT_EMPTY, &keys.adopt_empty)?,
            adopt_related: Patterns::parse(ADOPT_RELATED, &keys.adopt_related)?,
            accepted: split(&keys.accept).iter().map(|name| obstacle_kind(name)).collect::<Result<_, _>>()?,
            switched: given.keys().filter_map(|key| key.strip_prefix(ENDS)).map(str::to_owned).collect_tree(),
            registries: keys.registries()?,
            replicas: keys.replicas,
            request: keys.request,
            source_cluster_id: keys.source_cluster_id,
        })
    }

    /// Returns whether a topic of the source is to be copied.
    #[must_use]
    pub fn copies_topic(&self, name: &str) -> bool {
        let is_named = self.topics.include.texts.iter().any(|text| text == name);
        self.topics.admits(name) && (is_named || !is_reserved_topic(name)) && name != crate::status::TOPIC
    }

    /// Returns whether a topic of the source would be copied if all were included.
    #[must_use]
    pub fn could_copy_topic(&self, name: &str) -> bool {
        !self.topics.exclude.matches(name) && !is_reserved_topic(name)
    }
}

fn obstacle_kind(name: &str) -> Result<kind::Kind, Fault> {
    let kinds = || kind::Kind::ALL.iter().copied().filter(|kind| kind.row().weight == Weight::Obstacle);
    kinds().find(|kind| kind.row().name == name).ok_or_else(|| {
        let names: Vec<&str> = kinds().map(|kind| kind.row().name).collect();
        Fault(format!("{ACCEPT}: {name:?} is none of {}", names.join(", ")))
    })
}

impl Keys {
    fn registries(&self) -> Result<Option<Registries>, Fault> {
        let access = |urls: &String, login: &Option<String>, prefix| RegistryAccess {
            urls: urls.clone(),
            login: login.clone(),
            prefix,
        };
        match (&self.registry_url, &self.target_registry_url) {
            (None, None) => Ok(None),
            (Some(source), Some(target)) if source.trim_end_matches('/') != target.trim_end_matches('/') => {
                Ok(Some(Registries {
                    source: access(source, &self.registry_login, "schema.registry."),
                    target: access(target, &self.target_registry_login, "target.schema.registry."),
                }))
            }
            (Some(_) | None, Some(_) | None) => Err(Fault(
                "schemas are copied from schema.registry.url to target.schema.registry.url: name two different \
                 registries, or neither"
                    .to_owned(),
            )),
        }
    }
}

/// Returns a sentence on a key that neither a mirror nor a client knows.
#[must_use]
pub fn unknown(key: &str) -> Option<String> {
    let names = || Keys::ROWS.iter().chain(KEY_ROWS).map(|row| row.name);
    if Given::is_known(key) || names().any(|name| name == key) || FAMILIES.iter().any(|family| key.starts_with(family))
    {
        return None;
    }
    let clients = ottla_client::config::client::ROWS.iter().map(|row| row.name);
    let hint = nearest(key, names().chain(clients)).map(|name| format!(" Did you mean {name}?"));
    Some(format!("{key} is no setting of a mirror, and is left out.{}", hint.unwrap_or_default()))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn configs(text: &str) -> Configs {
        let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    pub(crate) fn rules(text: &str) -> Rules {
        Rules::read(&configs(text)).unwrap()
    }

    #[test]
    fn comma_inside_a_pattern_separates_nothing() {
        assert_eq!(split("a{1,3}, [x,y]z,,b"), ["a{1,3}", "[x,y]z", "b"]);
    }

    #[test]
    fn topics_of_servers_are_copied_only_by_their_whole_name() {
        let rules = rules("topics.include=.*,_schemas,_ottla_mirrors topics.exclude=tmp-.*");
        let names = ["orders", "_own", "_schemas", "tmp-1", "__consumer_offsets", "_confluent-x", "_ottla_mirrors"];
        assert_eq!(names.map(|name| rules.copies_topic(name)), [true, true, true, false, false, false, false]);
    }

    #[test]
    fn groups_of_the_lake_stay_in_their_cluster() {
        let names = ["ottla-lake", "ottla-lake-orders", "tmp", "ottla-lakeside"];
        assert_eq!(names.map(|name| rules("groups.exclude=tmp").groups.admits(name)), [false, false, false, true]);
    }

    #[test]
    fn wrong_values_are_named() {
        let fault = |text| Rules::read(&configs(text)).err().unwrap().0;
        assert!(fault("groups.exclude=*").starts_with("groups.exclude: \"*\" is no regular expression"));
        assert!(fault("schema.registry.url=http://a").contains("target.schema.registry.url"));
        assert!(fault("replication.factor=0").contains("at least 1"));
        assert!(unknown("topic.include").unwrap().ends_with("Did you mean topics.include?"));
        assert_eq!(unknown("sasl.jaas.config"), None);
    }
}
