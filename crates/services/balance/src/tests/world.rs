//! A cluster in memory that follows the controller's rules for reassignments, and checks each change that it is asked for.

use crate::{Cluster, Edit, Error, FOLLOWER_RATE, FOLLOWER_REPLICAS, LEADER_RATE, LEADER_REPLICAS, Moving, Owner};
use ottla_client::admin::{
    Broker, LogDir, PartitionDescription, Reassignment, ReplicaLogDescription, ReplicaSize, Setting, SettingSource,
    TopicDescription,
};
use ottla_client::{RequestError, TopicPartition};
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use ottla_wire::{ErrorCode, Uuid};
use std::cell::{RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Logs grow only during a pause of this length. At all other times, retention removes as much as is written.
pub(super) const SAMPLE: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(super) struct Node {
    pub(super) rack: Option<String>,
    pub(super) is_fenced: bool,
    pub(super) disk: u64,
    /// The size of a second disk `/spare`, which stays empty.
    pub(super) spare: Option<u64>,
}

#[derive(Clone)]
pub(super) struct Log {
    pub(super) replicas: Vec<BrokerId>,
    pub(super) isr: Vec<BrokerId>,
    pub(super) leader: Option<BrokerId>,
    pub(super) bytes: u64,
    pub(super) traffic: u64,
}

/// Something that happens to the world from outside.
pub(super) type Event = fn(&mut State);

#[derive(Clone, Default)]
pub(super) struct State {
    pub(super) nodes: BTreeMap<BrokerId, Node>,
    pub(super) logs: BTreeMap<TopicPartition, Log>,
    pub(super) settings: BTreeMap<Owner, BTreeMap<&'static str, String>>,
    /// Each with the bytes that are copied.
    pub(super) moving: BTreeMap<TopicPartition, (Reassignment, u64)>,
    /// A topic that the user may not describe.
    pub(super) hidden: &'static str,
    /// The replication factor that a reassignment must lead to; None for the present one.
    pub(super) factor: Option<usize>,
    pub(super) now: Duration,
    pub(super) requests: usize,
    /// From this request on, the process that sends them is dead.
    pub(super) killed_at: Option<usize>,
    /// From this request on, the user asks for the end.
    pub(super) stopped_at: Option<usize>,
    /// From this time on, the user asks for the end.
    pub(super) ends: Option<Duration>,
    /// Happens at the first pause during a move.
    pub(super) event: Option<Event>,
    /// Retention halves all logs during the next measurement of traffic.
    pub(super) is_retention_due: bool,
    /// Is fenced while it is first asked for its settings.
    pub(super) silent: Option<BrokerId>,
    /// Replicas that were copied whole.
    pub(super) copies: usize,
    pub(super) random: u64,
}

#[derive(Clone, Default)]
pub(super) struct World(pub(super) RefCell<State>);

impl State {
    /// Returns a number below the bound (xorshift).
    pub(super) fn below(&mut self, bound: u64) -> u64 {
        self.random = self.random.max(1);
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        self.random % bound
    }

    pub(super) fn set(&mut self, owner: Owner, name: &'static str, value: &str) {
        self.settings.entry(owner).or_default().insert(name, value.to_owned());
    }

    pub(super) fn fence(&mut self, id: BrokerId) {
        self.nodes.get_mut(&id).unwrap().is_fenced = true;
        for log in self.logs.values_mut() {
            log.isr.retain(|other| *other != id);
            log.leader = log.leader.filter(|leader| *leader != id).or(log.isr.first().copied());
        }
    }

    fn value(&self, owner: &Owner, name: &str) -> Option<&str> {
        self.settings.get(owner)?.get(name).map(String::as_str)
    }

    /// Returns the rate that holds for a replica. Every move must have one.
    fn throttle(&self, place: &TopicPartition, id: BrokerId, [list, rate]: [&str; 2]) -> u64 {
        let entries = self.value(&Owner::Topic(place.topic.clone()), list).unwrap_or_default();
        let names_it =
            |(partition, broker): (&str, &str)| (partition.parse(), broker.parse()) == (Ok(place.partition), Ok(id.0));
        let is_listed = entries == "*" || entries.split(',').filter_map(|it| it.split_once(':')).any(names_it);
        assert!(is_listed, "{place} moves, but {list} is {entries:?}");
        self.value(&Owner::Broker(id), rate).unwrap_or_else(|| panic!("broker {id} has no {rate}")).parse().unwrap()
    }

    fn racks(&self, replicas: &[BrokerId]) -> usize {
        let rack = |id: &BrokerId| self.nodes.get(id).and_then(|node| node.rack.clone()).unwrap_or(id.to_string());
        replicas.iter().map(rack).collect::<BTreeSet<_>>().len()
    }

    fn begin(&mut self, place: &TopicPartition, target: &[BrokerId]) -> Result<(), ErrorCode> {
        let is_barred = |id: &BrokerId| {
            !self.nodes.contains_key(id) || self.value(&Owner::Broker(*id), "cordoned.log.dirs") == Some("*")
        };
        if target.iter().any(is_barred) {
            return Err(ErrorCode::INVALID_REPLICA_ASSIGNMENT);
        }
        assert!(!self.moving.contains_key(place), "{place} is reassigned while it moves");
        let before = self.logs[place].replicas.clone();
        assert_eq!(
            target.iter().collect::<BTreeSet<_>>().len(),
            self.factor.unwrap_or(before.len()),
            "{place} changes its replication factor"
        );
        assert!(
            self.racks(target) >= self.racks(&before).min(target.len()),
            "{place} loses a rack: {before:?} to {target:?}"
        );
        let without =
            |all: &[BrokerId], others: &[BrokerId]| all.iter().copied().filter(|id| !others.contains(id)).collect();
        let (adding, removing): (Vec<_>, Vec<_>) = (without(target, &before), without(&before, target));
        let replicas = [target, &removing].concat();
        self.logs.get_mut(place).unwrap().replicas.clone_from(&replicas);
        if !adding.is_empty() {
            self.moving.insert(place.clone(), (Reassignment { replicas, adding, removing }, 0));
        } else if !removing.is_empty() {
            self.end(place, &[], &removing);
        }
        Ok(())
    }

    /// Ends a move. Whether it is completed or cancelled, the partition must not have fewer replicas in sync than before.
    fn end(&mut self, place: &TopicPartition, joining: &[BrokerId], leaving: &[BrokerId]) {
        self.moving.remove(place);
        let log = self.logs.get_mut(place).unwrap();
        let in_sync = log.isr.len();
        log.replicas.retain(|id| !leaving.contains(id));
        log.isr.retain(|id| !leaving.contains(id));
        log.isr.extend(joining);
        assert!(log.isr.len() >= in_sync.min(log.replicas.len()), "{place} has lost a replica in sync");
        log.leader = log.leader.filter(|id| log.isr.contains(id)).or(log.isr.first().copied());
        self.copies += joining.len();
    }

    /// Copies for a while. The moves to one broker share its rate.
    fn copy(&mut self, time: Duration) {
        let moving = self.moving.clone();
        for (place, (Reassignment { adding, removing, .. }, copied)) in &moving {
            let log = &self.logs[place];
            let Some(leader) = log.leader.filter(|_| adding.iter().all(|id| !self.nodes[id].is_fenced)) else {
                continue;
            };
            let sharing = moving.values().filter(|(other, _)| other.adding.contains(&adding[0])).count() as u64;
            let sent = self.throttle(place, leader, [LEADER_REPLICAS, LEADER_RATE]);
            let received =
                adding.iter().map(|id| self.throttle(place, *id, [FOLLOWER_REPLICAS, FOLLOWER_RATE]) / sharing);
            let copied = copied + (received.fold(sent, u64::min) as f64 * time.as_secs_f64()) as u64;
            self.moving.get_mut(place).unwrap().1 = copied;
            if copied >= log.bytes {
                self.end(place, adding, removing);
            }
        }
    }
}

impl World {
    fn request(&self) -> Result<RefMut<'_, State>, RequestError> {
        let mut state = self.0.borrow_mut();
        state.requests += 1;
        if state.killed_at.is_some_and(|at| state.requests >= at) { Err(RequestError::Closed) } else { Ok(state) }
    }
}

