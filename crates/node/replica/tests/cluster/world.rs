//! What happens, in random order, and what has to hold whatever happens.

mod power;

use super::broker::{Answer, Broker, Source, Work, Write};
use super::log::{Entry, Log};
use super::quorum::{Quorum, eligible, partition};
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_metadata::image::{NO_LEADER, Partition};
use ottla_replica::fetch::common_end;
use ottla_replica::fetch::{Effect as FetchEffect, Event as FetchEvent, Found, PartitionId, Request, SessionError};
use ottla_replica::state::{Assignment, Effect, Ends, Event, FollowerFetch, IsrOutcome, Proposal, Replica, Role};
use ottla_sim::{Met, Random};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const STEPS: usize = 1_200;
/// Rounds without faults within which everything has to be in order again.
const ROUNDS_TO_RECOVER: usize = 300;
/// `replica.lag.time.max.ms`.
const LAG_MAX: Duration = Duration::from_secs(1);
const ID: PartitionId = PartitionId { topic: Uuid::ZERO, index: PartitionIndex(0) };

enum Message {
    Fetch { from: BrokerId, to: BrokerId, number: u64, broker_epoch: i64, request: Request },
    Fetched { from: BrokerId, to: BrokerId, number: u64, answer: Result<Option<Answer>, ErrorCode> },
}

/// A proposal on its way to the controller.
struct Proposed {
    from: BrokerId,
    broker_epoch: i64,
    proposal: Proposal,
    /// The sender has given up waiting.
    is_late: bool,
}

pub(super) struct World {
    random: Random,
    now: Monotonic,
    quorum: Quorum,
    brokers: BTreeMap<BrokerId, Broker>,
    messages: Vec<Message>,
    /// In the order in which they were sent: a broker has one connection to the controller.
    proposals: Vec<Proposed>,
    next: u64,
    min_insync: usize,
    is_durable: bool,
    /// Whether it is a cluster that an earlier release has formatted, without eligible leader replicas.
    is_old: bool,
    /// Every record that a leader has committed, from offset 0 on.
    committed: Vec<Entry>,
    /// Records before this offset were deleted on request. Where they were, a replica may have others until it hears of that.
    deleted: Offset,
    /// Clients were told that no record before it is left.
    gone: Offset,
    /// The log starts of the leaders that were elected from outside the ISR, by their epochs.
    outside_starts: BTreeMap<LeaderEpoch, Offset>,
    leaders: BTreeMap<LeaderEpoch, BrokerId>,
    /// The ISR at the last check.
    isr: Vec<BrokerId>,
    met: Met,
    /// Whether what happens is printed (`OTTLA_STORY=1 OTTLA_SEEDS=1 OTTLA_SEED_FIRST=…`).
    is_told: bool,
}

impl World {
    pub(super) fn new(seed: u64) -> World {
        let mut random = Random::stream(seed, "replication");
        let count = [3, 3, 3, 4, 5][random.index(5)];
        let min_insync = 1 + random.index(2);
        let is_durable = random.coin();
        let is_old = random.below(4) == 0;
        let brokers = (1..=count).map(|id| (BrokerId(id), Broker::new())).collect();
        let mut world = World {
            random,
            now: Monotonic(1),
            quorum: Quorum::new(),
            brokers,
            messages: Vec::new(),
            proposals: Vec::new(),
            next: 0,
            min_insync,
            is_durable,
            is_old,
            committed: Vec::new(),
            deleted: Offset(0),
            gone: Offset(0),
            outside_starts: BTreeMap::new(),
            leaders: BTreeMap::new(),
            isr: Vec::new(),
            met: Met::new(),
            is_told: std::env::var_os("OTTLA_STORY").is_some(),
        };
        if is_old {
            world.quorum.drop_eligible_leaders();
        }
        for id in world.ids() {
            world.start(id);
            let newest = world.quorum.len() - 1;
            let epoch = world.brokers[&id].epoch;
            world.quorum.heartbeat((id, epoch), newest);
        }
        world.quorum.create((1..=3).collect(), min_insync);
        world
    }

    fn ids(&self) -> Vec<BrokerId> {
        self.brokers.keys().copied().collect()
    }

    fn broker(&mut self, id: BrokerId) -> &mut Broker {
        self.brokers.get_mut(&id).unwrap()
    }

    fn tell(&self, what: impl FnOnce() -> String) {
        if self.is_told {
            println!("{:>6} ms  {}", self.now.0 / 1_000_000, what());
        }
    }

