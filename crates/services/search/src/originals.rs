//! Reads records by their offsets as they are stored, in order to send or download them.

use super::cursor::Cursor;
use super::error::{InputError, SearchError};
use super::query::Query;
use super::run::Searches;
use crate::ahead::ReadAhead;
use crate::display::{Decoder, RawRecord, correct};
use ottla_client::consume::{RangeRecords, ReadRange};
use ottla_client::data::Part;
use ottla_client::{Client, TopicPartition};
use std::sync::Arc;

/// The most records that are read at once, and the most memory that they hold.
pub const ORIGINALS_MAX: usize = 10_000;
const BYTES_MAX: usize = 32 << 20;
const FETCH_BYTES: i32 = 1 << 20;
/// The first fetch of a partition, if it goes with that of another one.
const AHEAD_BYTES: i32 = 64 << 10;

/// A record with its stored bytes. Nothing in it is masked, so it must not be shown.
#[derive(Debug)]
pub struct Original {
    /// The index of its partition.
    pub partition: i32,
    /// Its offset.
    pub offset: i64,
    time: i64,
    /// The bytes of its key.
    pub key: Option<Vec<u8>>,
    /// The bytes of its value, with the correction if there is one.
    pub value: Option<Vec<u8>>,
    /// The names and values of its headers.
    pub headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

/// A field, and the value that a person has typed for it.
#[derive(Clone)]
pub struct Correction {
    /// The path of the field.
    pub field: String,
    /// Its new value, as it was typed.
    pub typed: String,
}

impl Searches {
    /// Returns each record of `wanted` once, oldest first. It fails if one of them is missing.
    pub async fn originals(
        &self,
        client: &Client,
        query: &Query,
        wanted: &Cursor,
        correction: Option<Correction>,
    ) -> Result<Vec<Original>, SearchError> {
        let (offsets, matcher) = (Arc::new(offsets(wanted)?), self.matcher(query)?);
        let (mut originals, mut bytes_left): (Vec<Original>, _) = (Vec::new(), BYTES_MAX);
        let mut ahead = ReadAhead::new(client);
        let place = |partition| TopicPartition::new(&query.topic, partition);
        let from =
            |offset, bytes_max| ReadRange { offsets: offset..i64::MAX, bytes_max, is_committed: query.is_committed };
        while let Some(&(partition, offset)) = offsets.get(originals.len()) {
            let partitions = || offsets[originals.len()..].chunk_by(|one, next| one.0 == next.0);
            let upcoming = || partitions().map(|own| (place(own[0].0), from(own[0].1, AHEAD_BYTES))).collect();
            let fetched = ahead.fetch(&place(partition), &from(offset, FETCH_BYTES), upcoming).await?;
            let (offsets, done, correction) = (offsets.clone(), originals.len(), correction.clone());
            let work = move |decoder: &Decoder<'_>| {
                copies(decoder, fetched.clone(), &offsets[done..], correction.as_ref(), bytes_left)
            };
            let copies = self.decode(&matcher, work).await.unwrap_or(Ok(Vec::new()))?;
            if copies.is_empty() {
                return Err(InputError::MissingRecord { partition, offset }.into());
            }
            bytes_left -= copies.iter().map(Original::weight).sum::<usize>();
            originals.extend(copies);
        }
        Ok(merged(originals))
    }
}

/// Merges partitions by time. Each keeps the order of its log.
fn merged(mut originals: Vec<Original>) -> Vec<Original> {
    for partition in originals.chunk_by_mut(|one, next| one.partition == next.partition) {
        let mut latest = i64::MIN;
        for original in partition {
            latest = latest.max(original.time);
            original.time = latest;
        }
    }
    originals.sort_by_key(|original| original.time);
    originals
}

fn offsets(wanted: &Cursor) -> Result<Vec<(i32, i64)>, InputError> {
    if wanted.is_empty() || wanted.count() > ORIGINALS_MAX as i64 {
        return Err(InputError::RecordCount { max: ORIGINALS_MAX });
    }
    let each = |(partition, range): (i32, std::ops::Range<i64>)| range.map(move |offset| (partition, offset));
    let mut offsets: Vec<_> = wanted.0.iter().cloned().flat_map(each).collect();
    offsets.sort_unstable();
    offsets.dedup();
    Ok(offsets)
}

/// Returns the records for as many of the first offsets as the fetch has without a gap.
fn copies(
    decoder: &Decoder<'_>,
    fetched: RangeRecords,
    offsets: &[(i32, i64)],
    correction: Option<&Correction>,
    mut bytes_left: usize,
) -> Result<Vec<Original>, InputError> {
    let mut copies = Vec::new();
    for batch in fetched.map_while(Result::ok) {
        for record in batch.records().map(RawRecord::from) {
            match offsets.get(copies.len()).filter(|(partition, _)| *partition == record.partition) {
                Some((_, offset)) if *offset > record.offset => {}
                Some((_, offset)) if *offset == record.offset => {
                    let copy = Original::of(decoder, &record, correction)?;
                    let too_large = InputError::LargeRecords { bytes_max: BYTES_MAX };
                    bytes_left = bytes_left.checked_sub(copy.weight()).ok_or(too_large)?;
                    copies.push(copy);
                }
                Some(_) | None => return Ok(copies),
            }
        }
    }
    Ok(copies)
}

impl Original {
    fn of(
        decoder: &Decoder<'_>,
        record: &RawRecord<'_>,
        correction: Option<&Correction>,
    ) -> Result<Original, InputError> {
        let RawRecord { partition, offset, timestamp: time, key, value, .. } = *record;
        let headers = record.headers().map(|header| (header.key.to_vec(), header.value.map(Vec::from))).collect();
        let mut copy =
            Original { partition, offset, time, key: key.map(Vec::from), value: value.map(Vec::from), headers };
        match correction.map(|Correction { field, typed }| correct(decoder, record, field, typed)).transpose()? {
            Some((Part::Key, key)) => copy.key = Some(key),
            Some((Part::Value, value)) => copy.value = Some(value),
            None => {}
        }
        Ok(copy)
    }

    fn weight(&self) -> usize {
        let size = |bytes: &Option<Vec<u8>>| size_of_val(bytes) + bytes.as_ref().map_or(0, Vec::len);
        let headers = self.headers.iter().map(|(name, value)| name.len() + size(value));
        size(&self.key) + size(&self.value) + headers.sum::<usize>()
    }
}
