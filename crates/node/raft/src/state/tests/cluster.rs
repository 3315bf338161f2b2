//! Several states, a network that loses and parts, disks that lose what was not flushed: elections are safe, logs match,
//! committed records stay. The same with a planted bug has to be caught.

use crate::state::event::{Answer, Body, Effect, Election, Event, Found, Request, RequestToken};
use crate::state::facts::LogFacts;
use crate::state::ids::{OffsetAndEpoch, ReplicaKey, Voter, VoterHistory, VoterSet};
use crate::state::peers::Timing;
use crate::state::role::Role;
use crate::state::{CallId, Start, State};
use ottla_host::Monotonic;
use ottla_sim::Random;
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const STEPS: usize = 1_500;

/// What is broken on purpose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Bug {
    None,
    /// Votes and epochs are not on the device when they are answered.
    ForgetsElections,
    /// A node says that records are flushed before they are.
    AcksBeforeFlush,
    /// A follower keeps records that its leader does not have.
    SkipsTruncation,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Entry {
    epoch: LeaderEpoch,
    id: u64,
}

/// The entries from offset `base` on.
#[derive(Clone, Default, Debug)]
struct Log {
    base: usize,
    entries: Vec<Entry>,
}

impl Log {
    fn end(&self) -> usize {
        self.base + self.entries.len()
    }

    fn get(&self, offset: usize) -> Option<Entry> {
        self.entries.get(offset.checked_sub(self.base)?).copied()
    }

    fn truncate(&mut self, end: usize) {
        self.entries.truncate(end.saturating_sub(self.base));
    }

    fn clean_to(&mut self, start: usize) {
        self.entries.drain(..start - self.base);
        self.base = start;
    }
}

#[derive(Clone, Debug)]
enum Message {
    Request { from: usize, to: usize, call: CallId, request: Request },
    Response { to: usize, call: CallId, answer: Answer, entries: Vec<Entry> },
}

struct Node {
    state: State,
    election: Option<Election>,
    log: Log,
    /// Snapshots with all that they contain.
    snapshots: BTreeMap<OffsetAndEpoch, Vec<Entry>>,
    /// A snapshot being fetched.
    partial: Vec<Entry>,
    /// All before it is on the device.
    durable: usize,
    /// Whom the requests came from, by token.
    asked: BTreeMap<RequestToken, (usize, CallId)>,
    /// Entries that came with responses.
    brought: BTreeMap<CallId, Vec<Entry>>,
    /// Restarts count, so that responses to an earlier life are dropped.
    life: u64,
}

struct World {
    random: Random,
    bug: Bug,
    now: Monotonic,
    nodes: Vec<Node>,
    messages: Vec<(u64, Message)>,
    next: u64,
    /// Nodes on the one side of a parted network.
    parted: BTreeSet<usize>,
    leaders: BTreeMap<LeaderEpoch, usize>,
    committed: Vec<Entry>,
    /// The epoch in which each of those entries was committed.
    commit_epochs: Vec<LeaderEpoch>,
    /// Snapshots fetched and adopted.
    adopted: usize,
    breach: Option<String>,
}

fn key(node: usize) -> ReplicaKey {
    ReplicaKey::new(BrokerId(node as i32), Uuid([node as u8 + 1; 16]))
}

fn offset(at: usize) -> Offset {
    Offset(at as i64)
}

fn facts(log: &Log, snapshots: BTreeSet<OffsetAndEpoch>) -> LogFacts {
    let mut facts = LogFacts { start: offset(log.base), end: offset(log.end()), epochs: Vec::new(), snapshots };
    for (at, entry) in (log.base..).zip(&log.entries) {
        facts.begin_epoch(entry.epoch, offset(at));
    }
    facts
}

fn begin(
    node: usize,
    voters: usize,
    election: Option<Election>,
    log: LogFacts,
    now: Monotonic,
) -> (State, Vec<Effect>) {
    let voter = |id| Voter { key: key(id), endpoints: Vec::new(), kraft_versions: (0, 1) };
    let start = Start {
        me: key(node),
        timing: Timing::default(),
        election,
        log,
        voters: VoterHistory::new(VoterSet::new((0..voters).map(voter))),
        own: None,
        bootstrap: Vec::new(),
        jitter: node as u32 * 300,
    };
    let mut effects = Vec::new();
    (State::start(start, now, &mut effects), effects)
}

