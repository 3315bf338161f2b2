//! The broker's side of a login: it checks a ticket with the keys of its keytab, without a KDC.

use super::cipher::{Cipher, Key};
use super::der::{self, Element};
use super::files::{Keytab, Profile};
use super::gss::{self, Context, Sender};
use super::messages::{AP_REPLY, AP_REPLY_PART, AP_REQUEST, TICKET, TICKET_PART, VERSION};
use super::messages::{Authenticator, Encrypted, Moment, encoded_key, encrypted, optional, read_key, shown_time};
use super::principal::Principal;
use super::replays::{NotNew, Replays};

/// Twice the largest ticket of Active Directory, which lists the user's groups in it.
const TOKEN_BYTES_MAX: usize = 128 << 10;
/// Flags of a ticket.
pub(super) const INVALID: u32 = 1 << (31 - 7);
pub(super) const TRANSIT_CHECKED: u32 = 1 << (31 - 12);

/// A service that accepts tickets.
#[derive(Clone, Copy)]
pub struct Service<'a> {
    /// Its name; None for every principal of the keytab.
    pub principal: Option<&'a Principal>,
    /// Its keys.
    pub keytab: &'a Keytab,
    /// Has the allowed clock skew and the permitted ciphers.
    pub profile: &'a Profile,
}

/// Why a login is refused. The texts are for the broker's log.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the texts describe the variants and their fields")]
pub enum Refusal {
    #[error("the client's {0} is malformed")]
    Malformed(&'static str),
    #[error(
        "the ticket is for the service {0}, which this listener is not: compare the client's sasl.kerberos.service.name and the \
         advertised host name with the principal of the listener"
    )]
    OtherService(Principal),
    #[error(
        "the ticket uses {0}, which is not supported or not in permitted_enctypes: give the service and its clients AES keys"
    )]
    Cipher(String),
    #[error(
        "the keytab has no key of version {version} and type {cipher} for {service}: add the current key to it, and keep former \
         keys until their tickets have expired"
    )]
    KeyVersion { service: Principal, version: u32, cipher: String },
    #[error("the {0} fails its integrity check: it was changed, or made with another key")]
    Integrity(&'static str),
    #[error("the ticket belongs to {owner}, but {sender} has sent it")]
    OtherClient { owner: Principal, sender: Principal },
    #[error("the ticket of {client} has expired at {}", shown_time(*.end_s))]
    Expired { client: Principal, end_s: i64 },
    #[error("the ticket of {0} is not valid yet")]
    NotYetValid(Principal),
    #[error(
        "the clock of {client} differs from this node's by {seconds} s, which is more than clockskew: synchronize the clocks"
    )]
    Skew { client: Principal, seconds: u64 },
    #[error("the ticket of {0} has passed through other realms, and the KDC has not checked that path")]
    Transit(Principal),
    #[error("the login of {0} is a replay of an earlier one")]
    Replay(Principal),
    #[error("the replay cache is full, so {0} cannot log in until older logins have left the window of clockskew")]
    ReplaysFull(Principal),
    #[error("{0} demands a SASL security layer, which Kafka does not have: use SASL_SSL for encryption")]
    Layer(Principal),
    #[error("{client} wants to act as {wanted:?}: the authorization id must be empty or the client's own principal")]
    AuthorizationId { client: Principal, wanted: String },
}

/// A login whose ticket is accepted, and whose client has yet to choose the security layer.
#[derive(Debug)]
pub struct Acceptor {
    client: Principal,
    service: Principal,
    context: Context,
    /// The client has got AP-REP, and gets the offer of layers after its empty token.
    owes_offer: bool,
}

/// The first token of a client.
struct Presented<'a> {
    service: Principal,
    ticket: Encrypted<'a>,
    authenticator: Encrypted<'a>,
}

/// What the KDC has written into a ticket.
struct Issued {
    flags: u32,
    cipher: i64,
    key: Option<Key>,
    client: Principal,
    has_transited: bool,
    start_s: i64,
    end_s: i64,
}