    fn meet(&mut self, what: &'static str) {
        *self.met.entry(what).or_default() += 1;
    }

    /// Lives through faults.
    pub(super) fn suffer(&mut self) {
        self.commit_first_records();
        for _ in 0..STEPS {
            self.now = self.now + Duration::from_millis(self.random.below(20));
            let ids = self.ids();
            let id = ids[self.random.index(ids.len())];
            match self.random.below(1_000) {
                0..=399 => self.deliver_any(),
                400..=549 => self.work(id),
                550..=699 => self.request(id),
                700..=799 => self.produce(id),
                800..=859 => self.apply_some(id),
                860..=889 => self.propose_any(),
                890..=919 => self.heartbeat(id),
                920..=939 => self.look(id),
                940..=954 => self.keep(id),
                955..=959 => self.checkpoint(id),
                960..=967 => self.kill(id),
                968..=979 => self.start(id),
                980..=984 => self.fence(id),
                985..=989 => self.elect(),
                990..=993 => self.reassign(),
                994..=995 => self.delete_records(id),
                _ => self.now = self.now + LAG_MAX,
            }
        }
    }

    /// Without faults, everybody comes together.
    pub(super) fn recover(&mut self) {
        self.ids().into_iter().for_each(|id| self.start(id));
        self.stay_calm(ROUNDS_TO_RECOVER);
        self.check_recovered();
    }

    /// Runs rounds without faults.
    fn stay_calm(&mut self, rounds: usize) {
        for _ in 0..rounds {
            self.now = self.now + Duration::from_millis(20);
            for id in self.ids() {
                self.apply(id, self.quorum.len() - 1);
                self.heartbeat(id);
                self.keep(id);
                self.work(id);
                self.work(id);
                self.request(id);
                self.look(id);
            }
            while !self.messages.is_empty() {
                let message = self.messages.remove(0);
                self.deliver(message);
            }
            while !self.proposals.is_empty() {
                self.propose(true);
            }
        }
    }

    /// A number that sums up every choice of the run, and what it has met.
    pub(super) fn outcome(mut self) -> (u64, Met) {
        (self.random.draw(), self.met)
    }

    fn start(&mut self, id: BrokerId) {
        if self.brokers[&id].is_running {
            return;
        }
        self.quorum.set_time(self.now);
        let Broker { epoch, has_rebooted, .. } = self.brokers[&id];
        let epoch = self.quorum.register(id, if has_rebooted { -1 } else { epoch });
        // It hosts nothing before it knows its registration: the images before may have it lead in an epoch of its last life.
        let registered = self.quorum.len() - 1;
        let broker = self.broker(id);
        (broker.is_running, broker.epoch, broker.seen) = (true, epoch, registered);
        broker.kept = broker.log.end();
        broker.has_rebooted = false;
        self.check_isr();
    }

    fn kill(&mut self, id: BrokerId) {
        if !self.brokers[&id].is_running {
            return;
        }
        self.meet("broker killed");
        if self.may_lose_power() && self.random.coin() {
            self.lose_power(id);
        }
        self.broker(id).die();
        self.tell(|| format!("broker {id} dies, its log ends at {}", self.brokers[&id].log.end()));
    }

    fn fence(&mut self, id: BrokerId) {
        self.meet("broker fenced");
        self.quorum.fence(id);
        self.check_isr();
    }

    fn elect(&mut self) {
        self.quorum.elect_preferred();
        self.check_isr();
    }

    /// Moves replicas, or cancels the move that is under way.
    fn reassign(&mut self) {
        let moves = |fact: &Partition| !fact.adding().is_empty() || !fact.removing().is_empty();
        if partition(self.quorum.newest()).is_some_and(moves) {
            self.meet("reassignment cancelled");
            self.quorum.reassign(None);
        } else {
            self.meet("reassignment");
            let mut ids: Vec<i32> = self.brokers.keys().map(|id| id.0).collect();
            while ids.len() > 3 {
                ids.remove(self.random.index(ids.len()));
            }
            let first = self.random.index(3);
            ids.rotate_left(first);
            self.quorum.reassign(Some(ids));
        }
        self.check_isr();
    }

    fn heartbeat(&mut self, id: BrokerId) {
        let Broker { is_running, epoch, seen, .. } = self.brokers[&id];
        if is_running {
            self.quorum.set_time(self.now);
            self.quorum.heartbeat((id, epoch), seen);
            self.check_isr();
            self.survey(id);
        }
    }

