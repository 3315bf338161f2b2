//! One connection to a server. It reads and writes at once, so that two full socket buffers do not block each other.

use crate::packet::{self, Incoming, Version};
use crate::server::Server;
use bytes::{Buf, BytesMut};
use ottla_connector::host;
use ottla_host::Monotonic;
use ottla_host::net::Stream;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::task::{Context, Poll, ready};
use std::time::Duration;

const READ_BYTES: usize = 128 << 10;
/// With this much unsent, nothing is read, because each packet may add a response.
const OUTPUT_BYTES_MAX: usize = 1 << 20;

/// Why there is no connection. The texts are clauses that name the server.
pub(crate) enum Broken {
    /// Another connection may work.
    Lost(String),
    /// An operator must act.
    Refused(String),
}

pub(crate) struct Link {
    pub(crate) server: Server,
    pub(crate) version: Version,
    /// The packets that the next `receive` sends.
    pub(crate) output: BytesMut,
    stream: Box<dyn Stream>,
    input: BytesMut,
    packet_bytes_max: usize,
    /// The bytes of an oversized message that are still to be dropped.
    skipped: usize,
    last_ping: Monotonic,
    /// Whether nothing has arrived since the last ping.
    is_silent: bool,
}

impl Link {
    pub(crate) fn new(server: Server, stream: Box<dyn Stream>, version: Version, packet_bytes_max: usize) -> Link {
        Link {
            server,
            version,
            output: BytesMut::new(),
            stream,
            input: BytesMut::new(),
            packet_bytes_max,
            skipped: 0,
            last_ping: host().clock.monotonic(),
            is_silent: false,
        }
    }

    /// Returns the next packet that has arrived.
    pub(crate) fn packet(&mut self) -> Result<Option<Incoming>, Broken> {
        let dropped = self.skipped.min(self.input.len());
        self.input.advance(dropped);
        self.skipped -= dropped;
        let packet = packet::read(&mut self.input, self.version, self.packet_bytes_max);
        let packet = packet.map_err(|error| self.lost(format_args!("does not send valid MQTT: {error}")))?;
        if let Some(Incoming::Oversized { rest, .. }) = packet {
            self.skipped = rest;
        }
        Ok(packet)
    }

    /// Sends the output until bytes arrive. It may be cancelled.
    pub(crate) async fn receive(&mut self) -> Result<(), Broken> {
        self.input.reserve(READ_BYTES);
        let received = poll_fn(|task| {
            if self.poll_send(task)?.is_pending() && self.output.len() > OUTPUT_BYTES_MAX {
                return Poll::Pending;
            }
            self.stream.poll_read(task, &mut self.input)
        });
        match received.await {
            Ok(0) => Err(self.lost("has closed the connection")),
            Ok(_) => {
                self.is_silent = false;
                Ok(())
            }
            Err(error) => Err(self.lost(format_args!("has broken the connection: {error}"))),
        }
    }

    /// Sends the output and a DISCONNECT, and waits until the server has read them and closes the connection.
    pub(crate) async fn close(&mut self) {
        self.output.extend_from_slice(&packet::DISCONNECT);
        while self.receive().await.is_ok() {
            self.input.clear();
        }
    }

    /// Adds a ping after half of the keep-alive interval. It follows a `receive`, so that a pause of the task is no silence.
    pub(crate) fn keep_alive(&mut self, interval: Duration) -> Result<(), Broken> {
        let now = host().clock.monotonic();
        let passed = now.since(self.last_ping);
        if self.is_silent && passed > interval {
            return Err(self.lost(format_args!("has not responded to a ping within {} s", interval.as_secs())));
        }
        if !self.is_silent && passed >= interval / 2 {
            self.output.extend_from_slice(&packet::PING);
            self.last_ping = now;
            self.is_silent = true;
        }
        Ok(())
    }

    pub(crate) fn lost(&self, what: impl std::fmt::Display) -> Broken {
        Broken::Lost(format!("{} {what}", self.server))
    }

    fn poll_send(&mut self, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.output.is_empty() {
            match ready!(self.stream.poll_write(task, &[IoSlice::new(&self.output)]))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.output.advance(written),
            }
        }
        self.stream.poll_flush(task)
    }
}
