//! Sorts the records of a partition into files, and decides where they are cut. It reaches neither clock nor store.

use super::format::{Encoders, Output, Shape, View};
use super::names::Place;
use super::options::{Options, Tombstones};
use super::schemas::project;
use super::spool::{Memory, Spool};
use super::time::next_scheduled;
use ottla_connector::data::BadRecord;
use ottla_connector::{Batch, Data, Done, Fault, Record, Schema, TopicPartition};
use ottla_objects::Key;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;

/// A silent partition closes this much before its interval ends, because empty batches come only each second.
const LEAD_MS: i64 = 2000;
/// The most schemas with open files in one directory.
const SCHEMAS_MAX: usize = 16;
const WORD: &str = "s3-cut";

/// What is announced of a cut.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Bounds {
    /// The offset of its first record.
    pub(super) start: i64,
    /// The offset behind its last record.
    end: i64,
    /// The time at which it was opened. It stands for the clock in all its directories.
    clock: i64,
}

/// The files that close together.
pub(super) struct Cut {
    pub(super) bounds: Bounds,
    pub(super) groups: Vec<Group>,
}

/// The files of values, keys and headers that have the same records.
pub(super) struct Group {
    schema: Option<Arc<Schema>>,
    key_schema: Option<Arc<Schema>>,
    pub(super) files: Vec<File>,
}

pub(super) struct File {
    pub(super) key: Key,
    pub(super) output: Arc<Output>,
    pub(super) shape: Shape,
    pub(super) spool: Spool,
}

/// A cut that takes records.
struct Filling {
    cut: Cut,
    /// The indexes of the groups of each directory, the oldest first.
    directories: BTreeMap<String, Vec<usize>>,
    records: u64,
    first_time: Option<i64>,
    /// The group of the last record, unless that is a tombstone.
    last: Option<usize>,
    scheduled: Option<i64>,
}

pub(super) struct Cutter {
    options: Arc<Options>,
    source: TopicPartition,
    memory: Arc<Memory>,
    encoders: Encoders,
    place: Place,
    /// One row for each file of a group.
    rows: [Vec<u8>; 3],
    /// The cut that a former writer has announced. No rule but its end closes it.
    repeated: Option<Bounds>,
    filling: Option<Filling>,
    /// The oldest comes first.
    pub(super) closed: VecDeque<Cut>,
    /// All records below this offset are taken.
    position: Option<i64>,
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{WORD} {} {} {}", self.start, self.end, self.clock)
    }
}

impl Bounds {
    fn parse(text: &str) -> Option<Bounds> {
        let mut numbers = text.strip_prefix(WORD)?.split_whitespace().map(|word| word.parse().ok());
        Some(Bounds { start: numbers.next()??, end: numbers.next()??, clock: numbers.next()?? })
    }
}

impl Cutter {
    pub(super) fn new(options: Arc<Options>, source: TopicPartition, memory: Arc<Memory>) -> Done<Cutter> {
        Ok(Cutter {
            encoders: options.formats.encoders()?,
            options,
            source,
            memory,
            place: Place::default(),
            rows: Default::default(),
            repeated: None,
            filling: None,
            closed: VecDeque::new(),
            position: None,
        })
    }

    /// Takes all records out of a new batch, so that only their encoded rows stay in memory.
    pub(super) fn take(&mut self, batch: &mut Batch, now: i64) -> Done {
        let records = std::mem::take(&mut batch.records);
        let first = records.first().map(|(offset, _)| *offset);
        if self.position.is_none() {
            self.repeated = batch.announced().and_then(Bounds::parse);
        }
        if let Some((first, filling)) = first.zip(self.filling.as_ref())
            && first < filling.cut.bounds.end
        {
            return Err(Fault::Retry(format!(
                "the log was truncated to offset {first}, so the open files are written anew"
            )));
        }
        if self.is_due(now) || (records.is_empty() && self.is_overdue(now)) {
            self.close();
        }
        for (offset, record) in records {
            self.reach(offset);
            // A record below the announced cut shows that the offsets were set back.
            self.repeated.take_if(|bounds| offset < bounds.start);
            if record.value.is_null() && !self.is_tombstone_written(offset, batch)? {
                continue;
            }
            if let Err(why) = self.add(offset, &record, now) {
                batch.reject(offset, why)?;
            }
        }
        self.reach(batch.end);
        Ok(())
    }

