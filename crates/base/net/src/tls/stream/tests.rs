//! An encrypted stream over a pipe in memory, against another one and against the buffered connection of rustls.

use super::{HELD_MAX, TlsStream, WRITE_BYTES};
use crate::tls::{ClientTls, ServerTls, TlsSettings, refusal};
use bytes::BytesMut;
use ottla_host::disk::{Disk, File, Open};
use ottla_host::net::Stream;
use ottla_host::real::RealDisk;
use parking_lot::Mutex;
use rustls::{ClientConnection, Connection};
use std::collections::VecDeque;
use std::io::{self, IoSlice, Read, Write};
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

const VERSIONS: [&str; 2] = ["TLSv1.2", "TLSv1.3"];

pub(super) type Wire = Arc<Mutex<VecDeque<u8>>>;

/// One end of a pipe, which moves at most `step` bytes in a call and holds at most four times as many.
#[derive(Clone)]
struct End {
    incoming: Wire,
    outgoing: Wire,
    step: usize,
}

fn pipe(step: usize) -> [End; 2] {
    let near = End { incoming: Wire::default(), outgoing: Wire::default(), step };
    let far = End { incoming: near.outgoing.clone(), outgoing: near.incoming.clone(), step };
    [near, far]
}

impl Stream for End {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn poll_read(&mut self, _: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        let mut wire = self.incoming.lock();
        let mut bytes = vec![0; self.step.min(buffer.capacity() - buffer.len())];
        let count = wire.read(&mut bytes)?;
        buffer.extend_from_slice(&bytes[..count]);
        if count == 0 { Poll::Pending } else { Poll::Ready(Ok(count)) }
    }

    fn poll_write(&mut self, _: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        if Arc::strong_count(&self.outgoing) == 1 {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        let mut wire = self.outgoing.lock();
        if wire.len() >= 4 * self.step {
            return Poll::Pending;
        }
        Poll::Ready(wire.write(&parts[0][..self.step.min(parts[0].len())]))
    }

    fn poll_send_file(&mut self, _: &mut Context<'_>, _: &dyn File, _: u64, _: usize) -> Poll<io::Result<usize>> {
        Poll::Ready(Err(io::ErrorKind::Unsupported.into()))
    }

    fn poll_close(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

pub(super) fn task() -> Context<'static> {
    Context::from_waker(Waker::noop())
}

fn settings(version: &str) -> TlsSettings {
    let file = |name| Some(format!("{}/tests/data/{name}.pem", env!("CARGO_MANIFEST_DIR")));
    let lookup = |name: &str| match name {
        "ssl.keystore.location" => file("p521"),
        "ssl.truststore.location" => file("p521-ca"),
        "ssl.endpoint.identification.algorithm" => Some(String::new()),
        "ssl.enabled.protocols" => Some(version.to_owned()),
        _ => None,
    };
    TlsSettings::read(&lookup).unwrap()
}

pub(super) struct Pair {
    pub(super) client: TlsStream,
    pub(super) server: TlsStream,
    /// The bytes on their way to the server.
    pub(super) to_server: Wire,
}

pub(super) fn connected(version: &str, step: usize) -> Pair {
    let [near, far] = pipe(step);
    let to_server = near.outgoing.clone();
    let client = ClientTls::open(&RealDisk::new(), &settings(version)).unwrap();
    let server = ServerTls::open(&RealDisk::new(), &settings(version)).unwrap();
    let mut both = pin!(async { tokio::join!(client.connect(Box::new(near), "node"), server.accept(Box::new(far))) });
    loop {
        if let Poll::Ready((client, server)) = both.as_mut().poll(&mut task()) {
            return Pair { client: client.unwrap(), server: server.unwrap(), to_server };
        }
    }
}

pub(super) fn pattern(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at % 251) as u8).collect()
}

/// Reads until nothing more is there, into buffers of `room` bytes. Returns the error or the end that stopped it.
pub(super) fn drain(stream: &mut TlsStream, room: usize, read: &mut Vec<u8>) -> Poll<io::Result<()>> {
    loop {
        let mut buffer = BytesMut::with_capacity(room);
        let count = std::task::ready!(stream.poll_read(&mut task(), &mut buffer))?;
        assert_eq!((count, buffer.capacity()), (buffer.len(), room), "a read stays within the room");
        if count == 0 {
            return Poll::Ready(Ok(()));
        }
        read.extend_from_slice(&buffer);
    }
}

pub(super) fn write(stream: &mut TlsStream, bytes: &[u8]) -> usize {
    let (first, second) = bytes.split_at(bytes.len().min(10));
    match stream.poll_write(&mut task(), &[IoSlice::new(first), IoSlice::new(second)]) {
        Poll::Ready(taken) => taken.unwrap(),
        Poll::Pending => 0,
    }
}

