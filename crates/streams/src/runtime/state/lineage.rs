//! Asks the cluster whether a changelog is the one from which rows on disk were made.

use crate::stores::{Changelog, EpochReach, LogIdentity};
use ottla_client::admin::{ClusterId, LogEpoch, Topic};
use ottla_client::consume::ReadRange;
use ottla_client::{Client, Partitions, Record, RequestError, TopicPartition};
use std::collections::BTreeMap;
use std::time::Duration;

/// A broker that has just become a leader refuses for a moment.
const TRIES_MAX: u32 = 10;
const PAUSE: Duration = Duration::from_millis(200);

/// Returns the identities of topics by their names.
pub(super) async fn identities(
    client: &Client,
    places: &Partitions,
) -> Result<BTreeMap<String, LogIdentity>, RequestError> {
    let cluster_id = client.admin().describe(ClusterId).await?;
    let mut identities = BTreeMap::new();
    for TopicPartition { topic, .. } in places {
        if !identities.contains_key(topic) {
            let id = client.admin().describe(Topic::named(topic)).await?.id.0;
            identities.insert(topic.clone(), LogIdentity::new(&cluster_id, id));
        }
    }
    Ok(identities)
}

/// Returns why a log is not the one from which rows were made up to `reach`. `contradicts` compares a record with the rows.
pub(super) async fn mismatch(
    client: &Client,
    place: &TopicPartition,
    log: &Changelog,
    reach: Option<EpochReach>,
    contradicts: Option<impl FnMut(&Record<'_>) -> bool>,
) -> Result<Option<&'static str>, RequestError> {
    if is_truncated(client, place, log, reach).await? {
        return Ok(Some("the changelog topic has lost changes that it has"));
    }
    let Some(contradicts) = contradicts else { return Ok(None) };
    let has_diverged = has_diverged(client, place, log, reach, contradicts).await?;
    Ok(has_diverged.then_some("the changelog topic has other changes than it has"))
}

/// Returns whether a log lacks records that it had up to `reach`. It counts as truncated if its leader does not show otherwise.
async fn is_truncated(
    client: &Client,
    place: &TopicPartition,
    log: &Changelog,
    reach: Option<EpochReach>,
) -> Result<bool, RequestError> {
    // Retention deletes records together with their epochs.
    let Some(reach) = reach.filter(|reach| reach.offset > log.start) else { return Ok(false) };
    for _ in 0..TRIES_MAX {
        match client.admin().describe(LogEpoch::of(place.clone(), reach.leader_epoch)).await {
            Ok(end) => return Ok(end.is_none_or(|end| end.epoch != reach.leader_epoch || end.offset < reach.offset)),
            Err(error) if error.code().is_some() => client.host().sleep(PAUSE).await,
            Err(error) => return Err(error),
        }
    }
    Ok(true)
}

/// Returns whether the last change that a store has is another one in its log. Brokers that start from a copy of their disks go
/// through the same leader epochs again, so the epochs cannot show that.
async fn has_diverged(
    client: &Client,
    place: &TopicPartition,
    log: &Changelog,
    reach: Option<EpochReach>,
    mut contradicts: impl FnMut(&Record<'_>) -> bool,
) -> Result<bool, RequestError> {
    let Some(last) = reach.map(|reach| reach.offset - 1).filter(|last| *last >= log.start) else { return Ok(false) };
    let range = ReadRange { offsets: last..last + 1, bytes_max: 1, is_committed: false };
    let fetched = client.read_range(place, &range).await?;
    let reached = fetched.reached;
    let mut batches = fetched.flatten().peekable();
    // A batch of one offset without a record is the marker of a transaction. Compaction leaves a later batch first.
    let is_marker = batches.peek().is_none() && reached == last + 1;
    Ok(is_marker || batches.any(|batch| batch.records().any(|record| record.offset == last && contradicts(&record))))
}