    /// Returns the offset below which no record waits for an upload.
    pub(super) fn safe(&self) -> i64 {
        let oldest = self.closed.front().or(self.filling.as_ref().map(|filling| &filling.cut));
        oldest.map_or(self.position.unwrap_or(0), |cut| cut.bounds.start)
    }

    pub(super) fn spools(&mut self) -> Vec<&mut Spool> {
        let cuts = self.closed.iter_mut().chain(self.filling.as_mut().map(|filling| &mut filling.cut));
        cuts.flat_map(|cut| &mut cut.groups).flat_map(|group| &mut group.files).map(|file| &mut file.spool).collect()
    }

    fn is_tombstone_written(&self, offset: i64, batch: &Batch) -> Done<bool> {
        match self.options.tombstones {
            Tombstones::Write => Ok(true),
            Tombstones::Report if batch.may_reject => batch.reject(offset, "the record has no value").map(|()| false),
            Tombstones::Ignore | Tombstones::Report => Ok(false),
            Tombstones::Fail => Err(Fault::Stuck(format!(
                "offset {offset} has no value; set behavior.on.null.values to ignore or write"
            ))),
        }
    }

    /// Notes that all records below an offset are taken. That may complete the repeated cut.
    fn reach(&mut self, offset: i64) {
        self.position = Some(offset);
        if let Some(bounds) = self.repeated.take_if(|bounds| offset >= bounds.end) {
            self.closed.extend(self.filling.take().map(|filling| Cut { bounds, ..filling.cut }));
        }
    }

    fn close(&mut self) {
        if self.repeated.is_none() {
            self.closed.extend(self.filling.take().map(|filling| filling.cut));
        }
    }

    /// Returns whether the clock closes the files before any further record.
    fn is_due(&self, now: i64) -> bool {
        let Some(Filling { cut, scheduled, .. }) = &self.filling else { return false };
        let Options { names, rotation, .. } = &*self.options;
        let goes_by_clock = !names.is_timed() || names.is_clocked();
        scheduled.is_some_and(|scheduled| now >= scheduled)
            || rotation.interval_ms.is_some_and(|interval| goes_by_clock && now - cut.bounds.clock >= interval)
            || names.has_clock_moved(cut.bounds.clock, now)
    }

    /// Returns whether a silent partition has waited for long enough.
    fn is_overdue(&self, now: i64) -> bool {
        let open = self.filling.as_ref().zip(self.options.rotation.interval_ms);
        open.is_some_and(|(filling, interval)| now - filling.cut.bounds.clock >= interval - LEAD_MS.min(interval / 2))
    }

    fn add(&mut self, offset: i64, record: &Record, now: i64) -> Result<(), BadRecord> {
        let open = self.filling.as_ref().map(|filling| filling.cut.bounds);
        let clock = self.repeated.or(open).map_or(now, |bounds| bounds.clock);
        self.options.names.locate(record, self.source.partition, clock, &mut self.place)?;
        let groups = self.filling.as_ref().map_or(&[][..], |filling| &filling.cut.groups);
        let known = self.filling.as_ref().and_then(|filling| filling.directories.get(&self.place.directory));
        let known = known.map_or(&[][..], Vec::as_slice);
        let fitting = known.iter().copied().rfind(|at| self.fits(record, &groups[*at]));
        let is_superseded = |at: &usize| {
            self.options.compatibility.supersedes(record.value.schema.as_deref(), groups[*at].schema.as_deref())
        };
        let changes_schema = fitting.is_none() && (known.len() >= SCHEMAS_MAX || known.iter().any(is_superseded));
        let ends_cut = self.repeated.is_none() && (changes_schema || self.ends_cut(record, known));
        let at = match (&mut self.filling, fitting) {
            (Some(filling), Some(at)) if !ends_cut => {
                filling.cut.groups[at].append(record, &mut self.encoders, &mut self.rows)?;
                at
            }
            _ => {
                // A bad record must not end a cut, so its rows are made first.
                let group = self.begin_group(offset, record)?;
                if ends_cut {
                    self.close();
                }
                self.insert(group, offset, now)
            }
        };
        let filling = self.filling.as_mut().expect("the record has just been added to it");
        filling.cut.bounds.end = offset + 1;
        filling.records += 1;
        filling.last = (!record.value.is_null()).then_some(at);
        if filling.records >= self.options.rotation.records {
            self.close();
        }
        Ok(())
    }

