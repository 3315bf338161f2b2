//! The messages of one connection, within limits on their size and on the time for which a client may stall.

use super::replies::{PgError, Replies, TOO_LARGE};
use bytes::{Buf, Bytes, BytesMut};
use ottla_host::Host;
use ottla_host::net::Stream;
use std::future::{pending, poll_fn};
use std::io::{self, IoSlice};
use std::time::Duration;

/// The time for which a client may take no rows.
pub(super) const STALL_MAX: Duration = Duration::from_secs(60);
/// Replies are sent once they have this size.
pub(super) const PIECE_BYTES: usize = 64 << 10;
const READ_BYTES: usize = 8 << 10;

pub(super) struct PgSocket {
    pub(super) host: Host,
    pub(super) stream: Box<dyn Stream>,
    pub(super) input: BytesMut,
    pub(super) replies: Replies,
}

/// Why a connection ends.
pub(super) enum Hangup {
    /// Nothing can or need be sent.
    Silent,
    Fatal(PgError),
}

impl From<io::Error> for Hangup {
    fn from(_: io::Error) -> Hangup {
        Hangup::Silent
    }
}

impl From<PgError> for Hangup {
    fn from(error: PgError) -> Hangup {
        Hangup::Fatal(error)
    }
}

impl PgSocket {
    pub(super) fn new(host: Host, stream: Box<dyn Stream>) -> PgSocket {
        PgSocket { host, stream, input: BytesMut::new(), replies: Replies::default() }
    }

    /// Returns the tag and the body of the next message.
    pub(super) async fn message(&mut self, bytes_max: usize) -> Result<(u8, Bytes), Hangup> {
        self.fill(1).await?;
        let tag = self.input.get_u8();
        Ok((tag, self.body(bytes_max).await?))
    }

    /// Returns the bytes behind a length. Memory is taken only for bytes that have arrived.
    pub(super) async fn body(&mut self, bytes_max: usize) -> Result<Bytes, Hangup> {
        self.fill(size_of::<u32>()).await?;
        let length =
            (self.input.get_u32() as usize).checked_sub(size_of::<u32>()).filter(|length| *length <= bytes_max);
        let length =
            length.ok_or_else(|| PgError::new(TOO_LARGE, format!("a message may have at most {bytes_max} bytes")))?;
        self.fill(length).await?;
        Ok(self.input.split_to(length).freeze())
    }

    async fn fill(&mut self, bytes: usize) -> io::Result<()> {
        while self.input.len() < bytes {
            self.read().await?;
        }
        Ok(())
    }

    async fn read(&mut self) -> io::Result<()> {
        self.input.reserve(READ_BYTES);
        let count = poll_fn(|task| self.stream.poll_read(task, &mut self.input)).await?;
        if count == 0 { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
    }

    /// Ends when the client has left. It never ends behind many requests that the client has sent ahead.
    pub(super) async fn closed(&mut self) {
        if self.fill(PIECE_BYTES).await.is_ok() {
            pending::<()>().await;
        }
    }

    pub(super) async fn flush(&mut self) -> io::Result<()> {
        let bytes = std::mem::take(&mut self.replies.0);
        let mut rest = &bytes[..];
        let stream = &mut self.stream;
        let write = async {
            while !rest.is_empty() {
                match poll_fn(|task| stream.poll_write(task, &[IoSlice::new(rest)])).await? {
                    0 => return Err(io::ErrorKind::WriteZero.into()),
                    count => rest = &rest[count..],
                }
            }
            poll_fn(|task| stream.poll_flush(task)).await
        };
        self.host.within(STALL_MAX, write).await.ok_or(io::ErrorKind::TimedOut)?
    }

    pub(super) async fn flush_if_full(&mut self) -> io::Result<()> {
        if self.replies.0.len() >= PIECE_BYTES { self.flush().await } else { Ok(()) }
    }

    pub(super) async fn hang_up(&mut self, why: Hangup) {
        if let Hangup::Fatal(error) = why {
            self.replies.fatal(&error);
            drop(self.flush().await);
        }
    }
}
