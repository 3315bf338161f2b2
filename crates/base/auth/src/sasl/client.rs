//! The client's side of an exchange: what it sends, and whether the server proves that it knows the password too.

use super::scram::{ServerFirst, escaped, server_final, xor};
use super::{bearer, plain};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ctutils::CtEq;
use ottla_wire::sasl::client::{DerivedKeys, Login};

/// Most iterations that a server can make a client compute: a thousand times as many as Kafka stores by default.
const ITERATIONS_ACCEPTED: u32 = 4_096_000;
/// "Neither end binds the exchange to a TLS channel", as the last message repeats it.
const NO_BINDING: &str = "c=biws";

/// Why a server is not believed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ServerError {
    /// Its message is none of the mechanism.
    #[error("the server's SASL message cannot be read")]
    Unreadable,
    /// It says why.
    #[error("the server refuses: {0}")]
    Refused(String),
    /// It does not know the password that it checked.
    #[error("the server cannot prove that it knows the password")]
    Unproven,
    /// It wants more work than a client should do.
    #[error("the server asks for {0} iterations")]
    Iterations(u32),
    /// It has another salt than the derived keys.
    #[error("the password has been changed or removed since the first login")]
    Changed,
}

/// An exchange of a client.
#[derive(Debug)]
pub struct Exchange {
    login: Login,
    state: State,
    /// The keys of SCRAM, once the server has named its salt.
    keys: Option<DerivedKeys>,
}

#[derive(Debug)]
enum State {
    /// PLAIN and OAUTHBEARER: nothing more to send.
    Sent,
    ScramFirst {
        /// Of the client.
        nonce: String,
        bare: String,
    },
    ScramFinal {
        /// What the server has to send.
        signature: Vec<u8>,
    },
    Ended,
}

impl Exchange {
    /// Begins an exchange; returns it with the first token. `nonce` is fresh, printable and without a comma.
    #[must_use]
    pub fn begin(login: Login, nonce: &str) -> (Exchange, Vec<u8>) {
        let scram = |user: &str, extension: &str| {
            let bare = format!("n={},r={nonce}{extension}", escaped(user));
            let first = format!("n,,{bare}").into_bytes();
            (State::ScramFirst { nonce: nonce.to_owned(), bare }, first)
        };
        let (state, first) = match &login {
            Login::Plain { user, password } => (State::Sent, plain::message(user, password)),
            Login::Bearer(token) => (State::Sent, bearer::message(token)),
            Login::Scram { user, is_token: true, .. } => scram(user, ",tokenauth=true"),
            Login::Scram { user, is_token: false, .. } | Login::Derived { user, .. } => scram(user, ""),
        };
        (Exchange { login, state, keys: None }, first)
    }

    /// Takes what the server has sent. Returns the next token; None if the exchange is complete.
    ///
    /// # Errors
    /// The server is not believed.
    pub fn step(&mut self, challenge: &[u8]) -> Result<Option<Vec<u8>>, ServerError> {
        match std::mem::replace(&mut self.state, State::Ended) {
            State::Sent if challenge.is_empty() => Ok(None),
            State::Sent => Err(ServerError::Refused(String::from_utf8_lossy(challenge).into_owned())),
            State::ScramFirst { nonce, bare } => {
                let (signature, last) = self.prove(&nonce, &bare, challenge)?;
                self.state = State::ScramFinal { signature };
                Ok(Some(last))
            }
            State::ScramFinal { signature } => match server_final(challenge).ok_or(ServerError::Unreadable)? {
                Ok(sent) if sent.ct_eq(&signature).to_bool() => Ok(None),
                Ok(_) => Err(ServerError::Unproven),
                Err(error) => Err(ServerError::Refused(error)),
            },
            State::Ended => Err(ServerError::Unreadable),
        }
    }

    /// Returns the login of a complete exchange without its password, if SCRAM has derived keys from one. A delegation token
    /// has none, because a broker may salt it anew for each login.
    #[must_use]
    pub fn into_derived(self) -> Option<Login> {
        match self.login {
            Login::Scram { user, is_token: false, .. } => Some(Login::Derived { user, keys: self.keys? }),
            Login::Scram { .. } | Login::Plain { .. } | Login::Derived { .. } | Login::Bearer(_) => None,
        }
    }

    /// Returns the keys for the server's salt.
    fn keys(&self, salt: &[u8], iterations: u32) -> Result<DerivedKeys, ServerError> {
        match &self.login {
            Login::Scram { mechanism, password, .. } => {
                let salted = mechanism.salted(password.reveal(), salt, iterations);
                let (client_key, server_key) = (mechanism.client_key(&salted), mechanism.server_key(&salted));
                Ok(DerivedKeys { mechanism: *mechanism, salt: salt.to_vec(), iterations, client_key, server_key })
            }
            Login::Derived { keys, .. } if keys.salt == salt && keys.iterations == iterations => Ok(keys.clone()),
            Login::Derived { .. } => Err(ServerError::Changed),
            Login::Plain { .. } | Login::Bearer(_) => Err(ServerError::Unreadable),
        }
    }

    /// Returns the signature that the server has to send, and the last message.
    fn prove(&mut self, nonce: &str, bare: &str, challenge: &[u8]) -> Result<(Vec<u8>, Vec<u8>), ServerError> {
        let first = ServerFirst::parse(challenge).ok_or(ServerError::Unreadable)?;
        if !first.nonce.starts_with(nonce) || first.nonce.len() == nonce.len() {
            return Err(ServerError::Unproven);
        }
        if first.iterations > ITERATIONS_ACCEPTED {
            return Err(ServerError::Iterations(first.iterations));
        }
        let keys = self.keys(&first.salt, first.iterations)?;
        let DerivedKeys { mechanism, client_key, server_key, .. } = self.keys.insert(keys);
        let without_proof = format!("{NO_BINDING},r={}", first.nonce);
        let signed = [bare.as_bytes(), challenge, without_proof.as_bytes()].join(&b',');
        let proof = xor(client_key, &mechanism.hmac(&mechanism.hash(client_key), &signed));
        let signature = mechanism.hmac(server_key, &signed);
        Ok((signature, format!("{without_proof},p={}", BASE64_STANDARD.encode(proof)).into_bytes()))
    }
}