    /// Part of the journal, or all of it, is written.
    fn keep(&mut self, id: BrokerId) {
        let broker = self.broker(id);
        if broker.is_running {
            broker.kept = broker.log.end();
            self.count(id);
        }
    }

    fn checkpoint(&mut self, id: BrokerId) {
        let broker = self.broker(id);
        if let Some(replica) = &broker.replica {
            broker.checkpoint = replica.watermark();
        }
    }

    fn delete_records(&mut self, id: BrokerId) {
        let broker = self.broker(id);
        if broker.led_epoch().is_some() {
            let watermark = broker.replica.as_ref().unwrap().watermark();
            broker.log.raise_start(watermark);
            broker.deletions.push(watermark);
            self.deleted = self.deleted.max(watermark);
            self.meet("records deleted");
        }
    }

    fn apply_some(&mut self, id: BrokerId) {
        let (seen, newest) = (self.brokers[&id].seen, self.quorum.len() - 1);
        let to = seen + self.random.index(newest - seen + 1);
        self.apply(id, to);
    }

    /// The broker takes an image over, perhaps several at once.
    fn apply(&mut self, id: BrokerId, to: usize) {
        if !self.brokers[&id].is_running || (self.brokers[&id].seen == to && self.brokers[&id].replica.is_some()) {
            return;
        }
        let image = self.quorum.image(to);
        let (eligible, fact) = (Arc::new(eligible(image)), partition(image).cloned());
        let min_insync = self.min_insync;
        let broker = self.broker(id);
        (broker.seen, broker.eligible) = (to, eligible);
        let Some(fact) = fact else { return };
        if !fact.replicas.contains(id) {
            if broker.replica.take().is_some() {
                broker
                    .sources
                    .values_mut()
                    .for_each(|source| _ = source.fetcher.step(Monotonic(0), ID, FetchEvent::Leave));
                (broker.log, broker.kept, broker.checkpoint) = (Log::default(), Offset(0), Offset(0));
                broker.writes.clear();
            }
            return;
        }
        let watermark = broker.checkpoint.clamp(broker.log.start(), broker.log.end());
        broker.replica.get_or_insert_with(|| Replica::new(id, watermark, LAG_MAX));
        let assignment = Assignment {
            leader: Some(fact.leader).filter(|leader| *leader != NO_LEADER),
            leader_epoch: fact.leader_epoch,
            partition_epoch: fact.partition_epoch,
            replicas: fact.replicas.as_slice().to_vec(),
            isr: fact.isr.as_slice().iter().copied().collect(),
            min_insync,
            intake: Default::default(),
            full: Vec::new(),
        };
        let ends = self.ends(id);
        self.step(id, Event::Assigned { assignment, ends });
        self.follow(id);
    }

    fn ends(&self, id: BrokerId) -> Ends {
        let broker = &self.brokers[&id];
        let log = broker.log.end();
        Ends { log, counted: if self.is_durable { broker.kept } else { log } }
    }

    /// Copies from the leader that the replica knows by now, and from nobody else.
    fn follow(&mut self, id: BrokerId) {
        let now = self.now;
        let broker = self.broker(id);
        let replica = broker.replica.as_ref().unwrap();
        let (leader, epoch) = match replica.role() {
            Role::Leader(_) => (None, replica.leader_epoch()),
            Role::Follower { leader, epoch } => (*leader, *epoch),
        };
        let watermark = replica.watermark();
        for (other, source) in &mut broker.sources {
            if Some(*other) != leader {
                source.fetcher.step(now, ID, FetchEvent::Leave);
            }
        }
        if let Some(leader) = leader {
            // The fetch offset is a promise.
            broker.kept = broker.log.end();
            let at = broker.log.position();
            let source = broker.sources.entry(leader).or_insert_with(Source::new);
            let effect = source.fetcher.step(now, ID, FetchEvent::Follow { epoch, at, watermark });
            assert_eq!(effect, None, "a log with records has epochs");
        }
    }

    fn produce(&mut self, id: BrokerId) {
        self.next += 1;
        let number = self.next;
        let min_insync = self.min_insync;
        let broker = self.broker(id);
        let Some(leader) = broker.replica.as_ref().and_then(Replica::leader) else { return };
        if !leader.has_enough(min_insync) {
            self.meet("too few in sync");
            return;
        }
        let entry = Entry { epoch: leader.epoch(), id: number };
        broker.writes.push(Write { offset: broker.log.end(), entry });
        broker.log.append(entry);
        if !self.is_durable {
            self.count(id);
        }
    }

