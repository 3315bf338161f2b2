//! The survey: a task that reads the state of a cluster round after round, and publishes each result as facts.

mod ages;
mod compare;
mod connectors;
mod controllers;
mod groups;
mod kept;
mod logins;
mod markers;
mod mirrors;
mod tiers;
mod timings;
mod topics;

pub(super) use groups::listing as list_groups;

use super::facts::{Facts, Gap, Subject};
use super::history::{self, BEHIND, History, LAG, Series, Window};
use super::view::Views;
use crate::settings::ClusterConfig;
use ages::{Ages, Found, MARKERS_MAX};
use kept::Kept;
use ottla_client::admin::ClusterId;
use ottla_client::consume::ReadRange;
use ottla_client::{Client, ConnectError, RequestError, TopicPartition};
use ottla_host::{Host, Monotonic, WallClock};
use parking_lot::Mutex;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// `request.timeout.ms` of the survey's client.
pub(super) const REQUEST_TIMEOUT_MS: u64 = 5000;
/// A broker that takes longer for a small request gets no other one in this round. The request times out first.
const RESPONSE_MAX: Duration = Duration::from_millis(REQUEST_TIMEOUT_MS + 200);
const PAUSE_MIN: Duration = Duration::from_secs(5);
/// The least pause while nobody looks.
const PAUSE_IDLE: Duration = Duration::from_secs(60);
/// A pause is this many times as long as its round, which keeps the survey below 2 % of a core.
const PAUSE_FACTOR: u32 = 50;
/// The longest pause for each partition, group and offset. A round that waits for a broker is long but costs nothing.
const PAUSE_PER_ITEM: Duration = Duration::from_micros(400);
/// Time after a request for which a person counts as looking.
const LOOKING: Duration = Duration::from_secs(30);
/// Records that a round fetches for their time, and the time after which it begins no other fetch.
const FETCHES_MAX: usize = 200;
const FETCHING_MAX: Duration = Duration::from_secs(1);

/// What the task and the pages share.
#[derive(Default)]
pub(super) struct Survey {
    pub(super) latest: watch::Sender<Latest>,
    pub(super) demand: Mutex<Demand>,
    /// Has the task look at the demand again.
    pub(super) wake: Notify,
    pub(super) past: Arc<Mutex<Past>>,
    pub(super) views: Views,
}

/// The result of the latest round.
#[derive(Clone)]
pub(super) struct Latest {
    /// An error only if no round has succeeded.
    pub(super) facts: Result<Arc<Facts>, String>,
    /// When the round began. None before the first one has ended.
    pub(super) begun: Option<Monotonic>,
    /// When the next round begins if a person looks.
    pub(super) due: Monotonic,
}

/// When pages have last needed facts.
#[derive(Clone, Copy, Default)]
pub(super) struct Demand {
    pub(super) looked: Monotonic,
    pub(super) changed: Monotonic,
}

/// The history of a cluster.
#[derive(Default)]
pub(super) struct Past {
    /// The rounds of this process.
    pub(super) own: History,
    /// What the console's topic had at the start.
    pub(super) earlier: History,
    pub(super) is_kept: bool,
}

/// What the task remembers between rounds.
#[derive(Default)]
struct Memory {
    facts: Arc<Facts>,
    ages: Ages,
    probes: markers::Probes,
    readings: timings::Readings,
    tiers: tiers::Tiers,
    reports: ottla_mirror::overview::Reports,
    /// The first topic whose settings the next round reads again.
    settings_from: usize,
}

/// Makes the client of the survey. It has connections of its own, so that no page waits behind a large response.
pub(super) type Connect = Box<dyn Fn() -> ottla_client::Config + Send + Sync>;

impl Default for Latest {
    fn default() -> Latest {
        let facts = Err("The console still waits for the first responses of the brokers.".to_owned());
        Latest { facts, begun: None, due: Monotonic::default() }
    }
}

impl Past {
    /// Returns the points of a series. Those of a group's lag reach back before the start of this process.
    pub(super) fn points(&self, series: &Series, window: Window, now: WallClock) -> Vec<f32> {
        let mut points = self.own.points(series, window, now);
        if matches!(series, (Some(Subject::Group(_)), BEHIND | LAG))
            && points.first().is_some_and(|first| first.is_nan())
        {
            let earlier = self.earlier.points(series, window, now);
            points
                .iter_mut()
                .zip(earlier)
                .take_while(|(own, _)| own.is_nan())
                .for_each(|(own, earlier)| *own = earlier);
        }
        points
    }
}

impl Survey {
    /// Runs rounds until it is dropped. `keeps` allows the use of the console's topic.
    pub(super) async fn run(self: Arc<Self>, host: Host, connect: Connect, config: ClusterConfig, keeps: bool) {
        let (mut client, mut memory, mut kept) = (None, Memory::default(), Kept::default());
        let mut open = logins::WithoutLogin::default();
        loop {
            let begun = host.clock.monotonic();
            let mut result = Box::pin(connected_round(&host, &connect, &mut client, &mut memory)).await;
            if let (Ok(facts), Some(client)) = (&mut result, &client) {
                let connect = Box::pin(connectors::read(&host, &client.admin(), &config, &memory.facts.connect)).await;
                facts.lacks(Gap::Connectors, connect.is_none());
                facts.connect = connect.unwrap_or_default();
                facts.without_login = Box::pin(open.read(&host, &client.admin(), &config.services)).await;
                facts.is_registry_silent = open.is_registry_silent();
            }
            let ended = host.clock.monotonic();
            // Without a quorum, a write to the console's topic would only hold up the next round.
            let is_good = result.as_ref().is_ok_and(|facts| facts.quorum_fault.is_none());
            let facts = self.remember(&mut memory, result);
            let due = ended + pause(ended - begun, &memory.facts);
            self.views.begin(begun);
            self.latest.send_replace(Latest { facts, begun: Some(begun), due });
            if let Some(client) = client.as_ref().filter(|_| keeps && is_good) {
                Box::pin(kept.step(&host, client, &memory.facts, &self.past)).await;
            }
            self.wait(&host, begun, due, due.max(ended + PAUSE_IDLE)).await;
        }
    }

