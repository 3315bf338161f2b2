//! One run: in each round the standby mirrors the primary under faults, and then takes over, as planned or not.

use super::batches::{self, Batches};
use super::site::{SECOND, Site};
use super::writers::{self, Ledger, PLAIN, TABLE};
use crate::Totals;
use ottla_client::TopicPartition;
use ottla_client::admin::{At, Configs, Offsets};
use ottla_mirror::status::PartitionState;
use ottla_sim::net::NetRates;
use ottla_sim::{Crash, Node, Random, Sim};
use std::collections::BTreeSet;
use std::time::Duration;

const TOPICS: [(&str, &str); 2] =
    [(PLAIN, "segment.ms=5000"), (TABLE, "cleanup.policy=compact segment.ms=2000 min.cleanable.dirty.ratio=0.1")];
/// A group that is always at the end of `PLAIN` on the primary.
const GROUP: &str = "readers";
const ROUGH: NetRates =
    NetRates { delay_min: Duration::from_millis(1), delay_max: Duration::from_millis(10), reset: 1_000, partial: 0 };

struct Story {
    sim: Sim,
    random: Random,
    primary: Site,
    standby: Site,
    ledger: Ledger,
    writers: Node,
    /// The batches of `PLAIN` that a consumer could read on the standby since its last recovery.
    seen: Batches,
    /// The standby may have records that the primary lacks.
    may_diverge: bool,
}

/// Runs a seed to its end; panics on the first thing that does not hold.
pub(crate) async fn run(sim: Sim) -> Totals {
    let mut random = sim.random("sizes");
    let sizes = [(); 2].map(|()| if random.chance(700_000) { 3 } else { 1 });
    Box::pin(rounds(sim, sizes, 3)).await
}

#[test]
fn ten_rounds_of_failover_and_failback() {
    Sim::run(1, async |sim| Box::pin(rounds(sim, [1, 1], 10)).await);
}

/// With this seed, a copy with a diverged end is resumed and drained within one request to its source.
#[test]
fn two_quick_changes_of_state_leave_a_diverged_copy_recoverable() {
    Sim::run(2_963_395_093_007, run);
}

async fn rounds(sim: Sim, sizes: [usize; 2], count: usize) -> Totals {
    // A single node keeps its acknowledged records through a power loss only with durable acks.
    let further = |size| if size == 1 { "ottla.durable.acks=true" } else { "" };
    let primary = Site::start(&sim, "east", sizes[0], further(sizes[0])).await;
    let standby = Site::start(&sim, "west", sizes[1], further(sizes[1])).await;
    primary.link(&standby, "").await;
    standby.link(&primary, "").await;
    for (topic, settings) in TOPICS {
        primary.create(topic, settings).await;
        standby.create(topic, settings).await;
    }
    let ledger = Ledger::default();
    let writers = writers::start(&primary, 0, &ledger);
    let random = sim.random("story");
    let mut story = Story { sim, random, primary, standby, ledger, writers, seen: Batches::new(), may_diverge: false };
    for round in 1..=count {
        story.round(round).await;
    }
    let acknowledgements = story.ledger.lock().len() as u64;
    Totals { acknowledgements, failures: 0 }
}

/// Returns the offset of the group.
async fn committed(site: &Site) -> Option<i64> {
    let all =
        site.until("the offsets are read", async || site.admin.admin().describe(Offsets::of(GROUP)).await.ok()).await;
    all.get(&TopicPartition::new(PLAIN, 0)).map(|committed| committed.offset)
}

impl Story {
    async fn round(&mut self, round: usize) {
        self.seen = self.standby.batches(PLAIN).await;
        for (topic, _) in TOPICS {
            self.standby.set(Configs::topic(topic), &self.standby.settings_for(&self.primary, topic).await).await;
        }
        self.sim.network().set_rates(ROUGH);
        for _ in 0..self.random.below(4) {
            self.sim.sleep(Duration::from_millis(self.random.below(4_000))).await;
            drop(self.primary.admin.admin().alter(Offsets::of(GROUP).topic(PLAIN, At::Latest)).await);
            self.disturb().await;
            self.look().await;
        }
        self.sim.network().set_rates(NetRates::default());
        if self.random.coin() {
            self.switch(round).await
        } else {
            self.fail_over(round).await
        }
        std::mem::swap(&mut self.primary, &mut self.standby);
    }

