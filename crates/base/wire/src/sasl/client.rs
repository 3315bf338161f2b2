//! The credentials of a client.

use super::scram::ScramMechanism;
use super::{Mechanism, Secret};
use std::fmt;

/// What a client proves itself by.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Login {
    /// By PLAIN.
    Plain {
        /// Name of the user.
        user: String,
        /// Its password.
        password: Secret,
    },
    /// By SCRAM.
    Scram {
        /// Which one.
        mechanism: ScramMechanism,
        /// Name of the user, or id of a delegation token.
        user: String,
        /// Its password, or the token's HMAC.
        password: Secret,
        /// The user is the id of a delegation token.
        is_token: bool,
    },
    /// By SCRAM, without the password.
    Derived {
        /// Name of the user.
        user: String,
        /// What an earlier exchange has derived from the password.
        keys: DerivedKeys,
    },
    /// By OAUTHBEARER.
    Bearer(
        /// The token.
        Secret,
    ),
}

/// The keys of a password for one salt. They log in until the password is set again, and do not reveal it.
#[derive(Clone, PartialEq, Eq)]
pub struct DerivedKeys {
    /// The hash.
    pub mechanism: ScramMechanism,
    /// The salt that the server has named.
    pub salt: Vec<u8>,
    /// How often the password was hashed.
    pub iterations: u32,
    /// The key of the client's proof.
    pub client_key: Vec<u8>,
    /// The key of the server's signature.
    pub server_key: Vec<u8>,
}

impl fmt::Debug for DerivedKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl Login {
    /// The mechanism.
    #[must_use]
    pub fn mechanism(&self) -> Mechanism {
        match self {
            Login::Plain { .. } => Mechanism::Plain,
            Login::Scram { mechanism, .. } => Mechanism::Scram(*mechanism),
            Login::Derived { keys, .. } => Mechanism::Scram(keys.mechanism),
            Login::Bearer(_) => Mechanism::OauthBearer,
        }
    }
}
