//! Reads a table or a query in passes. Each pass is one query, whose rows are handed over in chunks as they arrive.

use super::columns::{Kind, describe};
use super::cursor::{Bound, Cursor, Order, Progress};
use super::settings::QuerySettings;
use super::tables::{OffsetNames, TableName, primary_key};
use super::transactions::Transactions;
use super::values::{Structs, Style};
use crate::connection::calendar::{MILLISECOND, SECOND};
use crate::connection::{Dialect, Failure, Pool, Session};
use jiff::tz::TimeZone;
use ottla_connector::{Done, Fault, Record, host, sleep};
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::mpsc;

const CHUNK_BYTES: usize = 1 << 20;
/// The rows of one timestamp share a chunk up to this size if no key orders them. Beyond it, a crash repeats them.
const CHUNK_BYTES_MAX: usize = 32 << 20;
/// A transaction reads the clock shortly before the database lists it.
const CLOCK_MARGIN: i128 = 100 * MILLISECOND;

/// What the readers of a task share.
pub(super) struct Shared {
    pub(super) settings: QuerySettings,
    pub(super) style: Style,
    pub(super) pool: Arc<Pool>,
    pub(super) transactions: Transactions,
}

/// Rows and the cursor behind them.
pub(super) struct Chunk {
    pub(super) records: Vec<Record>,
    pub(super) cursor: Cursor,
}

pub(super) struct Passes {
    shared: Arc<Shared>,
    /// None for the setting `query`.
    table: Option<TableName>,
    names: OffsetNames,
    topic: Arc<str>,
    cursor: Cursor,
    chunks: mpsc::Sender<Done<Chunk>>,
}

impl Passes {
    pub(super) fn new(
        shared: Arc<Shared>,
        table: Option<TableName>,
        names: OffsetNames,
        cursor: Cursor,
    ) -> (Passes, mpsc::Receiver<Done<Chunk>>) {
        let topic = format!("{}{}", shared.settings.prefix, table.as_ref().map_or("", |table| &table.name)).into();
        let (chunks, receiver) = mpsc::channel(1);
        (Passes { shared, table, names, topic, cursor, chunks }, receiver)
    }

    /// Runs until the receiver is dropped, or until it has sent a fault.
    pub(super) async fn run(mut self) {
        let (chunks, name) =
            (self.chunks.clone(), self.table.as_ref().map_or_else(|| "query".to_owned(), TableName::to_string));
        tokio::select! {
            biased;
            () = chunks.closed() => {}
            Err(fault) = Box::pin(self.repeat()) => drop(chunks.send(Err(fault.map(|text| format!("{name}: {text}")))).await),
        }
    }

    async fn repeat(&mut self) -> Done<Infallible> {
        let (shared, mut structs) = (self.shared.clone(), None);
        self.start(&shared).await?;
        loop {
            self.pass(&shared, &mut structs).await?;
            sleep(shared.settings.interval).await;
        }
    }

    /// Stores the first timestamp as an offset, so that "now" does not move with a restart.
    async fn start(&mut self, shared: &Shared) -> Done {
        let first = shared.settings.first_timestamp.or(shared.settings.first_timestamp_ms);
        let Some(mut first) = first.filter(|_| shared.settings.uses_timestamps() && self.cursor == Cursor::default())
        else {
            return Ok(());
        };
        if first == -1 {
            let mut session = shared.pool.take().await?;
            first = (shared.in_time(clock(&mut session)).await?.0 / MILLISECOND) as i64;
            session.release().await;
        }
        let mut cursor = Cursor::default();
        cursor.timestamp = Some(first);
        self.send(Vec::new(), cursor).await
    }

    async fn pass(&mut self, shared: &Shared, known: &mut Option<Structs>) -> Done {
        let (settings, select) = (&shared.settings, self.select("*"));
        let mut session = shared.pool.take().await?;
        let columns = shared.in_time(async { describe(&mut session, &select).await.map_err(unreadable) }).await?;
        let key = match self.table.as_ref().filter(|_| settings.uses_timestamps() && !settings.uses_numbers()) {
            Some(table) => shared.in_time(primary_key(&mut session, table)).await?,
            None => Vec::new(),
        };
        let order = Order::new(session.dialect(), &shared.style, &columns, &self.names, &key)?;
        if settings.validates && self.table.is_some() {
            order.check_not_null()?;
        }
        let structs = match known.take().filter(|structs| structs.described == columns) {
            Some(structs) => known.insert(structs),
            None => known.insert(Structs::new(
                &shared.style,
                self.table.as_ref().map(|table| table.name.as_str()),
                columns,
            )?),
        };
        let mut clauses = String::new();
        if settings.uses_numbers() || settings.uses_timestamps() {
            let bound = shared.in_time(self.bound(&mut session, &order)).await?;
            session.release().await;
            let Some(bound) = bound else { return Ok(()) };
            Box::pin(shared.transactions.outlast()).await?;
            clauses = order.clauses(&self.cursor, settings.first_number, bound)?;
            session = shared.pool.take().await?;
        }
        Box::pin(self.read(&mut session, &format!("{select}\n{clauses} {}", settings.suffix), &order, structs)).await?;
        session.release().await;
        Ok(())
    }

