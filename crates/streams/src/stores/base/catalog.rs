//! Which stores a state directory has. The files keep this list in front of all rows, so that a store's checkpoint is written
//! at once with its rows.

use super::files::{MapPrefix, RowFiles, encode_row, prefixed};
use super::shelf::Shelf;
use super::{Base, Bases, Checkpoint};
use fjall::Slice;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Arc, OnceLock};

const CATALOG: MapPrefix = [0; 4];
/// The entry with the name of the instance. The names of stores begin with a digit.
const PROCESS: &str = "process";
/// Each store takes two numbers from this one on.
const FIRST_NUMBER: u32 = 2;

/// A store of one task.
#[derive(Clone)]
pub(super) struct StoreEntry {
    number: u32,
    /// Its rows, and what orders them by time.
    shelves: [Shelf; 2],
    /// Where the rows are in their changelog, including the unwritten ones.
    pub(super) checkpoint: Option<Checkpoint>,
    /// The checkpoint in the files. None if these have no entry of the store.
    written: Option<Option<Checkpoint>>,
}

/// The stores by their names, and the files that have their rows.
pub(super) struct StoreCatalog {
    pub(super) files: RowFiles,
    pub(super) stores: BTreeMap<String, StoreEntry>,
    pub(super) process: Option<String>,
    next_number: u32,
}

impl StoreEntry {
    pub(super) fn bases(&self) -> Bases {
        let failure = Arc::new(OnceLock::new());
        let [rows, order] = self.shelves.each_ref().map(|shelf| Base::Disk(shelf.reporting_to(&failure)));
        Bases { rows, order, newest: self.checkpoint.map(|checkpoint| checkpoint.newest) }
    }

    /// Returns the bytes and the number of the changes that are in no file.
    pub(super) fn unwritten(&self) -> (usize, usize) {
        self.shelves.iter().map(Shelf::unwritten).fold((0, 0), |(bytes, changes), rows| {
            let rows = rows.read();
            (bytes + rows.bytes(), changes + rows.changes())
        })
    }

    pub(super) fn is_changed(&self) -> bool {
        self.unwritten().1 > 0 || self.checkpoint != self.written.flatten()
    }

    /// The files have all that this store has in memory.
    pub(super) fn note_written(&mut self) {
        self.shelves.iter().for_each(Shelf::forget_unwritten);
        self.written = Some(self.checkpoint);
    }

    /// The files have nothing of this store. Its users go on with empty maps.
    pub(super) fn note_deleted(&mut self) {
        self.shelves.iter().for_each(Shelf::forget_unwritten);
        (self.checkpoint, self.written) = (None, None);
    }

    fn encode(&self) -> Slice {
        prefixed(self.number.to_be_bytes(), &self.checkpoint.as_ref().map(Checkpoint::encode).unwrap_or_default())
    }
}

impl StoreCatalog {
    /// Reads the list. Returns None if an entry is damaged.
    pub(super) fn read(files: RowFiles) -> fjall::Result<Option<StoreCatalog>> {
        let mut catalog = StoreCatalog::empty(files);
        for entry in catalog.files.keyspace.prefix(CATALOG) {
            let (key, value) = entry.into_inner()?;
            let name = String::from_utf8_lossy(key.get(CATALOG.len()..).unwrap_or_default()).into_owned();
            if name == PROCESS {
                catalog.process = String::from_utf8(value.to_vec()).ok();
                continue;
            }
            let parts = value.split_first_chunk().map(|(number, rest)| (u32::from_be_bytes(*number), rest));
            let Some((number @ FIRST_NUMBER..0x8000_0000, checkpoint)) = parts else { return Ok(None) };
            let checkpoint = Checkpoint::decode(checkpoint);
            let shelves = Shelf::pair(&catalog.files, number);
            catalog.stores.insert(name, StoreEntry { number, shelves, checkpoint, written: Some(checkpoint) });
            catalog.next_number = catalog.next_number.max(number + 2);
        }
        Ok(Some(catalog))
    }

    pub(super) fn empty(files: RowFiles) -> StoreCatalog {
        StoreCatalog { files, stores: BTreeMap::new(), process: None, next_number: FIRST_NUMBER }
    }

    /// Returns a store, which is empty if it is new.
    pub(super) fn entry(&mut self, name: String) -> &mut StoreEntry {
        self.stores.entry(name).or_insert_with(|| {
            let number = self.next_number;
            self.next_number += 2;
            StoreEntry { number, shelves: Shelf::pair(&self.files, number), checkpoint: None, written: None }
        })
    }
}

pub(super) fn write_process(files: &RowFiles, name: &str) -> fjall::Result<()> {
    files.add([Ok((prefixed(CATALOG, PROCESS.as_bytes()), Some(name.into())))].into_iter())
}

/// Writes the checkpoints and the unwritten rows of stores at once. The stores come in the order of their names.
pub(super) fn write_stores(files: &RowFiles, stores: &[(String, StoreEntry)]) -> fjall::Result<()> {
    let entries = stores.iter().map(|(name, store)| (prefixed(CATALOG, name.as_bytes()), Some(store.encode())));
    let mut maps: Vec<_> =
        stores.iter().flat_map(|(_, it)| &it.shelves).map(|it| (it.prefix, it.unwritten())).collect();
    maps.sort_unstable_by_key(|(prefix, _)| *prefix);
    let locked: Vec<_> = maps.iter().map(|(prefix, rows)| (*prefix, rows.read())).collect();
    let rows = locked.iter().flat_map(|(prefix, rows)| {
        rows.in_order()
            .into_iter()
            .map(|(key, row)| (prefixed(*prefix, key), row.map(|row| encode_row(row.timestamp, &row.value))))
    });
    files.add(entries.chain(rows).map(Ok))
}

/// Writes the checkpoint of a store at once with changes of its rows, whose keys ascend.
pub(super) fn write_sorted<'a>(
    files: &RowFiles,
    name: &str,
    store: &StoreEntry,
    changes: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
) -> fjall::Result<()> {
    let entry = (prefixed(CATALOG, name.as_bytes()), Some(store.encode()));
    let rows = changes.map(|(key, value)| (prefixed(store.shelves[0].prefix, key), value.map(|it| encode_row(0, it))));
    files.add([entry].into_iter().chain(rows).map(Ok))
}

/// Deletes the entry and all rows of a store at once.
pub(super) fn delete_store(files: &RowFiles, name: &str, store: &StoreEntry) -> fjall::Result<()> {
    if store.written.is_none() {
        return Ok(());
    }
    let keys = store.shelves.iter().flat_map(|shelf| shelf.written(Bound::Unbounded, Bound::Unbounded));
    let keys = [Ok(prefixed(CATALOG, name.as_bytes()))].into_iter().chain(keys.map(fjall::Guard::key));
    files.add(keys.map(|key| Ok((key?, None))))
}
