//! Compares the snapshots of a table with its topic.

use super::world::World;
use crate::catalog::{Loaded, TableName};
use crate::columns::{Batch, Layout, OFFSET, PARTITION};
use crate::error::TableError;
use crate::format::fields::{Field, Primitive, Type, parse_fields};
use crate::format::manifest::{Content, DataFile};
use crate::format::metadata::Snapshot;
use crate::format::progress::{OFFSETS, Progress};
use crate::settings::Mode;
use crate::table::garbage::reach;
use crate::table::reader::Reader;
use crate::table::state::{read_list, read_manifest};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A row as its partition and offset.
type Place = [i64; 2];

/// What is wrong, as a test prints it.
pub(super) type Verdict = Result<(), String>;

#[derive(Default)]
pub(super) struct Checker {
    checked: BTreeSet<i64>,
}

pub(super) async fn load(world: &World, name: &TableName) -> Option<Loaded> {
    world.plain_context().catalog.load(name).await.unwrap()
}

async fn read(table: &Loaded, file: &DataFile, layout: &Arc<Layout>) -> Result<Batch, TableError> {
    let reader = Reader::open(&table.folder, file).await?;
    let mut all = Batch::empty(layout.clone());
    let take = |_, batch: &Batch| {
        all.append(batch, &(0..batch.rows).collect::<Vec<_>>());
        Ok(())
    };
    reader.scan(layout, take).await?;
    Ok(all)
}

/// Returns some columns of the rows of a snapshot that are not deleted.
pub(super) async fn scan(table: &Loaded, snapshot: &Snapshot, columns: &[&[u8]]) -> Result<Batch, TableError> {
    let layout = Arc::new(Layout::new(parse_fields(table.metadata.schema())?).only(columns));
    let field = |id, primitive| Field::new(id, format!("f{id}"), Type::Primitive(primitive));
    let of_deletes =
        Arc::new(Layout::new(vec![field(2_147_483_546, Primitive::String), field(2_147_483_545, Primitive::Long)]));
    let mut entries = Vec::new();
    for manifest in read_list(&table.folder, snapshot).await? {
        entries.extend(read_manifest(&table.folder, &manifest).await?);
    }
    let mut deleted = BTreeSet::new();
    for entry in entries.iter().filter(|entry| entry.file.content == Content::PositionDeletes) {
        let batch = read(table, &entry.file, &of_deletes).await?;
        let [paths, positions] = [0, 1].map(|leaf| batch.rows_of(leaf));
        let place = |row| {
            (entry.file.partition.clone(), paths.bytes(row).unwrap().to_vec(), positions.whole(row).unwrap() as usize)
        };
        deleted.extend((0..batch.rows).map(place));
    }
    let mut all = Batch::empty(layout.clone());
    for file in entries.iter().map(|entry| &entry.file).filter(|file| file.content == Content::Rows) {
        let is_live = |row: &usize| !deleted.contains(&(file.partition.clone(), file.path.clone().into_bytes(), *row));
        all.append(&read(table, file, &layout).await?, &(0..file.rows as usize).filter(is_live).collect::<Vec<_>>());
    }
    Ok(all)
}

/// Returns the sorted rows of a snapshot. A column `n` must have the offset.
async fn places(table: &Loaded, snapshot: &Snapshot) -> Result<Vec<Place>, String> {
    let batch = scan(table, snapshot, &[b"n", PARTITION, OFFSET]).await.map_err(|error| error.to_string())?;
    let columns: Vec<_> = (0..batch.leaves.len()).rev().map(|leaf| batch.rows_of(leaf)).collect();
    let mut places: Vec<Place> = (0..batch.rows).map(|row| [1, 0].map(|at| columns[at].whole(row).unwrap())).collect();
    if (0..batch.rows).any(|row| columns.get(2).and_then(|n| n.whole(row)).is_some_and(|n| n != places[row][1])) {
        return Err("a row has the value of another record".to_owned());
    }
    places.sort_unstable();
    Ok(places)
}

