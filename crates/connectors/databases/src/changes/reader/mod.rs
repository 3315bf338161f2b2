//! The reader of all databases. It drives the stream and the copier, and keeps the offset.
//!
//! A poll ends only between events, and saves the stream, the copier and the counts of the transaction together with its
//! records. So a new reader goes on behind the last committed record, also inside of a transaction of any size.

mod beginning;
mod copying;
mod first;
mod inbox;
mod offset;
mod signal;
mod start;

use super::config::Common;
use super::config::patterns::Patterns;
use super::database::{Change, Database, Event, Offset, Operation, Position, Session, Stream};
use super::records::{Emitter, Occasion, heartbeat, notification};
use super::snapshot::{Copier, Cut, Notice, Step, Transaction};
use super::table::TableId;
use beginning::Beginning;
use inbox::Inbox;
use ottla_connector::{Done, Fault, Metric, Reader, Room, Unit, Wait, begin_wait, host};
use ottla_host::{Host, Monotonic};
use signal::Signal;
use std::sync::Arc;
use std::time::Duration;

/// The longest wait of a poll.
const POLL_WAIT: Duration = Duration::from_millis(250);
/// The wait for events while the copier waits for the database.
const COPIER_WAIT: Duration = Duration::from_millis(20);
/// Without records, the offset is saved this often, so that the database can remove its log.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);
const MEASURE_INTERVAL: Duration = Duration::from_secs(10);
/// A reader without any table lists the tables this often.
const LISTING_INTERVAL: Duration = Duration::from_secs(20);
const NO_TABLES: &str = "No table of the database is captured. Check table.include.list, whose expressions must match the whole \
                         of schema.table, the other lists, and the user's privileges.";
/// The most events between two looks at the clock.
const EVENTS_MAX: usize = 1024;

const fn gauge(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc).with_labels(&["connector", "task"])
}

const RETAINED: Metric = gauge("kafka_connect_changes_retained_log_bytes", Unit::Bytes, "Log that the database keeps");
const BEHIND: Metric =
    gauge("kafka_connect_changes_milliseconds_behind_source", Unit::Millis, "Age of the last transaction, 0 if idle");
const SNAPSHOTS: Metric = gauge("kafka_connect_changes_snapshots", Unit::Count, "Snapshots that run or wait");

pub(crate) struct ChangeReader<D: Database> {
    database: Arc<D>,
    common: Arc<Common>,
    host: Host,
    /// None during the first snapshot, and if the snapshot mode streams no changes.
    stream: Option<D::Stream>,
    /// It is open only while it has work, because servers end idle connections.
    session: Option<D::Session>,
    inbox: Option<Inbox>,
    /// The first snapshot, until it is complete. The stream and the copier wait for it.
    beginning: Option<Beginning>,
    /// The changes that the first snapshot contains, and the expressions for its tables.
    cut: Option<Cut>,
    cut_tables: Patterns,
    /// The steps of the first snapshot that are not reported yet.
    notices: Vec<Notice>,
    copier: Copier,
    emitter: Emitter,
    offset: Offset,
    /// The stored offset, if the stream does not continue it and so must not acknowledge it.
    abandoned: Option<Offset>,
    /// The transaction of the last event.
    transaction: Transaction,
    /// The time of that transaction's commit, unless the stream has been silent since.
    commit_micros: Option<i64>,
    /// The wall time in milliseconds, which is read once for many records.
    millis: i64,
    due: Due,
    /// Is shown while no table is captured.
    no_tables: Option<Wait>,
}

/// The times of the next periodic actions.
struct Due {
    save: Monotonic,
    heartbeat: Monotonic,
    measure: Monotonic,
    ping: Monotonic,
    settle: Monotonic,
    /// None once a table or a message has been found.
    listing: Option<Monotonic>,
}

impl<D: Database> ChangeReader<D> {
    pub(super) async fn open(database: Arc<D>, common: Arc<Common>, from: &Offset) -> Done<ChangeReader<D>> {
        let (host, mut offset) = (host(), from.clone());
        let mut session = database.session().await?;
        start::check_guardrail(&mut session, &common).await?;
        let start::Opened { stream, copier, first, cut, start } = start::open(&*database, &common, &mut offset).await?;
        let inbox = Inbox::open(&common, offset.get(offset::NEXT_SIGNAL).and_then(|next| next.as_i64())).await?;
        let now = host.clock.monotonic();
        let settle = if copier.progress().is_initial() { now + common.rows.snapshot_delay } else { now };
        // A new snapshot gets a moment to fix the start of the stream, so that the first offset has it.
        let save = if first.is_some() { now + SAVE_INTERVAL } else { now };
        let due = Due {
            save,
            heartbeat: now + common.rows.heartbeat_interval,
            measure: now,
            ping: now,
            settle,
            listing: Some(now + LISTING_INTERVAL),
        };
        Ok(ChangeReader {
            emitter: Emitter::new(common.clone(), &offset),
            abandoned: (offset != *from).then(|| from.clone()),
            session: first.is_none().then_some(session),
            beginning: first.map(|progress| Beginning::new(progress, start)),
            cut_tables: Patterns::of(start::snapshot_tables(&common)).map_err(Fault::Stuck)?,
            notices: Vec::new(),
            cut,
            transaction: Transaction::default(),
            commit_micros: None,
            millis: 0,
            database,
            common,
            host,
            stream,
            inbox,
            copier,
            offset,
            due,
            no_tables: None,
        })
    }

