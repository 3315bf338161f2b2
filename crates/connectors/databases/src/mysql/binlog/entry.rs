//! The events of a binlog, reduced to what a reader of changes needs.

use crate::changes::Operation;
use crate::mysql::gtid::{Gtid, GtidSet, Source};
use crate::mysql::image::{Damaged, Reader, Release};
use mysql_async::binlog::events::{Event, GtidEvent, PreviousGtidsEvent};

const PARTIAL_JSON: &str = "it has only a part of a JSON value; run SET PERSIST binlog_row_value_options = ''";
const COMPRESSED: &str = "MariaDB has compressed it; run SET GLOBAL log_bin_compress = OFF";
const INCIDENT: &str = "the server reports that changes are missing in its binlog here; take a new snapshot";
/// A flag of MariaDB's GTID event: a single statement follows, and no COMMIT.
const STANDALONE: u8 = 1;
/// The server sets this flag of the header if a reader that does not know the event may skip it.
const IGNORABLE: u16 = 0x80;
/// The bytes by which the head of a LOAD DATA is longer than that of other statements.
const LOAD_BYTES: usize = 13;
const UNKNOWN: &str = "it has a type that this release does not know, and may hold changes";

/// An event that is part of a transaction or statement.
#[derive(Debug)]
pub(super) struct Entry {
    /// The events of a compressed transaction all have its start and its end.
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) seconds: u32,
    pub(super) server_id: u32,
    pub(super) body: Body,
}

#[derive(Debug)]
pub(super) enum Body {
    /// MySQL's first event of a group, with the time of the commit at the first server.
    Header {
        gtid: Option<Gtid>,
        micros: Option<i64>,
    },
    /// MariaDB's first event of a group, which also stands for BEGIN.
    Opening {
        gtid: Gtid,
        is_standalone: bool,
    },
    Query {
        thread: u32,
        database: String,
        sql: String,
    },
    TableMap(MapEvent),
    Rows(RowsEvent),
    /// The statement that has caused the next rows.
    RowsQuery(String),
    Commit,
    /// The end of an XA transaction that a later group commits or rolls back.
    Prepare,
    Unreadable(Damaged),
    /// An event without meaning for this connector. Debezium's offsets count it.
    Other,
}

#[derive(Debug)]
pub(super) struct MapEvent {
    pub(super) release: Release,
    pub(super) bytes: Vec<u8>,
}

#[derive(Debug)]
pub(super) struct RowsEvent {
    pub(super) operation: Operation,
    pub(super) has_extra_data: bool,
    pub(super) bytes: Vec<u8>,
}

impl Body {
    pub(super) fn of(event: &Event, release: Release) -> Result<Body, Damaged> {
        let mut bytes = Reader(event.data());
        let code = event.header().event_type_raw();
        let rows =
            |operation| Body::Rows(RowsEvent { operation, has_extra_data: code >= 30, bytes: event.data().to_vec() });
        Ok(match code {
            2 => query(bytes, 0)?,
            18 => query(bytes, LOAD_BYTES)?,
            16 => Body::Commit,
            19 => Body::TableMap(MapEvent { release, bytes: bytes.0.to_vec() }),
            23 | 30 => rows(Operation::Create),
            24 | 31 => rows(Operation::Update),
            25 | 32 => rows(Operation::Delete),
            29 => Body::RowsQuery(String::from_utf8_lossy(bytes.0.get(1..).unwrap_or_default()).into_owned()),
            33 | 42 => header(&event.read_event().map_err(|_| Damaged("its GTID cannot be read"))?),
            34 => Body::Header { gtid: None, micros: None },
            38 => match bytes.byte()? {
                0 => Body::Prepare,
                1 => Body::Commit,
                _ => return Err(Damaged("it neither prepares nor commits its XA transaction")),
            },
            162 => {
                let (number, domain) = (bytes.little(8)?, bytes.little(4)? as u32);
                let gtid = Gtid::MariaDb { domain, server: event.header().server_id(), number };
                Body::Opening { gtid, is_standalone: bytes.byte()? & STANDALONE != 0 }
            }
            26 => Body::Unreadable(Damaged(INCIDENT)),
            39 => Body::Unreadable(Damaged(PARTIAL_JSON)),
            165..=171 => Body::Unreadable(Damaged(COMPRESSED)),
            // The variables and the file of a statement that follows.
            5 | 9 | 11 | 13 | 14 | 17 => Body::Other,
            // A filler, Group Replication's context and view, and MariaDB's copy of a statement.
            28 | 36 | 37 | 160 => Body::Other,
            _ if event.header().flags_raw() & IGNORABLE != 0 => Body::Other,
            _ => Body::Unreadable(Damaged(UNKNOWN)),
        })
    }

