//! Which settings of a source's topic its mirror topic gets.

use super::switch::{FENCE_BYTES, FENCE_SETTING};
use crate::query::Settings;
use crate::settings::Patterns;
use ottla_metadata::settings::broker::lake;
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::settings::group;
use ottla_metadata::settings::topic::{ROWS, TopicSetting, Travel};

/// The one limit on timestamps that Kafka had before 4.0, and the two that replace it from 3.6 on (KIP-937).
const TIMESTAMP_DIFFERENCE: &str = "message.timestamp.difference.max.ms";
const TIMESTAMP_LIMITS: [&str; 2] = ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"];

/// The changes that give a topic the settings of the source's.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Changes {
    /// The values to set. For a new topic, these are all of its settings.
    pub set: Configs,
    /// The overrides to remove.
    pub unset: Vec<String>,
}

/// Compares the settings of a source's topic with the overrides of ours. Unknown settings and values are left out.
#[must_use]
pub fn changes(source: &Settings, ours: &Configs, excluded: &Patterns) -> Changes {
    let source = modernized(source);
    let mut changes = Changes::default();
    for row in rows().filter(|row| !excluded.matches(row.setting.name)) {
        let name = row.setting.name;
        let wanted = match row.travel {
            Travel::Always => source.overrides.get(name).or(source.effective.get(name)),
            Travel::IfSet => source.overrides.get(name),
            Travel::Additive => source.overrides.get(name).or(ours.get(name)),
            Travel::Never => ours.get(name),
        };
        match wanted {
            _ if wanted == ours.get(name) => {}
            Some(value) if is_fence(name, value) || row.setting.check(value).is_err() => {}
            Some(value) => drop(changes.set.insert(name.to_owned(), value.clone())),
            None => changes.unset.push(name.to_owned()),
        }
    }
    changes
}

fn rows() -> impl Iterator<Item = &'static TopicSetting> {
    ROWS.iter().chain(lake::TOPIC_ROWS)
}

pub(crate) fn row(name: &str) -> Option<&'static TopicSetting> {
    rows().find(|row| row.setting.name == name)
}

/// Returns whether groups have this setting here. All such settings are copied.
pub(crate) fn is_group_setting(name: &str) -> bool {
    group::ROWS.iter().any(|row| row.setting.name == name)
}

/// Returns whether a switch has set this value. A copy of it would close the topic that the switch opens.
pub(crate) fn is_fence(name: &str, value: &str) -> bool {
    name == FENCE_SETTING && value == FENCE_BYTES
}

/// Returns the settings of an older release of Kafka under the names of today.
pub(crate) fn modernized(source: &Settings) -> Settings {
    let mut settings = source.clone();
    settings.overrides.remove(TIMESTAMP_DIFFERENCE);
    let Some(difference) = settings.effective.remove(TIMESTAMP_DIFFERENCE) else { return settings };
    for name in TIMESTAMP_LIMITS {
        if settings.effective.get(name).is_none_or(|value| value.parse() == Ok(i64::MAX)) {
            settings.overrides.remove(name);
            settings.effective.insert(name.to_owned(), difference.clone());
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::tests::configs;

    fn plan(overrides: &str, defaults: &str, ours: &str, excluded: &str) -> Changes {
        let source = Settings { overrides: configs(overrides), effective: configs(defaults) };
        changes(&source, &configs(ours), &Patterns::parse("", excluded).unwrap())
    }

    #[test]
    fn retention_is_copied_also_from_the_defaults_of_the_source() {
        let plan = plan("segment.ms=5", "retention.ms=-1 flush.ms=9", "", "");
        assert_eq!(plan.set, configs("retention.ms=-1 segment.ms=5"));
    }

    #[test]
    fn settings_of_replicas_tiers_and_mirrors_stay_local() {
        let local = "min.insync.replicas=3 remote.storage.enable=true ottla.mirror.state=stopped retention.ms=1";
        assert_eq!(plan(local, "", "", "retention.*"), Changes::default());
        assert_eq!(plan("", "", local, "retention.*"), Changes::default());
    }

    #[test]
    fn override_that_the_source_has_removed_is_removed() {
        assert_eq!(plan("", "retention.ms=7", "retention.ms=7 segment.ms=5", "").unset, ["segment.ms"]);
    }

    #[test]
    fn fence_is_not_copied() {
        assert_eq!(plan("max.message.bytes=78", "", "max.message.bytes=5000", ""), Changes::default());
    }

    #[test]
    fn unknown_settings_and_values_are_left_out() {
        assert_eq!(plan("message.format.version=2.1 segment.bytes=100", "", "", ""), Changes::default());
    }

    #[test]
    fn lake_settings_are_copied_and_those_of_the_copy_stay() {
        let plan = plan("ottla.lake.table=a.b", "", "ottla.lake.enable=true", "");
        assert_eq!(plan, Changes { set: configs("ottla.lake.table=a.b"), unset: Vec::new() });
    }

    #[test]
    fn timestamp_limit_of_an_older_kafka_becomes_both_of_today() {
        let plan = plan("", "message.timestamp.difference.max.ms=9 message.timestamp.before.max.ms=5", "", "");
        assert_eq!(plan.set, configs("message.timestamp.after.max.ms=9 message.timestamp.before.max.ms=5"));
    }
}