#[test]
fn bytes_arrive_whole_and_in_order_for_any_size_of_packet_and_buffer() {
    let sent = pattern(2 * WRITE_BYTES + 777);
    for version in VERSIONS {
        let rooms = [13, 1000, 2048, 16_384, 16_406, 40_000, 1 << 20];
        let sizes = [5000, 16_406, 1 << 20].into_iter().flat_map(|step| rooms.map(|room| (step, room)));
        for (step, room) in sizes.chain([(97, 1 << 20)]) {
            let Pair { mut client, mut server, .. } = connected(version, step);
            let mut taken = [0, 0];
            let mut read = [Vec::new(), Vec::new()];
            while read.iter().any(|read| read.len() < sent.len()) {
                for (at, end) in [&mut client, &mut server].into_iter().enumerate() {
                    taken[at] += write(end, &sent[taken[at]..]);
                    assert!(drain(end, room, &mut read[at]).is_pending());
                }
            }
            assert!(read[0] == sent && read[1] == sent, "{version}, packets of {step}, buffers of {room}");
            assert_eq!(server.session.bytes.received.capacity(), 0, "an idle connection holds no buffer");
        }
    }
}

#[test]
fn held_pieces_leave_together_and_a_short_file_adds_nothing_of_earlier_writes() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("records"), b"records").unwrap();
    let file = RealDisk::new().open(&dir.path().join("records"), Open::Read).unwrap();
    let Pair { mut client, mut server, to_server } = connected("TLSv1.3", 1 << 20);
    assert_eq!(write(&mut server, &[b'x'; 5000]), 5000);
    client.hold_back(true);
    assert_eq!(write(&mut client, b"head "), 5);
    assert!(matches!(client.poll_send_file(&mut task(), &*file, 0, 5000), Poll::Ready(Ok(7))));
    assert!(matches!(client.poll_send_file(&mut task(), &*file, 7, 5000), Poll::Ready(Ok(0))));
    assert!(drain(&mut client, 100, &mut Vec::new()).is_pending());
    assert!(to_server.lock().is_empty());
    client.hold_back(false);
    assert!(matches!(client.poll_flush(&mut task()), Poll::Ready(Ok(()))));
    drop(client);
    let mut read = Vec::new();
    assert!(matches!(drain(&mut server, 100, &mut read), Poll::Ready(Ok(()))));
    assert_eq!(read, b"head records");
}

#[test]
fn a_batch_of_the_usual_size_leaves_together_with_its_header_and_trailer() {
    let Pair { mut client, to_server, .. } = connected("TLSv1.3", 1 << 20);
    client.hold_back(true);
    for length in [100, WRITE_BYTES, 1500, 3] {
        assert_eq!(write(&mut client, &pattern(length)), length);
    }
    assert!(to_server.lock().is_empty());
}

#[test]
fn held_bytes_are_bounded_and_never_sent_by_a_dropped_stream() {
    let Pair { mut client, to_server, .. } = connected("TLSv1.3", 1000);
    client.hold_back(true);
    let taken: usize = (0..100).map(|_| write(&mut client, &[7; 10_000])).sum();
    assert!(taken <= HELD_MAX, "{taken}");
    to_server.lock().clear();
    drop(client);
    assert!(to_server.lock().is_empty());
}

#[test]
fn nothing_is_read_from_a_changed_record_on_and_the_sender_learns_why() {
    for version in VERSIONS {
        let Pair { mut client, mut server, to_server } = connected(version, 1 << 20);
        write(&mut client, b"authentic");
        write(&mut client, b"changed");
        *to_server.lock().back_mut().unwrap() ^= 1;
        write(&mut client, b"later");
        let mut read = Vec::new();
        for _ in 0..3 {
            let ended = drain(&mut server, 4, &mut read);
            assert!(matches!(ended, Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::InvalidData));
        }
        assert_eq!(read, b"authentic");
        assert!(matches!(server.poll_write(&mut task(), &[IoSlice::new(b"x")]), Poll::Ready(Err(_))));
        let Poll::Ready(Err(error)) = drain(&mut client, 4, &mut read) else { panic!("no alert with {version}") };
        assert_eq!(refusal(&error), Some("BadRecordMac"));
    }
}

/// Moves bytes between the pipe and a buffered connection of rustls.
fn exchange(peer: &mut Connection, end: &End) {
    while peer.wants_write() {
        peer.write_tls(&mut *end.outgoing.lock()).unwrap();
    }
    let mut incoming = end.incoming.lock();
    while !incoming.is_empty() {
        peer.read_tls(&mut *incoming).unwrap();
        peer.process_new_packets().unwrap();
    }
}

