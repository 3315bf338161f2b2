//! The server's side of an exchange: the client's tokens in, challenges out, and at the end who the client is.

use super::scram::{ClientFinal, ClientFirst, xor};
use super::{bearer, plain};
use crate::kerberos::Acceptor;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ctutils::CtEq;
use ottla_wire::sasl::scram::{Credential, ITERATIONS_MIN, ScramMechanism};
use ottla_wire::sasl::{Mechanism, Secret};

/// What a client gets whose token does not count (RFC 7628).
const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// Who is known to the server.
pub trait Directory {
    /// Whether a user has this password (PLAIN).
    fn has_password(&self, user: &str, password: &Secret) -> bool;

    /// The SCRAM credential of a user.
    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential>;

    /// A delegation token, by its id.
    fn token(&self, mechanism: ScramMechanism, id: &str) -> Option<Delegated>;

    /// Whom a token of an identity provider names.
    ///
    /// # Errors
    /// Why the token does not count, for the log.
    fn bearer(&self, token: &Secret) -> Result<Bearer, String>;

    /// Checks the first token of GSSAPI, which has the client's ticket.
    ///
    /// # Errors
    /// Why the ticket does not count, for the log.
    fn ticket(&self, token: &[u8]) -> Result<Ticketed, String>;
}

/// A client with a valid ticket of Kerberos.
#[derive(Debug)]
pub struct Ticketed {
    /// The user that its principal maps to.
    pub user: String,
    /// The rest of its login.
    pub acceptor: Acceptor,
    /// The token that it gets next.
    pub challenge: Vec<u8>,
}

/// A delegation token as a credential.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Delegated {
    /// Proof that the client knows the token's HMAC.
    pub credential: Credential,
    /// Name of the user whom the token speaks for.
    pub owner: String,
    /// When it expires, milliseconds since the epoch.
    pub expires_ms: i64,
}

/// A valid token of an identity provider.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bearer {
    /// Name of the user.
    pub user: String,
    /// When it expires, milliseconds since the epoch.
    pub expires_ms: i64,
}

/// Whom an exchange has proven.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Proven {
    /// Name of the user.
    pub user: String,
    /// The proof was a delegation token.
    pub is_by_token: bool,
    /// When what proved it expires, milliseconds since the epoch. None for never.
    pub expires_ms: Option<i64>,
}

/// What follows a token of the client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// The client has to answer this.
    Challenge(Vec<u8>),
    /// The client is known; it gets a last token.
    Proven(Vec<u8>, Proven),
}

/// Why an exchange fails.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AuthenticationError {
    /// The client may read the reason.
    #[error("{0}")]
    Told(String),
    /// The reason is for the log alone: it would tell strangers which users there are.
    #[error("{0}")]
    Hidden(&'static str),
    /// As `Hidden`, from the check of a token.
    #[error("the token is refused: {0}")]
    Token(String),
    /// As `Hidden`, from Kerberos.
    #[error("{0}")]
    Kerberos(String),
}

impl AuthenticationError {
    fn told(text: &str) -> AuthenticationError {
        AuthenticationError::Told(text.to_owned())
    }
}

/// An exchange by one mechanism.
#[derive(Debug)]
pub struct Exchange {
    mechanism: Mechanism,
    state: State,
}

#[derive(Debug)]
enum State {
    /// Nothing was received yet.
    Begun,
    /// The client has to prove that it knows the password.
    Challenged(Box<Challenged>),
    /// The client was told that its token does not count, and has to say that it has read this.
    Refused(String),
    /// The client has a valid ticket, and has to choose the security layer.
    Ticketed { user: String, acceptor: Box<Acceptor> },
    /// Proven or failed.
    Ended,
}

#[derive(Debug)]
struct Challenged {
    mechanism: ScramMechanism,
    credential: Credential,
    proven: Proven,
    /// Of both ends.
    nonce: String,
    /// First message of the client, without its first two fields.
    client_first: String,
    /// What the client was sent.
    server_first: String,
}

impl Exchange {
    /// An exchange by `mechanism`.
    #[must_use]
    pub fn new(mechanism: Mechanism) -> Exchange {
        Exchange { mechanism, state: State::Begun }
    }

    /// The mechanism.
    #[must_use]
    pub fn mechanism(&self) -> Mechanism {
        self.mechanism
    }

    /// Takes a token of the client. `nonce` is fresh, printable and without a comma.
    ///
    /// # Errors
    /// The client is not let in; the exchange has ended.
    pub fn step(&mut self, token: &[u8], known: &dyn Directory, nonce: &str) -> Result<Step, AuthenticationError> {
        match std::mem::replace(&mut self.state, State::Ended) {
            State::Begun => self.begin(token, known, nonce),
            State::Challenged(challenged) => challenged.check(token),
            State::Refused(reason) => Err(AuthenticationError::Token(reason)),
            State::Ticketed { user, mut acceptor } => {
                match acceptor.step(token).map_err(|refusal| AuthenticationError::Kerberos(refusal.to_string()))? {
                    Some(challenge) => {
                        self.state = State::Ticketed { user, acceptor };
                        Ok(Step::Challenge(challenge))
                    }
                    // As in Kafka, the session outlasts the ticket.
                    None => Ok(Step::Proven(Vec::new(), Proven { user, is_by_token: false, expires_ms: None })),
                }
            }
            State::Ended => Err(AuthenticationError::Hidden("a token came after the end of the exchange")),
        }
    }

