//! What the active controller decides from time to time without being asked: preferred leaders lead again, and
//! internal topics that one node made alone get the replicas they should have.

use std::collections::BTreeSet;
use std::time::Duration;

use ottla_host::{Chance, Monotonic};

use crate::controller::{
    Candidate, Command, ConfigChange, ConfigOperation, ElectionKind, LeaderPin, Placer, TopicReassignment, can_lead,
};
use crate::image::{ConfigResource, Image, Partition, Topic};
use crate::internal;
use crate::settings::BrokerConfig;

/// Most leaders elected by one command, so that other commands get their turn in between.
const ELECTIONS_MAX: usize = 1_000;
/// Time between two looks at the internal topics.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
const MIN_INSYNC: &str = "min.insync.replicas";

/// Something done again and again.
#[derive(Clone, Copy, Debug)]
struct Chore {
    interval: Duration,
    at: Monotonic,
}

impl Chore {
    fn new(interval: Duration, now: Monotonic) -> Chore {
        Chore { interval, at: now + interval }
    }

    fn is_due(&mut self, now: Monotonic) -> bool {
        let is_due = now >= self.at;
        if is_due {
            self.at = now + self.interval;
        }
        is_due
    }

    /// Returns the election of the next preferred leaders, if the chore is due. After a full command it stays due. So it
    /// selects only partitions whose election succeeds, or the chore would never end.
    fn elect_preferred(&mut self, now: Monotonic, image: &Image) -> Option<Command> {
        if !self.is_due(now) {
            return None;
        }
        let (mut chosen, mut left) = (Vec::new(), ELECTIONS_MAX);
        for topic in image.topics() {
            let pin = LeaderPin::of_topic(image, &topic.name);
            let indexes = topic
                .partitions
                .iter()
                .filter(|(_, partition)| preferred_is_ready(image, &pin, partition))
                .map(|(index, _)| index.0);
            let indexes: Vec<i32> = indexes.take(left).collect();
            left -= indexes.len();
            if !indexes.is_empty() {
                chosen.push((topic.name.to_string(), indexes));
            }
            if left == 0 {
                self.at = now;
                break;
            }
        }
        (!chosen.is_empty())
            .then_some(Command::ElectLeaders { kind: ElectionKind::Preferred, partitions: Some(chosen) })
    }
}

/// An internal topic and the replicas that it should have.
#[derive(Clone, Debug)]
struct Wanted {
    name: &'static str,
    factor: i16,
    min_insync: Option<i64>,
}

/// The chores of a controller while it is active.
#[derive(Clone, Debug)]
pub struct Duties {
    /// `leader.imbalance.check.interval.seconds`; None without `auto.leader.rebalance.enable`.
    balance: Option<Chore>,
    look: Chore,
    internal: Vec<Wanted>,
    /// Internal topics whose new replicas are on their way. Their minimum in sync was lowered when they were made.
    growing: BTreeSet<&'static str>,
}

impl Duties {
    /// The chores that a configuration asks for, of a controller that becomes active now.
    #[must_use]
    pub fn begin(config: &BrokerConfig, now: Monotonic) -> Duties {
        let number = |name| u64::try_from(config.number(name)).unwrap_or(1);
        let balances = config
            .given
            .get("auto.leader.rebalance.enable")
            .is_none_or(|text| !text.trim().eq_ignore_ascii_case("false"));
        let balance = Duration::from_secs(number("leader.imbalance.check.interval.seconds"));
        let wanted = internal::TABLE.iter().map(|topic| {
            let (factor, min_insync) = topic.replicas(config);
            Wanted { name: topic.name, factor, min_insync }
        });
        Duties {
            balance: balances.then(|| Chore::new(balance, now)),
            look: Chore::new(LOOK_INTERVAL, now),
            internal: wanted.collect(),
            growing: BTreeSet::new(),
        }
    }

    /// The same chores for a controller that becomes active now.
    #[must_use]
    pub fn anew(&self, now: Monotonic) -> Duties {
        let again = |chore: Chore| Chore::new(chore.interval, now);
        Duties {
            balance: self.balance.map(again),
            look: again(self.look),
            internal: self.internal.clone(),
            growing: BTreeSet::new(),
        }
    }

