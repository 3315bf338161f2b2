//! The TLS protocol of one connection, without a socket: it decrypts what has arrived, and encrypts into the bytes to send.

use super::buffers::{Buffered, with_plain};
use super::key::record_size;
use super::records::{Content, Records};
use super::side::{Side, Write};
use bytes::BytesMut;
use rustls::pki_types::CertificateDer;
use std::io::{self, IoSliceMut};

/// Writes the data to send into the rooms that it gets, one after the other, and returns how much that was.
pub(super) type Fill<'a> = &'a mut dyn FnMut(&mut [IoSliceMut<'_>]) -> io::Result<usize>;

/// The state of the protocol with the bytes on both of its sides.
pub(super) struct Session {
    protocol: Protocol,
    pub(super) bytes: Buffered,
    /// Whether we have said that we send no more.
    is_closed: bool,
}

/// The code that protects the records.
enum Protocol {
    Rustls(Box<Side>),
    InPlace(Box<Records>),
    /// The first error. Nothing is decrypted or encrypted after it.
    Failed(rustls::Error),
}

impl Session {
    pub(super) fn new(side: Side) -> Session {
        Session { protocol: Protocol::Rustls(Box::new(side)), bytes: Buffered::default(), is_closed: false }
    }

    pub(super) fn is_handshaking(&self) -> bool {
        matches!(&self.protocol, Protocol::Rustls(side) if side.state().is_handshaking())
    }

    /// Returns the certificate that the other end has shown. It is known from the handshake until the first write.
    pub(super) fn certificate(&self) -> Option<CertificateDer<'static>> {
        let Protocol::Rustls(side) = &self.protocol else { return None };
        side.state().peer_certificates()?.first().cloned()
    }

    /// Returns the error that has ended the connection, if there is one.
    pub(super) fn check(&self) -> io::Result<()> {
        match &self.protocol {
            Protocol::Rustls(_) | Protocol::InPlace(_) => Ok(()),
            Protocol::Failed(error) => Err(io::Error::new(io::ErrorKind::InvalidData, error.clone())),
        }
    }

    fn end_on_error(&mut self, result: Result<(), rustls::Error>) -> io::Result<()> {
        if let Err(error) = result {
            self.protocol = Protocol::Failed(error);
        }
        self.check()
    }

    /// Returns whether records are read into the reader's buffer, for [`Session::decrypt_within`].
    pub(super) fn is_in_place(&self) -> bool {
        matches!(self.protocol, Protocol::InPlace(_))
    }

    /// Lets rustls process all whole records that have arrived. Their data fills the room that `buffer` has, and the rest is
    /// kept.
    pub(super) fn decrypt(&mut self, buffer: &mut BytesMut) -> io::Result<()> {
        let Protocol::Rustls(side) = &mut self.protocol else { return self.check() };
        let result = side.process(&mut self.bytes, buffer, Write::Nothing);
        self.end_on_error(result)
    }

    /// Replaces the records in `buffer` from `start` on by their data, and keeps an incomplete last one. Also after an error,
    /// `buffer` has nothing but the data of authentic records.
    pub(super) fn decrypt_within(&mut self, buffer: &mut BytesMut, start: usize) -> io::Result<()> {
        let mut data_bytes = 0;
        let result = match &mut self.protocol {
            Protocol::InPlace(records) => open_all(records, &mut self.bytes, &mut buffer[start..], &mut data_bytes)
                .or_else(|error| {
                    if !self.is_closed {
                        records.refuse(&mut self.bytes.unsent, &error)?;
                    }
                    Err(error)
                }),
            Protocol::Rustls(_) | Protocol::Failed(_) => Ok(()),
        };
        buffer.truncate(start + data_bytes);
        self.end_on_error(result)
    }

    /// Encrypts up to `length` bytes of `fill`, and returns how many that were.
    pub(super) fn encrypt(&mut self, length: usize, fill: Fill<'_>) -> io::Result<usize> {
        self.check()?;
        if self.is_closed {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        let mut taken = Ok(0);
        let result = match &mut self.protocol {
            Protocol::Rustls(side) => with_plain(length, |plain| {
                taken = fill(&mut [IoSliceMut::new(plain)]);
                let data = &plain[..*taken.as_ref().unwrap_or(&0)];
                side.process(&mut self.bytes, &mut BytesMut::new(), Write::Data(data))
            }),
            Protocol::InPlace(records) => seal_all(records, &mut self.bytes, length, fill).map(|sealed| taken = sealed),
            Protocol::Failed(_) => Ok(()),
        };
        self.end_on_error(result)?;
        if matches!(taken, Ok(1..)) {
            self.leave_rustls()?;
        }
        taken
    }

    /// Goes on in place with TLS 1.3. This follows a write of data, before which rustls has sent any KeyUpdate that it owed.
    /// The parts of an incomplete handshake message stay in `received`, so rustls holds none while that is empty.
    fn leave_rustls(&mut self) -> io::Result<()> {
        let Protocol::Rustls(side) = &self.protocol else { return Ok(()) };
        let Some(records_max) = side.tls13_records_max().filter(|_| self.bytes.received.is_empty()) else {
            return Ok(());
        };
        let between = Protocol::Failed(rustls::Error::HandshakeNotComplete);
        if let Protocol::Rustls(side) = std::mem::replace(&mut self.protocol, between) {
            self.protocol =
                side.into_records(records_max).map(Box::new).map_or_else(Protocol::Failed, Protocol::InPlace);
        }
        self.check()
    }

    /// Queues the notice that nothing more is sent, once.
    pub(super) fn close(&mut self) -> io::Result<()> {
        if std::mem::replace(&mut self.is_closed, true) {
            return self.check();
        }
        let result = match &mut self.protocol {
            Protocol::Rustls(side) => side.process(&mut self.bytes, &mut BytesMut::new(), Write::Close),
            Protocol::InPlace(records) => records.close(&mut self.bytes.unsent),
            Protocol::Failed(_) => Ok(()),
        };
        self.end_on_error(result)
    }

    #[cfg(test)]
    pub(super) fn records(&mut self) -> Option<&mut Records> {
        if let Protocol::InPlace(records) = &mut self.protocol { Some(records) } else { None }
    }
}

/// Decrypts the whole records in `arrived`, up to the other end's last one. Their data gathers at the start, and
/// `data_bytes` counts it.
fn open_all(
    records: &mut Records,
    bytes: &mut Buffered,
    arrived: &mut [u8],
    data_bytes: &mut usize,
) -> Result<(), rustls::Error> {
    let mut at = 0;
    while !bytes.has_peer_closed
        && let Some(size) = record_size(&arrived[at..])?.filter(|size| *size <= arrived.len() - at)
    {
        match records.open(&mut arrived[*data_bytes..at + size], at - *data_bytes)? {
            Content::Data(count) => *data_bytes += count,
            Content::End => bytes.has_peer_closed = true,
        }
        at += size;
    }
    bytes.received = BytesMut::from(&arrived[at..]);
    Ok(())
}

/// Lets `fill` write the content of records into the bytes to send. Returns how much it wrote, or its error.
fn seal_all(
    records: &mut Records,
    bytes: &mut Buffered,
    length: usize,
    fill: Fill<'_>,
) -> Result<io::Result<usize>, rustls::Error> {
    if length == 0 {
        return Ok(Ok(0));
    }
    let filled = fill(&mut records.rooms(&mut bytes.unsent, length)?);
    records.seal(&mut bytes.unsent, *filled.as_ref().unwrap_or(&0))?;
    Ok(filled)
}
