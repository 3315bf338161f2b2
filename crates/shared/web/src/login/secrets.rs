//! Random texts, texts derived from a secret of this process, and the comparison of secrets.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ctutils::CtEq;
use ottla_host::Host;
use sha2::{Digest, Sha512};

/// Returns 32 random bytes as a text that fits into cookies and URLs.
pub fn random_text(host: &Host) -> String {
    let mut bytes = [0; 32];
    host.chance.fill("login secret", &mut bytes);
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

/// Compares in a time that depends only on the lengths.
pub(crate) fn is_same(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && one.ct_eq(other).to_bool()
}

/// A secret from which others derive.
pub struct Key(String);

impl Key {
    /// Returns a random key.
    pub fn new(host: &Host) -> Key {
        Key(random_text(host))
    }

    /// Returns the key of a secret text.
    #[must_use]
    pub fn of(secret: String) -> Key {
        Key(secret)
    }

    /// Returns 43 characters that cannot be computed or traced back without the key. Tables are indexed by them, so that the
    /// time of a lookup reveals nothing of a secret.
    pub fn derive(&self, purpose: &'static str, text: &str) -> String {
        let hash = Sha512::new().chain_update(&self.0).chain_update(purpose).chain_update([0]).chain_update(text);
        // Half of the hash is not enough to extend it.
        BASE64_URL_SAFE_NO_PAD.encode(&hash.finalize()[..32])
    }
}