    async fn disturb(&mut self) {
        let time = Duration::from_millis(self.random.below(10_000));
        let site = if self.random.chance(650_000) { &self.standby } else { &self.primary };
        let at = if self.random.coin() { site.leader(PLAIN).await } else { self.random.index(site.nodes.len()) };
        let kind = self.random.below(6);
        self.sim.tell(|| format!("fault {kind} at {} for {time:?}", site.nodes[at].name()));
        match kind {
            0 => {
                self.sim.meet("cut link");
                self.standby.cut_from(&self.primary);
                self.sim.sleep(time).await;
                self.sim.network().heal();
            }
            1 => {
                self.sim.meet("pause");
                self.standby.set_state(PLAIN, "paused").await;
                self.sim.sleep(time).await;
                self.standby.set_state(PLAIN, "mirroring").await;
            }
            2 if site.nodes.len() > 1 => {
                self.sim.meet("leader that reaches only the other site");
                for other in site.nodes.iter().filter(|other| other.name() != site.nodes[at].name()) {
                    self.sim.network().block(&site.nodes[at], other);
                    self.sim.network().block(other, &site.nodes[at]);
                }
                self.sim.sleep(time + 5 * SECOND).await;
                self.sim.network().heal();
            }
            _ => {
                site.nodes[at].crash(if self.random.chance(300_000) { Crash::Power } else { Crash::Process });
                self.sim.sleep(time).await;
                site.restart(at);
            }
        }
        // Two faults at once could lose records in any cluster.
        for (topic, _) in TOPICS {
            let is_whole =
                async || site.describe(topic).await.filter(|one| one.partitions[0].isr.len() == site.nodes.len());
            site.until("all replicas are in sync", is_whole).await;
        }
    }

    /// Checks that the standby has kept what was committed there, and recovers it where that is due.
    async fn look(&mut self) {
        self.check_kept().await;
        for (topic, report) in self.standby.reports().await {
            let epoch = self.standby.describe(&topic).await.map(|one| one.partitions[0].leader_epoch.0);
            if report.state == PartitionState::Failed && Some(report.leader_epoch) == epoch {
                assert!(self.may_diverge && report.diverges_at.is_some(), "{topic} has failed: {report:?}");
                self.sim.meet("recovery");
                self.sim.tell(|| format!("{topic} recovers from {report:?}"));
                self.standby.recover(&topic).await;
                self.until_recovered(&topic, report.leader_epoch).await;
            }
        }
    }

    async fn until_recovered(&mut self, topic: &str, failed_in: i32) {
        let is_over = |report: &ottla_mirror::status::PartitionReport| {
            report.lag_records.is_some() || report.diverges_at.is_some()
        };
        self.standby.report(topic, |report| report.leader_epoch > failed_in && is_over(report)).await;
        if topic == PLAIN {
            self.seen.clear();
        }
    }

    async fn check_kept(&mut self) {
        let has_all = async || {
            let batches = self.standby.fetch(PLAIN).await?;
            let lost = self.seen.iter().find(|(offset, batch)| batches.get(offset) != Some(batch));
            assert_eq!(lost.map(|(offset, _)| offset), None, "a committed batch has disappeared");
            Some(batches)
        };
        self.seen = self.standby.until("the topic can be read", has_all).await;
    }

