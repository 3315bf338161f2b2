//! Gets tickets from the KDCs of `krb5.conf`, over TCP.

use crate::connection::security::bearer::NoToken;
use bytes::BytesMut;
use ottla_auth::kerberos::files::Profile;
use ottla_auth::kerberos::kdc::{KdcError, Request};
use ottla_auth::kerberos::{Key, LoginOptions, Principal, Ticket};
use ottla_auth::kerberos_files::{keytab_path, read_keytab, with_moment};
use ottla_host::{Host, Monotonic};
use ottla_wire::frame::{self, Front};
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::time::Duration;

/// Time for one exchange, after which the next KDC is tried. A connection has 10 s to open by default.
const TIMEOUT: Duration = Duration::from_secs(3);
const REPLY_BYTES_MAX: usize = 1 << 20;
const READ_BYTES: usize = 4096;
/// Most realms on the way to a service.
const HOPS_MAX: usize = 10;

/// Host and port of a KDC.
type Address = (String, u16);

/// The KDCs, as one login reaches them now.
pub(super) struct Kdcs<'a> {
    pub(super) host: &'a Host,
    pub(super) profile: &'a Profile,
    pub(super) memory: &'a mut Memory,
}

/// What a login remembers of earlier exchanges.
#[derive(Default)]
pub(super) struct Memory {
    /// KDCs that have failed, in that order. They are tried last.
    failed: Vec<Address>,
    refused: Option<Refused>,
}

/// Keys that a KDC has refused. They are not sent again at once, because many failures lock an account.
struct Refused {
    keys: Vec<Key>,
    until: Monotonic,
    failure: Failure,
}

/// Why there is no ticket.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Failure {
    /// The cause is in this machine's files.
    #[error("{0}")]
    Local(String),
    /// A later try may succeed.
    #[error("no KDC of the realm {realm} can be reached for a Kerberos ticket ({reasons})")]
    Unreachable { realm: String, reasons: String },
    #[error("the KDC gives {client} no ticket for {server}: {error}")]
    Kdc { client: String, server: String, error: KdcError },
}

impl From<Failure> for NoToken {
    fn from(failure: Failure) -> NoToken {
        match failure {
            Failure::Unreachable { .. } => NoToken::Unavailable(failure.to_string()),
            Failure::Local(_) | Failure::Kdc { .. } => NoToken::Refused(failure.to_string()),
        }
    }
}

/// Returns the KDCs of a realm.
pub(super) fn of_realm(profile: &Profile, realm: &str) -> Result<Vec<Address>, String> {
    Some(profile.kdcs(realm)).filter(|kdcs| !kdcs.is_empty()).ok_or_else(|| {
        format!(
            "krb5.conf has no KDC for the realm {realm}, and KDCs are not looked up in DNS: add `kdc = HOST` to the realm in [realms], \
             on a line of its own and with the realm in the same case"
        )
    })
}

