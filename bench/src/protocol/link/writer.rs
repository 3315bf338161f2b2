//! Sends bytes and parts of files. With TLS they are put once into the buffer in which they are encrypted.

use std::fs::File;
use std::io::{IoSlice, IoSliceMut, Write};
use std::net::TcpStream;
use std::os::fd::AsFd;

use rustix::net::SendFlags;

use super::tls::{CONTENT_MAX, HEADER, Key, TRAILER};
use crate::failure::{Doing, Result, said};

const RECORD_MAX: usize = HEADER + CONTENT_MAX + TRAILER;
/// Records that are sent at once. They stay in the processor's cache between encryption and sending.
const RECORDS: usize = 16;

/// The sending half of a connection.
pub(crate) struct Writer {
    socket: TcpStream,
    key: Option<Key>,
    records: Vec<u8>,
}

impl Writer {
    pub(super) fn new(socket: TcpStream, key: Option<Key>) -> Writer {
        let records = if key.is_some() { vec![0; RECORDS * RECORD_MAX] } else { Vec::new() };
        Writer { socket, key, records }
    }

    /// Sends the parts one after the other.
    pub(crate) fn send(&mut self, parts: &[&[u8]]) -> Result<()> {
        let mut left = parts.iter().map(|part| part.len()).sum();
        let mut slices: Vec<IoSlice<'_>> = parts.iter().map(|part| IoSlice::new(part)).collect();
        let mut rest = slices.as_mut_slice();
        if self.key.is_some() {
            return self.send_sealed(left, |contents| {
                contents.iter_mut().try_for_each(|content| {
                    let count = (&mut **content).write_vectored(rest).doing("fill a TLS record")?;
                    IoSlice::advance_slices(&mut rest, count);
                    Ok(())
                })
            });
        }
        while left > 0 {
            let count = self.socket.write_vectored(rest).doing("write to a socket")?;
            IoSlice::advance_slices(&mut rest, count);
            left -= count;
        }
        Ok(())
    }

    /// Sends `head`, and then `length` bytes of `file` from the position `from`.
    pub(crate) fn send_with_file(&mut self, head: &[u8], file: &File, mut from: u64, length: usize) -> Result<()> {
        if self.key.is_none() {
            let sent = rustix::net::send(&self.socket, head, SendFlags::MORE).doing("write to a socket")?;
            self.socket.write_all(&head[sent..]).doing("write to a socket")?;
            return send_file(&self.socket, file, from, length);
        }
        let mut head = head;
        self.send_sealed(head.len() + length, |mut contents| {
            let wanted: usize = contents.iter().map(|content| content.len()).sum();
            let copied = std::io::Read::read_vectored(&mut head, contents).doing("fill a TLS record")?;
            IoSliceMut::advance_slices(&mut contents, copied);
            let count = rustix::io::preadv(file, contents, from).doing("read a file")?;
            from += count as u64;
            if copied + count == wanted { Ok(()) } else { Err(said("the file is shorter than expected")) }
        })
    }

    /// Sends `left` bytes as TLS records, whose contents `fill` writes.
    fn send_sealed(
        &mut self,
        mut left: usize,
        mut fill: impl FnMut(&mut [IoSliceMut<'_>]) -> Result<()>,
    ) -> Result<()> {
        let key = self.key.as_mut().ok_or_else(|| said("the connection has no key"))?;
        while left > 0 {
            let content = left.min(RECORDS * CONTENT_MAX);
            let records = &mut self.records[..content + content.div_ceil(CONTENT_MAX) * (HEADER + TRAILER)];
            fill(&mut records.chunks_mut(RECORD_MAX).map(content_of).collect::<Vec<_>>())?;
            records.chunks_mut(RECORD_MAX).try_for_each(|record| key.seal(record))?;
            self.socket.write_all(records).doing("write to a socket")?;
            left -= content;
        }
        Ok(())
    }
}

fn content_of(record: &mut [u8]) -> IoSliceMut<'_> {
    let end = record.len() - TRAILER;
    IoSliceMut::new(&mut record[HEADER..end])
}

/// Sends `length` bytes of `file` from the position `from` by `sendfile`.
pub(crate) fn send_file(target: &impl AsFd, file: &File, from: u64, length: usize) -> Result<()> {
    let mut at = from;
    let end = from + length as u64;
    while at < end {
        let left = (end - at) as usize;
        if rustix::fs::sendfile(target, file, Some(&mut at), left).doing("sendfile")? == 0 {
            return Err(said("the file is shorter than expected"));
        }
    }
    Ok(())
}
