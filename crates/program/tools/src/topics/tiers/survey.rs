//! Reads the tiered partitions of a cluster. What a request does not bring stays unknown.

use super::report::Partition;
use crate::failure::Failure;
use ottla_balance::tiering::{Ledger, Log, METADATA_TOPIC, Rules, Standing};
use ottla_client::admin::{At, Brokers, Configs, LogDir, LogDirs, LogOffsets, Setting, TopicDescription, Topics};
use ottla_client::{Admin, Client, RequestError, TopicPartition, Wait};
use ottla_host::{CollectTree, WallClock};
use ottla_wire::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// Topics whose settings one request asks for.
const TOPICS_AT_ONCE: usize = 200;

/// The log directories of brokers.
pub(super) type Disks = BTreeMap<BrokerId, Result<Vec<LogDir>, RequestError>>;

/// The tiered partitions at one time.
#[derive(Default)]
pub(super) struct Survey {
    pub(super) at: WallClock,
    /// Sorted by topic and number.
    pub(super) partitions: Vec<Partition>,
    /// The brokers that have reported their disks.
    pub(super) responding: BTreeSet<BrokerId>,
    /// A sentence for each reason why figures are unknown.
    pub(super) gaps: Vec<String>,
}

struct Tiered<'a> {
    topic: &'a TopicDescription,
    rules: Rules,
}

/// The offsets of partitions at one place. A partition without such an offset has None.
type Offsets = BTreeMap<TopicPartition, Option<i64>>;

impl Survey {
    /// Reads all tiered topics, or the one that is named.
    pub(super) fn read(client: &Client, name: Option<&str>) -> Result<Survey, Failure> {
        let admin = client.admin();
        let all = admin.list(Topics::all()).wait()?;
        let chosen: Vec<_> = all.iter().filter(|topic| name.is_none_or(|name| topic.name == name)).collect();
        let mut survey = Survey::default();
        let tiered = survey.tiered(&admin, &chosen)?;
        match name {
            Some(name) if chosen.is_empty() => Err(Failure::new(format!(
                "the cluster has no topic {name} that this user may describe; `ottla topics --list` lists those"
            ))),
            Some(name) if tiered.is_empty() => Err(Failure::new(survey.gaps.pop().unwrap_or_else(|| {
                format!("the topic {name} is not tiered; its setting remote.storage.enable=true turns that on")
            }))),
            None if tiered.is_empty() => Ok(survey),
            Some(_) | None => {
                survey.fill(client, &tiered, all.iter().find(|topic| topic.name == METADATA_TOPIC))?;
                Ok(survey)
            }
        }
    }

