//! The stream of a replication slot as events.
//!
//! Why no change is lost: the slot advances only to the field `lsn_commit` of an offset that Kafka has committed. That
//! field moves only behind a commit, or by a keepalive between transactions, so all changes before it are records.

mod messages;
mod place;
mod shared_keys;
mod tables;

pub(super) use messages::Messages;
pub(super) use place::Place;

use super::catalogue;
use super::server::{CLOCK_US, LOG_END, Server, Stamp, VERSION_14, literal, quote};
use super::settings::FlushMode;
use super::wire::pgoutput::{self, Message, Relation, Tuple};
use super::wire::{Connection, Received, Replication, Status};
use crate::changes::{Change, Event, Offset, Operation, Origin, Position, Stream, TableId, Transaction};
use ottla_connector::{Done, host};
use ottla_host::Monotonic;
use place::{Mark, Step};
use shared_keys::WrittenRows;
use std::sync::Arc;
use std::time::Duration;
use tables::Tables;

/// The most reads for one event. Changes of other tables must not hold up the reader's other work.
const READS_MAX: usize = 16;
/// The server flushes its log up to the end of a commit, or else in whole pages.
const PAGE_BYTES: u64 = 8192;
/// The longest wait until a commit is visible. Its synchronous standby may be this stream, so the wait must end.
const COMMIT_WAIT: Duration = Duration::from_secs(10);
const COMMIT_POLL: Duration = Duration::from_millis(20);
const UNDEFINED_OBJECT: &str = "42704";
const OLDER_SLOT: &str = "The slot is older than publication.name. Drop the slot, and reset the connector's offsets";

pub(crate) struct PostgresStream {
    server: Arc<Server>,
    replication: Replication,
    /// For the catalogue.
    connection: Connection,
    messages: Arc<Messages>,
    tables: Tables,
    written: WrittenRows,
    /// The create that follows the last change, for a row that has shared its key.
    repair: Option<Change>,
    place: Place,
    open: Option<Open>,
    /// The last event, or the last message that was dropped.
    mark: Mark,
    /// The time of the last transaction.
    micros: i64,
    tail: Tail,
    /// The slot's `catalog_xmin`, and when it is read again.
    xmin: (Option<u32>, Monotonic),
}

/// The transaction that is being sent.
struct Open {
    xid: u32,
    upstream: Option<(String, u64)>,
    /// When the wait for its commit ends, for all its tables.
    awaited_until: Option<Monotonic>,
}

/// The flushed log may end inside a record, and keepalives report only the end of the record before it.
/// A later keepalive without a request shows that the server waits for more log, so no transaction ends in between.
#[derive(Default)]
struct Tail {
    /// Such an end, and the server's time when it was read.
    awaited: Option<(u64, i64)>,
    reached: u64,
}

impl PostgresStream {
    pub(super) async fn open(
        server: Arc<Server>,
        messages: Arc<Messages>,
        mut connection: Connection,
        place: Place,
    ) -> Done<PostgresStream> {
        let [timeout] = connection.row("SELECT setting FROM pg_settings WHERE name = 'wal_sender_timeout'").await?;
        let third = Some(Duration::from_millis(timeout.parse()?) / 3).filter(|third| !third.is_zero());
        let interval = third.unwrap_or(Duration::MAX).min(server.settings.status_interval);
        let command = start_command(&server, place.commit);
        let replication = server.connect_for_replication().await?.replicate(&command, interval).await?;
        let (tables, mark, tail) = Default::default();
        Ok(PostgresStream {
            open: None,
            written: WrittenRows::default(),
            repair: None,
            micros: host().clock.wall().0 * 1000,
            xmin: (None, Monotonic(0)),
            server,
            replication,
            connection,
            messages,
            tables,
            place,
            mark,
            tail,
        })
    }

    async fn keepalive(&mut self, lsn: u64, sent_us: i64, wants_reply: bool) -> Done {
        if self.open.is_none() {
            self.place.skip_to(lsn);
            let awaited = self.tail.awaited.take_if(|(_, read_us)| sent_us > *read_us && !wants_reply);
            self.tail.reached = awaited.map_or(self.tail.reached, |(end, _)| end);
        }
        if wants_reply {
            self.replication.report(Status::Arrived(lsn)).await?;
        }
        Ok(())
    }

