//! Runs the copier against writers, late visibility, signals and kills, in an order that a seed chooses.

mod first;
mod keyless;
mod server;

use super::{Copier, Kind, Limits, Request, Seen, Step};
use crate::changes::{Change, Operation, Position, Row};
use server::{Dice, Edit, Rows, Server, Sight, TABLES, has_key, row};
use std::collections::{BTreeMap, BTreeSet};

const SIGHTS: [Sight; 4] = [Sight::Xids, Sight::Gtids, Sight::SequenceNumbers, Sight::Positions];
const SEEDS: u64 = 120;
const TURNS: usize = 400;

/// A way to break one of the copier's rules.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Bug {
    TrustsPositions,
    WritesBeforeTheEnd,
    DoesNotSettle,
    ForgetsOldKeys,
    ForgetsTruncates,
    ForgetsLackingValues,
    StreamsWithoutKey,
    CommitsProgressAlone,
    CommitsRowsAlone,
}

#[derive(Clone, Copy, Debug)]
enum Written {
    Change(Edit),
    Read { table: usize, key: i64, version: i64, large: i64, is_first: bool },
}

/// The number of streamed transactions, and of the streamed edits in the next one.
type Place = (usize, usize);

struct World {
    dice: Dice,
    bug: Option<Bug>,
    server: Server,
    limits: Limits,
    copier: Copier,
    place: Place,
    /// The length of the log when the database began to settle.
    settling: Option<usize>,
    topics: Vec<Written>,
    committed: (usize, Place, String),
    /// Whether rows without a key may be written twice: S is only a part of what is seen, or their copy was killed.
    may_repeat: bool,
}

impl World {
    fn new(seed: u64, sight: Sight, bug: Option<Bug>) -> World {
        let mut dice = Dice(seed);
        let (server, rows) = (Server::new(sight, &mut dice), 1 + dice.below(6) as usize);
        let touched_bytes = if dice.below(3) == 0 { 500 } else { usize::MAX };
        let limits = Limits { initial_rows: rows, incremental_rows: rows, touched_bytes };
        let mut copier = Copier::new(Default::default(), limits);
        copier.add(Request { kind: Kind::First, tables: vec![".*".into()], ..Request::default() });
        let committed = (0, (0, 0), serde_json::to_string(copier.progress()).unwrap());
        let may_repeat = matches!(sight, Sight::Gtids | Sight::SequenceNumbers);
        World {
            dice,
            bug,
            server,
            limits,
            copier,
            place: (0, 0),
            settling: None,
            topics: vec![],
            committed,
            may_repeat,
        }
    }

