//! The settings with which internal topics are created.

use super::InternalTopic;
use super::integrity::CheckLevel;
use crate::plan::Plan;
use crate::runtime::progress::ProgressRule;
use crate::stores::StoreKind;
use ottla_host::CollectTree;
use ottla_host::setting::Fault;
use std::collections::BTreeMap;

/// Time for which a changelog keeps old versions longer than their store does, because clocks differ.
const ADDITIONAL_LAG_MS: i64 = 24 * 60 * 60 * 1000;
/// Records of a repartition topic are deleted once they are processed, never by age.
const REPARTITION: &[(&str, &str)] =
    &[("cleanup.policy", "delete"), ("segment.bytes", "52428800"), ("retention.ms", "-1")];
const ROWS: &[(&str, &str)] = &[("cleanup.policy", "compact")];
const WINDOWS: &[(&str, &str)] = &[("cleanup.policy", "compact,delete")];
/// Small segments keep the part short that is not compacted.
const PROGRESS: &[(&str, &str)] = &[("cleanup.policy", "compact"), ("segment.bytes", "16777216")];

/// Settings of changelog topics by the names of their stores.
pub(in crate::runtime) type ByStore = BTreeMap<String, BTreeMap<String, String>>;

/// The user's settings of internal topics.
#[derive(Clone, Debug)]
pub(in crate::runtime) struct TopicSettings {
    /// The settings with the prefix `topic.`.
    pub(in crate::runtime) all: BTreeMap<String, String>,
    pub(in crate::runtime) by_store: ByStore,
    /// Whether retention deletes the expired windows in changelogs. Tasks with stamps delete them instead.
    pub(in crate::runtime) has_retention: bool,
    pub(in crate::runtime) additional_retention_ms: i64,
    pub(in crate::runtime) check_level: CheckLevel,
    pub(in crate::runtime) progress: ProgressRule,
    /// [`Lineage::added_stores`](crate::Lineage::added_stores).
    pub(in crate::runtime) added_stores: Vec<String>,
}

impl TopicSettings {
    /// Refuses settings for a store without a changelog topic of its own.
    pub(in crate::runtime) fn check(&self, plan: &Plan) -> Result<(), Fault> {
        let logged: Vec<&str> = plan.stores.iter().filter(|store| store.logged).map(|store| &*store.name).collect();
        let Some(store) = self.by_store.keys().find(|store| !logged.contains(&store.as_str())) else { return Ok(()) };
        Err(Fault(format!(
            "set_changelog names the store {store}, but the stores with a changelog topic are {logged:?}"
        )))
    }

    /// Returns the settings of the progress topic, to which `topic.*` must not give a retention.
    pub(super) fn of_progress(&self) -> BTreeMap<String, String> {
        let own = PROGRESS.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        self.all.clone().into_iter().chain(own).collect_tree()
    }

    /// Returns the settings of a topic. As in Kafka Streams, each of these overrides those before it: the defaults, `topic.*`, the
    /// time that the store needs, and the settings of the store.
    pub(in crate::runtime) fn of(&self, topic: &InternalTopic) -> BTreeMap<String, String> {
        let (defaults, needed) = match topic.store.as_ref().map(|store| store.kind) {
            None => (REPARTITION, None),
            Some(
                StoreKind::Rows
                | StoreKind::Unmatched
                | StoreKind::Withheld
                | StoreKind::Waiting(_)
                | StoreKind::Subscriptions,
            ) => (ROWS, None),
            Some(StoreKind::Versioned(history_ms)) => {
                (ROWS, Some(("min.compaction.lag.ms", history_ms.saturating_add(ADDITIONAL_LAG_MS))))
            }
            Some(StoreKind::Windows(kept) | StoreKind::Sessions(kept) | StoreKind::Records(kept)) => {
                let retention = ("retention.ms", kept.retention_ms.saturating_add(self.additional_retention_ms));
                if self.has_retention { (WINDOWS, Some(retention)) } else { (ROWS, None) }
            }
        };
        let defaults = defaults.iter().copied().chain([("message.timestamp.type", "CreateTime")]);
        let mut settings: BTreeMap<_, _> =
            defaults.map(|(name, value)| (name.to_owned(), value.to_owned())).collect_tree();
        settings.extend(self.all.clone());
        settings.extend(needed.map(|(name, ms)| (name.to_owned(), ms.to_string())));
        let own = topic.store.as_ref().and_then(|store| self.by_store.get(&store.name));
        settings.extend(own.cloned().unwrap_or_default());
        settings
    }
}
