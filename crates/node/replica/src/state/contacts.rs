//! Which in-sync followers of a broker are cut off from it: they reach the controller, but send no fetch.
//!
//! Silence alone proves nothing. If the followers are dead, the leader may have the only copy of acknowledged records,
//! and must keep its partitions. So a follower counts as cut off only after the controller has heard from it for a while,
//! during which this broker has not.
//!
//! ```text
//! last fetch ── silence ──► the controller is asked ── confirmation ──► cut off
//! ```
//!
//! A restarted follower also reaches the controller, while its former process is still in the ISR. It gives itself away by
//! a gap in its contact with the controller, or by refusing connections. Then the verdict waits until the session of the
//! former process would have ended.

use crate::fetch::PartitionId;
use ottla_host::{CollectTree, Monotonic};
use ottla_wire::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long each step towards a verdict takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Patience {
    /// A follower that works sends a fetch more often than this.
    pub silence: Duration,
    /// For this long, a silent follower has to reach the controller.
    pub confirmation: Duration,
    /// After this silence, the controller has fenced a process that has ended.
    pub session: Duration,
    /// After this silence, a follower lags wherever it lacks a record (`replica.lag.time.max.ms`).
    pub lag: Duration,
}

/// What was found out about the silent followers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Signs {
    /// Brokers that the controller has just heard from.
    pub at_controller: BTreeSet<BrokerId>,
    /// Brokers that refuse connections, as one does while it starts.
    pub refusing: BTreeSet<BrokerId>,
}

#[derive(Clone, Copy, Debug)]
struct Contact {
    /// Number of partitions in which it is an in-sync follower; at least 1.
    partitions: usize,
    /// Time of its last fetch, or since which a fetch is expected.
    heard_at: Monotonic,
    /// Since then it has reached the controller at each look, without a fetch.
    cut_since: Option<Monotonic>,
    /// It may have restarted since `heard_at`.
    is_doubted: bool,
}

impl Contact {
    fn heard(partitions: usize, now: Monotonic) -> Contact {
        Contact { partitions, heard_at: now, cut_since: None, is_doubted: false }
    }
}

/// The in-sync followers of all partitions that a broker leads.
#[derive(Clone, Debug)]
pub struct Contacts {
    patience: Patience,
    /// No list is empty.
    led: BTreeMap<PartitionId, Vec<BrokerId>>,
    followers: BTreeMap<BrokerId, Contact>,
    /// Time of the last fetch of any broker, in sync or not.
    fetched_at: Option<Monotonic>,
}

impl Contacts {
    /// Returns the contacts of a broker that leads nothing.
    #[must_use]
    pub fn new(patience: Patience) -> Contacts {
        Contacts { patience, led: BTreeMap::new(), followers: BTreeMap::new(), fetched_at: None }
    }

    /// Sets the in-sync followers of a partition. There are none if this broker does not lead it.
    pub fn assigned(&mut self, now: Monotonic, partition: PartitionId, followers: Vec<BrokerId>) {
        for id in &followers {
            self.followers.entry(*id).or_insert(Contact::heard(0, now)).partitions += 1;
        }
        let former =
            if followers.is_empty() { self.led.remove(&partition) } else { self.led.insert(partition, followers) };
        for id in former.unwrap_or_default() {
            let contact = self.followers.get_mut(&id).expect("each follower of a partition has a contact");
            contact.partitions -= 1;
            if contact.partitions == 0 {
                self.followers.remove(&id);
            }
        }
    }

    /// Notes a fetch, whichever partitions it names. A fetch in a session names none while they are idle.
    pub fn fetched(&mut self, now: Monotonic, follower: BrokerId) {
        self.fetched_at = Some(now);
        if let Some(contact) = self.followers.get_mut(&follower) {
            *contact = Contact::heard(contact.partitions, now);
        }
    }

    /// Returns whether any broker fetches from this one.
    #[must_use]
    pub fn is_heard(&self, now: Monotonic) -> bool {
        self.fetched_at.is_some_and(|at| now.since(at) < self.patience.silence)
    }

    /// Returns whether an in-sync follower has stopped fetching.
    #[must_use]
    pub fn is_silent(&self, now: Monotonic, follower: BrokerId) -> bool {
        self.silent_for(now, self.patience.silence).any(|id| id == follower)
    }

    /// Returns each follower that has been silent for longer than it may lag, with the partitions in whose ISR it is.
    #[must_use]
    pub fn absent(&self, now: Monotonic) -> BTreeMap<BrokerId, Vec<PartitionId>> {
        let followed = |id| self.led.iter().filter(move |(_, followers)| followers.contains(&id)).map(|(led, _)| *led);
        let time = self.patience.lag.max(self.patience.silence);
        self.silent_for(now, time).map(|id| (id, followed(id).collect())).collect_tree()
    }

    fn silent_for(&self, now: Monotonic, time: Duration) -> impl Iterator<Item = BrokerId> {
        self.followers.iter().filter(move |(_, contact)| now.since(contact.heard_at) >= time).map(|(id, _)| *id)
    }

    /// Returns the followers of the partitions in which all followers are silent.
    #[must_use]
    pub fn suspects(&self, now: Monotonic) -> BTreeSet<BrokerId> {
        let silent: BTreeSet<BrokerId> = self.silent_for(now, self.patience.silence).collect_tree();
        if silent.is_empty() {
            return silent;
        }
        self.followed_only_by(&silent).flat_map(|partition| &self.led[&partition]).copied().collect_tree()
    }

    /// Takes in what was found out about `suspects`. Returns those that are cut off.
    pub fn judge(&mut self, now: Monotonic, suspects: &BTreeSet<BrokerId>, signs: &Signs) -> BTreeSet<BrokerId> {
        let mut cut_off = BTreeSet::new();
        for (id, contact) in self.followers.iter_mut().filter(|(id, _)| suspects.contains(id)) {
            let silence = now.since(contact.heard_at);
            if silence < self.patience.silence {
                continue;
            }
            let is_alive = signs.at_controller.contains(id);
            contact.is_doubted |= !is_alive || signs.refusing.contains(id);
            contact.cut_since = contact.cut_since.or(Some(now)).filter(|_| is_alive);
            let is_confirmed = contact.cut_since.is_some_and(|since| now.since(since) >= self.patience.confirmation);
            if is_confirmed && (!contact.is_doubted || silence >= self.patience.session) {
                cut_off.insert(*id);
            }
        }
        cut_off
    }

    /// Returns the partitions whose in-sync followers are all among `brokers`.
    pub fn followed_only_by(&self, brokers: &BTreeSet<BrokerId>) -> impl Iterator<Item = PartitionId> {
        let led = self.led.iter().filter(|(_, followers)| followers.iter().all(|id| brokers.contains(id)));
        led.map(|(partition, _)| *partition)
    }
}

#[cfg(test)]
mod tests;