    fn run(mut self) -> Result<(), String> {
        for _ in 0..TURNS {
            match self.dice.below(100) {
                0..12 => self.server.commit(&mut self.dice),
                12..28 => self.server.reveal(&mut self.dice),
                28..58 => self.stream(),
                58..86 => self.copy(),
                86..97 => self.commit(),
                97..99 => self.kill(),
                _ => self.signal(),
            }
        }
        for _ in 0..10 * TURNS {
            let is_revealed = self.server.log.iter().all(|commit| commit.is_visible);
            if is_revealed && self.place.0 == self.server.log.len() && self.copier.progress().requests.is_empty() {
                return self.judge();
            }
            self.copier.resume();
            self.server.reveal(&mut self.dice);
            self.stream();
            self.copy();
        }
        Err("the snapshot does not end".into())
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn step(&mut self) -> Step {
        self.copier.step(Position(if self.has(Bug::WritesBeforeTheEnd) { u64::MAX } else { self.place.0 as u64 }))
    }

    fn stream(&mut self) {
        if self.step() == Step::List || (self.copier.holds_stream() && !self.has(Bug::StreamsWithoutKey)) {
            return;
        }
        let Some(commit) = self.server.log.get(self.place.0) else { return };
        let Some(edit) = commit.edits.get(self.place.1).copied() else {
            self.place = (self.place.0 + 1, 0);
            return;
        };
        self.place.1 += 1;
        let is_admitted = match edit.is_truncate() {
            true if self.has(Bug::ForgetsTruncates) => true,
            true => self.copier.admit_truncate(commit.id, &self.server.tables[edit.table]),
            false => self.copier.admit_change(commit.id, &self.change(edit)),
        };
        self.topics.extend(is_admitted.then_some(Written::Change(edit)));
    }

    fn change(&self, edit: Edit) -> Change {
        let old = edit.old.filter(|_| edit.new.is_none() || !self.has(Bug::ForgetsOldKeys));
        Change {
            table: self.server.tables[edit.table].clone(),
            operation: Operation::Update,
            before: old.map(|key| row(key, 0, 0)),
            after: edit.new.map(|key| row(key, edit.version, if edit.is_partial { -1 } else { edit.large })),
            unavailable: if edit.is_partial && !self.has(Bug::ForgetsLackingValues) { vec![2] } else { vec![] },
        }
    }

    fn copy(&mut self) {
        match self.step() {
            Step::Idle | Step::CatchUp => {}
            Step::List => self.list(),
            Step::Settle => {
                let logged = &self.server.log[..*self.settling.get_or_insert(self.server.log.len())];
                let is_settled = self.has(Bug::DoesNotSettle) || logged.iter().all(|commit| commit.is_visible);
                self.settling.take_if(|_| is_settled);
                self.copier.settled(is_settled);
            }
            Step::Describe(id) => {
                self.copier.described(self.server.tables.iter().find(|table| table.id == id).cloned())
            }
            Step::Read => {
                let mut chunk = self.server.chunk(&self.copier.query(), self.place.0);
                if self.has(Bug::TrustsPositions) {
                    let ids =
                        self.server.log.iter().map(|commit| (commit.id.origin, commit.id.number, commit.id.number));
                    chunk.seen = Seen::Gtids(ids.collect());
                }
                self.copier.read(chunk);
            }
            Step::Write => self.write(),
        }
    }

    /// It selects without regular expressions, which would take most of the test's time.
    fn list(&mut self) {
        let request = self.copier.request().unwrap();
        let tables = (0..TABLES.len()).filter(|table| request.kind == Kind::First || has_key(*table));
        let tables = tables.map(|table| self.server.tables[table].id.clone());
        let rest = tables.filter(|id| request.place.as_ref().is_none_or(|place| place.table <= *id)).collect();
        self.copier.listed(rest, None);
    }

    fn write(&mut self) {
        let reads = self.copier.take_rows();
        let table = TABLES.iter().position(|name| *name == reads.table.id.name).unwrap();
        let read = |row: &Row| {
            let [key, version, large] = [0, 1, 2].map(|at| row[at].as_i64().unwrap());
            Written::Read { table, key, version, large, is_first: reads.kind == Kind::First }
        };
        self.topics.extend(reads.rows.iter().map(read));
        if self.has(Bug::CommitsProgressAlone) {
            self.committed.2 = serde_json::to_string(self.copier.progress()).unwrap();
        } else if self.has(Bug::CommitsRowsAlone) {
            (self.committed.0, self.committed.1) = (self.topics.len(), self.place);
        }
    }

    fn commit(&mut self) {
        self.committed = (self.topics.len(), self.place, serde_json::to_string(self.copier.progress()).unwrap());
    }

    fn kill(&mut self) {
        self.topics.truncate(self.committed.0);
        (self.place, self.settling) = (self.committed.1, None);
        self.copier = Copier::new(serde_json::from_str(&self.committed.2).unwrap(), self.limits);
        let place = self.copier.request().and_then(|request| request.place.as_ref());
        self.may_repeat |= place.is_some_and(|place| place.key.is_empty() && place.rows > 0);
    }

    fn signal(&mut self) {
        match self.dice.below(6) {
            0 => self.copier.pause(),
            1 => self.copier.resume(),
            2 => self.copier.stop(&[]),
            _ => self.copier.add(Request::default()),
        }
    }

    fn judge(&self) -> Result<(), String> {
        let logged = self.server.log.iter().flat_map(|commit| &commit.edits);
        let changes =
            self.topics.iter().filter_map(|it| if let Written::Change(edit) = it { Some(edit) } else { None });
        let version = |edit: &Edit| has_key(edit.table).then_some(edit.version);
        if !logged.filter_map(version).eq(changes.filter_map(version)) {
            return Err("the changes in the topics are not those of the log".into());
        }
        let mut consumer = Consumer { may_repeat: self.may_repeat, ..Consumer::default() };
        self.topics
            .iter()
            .try_for_each(|written| consumer.take(*written).map_err(|why| format!("{written:?} {why}")))?;
        if consumer.rows == self.server.visible { Ok(()) } else { Err("the topics do not end as the tables".into()) }
    }
}

/// Builds the tables from their topics.
#[derive(Default)]
struct Consumer {
    rows: Rows,
    may_repeat: bool,
    /// The newest version of each key, also of deleted ones.
    versions: BTreeMap<(usize, i64), i64>,
    truncated: [i64; TABLES.len()],
    copied: BTreeSet<(usize, i64)>,
}

impl Consumer {
    fn take(&mut self, written: Written) -> Result<(), &'static str> {
        match written {
            Written::Read { table, key, is_first: true, .. } if has_key(table) && !self.copied.insert((table, key)) => {
                Err("is copied twice")
            }
            Written::Read { table, key, version, large, .. } => self.put((table, key), version, Some(large)),
            Written::Change(edit) if edit.is_truncate() => {
                self.truncated[edit.table] = edit.version;
                self.rows.retain(|(table, _), _| *table != edit.table);
                Ok(())
            }
            Written::Change(Edit { table, version, old, new, large, is_partial }) => {
                let known = old.and_then(|key| self.rows.get(&(table, key))).map_or(-1, |(_, large)| *large);
                old.map_or(Ok(()), |key| self.put((table, key), version, None))?;
                new.map_or(Ok(()), |key| self.put((table, key), version, Some(if is_partial { known } else { large })))
            }
        }
    }