impl World {
    fn new(seed: u64, bug: Bug) -> World {
        let mut random = Random::stream(seed, "raft cluster");
        let voters = [1, 2, 3, 3, 5][random.index(5)];
        let mut world = World {
            random,
            bug,
            now: Monotonic(1),
            nodes: Vec::new(),
            messages: Vec::new(),
            next: 0,
            parted: BTreeSet::new(),
            leaders: BTreeMap::new(),
            committed: Vec::new(),
            commit_epochs: Vec::new(),
            adopted: 0,
            breach: None,
        };
        for id in 0..voters {
            let (state, effects) = begin(id, voters, None, LogFacts::default(), world.now);
            world.nodes.push(Node {
                state,
                election: None,
                log: Log::default(),
                snapshots: BTreeMap::new(),
                partial: Vec::new(),
                durable: 0,
                asked: BTreeMap::new(),
                brought: BTreeMap::new(),
                life: 0,
            });
            world.carry_out(id, effects);
        }
        world
    }

    fn step(&mut self, node: usize, event: Event) {
        let mut effects = Vec::new();
        let jitter = self.random.below(1_000) as u32;
        self.nodes[node].state.set_jitter(jitter);
        self.nodes[node].state.step(self.now, event, &mut effects);
        self.carry_out(node, effects);
    }

    fn carry_out(&mut self, node: usize, effects: Vec<Effect>) {
        let mut events = Vec::new();
        for effect in effects {
            self.one(node, effect, &mut events);
        }
        for event in events {
            self.step(node, event);
        }
    }

    fn one(&mut self, at: usize, effect: Effect, events: &mut Vec<Event>) {
        match effect {
            Effect::Persist(_) if self.bug == Bug::ForgetsElections => {}
            Effect::Persist(election) => self.nodes[at].election = Some(election),
            Effect::Send { to, call, request } => {
                self.post(at, Message::Request { from: at, to: to.0 as usize, call, request });
            }
            Effect::Answer { token, answer } => self.answer(at, token, answer),
            Effect::AppendEpochStart { epoch, .. } => {
                if let Some(other) = self.leaders.insert(epoch, at).filter(|other| *other != at) {
                    self.fail(format!("nodes {other} and {at} lead epoch {epoch}"));
                }
                self.check_complete(at, epoch);
                events.push(self.append(at, epoch));
            }
            Effect::AppendVoters { .. } => unreachable!("the voters are static"),
            Effect::AppendFetched { call } => events.push(self.append_fetched(at, call)),
            Effect::Truncate { .. } if self.bug == Bug::SkipsTruncation => {}
            Effect::Truncate { to } => {
                let node = &mut self.nodes[at];
                node.log.truncate(to.0 as usize);
                node.durable = node.durable.min(node.log.end());
            }
            Effect::Commit { end } => self.commit(at, end),
            Effect::Leadership(_) => {}
            Effect::Flush => {
                let node = &mut self.nodes[at];
                node.durable = if self.bug == Bug::AcksBeforeFlush { node.durable } else { node.log.end() };
                events.push(Event::Flushed { end: offset(node.log.end()) });
            }
            Effect::Fatal(breach) => self.fail(format!("node {at}: {breach}")),
            Effect::StoreSnapshotPiece { call, position, .. } => {
                let node = &mut self.nodes[at];
                node.partial.truncate(position as usize);
                node.partial.extend(node.brought.remove(&call).unwrap_or_default());
            }
            Effect::AdoptSnapshot { snapshot } => {
                self.adopt(at, snapshot);
                events.push(Event::Adopted { snapshot, voters: None });
            }
        }
    }

    fn fail(&mut self, what: String) {
        self.breach.get_or_insert(what);
    }

    fn post(&mut self, from: usize, message: Message) {
        let life = self.nodes[from].life;
        self.messages.push((life, message));
    }

    fn answer(&mut self, at: usize, token: RequestToken, answer: Answer) {
        let Some((to, call)) = self.nodes[at].asked.remove(&token) else { return };
        let few = 1 + self.random.index(4);
        let mut answer = answer;
        let entries = match &mut answer.body {
            Body::Fetch { found: Found::Records { from }, .. } if answer.refusal.is_none() => {
                let log = &self.nodes[at].log;
                log.entries.iter().skip(from.0 as usize - log.base).take(few).copied().collect()
            }
            Body::FetchSnapshot { snapshot, position, length, size } if answer.refusal.is_none() => {
                let all = &self.nodes[at].snapshots[snapshot];
                let piece: Vec<Entry> = all.iter().skip(*position as usize).take(few).copied().collect();
                (*length, *size) = (piece.len() as u64, all.len() as u64);
                piece
            }
            _ => Vec::new(),
        };
        let life = self.nodes[to].life;
        self.messages.push((life, Message::Response { to, call, answer, entries }));
    }

