//! Encryption as Aiven's plug-in for tiered storage does it: AES-256-GCM with data keys that RSA-OAEP wraps.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ottla_host::Disk;
use ottla_host::setting::Fault;
use rsa::pkcs1::DecodeRsaPrivateKey;
use rsa::pkcs8::{DecodePrivateKey, DecodePublicKey};
use rsa::rand_core::{TryCryptoRng, TryRng};
use rsa::traits::PublicKeyParts;
use rsa::{Oaep, PrivateKey, PublicKey};
use sha3::Sha3_512;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::{Path, PathBuf};

/// Bytes that encryption adds to a chunk or an index: the IV before it and the tag behind it.
pub const OVERHEAD: usize = NONCE_LEN + 16;
/// Bytes of a data key, and of the additional authenticated data.
const KEY_BYTES: usize = 32;
/// OAEP with SHA3-512 needs 130 bytes beside the data key.
const MODULUS_BYTES_MIN: usize = 2048 / 8;
/// Largest file of an RSA key.
const PEM_BYTES_MAX: u64 = 64 << 10;

/// Fills a buffer with secret random bits.
pub type Random<'a> = &'a dyn Fn(&mut [u8]);

/// The key of one segment, or of some objects of a backup.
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

/// The files of a key pair.
#[derive(Clone)]
pub struct PairFiles {
    /// The setting that lists the pairs.
    list: &'static str,
    id: String,
    public: PathBuf,
    private: PathBuf,
}

/// Why a key or an encrypted part cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct CipherError(String);

struct Rng<'a>(Random<'a>);

impl From<&str> for CipherError {
    fn from(what: &str) -> CipherError {
        CipherError(what.to_owned())
    }
}

impl PairFiles {
    /// Takes the two settings of the pair `id`, which the setting `list` names.
    pub fn take(list: &'static str, id: &str, given: &mut BTreeMap<String, String>) -> Result<PairFiles, Fault> {
        if id.is_empty() || id.contains(':') {
            return Err(Fault(format!("{list} has the id {id:?}; an id must not be empty or contain a colon")));
        }
        let mut file = |half: &str| {
            let name = format!("{list}.{id}.{half}.key.file");
            let missing = || Fault(format!("Missing required configuration \"{name}\" which has no default value."));
            given.remove(&name).map(|path| PathBuf::from(path.trim())).ok_or_else(missing)
        };
        Ok(PairFiles { list, id: id.to_owned(), public: file("public")?, private: file("private")? })
    }

    /// Reads the pair.
    pub fn read(&self, disk: &dyn Disk) -> Result<KeyPair, Fault> {
        let unusable = |why: String| Fault(format!("the key pair {} of {} cannot be used: {why}", self.id, self.list));
        let text = |path: &Path| match disk.read(path, PEM_BYTES_MAX) {
            Ok(Some(bytes)) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
            Ok(None) => Err(unusable(format!("{} does not exist", path.display()))),
            Err(error) => Err(unusable(format!("{}: {error}", path.display()))),
        };
        KeyPair::read(&self.id, &text(&self.public)?, &text(&self.private)?).map_err(|why| unusable(why.0))
    }
}

impl DataKey {
    fn new(key: &[u8], aad: Vec<u8>) -> Result<DataKey, CipherError> {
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
    pub fn open<'a>(&self, sealed: &'a mut [u8]) -> Result<&'a [u8], CipherError> {
        let (iv, rest) = sealed.split_first_chunk_mut().ok_or("an encrypted part is too short")?;
        let plain = self.key.open_in_place(Nonce::assume_unique_for_key(*iv), Aad::from(&self.aad), rest);
        Ok(plain.map_err(|_| "an encrypted part fails its authentication")?)
    }
}

impl KeyPair {
    /// Reads the two PEM files of a pair. A public key of another pair is refused, because nothing that it encrypts
    /// could be read.
    pub fn read(id: &str, public_pem: &str, private_pem: &str) -> Result<KeyPair, CipherError> {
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
    pub fn unwrap_key(&self, key: &WrappedKey, random: Random<'_>) -> Result<DataKey, CipherError> {
        let plain = self.private.decrypt_blinded(&mut Rng(random), Oaep::<Sha3_512>::new(), &key.wrapped);
        let plain =
            plain.map_err(|_| CipherError(format!("the key pair {} does not decrypt its data key", self.id)))?;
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
