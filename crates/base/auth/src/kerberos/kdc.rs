//! Requests for tickets, and the replies of a KDC: the AS and TGS exchanges.

use super::cipher::{Cipher, Key};
use super::der::{self, Element};
use super::messages::{Authenticator, ERROR, Encrypted, Moment, Ticket, VERSION, encrypted, optional, read_key};
use super::principal::Principal;

/// Numbers of the requests. Each reply has the next number.
pub(super) const AS_REQUEST: u8 = 10;
pub(super) const TGS_REQUEST: u8 = 12;
/// Numbers of a reply's encrypted part. KDCs use either for both replies.
pub(super) const REPLY_PARTS: [u8; 2] = [25, 26];
/// Key usages.
const TIMESTAMP_USAGE: u32 = 1;
pub(super) const AS_REPLY_USAGE: u32 = 3;
const BODY_USAGE: u32 = 6;
const AUTHENTICATOR_USAGE: u32 = 7;
const TGS_REPLY_USAGE: u32 = 8;
/// Types of pre-authentication data.
const GRANTING_TICKET: u8 = 1;
const TIMESTAMP: u8 = 2;
const KEY_TYPES: i64 = 19;
/// Options of a request. With `CANONICALIZE`, the KDC may refer the client to another realm (RFC 6806).
const CANONICALIZE: u32 = 1 << (31 - 15);
const RENEWABLE: u32 = 1 << (31 - 8);
const RENEW: u32 = 1 << (31 - 30);
/// Error codes.
const UNKNOWN_SERVICE: i64 = 7;
const BAD_OPTION: i64 = 13;
const PROOF_REQUIRED: i64 = 25;
const UNAVAILABLE: i64 = 29;
const MODIFIED: i64 = 41;
const TEXT_CHARS_MAX: usize = 200;

/// A request, with what is needed to read its reply.
pub struct Request {
    /// The message for a KDC of the realm of `server`.
    pub bytes: Vec<u8>,
    /// The service that the ticket is to be for.
    pub server: Principal,
    client: Principal,
    kind: u8,
    nonce: u32,
    /// The reply is encrypted by one of them.
    keys: Vec<Key>,
}

/// Why a reply has no ticket.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum KdcError {
    /// The client has to prove that it has one of its keys of these types.
    #[error("it demands pre-authentication by a key that the keytab does not have")]
    ProofRequired(Vec<Cipher>),
    /// The KDC has sent an error.
    #[error("{} (Kerberos error {code}{text})", meaning(*.code))]
    Refused {
        /// The error code of RFC 4120.
        code: i64,
        /// The KDC's own words after a comma, or nothing.
        text: String,
    },
    /// The reply is malformed.
    #[error("its reply is malformed, or has a session key that is not AES")]
    Malformed,
    /// The reply is not for this client and request.
    #[error("its reply does not fit the client's key: export the principal's current key to the keytab")]
    Unproven,
    /// The reply names another client than the request.
    #[error("its reply is for {0}: log in by the name and the realm that the KDC has for the client")]
    OtherClient(Principal),
}

impl KdcError {
    /// Returns whether another KDC, or this one later, may issue the ticket.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        matches!(self, KdcError::Refused { code: UNAVAILABLE, .. })
    }

    /// Returns whether the KDC may take [`Request::plain_for_service`] instead.
    #[must_use]
    pub fn wants_plain_request(&self) -> bool {
        matches!(self, KdcError::Refused { code: BAD_OPTION | MODIFIED, .. })
    }

    /// Returns whether the KDC has accepted the client, and does not know the service.
    #[must_use]
    pub fn is_unknown_service(&self) -> bool {
        matches!(self, KdcError::Refused { code: UNKNOWN_SERVICE, .. })
    }
}

fn meaning(code: i64) -> &'static str {
    match code {
        1 => "the client's principal has expired",
        2 => "the service's principal has expired",
        6 => "it does not know the client: check the principal and its realm",
        UNKNOWN_SERVICE => {
            "it does not know the service: check sasl.kerberos.service.name, and name each broker by the host in its principal. \
             If the service is krbtgt, check [domain_realm] and the trust between the realms"
        }
        12 => "its policy forbids the request",
        14 => "it has no AES key for the client or the service, and RC4 and DES are not supported",
        18 => "the client's account is locked or disabled",
        23 => "the client's password has expired",
        24 | 31 => "the client's key is wrong: export the principal's current key to the keytab, or run kinit again",
        UNAVAILABLE => "it is not available",
        32 => "the ticket-granting ticket has expired",
        33 | 37 => "its clock differs too much from this machine's: synchronize the clocks",
        60 => "it refuses the request. If it says NO PREAUTH, the service needs a client with +requires_preauth",
        68 => "it serves another realm",
        _ => "it refuses the request",
    }
}

