//! Encryption as the plug-in does it: AES-256-GCM with one data key for each segment, which RSA-OAEP wraps.

use super::segment::Malformed;
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use rsa::pkcs1::DecodeRsaPrivateKey;
use rsa::pkcs8::{DecodePrivateKey, DecodePublicKey};
use rsa::rand_core::{TryCryptoRng, TryRng};
use rsa::traits::PublicKeyParts;
use rsa::{Oaep, PrivateKey, PublicKey};
use sha3::Sha3_512;
use std::convert::Infallible;

/// Bytes that encryption adds to a chunk or an index: the IV before it and the tag behind it.
pub const OVERHEAD: usize = NONCE_LEN + 16;
/// Bytes of a data key, and of the additional authenticated data.
const KEY_BYTES: usize = 32;
/// OAEP with SHA3-512 needs 130 bytes beside the data key.
const MODULUS_BYTES_MIN: usize = 2048 / 8;

/// Fills a buffer with secret random bits.
pub type Random<'a> = &'a dyn Fn(&mut [u8]);

/// The key of one segment.
pub struct DataKey {
    key: LessSafeKey,
    aad: Vec<u8>,
}

/// A data key as the manifest holds it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WrappedKey {
    /// Id of the key pair.
    pub pair_id: String,
    /// The data key, encrypted for that pair.
    pub wrapped: Vec<u8>,
    /// The additional authenticated data of all chunks.
    pub aad: Vec<u8>,
}

/// An RSA key pair of the operator.
pub struct KeyPair {
    id: String,
    private: PrivateKey,
}

struct Rng<'a>(Random<'a>);

impl DataKey {
    fn new(key: &[u8], aad: Vec<u8>) -> Result<DataKey, Malformed> {
        let key = UnboundKey::new(&AES_256_GCM, key).map_err(|_| "the data key does not have 256 bits")?;
        Ok(DataKey { key: LessSafeKey::new(key), aad })
    }

    /// Appends the encrypted form of `plain`. The IV is `number`, so each number may be used for one content only.
    /// A second attempt of an upload then writes the same bytes.
    pub fn seal(&self, number: u64, plain: &[u8], out: &mut Vec<u8>) {
        let mut iv = [0; NONCE_LEN];
        iv[NONCE_LEN - 8..].copy_from_slice(&number.to_be_bytes());
        out.extend_from_slice(&iv);
        let start = out.len();
        out.extend_from_slice(plain);
        let nonce = Nonce::assume_unique_for_key(iv);
        let tag = self.key.seal_in_place_separate_tag(nonce, Aad::from(&self.aad), &mut out[start..]);
        out.extend_from_slice(tag.expect("a chunk is shorter than GCM's limit of 64 GiB").as_ref());
    }

    /// Decrypts in place, and returns the content.
    pub fn open<'a>(&self, sealed: &'a mut [u8]) -> Result<&'a [u8], Malformed> {
        let (iv, rest) = sealed.split_first_chunk_mut().ok_or("an encrypted part is too short")?;
        let plain = self.key.open_in_place(Nonce::assume_unique_for_key(*iv), Aad::from(&self.aad), rest);
        Ok(plain.map_err(|_| "an encrypted part fails its authentication")?)
    }
}

impl KeyPair {
    /// Reads the two PEM files of a pair. A public key of another pair is refused, because nothing that it encrypts
    /// could be read.
    pub fn read(id: &str, public_pem: &str, private_pem: &str) -> Result<KeyPair, Malformed> {
        let public = PublicKey::from_public_key_pem(public_pem.trim());
        let public = public.map_err(|_| "the public key is no RSA key in PEM format (BEGIN PUBLIC KEY)")?;
        let private_pem = private_pem.trim();
        let private = PrivateKey::from_pkcs8_pem(private_pem).or_else(|_| PrivateKey::from_pkcs1_pem(private_pem));
        let private = private.map_err(|_| "the private key is no RSA key in PEM format (BEGIN PRIVATE KEY)")?;
        if private.to_public_key() != public {
            return Err("the public key does not belong to the private key".into());
        }
        if public.size() < MODULUS_BYTES_MIN {
            return Err("the key has fewer than 2048 bits".into());
        }
        Ok(KeyPair { id: id.to_owned(), private })
    }

    /// Returns the id of the pair.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Makes a data key, and wraps it.
    pub fn new_data_key(&self, random: Random<'_>) -> (DataKey, WrappedKey) {
        let mut key = [0; KEY_BYTES];
        let mut aad = vec![0; KEY_BYTES];
        random(&mut key);
        random(&mut aad);
        let wrapped = self.private.to_public_key().encrypt(&mut Rng(random), Oaep::<Sha3_512>::new(), &key);
        let wrapped = wrapped.expect("a key of 2048 bits has room for a data key");
        let data_key = DataKey::new(&key, aad.clone()).expect("the key has 256 bits");
        (data_key, WrappedKey { pair_id: self.id.clone(), wrapped, aad })
    }

    /// Unwraps a data key. This takes milliseconds.
    pub fn unwrap_key(&self, key: &WrappedKey, random: Random<'_>) -> Result<DataKey, Malformed> {
        let plain = self.private.decrypt_blinded(&mut Rng(random), Oaep::<Sha3_512>::new(), &key.wrapped);
        let plain = plain.map_err(|_| Malformed(format!("the key pair {} does not decrypt its data key", self.id)))?;
        DataKey::new(&plain, key.aad.clone())
    }
}

impl TryRng for Rng<'_> {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        self.try_next_u64().map(|bits| bits as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let mut bytes = [0; 8];
        (self.0)(&mut bytes);
        Ok(u64::from_le_bytes(bytes))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        (self.0)(bytes);
        Ok(())
    }
}

impl TryCryptoRng for Rng<'_> {}
