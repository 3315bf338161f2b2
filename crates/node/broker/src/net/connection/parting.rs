//! The orderly end of a connection whose broker stops. Each request that has begun gets its response.

use super::{Connection, Turn};
use crate::net::end::End;
use bytes::BytesMut;
use std::io;
use std::task::{Context, Poll, ready};
use std::time::Duration;

/// Maximum time that a parting connection waits for the other end to close.
const PARTING_MAX: Duration = Duration::from_millis(200);
/// Bytes dropped at once while it waits.
const PARTING_READ: usize = 16 << 10;

impl Connection {
    /// Closes the write side after the last response, then discards input until the peer closes too. Unread bytes would
    /// make the kernel reset the connection, which would lose the last responses.
    pub(super) fn part(&mut self, task: &mut Context<'_>) -> Turn {
        let turn = match self.drain(task) {
            Poll::Ready(Ok(0)) => return Turn::End(End::Stopping),
            Poll::Ready(Err(error)) => return Turn::End(error.into()),
            Poll::Ready(Ok(_)) => Turn::Again,
            Poll::Pending => Turn::Wait,
        };
        self.ending = Some(End::Stopping);
        turn
    }

    /// Returns the number of discarded bytes, or 0 once the peer has closed or has had its time for that.
    fn drain(&mut self, task: &mut Context<'_>) -> Poll<io::Result<usize>> {
        if self.parting.is_none() {
            ready!(self.socket.poll(|stream| stream.poll_close(task)))?;
        }
        let until = self.server.host.clock.monotonic() + PARTING_MAX;
        let tasks = &self.server.host.tasks;
        let parting = self.parting.get_or_insert_with(|| tasks.sleep_until(until));
        if parting.as_mut().poll(task).is_ready() {
            return Poll::Ready(Ok(0));
        }
        let mut dropped = BytesMut::with_capacity(PARTING_READ);
        self.socket.poll(|stream| stream.poll_read(task, &mut dropped)).map(|read| Ok(read.unwrap_or(0)))
    }
}