impl Cluster for World {
    fn brokers(&self) -> Result<Vec<Broker>, RequestError> {
        let broker = |(id, node): (&BrokerId, &Node)| Broker {
            id: *id,
            host: String::new(),
            port: 0,
            rack: node.rack.clone(),
            is_fenced: node.is_fenced,
        };
        Ok(self.request()?.nodes.iter().map(broker).collect())
    }

    fn topics(&self) -> Result<Vec<TopicDescription>, RequestError> {
        let mut topics: Vec<TopicDescription> = Vec::new();
        let state = self.request()?;
        for (place, log) in state.logs.iter().filter(|(place, _)| place.topic != state.hidden) {
            if place.partition == 0 {
                let name = place.topic.clone();
                topics.push(TopicDescription { name, id: Uuid::ZERO, is_internal: false, partitions: Vec::new() });
            }
            topics.last_mut().unwrap().partitions.push(PartitionDescription {
                partition: place.partition,
                leader: log.leader,
                leader_epoch: LeaderEpoch(0),
                replicas: log.replicas.clone(),
                isr: log.isr.clone(),
                offline: Vec::new(),
                eligible: None,
                last_eligible: None,
            });
        }
        Ok(topics)
    }

    fn shows_all_topics(&self) -> Result<bool, RequestError> {
        Ok(self.request()?.hidden.is_empty())
    }

    fn eligible(&self, _: &TopicPartition) -> Result<Vec<BrokerId>, RequestError> {
        self.request().map(|_| Vec::new())
    }

    fn replica_log(&self, _: &TopicPartition, _: BrokerId) -> Result<ReplicaLogDescription, RequestError> {
        self.request().map(|_| ReplicaLogDescription { start: 0, end: 0, epochs: Ok(Vec::new()) })
    }

    fn moving(&self) -> Result<Moving, RequestError> {
        Ok(self.request()?.moving.iter().map(|(place, (moving, _))| (place.clone(), moving.clone())).collect())
    }

