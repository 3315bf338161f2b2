//! Whole frames from a socket. TLS records are decrypted in the buffer that received them.

use std::io::Read;
use std::net::TcpStream;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::tls::{self, Key};
use crate::failure::{Doing, Failure, Result, said};
use crate::protocol::frame::PREFIX;

/// Largest frame taken, bytes.
const FRAME_MAX: usize = 100 << 20;
/// Bytes asked of the socket at once, unless a frame lacks more.
const INPUT: usize = 256 << 10;
/// Bytes that are cheap to move to the front of the buffer.
const FEW: usize = 32 << 10;

/// The receiving half of a connection. `start ≤ clear_end ≤ sealed_start ≤ end`.
pub(crate) struct Reader {
    socket: TcpStream,
    key: Option<Key>,
    buffer: Vec<u8>,
    /// Plaintext lies in `start..clear_end`.
    start: usize,
    clear_end: usize,
    /// The first part of a TLS record lies in `sealed_start..end`.
    sealed_start: usize,
    end: usize,
}

impl Reader {
    /// Reads plaintext.
    pub(crate) fn plain(socket: &TcpStream) -> Result<Reader> {
        Reader::new(socket, None)
    }

    pub(super) fn new(socket: &TcpStream, key: Option<Key>) -> Result<Reader> {
        let socket = socket.try_clone().doing("share a socket")?;
        Ok(Reader { socket, key, buffer: vec![0; INPUT], start: 0, clear_end: 0, sealed_start: 0, end: 0 })
    }

    /// Returns the next frame without its length, or none at the end of the connection.
    pub(crate) fn next_frame(&mut self) -> Result<Option<&[u8]>> {
        while !self.has_frame() {
            if self.receive()? == 0 {
                return Ok(None);
            }
        }
        let at = self.start + PREFIX;
        self.start += self.announced().unwrap_or(PREFIX);
        Ok(Some(&self.buffer[at..self.start]))
    }

    /// Returns the next frame, which the peer owes.
    pub(crate) fn response(&mut self) -> Result<&[u8]> {
        self.next_frame()?.ok_or_else(|| said("the server closed the connection"))
    }

    /// Waits for a whole frame, at most `within` for each of its parts. Returns whether it is there.
    pub(crate) fn wait(&mut self, within: Duration) -> Result<bool> {
        let within = Timespec { tv_sec: within.as_secs() as i64, tv_nsec: i64::from(within.subsec_nanos()) };
        while !self.has_frame() {
            if poll(&mut [PollFd::new(&self.socket, PollFlags::IN)], Some(&within)).doing("wait for a frame")? == 0 {
                return Ok(false);
            }
            if self.receive()? == 0 {
                return Err(said("the peer closed the connection"));
            }
        }
        Ok(true)
    }

    fn has_frame(&self) -> bool {
        self.announced().is_some_and(|size| self.clear_end - self.start >= size)
    }

    /// Returns the size of the next frame with its length.
    fn announced(&self) -> Option<usize> {
        let prefix = self.buffer[self.start..self.clear_end].first_chunk::<PREFIX>()?;
        Some(PREFIX + u32::from_be_bytes(*prefix) as usize)
    }

    /// Reads once, and returns the number of bytes.
    fn receive(&mut self) -> Result<usize> {
        let size = self.announced().unwrap_or(0);
        if size > FRAME_MAX {
            return Err(Failure::Said(format!("a frame of {size} bytes is too large")));
        }
        let held = self.clear_end - self.start;
        if held <= FEW {
            self.move_to_front();
        }
        // A read ends soon after a large frame, so that little of the next frame has to be moved.
        let wanted = if size > FEW { (size - held + FEW / 2).min(4 * INPUT) } else { INPUT };
        if self.buffer.len() < self.end + wanted {
            self.buffer.resize(self.end + wanted, 0);
        }
        let count = self.socket.read(&mut self.buffer[self.end..self.end + wanted]).doing("read from a socket")?;
        self.end += count;
        self.decrypt()?;
        Ok(count)
    }

    fn move_to_front(&mut self) {
        let held = self.clear_end - self.start;
        self.buffer.copy_within(self.start..self.clear_end, 0);
        self.buffer.copy_within(self.sealed_start..self.end, held);
        self.end = held + self.end - self.sealed_start;
        self.start = 0;
        self.clear_end = held;
        self.sealed_start = held;
    }

    fn decrypt(&mut self) -> Result<()> {
        let Some(key) = &mut self.key else {
            self.clear_end = self.end;
            self.sealed_start = self.end;
            return Ok(());
        };
        while let Some(size) = tls::record_size(&self.buffer[self.sealed_start..self.end])
            && self.sealed_start + size <= self.end
        {
            let gap = self.sealed_start - self.clear_end;
            self.sealed_start += size;
            self.clear_end += key.open(&mut self.buffer[self.clear_end..self.sealed_start], gap)?;
        }
        Ok(())
    }
}
