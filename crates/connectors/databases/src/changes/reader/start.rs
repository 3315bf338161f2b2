//! Decides by `snapshot.mode` and the stored offset what a new reader streams and copies.

use super::first::StreamStart;
use super::offset::{self, UNSTREAMED};
use crate::changes::config::patterns::{self, Patterns};
use crate::changes::config::rows::{Guardrail, SnapshotMode};
use crate::changes::config::{Common, uuid};
use crate::changes::database::{Database, Offset, Session, Start};
use crate::changes::snapshot::{Copier, Cut, FirstProgress, Kind, Limits, Progress, Request};
use ottla_connector::{Done, Fault, host};

/// Larger chunks need more memory and are not faster.
const CHUNK_ROWS_MAX: usize = 2039;
const TOUCHED_BYTES_MAX: usize = 8 << 20;

/// The meaning of a snapshot mode.
struct Plan {
    copies_at_first: bool,
    copies_always: bool,
    copies_if_gone: bool,
    streams: bool,
}

/// What a new reader does.
pub(super) struct Opened<S> {
    /// None if no changes are streamed.
    pub(super) stream: Option<S>,
    pub(super) copier: Copier,
    /// The first snapshot, which precedes the stream and the copier.
    pub(super) first: Option<FirstProgress>,
    pub(super) cut: Option<Cut>,
    pub(super) start: StreamStart,
}

/// Opens the stream and the copier. It clears an offset that cannot be continued.
pub(super) async fn open<D: Database>(database: &D, common: &Common, stored: &mut Offset) -> Done<Opened<D::Stream>> {
    let plan = Plan::of(common);
    let mut opened = plan.resume(common, stored)?;
    let has_position = !stored.is_empty() && !stored.contains_key(UNSTREAMED);
    if !plan.streams {
        stored.extend((!has_position).then(|| (UNSTREAMED.to_owned(), true.into())));
        return Ok(opened);
    }
    let mut start = database.stream(has_position.then_some(&*stored)).await?;
    // The rows that were copied without a stream may have changed since.
    let is_copying = opened.first.is_some() || opened.copier.progress().is_initial();
    let mut has_gap = !has_position && !stored.is_empty() && is_copying;
    if let (Start::Gone(why), true) = (&start, plan.copies_if_gone) {
        tracing::warn!(why, "the tables are copied again; rows that were deleted meanwhile get no record");
        stored.retain(|name, _| name == offset::NEXT_SIGNAL);
        start = database.stream(None).await?;
        has_gap = true;
    }
    if has_gap {
        opened.copier = Copier::new(Progress::default(), limits(common));
        opened.first = Some(FirstProgress::new(new_id()));
        opened.cut = None;
    }
    opened.start = if has_position && !has_gap { StreamStart::Fixed } else { StreamStart::Free };
    opened.stream = Some(refuse_gap(start)?);
    stored.shift_remove(UNSTREAMED);
    Ok(opened)
}

/// Opens the stream again at the reader's offset. If the log is gone, the next reader decides what follows.
pub(super) async fn reopen<D: Database>(database: &D, offset: &Offset) -> Done<D::Stream> {
    match Box::pin(database.stream_again(offset)).await? {
        Start::Open(stream) => Ok(stream),
        Start::Gone(why) => Err(Fault::Retry(why)),
    }
}

/// Counts the captured tables if there is a limit.
pub(super) async fn check_guardrail(session: &mut impl Session, common: &Common) -> Done {
    let limit = common.rows.tables_max;
    let count = if limit > 0 { session.tables(&Patterns::of([".*"]).map_err(Fault::Stuck)?).await?.len() } else { 0 };
    let text =
        format!("{count} tables are captured, but guardrail.collections.max is {limit}; raise it or capture fewer");
    match common.rows.guardrail {
        _ if count <= limit => {}
        Guardrail::Warn => tracing::warn!("{text}"),
        Guardrail::Fail => return Err(Fault::Stuck(text)),
    }
    Ok(())
}

impl Plan {
    fn of(common: &Common) -> Plan {
        let rows = &common.rows;
        let initial = Plan { copies_at_first: true, copies_always: false, copies_if_gone: false, streams: true };
        match rows.snapshot_mode {
            SnapshotMode::Initial => initial,
            SnapshotMode::Always => Plan { copies_always: true, copies_if_gone: true, ..initial },
            SnapshotMode::InitialOnly => Plan { streams: false, ..initial },
            SnapshotMode::NoData => Plan { copies_at_first: false, ..initial },
            SnapshotMode::WhenNeeded => Plan { copies_if_gone: true, ..initial },
            SnapshotMode::ConfigurationBased => Plan {
                copies_at_first: rows.copies_data,
                copies_if_gone: rows.copies_if_gone,
                streams: rows.starts_stream,
                ..initial
            },
        }
    }

    /// Returns the snapshots that an offset leaves to do, or that the mode begins.
    fn resume<S>(&self, common: &Common, stored: &Offset) -> Done<Opened<S>> {
        let may_copy = self.copies_at_first || self.copies_if_gone;
        let mut progress = offset::progress(stored)?;
        let mut first = offset::first(stored)?;
        let mut cut = offset::cut(stored)?;
        let is_copying = first.is_some() || progress.is_initial();
        if first.take_if(|_| !may_copy).is_some() {
            cut = None;
        }
        progress.requests.retain(|request| may_copy || !request.kind.is_initial());
        let mut copier = Copier::new(progress, limits(common));
        if stored.is_empty() {
            first = self.copies_at_first.then(|| FirstProgress::new(new_id()));
        } else if !is_copying && (self.copies_always || (self.copies_at_first && offset::is_in_snapshot(stored))) {
            // The topics have rows already, so they need every delete behind the offset.
            let tables = snapshot_tables(common);
            copier.add(Request { id: new_id(), kind: Kind::Initial, tables, ..Request::default() });
        }
        Ok(Opened { stream: None, copier, first, cut, start: StreamStart::None })
    }
}

fn refuse_gap<S>(start: Start<S>) -> Done<S> {
    match start {
        Start::Open(stream) => Ok(stream),
        Start::Gone(why) if why.contains("snapshot.mode") => Err(Fault::Stuck(why)),
        Start::Gone(why) => {
            let why = why.trim_end_matches('.');
            Err(Fault::Stuck(format!("{why}. With snapshot.mode=when_needed, the tables are copied again.")))
        }
    }
}

pub(super) fn limits(common: &Common) -> Limits {
    let initial_rows = common.rows.fetch_size.filter(|rows| *rows > 0).unwrap_or(CHUNK_ROWS_MAX).min(CHUNK_ROWS_MAX);
    Limits { initial_rows, incremental_rows: common.rows.chunk_size, touched_bytes: TOUCHED_BYTES_MAX }
}

/// Returns the expressions for the tables of an initial snapshot.
pub(super) fn snapshot_tables(common: &Common) -> Vec<String> {
    patterns::split(common.rows.snapshot_tables.as_deref().filter(|list| !list.is_empty()).unwrap_or(".*"))
}

fn new_id() -> String {
    let mut id = [0; 16];
    host().chance.fill("snapshot id", &mut id);
    uuid(id)
}