    fn log_dirs(&self, broker: BrokerId) -> Result<Vec<LogDir>, RequestError> {
        let state = self.request()?;
        let mut replicas = Vec::new();
        for (place, log) in state.logs.iter().filter(|(_, log)| log.isr.contains(&broker)) {
            replicas.push(ReplicaSize {
                place: place.clone(),
                bytes: log.bytes as i64,
                offset_lag: 0,
                is_future: false,
            });
        }
        let total = state.nodes[&broker].disk as i64;
        let usable_bytes = Some(total - replicas.iter().map(|replica| replica.bytes).sum::<i64>());
        let data = LogDir { path: "/data".to_owned(), error: None, total_bytes: Some(total), usable_bytes, replicas };
        let spare = state.nodes[&broker].spare.map(|bytes| Some(bytes as i64)).map(|bytes| LogDir {
            path: "/spare".to_owned(),
            error: None,
            total_bytes: bytes,
            usable_bytes: bytes,
            replicas: Vec::new(),
        });
        Ok([data].into_iter().chain(spare).collect())
    }

    fn settings(&self, owners: &[Owner]) -> Result<Vec<Vec<Setting>>, RequestError> {
        let mut state = self.request()?;
        if let Some(id) = state.silent.take_if(|id| owners.contains(&Owner::Broker(*id))) {
            state.fence(id);
        }
        let of = |owner: &Owner| {
            let source = if matches!(owner, Owner::Topic(_)) { SettingSource::Topic } else { SettingSource::Broker };
            let setting = |(name, value): (&&str, &String)| Setting {
                name: (*name).to_owned(),
                value: Some(value.clone()),
                source,
                is_read_only: false,
                is_sensitive: false,
                synonyms: vec![((*name).to_owned(), Some(value.clone()), source)],
            };
            state.settings.get(owner).into_iter().flatten().map(setting).collect()
        };
        Ok(owners.iter().map(of).collect())
    }

    fn edit(&self, owner: &Owner, edits: &[Edit]) -> Result<(), RequestError> {
        let mut state = self.request()?;
        if matches!(owner, Owner::Broker(id) if state.nodes[id].is_fenced) {
            return Ok(());
        }
        let settings = state.settings.entry(owner.clone()).or_default();
        for edit in edits {
            match edit {
                Edit::Set(name, value) => drop(settings.insert(name, value.clone())),
                Edit::Unset(name) => drop(settings.remove(name)),
                Edit::Append(name, values) | Edit::Subtract(name, values) => {
                    let before = settings.get(name).cloned().unwrap_or_default();
                    assert_ne!(before, "*", "a star allows no other entries");
                    let is_kept = |item: &&str| !item.is_empty() && !values.split(',').any(|other| other == *item);
                    let mut items: Vec<&str> = before.split(',').filter(is_kept).collect();
                    items.extend(values.split(',').filter(|_| matches!(edit, Edit::Append(..))));
                    settings.insert(name, items.join(","));
                }
            }
        }
        state.settings.retain(|_, settings| !settings.is_empty());
        Ok(())
    }

    fn reassign(
        &self,
        targets: &[(&TopicPartition, &[BrokerId])],
    ) -> Result<Vec<(TopicPartition, RequestError)>, RequestError> {
        let (mut state, mut refused) = (self.request()?, Vec::new());
        for (place, target) in targets {
            if target.is_empty() {
                let adding = state.moving[*place].0.adding.clone();
                state.end(place, &[], &adding);
            } else if let Err(code) = state.begin(place, target) {
                refused.push((
                    (*place).clone(),
                    RequestError::Refused { subject: place.to_string(), code, message: None },
                ));
            }
        }
        Ok(refused)
    }

    fn elect(&self, places: &[TopicPartition]) -> Result<(), RequestError> {
        let mut state = self.request()?;
        for place in places {
            let log = state.logs.get_mut(place).unwrap();
            log.leader = Some(log.replicas[0]).filter(|id| log.isr.contains(id)).or(log.leader);
        }
        Ok(())
    }

    fn pause(&self, time: Duration) -> Result<(), Error> {
        let mut state = self.0.borrow_mut();
        if state.stopped_at.is_some_and(|at| state.requests >= at) || state.ends.is_some_and(|at| state.now >= at) {
            return Err(Error::Stopped);
        }
        assert!(state.now < Duration::from_secs(1_000_000), "the command does not end");
        if !state.moving.is_empty()
            && let Some(event) = state.event.take()
        {
            event(&mut state);
        }
        state.now += time;
        state.copy(time);
        if time == SAMPLE {
            // Each measurement of traffic is off by up to 10 %.
            let noise: Vec<u64> = (0..state.logs.len()).map(|_| 90 + state.below(21)).collect();
            for (log, percent) in state.logs.values_mut().zip(noise) {
                log.bytes += log.traffic * SAMPLE.as_secs() * percent / 100;
            }
            if std::mem::take(&mut state.is_retention_due) {
                state.logs.values_mut().for_each(|log| log.bytes /= 2);
            }
        }
        Ok(())
    }
}
