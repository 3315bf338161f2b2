//! The TLS protocol of one connection, without a socket: it decrypts what has arrived in place, and encrypts into the bytes
//! to send.

use super::buffers::Unsent;
use bytes::{Buf, BytesMut};
use rustls::CommonState;
use rustls::client::UnbufferedClientConnection;
use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, EncodeError, EncryptError, InsufficientSizeError};
use rustls::unbuffered::{UnbufferedStatus, WriteTraffic};
use std::io;

/// Plain bytes of a full record.
pub(super) const RECORD_BYTES: usize = 16 << 10;
/// Most bytes that header and encryption add to a record of the ciphers that we offer.
const RECORD_OVERHEAD: usize = 29;

/// Returns the most bytes that `plain` bytes take in full records.
pub(super) fn encrypted_size(plain: usize) -> usize {
    plain + plain.div_ceil(RECORD_BYTES) * RECORD_OVERHEAD
}

/// Our end of the protocol.
pub(in crate::tls) enum Side {
    Client(UnbufferedClientConnection),
    Server(UnbufferedServerConnection),
}

/// What to encrypt once all that has arrived is processed.
#[derive(Clone, Copy)]
enum Write<'a> {
    Nothing,
    Data(&'a [u8]),
    Close,
}

/// The state of the protocol with the bytes on both of its sides.
pub(super) struct Session {
    side: Side,
    bytes: Buffered,
    /// The first error. Nothing is decrypted or encrypted after it.
    failure: Option<rustls::Error>,
}

#[derive(Default)]
struct Buffered {
    /// Encrypted bytes that have arrived. Between calls, they are an incomplete record or handshake message.
    received: BytesMut,
    /// Decrypted bytes for which the reader had no room.
    plain: BytesMut,
    unsent: Unsent,
    has_peer_closed: bool,
}

impl Session {
    pub(super) fn new(side: Side) -> Session {
        Session { side, bytes: Buffered::default(), failure: None }
    }

    pub(super) fn state(&self) -> &CommonState {
        match &self.side {
            Side::Client(client) => client,
            Side::Server(server) => server,
        }
    }

    pub(super) fn received(&mut self) -> &mut BytesMut {
        &mut self.bytes.received
    }

    pub(super) fn unsent(&mut self) -> &mut Unsent {
        &mut self.bytes.unsent
    }

    /// Returns whether the other end has said that it sends no more.
    pub(super) fn has_peer_closed(&self) -> bool {
        self.bytes.has_peer_closed
    }

    /// Moves decrypted bytes that were left over into the room that `buffer` has.
    pub(super) fn take_plain(&mut self, buffer: &mut BytesMut) {
        let plain = &mut self.bytes.plain;
        let count = plain.len().min(buffer.capacity() - buffer.len());
        buffer.extend_from_slice(&plain[..count]);
        plain.advance(count);
        if plain.is_empty() {
            *plain = BytesMut::new();
        }
    }

    /// Processes all whole records that have arrived. Their data fills the room that `buffer` has, and the rest is kept.
    pub(super) fn decrypt(&mut self, buffer: &mut BytesMut) -> io::Result<()> {
        self.process(buffer, Write::Nothing)
    }

    pub(super) fn encrypt(&mut self, data: &[u8]) -> io::Result<()> {
        self.process(&mut BytesMut::new(), Write::Data(data))
    }

    /// Queues the notice that nothing more is sent, once.
    pub(super) fn close(&mut self) -> io::Result<()> {
        self.process(&mut BytesMut::new(), Write::Close)
    }

    fn process(&mut self, buffer: &mut BytesMut, write: Write<'_>) -> io::Result<()> {
        while self.failure.is_none() {
            match self.step(buffer, write) {
                Ok(Step::Again) => {}
                Ok(Step::Done) => return Ok(()),
                Ok(Step::Closed) => return Err(io::ErrorKind::BrokenPipe.into()),
                Err(error) => self.failure = Some(error),
            }
        }
        // The alert that tells the other end why. rustls hands it out before it looks at further records.
        while self.state().wants_write() && self.step(buffer, Write::Nothing).is_ok() {}
        self.check()
    }

