//! The objects beside the segments from which a cluster is restored, and the listing of segments.
//!
//! An object is `MAGIC`, the wrapped data key or null, the content, and a CRC-32C of all that.

use super::health::Access;
use super::objects::{Objects, UNPACKER};
use super::settings::PluginLayout;
use crate::layout::Malformed;
use crate::layout::manifest::MANIFEST_BYTES_MAX;
use bytes::Bytes;
use ottla_objects::blocking::on_thread;
use ottla_objects::cipher::{KeyPair, Random, WrappedKey};
use ottla_objects::{Conditions, Key, LISTED_MAX, Put, StoreError, whole};
use ottla_wire::batch::crc;
use ottla_wire::{Cursor, DecodeError, EncodeError, Encoder};
use std::sync::Arc;

/// The folder after the key prefix. No topic has it, because the folder of a topic ends with its id.
pub const FOLDER: &str = "ottla/";
const MAGIC: &[u8] = b"ottla 1\n";
const BYTES_MAX: u64 = 1 << 30;

/// The store below its key prefix. All names are without that prefix.
#[derive(Clone)]
pub struct Archive {
    pub(super) objects: Arc<Objects>,
    pub(super) layout: PluginLayout,
}

impl Archive {
    /// Returns whether the contents that it writes are encrypted.
    #[must_use]
    pub fn encrypts(&self) -> bool {
        self.layout.pair_id.is_some()
    }

    fn key(&self, name: &str) -> Result<Key, StoreError> {
        let key = Key::new(format!("{}{name}", self.layout.prefix));
        key.ok_or_else(|| StoreError::Refused(format!("{name:?} is no valid name of an object")))
    }

    /// Writes an object, and encrypts it if segments are encrypted.
    pub(crate) async fn write(&self, name: &str, content: Vec<u8>, how: Put) -> Result<(), StoreError> {
        let pair_id = self.layout.pair_id.clone();
        let objects = self.objects.clone();
        let pack = move || {
            let pair = objects.pairs.iter().find(|pair| Some(pair.id()) == pair_id.as_deref());
            pack(&content, pair, &|bytes| objects.host.chance.fill("data key", bytes))
        };
        let bytes = on_thread(&self.objects.host, UNPACKER, pack).await.ok();
        let bytes = bytes.filter(|bytes| bytes.len() as u64 <= BYTES_MAX);
        let bytes = bytes.ok_or_else(|| StoreError::Refused(format!("{name} would be larger than 1 GiB")));
        let put = async { self.objects.store.put(&self.key(name)?, whole(bytes?.into()), how).await };
        self.objects.noted(Access::Write, put.await)
    }

    /// Returns the content of an object, or None if there is no such object.
    pub(crate) async fn read(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        let Some(bytes) = self.get(name, BYTES_MAX).await? else { return Ok(None) };
        let objects = self.objects.clone();
        let unpack = move || unpack(&bytes, &objects.pairs, &|bytes| objects.host.chance.fill("blinding", bytes));
        let content = on_thread(&self.objects.host, UNPACKER, unpack).await;
        content.map(Some).map_err(|why| StoreError::Refused(format!("the object {name} cannot be read: {why}")))
    }

    /// Creates an object of plain text, which every broker can read without a key pair.
    pub(crate) async fn create_text(&self, name: &str, text: &str) -> Result<(), StoreError> {
        self.objects.store.put(&self.key(name)?, whole(Bytes::from(text.to_owned())), Put::Create).await
    }

    /// Finds out what the store does with a conditional put, and deletes the object of that probe.
    pub(crate) async fn probe(&self, name: &str) -> Result<Conditions, StoreError> {
        let conditions =
            Conditions::probe(&*self.objects.store, &self.key(name)?, Bytes::from_static(b"probe")).await?;
        self.delete(name).await.map(|()| conditions)
    }