    fn append(&mut self, at: usize, epoch: LeaderEpoch) -> Event {
        self.next += 1;
        self.nodes[at].log.entries.push(Entry { epoch, id: self.next });
        Event::Written { end: offset(self.nodes[at].log.end()) }
    }

    fn append_fetched(&mut self, at: usize, call: CallId) -> Event {
        let flushes = self.bug != Bug::AcksBeforeFlush;
        let node = &mut self.nodes[at];
        let mut epochs = Vec::new();
        for entry in node.brought.remove(&call).unwrap_or_default() {
            if epochs.last().is_none_or(|(epoch, _)| *epoch != entry.epoch) {
                epochs.push((entry.epoch, offset(node.log.end())));
            }
            node.log.entries.push(entry);
        }
        if flushes {
            node.durable = node.log.end();
        }
        Event::Appended { end: offset(node.log.end()), epochs }
    }

    fn adopt(&mut self, at: usize, snapshot: OffsetAndEpoch) {
        let node = &mut self.nodes[at];
        let content = std::mem::take(&mut node.partial);
        node.log = Log { base: snapshot.offset.0 as usize, entries: Vec::new() };
        node.durable = node.log.base;
        node.snapshots.retain(|id, _| *id > snapshot);
        let same = self.committed.get(..content.len()) == Some(&content[..]) && content.len() == node.log.base;
        node.snapshots.insert(snapshot, content);
        self.adopted += 1;
        if !same {
            self.fail(format!("node {at} adopts {snapshot}, which is not what was committed"));
        }
    }

    /// Takes a snapshot of what the node knows to be committed, and drops the log before it.
    fn compact(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        let committed = node.state.committed().map_or(0, |offset| offset.0 as usize);
        if committed <= node.log.base + 1 {
            return;
        }
        let start = node.log.base + 1 + self.random.index(committed - node.log.base - 1);
        let Some(last) = node.log.get(start - 1) else { return };
        let id = OffsetAndEpoch { epoch: last.epoch, offset: offset(start) };
        node.snapshots.insert(id, self.committed[..start].to_vec());
        node.log.clean_to(start);
        node.snapshots.retain(|id, _| id.offset >= offset(start));
        self.step(at, Event::SnapshotTaken { snapshot: id });
        self.step(at, Event::Cleaned { start: offset(start) });
    }

    /// What is committed once is committed for ever, and the same everywhere.
    fn commit(&mut self, at: usize, end: Offset) {
        let end = end.0 as usize;
        for offset in self.nodes[at].log.base..end {
            let mine = self.nodes[at].log.get(offset);
            match (self.committed.get(offset).copied(), mine) {
                (known, mine) if known.is_some() && known != mine => {
                    return self.fail(format!("node {at} commits {mine:?} at {offset}, which is {known:?}"));
                }
                (None, Some(mine)) => {
                    self.committed.push(mine);
                    self.commit_epochs.push(self.nodes[at].state.epoch());
                }
                (None, None) => return self.fail(format!("node {at} commits {offset} without having it")),
                (Some(_), _) => {}
            }
        }
    }

    /// A leader has all that earlier epochs have committed. Late votes can elect it after a later epoch has committed more.
    fn check_complete(&mut self, at: usize, epoch: LeaderEpoch) {
        let log = &self.nodes[at].log;
        let end = self.commit_epochs.iter().rposition(|committed| *committed <= epoch).map_or(0, |last| last + 1);
        if self.committed.len() < log.base || !log.entries.starts_with(&self.committed[log.base..end.max(log.base)]) {
            self.fail(format!("leader {at} lacks committed records"));
        }
    }

    /// Logs with the same epoch at an offset are the same up to it.
    fn check_matching(&mut self) {
        for a in 0..self.nodes.len() {
            for b in 0..a {
                let (one, other) = (&self.nodes[a].log, &self.nodes[b].log);
                let both = one.base.max(other.base)..one.end().min(other.end());
                let pairs: Vec<_> = both.filter_map(|at| Some((one.get(at)?, other.get(at)?))).collect();
                let common = pairs.iter().rposition(|(one, other)| one.epoch == other.epoch);
                if common.is_some_and(|at| pairs[..=at].iter().any(|(one, other)| one != other)) {
                    self.fail(format!("logs of {a} and {b} differ before a common epoch"));
                }
            }
        }
    }

