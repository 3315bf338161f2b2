//! A connection on which the server sends its binlog.

use super::entry::{Body, Entry, earlier_gtids};
use crate::changes::TableId;
use crate::connection::mysql;
use crate::mysql::gtid::GtidSet;
use crate::mysql::image::{Damaged, Reader, Release, TableMap, table_number};
use crate::mysql::place::{FIRST_EVENT, Place};
use crate::mysql::server::{Server, ServerKind};
use futures_util::StreamExt;
use mysql_async::binlog::BinlogChecksumAlg;
use mysql_async::binlog::events::{Event, TransactionPayloadEvent};
use mysql_async::prelude::Queryable;
use mysql_async::{BinlogStream, BinlogStreamRequest, Sid};
use ottla_connector::{Done, Fault, host};
use ottla_host::Host;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

const HEARTBEAT_NS: u64 = 500_000_000;
const CANNOT_SEND: u16 = 1236;
const ROTATE: u8 = 4;
const FORMAT: u8 = 15;
const HEARTBEAT: u8 = 27;
const EARLIER_GTIDS: u8 = 35;
const COMPRESSED_TRANSACTION: u8 = 40;
/// STOP, and MariaDB's BINLOG_CHECKPOINT, GTID_LIST and START_ENCRYPTION.
const BETWEEN_GROUPS: [u8; 4] = [3, 161, 163, 164];
/// A format event has this many bytes for the version of its server.
const VERSION_BYTES: usize = 50;
const PRIVILEGE: &str = "REPLICATION SLAVE";