    /// Returns a manifest or an object of plain text.
    pub(crate) async fn text(&self, name: &str) -> Result<Option<String>, StoreError> {
        let bytes = self.get(name, MANIFEST_BYTES_MAX).await?;
        Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// Like [`Archive::text`], and logs a store that is away. S3 refuses the read of a missing object to a user who may
    /// not list the bucket, so a refusal counts as a missing object.
    pub(crate) async fn text_if_shown(&self, name: &str) -> Result<Option<String>, StoreError> {
        match self.text(name).await {
            Err(StoreError::Refused(_)) => Ok(None),
            Err(error) => self.objects.noted(Access::Read, Err(error)),
            Ok(text) => Ok(text),
        }
    }

    async fn get(&self, name: &str, limit: u64) -> Result<Option<Bytes>, StoreError> {
        match self.objects.store.get(&self.key(name)?, 0..limit + 1).await {
            Err(StoreError::Missing) => Ok(None),
            read => read.map(Some),
        }
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.objects.store.delete(&self.key(name)?).await
    }

    /// Returns the names that begin with `start`.
    pub(crate) async fn list(&self, start: &str) -> Result<Vec<String>, StoreError> {
        self.list_after(start, None).await
    }

    /// Like [`Archive::list`], from a name on.
    pub(crate) async fn list_after(&self, start: &str, after: Option<&str>) -> Result<Vec<String>, StoreError> {
        let prefix = &self.layout.prefix;
        let folder = format!("{prefix}{start}").rsplit_once('/').and_then(|(folder, _)| Key::new(folder));
        let mut names = Vec::new();
        let mut after = after.map(|name| self.key(name)).transpose()?;
        loop {
            let mut page = self.objects.store.list(folder.as_ref(), after.as_ref()).await?;
            let below = page.iter().filter_map(|listed| listed.key.as_str().strip_prefix(prefix));
            names.extend(below.filter(|name| name.starts_with(start)).map(str::to_owned));
            if page.len() < LISTED_MAX {
                return Ok(names);
            }
            after = page.pop().map(|listed| listed.key);
        }
    }
}

fn pack(content: &[u8], pair: Option<&KeyPair>, random: Random<'_>) -> Result<Vec<u8>, EncodeError> {
    let mut out = Encoder::new();
    out.raw(MAGIC);
    let key = pair.map(|pair| pair.new_data_key(random));
    out.nullable_string(true, pair.map(KeyPair::id))?;
    if let Some((_, wrapped)) = &key {
        out.bytes_field(true, &wrapped.wrapped)?;
        out.bytes_field(true, &wrapped.aad)?;
    }
    let mut bytes = out.into_parts().0;
    match key {
        Some((key, _)) => key.seal(0, content, &mut bytes),
        None => bytes.extend_from_slice(content),
    }
    bytes.extend(crc(&bytes).to_be_bytes());
    Ok(bytes)
}

fn unpack(bytes: &[u8], pairs: &[KeyPair], random: Random<'_>) -> Result<Vec<u8>, Malformed> {
    let checked = bytes.split_last_chunk().filter(|(body, sum)| crc(body) == u32::from_be_bytes(**sum));
    let body = checked.ok_or("its checksum is wrong")?.0.strip_prefix(MAGIC).ok_or("a newer release has written it")?;
    let mut cursor = Cursor::new(body);
    let Some(wrapped) = read_key(&mut cursor).map_err(|error| Malformed(error.to_string()))? else {
        return Ok(cursor.rest().to_vec());
    };
    let id = &wrapped.pair_id;
    let pair = pairs.iter().find(|pair| pair.id() == id).ok_or_else(|| {
        Malformed(format!("it is encrypted; add the key pair {id:.100} to rsm.config.encryption.key.pairs"))
    })?;
    Ok(pair.unwrap_key(&wrapped, random)?.open(&mut cursor.rest().to_vec())?.to_vec())
}

fn read_key(cursor: &mut Cursor<'_>) -> Result<Option<WrappedKey>, DecodeError> {
    let Some(pair_id) = cursor.nullable_string(true, "key pair")? else { return Ok(None) };
    let wrapped = cursor.bytes(true, "data key")?.to_vec();
    Ok(Some(WrappedKey { pair_id: pair_id.to_owned(), wrapped, aad: cursor.bytes(true, "aad")?.to_vec() }))
}

#[cfg(test)]
mod tests {
    use super::{KeyPair, pack, unpack};

    fn random(bytes: &mut [u8]) {
        bytes.fill(7);
    }

    #[test]
    fn damage_anywhere_is_found() {
        let bytes = pack(b"content", None, &random).unwrap();
        assert_eq!(unpack(&bytes, &[], &random).unwrap(), b"content");
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert!(unpack(&damaged, &[], &random).is_err() && unpack(&bytes[..at], &[], &random).is_err());
        }
    }

    #[test]
    fn encrypted_content_needs_its_key_pair() {
        let public = include_str!("../../tests/data/plugin/public.pem");
        let pair = KeyPair::read("one", public, include_str!("../../tests/data/plugin/private.pem")).unwrap();
        let bytes = pack(b"content", Some(&pair), &random).unwrap();
        assert!(!bytes.windows(7).any(|window| window == b"content"));
        assert!(unpack(&bytes, &[], &random).unwrap_err().0.contains("add the key pair one"));
        assert_eq!(unpack(&bytes, &[pair], &random).unwrap(), b"content");
    }
}
