//! A connection after `START_REPLICATION`: the log comes in, and status updates go out.
//!
//! A task of its own sends the status updates. They go on while the reader waits for Kafka, so the server's
//! `wal_sender_timeout` does not end a connection under back-pressure.

use super::pgoutput::EPOCH_US;
use super::{Connection, Fields, Remedies};
use crate::connection::postgres::{Frames, Refusal, Socket};
use bytes::{BufMut, Bytes};
use ottla_connector::{Done, background, host};
use postgres_protocol::message::frontend;
use std::time::Duration;
use tokio::io::{AsyncWriteExt, WriteHalf};
use tokio::sync::mpsc;

const STATUS_QUEUE: usize = 16;
const OBJECT_IN_USE: &str = "55006";
/// The server frees the slot of a closed connection a moment later.
const BUSY_WAIT: Duration = Duration::from_millis(100);
const BUSY_TRIES_MAX: u32 = 50;

pub(crate) struct Replication {
    frames: Frames,
    statuses: mpsc::Sender<Status>,
}

pub(crate) enum Received {
    /// A message of the plugin with the position of its record.
    Data { lsn: u64, message: Bytes },
    /// The server has decoded all records that end at or before `lsn`. `sent_us` is its clock, counted from 1970.
    Keepalive { lsn: u64, sent_us: i64, wants_reply: bool },
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Status {
    /// Everything before this position is in Kafka, so the slot may advance.
    Stored(u64),
    /// This position has arrived, and the slot stays. A server that shuts down waits for it.
    Arrived(u64),
}

impl Connection {
    /// Runs `START_REPLICATION`. The last stored position is repeated after each `interval`.
    pub(crate) async fn replicate(mut self, command: &str, interval: Duration) -> Done<Replication> {
        let mut tries = 0;
        while let Some(refusal) = self.start(command).await? {
            tries += 1;
            if refusal.sqlstate != OBJECT_IN_USE {
                return Err(refusal.fault(&self.frames.endpoint, &[]));
            } else if tries == BUSY_TRIES_MAX {
                let remedy = "Stop its other reader, or give each connector a slot.name of its own";
                return Err(refusal.fault(&self.frames.endpoint, &[]).map(|text| format!("{text}. {remedy}")));
            }
            while self.frames.next().await?.0 != b'Z' {}
            host().sleep(BUSY_WAIT).await;
        }
        let (statuses, queue) = mpsc::channel(STATUS_QUEUE);
        background(report(self.writer, queue, interval));
        Ok(Replication { frames: self.frames, statuses })
    }

    async fn start(&mut self, command: &str) -> Done<Option<Refusal>> {
        self.send(|buffer| frontend::query(command, buffer)).await?;
        loop {
            match self.frames.next().await? {
                (b'W', _) => return Ok(None),
                (b'E', body) => return Ok(Some(Refusal::read(&body))),
                _ => {}
            }
        }
    }
}

impl Replication {
    /// Returns the next message that has been read.
    pub(crate) fn buffered(&mut self, remedies: Remedies<'_>) -> Done<Option<Received>> {
        while let Some((tag, body)) = self.frames.buffered()? {
            match tag {
                b'd' => return received(&body).map(Some),
                b'E' => return Err(Refusal::read(&body).fault(&self.frames.endpoint, remedies)),
                b'c' | b'C' => return Err(self.frames.lost(&"the server shuts down")),
                _ => {}
            }
        }
        Ok(None)
    }

    /// Reads more bytes. Returns false if none arrives in time.
    pub(crate) async fn fill(&mut self, wait: Duration) -> Done<bool> {
        Ok(host().within(wait, self.frames.fill()).await.transpose()?.is_some())
    }

    pub(crate) async fn report(&mut self, status: Status) -> Done {
        self.statuses.send(status).await.map_err(|_| self.frames.lost(&"a status update cannot be sent"))
    }
}

fn received(body: &Bytes) -> Done<Received> {
    let mut fields = Fields(body);
    let (tag, lsn) = (fields.u8()?, fields.u64()?);
    if tag == b'k' {
        let sent_us = fields.u64()?.cast_signed().saturating_add(EPOCH_US);
        return Ok(Received::Keepalive { lsn, sent_us, wants_reply: fields.u8()? == 1 });
    }
    let (_end, _sent) = (fields.u64()?, fields.u64()?);
    Ok(Received::Data { lsn, message: body.slice_ref(fields.0) })
}

/// Ends with the queue or with the connection.
async fn report(mut writer: WriteHalf<Box<dyn Socket>>, mut queue: mpsc::Receiver<Status>, interval: Duration) -> Done {
    let (host, mut stored) = (host(), 0);
    while let Some(status) = host.within(interval, queue.recv()).await.unwrap_or(Some(Status::Stored(stored))) {
        let (written, flushed) = match status {
            Status::Stored(lsn) => {
                stored = stored.max(lsn);
                (stored, stored)
            }
            // The server ignores the position zero.
            Status::Arrived(lsn) => (lsn, 0),
        };
        let mut message = b"d\0\0\0\x26r".to_vec();
        [written, flushed, flushed].into_iter().for_each(|lsn| message.put_u64(lsn));
        message.put_i64(host.clock.wall().0 * 1000 - EPOCH_US);
        // No reply is requested, so the server sends a keepalive only while it waits for more log.
        message.put_u8(0);
        writer.write_all(&message).await?;
        writer.flush().await?;
    }
    writer.write_all(b"X\0\0\0\x04").await?;
    Ok(writer.shutdown().await?)
}
