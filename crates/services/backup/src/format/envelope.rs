//! The frame around a state, a base and the index of a pack.
//!
//! ```text
//! "OTBK"  version u8  header length u32  header (JSON)  content (JSON, zstd, then AES-GCM if there is a key)  CRC-32C u32
//! ```

use super::pack::ObjectId;
use crate::error::BackupError;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use ottla_host::Chance;
use ottla_objects::Key;
use ottla_objects::cipher::{DataKey, KeyPair, WrappedKey};
use ottla_wire::batch::crc;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::sync::Arc;

const MAGIC: &[u8; 4] = b"OTBK";
const VERSION: u8 = 1;
const ZSTD_LEVEL: i32 = 3;
/// A content may have 2^30 bytes.
const CONTENT_LOG_MAX: u32 = 30;
/// The smallest window of zstd.
const WINDOW_LOG_MIN: u32 = 10;
/// Objects that one data key encrypts. Unwrapping a key takes milliseconds, so it is not one for each object.
const OBJECTS_PER_KEY: u32 = 512;

/// The part of an envelope that is readable without a key.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Header {
    /// When a state was written.
    pub(crate) time_ms: i64,
    /// The base whose content zstd needs for this one.
    pub(crate) base: Option<ObjectId>,
    key: Option<StoredKey>,
}

/// A wrapped data key in base64.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct StoredKey {
    pair: String,
    wrapped: String,
    aad: String,
}

/// An envelope whose checksum is right.
pub(crate) struct Envelope {
    pub(crate) header: Header,
    object: Key,
    content: Bytes,
}

/// The operator's key pairs, and the data keys that are in use.
pub(crate) struct Keyring {
    pairs: Vec<Arc<KeyPair>>,
    /// The pair for new objects.
    active: Option<Arc<KeyPair>>,
    chance: Arc<dyn Chance>,
    present: Mutex<Option<ObjectKey>>,
    unwrapped: Mutex<BTreeMap<StoredKey, Arc<DataKey>>>,
}

/// A data key with the IVs of one object. An IV is the number of the object and that of the part, so none repeats.
#[derive(Clone)]
struct ObjectKey {
    key: Arc<DataKey>,
    stored: StoredKey,
    object: u32,
    part: u32,
}

/// Encrypts the parts of one object, if the backup is encrypted.
pub(crate) struct Sealer(Option<ObjectKey>);

/// Decrypts the parts of one object, if it is encrypted.
#[derive(Clone)]
pub(crate) struct Opener(Option<Arc<DataKey>>);

impl Header {
    pub(crate) fn of_state(time_ms: i64, base: ObjectId) -> Header {
        Header { time_ms, base: Some(base), key: None }
    }
}

impl Keyring {
    pub(crate) fn new(pairs: Vec<Arc<KeyPair>>, active: Option<Arc<KeyPair>>, chance: Arc<dyn Chance>) -> Keyring {
        Keyring { pairs, active, chance, present: Mutex::default(), unwrapped: Mutex::default() }
    }

    /// Returns the id of the pair for new objects.
    pub(crate) fn active_id(&self) -> Option<&str> {
        self.active.as_deref().map(KeyPair::id)
    }

    pub(crate) fn has(&self, id: &str) -> bool {
        self.pairs.iter().any(|pair| pair.id() == id)
    }

    pub(crate) fn sealer(&self) -> Sealer {
        let Some(pair) = &self.active else { return Sealer(None) };
        let mut present = self.present.lock();
        present.take_if(|key| key.object == OBJECTS_PER_KEY);
        let key = present.get_or_insert_with(|| {
            let (key, wrapped) = pair.new_data_key(&|bytes| self.chance.fill("backup keys", bytes));
            let stored = StoredKey {
                pair: wrapped.pair_id,
                wrapped: BASE64_STANDARD.encode(wrapped.wrapped),
                aad: BASE64_STANDARD.encode(wrapped.aad),
            };
            ObjectKey { key: Arc::new(key), stored, object: 0, part: 0 }
        });
        key.object += 1;
        Sealer(Some(key.clone()))
    }

    /// A missing or wrong key is no damage, so that nothing is given up because of it.
    pub(crate) fn opener(&self, header: &Header) -> Result<Opener, BackupError> {
        let Some(stored) = &header.key else { return Ok(Opener(None)) };
        if let Some(key) = self.unwrapped.lock().get(stored) {
            return Ok(Opener(Some(key.clone())));
        }
        let refused = |why: &str| {
            BackupError::Refused(format!(
                "the backup is encrypted for the key pair {}, {why}; check ottla.backup.encryption.key.pairs and its files",
                stored.pair
            ))
        };
        let pair = self.pairs.iter().find(|pair| pair.id() == stored.pair);
        let pair = pair.ok_or_else(|| refused("which the settings lack"))?;
        let bytes = |text| BASE64_STANDARD.decode(text).unwrap_or_default();
        let wrapped =
            WrappedKey { pair_id: stored.pair.clone(), wrapped: bytes(&stored.wrapped), aad: bytes(&stored.aad) };
        let key = pair.unwrap_key(&wrapped, &|bytes| self.chance.fill("backup keys", bytes));
        let key = Arc::new(key.map_err(|_| refused("and the pair of that name is another one"))?);
        self.unwrapped.lock().insert(stored.clone(), key.clone());
        Ok(Opener(Some(key)))
    }
}