    fn count(&mut self, id: BrokerId) {
        let (end, now) = (self.ends(id).counted, self.now);
        let broker = self.broker(id);
        let moment = broker.moment(now);
        let Some(replica) = &mut broker.replica else { return };
        let mut out = Vec::new();
        replica.counted(end, || moment, &mut out);
        self.carry_out(id, out);
    }

    fn look(&mut self, id: BrokerId) {
        self.step(id, Event::Tick);
    }

    fn step(&mut self, id: BrokerId, event: Event) {
        let now = self.now;
        let broker = self.broker(id);
        let moment = broker.moment(now);
        let mut out = Vec::new();
        let what = self.is_told.then(|| format!("{event:?}"));
        let Some(replica) = &mut self.broker(id).replica else { return };
        replica.step(&moment, event, &mut out);
        self.tell(|| format!("broker {id}: {} -> {out:?}", what.unwrap_or_default()));
        self.carry_out(id, out);
    }

    fn carry_out(&mut self, id: BrokerId, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Watermark(to) => self.check_watermark(id, to),
                Effect::RaiseStart(to) => self.broker(id).log.raise_start(to),
                Effect::BeginEpoch(epoch) => {
                    let other = *self.leaders.entry(epoch).or_insert(id);
                    assert_eq!(other, id, "two brokers lead epoch {epoch}");
                    self.broker(id).log.begin_epoch(epoch);
                    self.meet("leader change");
                }
                Effect::Resign | Effect::DropEmptyEpoch => {}
                Effect::ProposeIsr(proposal) => {
                    let broker_epoch = self.brokers[&id].epoch;
                    self.proposals.push(Proposed { from: id, broker_epoch, proposal, is_late: false });
                }
            }
        }
        self.answer_producers(id);
        self.answer_deletions(id);
    }

    /// As `Partition::deleted`.
    fn answer_deletions(&mut self, id: BrokerId) {
        let now = self.now;
        let broker = self.broker(id);
        let moment = broker.moment(now);
        let leader = broker.replica.as_ref().and_then(Replica::leader);
        let low = leader.map(|leader| leader.followers_start(&moment).min(broker.log.start()));
        let epoch = broker.led_epoch();
        let deletions = std::mem::take(&mut broker.deletions);
        let Some((low, epoch)) = low.zip(epoch) else { return };
        // A deposed leader may answer after the election of a replica that it has not waited for; see `note_election`.
        let kept =
            self.outside_starts.range(epoch..).filter(|(later, _)| **later > epoch).map(|(_, start)| *start).min();
        for offset in deletions {
            if offset <= low {
                self.gone = self.gone.max(kept.map_or(offset, |kept| kept.min(offset)));
                self.meet("deletion answered");
            } else {
                self.broker(id).deletions.push(offset);
            }
        }
    }

    /// As `Partition::is_committed`.
    fn answer_producers(&mut self, id: BrokerId) {
        let broker = self.broker(id);
        let Some(replica) = &broker.replica else { return };
        let (watermark, since) = (replica.watermark(), replica.leader().map(|leader| leader.since()));
        let mut acknowledged = Vec::new();
        broker.writes.retain(|write| {
            let has_led_since = since.is_some_and(|since| since <= write.entry.epoch);
            let is_committed = has_led_since && write.offset < watermark;
            if is_committed {
                acknowledged.push((write.offset, write.entry));
            }
            has_led_since && !is_committed
        });
        for (offset, entry) in acknowledged {
            self.meet("acknowledgement");
            assert_eq!(
                self.committed_at(offset),
                Some(entry),
                "an answer for a record that is not the one at {offset}"
            );
        }
    }

    fn committed_at(&self, offset: Offset) -> Option<Entry> {
        self.committed.get(usize::try_from(offset.0).unwrap()).copied()
    }
}

/// Copying.
impl World {
    fn request(&mut self, id: BrokerId) {
        self.next += 1;
        let (number, now) = (self.next, self.now);
        let broker = self.broker(id);
        let broker_epoch = broker.epoch;
        let idle = broker.sources.iter_mut().filter(|(_, source)| source.waits_for.is_none() && source.work.is_none());
        let asked = idle.filter_map(|(to, source)| {
            let request = source.fetcher.request(now)?;
            source.waits_for = Some(number);
            Some((*to, request))
        });
        let Some((to, request)) = { asked }.next() else { return };
        self.messages.push(Message::Fetch { from: id, to, number, broker_epoch, request });
    }

