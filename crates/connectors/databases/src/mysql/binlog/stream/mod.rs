//! Turns the groups of the binlog into events, and moves the cursor behind each event that it returns.

mod replaying;

use super::cursor::{Cursor, Progress};
use super::group::{Collector, Ending, Group};
use super::prepared::{Prepared, Search, Searched};
use super::replay::Replay;
use super::rows::{Failure, Layouts, Rows};
use super::wire::{Received, Wire};
use crate::changes::{Event, Offset, OnFailure, Origin, Position, Stream, TableId, Transaction};
use crate::mysql::catalogue::Catalogue;
use crate::mysql::ddl::{SchemaChange, SchemaChanges};
use crate::mysql::gtid::Gtid;
use crate::mysql::image::Damaged;
use crate::mysql::place::Provenance;
use crate::mysql::server::{Server, ServerKind};
use ottla_connector::{Done, Fault, host};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

/// The steps without an event after which `next` returns.
const STEPS_MAX: usize = 20_000;
const NO_PREPARE: Damaged =
    Damaged("it commits an XA transaction whose rows are in a purged file; take a new snapshot");

pub(crate) struct BinlogStream {
    server: Arc<Server>,
    wire: Wire,
    collector: Collector,
    prepared: Prepared,
    state: State,
    /// What is returned before the next event of the binlog.
    queue: VecDeque<Queued>,
    cursor: Cursor,
    /// All groups that end at or before this position are returned.
    position: Position,
    /// The origin of the last event.
    provenance: Provenance,
    layouts: Layouts,
    catalogue: Catalogue,
    schema_changes: SchemaChanges,
}

enum State {
    Collecting,
    Searching(Box<Search>),
    Replaying(Box<Replaying>),
}

struct Replaying {
    /// The group that commits. The rows of an XA transaction come from another one.
    group: Group,
    replay: Replay,
    /// What an earlier reader has returned.
    skipped: Progress,
    /// The rows event that is being read, and the place of its next row.
    rows: Option<(Rows, Progress)>,
}

enum Queued {
    Event(Event),
    SchemaChange(SchemaChange),
}

enum Step {
    Event(Event),
    Worked,
    Waiting,
}

impl BinlogStream {
    pub(super) fn new(server: &Arc<Server>, wire: Wire, cursor: Cursor, catalogue: Catalogue) -> BinlogStream {
        BinlogStream {
            server: server.clone(),
            collector: Collector::default(),
            prepared: Prepared::default(),
            state: State::Collecting,
            queue: VecDeque::new(),
            position: wire.place.position(),
            provenance: Provenance {
                micros: host().clock.wall().0 * 1000,
                place: cursor.place.clone(),
                ..Provenance::default()
            },
            layouts: Layouts::default(),
            schema_changes: SchemaChanges::new(server),
            wire,
            cursor,
            catalogue,
        }
    }

    /// Queues the schema changes that describe all tables.
    pub(super) async fn announce_tables(&mut self) -> Done {
        let changes = self.schema_changes.of_snapshot(&mut self.catalogue).await?;
        self.queue.extend(changes.into_iter().map(Queued::SchemaChange));
        Ok(())
    }

    async fn step(&mut self, wait: Duration) -> Done<Step> {
        if let Some(queued) = self.queue.pop_front() {
            return self.dequeued(queued).await.map(Step::Event);
        }
        match std::mem::replace(&mut self.state, State::Collecting) {
            State::Collecting => self.collect(wait).await,
            State::Searching(search) => Box::pin(self.search(search, wait)).await,
            State::Replaying(mut replaying) => {
                let Some(step) = self.replay(&mut replaying, wait).await? else {
                    return Ok(self.finish(&replaying.group));
                };
                self.state = State::Replaying(replaying);
                Ok(step)
            }
        }
    }

    async fn dequeued(&mut self, queued: Queued) -> Done<Event> {
        // A statement cannot be resumed in its middle, so the cursor passes it together with its last record.
        if let State::Replaying(replaying) = &self.state
            && replaying.group.ending == Ending::Statement
            && matches!(self.queue.front(), None | Some(Queued::Event(Event::Commit { .. })))
        {
            self.cursor.leave(&replaying.group);
        }
        Ok(match queued {
            Queued::Event(event) => event,
            Queued::SchemaChange(change) => Event::Record(
                Box::pin(self.schema_changes.record(change, &self.provenance, &mut self.catalogue)).await?.into(),
            ),
        })
    }

    async fn collect(&mut self, wait: Duration) -> Done<Step> {
        match self.wire.next(wait).await? {
            Received::Entry(entry) => {
                if let Some(group) =
                    self.collector.add(&self.wire.place, entry).map_err(|why| self.wire.damaged(why))?
                {
                    self.take(group).await?;
                }
            }
            Received::Moved if !self.collector.is_inside() => {
                self.position = self.wire.place.position();
                self.cursor.follow(&self.wire.place);
                self.catalogue.disconnect();
            }
            Received::EarlierGtids(gtids) => {
                self.position = self.wire.place.position();
                if self.server.kind == ServerKind::MySqlWithGtids {
                    self.cursor.gtids.get_or_insert(gtids);
                }
            }
            Received::Moved | Received::Wrapper => {}
            Received::Nothing => return Ok(Step::Waiting),
            Received::End => return Err(self.wire.closed()),
        }
        Ok(Step::Worked)
    }

