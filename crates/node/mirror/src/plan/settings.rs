//! Which settings of a source's topic its mirror topic gets.

use super::switch::{FENCE_BYTES, FENCE_SETTING};
use crate::query::TopicSettings;
use crate::settings::Patterns;
use ottla_host::CollectTree;
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::settings::topic::ROWS;

/// Settings that are copied also if they are the source's defaults, because the defaults here may differ.
const EFFECTIVE: [&str; 9] = [
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];
/// Beginnings of the settings that describe a cluster's own replicas, disks and mirrors.
const LOCAL: [&str; 8] = [
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "leader.replication.",
    "follower.replication.",
    "remote.",
    "local.retention.",
    "internal.",
    ottla_metadata::mirror::PREFIX,
];

/// The changes that give a topic the settings of the source's.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Changes {
    pub(crate) set: Configs,
    pub(crate) unset: Vec<String>,
    /// Names of the source's settings that are unknown here, or `name=value` if only the value is refused.
    pub(crate) left_out: Vec<String>,
}

/// Compares the settings of a source's topic with the overrides of ours.
pub(crate) fn changes(source: &TopicSettings, ours: &Configs, excluded: &Patterns) -> Changes {
    let is_copied = |name: &str| !LOCAL.iter().any(|local| name.starts_with(local)) && !excluded.matches(name);
    let effective = source.effective.iter().filter(|(name, _)| EFFECTIVE.contains(&name.as_str()));
    let wanted: Configs =
        effective.chain(&source.overrides).map(|(name, value)| (name.clone(), value.clone())).collect_tree();
    let mut changes = Changes::default();
    for (name, value) in wanted.iter().filter(|(name, _)| is_copied(name)) {
        match ROWS.iter().find(|row| row.setting.name == name) {
            None => changes.left_out.push(name.clone()),
            Some(row) if row.setting.check(value).is_err() => changes.left_out.push(format!("{name}={value}")),
            // A copy of the fence would close the topic that the switch opens.
            Some(_) if name == FENCE_SETTING && value == FENCE_BYTES => {}
            Some(_) if ours.get(name) == Some(value) => {}
            Some(_) => drop(changes.set.insert(name.clone(), value.clone())),
        }
    }
    changes.unset = ours.keys().filter(|name| is_copied(name) && !wanted.contains_key(*name)).cloned().collect();
    changes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::tests::configs;

    fn plan(overrides: &str, defaults: &str, ours: &str, excluded: &str) -> Changes {
        let source = TopicSettings { overrides: configs(overrides), effective: configs(defaults) };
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
    fn unknown_settings_and_values_are_named() {
        let plan = plan("message.format.version=2.1 segment.bytes=100", "", "", "");
        assert_eq!(plan.left_out, ["message.format.version", "segment.bytes=100"]);
        assert!(plan.set.is_empty());
    }
}