    fn begin(&mut self, token: &[u8], known: &dyn Directory, nonce: &str) -> Result<Step, AuthenticationError> {
        match self.mechanism {
            Mechanism::Plain => check_password(token, known),
            Mechanism::Scram(mechanism) => {
                let challenged = Challenged::new(mechanism, token, known, nonce)?;
                let challenge = challenged.server_first.clone().into_bytes();
                self.state = State::Challenged(Box::new(challenged));
                Ok(Step::Challenge(challenge))
            }
            Mechanism::Gssapi => {
                let Ticketed { user, acceptor, challenge } =
                    known.ticket(token).map_err(AuthenticationError::Kerberos)?;
                self.state = State::Ticketed { user, acceptor: Box::new(acceptor) };
                Ok(Step::Challenge(challenge))
            }
            Mechanism::OauthBearer => {
                let message = bearer::Message::parse(token)
                    .ok_or(AuthenticationError::Hidden("the first message of OAUTHBEARER cannot be read"))?;
                match known.bearer(&message.token) {
                    Ok(bearer) => accept_bearer(&message.authorization_id, bearer),
                    Err(reason) => {
                        self.state = State::Refused(reason);
                        Ok(Step::Challenge(INVALID_TOKEN.as_bytes().to_vec()))
                    }
                }
            }
        }
    }
}

fn check_password(token: &[u8], known: &dyn Directory) -> Result<Step, AuthenticationError> {
    let message = plain::Message::parse(token).map_err(|parts| {
        AuthenticationError::Told(format!("Invalid SASL/PLAIN response: expected 3 tokens, got {parts}"))
    })?;
    let user = message.user;
    if user.is_empty() {
        return Err(AuthenticationError::told("Authentication failed: username not specified"));
    }
    if message.password.reveal().is_empty() {
        return Err(AuthenticationError::told("Authentication failed: password not specified"));
    }
    if !known.has_password(&user, &message.password) {
        return Err(AuthenticationError::told("Authentication failed: Invalid username or password"));
    }
    check_authorization_id(&message.authorization_id, &user)?;
    Ok(Step::Proven(Vec::new(), Proven { user, is_by_token: false, expires_ms: None }))
}

fn check_authorization_id(wanted: &str, user: &str) -> Result<(), AuthenticationError> {
    if wanted.is_empty() || wanted == user {
        return Ok(());
    }
    let text = "Authentication failed: Client requested an authorization id that is different from username";
    Err(AuthenticationError::told(text))
}

fn accept_bearer(wanted: &str, bearer: Bearer) -> Result<Step, AuthenticationError> {
    let Bearer { user, expires_ms } = bearer;
    if !wanted.is_empty() && wanted != user {
        return Err(AuthenticationError::Told(format!(
            "Authentication failed: Client requested an authorization id ({wanted}) that is different from the token's \
             principal name ({user})"
        )));
    }
    Ok(Step::Proven(Vec::new(), Proven { user, is_by_token: false, expires_ms: Some(expires_ms) }))
}

impl Challenged {
    /// Reads the first message of a client and makes the challenge.
    fn new(
        mechanism: ScramMechanism,
        token: &[u8],
        known: &dyn Directory,
        nonce: &str,
    ) -> Result<Challenged, AuthenticationError> {
        let first = ClientFirst::parse(token)
            .ok_or(AuthenticationError::Hidden("the first message of SCRAM cannot be read"))?;
        let (credential, proven) = if first.is_token {
            let delegated = known.token(mechanism, &first.user);
            let delegated = delegated.ok_or(AuthenticationError::Hidden("there is no such delegation token"))?;
            let (user, expires_ms) = (delegated.owner, Some(delegated.expires_ms));
            (delegated.credential, Proven { user, is_by_token: true, expires_ms })
        } else {
            let credential = known.credential(mechanism, &first.user);
            let credential = credential.ok_or(AuthenticationError::Hidden("the user has no such credential"))?;
            (credential, Proven { user: first.user.clone(), is_by_token: false, expires_ms: None })
        };
        check_authorization_id(&first.authorization_id, &first.user)?;
        if credential.iterations < ITERATIONS_MIN {
            return Err(AuthenticationError::Hidden("the stored credential has too few iterations: set it anew"));
        }
        let nonce = format!("{}{nonce}", first.nonce);
        let salt = BASE64_STANDARD.encode(&credential.salt);
        let server_first = format!("r={nonce},s={salt},i={}", credential.iterations);
        Ok(Challenged { mechanism, credential, proven, nonce, client_first: first.bare.to_owned(), server_first })
    }

    /// Checks the proof in the last message of the client, and proves in turn that this end knows the credential.
    fn check(self: Box<Self>, token: &[u8]) -> Result<Step, AuthenticationError> {
        let last =
            ClientFinal::parse(token).ok_or(AuthenticationError::Hidden("the last message of SCRAM cannot be read"))?;
        if last.nonce != self.nonce {
            return Err(AuthenticationError::Hidden("the last message of SCRAM has another nonce"));
        }
        let signed = [&*self.client_first, &*self.server_first, last.without_proof].join(",");
        let signature = self.mechanism.hmac(&self.credential.stored_key, signed.as_bytes());
        let client_key = xor(&signature, &last.proof);
        let stored_key = self.mechanism.hash(&client_key);
        if last.proof.len() != signature.len() || !stored_key.ct_eq(&self.credential.stored_key).to_bool() {
            return Err(AuthenticationError::Hidden("the password is wrong"));
        }
        let signature = self.mechanism.hmac(&self.credential.server_key, signed.as_bytes());
        let answer = format!("v={}", BASE64_STANDARD.encode(signature));
        Ok(Step::Proven(answer.into_bytes(), self.proven))
    }
}