    /// When the next chore is due.
    #[must_use]
    pub fn next(&self) -> Monotonic {
        let balance = self.balance.map_or(self.look.at, |balance| balance.at);
        self.look.at.min(balance)
    }

    /// Returns a command that is due. Call this again once it is decided; `image` has all earlier decisions.
    pub fn due(&mut self, image: &Image, now: Monotonic, chance: &dyn Chance) -> Option<Command> {
        if let Some(balance) = &mut self.balance
            && let Some(command) = balance.elect_preferred(now, image)
        {
            return Some(command);
        }
        if !self.look.is_due(now) {
            return None;
        }
        self.internal.iter().find_map(|wanted| tend(image, wanted, &mut self.growing, chance))
    }
}

/// Whether another replica leads although the preferred one could.
fn preferred_is_ready(image: &Image, pin: &LeaderPin<'_>, partition: &Partition) -> bool {
    let is_eligible = |id| partition.isr.contains(id) && can_lead(image, partition, id);
    let preferred = pin.preferred(partition.replicas.as_slice().iter().copied(), partition.leader, is_eligible);
    preferred.is_some_and(|id| id != partition.leader)
}

/// What an internal topic needs next. One that a node made alone has one replica; it gets the wanted number once so many
/// brokers serve, and after that the minimum in sync that it should have had.
fn tend(image: &Image, wanted: &Wanted, growing: &mut BTreeSet<&'static str>, chance: &dyn Chance) -> Option<Command> {
    let topic = image.topic(wanted.name)?;
    let factor = usize::try_from(wanted.factor).unwrap_or(1);
    let is_moving = |partition: &Partition| !partition.adding().is_empty() || !partition.removing().is_empty();
    if topic.partitions.values().any(is_moving) {
        // The controller that began this may have been another.
        growing.insert(wanted.name);
        return None;
    }
    let is_single = |partition: &Partition| partition.replicas.as_slice().len() == 1;
    if factor > 1 && topic.partitions.values().any(is_single) {
        let partitions = more_replicas(image, topic, wanted.factor, chance)?;
        growing.insert(wanted.name);
        return Some(Command::ReassignPartitions { topics: vec![partitions], factor_may_change: true });
    }
    let min_insync = wanted.min_insync.filter(|_| growing.remove(wanted.name))?;
    let present = image.topic_configs(wanted.name)?.get(MIN_INSYNC)?.parse::<i64>().ok()?;
    (present < min_insync).then(|| {
        let operation = (MIN_INSYNC.to_owned(), ConfigOperation::Set, Some(min_insync.to_string()));
        let change =
            ConfigChange { resource: ConfigResource::topic(wanted.name), replaces: false, operations: vec![operation] };
        Command::AlterConfigs { changes: vec![change], validate_only: false }
    })
}

/// Brokers for the partitions that have one replica; None while too few serve. The present replica stays, and the first of
/// the new list leads later, so that leaderships spread.
fn more_replicas(image: &Image, topic: &Topic, factor: i16, chance: &dyn Chance) -> Option<TopicReassignment> {
    let serving = image.brokers().filter(|broker| broker.is_active() && !broker.is_cordoned());
    let candidates = serving.map(|broker| Candidate { id: broker.id, rack: broker.rack.clone(), fenced: false });
    let mut placer = Placer::over(candidates, chance);
    placer.check(factor).ok()?;
    let mut partitions = Vec::new();
    for (index, partition) in &topic.partitions {
        let [present] = partition.replicas.as_slice() else { continue };
        let mut brokers: Vec<i32> = placer.place(factor).iter().map(|id| id.0).collect();
        if !brokers.contains(&present.0) {
            brokers.pop();
            brokers.push(present.0);
        }
        partitions.push((index.0, Some(brokers)));
    }
    Some((topic.name.to_string(), partitions))
}

#[cfg(test)]
mod tests;
