//! The records of TLS 1.3, from a peer that has shaken hands and so can encrypt anything.
//!
//! An input begins with three bytes: our side, the size of the socket's reads, and the room of the reader. Each step behind
//! them has a verb, a length and so many bytes, of which the last is the content type.

mod peer;

use crate::IS_ACCEPTED;
use bytes::BytesMut;
use ottla_host::net::Stream;
use ottla_net::tls::TlsStream;
use peer::{Peer, task};
use std::io::IoSlice;
use std::task::Poll;

const APPLICATION_DATA: u8 = 23;

/// The reader gets the data of the authentic records in their order, and all of it unless the connection ends.
pub fn tls_records(data: &[u8]) {
    let Some((&[side, piece, room], mut steps)) = data.split_first_chunk() else { return };
    let (mut stream, mut peer) = if side % 2 == 0 { Peer::client() } else { Peer::server() };
    peer.limit_reads(1 + usize::from(piece).pow(2));
    let room = usize::from(room).pow(2);
    let mut sent = Vec::new();
    let mut read = Vec::new();
    let mut is_authentic = true;
    while let Some((&[verb, length], rest)) = steps.split_first_chunk() {
        let (bytes, rest) = rest.split_at(rest.len().min(length.into()));
        steps = rest;
        match verb % 8 {
            // After its first write, the stream decrypts by itself.
            0 => drop(stream.poll_write(&mut task(), &[IoSlice::new(bytes)])),
            1 => _ = drain(&mut stream, room, &mut read),
            2 => peer.update_key(),
            3 => {
                is_authentic = false;
                peer.send_raw(bytes);
            }
            long_or_short => {
                let inner = bytes.repeat(if long_or_short == 4 { 128 } else { 1 });
                let kind_at = inner.iter().rposition(|byte| *byte != 0);
                sent.extend_from_slice(&inner[..kind_at.filter(|at| inner[*at] == APPLICATION_DATA).unwrap_or(0)]);
                peer.send_sealed(inner);
            }
        }
    }
    let is_open = drain(&mut stream, room, &mut read);
    assert!(sent.starts_with(&read), "the reader has got bytes that were not sent");
    assert!(!is_open || !is_authentic || read == sent, "data is held back");
    IS_ACCEPTED.set(is_open && !read.is_empty());
}

/// Reads all that has arrived, and returns whether the connection is still open.
fn drain(stream: &mut TlsStream, room: usize, read: &mut Vec<u8>) -> bool {
    loop {
        let mut buffer = BytesMut::with_capacity(room);
        let outcome = stream.poll_read(&mut task(), &mut buffer);
        read.extend_from_slice(&buffer);
        if !matches!(outcome, Poll::Ready(Ok(1..))) {
            return outcome.is_pending();
        }
    }
}