    /// Delivers any of the messages, or loses it.
    fn deliver_any(&mut self) {
        if self.messages.is_empty() {
            return;
        }
        let at = self.random.index(self.messages.len());
        let message = self.messages.swap_remove(at);
        if self.random.below(20) > 0 {
            return self.deliver(message);
        }
        self.meet("message lost");
        let (id, other, number) = match message {
            Message::Fetch { from, to, number, .. } => (from, to, number),
            Message::Fetched { from, to, number, .. } => (to, from, number),
        };
        self.fail(id, other, number, SessionError::Lost);
    }

    fn fail(&mut self, id: BrokerId, leader: BrokerId, number: u64, error: SessionError) {
        let source = self.broker(id).sources.get_mut(&leader);
        if let Some(source) = source.filter(|source| source.waits_for == Some(number)) {
            source.waits_for = None;
            source.fetcher.failed(error);
        }
    }

    fn deliver(&mut self, message: Message) {
        match message {
            Message::Fetch { from, to, number, .. } if !self.brokers[&to].is_running => {
                self.fail(from, to, number, SessionError::Lost);
            }
            Message::Fetch { from, to, number, broker_epoch, request } => {
                let answer = self.serve(to, (from, broker_epoch), &request);
                self.messages.push(Message::Fetched { from: to, to: from, number, answer });
            }
            Message::Fetched { from, to, number, answer } => self.answered(to, from, number, answer),
        }
    }

    fn serve(
        &mut self,
        id: BrokerId,
        (follower, broker_epoch): (BrokerId, i64),
        request: &Request,
    ) -> Result<Option<Answer>, ErrorCode> {
        let (at, count) = (self.now, self.random.index(4));
        let broker = self.broker(id);
        let Some(want) = broker.session(follower, request)? else { return Ok(None) };
        let mut answer = broker.find(&want, count);
        let is_progress = answer.found == Found::Records
            || (planted::active(Bug::DivergingProgress) && matches!(answer.found, Found::Diverging(_)));
        if is_progress {
            let leader = broker.replica.as_ref().and_then(Replica::leader);
            let is_assigned = leader.is_some_and(|leader| leader.followers().any(|other| other == follower));
            let is_outdated = broker.eligible.get(&follower).is_some_and(|registered| *registered > broker_epoch);
            if !is_assigned || is_outdated {
                let code =
                    if is_outdated { ErrorCode::NOT_LEADER_OR_FOLLOWER } else { ErrorCode::UNKNOWN_LEADER_EPOCH };
                answer.found = Found::Error(code);
                return Ok(Some(answer));
            }
            let leader_end = broker.log.end();
            let (offset, log_start) = (want.at.end, want.at.start);
            let fetch = FollowerFetch { follower, broker_epoch, offset, log_start, at, leader_end };
            self.step(id, Event::Fetched(fetch));
        } else {
            self.meet(if matches!(answer.found, Found::Diverging(_)) { "diverging epoch" } else { "fetch refused" });
        }
        Ok(Some(answer))
    }

    fn answered(&mut self, id: BrokerId, leader: BrokerId, number: u64, answer: Result<Option<Answer>, ErrorCode>) {
        let now = self.now;
        let source = self.broker(id).sources.get_mut(&leader);
        let Some(source) = source.filter(|source| source.waits_for == Some(number)) else { return };
        source.waits_for = None;
        let answer = match answer {
            Ok(answer) => answer,
            Err(code) => return source.fetcher.failed(SessionError::Refused(code)),
        };
        source.fetcher.answered(1);
        let Some(answer) = answer else { return };
        if let Some(effect) = source.fetcher.step(now, ID, FetchEvent::Answered(answer.found)) {
            source.work = Some(Work::Effect(effect, answer));
        }
    }