    fn put(&mut self, key: (usize, i64), version: i64, large: Option<i64>) -> Result<(), &'static str> {
        match self.versions.insert(key, version) {
            Some(_) if !has_key(key.0) && !self.may_repeat => return Err("repeats a row without a key"),
            newest if has_key(key.0) && version < newest.unwrap_or(0).max(self.truncated[key.0]) => {
                return Err("is older than its topic");
            }
            _ => self.rows.remove(&key),
        };
        self.rows.extend(large.map(|large| (key, (version, large))));
        Ok(())
    }
}

#[test]
fn topics_end_as_the_tables_and_no_key_goes_back() {
    for (sight, seed) in SIGHTS.into_iter().flat_map(|sight| (0..SEEDS).map(move |seed| (sight, seed))) {
        assert_eq!(World::new(seed, sight, None).run(), Ok(()), "{sight:?} with seed {seed}");
    }
}

#[test]
fn planted_bugs_are_found() {
    let everywhere = [
        Bug::TrustsPositions,
        Bug::WritesBeforeTheEnd,
        Bug::DoesNotSettle,
        Bug::ForgetsOldKeys,
        Bug::ForgetsTruncates,
        Bug::StreamsWithoutKey,
        Bug::CommitsProgressAlone,
        Bug::CommitsRowsAlone,
    ];
    let cases = SIGHTS.into_iter().flat_map(|sight| everywhere.map(|bug| (sight, bug)));
    for (sight, bug) in cases.chain([(Sight::Xids, Bug::ForgetsLackingValues)]) {
        assert!(
            (0..2 * SEEDS).any(|seed| World::new(seed, sight, Some(bug)).run().is_err()),
            "{bug:?} passes with {sight:?}"
        );
    }
}