    fn fits(&self, record: &Record, group: &Group) -> bool {
        let converts = || {
            let schemas = record.value.schema.as_deref().zip(group.schema.as_deref());
            schemas.is_some_and(|(own, file)| self.options.compatibility.converts(own, file))
        };
        let has_typed_keys = group.files.iter().any(|file| file.output.view == View::Key && file.shape.is_some());
        (record.value.is_null() || record.value.schema == group.schema || converts())
            && (!has_typed_keys || record.key.schema == group.key_schema)
    }

    /// Returns whether the time or the directory of a record closes the open files. `groups` are those of its directory.
    fn ends_cut(&self, record: &Record, groups: &[usize]) -> bool {
        let Some(filling) = &self.filling else { return false };
        let Options { names, rotation, .. } = &*self.options;
        let span = self.place.time.zip(filling.first_time).map(|(time, first)| time.saturating_sub(first));
        let has_moved = rotation.follows_directory
            && !record.value.is_null()
            && filling.last.is_some_and(|last| !groups.contains(&last));
        rotation.interval_ms.is_some_and(|interval| names.is_timed() && (has_moved || span >= Some(interval)))
            || (groups.is_empty() && filling.directories.len() >= rotation.files)
    }

    fn begin_group(&mut self, offset: i64, record: &Record) -> Result<Group, BadRecord> {
        let Options { names, formats, .. } = &*self.options;
        let file = |output: &Arc<Output>| {
            Ok(File {
                key: names.key(&self.place.directory, &self.source, offset, &output.extension)?,
                shape: formats.shape(output, record)?,
                output: output.clone(),
                spool: Spool::new(self.memory.clone()),
            })
        };
        let outputs = formats.outputs.iter().filter(|output| output.view != View::Value || !record.value.is_null());
        let files = outputs.map(file).collect::<Result<_, BadRecord>>()?;
        let mut group = Group { schema: record.value.schema.clone(), key_schema: record.key.schema.clone(), files };
        group.append(record, &mut self.encoders, &mut self.rows)?;
        Ok(group)
    }

    fn insert(&mut self, group: Group, offset: i64, now: i64) -> usize {
        let rotation = &self.options.rotation;
        let filling = self.filling.get_or_insert_with(|| Filling {
            cut: Cut { bounds: Bounds { start: offset, end: offset, clock: now }, groups: Vec::new() },
            directories: BTreeMap::new(),
            records: 0,
            first_time: self.place.time,
            last: None,
            scheduled: rotation.schedule_ms.and_then(|period| next_scheduled(now, period, &rotation.zone)),
        });
        filling.directories.entry(self.place.directory.clone()).or_default().push(filling.cut.groups.len());
        filling.cut.groups.push(group);
        filling.cut.groups.len() - 1
    }
}

impl Group {
    /// Appends a row to each file, or to none.
    fn append(&mut self, record: &Record, encoders: &mut Encoders, rows: &mut [Vec<u8>; 3]) -> Result<(), BadRecord> {
        let other = record
            .value
            .schema
            .as_ref()
            .zip(self.schema.as_ref())
            .filter(|(own, file)| own != file && !record.value.is_null());
        let converted = other.map(|(own, file)| Data::new(file.clone(), project(&record.value.value, own, file)));
        let value = converted.as_ref().unwrap_or(&record.value);
        for (file, row) in self.files.iter().zip(rows.iter_mut()) {
            row.clear();
            encoders.encode(&file.output, &file.shape, record, value, row)?;
        }
        self.files.iter_mut().zip(rows).for_each(|(file, row)| file.spool.push(row));
        Ok(())
    }
}
