//! For how long open transactions have held the consumers of their partitions.
//!
//! The timestamps of records do not show that, because a backfill writes old ones. Rounds watch the last stable offset instead.
//! Only a partition that the round before has not seen needs the coordinators, which know when their transactions began.

use super::RESPONSE_MAX;
use super::topics::partition;
use crate::facts::{Facts, LogFacts, TopicFacts};
use ottla_client::admin::{HangingTransactions, ProducerState, Producers, Transaction, Transactions};
use ottla_client::{Admin, RequestError, TopicPartition, pipelined};
use ottla_host::{CollectTree, Host, WallClock};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Younger transactions are not looked up, because no finding needs their age.
const AGE_MIN: Duration = Duration::from_secs(60);
/// The states in which a transaction holds consumers.
const OPEN_STATES: [&str; 4] = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

/// Sets the time for which each partition is held. If a request fails, that time counts from this round.
pub(super) async fn fill(host: &Host, admin: &Admin, topics: &mut [TopicFacts], before: &Facts, now: WallClock) {
    let unseen = watch(topics, before, now);
    if unseen.is_empty() {
        return;
    }
    let starts = host.within(RESPONSE_MAX, Box::pin(starts(admin))).await.and_then(Result::ok);
    for (place, started_ms) in starts.unwrap_or_default().iter().filter(|(place, _)| unseen.contains(place)) {
        if let Some(log) = partition(topics, place).and_then(|partition| partition.log.as_mut()) {
            log.held_ms = Some(now.0.saturating_sub(*started_ms).max(0));
        }
    }
    let orphans = host.within(RESPONSE_MAX, Box::pin(orphans(admin, unseen))).await.and_then(Result::ok);
    for (place, producer) in orphans.unwrap_or_default() {
        let log = partition(topics, &place).and_then(|partition| partition.log.as_mut());
        if let Some(log) = log.filter(|log| producer.transaction_start.is_some_and(|start| start <= log.stable)) {
            (log.held_ms, log.is_orphaned) = (Some(now.0.saturating_sub(producer.last_timestamp_ms)), true);
        }
    }
}

/// Continues the times of the round before. Returns the held partitions whose offsets that round did not know.
fn watch(topics: &mut [TopicFacts], before: &Facts, now: WallClock) -> BTreeSet<TopicPartition> {
    let mut unseen = BTreeSet::new();
    for topic in topics {
        let known = before.topic(&topic.name).filter(|known| known.id == topic.id);
        for (number, partition) in (0..).zip(&mut topic.partitions) {
            let Some(log) = partition.log.as_mut().filter(|log| log.stable < log.end) else { continue };
            log.held_ms = Some(0);
            match known.and_then(|known| known.partitions.get(number as usize)?.log) {
                Some(LogFacts { stable, held_ms: Some(ms), is_orphaned, .. }) if stable == log.stable => {
                    (log.held_ms, log.is_orphaned) =
                        (Some(ms.saturating_add((now.0 - before.at.0).max(0))), is_orphaned);
                }
                Some(_) => {}
                None => unseen.extend([TopicPartition::new(&*topic.name, number)]),
            }
        }
    }
    unseen
}

/// Returns when the oldest transaction of each partition began, as far as the coordinators show it to this login.
async fn starts(admin: &Admin) -> Result<BTreeMap<TopicPartition, i64>, RequestError> {
    let open = OPEN_STATES.into_iter().fold(Transactions::all(), Transactions::in_state);
    let listed = match admin.list(open.clone().older_than(AGE_MIN)).await {
        Ok(listed) => listed,
        // Kafka before 3.8 has no filter for the age.
        Err(_) => admin.list(open).await?,
    };
    let mut starts = BTreeMap::new();
    let described = pipelined(listed.into_iter().map(|listing| admin.describe(Transaction::of(listing.id)))).await;
    for found in described.into_iter().flatten() {
        let Some(started_ms) = found.started_ms else { continue };
        for place in found.partitions {
            starts.entry(place).and_modify(|oldest| *oldest = started_ms.min(*oldest)).or_insert(started_ms);
        }
    }
    Ok(starts)
}

/// Returns the open transactions that no coordinator shows.
async fn orphans(
    admin: &Admin,
    places: BTreeSet<TopicPartition>,
) -> Result<Vec<(TopicPartition, ProducerState)>, RequestError> {
    let mut orphans = admin.list(HangingTransactions::among(producers(admin, places).await?, AGE_MIN)).await?;
    if !orphans.is_empty() {
        // A coordinator also forgets a transaction that has ended meanwhile.
        let again = producers(admin, orphans.iter().map(|(place, _)| place.clone()).collect_tree()).await?;
        orphans.retain(|orphan| again.contains(orphan));
    }
    Ok(orphans)
}

async fn producers(
    admin: &Admin,
    places: BTreeSet<TopicPartition>,
) -> Result<Vec<(TopicPartition, ProducerState)>, RequestError> {
    let mut open = Vec::new();
    for (place, producers) in admin.describe(Producers::of(places)).await? {
        let producers = producers.unwrap_or_default().into_iter().filter(|it| it.transaction_start.is_some());
        open.extend(producers.map(|producer| (place.clone(), producer)));
    }
    Ok(open)
}

#[cfg(test)]
mod tests {
    use super::{TopicPartition, WallClock, watch};
    use crate::sample::facts;

    #[test]
    fn partition_is_held_for_as_long_as_its_stable_offset_stands() {
        let before =
            facts("topic t\npartition log=0..9 stable=4 held=1min times=2\npartition log=0..4\npartition silent");
        let next = facts(
            "topic t\npartition log=0..9 stable=4\npartition log=0..9 stable=6\npartition log=0..9 stable=4 times=2",
        );
        let mut topics = [(*next.topics[0]).clone()];
        let unseen = watch(&mut topics, &before, WallClock(before.at.0 + 5_000));
        let held: Vec<_> = topics[0].partitions.iter().map(|partition| partition.log.unwrap().held_ms).collect();
        assert_eq!(held, [Some(65_000), Some(0), Some(0), Some(0)]);
        assert_eq!(Vec::from_iter(unseen), [TopicPartition::new("t", 3)]);
    }
}