/// Where the server begins to send.
pub(super) enum Request<'a> {
    /// Follows the binlog from a place on.
    From(&'a Place),
    /// Follows the binlog, and skips these transactions.
    Behind(&'a GtidSet),
    /// Reads from a place to the end. The server id 0 leaves the connection that follows the binlog alone.
    Again(&'a Place),
}

pub(super) enum Received {
    Entry(Entry),
    /// The place of the connection has moved outside of a group.
    Moved,
    EarlierGtids(GtidSet),
    /// A compressed transaction. The driver returns its events next.
    Wrapper,
    Nothing,
    End,
}

pub(super) struct Wire {
    server: Arc<Server>,
    host: Host,
    events: BinlogStream,
    /// The end of the last event.
    pub(super) place: Place,
    /// The start of the last event that was not compressed.
    start: u64,
    /// The server that has written the present file. The first event of each file names it.
    release: Option<Release>,
    /// The time for which this connection has waited since its last event.
    silence: Duration,
    captured_names: HashMap<TableId, bool>,
    captured_numbers: HashMap<u64, bool>,
}

impl Wire {
    /// The inner error is the server's reason why it cannot send what is requested.
    pub(super) async fn open(server: &Arc<Server>, request: Request<'_>) -> Done<Result<Wire, String>> {
        let mut connection = mysql::connect(&server.endpoint).await?;
        let set = server.endpoint.awaiting(connection.query_drop(session_settings(server, &request))).await;
        set.map_err(|error| server.fault(&error))?;
        let events = server.endpoint.awaiting(Box::pin(connection.get_binlog_stream(dump(server, &request)?))).await;
        let mut wire = Wire {
            server: server.clone(),
            host: host(),
            events: events.map_err(|error| server.fault_without(PRIVILEGE, &error))?,
            place: Place::default(),
            start: 0,
            release: None,
            silence: Duration::ZERO,
            captured_names: HashMap::new(),
            captured_numbers: HashMap::new(),
        };
        // The name of the file and its format come first.
        for _ in 0..2 {
            match server.endpoint.awaiting(wire.events.next()).await {
                Some(Ok(event)) => drop(wire.receive(&event).map_err(|why| wire.damaged(why))?),
                Some(Err(mysql_async::Error::Server(error))) if error.code == CANNOT_SEND => {
                    return Ok(Err(error.message));
                }
                Some(Err(error)) => return Err(server.fault_without(PRIVILEGE, &error)),
                None => return Err(wire.closed()),
            }
        }
        Ok(Ok(wire))
    }

    pub(super) async fn next(&mut self, wait: Duration) -> Done<Received> {
        let Some(event) = self.host.within(wait, self.events.next()).await else {
            self.silence += wait;
            if self.silence > self.server.settings.silence_max {
                let endpoint = &self.server.endpoint;
                return Err(Fault::Retry(format!(
                    "the database at {endpoint} has sent nothing for connect.keep.alive.interval.ms"
                )));
            }
            return Ok(Received::Nothing);
        };
        self.silence = Duration::ZERO;
        match event {
            Some(Ok(event)) => self.receive(&event).map_err(|why| self.damaged(why)),
            Some(Err(error)) => Err(self.server.fault(&error)),
            None => Ok(Received::End),
        }
    }

    pub(super) fn closed(&self) -> Fault {
        Fault::Retry(format!(
            "the database at {} has stopped sending its binlog at {}",
            self.server.endpoint, self.place
        ))
    }

    pub(super) fn damaged(&self, why: Damaged) -> Fault {
        Fault::Retry(format!("the binlog event at {} cannot be read, because {why}", self.place.at(self.start)))
    }

    fn receive(&mut self, event: &Event) -> Result<Received, Damaged> {
        let header = event.header();
        let code = header.event_type_raw();
        if code == ROTATE {
            return self.rotate(Reader(event.data())).map(|()| Received::Moved);
        }
        // Events that the server makes up or has compressed have no position. The others have its low 32 bits.
        if header.log_pos() != 0 {
            let step = header.log_pos().wrapping_sub(self.place.offset as u32);
            let is_backwards = step > u32::MAX / 4 * 3;
            self.place.offset += if is_backwards { 0 } else { u64::from(step) };
            self.start = self.place.offset.saturating_sub(header.event_size().into());
        }
        Ok(match code {
            EARLIER_GTIDS => Received::EarlierGtids(earlier_gtids(event).ok_or(Damaged("its GTIDs cannot be read"))?),
            FORMAT => {
                let mut bytes = Reader(event.data());
                bytes.take(2)?;
                self.release = Some(Release::of(bytes.take(VERSION_BYTES)?)?);
                Received::Moved
            }
            HEARTBEAT => Received::Moved,
            _ if BETWEEN_GROUPS.contains(&code) => Received::Moved,
            _ if header.log_pos() != 0 && !has_right_checksum(event) => return Err(Damaged("its checksum is wrong")),
            // The driver drops such a transaction without an error.
            COMPRESSED_TRANSACTION if event.read_event::<TransactionPayloadEvent<'_>>().is_err() => {
                return Err(Damaged("its compressed transaction cannot be read"));
            }
            COMPRESSED_TRANSACTION => Received::Wrapper,
            _ => Received::Entry(Entry {
                start: self.start,
                end: self.place.offset,
                seconds: header.timestamp(),
                server_id: header.server_id(),
                body: self.filtered(Body::of(event, self.release.ok_or(Damaged("no format event precedes it"))?)?)?,
            }),
        })
    }

    fn rotate(&mut self, mut bytes: Reader<'_>) -> Result<(), Damaged> {
        let offset = bytes.little(8)?;
        // Before the first format event, the driver does not know that MariaDB's events end with a checksum.
        let has_checksum = self.place.file.is_empty() && self.server.kind == ServerKind::MariaDb;
        let name = bytes.take(bytes.0.len().saturating_sub(if has_checksum { 4 } else { 0 }))?;
        let file = str::from_utf8(name).map_err(|_| Damaged("the name of the next file is not UTF-8"))?;
        self.place = Place { file: file.into(), offset };
        self.captured_numbers.clear();
        Ok(())
    }

    /// Drops the events of tables that are not captured.
    fn filtered(&mut self, body: Body) -> Result<Body, Damaged> {
        let is_wanted = match &body {
            Body::TableMap(map) => {
                let mut bytes = Reader(&map.bytes);
                let (number, name) = (table_number(&mut bytes)?, TableMap::name(&mut bytes)?);
                let is_captured =
                    *self.captured_names.entry(name).or_insert_with_key(|name| self.server.captures(name));
                self.captured_numbers.insert(number, is_captured);
                is_captured
            }
            Body::Rows(rows) => self.captured_numbers.get(&table_number(&mut Reader(&rows.bytes))?) != Some(&false),
            Body::RowsQuery(_) => self.server.settings.has_query,
            _ => true,
        };
        Ok(if is_wanted { body } else { Body::Other })
    }
}

fn has_right_checksum(event: &Event) -> bool {
    event
        .checksum()
        .is_none_or(|sum| u32::from_le_bytes(sum) == event.calc_checksum(BinlogChecksumAlg::BINLOG_CHECKSUM_ALG_CRC32))
}

fn session_settings(server: &Server, request: &Request<'_>) -> String {
    let settings = &server.settings;
    let write_timeout = if settings.write_timeout_s > 0 { settings.write_timeout_s } else { 86_400 };
    let mut text = format!(
        "SET @master_heartbeat_period = {HEARTBEAT_NS}, @source_heartbeat_period = {HEARTBEAT_NS}, \
         @mariadb_slave_capability = 4, SESSION net_write_timeout = {write_timeout}"
    );
    if settings.read_timeout_s > 0 {
        text += &format!(", SESSION net_read_timeout = {}", settings.read_timeout_s);
    }
    if let (Request::Behind(gtids), ServerKind::MariaDb) = (request, server.kind) {
        text += &format!(", @slave_connect_state = '{gtids}'");
    }
    text
}

fn dump<'a>(server: &Server, request: &Request<'a>) -> Done<BinlogStreamRequest<'a>> {
    let following = BinlogStreamRequest::new(server.settings.server_id).with_pos(FIRST_EVENT);
    let at = |dump: BinlogStreamRequest<'a>, place: &'a Place| {
        dump.with_filename(place.file.as_bytes()).with_pos(place.offset)
    };
    Ok(match request {
        Request::From(place) => at(following, place),
        Request::Again(place) => at(BinlogStreamRequest::new(0).with_non_blocking(), place),
        Request::Behind(_) if server.kind == ServerKind::MariaDb => following,
        Request::Behind(gtids) => following.with_gtid().with_gtid_set(
            gtids.to_string().split_terminator(',').map(str::parse).collect::<Result<Vec<Sid<'_>>, _>>()?,
        ),
    })
}
