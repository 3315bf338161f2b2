//! Delegation tokens (KIP-48): each has an id, and an HMAC of that id as its password.

use super::Secret;
use super::scram::{Credential, ITERATIONS_MIN, ScramMechanism};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ctutils::CtEq;
use std::fmt;

/// The key by which a cluster signs its tokens (`delegation.token.secret.key`).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenKey(Secret);

/// The HMAC of a token's id. It is never printed.
#[derive(Clone)]
pub struct TokenHmac(Vec<u8>);

impl TokenKey {
    /// Returns the key, or None if the text is empty.
    #[must_use]
    pub fn new(text: &str) -> Option<TokenKey> {
        (!text.is_empty()).then(|| TokenKey(Secret::new(text)))
    }

    /// Returns the HMAC of the token `id`.
    #[must_use]
    pub fn sign(&self, id: &str) -> TokenHmac {
        TokenHmac(ScramMechanism::Sha512.hmac(self.0.reveal().as_bytes(), id.as_bytes()))
    }

    /// Returns what a server needs to check a login with the token `id`.
    #[must_use]
    pub fn credential(&self, mechanism: ScramMechanism, id: &str, salt: &[u8]) -> Credential {
        Credential::of_password(mechanism, &self.sign(id).password(), salt, ITERATIONS_MIN)
    }
}

impl TokenHmac {
    /// Takes an HMAC as clients send it.
    #[must_use]
    pub fn new(bytes: &[u8]) -> TokenHmac {
        TokenHmac(bytes.to_vec())
    }

    /// Returns the HMAC for the one response that has it.
    #[must_use]
    pub fn reveal(&self) -> &[u8] {
        &self.0
    }

    /// Returns the password by which clients log in.
    #[must_use]
    pub fn password(&self) -> Secret {
        Secret::new(BASE64_STANDARD.encode(&self.0))
    }
}

impl PartialEq for TokenHmac {
    /// Takes a time that does not tell how much of both is the same.
    fn eq(&self, other: &TokenHmac) -> bool {
        self.0.ct_eq(&other.0).to_bool()
    }
}

impl fmt::Debug for TokenHmac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}