impl Request {
    /// Requests a ticket-granting ticket with the keys of a keytab. `proof` is the key for pre-authentication.
    #[must_use]
    pub fn initial(client: &Principal, keys: &[Key], proof: Option<&Key>, moment: Moment<'_>) -> Request {
        let server = Principal::ticket_granting(&client.realm, &client.realm);
        let nonce = moment.number();
        let ciphers: Vec<Cipher> = keys.iter().map(Key::cipher).collect();
        let body = body(0, Some(client), &server, nonce, &ciphers);
        let proof = proof.map(|key| {
            let time = der::fields(&[(0, der::time(moment.seconds())), (1, der::integer(moment.microseconds()))]);
            proof_of(TIMESTAMP, &encrypted(key, TIMESTAMP_USAGE, &time, moment.fill))
        });
        let bytes = message(AS_REQUEST, proof.unwrap_or_default(), body);
        Request { bytes, server, client: client.clone(), kind: AS_REQUEST, nonce, keys: keys.to_vec() }
    }

    /// Returns the key for pre-authentication, among those of an initial request, for the types that the KDC has named.
    #[must_use]
    pub fn proof(&self, types: &[Cipher]) -> Option<&Key> {
        types.iter().find_map(|cipher| self.keys.iter().find(|key| key.cipher() == *cipher))
    }

    /// Requests a ticket for `server`. The reply may be a ticket-granting ticket of a realm that is nearer to it.
    #[must_use]
    pub fn for_service(granting: &Ticket, server: Principal, ciphers: &[Cipher], moment: Moment<'_>) -> Request {
        Request::granted(granting, CANONICALIZE, server, ciphers, moment)
    }

    /// Requests a ticket without referrals and without the ciphers of RFC 8009. ApacheDS refuses the former, and takes the
    /// latter for damage.
    #[must_use]
    pub fn plain_for_service(granting: &Ticket, server: Principal, ciphers: &[Cipher], moment: Moment<'_>) -> Request {
        let older = ciphers.iter().copied().filter(|cipher| matches!(cipher, Cipher::Aes128Sha1 | Cipher::Aes256Sha1));
        Request::granted(granting, 0, server, &older.collect::<Vec<_>>(), moment)
    }

    /// Requests a later end for a renewable ticket-granting ticket.
    #[must_use]
    pub fn renewal(granting: &Ticket, ciphers: &[Cipher], moment: Moment<'_>) -> Request {
        // Without `RENEWABLE`, MIT's KDC issues a ticket that cannot be renewed again.
        Request::granted(granting, RENEW | RENEWABLE, granting.server.clone(), ciphers, moment)
    }

    fn granted(granting: &Ticket, options: u32, server: Principal, ciphers: &[Cipher], moment: Moment<'_>) -> Request {
        let nonce = moment.number();
        let body = body(options, None, &server, nonce, ciphers);
        let authenticator = Authenticator {
            client: granting.client.clone(),
            checksum_type: granting.key.cipher().checksum_type(),
            checksum: granting.key.checksum(BODY_USAGE, &[&body]),
            time_s: moment.seconds(),
            microseconds: moment.microseconds(),
            subkey: None,
            sequence: None,
        };
        let proof = proof_of(GRANTING_TICKET, &granting.present(&authenticator, 0, AUTHENTICATOR_USAGE, moment.fill));
        let bytes = message(TGS_REQUEST, proof, body);
        Request {
            bytes,
            server,
            client: granting.client.clone(),
            kind: TGS_REQUEST,
            nonce,
            keys: vec![granting.key.clone()],
        }
    }