    fn remember(&self, memory: &mut Memory, result: Result<Facts, ConnectError>) -> Result<Arc<Facts>, String> {
        memory.facts = Arc::new(match result {
            Ok(facts) => {
                if facts.has_rates {
                    let values = history::values(&facts);
                    self.past.lock().own.record(facts.at, values);
                }
                facts
            }
            Err(error) if memory.facts.brokers.is_empty() => return Err(error.to_string()),
            Err(error) => Facts { fault: Some(error.to_string()), ..Facts::clone(&memory.facts) },
        });
        Ok(memory.facts.clone())
    }

    /// Waits until the next round is due, or until an action has changed the cluster.
    async fn wait(&self, host: &Host, begun: Monotonic, due: Monotonic, idle_due: Monotonic) {
        loop {
            let (demand, now) = (*self.demand.lock(), host.clock.monotonic());
            let until = if now - demand.looked < LOOKING { due } else { idle_due };
            if demand.changed > begun || now >= until {
                return;
            }
            host.within(until - now, self.wake.notified()).await;
        }
    }
}

fn pause(round: Duration, facts: &Facts) -> Duration {
    let partitions: usize = facts.topics.iter().map(|topic| topic.partitions.len()).sum();
    let offsets: usize = facts.groups.iter().map(|group| 1 + group.positions.len()).sum();
    let longest = PAUSE_PER_ITEM.saturating_mul(u32::try_from(partitions + offsets).unwrap_or(u32::MAX));
    round.saturating_mul(PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MIN + longest)
}

async fn connected_round(
    host: &Host,
    connect: &Connect,
    client: &mut Option<Client>,
    memory: &mut Memory,
) -> Result<Facts, ConnectError> {
    let client = match client {
        Some(client) => client,
        None => client.insert(Box::pin(connect().connect()).await?),
    };
    Ok(round(host, client, memory).await?)
}

/// Reads the cluster once. Only the lists of brokers and topics are needed; other figures stay unknown if their request fails.
async fn round(host: &Host, client: &Client, memory: &mut Memory) -> Result<Facts, RequestError> {
    let (admin, before) = (client.admin(), memory.facts.clone());
    let mut facts = Facts { cluster_id: admin.describe(ClusterId).await?, ..Facts::default() };
    let mut topics = Box::pin(topics::list(&admin, &before)).await?;
    Box::pin(topics::brokers(host, &admin, &mut topics, &mut facts)).await?;
    Box::pin(memory.readings.fill(host, &admin, &mut facts.brokers, &before)).await;
    Box::pin(controllers::fill(host, &admin, &mut facts)).await;
    Box::pin(topics::settings(client, &mut topics, &before, &mut memory.settings_from)).await;
    // The ends are read after the groups, so that no group is ahead of an end.
    Box::pin(groups::fill(host, client, &topics, &before, &mut facts)).await;
    facts.at = host.clock.wall();
    Box::pin(topics::offsets(&admin, &mut topics, &facts.brokers, &before)).await;
    Box::pin(memory.tiers.fill(host, client, &mut topics, &before)).await;
    facts.topics = topics.into_iter().map(Arc::new).collect();
    Box::pin(mirrors::fill(host, client, &mut memory.reports, &mut facts)).await;
    compare::with(&before, &mut facts);
    memory.ages.forget_deleted(&before, &facts);
    memory.probes.forget_deleted(&facts);
    Box::pin(fetch_times(host, client, memory, &facts)).await;
    memory.ages.fill(&mut facts);
    Ok(facts)
}

async fn fetch_times(host: &Host, client: &Client, Memory { ages, probes, tiers, .. }: &mut Memory, facts: &Facts) {
    let deadline = host.clock.monotonic() + FETCHING_MAX;
    let mut topics = facts.topics.iter();
    let mut unread = ages.wanted(facts, FETCHES_MAX).into_iter();
    for _ in 0..FETCHES_MAX {
        let next = unread.next().or_else(|| topics.find_map(|topic| probes.take(topic, facts.at)));
        let Some((place, offset)) = next else { return };
        let end = facts.partition(&place.topic, place.partition).and_then(|it| it.log).map_or(offset, |log| log.end);
        let found = if tiers::may_be_remote(facts, &place, offset) {
            tiers.time_at(facts, &place, offset).map(Found::Record)
        } else {
            host.within(RESPONSE_MAX, Box::pin(find(client, &place, offset..end))).await.flatten()
        };
        ages.learn(&place, offset, found.ok_or(facts.at));
        if host.clock.monotonic() >= deadline {
            return;
        }
    }
}

/// Returns what a consumer receives first from the rest of a log.
async fn find(client: &Client, place: &TopicPartition, mut offsets: Range<i64>) -> Option<Found> {
    for _ in 0..MARKERS_MAX {
        let range = ReadRange { offsets: offsets.clone(), bytes_max: 1, is_committed: false };
        let mut fetched = client.read_range(place, &range).await.ok()?;
        for batch in fetched.by_ref() {
            if let Some(record) = batch.ok()?.records().find(|record| record.offset >= offsets.start) {
                return (record.timestamp > 0).then_some(Found::Record(record.timestamp));
            }
        }
        if fetched.reached >= offsets.end {
            return Some(Found::Markers(offsets.end));
        }
        offsets.start = fetched.reached;
    }
    None
}
