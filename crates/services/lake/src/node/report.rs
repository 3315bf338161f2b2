//! Commits the offsets and the status of a writer to the group `ottla-lake-TOPIC`. Tools, dashboards and the retention of
//! the brokers read them there, and the lake never does.

use super::LakeTopic;
use crate::table::status::Status;
use ottla_balance::table_report::WriterReport;
use ottla_balance::tables::GROUP_PREFIX;
use ottla_client::{Client, CommitError, Committed, Consumer, TopicPartition};
use ottla_host::{CollectTree, Host};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::watch;

/// A status is repeated this often, so that a reader can tell when its writer is gone.
const REPEAT: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(250);
/// Brokers take 4,096 bytes of metadata.
const PROBLEM_BYTES: usize = 900;

/// Reports until the sender of `status` is dropped.
pub(super) async fn report(host: Host, client: Client, topic: LakeTopic, mut status: watch::Receiver<Status>) {
    let group = format!("{GROUP_PREFIX}{}", topic.name);
    let Ok(consumer) = client.consumer(&group).manual_commit().start().await else { return };
    let mut has_failed = false;
    let mut has_warned = false;
    loop {
        let now_ms = host.clock.wall().0;
        let present = status.borrow_and_update().clone();
        let is_late = topic.retention_ms > 0
            && present.report.problem.is_some()
            && present.report.behind_since_ms.is_some_and(|since| now_ms - since > topic.retention_ms / 2);
        if is_late && !has_warned {
            tracing::warn!(
                "the table {} is behind by half of the retention of {}; repair it, or raise retention.ms",
                present.report.table,
                topic.name
            );
        }
        has_warned = is_late;
        let result = Box::pin(commit(&consumer, &topic.name, present, now_ms)).await;
        if let Some(error) = result.as_ref().err().filter(|_| !has_failed && status.has_changed().is_ok()) {
            tracing::warn!(%error, "`ottla tables` lacks the state of a table, because the group {group} takes no offsets");
        }
        has_failed = result.is_err();
        if let Some(Err(_)) = host.within(REPEAT, status.changed()).await {
            return;
        }
        host.sleep(PAUSE).await;
    }
}

async fn commit(consumer: &Consumer, topic: &str, status: Status, now_ms: i64) -> Result<(), CommitError> {
    let place = |partition: &i32| TopicPartition::new(topic, *partition);
    let unknown: ottla_client::Partitions = status
        .positions
        .iter()
        .filter(|(_, next)| next.is_none())
        .map(|(partition, _)| place(partition))
        .collect_tree();
    let former = if unknown.is_empty() { BTreeMap::new() } else { consumer.committed(&unknown).await? };
    let problem = status.report.problem.map(|problem| problem[..problem.floor_char_boundary(PROBLEM_BYTES)].to_owned());
    // Only the first partition of a writer has the report.
    let mut metadata =
        serde_json::to_string(&WriterReport { problem, reported_ms: now_ms, ..status.report }).unwrap_or_default();
    let mut offsets = BTreeMap::new();
    for (partition, next) in &status.positions {
        let offset = next.map(|next| next.offset).or_else(|| former.get(&place(partition)).map(|known| known.offset));
        offsets.insert(
            place(partition),
            Committed { offset: offset.unwrap_or(0), leader_epoch: None, metadata: std::mem::take(&mut metadata) },
        );
    }
    consumer.commit_offsets(&offsets).await
}