    /// Returns the error that has ended the connection, if there is one.
    pub(super) fn check(&self) -> io::Result<()> {
        self.failure.clone().map_or(Ok(()), |error| Err(io::Error::new(io::ErrorKind::InvalidData, error)))
    }

    fn step(&mut self, buffer: &mut BytesMut, write: Write<'_>) -> Result<Step, rustls::Error> {
        let mut received = std::mem::take(&mut self.bytes.received);
        let followed = match &mut self.side {
            Side::Client(client) => self.bytes.follow(client.process_tls_records(&mut received), buffer, write),
            Side::Server(server) => self.bytes.follow(server.process_tls_records(&mut received), buffer, write),
        };
        received.advance(followed.consumed);
        self.bytes.received = received;
        followed.step
    }
}

enum Step {
    Again,
    /// More has to arrive before anything else happens.
    Done,
    /// The data cannot be encrypted, because the connection is closed.
    Closed,
}

struct Followed {
    /// Received bytes that rustls no longer needs.
    consumed: usize,
    step: Result<Step, rustls::Error>,
}

impl Buffered {
    /// Does what rustls asks for.
    fn follow<Data>(
        &mut self,
        status: UnbufferedStatus<'_, '_, Data>,
        buffer: &mut BytesMut,
        write: Write<'_>,
    ) -> Followed {
        let mut consumed = status.discard;
        let step = status.state.and_then(|state| {
            match state {
                ConnectionState::ReadTraffic(mut traffic) => {
                    while let Some(record) = traffic.next_record().transpose()? {
                        consumed += record.discard;
                        self.deliver(record.payload, buffer);
                    }
                }
                ConnectionState::EncodeTlsData(mut data) => self.unsent.append(0, |room| encoded(data.encode(room)))?,
                // The bytes stay in `unsent`, before all later ones.
                ConnectionState::TransmitTlsData(data) => data.done(),
                ConnectionState::PeerClosed => self.has_peer_closed = true,
                ConnectionState::WriteTraffic(traffic) => return self.write(traffic, write).map(|()| Step::Done),
                _ if matches!(write, Write::Data(_)) => return Ok(Step::Closed),
                _ => return Ok(Step::Done),
            }
            Ok(Step::Again)
        });
        Followed { consumed, step }
    }

    /// Hands decrypted bytes to the reader, in order: none passes those that are kept.
    fn deliver(&mut self, data: &[u8], buffer: &mut BytesMut) {
        let room = if self.plain.is_empty() { buffer.capacity() - buffer.len() } else { 0 };
        let (fitting, rest) = data.split_at(room.min(data.len()));
        buffer.extend_from_slice(fitting);
        self.plain.extend_from_slice(rest);
    }

    fn write<Data>(&mut self, mut traffic: WriteTraffic<'_, Data>, write: Write<'_>) -> Result<(), rustls::Error> {
        match write {
            Write::Nothing => Ok(()),
            Write::Data(data) => {
                self.unsent.append(encrypted_size(data.len()), |room| encrypted(traffic.encrypt(data, room)))
            }
            Write::Close => self.unsent.append(0, |room| encrypted(traffic.queue_close_notify(room))),
        }
    }
}

type Written = Result<Result<usize, InsufficientSizeError>, rustls::Error>;

fn encoded(result: Result<usize, EncodeError>) -> Written {
    result.map(Ok).or_else(|error| match error {
        EncodeError::InsufficientSize(size) => Ok(Err(size)),
        EncodeError::AlreadyEncoded => Err(rustls::Error::General(error.to_string())),
    })
}

fn encrypted(result: Result<usize, EncryptError>) -> Written {
    result.map(Ok).or_else(|error| match error {
        EncryptError::InsufficientSize(size) => Ok(Err(size)),
        EncryptError::EncryptExhausted => Err(rustls::Error::EncryptError),
    })
}