    async fn switch(&mut self, round: usize) {
        self.sim.meet("planned switch");
        self.sim.tell(|| format!("switch to {}", self.standby.name));
        for (topic, _) in TOPICS {
            self.standby.set_state(topic, "draining").await;
        }
        let former = std::mem::replace(&mut self.writers, writers::start(&self.standby, round, &self.ledger));
        self.sim.sleep(2 * SECOND).await;
        former.crash(Crash::Process);
        self.sim.sleep(SECOND).await;
        self.until_copied().await;
        // The killed producer may have a transaction without records. Its marker would reach only the former primary.
        let fence = async || self.primary.admin.transactional("writer").start().await.ok();
        self.primary.until("the former producer is fenced", fence).await;
        self.until_copied().await;
        let commit = async || self.primary.admin.admin().alter(Offsets::of(GROUP).topic(PLAIN, At::Latest)).await.ok();
        self.primary.until("the group commits", commit).await;
        let last = committed(&self.primary).await;
        self.standby
            .until("the offset is copied", async || (committed(&self.standby).await == last).then_some(()))
            .await;
        self.stop().await;
        assert_eq!(committed(&self.standby).await, last, "the group would repeat or skip records");
        let acknowledged = self.ledger.lock().clone();
        assert_eq!(acknowledged.difference(&self.values().await).next(), None, "an acknowledged record is lost");
        self.may_diverge = false;
    }

    async fn until_copied(&mut self) {
        for attempt in 0.. {
            self.look().await;
            if self.is_copied(PLAIN).await && self.is_copied(TABLE).await {
                break;
            }
            assert!(attempt < 60, "the standby does not catch up: {:#?}", self.standby.reports().await);
            self.sim.sleep(2 * SECOND).await;
        }
    }

    /// Returns whether no transaction is open, and every replica of the standby has what the primary has.
    async fn is_copied(&self, topic: &str) -> bool {
        let Some(end) = self.primary.stable_end(topic).await else { return false };
        let source = self.primary.batches(topic).await;
        let is_equal = |at| match (topic, self.standby.stored(at, topic)) {
            (TABLE, copy) => batches::table(&copy) == batches::table(&source),
            (_, copy) => copy == source,
        };
        self.standby.offset(topic, At::Latest).await == Some(end) && (0..self.standby.nodes.len()).all(is_equal)
    }

    async fn fail_over(&mut self, round: usize) {
        self.sim.meet("failover");
        self.sim.tell(|| format!("fail over to {}", self.standby.name));
        self.standby.cut_from(&self.primary);
        self.sim.sleep(Duration::from_millis(self.random.below(2_000))).await;
        self.check_kept().await;
        if !self.may_diverge {
            let source = self.primary.batches(PLAIN).await;
            assert!(self.seen.iter().all(|(offset, batch)| source.get(offset) == Some(batch)), "a batch differs");
        }
        // Batches that are on their way arrive at any moment of the stop.
        let (sim, delay) = (self.sim.clone(), Duration::from_millis(self.random.below(30)));
        self.sim.spawn("link", async move {
            sim.sleep(delay).await;
            sim.network().heal();
        });
        self.stop().await;
        self.writers.crash(Crash::Process);
        *self.ledger.lock() = self.values().await;
        let end = self.standby.until("the end is known", async || self.standby.offset(PLAIN, At::Latest).await).await;
        assert!(self.may_diverge || committed(&self.standby).await <= Some(end), "the group would skip new records");
        self.check_new_producer(round).await;
        self.writers = writers::start(&self.standby, round, &self.ledger);
        self.may_diverge = true;
    }

    async fn stop(&mut self) {
        self.standby.set_state(PLAIN, "stopping").await;
        if self.random.chance(300_000) {
            self.sim.meet("crash in a stop");
            self.standby.restart(self.random.index(self.standby.nodes.len()));
        }
        for (topic, _) in TOPICS {
            self.standby.stop(topic).await;
        }
        self.check_kept().await;
    }

    /// Returns the committed values of the standby. It has none twice, no aborted one, and no transaction that hangs.
    async fn values(&self) -> BTreeSet<String> {
        let records = self.standby.read(PLAIN).await;
        let values: BTreeSet<_> = records.values().cloned().collect();
        assert_eq!(values.len(), records.len(), "a record is doubled");
        assert_eq!(values.iter().find(|value| value.starts_with("aborted")), None);
        values
    }

    async fn check_new_producer(&self, round: usize) {
        let Some(id) = batches::first_of_a_producer(&self.seen) else { return };
        self.sim.meet("producer id of the source");
        let value = format!("again{round}");
        self.standby
            .until("the record is taken", async || self.standby.send(PLAIN, &value, Some((id, 0))).await.ok())
            .await;
        assert!(self.values().await.contains(&value), "the record was taken for a duplicate");
    }
}
