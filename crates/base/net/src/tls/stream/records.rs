//! A connection of TLS 1.3 after its handshake (RFC 8446, sections 4.6, 5 and 6).
//!
//! rustls moves each record through a vector of its own, in both directions. Here records are encrypted and decrypted in
//! place. rustls still makes every key.

#[cfg(test)]
mod tests;

use super::buffers::Unsent;
use super::key::{HEADER, Key, Opened, RECORD_BYTES, TRAILER};
use rustls::client::ClientConnectionData;
use rustls::kernel::KernelConnection;
use rustls::server::ServerConnectionData;
use rustls::{AlertDescription, ConnectionTrafficSecrets, ContentType, Error, ExtractedSecrets, HandshakeType};
use rustls::{InvalidMessage, PeerMisbehaved};
use std::io::IoSliceMut;

/// Most bytes of a handshake message, as in rustls.
const MESSAGE_MAX: usize = 0xffff;
/// Most messages in a row that bring no data. They cost work and never reach the caller, whose limits cannot count them.
const FRUITLESS_MAX: u8 = 32;
/// A KeyUpdate that does not ask for one in return.
const KEY_UPDATE: [u8; 5] = [24, 0, 0, 1, 0];
const WARNING: u8 = 1;
const FATAL: u8 = 2;

/// The part of rustls that derives later keys and keeps session tickets.
pub(super) enum Secrets {
    Client(KernelConnection<ClientConnectionData>),
    Server(KernelConnection<ServerConnectionData>),
}

/// What a record means to the reader.
#[derive(Debug, PartialEq)]
pub(super) enum Content {
    /// So many bytes of data; none if the record belongs to the protocol itself.
    Data(usize),
    /// The other end sends no more.
    End,
}

/// Both directions of a connection.
pub(super) struct Records {
    secrets: Secrets,
    opening: Key,
    sealing: Key,
    /// Most records that the cipher can protect with one key.
    records_max: u64,
    /// The beginning of a handshake message that continues in the next record.
    message: Vec<u8>,
    /// Whether the other end has asked for a new key. Any number of requests get one update, before the next data.
    owes_key_update: bool,
    fruitless: u8,
    /// KeyUpdates that do not count as fruitless, one for each record of data that was sent. When Java has read enough with
    /// one key, it asks for a new one after each further record, until our update has passed all records in flight.
    updates_earned: u16,
}

impl Secrets {
    fn next_opening(&mut self) -> Result<(u64, ConnectionTrafficSecrets), Error> {
        match self {
            Secrets::Client(client) => client.update_rx_secret(),
            Secrets::Server(server) => server.update_rx_secret(),
        }
    }

    fn next_sealing(&mut self) -> Result<(u64, ConnectionTrafficSecrets), Error> {
        match self {
            Secrets::Client(client) => client.update_tx_secret(),
            Secrets::Server(server) => server.update_tx_secret(),
        }
    }
}

impl Records {
    pub(super) fn new(secrets: Secrets, keys: ExtractedSecrets, records_max: u64) -> Result<Records, Error> {
        let opening = Key::new(keys.rx)?;
        let sealing = Key::new(keys.tx)?;
        Ok(Records {
            secrets,
            opening,
            sealing,
            records_max,
            message: Vec::new(),
            owes_key_update: false,
            fruitless: 0,
            updates_earned: 0,
        })
    }

    /// Decrypts the whole record from `at` to the end of `bytes`, and moves its data to their start. After an error, the
    /// connection must not be used further.
    pub(super) fn open(&mut self, bytes: &mut [u8], at: usize) -> Result<Content, Error> {
        let Opened { kind, content } = self.opening.open(bytes, at)?;
        if kind != ContentType::Handshake && !self.message.is_empty() {
            return Err(PeerMisbehaved::MessageInterleavedWithHandshakeMessage.into());
        }
        match kind {
            ContentType::ApplicationData if !content.is_empty() => {
                self.fruitless = 0;
                return Ok(Content::Data(content.len()));
            }
            ContentType::ApplicationData => self.count_fruitless()?,
            ContentType::Handshake => self.add_to_message(content)?,
            ContentType::Alert => return self.alerted(content),
            _ => return Err(InvalidMessage::InvalidContentType.into()),
        }
        Ok(Content::Data(0))
    }

    fn count_fruitless(&mut self) -> Result<(), Error> {
        self.fruitless += 1;
        if self.fruitless > FRUITLESS_MAX { Err(PeerMisbehaved::TooManyEmptyFragments.into()) } else { Ok(()) }
    }

    fn alerted(&mut self, alert: &[u8]) -> Result<Content, Error> {
        let &[_level, description] = alert else { return Err(InvalidMessage::TrailingData("Alert").into()) };
        match description.into() {
            AlertDescription::CloseNotify => Ok(Content::End),
            // Java sends this before each close_notify.
            AlertDescription::UserCanceled => self.count_fruitless().map(|()| Content::Data(0)),
            description => Err(Error::AlertReceived(description)),
        }
    }