    async fn event(&mut self, lsn: u64, message: Message<'_>) -> Done<Option<Event>> {
        match message {
            Message::Begin { xid, committed_us } => return self.begin(lsn, xid, committed_us).await.map(Some),
            Message::Commit { end } => {
                self.mark = Mark { lsn: end, number: 0 };
                self.written = WrittenRows::default();
                self.place.complete(end, self.open.take().map(|open| open.xid), self.micros);
                return Ok(Some(Event::Commit { micros: self.micros }));
            }
            Message::Origin { name, lsn } => {
                self.open.iter_mut().for_each(|open| open.upstream = Some((name.into(), lsn)))
            }
            Message::Relation(table) => Box::pin(self.learn(&table)).await?,
            Message::Type => {}
            Message::Insert { relation, new } => {
                return self.change(lsn, relation, Operation::Create, [None, Some(new)]).await;
            }
            Message::Update { relation, old, new } => {
                return self.change(lsn, relation, Operation::Update, [old, Some(new)]).await;
            }
            Message::Delete { relation, old } => {
                return self.change(lsn, relation, Operation::Delete, [Some(old), None]).await;
            }
            Message::Truncate { relations } => return self.truncate(lsn, &relations),
            Message::Logical { prefix, content, .. } => return Ok(self.message(lsn, prefix, content)),
        }
        Ok(None)
    }

    async fn begin(&mut self, lsn: u64, xid: u32, micros: i64) -> Done<Event> {
        self.open = Some(Open { xid, upstream: None, awaited_until: None });
        (self.mark, self.micros) = (Mark { lsn, number: 0 }, micros);
        if !self.server.settings.xmin_interval.is_zero() {
            Box::pin(self.read_xmin()).await?;
        }
        let id = if self.server.common.has_transaction_metadata { xid.to_string() } else { String::new() };
        Ok(Event::Begin { transaction: Transaction { origin: 0, number: xid.into() }, id, micros })
    }

    /// A repair counts as a further change at the position of the change before it.
    fn take_repair(&mut self) -> Option<Event> {
        let create = self.repair.take()?;
        self.pass(Step::Insert, self.mark.lsn, 1).then_some(Event::Change(create))
    }

    /// The server sends a transaction when its commit is in the log. Other sessions see it later, with a synchronous
    /// standby much later. Until then the catalogue lacks the keys, types and defaults that the transaction has made.
    async fn learn(&mut self, relation: &Relation<'_>) -> Done {
        let (host, table) = (host(), TableId::new(relation.schema, relation.name));
        if let Some(open) = self.open.as_mut().filter(|_| self.server.captures(&table)) {
            while catalogue::is_being_altered(&mut self.connection, relation.oid, open.xid).await? {
                let now = host.clock.monotonic();
                if now >= *open.awaited_until.get_or_insert(now + COMMIT_WAIT) {
                    tracing::warn!(
                        %table,
                        xid = open.xid,
                        "a commit is not visible, so records may lack its new types and defaults; check synchronous_standby_names"
                    );
                    break;
                }
                host.sleep(COMMIT_POLL).await;
            }
        }
        let earlier = self.tables.described(relation.oid);
        self.tables.learn(relation, &mut self.connection, &self.server).await?;
        if let Some(earlier) = earlier.filter(|earlier| self.tables.described(relation.oid).as_ref() != Some(earlier)) {
            self.written.forget_table(&earlier.id);
        }
        Ok(())
    }

    async fn read_xmin(&mut self) -> Done {
        let (now, settings) = (host().clock.monotonic(), &self.server.settings);
        if self.xmin.1 <= now {
            let query =
                format!("SELECT catalog_xmin FROM pg_replication_slots WHERE slot_name = {}", literal(&settings.slot));
            let [xmin] = self.connection.row(&query).await?;
            self.xmin = (xmin.parse().ok(), now + settings.xmin_interval);
        }
        Ok(())
    }

    /// Moves behind an event. Returns false if the offset covers it.
    fn pass(&mut self, step: Step, lsn: u64, changes: usize) -> bool {
        self.mark = self.mark.next(lsn, changes as u64);
        match &self.open {
            Some(open) => self.place.pass(step, self.mark, open.xid, self.micros),
            None => {
                self.place.complete(lsn, None, self.micros);
                true
            }
        }
    }