    /// Estimates the bytes that the event takes in memory.
    pub(super) fn size(&self) -> usize {
        size_of::<Entry>()
            + match self {
                Body::TableMap(MapEvent { bytes, .. }) | Body::Rows(RowsEvent { bytes, .. }) => bytes.len(),
                Body::Query { sql, .. } | Body::RowsQuery(sql) => sql.len(),
                Body::Header { .. }
                | Body::Opening { .. }
                | Body::Commit
                | Body::Prepare
                | Body::Unreadable(_)
                | Body::Other => 0,
            }
    }
}

fn query(mut bytes: Reader<'_>, extra_bytes: usize) -> Result<Body, Damaged> {
    let thread = bytes.little(4)? as u32;
    bytes.take(4)?;
    let database_length = bytes.byte()?;
    bytes.take(2)?;
    let variables_length = bytes.little(2)? as usize;
    bytes.take(extra_bytes + variables_length)?;
    let database = String::from_utf8_lossy(bytes.take(database_length.into())?).into_owned();
    bytes.take(1)?;
    Ok(Body::Query { thread, database, sql: String::from_utf8_lossy(bytes.0.trim_ascii()).into_owned() })
}

fn header(event: &GtidEvent) -> Body {
    let source = Source {
        uuid: u128::from_be_bytes(event.sid()),
        tag: event.tag().map(ToString::to_string).unwrap_or_default(),
    };
    let micros =
        [event.original_commit_timestamp(), event.immediate_commit_timestamp()].into_iter().find(|micros| *micros > 0);
    Body::Header { gtid: Some(Gtid::MySql { source, number: event.gno() }), micros: micros.map(u64::cast_signed) }
}

/// Returns the GTIDs of all earlier files, with which MySQL begins a file.
pub(super) fn earlier_gtids(event: &Event) -> Option<GtidSet> {
    let mut set = GtidSet::default();
    for sid in event.read_event::<PreviousGtidsEvent<'_>>().ok()?.sids() {
        let source = Source {
            uuid: u128::from_be_bytes(sid.uuid()),
            tag: sid.tag().map(ToString::to_string).unwrap_or_default(),
        };
        for interval in sid.intervals() {
            set.insert(&source, interval.start(), interval.end().checked_sub(1)?);
        }
    }
    Some(set)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mysql_async::binlog::BinlogVersion;
    use mysql_async::binlog::events::FormatDescriptionEvent;

    fn body(code: u8, flags: u8, data: &[u8]) -> Body {
        let head = [[0; 4].as_slice(), &[code], &[0; 4], &[19 + data.len() as u8, 0, 0, 0], &[0; 4], &[flags, 0]];
        let bytes = [&head.concat(), data].concat();
        let event = Event::read(&FormatDescriptionEvent::new(BinlogVersion::Version4), bytes.as_slice()).unwrap();
        Body::of(&event, Release::MySql).unwrap()
    }

    #[test]
    fn unknown_event_is_skipped_only_if_its_server_allows_that() {
        assert!(matches!(body(99, 0, &[]), Body::Unreadable(_)));
        assert!(matches!(body(99, 0x80, &[]), Body::Other));
    }

    #[test]
    fn load_data_is_a_statement() {
        let body = body(18, 0, &[[0; 27].as_slice(), b"LOAD DATA"].concat());
        assert!(matches!(&body, Body::Query { sql, .. } if sql == "LOAD DATA"), "{body:?}");
    }
}
