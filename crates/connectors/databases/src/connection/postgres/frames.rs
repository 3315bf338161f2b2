//! Splits what the server sends into messages.

use super::fields::Malformed;
use crate::connection::Endpoint;
use bytes::{Buf, Bytes, BytesMut};
use ottla_connector::{Done, Fault};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadHalf};

/// The buffer grows by what has arrived, never by a length that a message claims.
const READ_BYTES: usize = 64 << 10;
/// PostgreSQL builds no larger message.
const FRAME_BYTES_MAX: usize = 1 << 30;

/// A plain or encrypted connection.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin + Send + Sync {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Socket for T {}

pub(crate) struct Frames {
    pub(crate) endpoint: Arc<Endpoint>,
    reader: ReadHalf<Box<dyn Socket>>,
    buffer: BytesMut,
}

impl Frames {
    pub(super) fn new(reader: ReadHalf<Box<dyn Socket>>, endpoint: Arc<Endpoint>) -> Frames {
        Frames { endpoint, reader, buffer: BytesMut::new() }
    }

    /// Returns the tag and the body of the next message, and reports a long wait for it.
    pub(crate) async fn next(&mut self) -> Done<(u8, Bytes)> {
        if let Some(frame) = self.buffered()? {
            return Ok(frame);
        }
        let endpoint = self.endpoint.clone();
        endpoint.awaiting(self.next_quietly()).await
    }

    /// Returns the next message to a caller that reports its own waits.
    pub(super) async fn next_quietly(&mut self) -> Done<(u8, Bytes)> {
        loop {
            if let Some(frame) = self.buffered()? {
                return Ok(frame);
            }
            self.fill().await?;
        }
    }

    /// Returns the next message if all of it has been read.
    pub(crate) fn buffered(&mut self) -> Result<Option<(u8, Bytes)>, Malformed> {
        let Some(&[tag, length @ ..]) = self.buffer.first_chunk::<5>() else { return Ok(None) };
        let length = (u32::from_be_bytes(length) as usize).checked_sub(4).filter(|length| *length <= FRAME_BYTES_MAX);
        let length = length.ok_or(Malformed("its length is impossible"))?;
        if self.buffer.len() < 5 + length {
            return Ok(None);
        }
        self.buffer.advance(5);
        let body = self.buffer.split_to(length).freeze();
        if length > 16 * READ_BYTES {
            // The memory of a large message is freed with it.
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        Ok(Some((tag, body)))
    }

    /// Waits for more bytes. If it is cancelled, none is lost.
    pub(crate) async fn fill(&mut self) -> Done {
        if self.buffer.capacity() - self.buffer.len() < READ_BYTES / 4 {
            self.buffer.reserve(READ_BYTES);
        }
        match self.reader.read_buf(&mut self.buffer).await {
            Ok(0) => Err(self.lost(&"the server has closed it")),
            Ok(_) => Ok(()),
            Err(error) => Err(self.lost(&error)),
        }
    }

    pub(crate) fn lost(&self, cause: &dyn std::fmt::Display) -> Fault {
        Fault::Retry(format!("the connection to the database at {} is lost: {cause}", self.endpoint))
    }
}