    /// Does what one of the fetchers has to do, unless the partition has gone on since: as the methods of `Partition` do.
    fn work(&mut self, id: BrokerId) {
        let broker = self.broker(id);
        let found = broker.sources.iter_mut().find_map(|(leader, source)| Some((*leader, source.work.take()?)));
        let Some((leader, work)) = found else { return };
        let epoch = match &work {
            Work::RequiredAcks(epoch) => *epoch,
            Work::Effect(effect, _) => match effect {
                FetchEffect::Append { epoch, .. }
                | FetchEffect::TruncateFor { epoch, .. }
                | FetchEffect::Truncate { epoch, .. }
                | FetchEffect::Restart { epoch, .. }
                | FetchEffect::StartBehindTier { epoch }
                | FetchEffect::AskBounds { epoch } => *epoch,
                FetchEffect::Stop => return,
            },
        };
        let role = broker.replica.as_ref().map(Replica::role);
        let follows = matches!(role, Some(Role::Follower { epoch: own, .. }) if *own == epoch);
        let next = match work {
            _ if !follows => None,
            Work::Effect(effect, answer) => self.carry_out_fetch(id, leader, effect, &answer),
            Work::RequiredAcks(epoch) => {
                let broker = self.broker(id);
                broker.kept = broker.log.end();
                Some(FetchEvent::Moved { epoch, at: broker.log.position() })
            }
        };
        let (now, at) = (self.now, self.brokers[&id].log.position());
        let Some(source) = self.broker(id).sources.get_mut(&leader) else { return };
        let event = match next {
            Some(event) => event,
            None if !follows => FetchEvent::Failed { epoch, at, code: ErrorCode::NOT_LEADER_OR_FOLLOWER },
            None => {
                source.work = Some(Work::RequiredAcks(epoch));
                return;
            }
        };
        if let Some(effect) = source.fetcher.step(now, ID, event) {
            let nothing =
                Answer { found: Found::Records, entries: Vec::new(), watermark: Offset(0), log_start: Offset(0) };
            source.work = Some(Work::Effect(effect, nothing));
        }
    }

    /// None if the log has moved, so that its end must be kept before it is named in a fetch.
    fn carry_out_fetch(
        &mut self,
        id: BrokerId,
        leader: BrokerId,
        effect: FetchEffect,
        answer: &Answer,
    ) -> Option<FetchEvent> {
        self.tell(|| {
            format!("broker {id}: {effect:?}, {:?}, log {:?}", answer.found, self.brokers[&id].log.position())
        });
        let broker = self.broker(id);
        let end = broker.log.end();
        match effect {
            FetchEffect::Append { from, .. } => {
                assert_eq!(from, end, "records are appended elsewhere than they were asked for");
                answer.entries.iter().for_each(|entry| broker.log.append(*entry));
                let end = broker.log.end();
                self.step(id, Event::Copied { end, watermark: answer.watermark, log_start: answer.log_start });
            }
            FetchEffect::TruncateFor { leader, .. } => {
                if planted::active(Bug::EarlyAdoption) {
                    self.step(id, Event::Copied { end, watermark: answer.watermark, log_start: answer.log_start });
                }
                let to = common_end(self.brokers[&id].log.epochs(), end, leader);
                self.truncate(id, to);
            }
            FetchEffect::Truncate { to, .. } => self.truncate(id, to),
            FetchEffect::Restart { at, .. } => {
                broker.log.restart(at);
                broker.kept = at;
                self.meet("log begins anew");
                self.step(id, Event::Copied { end: at, watermark: at, log_start: at });
            }
            FetchEffect::AskBounds { epoch } => {
                let other = &self.brokers[&leader];
                let (start, end) = (other.log.start(), other.log.end());
                return Some(if other.led_epoch() == Some(epoch) {
                    FetchEvent::Bounds { epoch, start, end }
                } else {
                    let at = self.brokers[&id].log.position();
                    FetchEvent::Failed { epoch, at, code: ErrorCode::NOT_LEADER_OR_FOLLOWER }
                });
            }
            FetchEffect::StartBehindTier { .. } => unreachable!("the logs of this world have no remote records"),
            FetchEffect::Stop => {}
        }
        None
    }

    fn truncate(&mut self, id: BrokerId, to: Offset) {
        self.meet("truncation");
        let broker = self.broker(id);
        broker.log.truncate(to);
        let end = broker.log.end();
        broker.kept = broker.kept.min(end);
        self.step(id, Event::Truncated(end));
    }
}