#[test]
fn a_peer_may_split_its_handshake_into_small_records_and_change_keys() {
    let [near, far] = pipe(50);
    let mut config = ClientTls::open(&RealDisk::new(), &settings("TLSv1.3")).unwrap().config();
    config.max_fragment_size = Some(32);
    let mut peer = Connection::from(ClientConnection::new(Arc::new(config), "node".try_into().unwrap()).unwrap());
    peer.writer().write_all(b"early").unwrap();
    let tls = ServerTls::open(&RealDisk::new(), &settings("TLSv1.3")).unwrap();
    let mut accepted = pin!(tls.accept(Box::new(far)));
    let mut server = loop {
        exchange(&mut peer, &near);
        if let Poll::Ready(server) = accepted.as_mut().poll(&mut task()) {
            break server.unwrap();
        }
    };
    let mut read = Vec::new();
    for _ in 0..3 {
        peer.refresh_traffic_keys().unwrap();
        peer.writer().write_all(b" ping").unwrap();
        exchange(&mut peer, &near);
        assert!(drain(&mut server, 100, &mut read).is_pending());
        assert_eq!(write(&mut server, b"pong"), 4);
        exchange(&mut peer, &near);
        let mut answer = [0; 4];
        peer.reader().read_exact(&mut answer).unwrap();
        assert_eq!(&answer, b"pong");
    }
    assert_eq!(read, b"early ping ping ping");
}

/// Our server after its first write, and a client of rustls alone.
pub(super) struct Judged {
    pub(super) server: TlsStream,
    pub(super) peer: Connection,
    near: End,
}

impl Judged {
    pub(super) fn new(cipher: &str) -> Judged {
        let [near, far] = pipe(1 << 20);
        let settings = TlsSettings { ciphers: vec![cipher.to_owned()], ..settings("TLSv1.3") };
        let config = ClientTls::open(&RealDisk::new(), &settings).unwrap().config();
        let mut peer = Connection::from(ClientConnection::new(Arc::new(config), "node".try_into().unwrap()).unwrap());
        peer.set_buffer_limit(None);
        let tls = ServerTls::open(&RealDisk::new(), &settings).unwrap();
        let mut accepted = pin!(tls.accept(Box::new(far)));
        loop {
            exchange(&mut peer, &near);
            if let Poll::Ready(server) = accepted.as_mut().poll(&mut task()) {
                let mut judged = Judged { server: server.unwrap(), peer, near };
                write(&mut judged.server, b"first");
                assert_eq!(judged.arrived(), b"first");
                return judged;
            }
        }
    }

    /// Sends what the peer has written, and returns the data that has arrived there.
    pub(super) fn arrived(&mut self) -> Vec<u8> {
        while self.peer.wants_write() {
            self.peer.write_tls(&mut *self.near.outgoing.lock()).unwrap();
        }
        let mut data = Vec::new();
        let mut incoming = self.near.incoming.lock();
        while !incoming.is_empty() {
            self.peer.read_tls(&mut *incoming).unwrap();
            self.peer.process_new_packets().unwrap();
            assert_eq!(self.peer.reader().read_to_end(&mut data).unwrap_err().kind(), io::ErrorKind::WouldBlock);
        }
        data
    }
}

#[test]
fn each_cipher_in_place_agrees_with_rustls_on_data_files_and_new_keys() {
    let dir = tempfile::tempdir().unwrap();
    let sent = pattern(40_000);
    std::fs::write(dir.path().join("records"), &sent).unwrap();
    let file = RealDisk::new().open(&dir.path().join("records"), Open::Read).unwrap();
    for cipher in ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"] {
        let mut judged = Judged::new(cipher);
        assert!(judged.server.session.records().is_some());
        judged.peer.refresh_traffic_keys().unwrap();
        judged.peer.writer().write_all(&sent).unwrap();
        assert_eq!(judged.arrived(), b"");
        let mut read = Vec::new();
        assert!(drain(&mut judged.server, 30_000, &mut read).is_pending());
        assert!(read == sent, "{cipher}");
        assert!(matches!(judged.server.poll_send_file(&mut task(), &*file, 7, 50_000), Poll::Ready(Ok(39_993))));
        assert_eq!(write(&mut judged.server, &sent), sent.len());
        assert!(judged.arrived() == [&sent[7..], &sent].concat(), "{cipher}");
    }
}

#[test]
fn bytes_of_a_closed_peer_are_read_after_a_write_has_failed() {
    for version in VERSIONS {
        let Pair { mut client, mut server, .. } = connected(version, 5000);
        write(&mut client, b"request");
        drop(client);
        assert!(matches!(server.poll_write(&mut task(), &[IoSlice::new(b"response")]), Poll::Ready(Err(_))));
        let mut read = Vec::new();
        assert!(matches!(drain(&mut server, 100, &mut read), Poll::Ready(Ok(()))));
        assert_eq!(read, b"request");
    }
}
