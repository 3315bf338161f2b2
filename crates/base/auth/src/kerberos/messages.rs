//! The structures of RFC 4120 that several exchanges share.

use super::cipher::{Fill, Key};
use super::der::{self, Element};
use super::principal::Principal;
use jiff::Timestamp;
use std::fmt;

/// The version of the protocol.
pub(super) const VERSION: u8 = 5;
/// Numbers of the messages and of their encrypted parts.
pub(super) const TICKET: u8 = 1;
pub(super) const AUTHENTICATOR: u8 = 2;
pub(super) const TICKET_PART: u8 = 3;
pub(super) const AP_REQUEST: u8 = 14;
pub(super) const AP_REPLY: u8 = 15;
pub(super) const AP_REPLY_PART: u8 = 27;
pub(super) const ERROR: u8 = 30;

/// The time and the randomness that one step of an exchange needs.
#[derive(Clone, Copy)]
pub struct Moment<'a> {
    /// The wall clock, in milliseconds since the epoch.
    pub now_ms: i64,
    /// Fills bytes with random bits that are fit for keys.
    pub fill: Fill<'a>,
}

impl Moment<'_> {
    pub(super) fn seconds(self) -> i64 {
        self.now_ms.div_euclid(1000)
    }

    /// Returns the microseconds of this second. The last three digits are random, because replay caches compare them.
    pub(super) fn microseconds(self) -> i64 {
        self.now_ms.rem_euclid(1000) * 1000 + i64::from(self.number() % 1000)
    }

    /// Returns a random number that is positive also for peers that read it as signed.
    pub(super) fn number(self) -> u32 {
        let mut bytes = [0; 4];
        (self.fill)(&mut bytes);
        u32::from_be_bytes(bytes) >> 2
    }
}

/// A ticket as its client holds it, with the session key. Times are seconds since the epoch.
#[derive(Clone)]
pub struct Ticket {
    /// The principal that it was issued to.
    pub client: Principal,
    /// The service that it is for.
    pub server: Principal,
    /// The start of its validity.
    pub start_s: i64,
    /// The end of its validity.
    pub end_s: i64,
    /// The latest end that a renewal can give it; 0 if it is not renewable.
    pub renew_until_s: i64,
    pub(super) key: Key,
    pub(super) encoded: Vec<u8>,
}

impl Ticket {
    /// Returns the end of its validity as a text for people.
    #[must_use]
    pub fn end(&self) -> String {
        shown_time(self.end_s)
    }

    /// Encodes the AP-REQ by which a client presents this ticket. `usage` is the key usage of the authenticator.
    pub(super) fn present(&self, authenticator: &Authenticator, options: u32, usage: u32, fill: Fill<'_>) -> Vec<u8> {
        let request = der::fields(&[
            (0, der::integer(VERSION)),
            (1, der::integer(AP_REQUEST)),
            (2, der::flags(options)),
            (3, self.encoded.clone()),
            (4, encrypted(&self.key, usage, &authenticator.encoded(), fill)),
        ]);
        der::application(AP_REQUEST, &request)
    }
}

impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ticket of {} for {} until {}", self.client, self.server, self.end())
    }
}

/// The proof that the sender of a ticket has its session key now.
#[derive(Debug)]
pub(super) struct Authenticator {
    pub(super) client: Principal,
    pub(super) checksum_type: i64,
    pub(super) checksum: Vec<u8>,
    pub(super) time_s: i64,
    pub(super) microseconds: i64,
    pub(super) subkey: Option<Key>,
    pub(super) sequence: Option<u32>,
}

impl Authenticator {
    pub(super) fn read(bytes: &[u8]) -> Option<Authenticator> {
        let fields = Element::message(bytes, AUTHENTICATOR)?;
        let checksum = fields.field(3)?;
        Some(Authenticator {
            client: Principal::read(fields, 1)?,
            checksum_type: checksum.field(0)?.integer()?,
            checksum: checksum.field(1)?.octets()?.to_vec(),
            microseconds: fields.field(4)?.integer()?,
            time_s: fields.field(5)?.time()?,
            subkey: optional(fields.field(6), read_key)?,
            sequence: optional(fields.field(7), Element::unsigned)?,
        })
    }

    fn encoded(&self) -> Vec<u8> {
        let fields = der::fields(&[
            (0, der::integer(VERSION)),
            (1, der::text(&self.client.realm)),
            (2, self.client.encoded_name()),
            (3, der::fields(&[(0, der::integer(self.checksum_type)), (1, der::octets(&self.checksum))])),
            (4, der::integer(self.microseconds)),
            (5, der::time(self.time_s)),
            (6, self.subkey.as_ref().map(encoded_key).unwrap_or_default()),
            (7, self.sequence.map(der::integer).unwrap_or_default()),
        ]);
        der::application(AUTHENTICATOR, &fields)
    }
}

/// An encrypted part of a message.
pub(super) struct Encrypted<'a> {
    /// Number of the encryption type.
    pub(super) cipher: i64,
    /// Version of the key, if that is a principal's own key.
    pub(super) version: Option<u32>,
    pub(super) bytes: &'a [u8],
}

impl<'a> Encrypted<'a> {
    pub(super) fn read(fields: Element<'a>) -> Option<Encrypted<'a>> {
        Some(Encrypted {
            cipher: fields.field(0)?.integer()?,
            version: optional(fields.field(1), Element::unsigned)?,
            bytes: fields.field(2)?.octets()?,
        })
    }

    pub(super) fn decrypt(&self, key: &Key, usage: u32) -> Option<Vec<u8>> {
        if key.cipher().number() == self.cipher { key.decrypt(usage, self.bytes) } else { None }
    }
}

pub(super) fn encrypted(key: &Key, usage: u32, plain: &[u8], fill: Fill<'_>) -> Vec<u8> {
    der::fields(&[(0, der::integer(key.cipher().number())), (2, der::octets(&key.encrypt(usage, plain, fill)))])
}

pub(super) fn read_key(fields: Element<'_>) -> Option<Key> {
    Key::new(fields.field(0)?.integer()?, fields.field(1)?.octets()?)
}

pub(super) fn encoded_key(key: &Key) -> Vec<u8> {
    der::fields(&[(0, der::integer(key.cipher().number())), (1, der::octets(key.reveal()))])
}

/// Reads a field that may be absent. Returns None if it is present and malformed.
pub(super) fn optional<'a, T>(field: Option<Element<'a>>, read: fn(Element<'a>) -> Option<T>) -> Option<Option<T>> {
    field.map_or(Some(None), |field| read(field).map(Some))
}

pub(super) fn shown_time(seconds: i64) -> String {
    Timestamp::from_second(seconds).map_or_else(|_| format!("second {seconds}"), |time| time.to_string())
}