impl Acceptor {
    /// Checks the first token of a client. Returns the login with the first challenge. `replays` is called at most once, after
    /// all decryption, so that it may take a lock.
    ///
    /// # Errors
    /// The token does not prove who the client is.
    pub fn begin<R: std::ops::DerefMut<Target = Replays>>(
        token: &[u8],
        service: Service<'_>,
        replays: impl FnOnce() -> R,
        moment: Moment<'_>,
    ) -> Result<(Acceptor, Vec<u8>), Refusal> {
        let presented = Presented::read(token).ok_or(Refusal::Malformed("first token"))?;
        let issued = Issued::read(&service.decrypt(&presented)?).ok_or(Refusal::Malformed("ticket"))?;
        let key = issued.key.as_ref().filter(|key| service.profile.permits(key.cipher()));
        let key = key.ok_or_else(|| Refusal::Cipher(Cipher::name_of(issued.cipher)))?;
        let plain = presented.authenticator.decrypt(key, gss::AUTHENTICATOR_USAGE);
        let authenticator = Authenticator::read(&plain.ok_or(Refusal::Integrity("authenticator"))?);
        let authenticator = authenticator.ok_or(Refusal::Malformed("authenticator"))?;
        let flags =
            gss::flags_of(&authenticator.checksum).filter(|_| authenticator.checksum_type == gss::FLAGS_CHECKSUM);
        let is_mutual = flags.ok_or(Refusal::Malformed("authenticator"))? & gss::MUTUAL != 0;
        let skew_s = service.profile.clock_skew_s();
        issued.check(&authenticator, moment.seconds(), skew_s)?;
        let recorded = replays().record(presented.authenticator.bytes, authenticator.time_s, moment.seconds() - skew_s);
        recorded.map_err(|error| match error {
            NotNew::Seen => Refusal::Replay(issued.client.clone()),
            NotNew::Full => Refusal::ReplaysFull(issued.client.clone()),
        })?;
        let (context, challenge) =
            if is_mutual { reply(key, &authenticator, moment) } else { offer(key, authenticator) };
        Ok((Acceptor { client: issued.client, service: presented.service, context, owes_offer: is_mutual }, challenge))
    }

    /// Returns the client's name.
    #[must_use]
    pub fn client(&self) -> &Principal {
        &self.client
    }

    /// Takes a further token of the client. Returns the next challenge; None if the login is complete.
    ///
    /// # Errors
    /// The token is not the client's, or demands what is not served.
    pub fn step(&mut self, token: &[u8]) -> Result<Option<Vec<u8>>, Refusal> {
        if std::mem::take(&mut self.owes_offer) {
            let offer = token.is_empty().then(|| self.context.sign(Sender::Acceptor, &gss::NO_LAYER));
            return offer.map(Some).ok_or(Refusal::Malformed("second token"));
        }
        let choice = self.context.verify(Sender::Initiator, token).ok_or(Refusal::Integrity("last token"))?;
        let (layer, wanted) = choice.split_first_chunk::<4>().ok_or(Refusal::Malformed("last token"))?;
        if layer[0] != gss::NO_LAYER[0] {
            return Err(Refusal::Layer(self.client.clone()));
        }
        let wanted = String::from_utf8_lossy(wanted);
        if wanted.is_empty() || self.is_no_other_user(&Principal::parse(&wanted)) {
            return Ok(None);
        }
        Err(Refusal::AuthorizationId { client: self.client.clone(), wanted: wanted.chars().take(255).collect() })
    }

    /// Returns whether an authorization id names the client or the service, as `kafka@host` of kafka-python does.
    /// The user is always the ticket's client.
    fn is_no_other_user(&self, wanted: &Principal) -> bool {
        let is_client = wanted.parts == self.client.parts && ["", &self.client.realm].contains(&&*wanted.realm);
        is_client || wanted.parts == self.service.parts || Some(&wanted.parts[..]) == self.service.parts.get(..1)
    }
}

/// Returns the context without mutual authentication, in which both ends count from the client's number, and the offer of layers.
fn offer(session_key: &Key, authenticator: Authenticator) -> (Context, Vec<u8>) {
    let key = authenticator.subkey.unwrap_or_else(|| session_key.clone());
    let context = Context { key, is_acceptor_subkey: false, sequence: authenticator.sequence.unwrap_or(0) };
    let offer = context.sign(Sender::Acceptor, &gss::NO_LAYER);
    (context, offer)
}

