//! Compares the progress of a view with what its sources have.

use super::cluster::{ViewCluster, places_of};
use super::definition::{SourceOrigin, ViewDefinition};
use super::progress::{InputProgress, PartitionProgress, ViewProgress};
use super::store::DurableStore;
use crate::bare::as_fetched;
use crate::settings::TOLERANCE;
use crate::types::time::DAY_MS;
use crate::view::{InputRecord, ViewEngine};
use ottla_client::admin::{LogEpoch, TopicDescription};
use ottla_client::{RequestError, TopicPartition, pipelined};
use ottla_connector::{Done, Fault};
use std::collections::BTreeMap;
use std::ops::Range;

/// The topics that a view reads, as they are at its start.
pub(super) struct SourceLogs {
    pub(super) topics: Vec<TopicDescription>,
    pub(super) logs: BTreeMap<TopicPartition, Range<i64>>,
}

impl ViewDefinition {
    /// Returns the fault for a view that cannot have the exact result any more.
    pub(super) fn lost(&self, cause: &str) -> Fault {
        let name = crate::syntax::quoted_name(&self.target.name);
        Fault::stuck(format!(
            "{cause}. To compute the view from the records that are left, run REFRESH MATERIALIZED VIEW {name} WITH (ACCEPT_LOSS=true)"
        ))
    }
}

impl SourceLogs {
    pub(super) fn read(cluster: &ViewCluster, view: &ViewDefinition) -> Done<SourceLogs> {
        let names = Vec::from_iter(view.origins.keys().map(String::as_str));
        let mut topics = Vec::new();
        for (name, topic) in names.iter().zip(cluster.describe(&names)?) {
            topics.push(topic.ok_or_else(|| {
                Fault::stuck(format!("the topic {name} does not exist; restore it, or DROP the view"))
            })?);
        }
        Ok(SourceLogs { logs: cluster.logs(&Vec::from_iter(topics.iter().flat_map(places_of)))?, topics })
    }

    /// Gives a progress the present ids of the topics, and the partitions that it lacks.
    pub(super) fn add_partitions(&self, progress: &mut ViewProgress, view: &ViewDefinition) {
        for topic in &self.topics {
            let InputProgress { topic_id, partitions } = progress.inputs.entry(topic.name.clone()).or_default();
            *topic_id = topic.id.to_string();
            let start = |partition: usize| view.origins.get(&topic.name).map_or(0, |it| it.start(partition as i32));
            partitions
                .extend((partitions.len()..topic.partitions.len()).map(|at| PartitionProgress(start(at), None, 0)));
        }
    }

    /// Returns a topic that has another id than a progress knows.
    pub(super) fn replaced(&self, progress: &ViewProgress) -> Option<&str> {
        let is_replaced = |topic: &&TopicDescription| {
            progress.inputs.get(&topic.name).is_some_and(|it| it.topic_id != topic.id.to_string())
        };
        self.topics.iter().find(is_replaced).map(|topic| &*topic.name)
    }

    /// Returns why a new computation would lack records that the first one has counted.
    pub(super) fn loss(&self, view: &ViewDefinition) -> Option<String> {
        view.origins.iter().find_map(|(topic, origin)| {
            let starts = self
                .logs
                .iter()
                .filter(|(place, _)| place.topic == *topic)
                .map(|(place, log)| (place.partition, log.start));
            origin.loss(topic, &SourceOrigin { starts: starts.collect(), ..origin.clone() })
        })
    }

    /// Returns for each partition the offset up to which it has the records that the view has read.
    ///
    /// After a failover or an unclean election, a log may have lost its end and grown again. Its leader epochs show that (KIP-320).
    pub(super) fn intact_ends(
        &self,
        cluster: &ViewCluster,
        progress: &ViewProgress,
    ) -> Done<BTreeMap<TopicPartition, i64>> {
        let ends = pipelined(progress.partitions().map(|(place, partition)| async move {
            let end = self.logs.get(&place).map_or(0, |log| log.end);
            let of_epoch = match partition.position().leader_epoch.filter(|_| end > 0) {
                Some(epoch) => cluster.consuming.admin().describe(LogEpoch::of(place.clone(), epoch)).await?,
                None => None,
            };
            Ok::<_, RequestError>((place, of_epoch.map_or(end, |of_epoch| of_epoch.offset.min(end))))
        }));
        cluster.stop.wait(async { ends.await.into_iter().collect::<Result<_, _>>() })
    }

    /// Moves a progress past the records that were deleted before the view has read them, if it may skip those.
    pub(super) fn pass_deleted(&self, progress: &mut ViewProgress, view: &ViewDefinition, may_skip: bool) -> Done {
        for (place, log) in &self.logs {
            let Some(partition) = progress.partition(place).filter(|it| it.position().offset < log.start) else {
                continue;
            };
            let first = partition.position().offset;
            let cause = format!(
                "the offsets {first} to {} of {place} were deleted before the view has read them",
                log.start - 1
            );
            if !may_skip {
                return Err(view.lost(&format!("{cause}. To go on without them, SET '{}'='all', and repeat the statement of the view with OR REPLACE", TOLERANCE.name)));
            }
            tracing::warn!("{cause}");
            partition.move_to(ottla_client::Position::at(log.start));
            progress.status.skipped += (log.start - first).cast_unsigned();
        }
        Ok(())
    }

    /// Deletes the rows of tables whose tombstones compaction has removed while the view was away. Their keys are in no record.
    pub(super) fn find_deletions(
        &self,
        cluster: &ViewCluster,
        engine: &mut ViewEngine<DurableStore>,
        progress: &ViewProgress,
        view: &ViewDefinition,
    ) -> Done {
        for topic in
            self.topics.iter().map(|topic| &topic.name).filter(|topic| engine.reads_table(topic)).collect::<Vec<_>>()
        {
            let logs = || self.logs.iter().filter(|(place, _)| place.topic == *topic);
            let has_unread = progress.partitions().any(|(place, it)| {
                place.topic == *topic && self.logs.get(&place).is_some_and(|log| it.position().offset < log.end)
            });
            let away_ms = cluster.now_ms() - progress.caught_up_ms;
            if !has_unread || tombstone_ms(cluster, topic)?.is_none_or(|kept_ms| away_ms < kept_ms) {
                continue;
            }
            if logs().any(|(place, log)| {
                view.origins.get(topic).is_some_and(|origin| log.start > origin.start(place.partition))
            }) {
                return Err(view.lost(&format!("the view was away for longer than the delete.retention.ms of {topic}, so it may have missed deletions")));
            }
            tracing::info!(
                topic,
                "the view reads all keys of a table again, because compaction may have removed unread deletions"
            );
            for (place, log) in logs() {
                cluster.read(place, log.clone(), |record| {
                    as_fetched(record, |record| engine.confirm_key(&InputRecord { record, stamp: 0 }))
                })?;
            }
            engine.delete_unconfirmed(topic)?;
        }
        Ok(())
    }
}

/// Returns for how long a compacted topic keeps its tombstones, or None if it is not compacted. A login that may not see the
/// settings gets Kafka's default.
fn tombstone_ms(cluster: &ViewCluster, topic: &str) -> Done<Option<i64>> {
    let settings = cluster.topic_settings(topic)?;
    let kept_ms = settings.get("delete.retention.ms").and_then(|ms| ms.parse().ok()).unwrap_or(DAY_MS);
    Ok(settings.get("cleanup.policy").is_none_or(|policy| policy.contains("compact")).then_some(kept_ms))
}
