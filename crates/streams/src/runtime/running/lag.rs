//! How far the state of an instance is behind the cluster.

use super::Running;
use crate::runtime::StreamsError;
use crate::runtime::query::{Published, Shelves};
use crate::stores::Place;
use ottla_client::admin::{LogOffsets, Offsets};
use ottla_client::{At, TopicPartition};
use std::collections::BTreeMap;

/// How far the rows of a store are behind its changelog topic, for one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoreLag {
    /// The store.
    pub store: String,
    /// The partition.
    pub partition: i32,
    /// Offset up to which this instance has the changes.
    pub position: i64,
    /// Offset behind the last change.
    pub end: i64,
}

impl StoreLag {
    /// Returns how many offsets are missing.
    pub fn lag(&self) -> i64 {
        (self.end - self.position).max(0)
    }
}

/// The state of a store partition on this instance.
struct Known {
    changelog: TopicPartition,
    /// Whether the changelog is a topic that others write too. The state is complete at the offset that the group has committed.
    is_input: bool,
    /// None if its task runs here, which has all changes.
    position: Option<i64>,
}

impl Running {
    /// Returns how far each store partition of this instance is behind its changelog topic: not at all if its task runs here, otherwise
    /// by what a standby still has to read.
    ///
    /// # Errors
    /// The cluster does not say where the topics end.
    pub fn lag(&self) -> Result<Vec<StoreLag>, StreamsError> {
        let known = self.known();
        if known.is_empty() {
            return Ok(Vec::new());
        }
        let (admin, runtime) = (self.shared.admin(), self.lease.runtime());
        let ends = LogOffsets::of(known.values().map(|known| known.changelog.clone()), At::Latest);
        let ends = runtime.block_on(admin.describe(ends))?;
        let mut committed = BTreeMap::new();
        if known.values().any(|known| known.is_input) {
            committed = runtime.block_on(admin.describe(Offsets::of(&self.shared.common.application)))?;
        }
        let lag = |((store, partition), known): ((String, i32), Known)| {
            let end = match ends.get(&known.changelog) {
                _ if known.is_input => committed.get(&known.changelog).map(|committed| committed.offset),
                Some(Ok(end)) => end.as_ref().map(|end| end.offset),
                Some(Err(error)) => return Err(error.clone().into()),
                None => None,
            };
            let end = end.unwrap_or_default();
            Ok(StoreLag { store, partition, position: known.position.unwrap_or(end), end })
        };
        known.into_iter().map(lag).collect()
    }

    fn known(&self) -> BTreeMap<(String, i32), Known> {
        let (queries, state) = (&self.shared.queries, self.shared.state.as_ref());
        let mut known = BTreeMap::new();
        for (partition, Published { spec, topic, .. }) in logged(&queries.copies) {
            let place = Place { store: &spec.name, partition };
            let checkpoint = state.and_then(|state| state.checkpoint(place));
            let position = Some(checkpoint.map_or(0, |checkpoint| checkpoint.offset));
            let changelog = TopicPartition::new(topic, partition);
            known.insert((spec.name, partition), Known { changelog, is_input: spec.source.is_some(), position });
        }
        for (partition, Published { spec, topic, .. }) in logged(&queries.shelves) {
            let changelog = TopicPartition::new(topic, partition);
            known.insert((spec.name, partition), Known { changelog, is_input: spec.source.is_some(), position: None });
        }
        known
    }
}

/// Returns the stores that have a changelog, with their partitions.
fn logged(shelves: &Shelves) -> impl Iterator<Item = (i32, Published)> {
    let stores = shelves.all().into_iter();
    stores.filter(|(_, store)| store.spec.has_changelog())
}