impl Sealer {
    pub(crate) fn part(&mut self, plain: Bytes) -> Bytes {
        let Some(own) = &mut self.0 else { return plain };
        own.part += 1;
        let mut sealed = Vec::with_capacity(plain.len() + ottla_objects::cipher::OVERHEAD);
        own.key.seal((u64::from(own.object) << 32) | u64::from(own.part), &plain, &mut sealed);
        sealed.into()
    }

    /// Returns an envelope with `json`, of which only the difference from `base` takes space.
    pub(crate) fn envelope(&mut self, mut header: Header, json: &[u8], base: &[u8]) -> Bytes {
        header.key = self.0.as_ref().map(|own| own.stored.clone());
        let header = to_json(&header);
        let content =
            self.part(compress(json, base).expect("zstd compresses into memory with valid parameters").into());
        let mut bytes = [&MAGIC[..], &[VERSION], &(header.len() as u32).to_be_bytes(), &header, &content].concat();
        bytes.extend(crc(&bytes).to_be_bytes());
        bytes.into()
    }
}

impl Opener {
    pub(crate) fn part(&self, stored: Bytes) -> Option<Bytes> {
        let Some(key) = &self.0 else { return Some(stored) };
        key.open(&mut stored.to_vec()).ok().map(Bytes::copy_from_slice)
    }
}

impl Envelope {
    pub(crate) fn read(object: &Key, bytes: &Bytes) -> Result<Envelope, BackupError> {
        let damaged = || BackupError::damaged(object, "fails its checksum");
        let (checked, sum) = bytes.split_last_chunk().ok_or_else(damaged)?;
        let rest = checked.strip_prefix(MAGIC).filter(|_| crc(checked) == u32::from_be_bytes(*sum));
        let (version, rest) = rest.and_then(<[u8]>::split_first).ok_or_else(damaged)?;
        if *version != VERSION {
            return Err(BackupError::Refused(format!("the object {object} has format {version}; use a newer Ottla")));
        }
        let (length, rest) = rest.split_first_chunk().ok_or_else(damaged)?;
        let (header, content) = rest.split_at_checked(u32::from_be_bytes(*length) as usize).ok_or_else(damaged)?;
        Ok(Envelope { header: from_json(object, header)?, object: object.clone(), content: bytes.slice_ref(content) })
    }

    /// Returns the JSON.
    pub(crate) fn open(&self, keyring: &Keyring, base: &[u8]) -> Result<Vec<u8>, BackupError> {
        let compressed = keyring.opener(&self.header)?.part(self.content.clone());
        let compressed = compressed.ok_or_else(|| BackupError::damaged(&self.object, "fails its authentication"))?;
        decompress(&compressed, base)
            .map_err(|error| BackupError::damaged(&self.object, format!("cannot be unpacked: {error}")))
    }
}

pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("the maps of a backup have texts or numbers as keys")
}

/// The checksum was right, so an error means another format and no damage.
pub(crate) fn from_json<'a, T: Deserialize<'a>>(object: &Key, json: &'a [u8]) -> Result<T, BackupError> {
    serde_json::from_slice(json).map_err(|error| {
        BackupError::Refused(format!("the object {object} has an unknown format ({error}); use a newer Ottla"))
    })
}

fn compress(json: &[u8], base: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::with_ref_prefix(Vec::new(), ZSTD_LEVEL, base)?;
    encoder.set_pledged_src_size(Some(json.len() as u64))?;
    encoder.window_log((json.len() + base.len()).next_power_of_two().ilog2().clamp(WINDOW_LOG_MIN, CONTENT_LOG_MAX))?;
    encoder.long_distance_matching(!base.is_empty())?;
    encoder.write_all(json)?;
    encoder.finish()
}

fn decompress(compressed: &[u8], base: &[u8]) -> io::Result<Vec<u8>> {
    let mut decoder = zstd::Decoder::with_ref_prefix(compressed, base)?;
    decoder.window_log_max(CONTENT_LOG_MAX)?;
    let mut json = Vec::new();
    decoder.take(1 << CONTENT_LOG_MAX).read_to_end(&mut json)?;
    Ok(json)
}
