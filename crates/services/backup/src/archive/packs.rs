//! Writes and reads packs.

use super::folder::{Archive, PACKS};
use crate::error::BackupError;
use crate::format::bounds::{OUT_OF_BOUNDS, are_in_bounds};
use crate::format::envelope::{Envelope, Header, Opener, from_json, to_json};
use crate::format::pack::{Chunk, Extent, Pack, covering};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use ottla_objects::{Key, Put};
use ottla_wire::batch::crc;

/// A read has about this many bytes at most.
pub(crate) const READ_BYTES: u64 = 4 << 20;

/// A pack whose index has been read.
#[derive(Clone)]
pub(crate) struct OpenPack {
    key: Key,
    opener: Opener,
    /// All its bytes, if they came with the index.
    whole: Option<Bytes>,
}

/// The index of a pack.
pub(crate) struct Index {
    pub(crate) pack: OpenPack,
    /// In the order of their bytes.
    pub(crate) extents: Vec<Extent>,
}

impl Archive {
    /// Writes a pack for the state `number` while its chunks arrive. Returns None if there is no chunk.
    pub(crate) async fn write_pack(
        &self,
        number: u64,
        mut chunks: BoxStream<'_, Chunk>,
    ) -> Result<Option<Pack>, BackupError> {
        let Some(first) = chunks.next().await else { return Ok(None) };
        let key_pair = self.keyring.active_id().map(str::to_owned);
        let mut pack = Pack { id: self.new_id(number), index_at: 0, size: 0, histories: Vec::new(), key_pair };
        let key = self.key(PACKS, pack.id);
        let mut sealer = self.keyring.sealer();
        let mut extents: Vec<Extent> = Vec::new();
        let part = |chunk: Option<Chunk>| {
            let Some(Chunk { stretch, batches }) = chunk else {
                let index = sealer.envelope(Header::default(), &to_json(&extents), &[]);
                pack.size = pack.index_at + index.len() as u64;
                return Ok(index);
            };
            let bytes = sealer.part(batches);
            extents.push(Extent { stretch, at: pack.index_at, size: bytes.len() as u32, crc: crc(&bytes) });
            pack.index_at += bytes.len() as u64;
            Ok(bytes)
        };
        let parts = stream::iter([first]).chain(chunks).map(Some).chain(stream::iter([None])).map(part).boxed();
        self.store.put(&key, parts, Put::Replace).await?;
        pack.histories = covering(&extents.iter().map(|extent| extent.stretch.history).collect());
        Ok(Some(pack))
    }

    /// Returns whether this process finds a pack that another one has written.
    pub(crate) async fn has_pack(&self, pack: Option<&Pack>) -> bool {
        let Some(pack) = pack else { return true };
        self.store.head(&self.key(PACKS, pack.id)).await.is_ok_and(|head| head.size == pack.size)
    }

    pub(crate) async fn index(&self, pack: &Pack) -> Result<Index, BackupError> {
        let key = self.key(PACKS, pack.id);
        self.read(&key, pack.index_at..pack.size, &|bytes| self.parse_index(&key, &bytes)).await
    }

    /// Like [`Archive::index`], for a caller that reads the chunks next. A small pack then takes one request.
    pub(crate) async fn index_for_reading(&self, pack: &Pack) -> Result<Index, BackupError> {
        if pack.size > READ_BYTES {
            return self.index(pack).await;
        }
        let key = self.key(PACKS, pack.id);
        let parse = |bytes: Bytes| {
            let mut index = self.parse_index(&key, &bytes.slice(bytes.len().min(pack.index_at as usize)..))?;
            index.pack.whole = Some(bytes);
            Ok(index)
        };
        self.read(&key, 0..pack.size, &parse).await
    }

    fn parse_index(&self, key: &Key, bytes: &Bytes) -> Result<Index, BackupError> {
        let envelope = Envelope::read(key, bytes)?;
        let pack = OpenPack { key: key.clone(), opener: self.keyring.opener(&envelope.header)?, whole: None };
        let extents: Vec<Extent> = from_json(key, &envelope.open(&self.keyring, &[])?)?;
        if are_in_bounds(&extents) {
            Ok(Index { pack, extents })
        } else {
            Err(BackupError::damaged(key, OUT_OF_BOUNDS))
        }
    }

    /// Reads ascending extents with one request. Returns the batches of each, or its damage.
    pub(crate) async fn chunks(
        &self,
        pack: &OpenPack,
        extents: &[Extent],
    ) -> Result<Vec<Result<Bytes, BackupError>>, BackupError> {
        let Some((first, last)) = extents.first().zip(extents.last()) else { return Ok(Vec::new()) };
        let start = if pack.whole.is_some() { 0 } else { first.at };
        let bytes = match &pack.whole {
            Some(whole) => whole.clone(),
            None => match self.read(&pack.key, start..last.bytes().end, &Ok).await {
                Err(missing @ BackupError::Damaged { .. }) => return Ok(vec![Err(missing); extents.len()]),
                bytes => bytes?,
            },
        };
        let mut chunks = Vec::new();
        for extent in extents {
            let rest = bytes.slice(bytes.len().min(extent.at.saturating_sub(start) as usize)..);
            let chunk = match pack.open(extent, rest) {
                // The damage may have happened on the way.
                Err(_) => self.read(&pack.key, extent.bytes(), &|bytes| pack.open(extent, bytes)).await,
                chunk => chunk,
            };
            match chunk {
                Ok(_) | Err(BackupError::Damaged { .. }) => chunks.push(chunk),
                Err(error) => return Err(error),
            }
        }
        Ok(chunks)
    }
}

impl OpenPack {
    fn open(&self, extent: &Extent, mut bytes: Bytes) -> Result<Bytes, BackupError> {
        bytes.truncate(extent.size as usize);
        let batches = Some(bytes).filter(|bytes| crc(bytes) == extent.crc).and_then(|bytes| self.opener.part(bytes));
        batches.ok_or_else(|| BackupError::damaged(&self.key, format!("fails its checksum at byte {}", extent.at)))
    }
}

/// Splits ascending extents into those of one read each.
pub(crate) fn reads(extents: &[Extent]) -> Vec<&[Extent]> {
    extents.chunk_by(|one, next| one.at / READ_BYTES == next.at / READ_BYTES).collect()
}