impl Kdcs<'_> {
    /// Gets a ticket-granting ticket by the keytab, which is read anew. Refused keys are not tried again during `pause`.
    pub(super) async fn log_in(&mut self, options: &LoginOptions, pause: Duration) -> Result<Ticket, Failure> {
        let path = keytab_path(options, self.profile);
        let read = read_keytab(&*self.host.disk, &path, options.principal.as_ref(), self.profile);
        let (keytab, client) = read.map_err(Failure::Local)?;
        let keys = keytab.current(&client, &self.profile.ciphers());
        if keys.is_empty() {
            return Err(Failure::Local(format!(
                "permitted_enctypes allows no key of {client} in the keytab {}",
                path.display()
            )));
        }
        let now = self.host.clock.monotonic();
        if let Some(refused) =
            self.memory.refused.as_ref().filter(|refused| refused.keys == keys && now < refused.until)
        {
            return Err(refused.failure.clone());
        }
        let first = with_moment(self.host, |moment| Request::initial(&client, &keys, None, moment));
        let outcome = self.ask(&first, &client).await;
        let Err(Failure::Kdc { error: KdcError::ProofRequired(types), .. }) = &outcome else { return outcome };
        let Some(proof) = first.proof(types) else { return outcome };
        let second = with_moment(self.host, |moment| Request::initial(&client, &keys, Some(proof), moment));
        let outcome = self.ask(&second, &client).await;
        if let Err(failure @ Failure::Kdc { .. }) = &outcome {
            self.memory.refused = Some(Refused { keys, until: now + pause, failure: failure.clone() });
        }
        outcome
    }

    /// Gets a ticket for a service on a host, through the realms that `[domain_realm]` and the KDCs name.
    pub(super) async fn service_ticket(
        &mut self,
        granting: &Ticket,
        service: &str,
        host: &str,
    ) -> Result<Ticket, Failure> {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let known = self.profile.realm_of(&host).or(self.profile.default_realm());
        let mut server = Principal {
            parts: vec![service.to_owned(), host],
            realm: known.unwrap_or(&granting.client.realm).to_owned(),
        };
        let mut ticket = granting.clone();
        for _ in 0..HOPS_MAX {
            let Some(here) = ticket.server.granted_realm() else { return Ok(ticket) };
            let has_arrived = here == server.realm;
            let wanted = if has_arrived { server.clone() } else { Principal::ticket_granting(&server.realm, here) };
            ticket = self.next_ticket(&ticket, wanted).await?;
            if let Some(referred) = ticket.server.granted_realm().filter(|_| has_arrived) {
                referred.clone_into(&mut server.realm);
            }
        }
        Err(Failure::Local(format!(
            "the KDCs refer to each other in a loop for {server}: name its realm in [domain_realm]"
        )))
    }

    /// Like Java, this repeats the request in its plain form for a KDC that refuses the usual one.
    async fn next_ticket(&mut self, granting: &Ticket, wanted: Principal) -> Result<Ticket, Failure> {
        let ciphers = self.profile.ciphers();
        let usual = with_moment(self.host, |moment| Request::for_service(granting, wanted, &ciphers, moment));
        match self.ask(&usual, &granting.client).await {
            Err(Failure::Kdc { error, .. }) if error.wants_plain_request() => {
                let plain = with_moment(self.host, |moment| {
                    Request::plain_for_service(granting, usual.server, &ciphers, moment)
                });
                self.ask(&plain, &granting.client).await
            }
            outcome => outcome,
        }
    }

    /// Sends a request to the KDCs of its realm, one after the other until one replies.
    pub(super) async fn ask(&mut self, request: &Request, client: &Principal) -> Result<Ticket, Failure> {
        let realm = &request.server.realm;
        let mut kdcs = of_realm(self.profile, realm).map_err(Failure::Local)?;
        kdcs.sort_by_key(|kdc| self.memory.failed.iter().position(|failed| failed == kdc));
        let mut reasons = Vec::new();
        for kdc in kdcs {
            // It counts as failed until it replies, because the caller's deadline may end the wait before `TIMEOUT` does.
            self.memory.failed.retain(|failed| *failed != kdc);
            self.memory.failed.push(kdc.clone());
            let reply = self.host.within(TIMEOUT, exchange(self.host, &kdc, &request.bytes)).await;
            self.memory.failed.pop();
            let reason = match reply
                .unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()))
                .map(|reply| request.reply(&reply))
            {
                Ok(Ok(ticket)) => return Ok(ticket),
                Ok(Err(error)) if error.may_pass() => error.to_string(),
                Ok(Err(error)) => {
                    return Err(Failure::Kdc { client: client.to_string(), server: request.server.to_string(), error });
                }
                Err(error) => error.to_string(),
            };
            reasons.push(format!("{}:{}: {reason}", kdc.0, kdc.1));
            self.memory.failed.push(kdc);
        }
        Err(Failure::Unreachable { realm: realm.clone(), reasons: reasons.join("; ") })
    }
}

/// Sends one message and returns the reply. Both have a length in front, as Kafka's frames do.
async fn exchange(host: &Host, kdc: &Address, request: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = host.net.connect(&kdc.0, kdc.1).await?;
    let framed = [&u32::try_from(request.len()).map_err(io::Error::other)?.to_be_bytes(), request].concat();
    let mut unsent = &framed[..];
    while !unsent.is_empty() {
        match poll_fn(|task| stream.poll_write(task, &[IoSlice::new(unsent)])).await? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            sent => unsent = &unsent[sent..],
        }
    }
    let mut received = BytesMut::new();
    loop {
        let front = frame::front(&received, REPLY_BYTES_MAX)
            .map_err(|_| io::Error::other("it does not reply as a KDC does"))?;
        if let Front::Whole(reply) = front {
            return Ok(reply.to_vec());
        }
        received.reserve(READ_BYTES);
        if poll_fn(|task| stream.poll_read(task, &mut received)).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}