    /// Decides what happens to a complete group.
    async fn take(&mut self, group: Group) -> Done {
        let is_wanted = |gtid: &Gtid| self.server.gtid_filter.accepts(|| gtid.source_name());
        let has_rows = !self.server.settings.filters_by_gtid || group.gtid.as_ref().is_none_or(is_wanted);
        match &group.ending {
            Ending::Statement | Ending::Commit if has_rows => self.begin(group, None).await?,
            Ending::CommitPrepared(xid) if has_rows => match self.prepared.take(xid) {
                Some(prepared) => self.begin(group, Some(prepared)).await?,
                None => {
                    let xid = xid.clone();
                    self.state = State::Searching(Box::pin(Search::new(group, xid, &mut self.catalogue)).await?.into());
                }
            },
            _ => {
                self.leave(&group);
                self.prepared.note(group);
            }
        }
        Ok(())
    }

    async fn search(&mut self, mut search: Box<Search>, wait: Duration) -> Done<Step> {
        let step = match search.step(&self.server, &mut self.prepared, wait).await? {
            Searched::Found(prepared) => {
                return self.begin(search.commit, Some(*prepared)).await.map(|()| Step::Worked);
            }
            Searched::Purged => {
                self.provenance.place = search.commit.anchor.clone();
                self.tolerate(NO_PREPARE.into())?;
                self.leave(&search.commit);
                return Ok(Step::Worked);
            }
            Searched::Unfinished => Step::Worked,
            Searched::Waiting => Step::Waiting,
        };
        self.state = State::Searching(search);
        Ok(step)
    }

    async fn begin(&mut self, mut group: Group, mut prepared: Option<Group>) -> Done {
        let source = prepared.as_mut().unwrap_or(&mut group);
        let (place, thread) = (source.anchor.clone(), source.thread);
        let replay = Replay::new(&self.server, &place, std::mem::take(&mut source.contents)).await?;
        let (micros, gtid) =
            (group.micros.unwrap_or(i64::from(group.seconds) * 1_000_000), group.gtid.as_ref().map(Gtid::to_string));
        self.provenance = Provenance { micros, server_id: group.server_id, gtid, place, row: 0, thread, query: None };
        if group.ending != Ending::Statement {
            let by_place = || format!("file={},pos={}", group.anchor.file, group.anchor.offset);
            let id = self
                .server
                .common
                .has_transaction_metadata
                .then(|| self.provenance.gtid.clone().unwrap_or_else(by_place));
            self.queue.push_back(Queued::Event(Event::Begin {
                transaction: self.transaction(&group),
                id: id.unwrap_or_default(),
                micros,
            }));
        }
        self.state =
            State::Replaying(Replaying { skipped: self.cursor.enter(&group), group, replay, rows: None }.into());
        Ok(())
    }

    /// Returns the name that a group has in the set S.
    fn transaction(&self, group: &Group) -> Transaction {
        match (self.server.kind, &group.gtid) {
            (ServerKind::MySqlWithGtids, Some(Gtid::MySql { source, number })) => {
                Transaction { origin: source.origin(), number: *number }
            }
            (ServerKind::MySqlWithGtids, _) => Transaction::default(),
            (ServerKind::MySqlWithoutGtids | ServerKind::MariaDb, _) => {
                group.anchor.at(group.anchor.offset + 1).transaction()
            }
        }
    }

    fn finish(&mut self, group: &Group) -> Step {
        self.layouts.end_group();
        self.leave(group);
        if group.ending == Ending::Statement {
            Step::Worked
        } else {
            Step::Event(Event::Commit { micros: self.provenance.micros })
        }
    }

    fn leave(&mut self, group: &Group) {
        self.cursor.leave(group);
        self.position = self.cursor.place.position();
    }

    /// Returns the fault, unless `event.processing.failure.handling.mode` skips the event.
    fn tolerate(&self, failure: Failure) -> Done {
        let why = match failure {
            Failure::Task(fault) => return Err(fault),
            Failure::Event(why) => {
                format!("the binlog event at {} cannot be read, because {why}", self.provenance.place)
            }
        };
        match self.server.common.on_failure {
            OnFailure::Fail => {
                return Err(Fault::Stuck(format!("{why}. event.processing.failure.handling.mode=warn skips it")));
            }
            OnFailure::Warn => tracing::warn!("{why}. It is skipped"),
            OnFailure::Skip => {}
        }
        ottla_connector::report_skipped(&why);
        Ok(())
    }
}

impl Stream for BinlogStream {
    async fn next(&mut self, mut wait: Duration) -> Done<Option<Event>> {
        for _ in 0..STEPS_MAX {
            match self.step(wait).await? {
                Step::Event(event) => return Ok(Some(event)),
                Step::Waiting => break,
                // Between groups the position may have moved, for which a snapshot waits.
                Step::Worked if matches!(self.state, State::Collecting) && !self.collector.is_inside() => {
                    wait = Duration::ZERO
                }
                Step::Worked => {}
            }
        }
        Ok(None)
    }

    /// Between groups, only the changes that announce the tables are queued. A snapshot waits for them, unless its
    /// table has no key.
    fn position(&self) -> Position {
        let is_announcing = matches!(self.state, State::Collecting) && !self.queue.is_empty();
        if is_announcing { Position::default() } else { self.position }
    }

    /// The server sends all events and heartbeats by itself, and needs no sign of life.
    async fn ping(&mut self) -> Done {
        Ok(())
    }

    fn save(&self, offset: &mut Offset) {
        self.cursor.write(offset);
    }

    fn origin(&self, table: &TableId) -> Origin {
        self.provenance.origin(&table.namespace, Some(&table.name))
    }

    /// The server purges its binlog by age, whoever has read it.
    async fn acknowledge(&mut self, _: &Offset) -> Done {
        Ok(())
    }
}
