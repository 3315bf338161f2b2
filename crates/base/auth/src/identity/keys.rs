//! The public keys of an identity provider, as a JSON Web Key Set (RFC 7517), and the signatures that they check (RFC 7518).

use aws_lc_rs::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde::Deserialize;

/// Keys by which tokens may be signed.
#[derive(Default, Debug)]
pub struct KeySet(Vec<Key>);

#[derive(Debug)]
struct Key {
    id: Option<String>,
    /// The one algorithm that the key is for; None for all of its kind.
    algorithm: Option<String>,
    material: Material,
}

#[derive(Debug)]
enum Material {
    Rsa {
        n: Vec<u8>,
        e: Vec<u8>,
    },
    /// A point of a curve, uncompressed for ECDSA.
    Curve {
        name: String,
        point: Vec<u8>,
    },
}

/// How a signature is checked.
#[derive(Clone, Copy)]
enum Algorithm {
    Rsa(&'static RsaParameters),
    Curve(&'static str, &'static dyn VerificationAlgorithm),
}

/// The algorithms that are accepted. Those with a shared secret are not, and `none` never is.
const ALGORITHMS: [(&str, Algorithm); 10] = [
    ("RS256", Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256)),
    ("RS384", Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384)),
    ("RS512", Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512)),
    ("PS256", Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA256)),
    ("PS384", Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA384)),
    ("PS512", Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA512)),
    ("ES256", Algorithm::Curve("P-256", &signature::ECDSA_P256_SHA256_FIXED)),
    ("ES384", Algorithm::Curve("P-384", &signature::ECDSA_P384_SHA384_FIXED)),
    ("ES512", Algorithm::Curve("P-521", &signature::ECDSA_P521_SHA512_FIXED)),
    ("EdDSA", Algorithm::Curve("Ed25519", &signature::ED25519)),
];

/// A key in its JSON form.
#[derive(Deserialize)]
struct Written {
    kty: String,
    kid: Option<String>,
    alg: Option<String>,
    #[serde(rename = "use")]
    usage: Option<String>,
    n: Option<String>,
    e: Option<String>,
    crv: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

#[derive(Deserialize)]
struct WrittenSet {
    keys: Vec<serde_json::Value>,
}

impl KeySet {
    /// Reads a key set. Keys of unknown kinds, and those for encryption, are left out.
    ///
    /// # Errors
    /// The bytes are no key set.
    pub fn parse(bytes: &[u8]) -> Result<KeySet, String> {
        let set: WrittenSet = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
        let written = set.keys.into_iter().filter_map(|key| serde_json::from_value::<Written>(key).ok());
        let signing = written.filter(|key| key.usage.as_deref().is_none_or(|usage| usage == "sig"));
        Ok(KeySet(signing.filter_map(Key::read).collect()))
    }

    /// Returns whether there is no key at all.
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether there is a key with this id.
    pub fn has(&self, id: &str) -> bool {
        self.0.iter().any(|key| key.id.as_deref() == Some(id))
    }

    /// Checks a signature by the key that the token names, or by any if it names none.
    pub(super) fn verify(
        &self,
        (algorithm, id): (&str, Option<&str>),
        signed: &[u8],
        signature: &[u8],
    ) -> Result<(), String> {
        let found = ALGORITHMS.iter().find(|(name, _)| *name == algorithm);
        let (_, how) = found.ok_or_else(|| format!("it is signed by {algorithm:?}, which is not accepted"))?;
        let is_meant = |key: &&Key| {
            (id.is_none() || key.id.as_deref() == id) && key.algorithm.as_deref().is_none_or(|only| only == algorithm)
        };
        let mut keys = self.0.iter().filter(is_meant).peekable();
        if keys.peek().is_none() {
            return Err(format!("the provider has no key {:?} for {algorithm}", id.unwrap_or_default()));
        }
        if keys.any(|key| key.material.has_signed(*how, signed, signature)) {
            return Ok(());
        }
        Err(format!("its signature is wrong for the key {:?} and {algorithm}", id.unwrap_or_default()))
    }
}

impl Key {
    fn read(written: Written) -> Option<Key> {
        let bytes = |text: Option<String>| BASE64_URL_SAFE_NO_PAD.decode(text?).ok();
        let material = match written.kty.as_str() {
            "RSA" => {
                // Some providers write a zero in front of the modulus.
                let n = bytes(written.n)?.into_iter().skip_while(|byte| *byte == 0).collect();
                Material::Rsa { n, e: bytes(written.e)? }
            }
            "EC" => {
                // Some providers leave out the zero with which half of the coordinates on P-521 begin.
                let width: usize = if written.crv.as_deref() == Some("P-521") { 66 } else { 0 };
                let padded = |number: Vec<u8>| [vec![0; width.saturating_sub(number.len())], number].concat();
                let point = [vec![4], padded(bytes(written.x)?), padded(bytes(written.y)?)].concat();
                Material::Curve { name: written.crv?, point }
            }
            "OKP" => Material::Curve { name: written.crv?, point: bytes(written.x)? },
            _ => return None,
        };
        Some(Key { id: written.kid, algorithm: written.alg, material })
    }
}

impl Material {
    fn has_signed(&self, how: Algorithm, signed: &[u8], signature: &[u8]) -> bool {
        match (self, how) {
            (Material::Rsa { n, e }, Algorithm::Rsa(parameters)) => {
                RsaPublicKeyComponents { n, e }.verify(parameters, signed, signature).is_ok()
            }
            (Material::Curve { name, point }, Algorithm::Curve(curve, algorithm)) => {
                name == curve && UnparsedPublicKey::new(algorithm, point).verify(signed, signature).is_ok()
            }
            (Material::Rsa { .. }, Algorithm::Curve(..)) | (Material::Curve { .. }, Algorithm::Rsa(_)) => false,
        }
    }
}
