//! One run: members work while everything around them fails, and then finish in peace.

mod upheavals;

use super::checker::Checker;
use super::coordinator::{Coordinator, Write};
use super::leader::{Leader, Verdict};
use super::log::{Log, each};
use crate::Totals;
use ottla_host::{Monotonic, WallClock};
use ottla_metadata::settings::config::shares::{ShareSettings, SharesConfig};
use ottla_share::{AcknowledgeType, Context, Departure, Effect, Event, FetchLimits, Holder, RecordLimit};
use ottla_sim::{Random, Sim};
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

const MEMBERS: usize = 4;
const ROUGH_TURNS: usize = 400;
/// Turns in which all must be done once nothing goes wrong any more.
const CALM_TURNS_MAX: usize = 20_000;

/// What is on its way for the leader of an epoch.
enum Message {
    Write(Write),
    /// A write that the leader has given up.
    LateWrite(Write),
    Letters(Range<Offset>),
    Event(Event<'static>),
}

#[derive(Clone)]
struct Member {
    holder: Holder,
    /// The epoch of the leader with which it has a session.
    leader: i32,
    /// What it believes to hold, sorted.
    records: Vec<Offset>,
}

struct Story<'a> {
    sim: Sim,
    random: Random,
    settings: &'a ShareSettings,
    now: Monotonic,
    wall: WallClock,
    log: Log,
    coordinator: Coordinator,
    /// By epoch. All but the last are deposed and do not know it.
    leaders: BTreeMap<i32, Leader>,
    members: Vec<Member>,
    /// By time of arrival and number.
    messages: BTreeMap<(Monotonic, u32), (i32, Message)>,
    /// Numbers messages, holders and epochs.
    numbers: u32,
    checker: Checker,
    is_calm: bool,
    failures: u64,
}

/// Runs a seed to its end; panics on the first thing that does not hold.
pub(crate) async fn run(sim: Sim) -> Totals {
    let mut random = sim.random("story");
    let settings = &settings(&sim, &mut random);
    let mut story = Story {
        sim,
        random,
        settings,
        now: Monotonic(0),
        wall: WallClock(1_000_000),
        log: Log::default(),
        coordinator: Coordinator::new(),
        leaders: BTreeMap::new(),
        members: vec![Member { holder: Holder(0), leader: -1, records: Vec::new() }; MEMBERS],
        messages: BTreeMap::new(),
        numbers: 0,
        checker: Checker::default(),
        is_calm: false,
        failures: 0,
    };
    story.elect();
    for _ in 0..ROUGH_TURNS {
        story.disturb();
        story.upheave();
        story.turn();
    }
    story.finish()
}

fn settings(sim: &Sim, random: &mut Random) -> ShareSettings {
    let mut has = |what: &'static str| random.coin().then_some(what).inspect(|what| sim.meet(what)).is_some();
    ShareSettings {
        orders_by_key: has("order by key"),
        retry_backoff: Duration::from_millis(if has("back-off") { 40 } else { 0 }),
        retry_backoff_max: Duration::from_millis(150),
        delay: has("delay").then_some(Duration::from_millis(100)),
        dead_letter_topic: has("dead letters").then(|| "dlq.jobs".into()),
        lock_duration: Duration::from_millis(400),
        delivery_limit: 2 + random.below(4) as i16,
        locks_max: 5 + random.index(30),
        ..SharesConfig::default().defaults
    }
}