    fn tiered<'a>(&mut self, admin: &Admin, topics: &[&'a TopicDescription]) -> Result<Vec<Tiered<'a>>, Failure> {
        let mut tiered = Vec::new();
        let mut failures = Vec::new();
        for some in topics.chunks(TOPICS_AT_ONCE) {
            let request: Vec<Configs> = some.iter().map(|topic| Configs::topic(&topic.name)).collect();
            for (topic, settings) in some.iter().copied().zip(admin.describe(request).wait()?) {
                match settings {
                    Ok(settings) => tiered.extend(rules(&settings).map(|rules| Tiered { topic, rules })),
                    Err(error) => failures.push(error),
                }
            }
        }
        self.gaps.extend(
            failures.first().map(|error| {
                format!("Topics whose settings cannot be read are left out ({}): {error}", failures.len())
            }),
        );
        Ok(tiered)
    }

    /// Reads offsets, then sizes, then copies. What happens in between can then only make a backlog look smaller.
    fn fill(
        &mut self,
        client: &Client,
        tiered: &[Tiered<'_>],
        metadata: Option<&TopicDescription>,
    ) -> Result<(), Failure> {
        let admin = client.admin();
        let mut led = self.led(tiered);
        let starts = self.offsets(&admin, LogOffsets::of(led.clone(), At::Earliest));
        led.retain(|place| starts.contains_key(place));
        let local_starts = self.offsets(&admin, LogOffsets::of(led.clone(), At::EarliestLocal));
        let last_copied = self.offsets(&admin, LogOffsets::of(led.clone(), At::LatestTiered));
        let stables = self.offsets(&admin, LogOffsets::of(led.clone(), At::Latest).committed());
        let ends = self.offsets(&admin, LogOffsets::of(led, At::Latest));
        let sizes = self.sizes(&admin)?;
        let ledger = self.ledger(client, metadata);
        self.at = WallClock(jiff::Timestamp::now().as_millisecond());
        for Tiered { topic, rules } in tiered {
            for partition in &topic.partitions {
                let place = TopicPartition::new(&topic.name, partition.partition);
                let bytes = partition.leader.and_then(|leader| sizes.get(&(leader, place.clone())).copied());
                let log = || {
                    let copied_end = last_copied.get(&place)?.map_or(0, |last| last.saturating_add(1));
                    let local_start = (*local_starts.get(&place)?)?;
                    let stable = (*stables.get(&place)?)?;
                    Some(Log { local_start, copied_end, stable, end: (*ends.get(&place)?)?, bytes })
                };
                let log = log();
                let segments = ledger.as_ref().map(|ledger| ledger.segments(topic.id, partition.partition));
                let standing = Standing::of(log, *rules, segments.as_deref(), self.at);
                let start = starts.get(&place).copied().flatten();
                let replicas = partition.replicas.clone();
                self.partitions.push(Partition { place, replicas, copies: rules.copies, start, log, bytes, standing });
            }
        }
        Ok(())
    }

    /// Returns the partitions that have a leader.
    fn led(&mut self, tiered: &[Tiered<'_>]) -> Vec<TopicPartition> {
        let mut led = Vec::new();
        let mut offline = None;
        for Tiered { topic, .. } in tiered {
            for partition in &topic.partitions {
                let place = TopicPartition::new(&topic.name, partition.partition);
                if partition.leader.is_some() { led.push(place) } else { offline = offline.or(Some(place)) }
            }
        }
        self.gaps.extend(offline.map(|place| format!("Partitions without a leader, such as {place}, are unknown.")));
        led
    }

    fn offsets(&mut self, admin: &Admin, request: LogOffsets) -> Offsets {
        let described = admin.describe(request).wait();
        let failure = described.as_ref().map_or_else(Some, |all| all.values().find_map(|found| found.as_ref().err()));
        self.gaps.extend(failure.map(|error| format!("Some offsets are unknown: {error}")));
        self.gaps.dedup();
        let known = described.into_iter().flatten();
        known.filter_map(|(place, found)| Some((place, found.ok()?.map(|found| found.offset)))).collect_tree()
    }

    fn sizes(&mut self, admin: &Admin) -> Result<BTreeMap<(BrokerId, TopicPartition), i64>, Failure> {
        let mut sizes = BTreeMap::new();
        for (broker, dirs) in disks(admin, admin.list(Brokers::all()).wait()?.iter().map(|broker| broker.id)) {
            match dirs {
                Ok(dirs) => {
                    self.responding.insert(broker);
                    let replicas = dirs.into_iter().flat_map(|dir| dir.replicas).filter(|replica| !replica.is_future);
                    sizes.extend(replicas.map(|replica| ((broker, replica.place), replica.bytes)));
                }
                Err(error) => self.gaps.push(format!("The local bytes on broker {broker} are unknown: {error}")),
            }
        }
        Ok(sizes)
    }

    fn ledger(&mut self, client: &Client, metadata: Option<&TopicDescription>) -> Option<Ledger> {
        let Some(topic) = metadata else {
            self.gaps.push(without_metadata("it does not exist yet, or this user lacks the right Read on it."));
            return None;
        };
        let mut ledger = Ledger::default();
        let read = ledger.catch_up(client, topic.id, topic.partitions.len()).wait();
        read.map_err(|error| self.gaps.push(without_metadata(error))).ok().map(|()| ledger)
    }
}

fn rules(settings: &[Setting]) -> Option<Rules> {
    Rules::of(|name| settings.iter().find(|setting| setting.name == name)?.value.as_deref())
}

/// Returns the log directories of each broker, or why it has not reported them.
pub(super) fn disks(admin: &Admin, brokers: impl Iterator<Item = BrokerId>) -> Disks {
    // Only the listing of all brokers can fail the whole call.
    admin.describe(LogDirs::of(brokers)).wait().unwrap_or_default()
}

/// Returns the sentence for a metadata topic that was not read.
fn without_metadata(why: impl std::fmt::Display) -> String {
    format!("Remote bytes, last copies and some backlogs are unknown, because {METADATA_TOPIC} was not read: {why}")
}
