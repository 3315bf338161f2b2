//! Reads the facts of a cluster, round after round.

mod ages;
mod backups;
mod brokers;
mod compare;
mod connectors;
mod controllers;
mod groups;
#[cfg(test)]
mod judge;
mod letters;
mod markers;
mod mirrors;
mod queries;
mod readers;
mod tables;
mod tiers;
mod timings;
mod topics;
mod transactions;

pub use brokers::has_predecessors;
pub use connectors::StatusTopics;
pub use groups::{Listing, listing as list_groups};
pub use letters::{LETTERS_TOPIC, letters_fault};

use crate::facts::{Facts, StateTopics, TopicFacts};
use ages::{Ages, Found, MARKERS_MAX, back_off_ms};
use ottla_client::admin::ClusterId;
use ottla_client::consume::ReadRange;
use ottla_client::{Client, PIPELINED_MAX, RequestError, TopicPartition, pipelined};
use ottla_host::{BoxFuture, Host};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// `request.timeout.ms` of the survey's client. It avoids a broker only after a request has timed out.
pub const REQUEST_TIMEOUT_MS: u64 = 5000;
/// A broker that takes longer for a small request gets no other one in this round. The request times out first.
const RESPONSE_MAX: Duration = Duration::from_millis(REQUEST_TIMEOUT_MS + 200);
const PAUSE_MIN: Duration = Duration::from_secs(5);
/// A pause is this many times as long as its round, which keeps the survey below 2 % of a core.
const PAUSE_FACTOR: u32 = 50;
/// The longest pause for each partition, group and offset. A round that waits for a broker is long but costs nothing.
const PAUSE_PER_ITEM: Duration = Duration::from_micros(400);
/// The time for which a round fetches records for their timestamps, and the most fetches in each of its seconds.
const FETCHING: Duration = Duration::from_secs(1);
const FETCHES_PER_SECOND: usize = 200;
/// The fetches that a round begins side by side. Each brings a whole batch, so their number then follows the speed of the link.
const FIRST_FETCHES: usize = 10;

/// What a survey remembers between rounds.
#[derive(Default)]
pub struct Rounds {
    /// Where the states of connectors are.
    pub status_topics: StatusTopics,
    /// The topics of the servers that the caller is configured with.
    pub state_topics: StateTopics,
    /// Further time for fetches, for a caller that makes no later rounds.
    pub extra_fetching: Duration,
    ages: Ages,
    probes: markers::Probes,
    readings: timings::Readings,
    tiers: tiers::Tiers,
    reports: ottla_mirror::overview::Reports,
    statuses: connectors::Statuses,
    catalog: queries::CatalogReader,
    /// The first topic whose settings the next round reads again.
    settings_from: usize,
}

/// The result of a round. It is boxed, because a future is compiled in every crate that awaits it.
pub type Round<'a> = BoxFuture<'a, Result<Facts, RequestError>>;

/// Reads only the brokers with their condition and their replicas, the settings of topics, and the quorum.
pub fn read_replicas<'a>(host: &'a Host, client: &'a Client) -> Round<'a> {
    Box::pin(async move {
        let mut facts = Facts::default();
        let topics = Rounds::default().replicas(host, client, &Facts::default(), &mut facts).await?;
        Ok(Facts { topics: topics.into_iter().map(Arc::new).collect(), ..facts })
    })
}

/// Returns the least time between a round that has taken so long and the next one.
pub fn pause(round: Duration, facts: &Facts) -> Duration {
    let partitions: usize = facts.topics.iter().map(|topic| topic.partitions.len()).sum();
    let offsets: usize = facts.groups.iter().map(|group| 1 + group.positions.len()).sum();
    let longest = PAUSE_PER_ITEM.saturating_mul(u32::try_from(partitions + offsets).unwrap_or(u32::MAX));
    round.saturating_mul(PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MIN + longest)
}

impl Rounds {
    /// Reads the cluster once. Only the lists of brokers and topics are needed; other facts stay unknown if their request fails.
    pub fn read<'a>(&'a mut self, host: &'a Host, client: &'a Client, before: &'a Facts) -> Round<'a> {
        Box::pin(self.round(host, client, before))
    }