/// Returns the rows and the bad records up to the offsets of a snapshot.
fn expected(world: &World, snapshot: &Snapshot) -> [Vec<Place>; 2] {
    let progress: Progress = serde_json::from_str(&snapshot.summary[OFFSETS]).unwrap();
    let is_upsert = world.job.settings.mode == Some(Mode::Upsert);
    let mut rows = BTreeMap::new();
    let mut bad = Vec::new();
    for (partition, next) in progress.partitions {
        for (offset, record) in (0..next.offset).zip(&world.topic.lock()[partition as usize]) {
            let place = [partition.into(), offset];
            match (record.is_bad(), is_upsert, &record.value) {
                (true, ..) => bad.push(place),
                (false, true, None) => drop(rows.remove(&format!("{:?}", record.key))),
                (false, true, Some(_)) => drop(rows.insert(format!("{:?}", record.key), place)),
                (false, false, _) => drop(rows.insert(format!("{place:?}"), place)),
            }
        }
    }
    let mut rows: Vec<Place> = rows.into_values().collect();
    rows.sort_unstable();
    [rows, bad]
}

impl Checker {
    /// Each snapshot equals the topic up to its offsets, all its files exist, and its bad records are in the errors table once.
    pub(super) async fn check(&mut self, world: &World) -> Verdict {
        let confirmed: BTreeSet<_> = world.confirmed.lock().iter().copied().collect();
        if confirmed.iter().map(|(sequence, _)| sequence).collect::<BTreeSet<_>>().len() < confirmed.len() {
            return Err("two commits with one sequence number were confirmed".to_owned());
        }
        let Some(table) = load(world, &world.job.settings.name).await else { return Ok(()) };
        for snapshot in table.metadata.snapshots.iter().filter(|snapshot| self.checked.insert(snapshot.snapshot_id)) {
            let [rows, _] = expected(world, snapshot);
            let found = places(&table, snapshot).await?;
            if found != rows {
                return Err(format!("snapshot {} has {found:?}, not {rows:?}", snapshot.sequence_number));
            }
        }
        let stored: BTreeSet<String> = world.store.keys().iter().map(|key| format!("/lake/{key}")).collect();
        let needed = reach(&table.folder, &table.metadata.snapshots).await.map_err(|error| error.to_string())?;
        if let Some(missing) = needed.difference(&stored).next() {
            return Err(format!("a snapshot lacks {missing}"));
        }
        let Some(current) = table.metadata.current() else { return Ok(()) };
        let prices =
            scan(&table, current, &[b"n", b"p0", b"p1", b"p2", b"p3"]).await.map_err(|error| error.to_string())?;
        if let [numbers, parts @ ..] = &prices.leaves[..]
            && !parts.is_empty()
            && parts.iter().map(|leaf| leaf.values.len()).sum::<usize>() != numbers.values.len()
        {
            return Err("a column has lost values when its type changed".to_owned());
        }
        let [_, bad] = expected(world, current);
        let errors = load(world, &world.job.settings.name.of_errors()).await;
        let kept = match errors.as_ref().and_then(|errors| Some((errors, errors.metadata.current()?))) {
            Some((errors, current)) => places(errors, current).await?,
            None => Vec::new(),
        };
        let is_once = kept.windows(2).all(|pair| pair[0] != pair[1]) && bad.iter().all(|place| kept.contains(place));
        let is_counted = table.metadata.progress().unwrap().bad_records == bad.len() as u64;
        if is_once && is_counted { Ok(()) } else { Err(format!("the errors table has {kept:?}, not {bad:?}")) }
    }
}

/// Returns the data files and manifests that no snapshot has.
pub(super) async fn orphans(world: &World) -> Vec<String> {
    let mut stored: BTreeSet<String> = world.store.keys().iter().map(|key| format!("/lake/{key}")).collect();
    for name in [world.job.settings.name.clone(), world.job.settings.name.of_errors()] {
        if let Some(table) = load(world, &name).await {
            stored = &stored - &reach(&table.folder, &table.metadata.snapshots).await.unwrap();
        }
    }
    stored.into_iter().filter(|path| path.ends_with(".avro") || path.ends_with(".parquet")).collect()
}
