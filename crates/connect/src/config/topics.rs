//! The topics of a connector: those that a sink reads, and the rules by which a source creates its own (KIP-158).

use super::rows::SinkSettings;
use crate::{Kind, Properties, Setting, Valid};
use ottla_client::Topic;
use ottla_connector::class::{Invalid, below};
use ottla_connector::pattern::whole;
use ottla_host::CollectTree;
use ottla_host::setting::Field;
use ottla_java::pattern::{Pattern, TooManySteps};

const PARTITIONS: Setting =
    Setting::new("partitions", Kind::Int, "").required().valid(Valid::BetweenOrMinusOne(1, i32::MAX as i64));
const REPLICAS: Setting =
    Setting::new("replication.factor", Kind::Short, "").required().valid(Valid::BetweenOrMinusOne(1, i16::MAX as i64));
const INCLUDE: Setting = Setting::new("include", Kind::List, "");
const EXCLUDE: Setting = Setting::new("exclude", Kind::List, "");

/// The groups of `topic.creation.*`. The first one that matches a topic counts.
pub(crate) struct Creation {
    groups: Vec<Group>,
    default: Group,
}

struct Group {
    include: Vec<Pattern>,
    exclude: Vec<Pattern>,
    partitions: i32,
    replicas: i16,
    configs: Properties,
}

impl Creation {
    /// Returns None if the config leaves the creation of topics to the broker.
    pub(crate) fn read(config: &Properties, aliases: &[String]) -> Result<Option<Creation>, Invalid> {
        let mut inherited = below(config, "topic.creation.default.");
        if inherited.is_empty() && aliases.is_empty() {
            return Ok(None);
        }
        inherited.retain(|name, _| name == PARTITIONS.name || name == REPLICAS.name);
        let group = |alias: &str| {
            let prefix = format!("topic.creation.{alias}.");
            Group::read(inherited.clone().into_iter().chain(below(config, &prefix)).collect_tree())
                .map_err(|invalid| invalid.under(&prefix))
        };
        let default = group("default")?;
        let named = aliases.iter().map(String::as_str).filter(|alias| *alias != "default");
        Ok(Some(Creation { groups: named.map(group).collect::<Result<_, _>>()?, default }))
    }

    /// Returns the topic as it is to be created.
    pub(crate) fn topic(&self, name: &str) -> Result<Topic, TooManySteps> {
        let group = self.group(name)?;
        let topic = Topic::named(name).partitions(group.partitions).replicas(group.replicas);
        Ok(topic.set_all(&group.configs))
    }

    fn group(&self, topic: &str) -> Result<&Group, TooManySteps> {
        let matches = |patterns: &[Pattern]| {
            patterns.iter().try_fold(false, |found, pattern| Ok(found || pattern.matches(topic)?))
        };
        for group in &self.groups {
            if matches(&group.include)? && !matches(&group.exclude)? {
                return Ok(group);
            }
        }
        Ok(&self.default)
    }
}

impl Group {
    fn read(mut configs: Properties) -> Result<Group, Invalid> {
        let mut patterns = |row: &Setting| -> Result<Vec<Pattern>, Invalid> {
            take::<Vec<String>>(row, &mut configs)?.iter().map(|text| whole(row.name, text)).collect()
        };
        let (include, exclude) = (patterns(&INCLUDE)?, patterns(&EXCLUDE)?);
        let (replicas, partitions) = (take(&REPLICAS, &mut configs)?, take(&PARTITIONS, &mut configs)?);
        Ok(Group { include, exclude, partitions, replicas, configs })
    }
}

fn take<T: Field>(row: &Setting, settings: &mut Properties) -> Result<T, Invalid> {
    row.field(&settings.remove_entry(row.name).into_iter().collect_tree())
        .map_err(|fault| Invalid::new(row.name, fault.0))
}

impl SinkSettings {
    /// Returns what is wrong with the topics of a sink.
    pub(crate) fn violations(&self) -> Vec<Invalid> {
        let SinkSettings { topics, pattern, dead_topic, .. } = self;
        let both = |text| vec![Invalid::new("topics", text), Invalid::new("topics.regex", text)];
        let circle = |setting, verb, value: &str| {
            let text = format!(
                "The DLQ topic '{dead_topic}' may not be {verb} topics ('{setting}={value}') consumed by the connector"
            );
            vec![Invalid::new(setting, text)]
        };
        match whole("topics.regex", pattern) {
            Err(invalid) => vec![invalid],
            Ok(_) if topics.is_empty() && pattern.is_empty() => both("Must configure one of topics or topics.regex"),
            Ok(_) if !topics.is_empty() && !pattern.is_empty() => {
                both("topics and topics.regex are mutually exclusive options, but both are set.")
            }
            Ok(_) if dead_topic.is_empty() => Vec::new(),
            Ok(_) if topics.contains(dead_topic) => {
                circle("topics", "included in the list of", &format!("[{}]", topics.join(", ")))
            }
            Ok(regex) if regex.matches(dead_topic) != Ok(false) => {
                circle("topics.regex", "matched by the regex for the", pattern)
            }
            Ok(_) => Vec::new(),
        }
    }
}