/// Proposals.
impl World {
    /// The controller takes the oldest proposal, or its sender gives up waiting and tries again; the answer may be lost.
    fn propose_any(&mut self) {
        let on_time = self.proposals.iter().position(|proposed| !proposed.is_late);
        if let Some(at) = on_time.filter(|_| self.random.below(5) == 0) {
            self.meet("late proposal");
            self.proposals[at].is_late = true;
            let (from, number) = (self.proposals[at].from, self.proposals[at].proposal.number);
            let leader_epoch = self.proposals[at].proposal.leader_epoch;
            self.isr_answered(from, (leader_epoch, number), IsrOutcome::Failed);
        } else if !self.proposals.is_empty() {
            let is_heard = self.random.below(5) > 0;
            self.propose(is_heard);
        }
    }

    fn propose(&mut self, is_heard: bool) {
        let Proposed { from, broker_epoch, proposal, is_late } = self.proposals.remove(0);
        let outcome = self.quorum.alter((from, broker_epoch), &proposal);
        self.check_isr();
        if !is_late {
            let outcome = if is_heard { outcome } else { IsrOutcome::Failed };
            self.isr_answered(from, (proposal.leader_epoch, proposal.number), outcome);
        }
    }

    fn isr_answered(&mut self, id: BrokerId, (epoch, number): (LeaderEpoch, u64), outcome: IsrOutcome) {
        if self.brokers[&id].led_epoch() == Some(epoch) {
            self.step(id, Event::IsrAnswered(number, outcome));
        }
    }
}

/// What has to hold.
impl World {
    /// A record that one leader has committed is at its offset wherever it counts as committed, and on every member of the ISR.
    fn check_watermark(&mut self, id: BrokerId, to: Offset) {
        let broker = &self.brokers[&id];
        assert!(to <= broker.log.end(), "broker {id} commits what it does not have");
        let is_leader = broker.led_epoch().is_some();
        let known = self.committed.len();
        for offset in broker.log.start().max(self.deleted).0..to.0 {
            let entry = broker.log.get(Offset(offset)).unwrap();
            match self.committed.get(offset as usize) {
                Some(committed) => assert_eq!(*committed, entry, "broker {id} has another record at {offset}"),
                None => {
                    assert!(is_leader, "follower {id} takes {offset} for committed, no leader does");
                    assert_eq!(offset as usize, self.committed.len(), "broker {id} has a gap");
                    self.committed.push(entry);
                }
            }
        }
        if self.committed.len() > known {
            self.check_isr();
        }
    }

    /// Whoever may be elected has every committed record.
    fn check_isr(&mut self) {
        let Some(fact) = partition(self.quorum.newest()).cloned() else { return };
        self.note_election(&fact);
        self.tell(|| format!("image {}: {fact:?}", self.quorum.len() - 1));
        let members: BTreeSet<BrokerId> = fact.isr.numbers().iter().chain(fact.elr()).copied().map(BrokerId).collect();
        for id in members {
            let broker = &self.brokers[&id];
            if broker.is_damaged && !broker.is_running {
                // The controller learns of the power loss when the broker registers, which is before it can lead.
                continue;
            }
            let end = if self.is_durable { broker.kept } else { broker.log.end() };
            let start = broker.log.start();
            assert!(
                start >= self.gone || !fact.isr.contains(id),
                "broker {id} is in sync and still has records before {}",
                self.gone
            );
            let committed = self.committed.len();
            assert!(end.0 >= committed as i64, "broker {id} is in sync up to {end}, and {committed} are committed");
            for offset in broker.log.start().max(self.deleted).0..committed as i64 {
                let entry = broker.log.get(Offset(offset)).unwrap();
                assert_eq!(
                    entry, self.committed[offset as usize],
                    "broker {id} is in sync with another record at {offset}"
                );
            }
        }
    }

    fn check_recovered(&self) {
        let fact = partition(self.quorum.newest()).unwrap();
        assert_ne!(fact.leader, NO_LEADER, "nobody leads: {fact:?}");
        let replicas: BTreeSet<_> = fact.replicas.as_slice().iter().collect();
        assert_eq!(fact.isr.as_slice().iter().collect::<BTreeSet<_>>(), replicas, "not all are in sync: {fact:?}");
        assert_eq!(replicas.len(), 3, "a reassignment is not complete: {fact:?}");
        let leader = &self.brokers[&fact.leader];
        assert_eq!(leader.log.end().0, self.committed.len() as i64, "the leader does not commit what it has");
        for id in replicas {
            let broker = &self.brokers[id];
            let watermark = broker.replica.as_ref().unwrap().watermark();
            assert_eq!((broker.log.end(), watermark), (leader.log.end(), leader.log.end()), "broker {id} is behind");
        }
    }
}
