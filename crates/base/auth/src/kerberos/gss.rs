//! The tokens of GSS-API around Kerberos' messages, and the signed tokens that follow them (RFC 4121).

use super::cipher::Key;
use super::der::{self, Element};

/// The object identifier of Kerberos 5, with its tag and length.
const MECHANISM: [u8; 11] = [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 1, 2, 2];
/// The kinds of tokens.
pub(super) const REQUEST: [u8; 2] = [1, 0];
pub(super) const REPLY: [u8; 2] = [2, 0];
const WRAP: [u8; 2] = [5, 4];
/// Key usages of the ticket, the authenticator and the reply.
pub(super) const TICKET_USAGE: u32 = 2;
pub(super) const AUTHENTICATOR_USAGE: u32 = 11;
pub(super) const REPLY_USAGE: u32 = 12;
/// The type of the authenticator's "checksum" that carries the flags of the context.
pub(super) const FLAGS_CHECKSUM: i64 = 0x8003;
/// Bytes before these flags: the length of the channel bindings, and their hash. Kafka has no bindings.
const BINDINGS: [u8; 20] = [16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
/// Flags of the context.
pub(super) const MUTUAL: u32 = 2;
pub(super) const INTEGRITY: u32 = 32;
/// Flags of a signed token.
const FROM_ACCEPTOR: u8 = 1;
const SEALED: u8 = 2;
const ACCEPTOR_SUBKEY: u8 = 4;
/// The offer and the choice of SASL's security layer "none", which has no buffer size (RFC 4752).
pub(super) const NO_LAYER: [u8; 4] = [1, 0, 0, 0];

pub(super) fn framed(kind: [u8; 2], message: &[u8]) -> Vec<u8> {
    der::application(0, &[&MECHANISM[..], &kind, message].concat())
}

pub(super) fn unframed(kind: [u8; 2], token: &[u8]) -> Option<&[u8]> {
    Element::first(token)?.application(0)?.strip_prefix(&MECHANISM)?.strip_prefix(&kind)
}

pub(super) fn flags_checksum(flags: u32) -> Vec<u8> {
    [&BINDINGS[..], &flags.to_le_bytes()].concat()
}

pub(super) fn flags_of(checksum: &[u8]) -> Option<u32> {
    let flags = checksum.get(BINDINGS.len()..).filter(|_| checksum.starts_with(&BINDINGS[..4]))?;
    Some(u32::from_le_bytes(*flags.first_chunk()?))
}

/// The end of a context that sends a token.
#[derive(Clone, Copy, Debug)]
pub(super) enum Sender {
    Initiator,
    Acceptor,
}

impl Sender {
    fn usage(self) -> u32 {
        match self {
            Sender::Initiator => 24,
            Sender::Acceptor => 22,
        }
    }

    fn flag(self) -> u8 {
        match self {
            Sender::Initiator => 0,
            Sender::Acceptor => FROM_ACCEPTOR,
        }
    }
}

/// One end of an established context. Each end signs one token.
#[derive(Debug)]
pub(super) struct Context {
    pub(super) key: Key,
    pub(super) is_acceptor_subkey: bool,
    /// The sequence number of this end's token.
    pub(super) sequence: u32,
}

impl Context {
    pub(super) fn sign(&self, sender: Sender, payload: &[u8]) -> Vec<u8> {
        let flags = sender.flag() | if self.is_acceptor_subkey { ACCEPTOR_SUBKEY } else { 0 };
        let mut header = [&WRAP[..], &[flags, 0xff, 0, 0, 0, 0], &u64::from(self.sequence).to_be_bytes()].concat();
        let checksum = self.key.checksum(sender.usage(), &[payload, &header]);
        header[5] = checksum.len() as u8;
        [&header, payload, &checksum].concat()
    }

    /// Returns the payload of a token that `sender` has signed.
    ///
    /// The sequence number is not checked: one token has no order, and Go's clients always send 0.
    pub(super) fn verify(&self, sender: Sender, token: &[u8]) -> Option<Vec<u8>> {
        let (header, body) = token.split_first_chunk::<16>()?;
        let length = body.len().checked_sub(self.key.cipher().checksum_bytes())?;
        if !header.starts_with(&WRAP) || header[2] & (FROM_ACCEPTOR | SEALED) != sender.flag() {
            return None;
        }
        // Windows rotates the body.
        let mut body = body.to_vec();
        let rotation = usize::from(u16::from_be_bytes([header[6], header[7]])) % body.len();
        body.rotate_left(rotation);
        let checksum = body.split_off(length);
        self.key.verifies(sender.usage(), &[&body, &header[..4], &[0; 4], &header[8..]], &checksum).then_some(body)
    }
}