    fn select(&self, what: &str) -> String {
        let (settings, query) = (&self.shared.settings, self.shared.settings.query().unwrap_or_default());
        match &self.table {
            Some(table) => format!("SELECT {what} FROM {}", table.sql(self.shared.pool.url.dialect)),
            None if settings.uses_numbers() || settings.uses_timestamps() => {
                format!("SELECT {what} FROM ({query}\n) ottla_query")
            }
            None => query.to_owned(),
        }
    }

    /// Returns None if there is no new row.
    async fn bound(&self, session: &mut Session, order: &Order<'_>) -> Done<Option<Bound>> {
        let settings = &self.shared.settings;
        let Some(kind) = order.timestamp_kind() else {
            let greatest = session
                .texts(&self.select(&format!("MAX({})", order.number().unwrap_or_default())))
                .await
                .map_err(unreadable)?;
            let Some([greatest]) = greatest.first().filter(|[text]| !text.is_empty()) else { return Ok(None) };
            let greatest = greatest
                .parse()
                .map_err(|_| Fault::stuck("incrementing.column.name names a column whose numbers exceed 64 bits"))?;
            return Ok((greatest > self.cursor.incrementing.unwrap_or(settings.first_number))
                .then_some(Bound::Number(greatest)));
        };
        let (now, server_offset) = clock(session).await?;
        // Without db.timezone, MySQL's DATETIME is compared with the server's local time, as in Confluent's connector.
        let shift = if kind == Kind::Timestamp && self.shared.style.zone == TimeZone::UTC { server_offset } else { 0 };
        let end = now + shift - settings.delay.as_nanos().cast_signed() - CLOCK_MARGIN;
        // A timestamp may be cut to whole seconds, so the current second is still open.
        Ok(Some(Bound::Instant(end - end.rem_euclid(SECOND))))
    }

    async fn read(&mut self, session: &mut Session, sql: &str, order: &Order<'_>, structs: &mut Structs) -> Done {
        let (shared, host) = (self.shared.clone(), host());
        let mut rows = shared.in_time(async { session.stream(sql).await.map_err(unreadable) }).await?;
        let (mut progress, mut records, mut bytes) = (Progress::new(order, self.cursor.clone()), Vec::new(), 0);
        while let Some(row) = host
            .within(shared.settings.timeout, rows.next())
            .await
            .ok_or_else(QuerySettings::timed_out)?
            .map_err(unreadable)?
        {
            if records.is_empty() && !row.names().iter().eq(structs.described.iter().map(|column| &column.name)) {
                return Err(Fault::Retry("the columns have changed during a pass".into()));
            }
            let mark = order.mark(&row)?;
            let is_full = records.len() >= shared.settings.rows_max || bytes >= CHUNK_BYTES;
            if is_full && (progress.can_stop_before(mark) || bytes >= CHUNK_BYTES_MAX) {
                self.send(std::mem::take(&mut records), progress.before(mark)).await?;
                bytes = 0;
            }
            bytes += size_of::<Record>()
                + (0..structs.described.len()).map(|at| 32 + row.get(at).map_or(0, <[u8]>::len)).sum::<usize>();
            records.push(Record::new(self.topic.clone(), structs.of(&row)?));
            progress.pass(mark, row);
        }
        if records.is_empty() {
            return Ok(());
        }
        self.send(
            records,
            if shared.settings.suffix.is_empty() { progress.behind_mark() } else { progress.behind_limit() },
        )
        .await
    }

    async fn send(&mut self, records: Vec<Record>, cursor: Cursor) -> Done {
        self.cursor.clone_from(&cursor);
        Ok(self.chunks.send(Ok(Chunk { records, cursor })).await?)
    }
}

impl Shared {
    async fn in_time<T>(&self, work: impl Future<Output = Done<T>>) -> Done<T> {
        host().within(self.settings.timeout, Box::pin(work)).await.ok_or_else(QuerySettings::timed_out)?
    }
}

fn unreadable(failure: Failure) -> Fault {
    failure.with_remedy("read rows", "Correct the table, query or query.suffix")
}

/// Returns the database's time, and how far the local time of a MySQL server is ahead of UTC.
async fn clock(session: &mut Session) -> Done<(i128, i128)> {
    let sql = match session.dialect() {
        Dialect::Postgres => "SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint, 0",
        Dialect::MySql => {
            "SELECT FLOOR(UNIX_TIMESTAMP(NOW(3)) * 1000), TIMESTAMPDIFF(SECOND, NOW(), CONVERT_TZ(NOW(), '+00:00', @@global.time_zone))"
        }
    };
    let [now, offset] = session.texts(sql).await?.pop().unwrap_or_default();
    Ok((now.parse::<i128>()? * MILLISECOND, offset.parse::<i128>().unwrap_or(0) * SECOND))
}
