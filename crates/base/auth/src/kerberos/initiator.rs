//! The client's side of a login: it presents a ticket, and the broker proves that it could decrypt it.

use super::cipher::Key;
use super::der::Element;
use super::gss::{self, Context, Sender};
use super::messages::{AP_REPLY, AP_REPLY_PART, Authenticator, Encrypted, Moment, Ticket, optional, read_key};

/// The option of AP-REQ that demands AP-REP.
const MUTUAL_REQUIRED: u32 = 1 << (31 - 2);

/// A login in progress.
#[derive(Debug)]
pub struct Initiator {
    session_key: Key,
    context: Context,
    state: State,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// The broker has to repeat the time of the authenticator.
    Presented { time_s: i64, microseconds: i64 },
    /// The broker is known, and has to offer its security layers.
    Established,
    /// The choice of the layer is sent.
    Chosen,
}

/// The broker's token does not prove that it is the ticket's service.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the server cannot prove that it has the key of the service, or it demands a SASL security layer")]
pub struct Unproven;

impl Initiator {
    /// Begins a login with mutual authentication. Returns it with the first token.
    #[must_use]
    pub fn begin(ticket: &Ticket, moment: Moment<'_>) -> (Initiator, Vec<u8>) {
        let key = Key::random(ticket.key.cipher(), moment.fill);
        let context = Context { key, is_acceptor_subkey: false, sequence: moment.number() };
        let authenticator = Authenticator {
            client: ticket.client.clone(),
            checksum_type: gss::FLAGS_CHECKSUM,
            checksum: gss::flags_checksum(gss::MUTUAL | gss::INTEGRITY),
            time_s: moment.seconds(),
            microseconds: moment.microseconds(),
            subkey: Some(context.key.clone()),
            sequence: Some(context.sequence),
        };
        let request = ticket.present(&authenticator, MUTUAL_REQUIRED, gss::AUTHENTICATOR_USAGE, moment.fill);
        let state = State::Presented { time_s: authenticator.time_s, microseconds: authenticator.microseconds };
        (Initiator { session_key: ticket.key.clone(), context, state }, gss::framed(gss::REQUEST, &request))
    }

    /// Takes what the broker has sent. Returns the next token; None if the login is complete.
    ///
    /// # Errors
    /// The broker is not believed.
    pub fn step(&mut self, challenge: &[u8]) -> Result<Option<Vec<u8>>, Unproven> {
        match self.state {
            State::Presented { time_s, microseconds } => {
                self.take_reply(challenge, time_s, microseconds).ok_or(Unproven)?;
                self.state = State::Established;
                Ok(Some(Vec::new()))
            }
            State::Established => {
                let offer = self.context.verify(Sender::Acceptor, challenge).ok_or(Unproven)?;
                if offer.len() != gss::NO_LAYER.len() || offer[0] & gss::NO_LAYER[0] == 0 {
                    return Err(Unproven);
                }
                self.state = State::Chosen;
                Ok(Some(self.context.sign(Sender::Initiator, &gss::NO_LAYER)))
            }
            State::Chosen => Ok(None),
        }
    }

    fn take_reply(&mut self, token: &[u8], time_s: i64, microseconds: i64) -> Option<()> {
        let reply = Element::message(gss::unframed(gss::REPLY, token)?, AP_REPLY)?;
        let plain = Encrypted::read(reply.field(2)?)?.decrypt(&self.session_key, gss::REPLY_USAGE)?;
        let part = Element::message(&plain, AP_REPLY_PART)?;
        if part.field(0)?.time()? != time_s || part.field(1)?.integer()? != microseconds {
            return None;
        }
        if let Some(subkey) = optional(part.field(2), read_key)? {
            self.context.key = subkey;
            self.context.is_acceptor_subkey = true;
        }
        Some(())
    }
}