    /// Follows the handshake messages that `fragment` completes.
    fn add_to_message(&mut self, fragment: &[u8]) -> Result<(), Error> {
        if fragment.is_empty() {
            return Err(InvalidMessage::InvalidEmptyPayload.into());
        }
        self.message.extend_from_slice(fragment);
        while let Some(&[kind, high, middle, low]) = self.message.first_chunk() {
            let length = u32::from_be_bytes([0, high, middle, low]) as usize;
            if length > MESSAGE_MAX {
                return Err(InvalidMessage::HandshakePayloadTooLarge.into());
            }
            if self.message.len() < 4 + length {
                break;
            }
            let rest = self.message.split_off(4 + length);
            let whole = std::mem::replace(&mut self.message, rest);
            self.follow(kind.into(), &whole[4..])?;
        }
        Ok(())
    }

    fn follow(&mut self, kind: HandshakeType, body: &[u8]) -> Result<(), Error> {
        match self.updates_earned.checked_sub(1).filter(|_| kind == HandshakeType::KeyUpdate) {
            Some(left) => self.updates_earned = left,
            None if kind == HandshakeType::KeyUpdate => {
                self.count_fruitless().map_err(|_| PeerMisbehaved::TooManyKeyUpdateRequests)?;
            }
            None => self.count_fruitless()?,
        }
        match (kind, &mut self.secrets) {
            (HandshakeType::NewSessionTicket, Secrets::Client(client)) => client.handle_new_session_ticket(body),
            (HandshakeType::KeyUpdate, secrets) => {
                let &[request @ (0 | 1)] = body else { return Err(InvalidMessage::InvalidKeyUpdate.into()) };
                // Bytes that follow in this record were protected by the old key.
                if !self.message.is_empty() {
                    return Err(PeerMisbehaved::KeyEpochWithPendingFragment.into());
                }
                self.owes_key_update |= request == 1;
                self.opening = Key::new(secrets.next_opening()?)?;
                Ok(())
            }
            (got_type, _) => {
                Err(Error::InappropriateHandshakeMessage { expect_types: vec![HandshakeType::KeyUpdate], got_type })
            }
        }
    }

    /// Returns the places behind the unsent bytes for up to `length` bytes of data, one for each record. [`Records::seal`]
    /// sends them.
    pub(super) fn rooms<'a>(&mut self, unsent: &'a mut Unsent, length: usize) -> Result<Vec<IoSliceMut<'a>>, Error> {
        // The last record of a key is its KeyUpdate, or the alert that ends the connection.
        if self.owes_key_update || self.sealing.used() + 1 >= self.records_max {
            self.send(unsent, ContentType::Handshake, &KEY_UPDATE)?;
            self.sealing = Key::new(self.secrets.next_sealing()?)?;
            self.owes_key_update = false;
        }
        let records_left = usize::try_from(self.records_max - 1 - self.sealing.used()).unwrap_or(usize::MAX);
        let length = length.min(records_left.saturating_mul(RECORD_BYTES));
        let size = length + length.div_ceil(RECORD_BYTES) * (HEADER + TRAILER);
        let records = unsent.room(size)[..size].chunks_mut(HEADER + RECORD_BYTES + TRAILER);
        Ok(records.map(|record| IoSliceMut::new(content_of(record))).collect())
    }

    /// Encrypts the first `length` bytes of the last [`Records::rooms`]. Until then they do not count as unsent.
    pub(super) fn seal(&mut self, unsent: &mut Unsent, length: usize) -> Result<(), Error> {
        for sealed in (0..length).step_by(RECORD_BYTES) {
            self.updates_earned = self.updates_earned.saturating_add(1);
            self.seal_as(unsent, ContentType::ApplicationData, RECORD_BYTES.min(length - sealed))?;
        }
        unsent.commit(0);
        Ok(())
    }

    /// Queues the notice that nothing more is sent.
    pub(super) fn close(&mut self, unsent: &mut Unsent) -> Result<(), Error> {
        self.send(unsent, ContentType::Alert, &[WARNING, AlertDescription::CloseNotify.into()])
    }

    /// Queues the alert that tells the other end why [`Records::open`] has failed.
    pub(super) fn refuse(&mut self, unsent: &mut Unsent, error: &Error) -> Result<(), Error> {
        let description = match error {
            Error::AlertReceived(_) => return Ok(()),
            Error::DecryptError => AlertDescription::BadRecordMac,
            Error::PeerSentOversizedRecord => AlertDescription::RecordOverflow,
            Error::InvalidMessage(InvalidMessage::InvalidContentType) => AlertDescription::UnexpectedMessage,
            Error::InvalidMessage(_) => AlertDescription::DecodeError,
            _ => AlertDescription::UnexpectedMessage,
        };
        self.send(unsent, ContentType::Alert, &[FATAL, description.into()])
    }

    fn send(&mut self, unsent: &mut Unsent, kind: ContentType, content: &[u8]) -> Result<(), Error> {
        unsent.room(HEADER + content.len() + TRAILER)[HEADER..][..content.len()].copy_from_slice(content);
        self.seal_as(unsent, kind, content.len())
    }

    fn seal_as(&mut self, unsent: &mut Unsent, kind: ContentType, length: usize) -> Result<(), Error> {
        let size = HEADER + length + TRAILER;
        self.sealing.seal(kind, &mut unsent.room(size)[..size])?;
        unsent.commit(size);
        Ok(())
    }
}

/// Returns the place of the content in the room for a record that we send.
fn content_of(record: &mut [u8]) -> &mut [u8] {
    let end = record.len() - TRAILER;
    &mut record[HEADER..end]
}