    async fn round(&mut self, host: &Host, client: &Client, before: &Facts) -> Result<Facts, RequestError> {
        let admin = client.admin();
        let mut facts = Facts { cluster_id: admin.describe(ClusterId).await?, ..Facts::default() };
        facts.state_topics = self.state_topics.clone();
        let mut topics = self.replicas(host, client, before, &mut facts).await?;
        // The ends are read after the groups, so that no group is ahead of an end.
        Box::pin(groups::fill(host, client, &topics, before, &mut facts)).await;
        facts.at = host.clock.wall();
        Box::pin(topics::offsets(&admin, &mut topics, &facts.brokers, before)).await;
        Box::pin(transactions::fill(host, &admin, &mut topics, before, facts.at)).await;
        Box::pin(self.tiers.fill(host, client, &mut topics, before)).await;
        facts.topics = topics.into_iter().map(Arc::new).collect();
        Box::pin(mirrors::fill(host, client, &mut self.reports, &mut facts)).await;
        Box::pin(backups::fill(host, client, &mut facts)).await;
        Box::pin(tables::fill(host, &admin, &mut facts)).await;
        Box::pin(self.statuses.fill(host, client, &self.status_topics, &mut facts)).await;
        Box::pin(self.catalog.fill(host, client, &mut facts)).await;
        compare::with(before, &mut facts);
        self.ages.forget_deleted(before, &facts);
        self.probes.forget_deleted(&facts);
        Box::pin(self.fetch_times(host, client, &facts)).await;
        self.ages.fill(&mut facts);
        Box::pin(readers::fill(host, client, &mut facts)).await;
        Ok(facts)
    }

    async fn replicas(
        &mut self,
        host: &Host,
        client: &Client,
        before: &Facts,
        facts: &mut Facts,
    ) -> Result<Vec<TopicFacts>, RequestError> {
        let admin = client.admin();
        // These requests may wait for a node that hangs, so they come before the in-sync replicas, which age.
        facts.brokers = Box::pin(brokers::list(host, &admin)).await?;
        Box::pin(controllers::fill(host, client, facts)).await;
        Box::pin(self.readings.fill(host, client, &mut facts.brokers, before)).await;
        let mut topics = Box::pin(topics::list(&admin, before)).await?;
        Box::pin(brokers::fill(&admin, &mut topics, before, facts)).await;
        Box::pin(topics::settings(client, &mut topics, before, &mut self.settings_from)).await;
        Ok(topics)
    }

    async fn fetch_times(&mut self, host: &Host, client: &Client, facts: &Facts) {
        let time = FETCHING + self.extra_fetching;
        let deadline = host.clock.monotonic() + time;
        let most = FETCHES_PER_SECOND * time.as_secs() as usize;
        let mut topics = facts.topics.iter();
        let mut unread = self.ages.wanted(facts, most).into_iter();
        let mut left = most;
        let mut at_once = FIRST_FETCHES;
        loop {
            let begun = host.clock.monotonic();
            let next = || unread.next().or_else(|| topics.find_map(|topic| self.probes.take(topic, facts.at)));
            let wanted = Vec::from_iter(std::iter::from_fn(next).take(at_once.min(left)));
            if wanted.is_empty() {
                return;
            }
            left -= wanted.len();
            let found =
                pipelined(wanted.iter().map(|(place, offset)| self.find_time(host, client, facts, place, *offset)))
                    .await;
            for ((place, offset), found) in wanted.into_iter().zip(found) {
                self.ages.learn(&place, offset, found.ok_or(facts.at));
            }
            let now = host.clock.monotonic();
            if now >= deadline {
                return;
            }
            let per_second = at_once as u128 * 1000 / now.since(begun).as_millis().max(1);
            at_once = per_second.clamp(1, PIPELINED_MAX as u128) as usize;
        }
    }

    async fn find_time(
        &self,
        host: &Host,
        client: &Client,
        facts: &Facts,
        place: &TopicPartition,
        offset: i64,
    ) -> Option<Found> {
        if tiers::may_be_remote(facts, place, offset) {
            return self.tiers.time_at(facts, place, offset).map(|time_ms| Found::Record {
                offset: None,
                time_ms,
                back_off_ms: 0,
            });
        }
        let end = facts.partition(&place.topic, place.partition).and_then(|it| it.log).map_or(offset, |log| log.end);
        host.within(RESPONSE_MAX, Box::pin(find(client, place, offset..end))).await.flatten()
    }
}

/// Returns what a consumer receives first from the rest of a log. Aborted records count only if too many of them follow each
/// other, or if an open transaction follows them.
async fn find(client: &Client, place: &TopicPartition, offsets: Range<i64>) -> Option<Found> {
    for is_committed in [true, false] {
        if let Some(found) =
            first_of(client, place, ReadRange { offsets: offsets.clone(), bytes_max: 1, is_committed }).await
        {
            return Some(found);
        }
    }
    None
}

async fn first_of(client: &Client, place: &TopicPartition, mut range: ReadRange) -> Option<Found> {
    for _ in 0..MARKERS_MAX {
        let offsets = range.offsets.clone();
        let mut fetched = client.read_range(place, &range).await.ok()?;
        for batch in fetched.by_ref() {
            if let Some(record) = batch.ok()?.records().find(|record| record.offset >= offsets.start) {
                return (record.timestamp > 0).then(|| Found::Record {
                    offset: Some(record.offset),
                    time_ms: record.timestamp,
                    back_off_ms: back_off_ms(&record),
                });
            }
        }
        if fetched.reached >= offsets.end {
            return Some(Found::Markers(offsets.end));
        }
        range.offsets.start = Some(fetched.reached).filter(|reached| *reached > offsets.start)?;
    }
    None
}
