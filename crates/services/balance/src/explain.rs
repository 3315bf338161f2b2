//! Why a partition is as it is, in one sentence, and what to do about it.

mod choices;
mod topic;

pub(crate) use choices::Holding;
pub(crate) use topic::Overview;

use crate::facts::{Facts, Partition, State};
use crate::words::{bytes, counted, factor_command, ids, seconds};
use choices::Choices;
use ottla_client::TopicPartition;
use ottla_wire::ids::BrokerId;
use std::fmt;

/// What the rules of health have found. An explanation adds the details of replicas, and calls nothing healthy against them.
#[derive(Clone, Default, Debug)]
pub struct Verdict {
    /// Whether a finding affects the topic or the partition.
    pub has_findings: bool,
    /// The replicas that lie on a full disk.
    pub full: Vec<(TopicPartition, BrokerId)>,
}

/// The state of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Explanation {
    /// What holds, and why.
    pub(crate) sentence: String,
    /// For a partition without a leader: what each replica holds, and what is lost if it is elected.
    pub(crate) replicas: Vec<String>,
    /// What the operator should do; None if only the findings say so.
    pub(crate) advice: Option<String>,
}

/// What a running broker shows of its replica.
#[derive(Clone, Default, Debug)]
pub(crate) struct Replica {
    /// Whether the broker has left the cluster before it has shown its log directories.
    pub(crate) is_unknown: bool,
    /// Its size; None if no working log directory has it.
    pub(crate) bytes: Option<u64>,
    /// Bytes a second by which it grows.
    pub(crate) growth: u64,
    /// Whether its disk refuses records.
    pub(crate) is_full: bool,
    /// A log directory of the broker that is offline.
    pub(crate) failed_dir: Option<String>,
    /// The lower of the throttles of this replica and of the leader, in bytes a second.
    pub(crate) throttle: Option<u64>,
}

/// What is known of one partition.
pub(crate) struct Sight<'a> {
    pub(crate) facts: &'a Facts,
    pub(crate) partition: &'a Partition,
    pub(crate) min_isr: usize,
    pub(crate) has_findings: bool,
    /// Whether the disk of the preferred leader refuses records.
    pub(crate) is_preferred_full: bool,
    pub(crate) replicas: Vec<(BrokerId, Replica)>,
    /// Without a leader: the brokers outside of the ISR that could lead without loss, the most promising first.
    pub(crate) eligible: Vec<BrokerId>,
    /// Without a leader: all replicas, in the order of the assignment.
    pub(crate) holdings: Vec<(BrokerId, Holding)>,
}

/// A clause about one replica, and what to do.
type Cause = (String, Option<String>);

