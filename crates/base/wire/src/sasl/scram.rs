//! SCRAM: what is stored of a password, and the keys and signatures that are made of it (RFC 5802).

use super::Secret;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256, Sha512};
use std::fmt;

/// Fewest iterations that Kafka accepts, and its default.
pub const ITERATIONS_MIN: i32 = 4096;
/// Most iterations that Kafka stores.
pub const ITERATIONS_MAX: i32 = 16_384;

/// A mechanism of SCRAM, named by its hash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ScramMechanism {
    /// SCRAM-SHA-256.
    Sha256,
    /// SCRAM-SHA-512.
    Sha512,
}

impl ScramMechanism {
    /// Both.
    pub const ALL: [ScramMechanism; 2] = [ScramMechanism::Sha256, ScramMechanism::Sha512];

    /// Name on the wire and in settings.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            ScramMechanism::Sha256 => "SCRAM-SHA-256",
            ScramMechanism::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// The mechanism of this name.
    #[must_use]
    pub fn of_name(name: &str) -> Option<ScramMechanism> {
        ScramMechanism::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }

    /// Number in requests and metadata records.
    #[must_use]
    pub fn number(self) -> i8 {
        match self {
            ScramMechanism::Sha256 => 1,
            ScramMechanism::Sha512 => 2,
        }
    }

    /// The mechanism of this number.
    #[must_use]
    pub fn of_number(number: i8) -> Option<ScramMechanism> {
        ScramMechanism::ALL.into_iter().find(|mechanism| mechanism.number() == number)
    }

    /// The password as clients send it when they change it (`SaltedPassword`).
    #[must_use]
    pub fn salted(self, password: &str, salt: &[u8], iterations: u32) -> Vec<u8> {
        let password = password.as_bytes();
        match self {
            ScramMechanism::Sha256 => pbkdf2::pbkdf2_hmac_array::<Sha256, 32>(password, salt, iterations).to_vec(),
            ScramMechanism::Sha512 => pbkdf2::pbkdf2_hmac_array::<Sha512, 64>(password, salt, iterations).to_vec(),
        }
    }

    /// Returns the HMAC of a text.
    #[must_use]
    pub fn hmac(self, key: &[u8], text: &[u8]) -> Vec<u8> {
        const ANY: &str = "HMAC takes keys of any length";
        match self {
            ScramMechanism::Sha256 => {
                Hmac::<Sha256>::new_from_slice(key).expect(ANY).chain_update(text).finalize().into_bytes().to_vec()
            }
            ScramMechanism::Sha512 => {
                Hmac::<Sha512>::new_from_slice(key).expect(ANY).chain_update(text).finalize().into_bytes().to_vec()
            }
        }
    }

    /// Returns the hash of a text.
    #[must_use]
    pub fn hash(self, text: &[u8]) -> Vec<u8> {
        match self {
            ScramMechanism::Sha256 => Sha256::digest(text).to_vec(),
            ScramMechanism::Sha512 => Sha512::digest(text).to_vec(),
        }
    }

    /// Returns `ClientKey` of a salted password.
    #[must_use]
    pub fn client_key(self, salted: &[u8]) -> Vec<u8> {
        self.hmac(salted, b"Client Key")
    }

    /// Returns `ServerKey` of a salted password.
    #[must_use]
    pub fn server_key(self, salted: &[u8]) -> Vec<u8> {
        self.hmac(salted, b"Server Key")
    }
}

/// What a server keeps of a password: enough to check a proof, not enough to make one.
#[derive(Clone, PartialEq, Eq)]
pub struct Credential {
    /// Salt of the password.
    pub salt: Vec<u8>,
    /// Hash of the client's key.
    pub stored_key: Vec<u8>,
    /// Key by which the server proves that it knows the credential.
    pub server_key: Vec<u8>,
    /// How often the password was hashed.
    pub iterations: i32,
}

impl Credential {
    /// The credential of a salted password.
    #[must_use]
    pub fn of_salted(mechanism: ScramMechanism, salted: &[u8], salt: &[u8], iterations: i32) -> Credential {
        Credential {
            salt: salt.to_vec(),
            stored_key: mechanism.hash(&mechanism.client_key(salted)),
            server_key: mechanism.server_key(salted),
            iterations,
        }
    }

    /// The credential of a password.
    #[must_use]
    pub fn of_password(mechanism: ScramMechanism, password: &Secret, salt: &[u8], iterations: i32) -> Credential {
        let salted = mechanism.salted(password.reveal(), salt, iterations.unsigned_abs());
        Credential::of_salted(mechanism, &salted, salt, iterations)
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credential([hidden], {} iterations)", self.iterations)
    }
}