impl<'a> Story<'a> {
    fn context(&self) -> Context<'a> {
        Context { now: self.now, wall: self.wall, settings: self.settings }
    }

    fn number(&mut self) -> u32 {
        self.numbers += 1;
        self.numbers
    }

    /// Returns whether a fault happens now, and counts it.
    fn meets(&mut self, what: &'static str, per_million: u32) -> bool {
        let happens = !self.is_calm && self.random.chance(per_million);
        if happens {
            self.sim.meet(what);
            self.sim.tell(|| what.to_owned());
        }
        happens
    }

    fn elect(&mut self) {
        let epoch = self.number() as i32;
        let fresh_start = if self.random.coin() { self.log.start } else { self.log.end };
        self.log.begin_epoch(epoch);
        let leader = self.load(epoch, fresh_start);
        self.leaders.insert(epoch, leader);
        self.perform(epoch);
    }

    fn disturb(&mut self) {
        if self.random.chance(150_000) {
            self.log.append(&mut self.random, self.wall.0);
        }
        if self.meets("killed leader", 8_000) {
            self.leaders.clear();
            self.elect();
        }
        if self.meets("deposed leader", 8_000) {
            self.elect();
        }
        if self.meets("moved coordinator", 10_000) {
            self.coordinator.move_away();
        }
        if self.meets("pruned state topic", 5_000) {
            self.coordinator.prune();
        }
        if self.meets("clock jump", 10_000) {
            self.wall.0 += self.random.below(2_000) as i64 - 1_000;
        }
        if self.meets("compaction", 15_000) {
            self.log.compact(&mut self.random);
        }
        if self.meets("moved log start", 4_000) {
            self.log.trim(&mut self.random);
        }
    }

    /// Lets some time pass, and one member act.
    fn turn(&mut self) {
        let millis = if self.meets("stalled members", 5_000) { 500 } else { self.random.below(20) };
        (self.now, self.wall) = (self.now + Duration::from_millis(millis), WallClock(self.wall.0 + millis as i64));
        for epoch in self.leaders.keys().copied().collect::<Vec<_>>() {
            if self.leaders[&epoch].timer.is_some_and(|timer| timer <= self.now) {
                self.leaders.get_mut(&epoch).unwrap().timer = None;
                self.step(epoch, Event::Tick);
            }
        }
        while let Some(entry) = self.messages.first_entry().filter(|entry| entry.key().0 <= self.now) {
            let (epoch, message) = entry.remove();
            self.receive(epoch, message);
        }
        let index = self.random.index(MEMBERS);
        let member = self.members[index].clone();
        self.members[index] = self.act(member);
    }

    fn act(&mut self, mut member: Member) -> Member {
        let (epoch, newest) = (member.leader, *self.leaders.keys().last().unwrap());
        if !self.leaders.contains_key(&epoch) || (epoch != newest && self.random.chance(200_000)) {
            // It still tries to acknowledge what it has from the former leader.
            return Member { holder: Holder(self.number()), leader: newest, ..member };
        }
        for (what, departure) in [("killed member", Departure::Lost), ("closed session", Departure::Closed)] {
            if self.meets(what, 15_000) {
                self.leave(&member, departure);
                return Member { holder: Holder(self.number()), leader: newest, records: Vec::new() };
            }
        }
        if member.records.is_empty() || self.random.chance(200_000) {
            self.fetch(&mut member);
        } else {
            let records = member.records.extract_if(.., |_| self.random.chance(700_000)).collect::<Vec<_>>();
            let verdicts = records.into_iter().map(|offset| (offset, self.verdict(offset))).collect();
            self.acknowledge(&member, verdicts);
        }
        member
    }

    fn fetch(&mut self, member: &mut Member) {
        let mode = if self.random.coin() { RecordLimit::Exact } else { RecordLimit::WholeBatches { range_records: 4 } };
        let limits =
            FetchLimits { records: 1 + self.random.below(8), mode, bytes: self.random.index(600), at_least_one: true };
        let (cx, leader) = (self.context(), self.leaders.get_mut(&member.leader).unwrap());
        let records = leader.fetch(&cx, member.holder, limits, &mut self.log);
        self.sim.tell(|| format!("{:?} gets {records:?} in epoch {}", member.holder, member.leader));
        let stored = self.coordinator.peek();
        for delivery in &records {
            self.checker.delivered(&cx, member.leader, *delivery, (&self.log, &stored));
        }
        if !self.meets("lost records", 30_000) {
            member.records.extend(records.iter().map(|(offset, _)| offset));
            member.records.sort();
            member.records.dedup();
        }
        self.perform(member.leader);
    }

    fn verdict(&mut self, offset: Offset) -> AcknowledgeType {
        match self.random.below(20) {
            _ if !self.log.records.contains_key(&offset) => AcknowledgeType::Gap,
            0..4 => AcknowledgeType::Release,
            4 => AcknowledgeType::Reject,
            5 => AcknowledgeType::Renew,
            _ => AcknowledgeType::Accept,
        }
    }

    fn acknowledge(&mut self, member: &Member, verdicts: Vec<Verdict>) {
        self.sim.tell(|| format!("{:?} says {verdicts:?} in epoch {}", member.holder, member.leader));
        let (cx, leader) = (self.context(), self.leaders.get_mut(&member.leader).unwrap());
        leader.acknowledge(&cx, member.holder, verdicts, (&self.log, &mut self.checker));
        self.perform(member.leader);
    }

    /// Ends a session, and then tries whether one of its locks is still there.
    fn leave(&mut self, member: &Member, departure: Departure) {
        let cx = self.context();
        self.leaders.get_mut(&member.leader).unwrap().leave(&cx, member.holder, departure);
        self.perform(member.leader);
        self.acknowledge(
            member,
            member.records.iter().take(1).map(|offset| (*offset, AcknowledgeType::Renew)).collect(),
        );
    }

    fn step(&mut self, epoch: i32, event: Event<'_>) {
        let cx = self.context();
        let Some(leader) = self.leaders.get_mut(&epoch) else { return };
        leader.machine.step(&cx, event, &mut leader.effects);
        self.perform(epoch);
    }

    fn perform(&mut self, epoch: i32) {
        for effect in std::mem::take(&mut self.leaders.get_mut(&epoch).unwrap().effects) {
            self.sim.tell(|| format!("epoch {epoch}: {effect:?}"));
            let leader = self.leaders.get_mut(&epoch).unwrap();
            match effect {
                Effect::Reply(ticket, result) => {
                    self.failures += u64::from(result.is_err());
                    leader.replied(self.now, (ticket, result), &mut self.checker);
                }
                Effect::SetTimer(time) => leader.timer = Some(time),
                Effect::WakeFetch => {}
                Effect::WriteState(update) => {
                    let write = Write { state_epoch: leader.state_epoch, update };
                    self.send(epoch, Message::Write(write), 30);
                }
                Effect::WriteDeadLetters(letters) => self.send(epoch, Message::Letters(letters.offsets), 300),
            }
        }
    }

    fn send(&mut self, epoch: i32, message: Message, millis_max: u64) {
        let key = (self.now + Duration::from_millis(self.random.below(millis_max)), self.number());
        self.messages.insert(key, (epoch, message));
    }

    fn receive(&mut self, epoch: i32, message: Message) {
        match message {
            Message::Write(update) if self.meets("late write", 30_000) => {
                self.send(epoch, Message::Event(Event::WriteFailed), 100);
                self.send(epoch, Message::LateWrite(update), 2_000);
            }
            Message::Write(_) if self.meets("lost write", 30_000) => {
                self.send(epoch, Message::Event(Event::WriteFailed), 600)
            }
            Message::Write(update) if self.store(epoch, &update) => {
                let event = if self.meets("lost response", 30_000) { Event::WriteFailed } else { Event::StateWritten };
                self.send(epoch, Message::Event(event), 30);
            }
            Message::Write(_) => {
                self.sim.meet("fenced leader");
                self.leaders.remove(&epoch);
            }
            Message::LateWrite(update) => drop(self.store(epoch, &update)),
            Message::Letters(offsets) if self.leaders.contains_key(&epoch) => {
                self.checker.letters.extend(each(&offsets));
                self.send(epoch, Message::Event(Event::DeadLettersWritten(offsets)), 30);
            }
            Message::Letters(_) => {}
            Message::Event(event) => self.step(epoch, event),
        }
    }

    /// Returns false if the leader is fenced.
    fn store(&mut self, epoch: i32, write: &Write) -> bool {
        let had_ranges = !self.coordinator.peek().batches.is_empty();
        let is_stored = self.coordinator.write(epoch, write).is_ok();
        assert!(!had_ranges || !self.coordinator.peek().batches.is_empty(), "a write leaves a start without ranges");
        if is_stored {
            self.checker.start.get_or_insert(write.update.start);
        }
        is_stored
    }

    /// Works without faults until the leader has nothing left. A successor must then find nothing either.
    fn finish(mut self) -> Totals {
        self.is_calm = true;
        self.leaders = self.leaders.pop_last().into_iter().collect();
        self.work_off();
        if self.settings.orders_by_key {
            self.check_hot_key();
            self.work_off();
        }
        self.elect();
        assert!(self.is_finished(), "the stored state has unfinished records");
        self.checker.check_end(&self.log, self.settings.dead_letter_topic.is_some());
        Totals { acknowledgements: self.checker.confirmations(), failures: self.failures }
    }

    fn work_off(&mut self) {
        let mut turns = 0;
        while !self.is_finished() {
            turns += 1;
            assert!(turns < CALM_TURNS_MAX, "the share partition is stuck");
            self.turn();
        }
    }

    fn is_finished(&self) -> bool {
        let machine = &self.leaders.values().last().unwrap().machine;
        machine.is_idle() && machine.progress().window.start >= self.log.end
    }
}