impl Sight<'_> {
    pub(crate) fn explain(&self) -> Explanation {
        let Partition { place, replicas, isr, leader, .. } = self.partition;
        let mut behind: Vec<BrokerId> = replicas.clone();
        behind.retain(|id| leader.is_none() || !isr.contains(id));
        // Without a leader, the replicas that were in sync last matter most.
        behind.sort_by_key(|id| isr.iter().chain(&self.eligible).position(|other| other == id).unwrap_or(usize::MAX));
        let (clauses, advice): (Vec<_>, Vec<_>) = behind.iter().map(|id| self.cause(*id)).unzip();
        let because = if clauses.is_empty() { String::new() } else { format!(": {}", clauses.join("; ")) };
        let advice = advice.into_iter().flatten().next().or_else(|| self.general_advice());
        let advice = advice.or_else(|| (!self.has_findings).then(|| "There is nothing to do.".to_owned()));
        let sentence = format!("{place} {}{because}.", self.state());
        Explanation { sentence, replicas: Choices(&self.holdings).lines(), advice }
    }

    fn state(&self) -> String {
        let Partition { replicas, isr, leader, moving, .. } = self.partition;
        let Some(leader) = leader else { return "has no leader, so it can be neither read nor written".to_owned() };
        let in_sync = format!("{} of {} in sync", isr.len(), counted(replicas.len(), "replica"));
        if isr.len() < self.min_isr.min(moving.as_ref().map_or(replicas, |moving| &moving.replicas).len()) {
            format!("refuses producers with acks=all, with {in_sync} and min.insync.replicas={}", self.min_isr)
        } else if moving.is_some() {
            format!("is moving to brokers {}", ids(replicas))
        } else if isr.len() < replicas.len() {
            format!("is under-replicated, with {in_sync}")
        } else if let Some(preferred) = replicas.first().filter(|first| *first != leader) {
            format!("has {in_sync}, but broker {leader} leads in place of the preferred broker {preferred}")
        } else if self.has_findings {
            format!("is led by broker {leader}, with {in_sync}")
        } else {
            format!("is healthy: broker {leader} leads, with {in_sync}")
        }
    }

    fn general_advice(&self) -> Option<String> {
        let Partition { replicas, leader, .. } = self.partition;
        if leader.is_none() {
            return self.unclean_advice();
        }
        let is_displaced = self.partition.is_whole() && leader.as_ref() != replicas.first();
        if is_displaced && self.is_preferred_full {
            return Some("The disk of the preferred broker is full. Free some space before it leads again.".to_owned());
        }
        is_displaced.then(|| format!("Run {}, or wait for the controller to do it.", self.election("preferred")))
    }

    fn election(&self, kind: &str) -> String {
        let place = &self.partition.place;
        format!(
            "`ottla leader-election --election-type {kind} --topic {} --partition {}`",
            place.topic, place.partition
        )
    }

    fn unclean_advice(&self) -> Option<String> {
        Choices(&self.holdings).advice(&self.election("unclean"))
    }

    /// Returns what to do if a broker does not come back.
    fn without(&self, id: BrokerId) -> String {
        let Partition { place, replicas, leader, .. } = self.partition;
        if leader.is_none() {
            return match self.unclean_advice() {
                Some(advice) => format!("If its data is gone for good, only an unclean election helps. {advice}"),
                None if replicas.len() == 1 => {
                    "If its data is gone for good, replace its machine; the partition then begins empty.".to_owned()
                }
                None => "If its data is gone for good, start the other replicas and run this command again.".to_owned(),
            };
        }
        let open = || self.facts.brokers.iter().filter(|broker| broker.state == State::Open);
        if open().any(|broker| !replicas.contains(&broker.id)) {
            return format!("If it is gone for good, replace its machine or run `ottla drain {id}`.");
        }
        let replace = "If it is gone for good, replace its machine, because no other broker can take its replica";
        match open().count() {
            0 => format!("{replace}."),
            factor => format!("{replace}. To go on with fewer replicas, run {}.", factor_command(&place.topic, factor)),
        }
    }

    fn cause(&self, id: BrokerId) -> Cause {
        let has_leader = self.partition.leader.is_some();
        let absent =
            |how: &str| (format!("broker {id} is {how}"), Some(format!("Start broker {id}. {}", self.without(id))));
        match self.facts.state(id) {
            State::Fenced => return absent("fenced (stopped, or cut off from the controllers)"),
            State::Unregistered => return absent("not in the cluster"),
            State::Open | State::Cordoned => {}
        }
        let replica = self.replica(id);
        if let (None, Some(path)) = (replica.bytes, &replica.failed_dir) {
            let advice = format!("Repair or replace that disk, then restart broker {id}.");
            (format!("the log directory {path} of broker {id} is offline"), Some(advice))
        } else if replica.is_full {
            (format!("the disk of broker {id} is full"), Some(format!("Free some space on broker {id}.")))
        } else if has_leader {
            self.lag(id, &replica)
        } else {
            (format!("broker {id} runs, but may lack acknowledged records"), None)
        }
    }

    fn lag(&self, id: BrokerId, replica: &Replica) -> Cause {
        let leader = self.partition.leader.map(|leader| self.replica(leader)).unwrap_or_default();
        let Some(whole) = leader.bytes.filter(|_| !replica.is_unknown) else {
            let advice = "It or the leader has not shown its log. Run this command again.".to_owned();
            return (format!("it is unknown how far broker {id} is behind"), Some(advice));
        };
        let lag = whole.saturating_sub(replica.bytes.unwrap_or(0));
        let behind = format!("broker {id} is {} behind", bytes(lag));
        let within = |speed: u64| format!("catches up in about {}", seconds(lag / (speed - leader.growth)));
        match replica.throttle {
            _ if lag == 0 => {
                let advice = format!("If it is not in sync in a minute, read the log of broker {id}.");
                (format!("broker {id} has as many bytes as the leader and should be in sync soon"), Some(advice))
            }
            // A throttled replica copies in bursts, so the throttle predicts better than the sample.
            Some(rate) if rate > leader.growth => {
                (format!("{behind}, is throttled to {}/s, and {}", bytes(rate), within(rate)), None)
            }
            Some(rate) => {
                let written = bytes(leader.growth);
                let clause =
                    format!("{behind} and is throttled to {}/s, while producers write {written}/s", bytes(rate));
                let names = "leader.replication.throttled.rate and follower.replication.throttled.rate";
                (clause, Some(format!("Raise {names} with `ottla configs`.")))
            }
            None if replica.growth > leader.growth => (format!("{behind} and {}", within(replica.growth)), None),
            None => {
                let advice =
                    format!("Read the log of broker {id}, and check its disk and its connection to the leader.");
                (format!("{behind} and is not catching up"), Some(advice))
            }
        }
    }

    fn replica(&self, id: BrokerId) -> Replica {
        self.replicas.iter().find(|(other, _)| *other == id).map(|(_, replica)| replica.clone()).unwrap_or_default()
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.sentence)?;
        self.replicas.iter().try_for_each(|line| write!(f, "\n  {line}"))?;
        self.advice.iter().try_for_each(|advice| write!(f, "\n{advice}"))
    }
}

#[cfg(test)]
mod tests;