    fn deliver(&mut self, keep: bool) {
        if self.messages.is_empty() {
            return;
        }
        let at = self.random.index(self.messages.len());
        let (life, message) = self.messages.swap_remove(at);
        let (from, to) = match &message {
            Message::Request { from, to, .. } => (*from, *to),
            Message::Response { to, .. } => (*to, *to),
        };
        let parted = self.parted.contains(&from) != self.parted.contains(&to);
        if !keep || parted || self.nodes[from].life != life {
            if let Message::Request { from, call, .. } = message
                && self.nodes[from].life == life
            {
                let refused = self.random.coin();
                self.step(from, Event::NoResponse { call, refused });
            }
            return;
        }
        match message {
            Message::Request { from, to, call, request } => {
                self.next += 1;
                let token = RequestToken(self.next);
                self.nodes[to].asked.insert(token, (from, call));
                self.step(to, Event::Request { token, request });
            }
            Message::Response { to, call, answer, entries } => {
                self.nodes[to].brought.insert(call, entries);
                self.step(to, Event::Response { call, answer });
            }
        }
    }

    fn crash(&mut self, at: usize) {
        let voters = self.nodes.len();
        let lost = self.nodes[at].log.end().saturating_sub(self.nodes[at].durable);
        let kept = self.random.index(lost + 1);
        let node = &mut self.nodes[at];
        node.log.truncate(node.durable + kept);
        node.durable = node.log.end();
        node.life += 1;
        node.asked.clear();
        node.brought.clear();
        let snapshots = node.snapshots.keys().copied().collect();
        let (state, effects) = begin(at, voters, node.election, facts(&node.log, snapshots), self.now);
        node.state = state;
        self.carry_out(at, effects);
    }

    fn act(&mut self) {
        let node = self.random.index(self.nodes.len());
        match self.random.below(100) {
            0..60 => self.deliver(true),
            60..64 => self.deliver(false),
            64..78 => {
                self.now = self.now + Duration::from_millis(self.random.below(150));
                for node in 0..self.nodes.len() {
                    self.step(node, Event::Tick);
                }
            }
            78..88 => {
                let epoch = self.nodes[node].state.epoch();
                if matches!(self.nodes[node].state.role(), Role::Leader(_)) {
                    let event = self.append(node, epoch);
                    self.step(node, event);
                }
            }
            88..93 => self.flush(node),
            93..95 => {
                self.parted = if self.parted.is_empty() { BTreeSet::from([node]) } else { BTreeSet::new() };
            }
            95..97 => self.compact(node),
            97 => self.step(node, Event::Resign),
            _ => self.crash(node),
        }
    }

    fn flush(&mut self, at: usize) {
        let bug = self.bug;
        let node = &mut self.nodes[at];
        if bug != Bug::AcksBeforeFlush {
            node.durable = node.log.end();
        }
        let end = offset(node.log.end());
        self.step(at, Event::Flushed { end });
    }
}

/// Plays one seed; answers how much was committed and how many snapshots were fetched, or what broke.
fn play(seed: u64, bug: Bug) -> Result<(usize, usize), String> {
    let mut world = World::new(seed, bug);
    for _ in 0..STEPS {
        world.act();
        world.check_matching();
        if let Some(breach) = world.breach {
            return Err(breach);
        }
    }
    Ok((world.committed.len(), world.adopted))
}

#[test]
fn no_seed_breaks_safety_and_most_commit_something() {
    let (mut committed, mut fetched) = (0, 0);
    let runs = ottla_sim::seeds(150).count();
    for seed in ottla_sim::seeds(150) {
        match play(seed, Bug::None) {
            Ok((records, snapshots)) => {
                committed += usize::from(records > 0);
                fetched += snapshots;
            }
            Err(breach) => panic!("seed {seed}: {breach}"),
        }
    }
    assert!(
        committed > runs * 2 / 3 && fetched > runs / 15,
        "{committed} of {runs} seeds committed, {fetched} snapshots were fetched"
    );
}

#[test]
fn planted_bugs_are_caught() {
    for bug in [Bug::ForgetsElections, Bug::AcksBeforeFlush, Bug::SkipsTruncation] {
        // A broken node may also stumble over the state's own assertions.
        let caught = (0..1_000).find(|seed| !matches!(std::panic::catch_unwind(|| play(*seed, bug)), Ok(Ok(_))));
        println!("{bug:?} is caught by seed {caught:?}");
        assert!(caught.is_some(), "{bug:?} went unnoticed");
    }
}