    /// Reads the KDC's reply.
    ///
    /// # Errors
    /// The KDC refuses, or the reply is not one to this request.
    pub fn reply(&self, bytes: &[u8]) -> Result<Ticket, KdcError> {
        if let Some(error) = Element::message(bytes, ERROR) {
            return Err(read_error(error).unwrap_or(KdcError::Malformed));
        }
        let reply = Element::message(bytes, self.kind + 1).ok_or(KdcError::Malformed)?;
        let part = reply.field(6).and_then(Encrypted::read).ok_or(KdcError::Malformed)?;
        let usage = if self.kind == AS_REQUEST { AS_REPLY_USAGE } else { TGS_REPLY_USAGE };
        let plain = self.keys.iter().find_map(|key| part.decrypt(key, usage)).ok_or(KdcError::Unproven)?;
        let part =
            REPLY_PARTS.iter().find_map(|number| Element::message(&plain, *number)).ok_or(KdcError::Malformed)?;
        let ticket = read_ticket(reply, part).ok_or(KdcError::Malformed)?;
        // The client's name is outside of the encrypted part (RFC 4120, section 3.1.5).
        if !ticket.client.resembles(&self.client) {
            return Err(KdcError::OtherClient(ticket.client));
        }
        let is_referral = self.kind == TGS_REQUEST && ticket.server.granted_realm().is_some();
        // Active Directory may return the realm in another spelling, so only the name is compared.
        let is_wanted = Principal { realm: self.server.realm.clone(), ..ticket.server.clone() }.resembles(&self.server);
        let is_fresh = part.field(2).and_then(Element::unsigned) == Some(self.nonce);
        if is_fresh && (is_wanted || is_referral) { Ok(ticket) } else { Err(KdcError::Unproven) }
    }
}

fn body(options: u32, client: Option<&Principal>, server: &Principal, nonce: u32, ciphers: &[Cipher]) -> Vec<u8> {
    der::fields(&[
        (0, der::flags(options)),
        (1, client.map(Principal::encoded_name).unwrap_or_default()),
        (2, der::text(&server.realm)),
        (3, server.encoded_name()),
        // The epoch stands for the longest lifetime that the KDC allows.
        (5, der::time(0)),
        (6, if options & RENEWABLE == 0 { Vec::new() } else { der::time(0) }),
        (7, der::integer(nonce)),
        (8, der::sequence(ciphers.iter().map(|cipher| der::integer(cipher.number())))),
    ])
}

fn proof_of(kind: u8, value: &[u8]) -> Vec<u8> {
    der::sequence([der::fields(&[(1, der::integer(kind)), (2, der::octets(value))])])
}

fn message(kind: u8, proof: Vec<u8>, body: Vec<u8>) -> Vec<u8> {
    der::application(kind, &der::fields(&[(1, der::integer(VERSION)), (2, der::integer(kind)), (3, proof), (4, body)]))
}

fn read_ticket(reply: Element<'_>, part: Element<'_>) -> Option<Ticket> {
    Some(Ticket {
        client: Principal::read(reply, 3)?,
        server: Principal::read(part, 9)?,
        start_s: part.field(6).or(part.field(5))?.time()?,
        end_s: part.field(7)?.time()?,
        renew_until_s: optional(part.field(8), Element::time)?.unwrap_or(0),
        key: read_key(part.field(0)?)?,
        encoded: reply.field(5)?.encoded.to_vec(),
    })
}

fn read_error(error: Element<'_>) -> Option<KdcError> {
    let code = error.field(6)?.integer()?;
    if code == PROOF_REQUIRED {
        return Some(KdcError::ProofRequired(key_types(error).unwrap_or_else(|| Cipher::ALL.to_vec())));
    }
    let text = error.field(11).and_then(Element::text).unwrap_or_default();
    let text: String = text.chars().filter(|char| !char.is_control()).take(TEXT_CHARS_MAX).collect();
    Some(KdcError::Refused { code, text: if text.is_empty() { text } else { format!(", {text}") } })
}

/// Returns the types of the client's keys that an error lists.
fn key_types(error: Element<'_>) -> Option<Vec<Cipher>> {
    let mut methods = Element::first(error.field(12)?.octets()?)?.items()?;
    let listed = methods.find(|method| method.field(1).and_then(Element::integer) == Some(KEY_TYPES))?;
    let entries = Element::first(listed.field(2)?.octets()?)?.items()?;
    Some(entries.filter_map(|entry| Cipher::of_number(entry.field(0)?.integer()?)).collect())
}