/// Returns the context with mutual authentication, and AP-REP. Its fresh key makes a recording of the login useless.
fn reply(session_key: &Key, authenticator: &Authenticator, moment: Moment<'_>) -> (Context, Vec<u8>) {
    let cipher = authenticator.subkey.as_ref().unwrap_or(session_key).cipher();
    let context =
        Context { key: Key::random(cipher, moment.fill), is_acceptor_subkey: true, sequence: moment.number() };
    let part = der::fields(&[
        (0, der::time(authenticator.time_s)),
        (1, der::integer(authenticator.microseconds)),
        (2, encoded_key(&context.key)),
        (3, der::integer(context.sequence)),
    ]);
    let part = encrypted(session_key, gss::REPLY_USAGE, &der::application(AP_REPLY_PART, &part), moment.fill);
    let reply = der::fields(&[(0, der::integer(VERSION)), (1, der::integer(AP_REPLY)), (2, part)]);
    (context, gss::framed(gss::REPLY, &der::application(AP_REPLY, &reply)))
}

impl Service<'_> {
    /// Returns the plain text of a ticket.
    fn decrypt(self, presented: &Presented<'_>) -> Result<Vec<u8>, Refusal> {
        let Presented { service, ticket, .. } = presented;
        if self.principal.is_some_and(|own| !own.resembles(service)) || !self.keytab.names(service) {
            return Err(Refusal::OtherService(service.clone()));
        }
        let cipher = Cipher::of_number(ticket.cipher).filter(|cipher| self.profile.permits(*cipher));
        let cipher = cipher.ok_or_else(|| Refusal::Cipher(Cipher::name_of(ticket.cipher)))?;
        let exact = ticket.version.and_then(|version| self.keytab.key(service, cipher, version));
        // As in Java, the newest key stands in for a missing version: keytabs for Active Directory often have a wrong one.
        let key = exact.or_else(|| self.keytab.newest(service, cipher));
        key.and_then(|key| ticket.decrypt(key, gss::TICKET_USAGE)).ok_or_else(|| match (exact, ticket.version) {
            (None, Some(version)) => {
                Refusal::KeyVersion { service: service.clone(), version, cipher: Cipher::name_of(ticket.cipher) }
            }
            (Some(_), _) | (None, None) => Refusal::Integrity("ticket"),
        })
    }
}

impl<'a> Presented<'a> {
    fn read(token: &'a [u8]) -> Option<Presented<'a>> {
        let message = gss::unframed(gss::REQUEST, token).filter(|_| token.len() <= TOKEN_BYTES_MAX)?;
        let request = Element::message(message, AP_REQUEST)?;
        if request.field(0)?.integer()? != i64::from(VERSION) {
            return None;
        }
        let ticket = Element::message(request.field(3)?.encoded, TICKET)?;
        Some(Presented {
            service: Principal::read(ticket, 1)?,
            ticket: Encrypted::read(ticket.field(3)?)?,
            authenticator: Encrypted::read(request.field(4)?)?,
        })
    }
}

impl Issued {
    fn read(plain: &[u8]) -> Option<Issued> {
        let fields = Element::message(plain, TICKET_PART)?;
        Some(Issued {
            flags: fields.field(0)?.flags()?,
            cipher: fields.field(1)?.field(0)?.integer()?,
            key: read_key(fields.field(1)?),
            client: Principal::read(fields, 2)?,
            has_transited: !fields.field(4)?.field(1)?.octets()?.is_empty(),
            start_s: optional(fields.field(6), Element::time)?.or(fields.field(5)?.time())?,
            end_s: fields.field(7)?.time()?,
        })
    }

    fn check(&self, authenticator: &Authenticator, now_s: i64, skew_s: i64) -> Result<(), Refusal> {
        let client = self.client.clone();
        let seconds = authenticator.time_s.abs_diff(now_s);
        if authenticator.client != client {
            Err(Refusal::OtherClient { owner: client, sender: authenticator.client.clone() })
        } else if seconds > skew_s.unsigned_abs() {
            Err(Refusal::Skew { client, seconds })
        } else if now_s > self.end_s + skew_s {
            Err(Refusal::Expired { client, end_s: self.end_s })
        } else if now_s < self.start_s - skew_s || self.flags & INVALID != 0 {
            Err(Refusal::NotYetValid(client))
        } else if self.has_transited && self.flags & TRANSIT_CHECKED == 0 {
            Err(Refusal::Transit(client))
        } else {
            Ok(())
        }
    }
}
