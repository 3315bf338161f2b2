//! Decides by `snapshot.mode` and the stored offset what a new reader streams and copies.

use super::offset::{self, UNSTREAMED};
use crate::changes::config::rows::{Guardrail, SnapshotMode};
use crate::changes::config::{Common, patterns, uuid};
use crate::changes::database::{Database, Offset, Session, Start};
use crate::changes::snapshot::{Copier, Kind, Limits, Request};
use ottla_connect::{Done, Fault, host};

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

/// Opens the stream and the copier. It clears an offset that cannot be continued.
pub(super) async fn open<D: Database>(
    database: &D,
    common: &Common,
    stored: &mut Offset,
) -> Done<(Option<D::Stream>, Copier)> {
    let plan = Plan::of(common);
    let mut progress = offset::progress(stored)?;
    let mut kind = match (stored.is_empty(), progress.is_initial()) {
        (true, _) => plan.copies_at_first.then_some(Kind::First),
        (false, true) => None,
        (false, false) => {
            (plan.copies_always || (plan.copies_at_first && offset::is_in_snapshot(stored))).then_some(Kind::Initial)
        }
    };
    let has_position = !stored.is_empty() && !stored.contains_key(UNSTREAMED);
    let mut stream = None;
    if plan.streams {
        let mut start = database.stream(Some(&*stored).filter(|_| has_position)).await?;
        // The rows that were copied without a stream may have changed since.
        let mut has_gap = !has_position && !stored.is_empty() && progress.is_initial();
        if let (Start::Gone(why), true) = (&start, plan.copies_if_gone) {
            tracing::warn!(why, "the tables are copied again; rows that were deleted meanwhile get no record");
            stored.retain(|name, _| name == offset::NEXT_SIGNAL);
            (start, has_gap) = (database.stream(None).await?, true);
        }
        if has_gap {
            (progress, kind) = (Default::default(), Some(Kind::Initial));
        }
        stream = Some(opened(start)?);
        stored.shift_remove(UNSTREAMED);
    } else if !has_position {
        stored.insert(UNSTREAMED.to_owned(), true.into());
    }
    progress.requests.retain(|request| plan.copies_at_first || plan.copies_if_gone || !request.kind.is_initial());
    let mut copier = Copier::new(progress, limits(common));
    kind.into_iter().for_each(|kind| copier.add(initial(common, kind)));
    Ok((stream, copier))
}

/// Counts the captured tables if there is a limit.
pub(super) async fn check_guardrail(session: &mut impl Session, common: &Common) -> Done {
    let limit = common.rows.tables_max;
    let count = if limit > 0 { session.tables().await?.len() } else { 0 };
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
}

fn opened<S>(start: Start<S>) -> Done<S> {
    match start {
        Start::Open(stream) => Ok(stream),
        Start::Gone(why) if why.contains("snapshot.mode") => Err(Fault::Stuck(why)),
        Start::Gone(why) => {
            let why = why.trim_end_matches('.');
            Err(Fault::Stuck(format!("{why}. With snapshot.mode=when_needed, the tables are copied again.")))
        }
    }
}

fn limits(common: &Common) -> Limits {
    let initial_rows = common.rows.fetch_size.filter(|rows| *rows > 0).unwrap_or(CHUNK_ROWS_MAX).min(CHUNK_ROWS_MAX);
    Limits { initial_rows, incremental_rows: common.rows.chunk_size, touched_bytes: TOUCHED_BYTES_MAX }
}

fn initial(common: &Common, kind: Kind) -> Request {
    let mut id = [0; 16];
    host().chance.fill("snapshot id", &mut id);
    let tables = common.rows.snapshot_tables.as_deref().filter(|list| !list.is_empty()).unwrap_or(".*");
    Request { id: uuid(id), kind, tables: patterns::split(tables), ..Request::default() }
}
