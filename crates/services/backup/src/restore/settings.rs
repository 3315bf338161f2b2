//! The settings of a restored topic.

use ottla_metadata::settings::broker::lake;
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::settings::topic::DELETE_PROTECTION;
use ottla_mirror::plan::settings::changes;
use ottla_mirror::query::Settings;
use ottla_mirror::settings::Patterns;

const RETENTION_MS: &str = "retention.ms";
const RETENTION_BYTES: &str = "retention.bytes";
const MIN_INSYNC: &str = "min.insync.replicas";
/// Records that would expire within this time count as deleted at once.
const AT_ONCE_MS: i64 = 600_000;
/// They are then kept for the topic's retention, but within these bounds.
const GRACE_MIN_MS: i64 = 3_600_000;
const GRACE_MAX_MS: i64 = 24 * GRACE_MIN_MS;

/// What a topic will hold.
#[derive(Clone, Copy, Default)]
pub(super) struct Content {
    /// The age of its oldest batch.
    pub(super) age_ms: Option<i64>,
    /// The bytes of its largest partition.
    pub(super) bytes: i64,
    pub(super) replicas: usize,
}

/// The settings of a topic, in the steps in which it gets them.
#[derive(Default)]
pub(super) struct Restored {
    /// Those that it is created with. They delete nothing, and allow an unfinished topic to be deleted.
    pub(super) first: Configs,
    /// Those of tiered storage, which the cluster may refuse.
    pub(super) tiering: Configs,
    /// Those that it gets when it is whole.
    pub(super) last: Configs,
    /// How and why they differ from the original's.
    pub(super) notes: Vec<String>,
}

pub(super) fn restored(name: &str, saved: Option<&Settings>, content: Content) -> Restored {
    let mut restored = Restored::default();
    if let Some(saved) = saved {
        restored.first = changes(saved, &Configs::new(), &Patterns::default()).set;
        let is_of_tier = |key: &str| key.starts_with("remote.") || key.starts_with("local.retention.");
        restored.tiering.extend(saved.overrides.clone().into_iter().filter(|(key, _)| is_of_tier(key)));
        let in_sync = saved.overrides.get(MIN_INSYNC).and_then(|text| text.trim().parse::<usize>().ok());
        restored.first.extend(in_sync.map(|count| (MIN_INSYNC.to_owned(), count.min(content.replicas).to_string())));
    } else {
        restored.notes.push(format!(
            "The settings of {name} could not be backed up. It has the defaults, and keeps its records for ever."
        ));
    }
    restored.last.extend(
        [RETENTION_MS, RETENTION_BYTES, DELETE_PROTECTION].iter().filter_map(|key| restored.first.remove_entry(*key)),
    );
    restored.first.extend([RETENTION_MS, RETENTION_BYTES].map(|key| (key.to_owned(), "-1".to_owned())));
    if restored.first.get("cleanup.policy").is_none_or(|policy| policy.contains("delete")) {
        restored.extend_retention(name, content);
    }
    // The table may also come from a default of the brokers.
    let enabled = restored.first.get(lake::ENABLE).or(saved.and_then(|saved| saved.effective.get(lake::ENABLE)));
    if enabled.is_some_and(|text| lake::is_true(text)) {
        restored.first.insert(lake::ENABLE.to_owned(), "false".to_owned());
        restored
            .notes
            .push(format!("{name} has {}=false, because its table would get the same rows again. Turn it on together with a new ottla.lake.table.", lake::ENABLE));
    }
    restored
}

impl Restored {
    fn extend_retention(&mut self, name: &str, content: Content) {
        let mut raise = |key: &str, wanted: &dyn Fn(i64) -> Option<i64>| {
            let Some(limit) =
                self.last.get(key).and_then(|text| text.trim().parse::<i64>().ok()).filter(|limit| *limit >= 0)
            else {
                return;
            };
            let Some(raised) = wanted(limit) else { return };
            self.last.insert(key.to_owned(), raised.to_string());
            self.notes.push(format!("{name} has {key}={raised}, because {limit} would delete restored records at once. Set it back when they are read."));
        };
        raise(RETENTION_MS, &|limit| {
            let age_ms = content.age_ms.filter(|age| age.saturating_add(AT_ONCE_MS) > limit)?;
            Some(age_ms.max(0).saturating_add(limit.clamp(GRACE_MIN_MS, GRACE_MAX_MS)))
        });
        raise(RETENTION_BYTES, &|limit| (content.bytes > limit).then_some(content.bytes));
    }
}

#[cfg(test)]
mod tests {
    use super::{Content, Restored, restored};
    use ottla_mirror::query::Settings;

    fn of(words: &str, age_ms: i64) -> Restored {
        let overrides = ottla_host::properties::parse(&words.replace(' ', "\n")).unwrap();
        restored(
            "t",
            Some(&Settings { overrides, ..Settings::default() }),
            Content { age_ms: Some(age_ms), bytes: 900, replicas: 1 },
        )
    }

    #[test]
    fn retention_is_raised_only_if_it_would_delete_restored_records() {
        assert_eq!(of("retention.ms=7200000", 1000).last["retention.ms"], "7200000");
        assert_eq!(of("retention.ms=7200000", 10_000_000).last["retention.ms"], "17200000");
        assert_eq!(of("retention.bytes=100", 0).last["retention.bytes"], "900");
        assert!(of("retention.ms=1 cleanup.policy=compact", 10_000_000).notes.is_empty());
    }

    #[test]
    fn unfinished_topic_loses_nothing_and_reaches_no_table() {
        let topic = of("retention.ms=1 ottla.lake.enable=true ottla.delete.protection=true min.insync.replicas=2", 0);
        assert_eq!(
            ["retention.ms", "ottla.lake.enable", "min.insync.replicas"].map(|key| &topic.first[key]),
            ["-1", "false", "1"]
        );
        assert!(
            !topic.first.contains_key("ottla.delete.protection") && topic.last.contains_key("ottla.delete.protection")
        );
    }
}
