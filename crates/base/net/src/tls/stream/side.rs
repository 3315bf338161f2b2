//! Drives rustls, which does the handshake, and all of TLS 1.2.

use super::buffers::Buffered;
use super::key::RECORD_BYTES;
use super::records::{Records, Secrets};
use bytes::{Buf, BytesMut};
use rustls::CommonState;
use rustls::client::UnbufferedClientConnection;
use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, EncodeError, EncryptError, InsufficientSizeError};
use rustls::unbuffered::{UnbufferedStatus, WriteTraffic};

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
pub(super) enum Write<'a> {
    Nothing,
    Data(&'a [u8]),
    Close,
}

impl Side {
    pub(super) fn state(&self) -> &CommonState {
        match self {
            Side::Client(client) => client,
            Side::Server(server) => server,
        }
    }

    /// Processes all whole records that have arrived, and then `write`.
    pub(super) fn process(
        &mut self,
        bytes: &mut Buffered,
        buffer: &mut BytesMut,
        write: Write<'_>,
    ) -> Result<(), rustls::Error> {
        loop {
            match self.step(bytes, buffer, write) {
                Ok(Step::Again) => {}
                Ok(Step::Done) => return Ok(()),
                Err(error) => {
                    // The alert that tells the other end why. rustls hands it out before it looks at further records.
                    while self.state().wants_write() && self.step(bytes, buffer, Write::Nothing).is_ok() {}
                    return Err(error);
                }
            }
        }
    }

    fn step(&mut self, bytes: &mut Buffered, buffer: &mut BytesMut, write: Write<'_>) -> Result<Step, rustls::Error> {
        let mut received = std::mem::take(&mut bytes.received);
        let followed = match self {
            Side::Client(client) => bytes.follow(client.process_tls_records(&mut received), buffer, write),
            Side::Server(server) => bytes.follow(server.process_tls_records(&mut received), buffer, write),
        };
        received.advance(followed.consumed);
        bytes.received = received;
        followed.step
    }

    /// Returns how many records one key can protect, if the handshake has chosen TLS 1.3.
    pub(super) fn tls13_records_max(&self) -> Option<u64> {
        Some(self.state().negotiated_cipher_suite()?.tls13()?.common.confidentiality_limit)
    }

    /// Takes the keys out of rustls, which must hold no part of a message in either direction.
    pub(super) fn into_records(self, records_max: u64) -> Result<Records, rustls::Error> {
        match self {
            Side::Client(client) => {
                let (keys, secrets) = client.dangerous_into_kernel_connection()?;
                Records::new(Secrets::Client(secrets), keys, records_max)
            }
            Side::Server(server) => {
                let (keys, secrets) = server.dangerous_into_kernel_connection()?;
                Records::new(Secrets::Server(secrets), keys, records_max)
            }
        }
    }
}

enum Step {
    Again,
    /// More has to arrive before anything else happens.
    Done,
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
                _ if matches!(write, Write::Data(_)) => return Err(rustls::Error::HandshakeNotComplete),
                _ => return Ok(Step::Done),
            }
            Ok(Step::Again)
        });
        Followed { consumed, step }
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