    fn now(&self) -> Monotonic {
        self.host.clock.monotonic()
    }

    fn position(&self) -> Position {
        self.stream.as_ref().map_or(Position(u64::MAX), Stream::position)
    }

    /// Works until there are records and nothing more is ready, or until the time of a poll is over.
    async fn fill(&mut self, room: &mut Room) -> Done {
        let deadline = self.now() + POLL_WAIT;
        while !room.is_full() && self.now() < deadline {
            let wait = match self.copier.step(self.position()) {
                Step::Idle => POLL_WAIT,
                Step::CatchUp => self.ping(COPIER_WAIT).await.map(|()| COPIER_WAIT)?,
                step => match Box::pin(self.copy(step, room)).await? {
                    Some(wait) => wait,
                    None => continue,
                },
            };
            let wait = if room.is_empty() { wait } else { Duration::ZERO };
            if !self.stream_events(wait, room).await? && !room.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// Handles events until the copier has a new step. Returns false if the stream had no more.
    async fn stream_events(&mut self, mut wait: Duration, room: &mut Room) -> Done<bool> {
        let step = self.copier.step(self.position());
        for count in 0..EVENTS_MAX {
            let Some(stream) = self.stream.as_mut().filter(|_| !self.copier.holds_stream()) else {
                self.host.sleep(wait).await;
                return Ok(false);
            };
            let Some(event) = stream.next(wait).await? else {
                self.commit_micros.take_if(|_| wait == POLL_WAIT);
                return Ok(false);
            };
            if count == 0 {
                (self.millis, wait) = (self.host.clock.wall().0, Duration::ZERO);
            }
            self.handle(event, room);
            if room.is_full() || self.copier.step(self.position()) != step {
                break;
            }
        }
        Ok(true)
    }

    fn handle(&mut self, event: Event, room: &mut Room) {
        match event {
            Event::Begin { transaction, id, micros } => {
                (self.transaction, self.commit_micros) = (transaction, Some(micros));
                if self.common.has_transaction_metadata && !id.is_empty() && !self.is_cut() {
                    let label = self.streaming().transaction_label(&id);
                    self.emitter.begin(id, label, micros, room);
                }
            }
            Event::Commit { micros } => {
                self.label().into_iter().for_each(|label| self.emitter.commit(label, micros, room))
            }
            Event::Change(change) => {
                self.end_listing();
                self.handle_change(change, room);
            }
            Event::Truncate(tables) => {
                for table in &tables {
                    if !self.is_copied(&table.id)
                        && self.copier.admit_truncate(self.transaction, table)
                        && !self.emitter.skips("t")
                    {
                        self.emitter.truncate(table, self.occasion(&table.id), room);
                    }
                }
            }
            Event::Message(record) => {
                self.end_listing();
                room.push(self.emitter.message(*record, self.label()));
            }
            Event::Record(record) => room.push(*record),
        }
    }

    /// The copier learns only of changes with records, because it takes them as proof that the topic has the row.
    fn handle_change(&mut self, change: Change, room: &mut Room) {
        if let (Operation::Create, Some(row)) = (change.operation, &change.after)
            && self.emitter.has_signals(&change.table)
            && self.common.rows.signal_channels.iter().any(|channel| channel == "source")
        {
            self.obey(Signal::of_row(row));
        }
        if !self.is_copied(&change.table.id)
            && self.emitter.wants(&change)
            && self.copier.admit_change(self.transaction, &change)
        {
            let occasion = self.occasion(&change.table.id);
            self.emitter.change(change, occasion, room);
        }
    }

    /// Returns whether the first snapshot contains the transaction of the last event.
    fn is_cut(&self) -> bool {
        self.cut.as_ref().is_some_and(|cut| cut.seen.holds(self.transaction))
    }

    /// Returns whether rows of the first snapshot stand for the last event.
    fn is_copied(&self, table: &TableId) -> bool {
        self.is_cut() && self.cut_tables.matches(&table.to_string())
    }

    fn obey(&mut self, signal: Result<Signal, String>) {
        if let Err(why) = signal.and_then(|signal| signal.apply(&mut self.copier)) {
            tracing::warn!(why, "a signal is ignored; correct it and send it again");
        }
    }

    fn streaming(&self) -> &D::Stream {
        self.stream.as_ref().expect("events come from a stream")
    }

    fn label(&self) -> Option<String> {
        self.emitter.transaction().map(|id| self.streaming().transaction_label(id))
    }

    fn occasion(&self, table: &TableId) -> Occasion {
        Occasion { origin: self.streaming().origin(table), label: self.label(), millis: self.millis }
    }

    /// Pings the server, unless that has happened within `interval`.
    async fn ping(&mut self, interval: Duration) -> Done {
        let now = self.now();
        if let Some(stream) = self.stream.as_mut().filter(|_| self.due.ping <= now) {
            self.due.ping = now + interval;
            stream.ping().await?;
        }
        Ok(())
    }

    /// Does the periodic work. While a table without a key is copied, the session is inside of its transaction.
    async fn tend(&mut self, room: &mut Room) -> Done {
        if self.copier.holds_stream() {
            return self.ping(POLL_WAIT).await;
        }
        while let Some((at, signal)) = self.inbox.as_mut().map_or(Ok(None), Inbox::take)? {
            self.obey(signal);
            self.offset.insert(offset::NEXT_SIGNAL.to_owned(), (at + 1).into());
        }
        if self.beginning.is_some() {
            return Ok(());
        }
        let (now, common) = (self.now(), self.common.clone());
        if self.stream.is_some() && !common.rows.heartbeat_interval.is_zero() && self.due.heartbeat <= now {
            self.due.heartbeat = now + common.rows.heartbeat_interval;
            if let Some(statement) = common.rows.heartbeat_query.as_deref().filter(|text| !text.is_empty()) {
                let failed = |why: &str| format!("heartbeat.action.query has failed: {why}");
                self.session().await?.execute(statement).await.map_err(|fault| fault.map(failed))?;
            }
            room.push(heartbeat(&common, self.host.clock.wall().0));
        }
        if self.stream.is_some() && self.copier.request().is_none() && self.due.listing.is_some_and(|due| due <= now) {
            Box::pin(self.list_tables()).await;
        }
        if self.stream.is_some() && self.session.is_some() && self.due.measure <= now {
            self.due.measure = now + MEASURE_INTERVAL;
            self.measure(room).await?;
        }
        Ok(())
    }

    /// The listing only explains a silence, so its failure does not stop the stream.
    async fn list_tables(&mut self) {
        self.due.listing = Some(self.now() + LISTING_INTERVAL);
        let listing = async { self.session().await?.tables(&Patterns::of([".*"]).map_err(Fault::Stuck)?).await };
        match listing.await {
            Ok(tables) if tables.is_empty() => _ = self.no_tables.get_or_insert_with(|| begin_wait(NO_TABLES)),
            Ok(_) => self.end_listing(),
            Err(fault) => {
                tracing::warn!(%fault, "it is unknown whether any table is captured");
                self.end_listing();
            }
        }
    }

    fn end_listing(&mut self) {
        self.due.listing = None;
        self.no_tables = None;
    }

    async fn measure(&mut self, room: &mut Room) -> Done {
        match self.session().await?.retained_bytes().await? {
            Some(bytes) => room.measure(&RETAINED, bytes as f64),
            None if self.copier.request().is_none() => self.session = None,
            None => {}
        }
        Ok(())
    }

    async fn session(&mut self) -> Done<&mut D::Session> {
        let session = match self.session.take() {
            Some(session) => session,
            None => Box::pin(self.database.session()).await?,
        };
        Ok(self.session.insert(session))
    }

    fn report(&mut self, room: &mut Room) -> bool {
        let mut notices = std::mem::take(&mut self.notices);
        notices.extend(self.copier.take_notices());
        let millis = self.host.clock.wall().0;
        for notice in &notices {
            let (event, kind) = (notice.event, notice.kind);
            match &notice.table {
                Some((table, rows, status)) => {
                    tracing::info!(%table, rows, status, ?kind, "a snapshot has left a table")
                }
                None => tracing::info!(event, ?kind, id = notice.id, "the state of a snapshot has changed"),
            }
            room.extend(notification(&self.common, notice, millis));
        }
        room.measure(&BEHIND, self.commit_micros.map_or(0, |micros| (millis - micros / 1000).max(0)) as f64);
        let snapshots = self.copier.progress().requests.len() + usize::from(self.beginning.is_some());
        room.measure(&SNAPSHOTS, snapshots as f64);
        !notices.is_empty()
    }
}

impl<D: Database> Reader for ChangeReader<D> {
    type Cursor = Offset;

    async fn poll(&mut self, cursor: &mut Offset, room: &mut Room) -> Done {
        Box::pin(self.tend(room)).await?;
        if self.beginning.is_some() {
            Box::pin(self.begin(room)).await?;
        } else {
            self.fill(room).await?;
            self.cut.take_if(|cut| self.stream.as_ref().is_some_and(|stream| cut.end <= stream.position()));
        }
        let (has_news, now) = (self.report(room), self.now());
        if has_news || !room.is_empty() || self.due.save <= now {
            self.due.save = now + SAVE_INTERVAL;
            self.stream.iter().for_each(|stream| stream.save(&mut self.offset));
            self.emitter.save(&mut self.offset);
            let first = self.beginning.as_ref().map(Beginning::progress);
            offset::save(self.copier.progress(), first, self.cut.as_ref(), &mut self.offset)?;
            cursor.clone_from(&self.offset);
        }
        Ok(())
    }

    async fn committed(&mut self, cursor: &Offset) -> Done {
        match self.stream.as_mut().filter(|_| self.abandoned.as_ref() != Some(cursor)) {
            Some(stream) => stream.acknowledge(cursor).await,
            None => Ok(()),
        }
    }
}