    async fn change(
        &mut self,
        lsn: u64,
        oid: u32,
        operation: Operation,
        rows: [Option<Tuple<'_>>; 2],
    ) -> Done<Option<Event>> {
        let step = match operation {
            Operation::Create => Step::Insert,
            Operation::Update => Step::Update,
            Operation::Delete => Step::Delete,
        };
        let is_new = self.pass(step, lsn, 1);
        let Some(table) = self.tables.get(oid)?.filter(|table| is_new || table.shares_keys) else { return Ok(None) };
        let [old, new] = rows;
        if let Some(new) = new.as_ref().filter(|new| table.lacks_label(new)) {
            Box::pin(table.refresh(new, &mut self.connection, &self.server)).await?;
        }
        let change = table.change(operation, old, new, &self.server)?;
        if table.shares_keys {
            self.repair = self.written.note(&change);
        }
        Ok(is_new.then_some(Event::Change(change)))
    }

    fn truncate(&mut self, lsn: u64, oids: &[u32]) -> Done<Option<Event>> {
        let mut tables = Vec::new();
        for oid in oids {
            tables.extend(self.tables.get(*oid)?.map(|logged| logged.table()));
        }
        tables.iter().for_each(|table| self.written.forget_table(&table.id));
        Ok((!tables.is_empty() && self.pass(Step::Truncate, lsn, tables.len())).then_some(Event::Truncate(tables)))
    }

    fn message(&mut self, lsn: u64, prefix: &str, content: &[u8]) -> Option<Event> {
        let source =
            self.pass(Step::Message, lsn, 0).then(|| self.server.common.source(self.origin(&TableId::new("", ""))))?;
        Some(Event::Message(self.messages.record(prefix, content, source, host().clock.wall().0)?.into()))
    }
}

impl Stream for PostgresStream {
    async fn next(&mut self, mut wait: Duration) -> Done<Option<Event>> {
        if let Some(event) = self.take_repair() {
            return Ok(Some(event));
        }
        for _ in 0..READS_MAX {
            while let Some(received) = self.replication.buffered(&[(UNDEFINED_OBJECT, OLDER_SLOT)])? {
                match received {
                    Received::Keepalive { lsn, sent_us, wants_reply } => {
                        self.keepalive(lsn, sent_us, wants_reply).await?
                    }
                    Received::Data { lsn, message } => {
                        let event = self.event(lsn, pgoutput::decode(&message)?).await?;
                        if let Some(event) = event.or_else(|| self.take_repair()) {
                            return Ok(Some(event));
                        }
                    }
                }
                wait = Duration::ZERO;
            }
            if !self.replication.fill(wait).await? {
                break;
            }
        }
        Ok(None)
    }

    fn position(&self) -> Position {
        Position(self.place.commit.max(self.tail.reached))
    }

    async fn ping(&mut self) -> Done {
        // With this setting, the server also waits for standbys while it has log to send.
        let waits = "coalesce(current_setting('synchronized_standby_slots', true), '')";
        let [end, now_us, standbys] = self.connection.row(&format!("SELECT {LOG_END}, {CLOCK_US}, {waits}")).await?;
        let end: u64 = end.parse()?;
        if end.is_multiple_of(PAGE_BYTES) && standbys.is_empty() && self.tail.awaited.is_none() {
            self.tail.awaited = Some((end, now_us.parse()?));
        }
        // A server that waits sends a keepalive to a client that seems to be behind.
        self.replication.report(Status::Arrived(0)).await
    }

    fn save(&self, offset: &mut Offset) {
        self.place.save(offset);
    }

    fn origin(&self, table: &TableId) -> Origin {
        let stamp = Stamp {
            micros: self.micros,
            xid: self.open.as_ref().map(|open| open.xid),
            lsn: self.mark.lsn,
            last_commit: Some(self.place.commit),
            xmin: self.xmin.0,
            upstream: self.open.as_ref().and_then(|open| open.upstream.as_ref()),
        };
        self.server.origin(table, &stamp)
    }

    fn transaction_label(&self, id: &str) -> String {
        format!("{id}:{}", self.mark.lsn)
    }

    async fn acknowledge(&mut self, offset: &Offset) -> Done {
        // An offset that was given up may be of another log, and lie ahead. The server would accept it and skip changes.
        let lsn = Place::acknowledged(offset).filter(|lsn| *lsn <= self.place.commit);
        match lsn.filter(|_| self.server.settings.flush_mode() != FlushMode::Manual) {
            Some(lsn) => self.replication.report(Status::Stored(lsn)).await,
            None => Ok(()),
        }
    }
}

/// Writes a position as PostgreSQL does.
pub(super) fn lsn_text(lsn: u64) -> String {
    format!("{:X}/{:X}", lsn >> 32, lsn as u32)
}

/// The grammar of replication commands knows no escapes other than a doubled quote.
fn start_command(server: &Server, from: u64) -> String {
    let publication = quote(&server.settings.publication);
    let mut options = vec![("proto_version", "1"), ("publication_names", publication.as_str())];
    options.extend((server.version >= VERSION_14).then_some(("messages", "true")));
    options.retain(|(name, _)| server.settings.stream_options().all(|(given, _)| given != *name));
    options.extend(server.settings.stream_options());
    let options = options.iter().map(|(name, value)| format!("{} '{}'", quote(name), value.replace('\'', "''")));
    let (slot, options) = (quote(&server.settings.slot), options.collect::<Vec<_>>().join(", "));
    format!("START_REPLICATION SLOT {slot} LOGICAL {} ({options})", lsn_text(from))
}
