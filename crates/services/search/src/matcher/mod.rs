//! Finds the hits among the records of one fetch.

use super::error::{InputError, SearchError};
use super::filter::{Filter, Pasted, TooCostly};
use super::plan::{HITS_BYTES_MAX, PendingHit, Searched, Window};
use super::query::Query;
use crate::display::{Decoder, Fingerprints, Format, Hit, Mask, RawRecord};
use crate::value::Audience;
use ottla_client::consume::RangeRecords;
use ottla_client::data::Part;
use ottla_client::{Batch, ConsumeError};
use ottla_schema::client::TopicSchemas;
use ottla_wire::batch::BatchError;
use std::cell::RefCell;
use std::collections::VecDeque;

#[cfg(test)]
mod tests;

/// The key, the filter, the formats and the mask of a search.
#[derive(Debug)]
pub struct Matcher {
    query: Query,
    key: Option<Vec<u8>>,
    /// The key, if a person may have copied it from a page.
    pasted_key: Option<Pasted>,
    filter: Filter,
    mask: Mask,
    fingerprints: Fingerprints,
}

/// One pass over some records.
pub(super) struct Pass<'p> {
    matcher: &'p Matcher,
    pub(super) decoder: Decoder<'p>,
    /// Returns true when the result is not wanted any more.
    is_dropped: &'p dyn Fn() -> bool,
    /// Why a record was not searched, for the first such record.
    pub(super) remark: Option<String>,
}

impl Matcher {
    /// Checks the key and the filter of a query.
    pub(super) fn new(query: &Query, mask: Mask) -> Result<Matcher, SearchError> {
        if query.key.is_some() && mask.touches(Part::Key) {
            return Err(InputError::MaskedKey { topic: query.topic.clone() }.into());
        }
        let pasted_key = query.key.as_deref().filter(|_| query.audience == Audience::People).map(Pasted::new);
        let filter = Filter::parse(&query.filter, query.audience)?;
        Ok(Matcher {
            query: query.clone(),
            key: query.key_bytes()?,
            pasted_key,
            filter,
            mask,
            fingerprints: Fingerprints::default(),
        })
    }

    pub(super) fn topic(&self) -> &str {
        &self.query.topic
    }

    /// Begins a pass.
    pub(super) fn pass<'p>(&'p self, schemas: Option<&'p TopicSchemas>, is_dropped: &'p dyn Fn() -> bool) -> Pass<'p> {
        let Query { topic, key_format, value_format, .. } = &self.query;
        let (key_format, value_format, missing) = (*key_format, *value_format, RefCell::default());
        let audience = self.query.audience;
        let local = [self.query.key_schema.as_ref(), self.query.value_schema.as_ref()];
        let Matcher { mask, fingerprints, .. } = self;
        let decoder =
            Decoder { topic, key_format, value_format, audience, mask, schemas, local, fingerprints, missing };
        Pass { matcher: self, decoder, is_dropped, remark: None }
    }
}

impl Pass<'_> {
    /// Returns all hits of a batch.
    pub(super) fn sift(&mut self, batch: &Batch) -> Vec<Hit> {
        let taken: Vec<_> = batch.records().map(RawRecord::from).filter(|record| self.takes(record)).collect();
        taken.iter().map(|record| self.decoder.hit(record)).collect()
    }

    /// Searches a window.
    pub(super) fn search(&mut self, window: &Window, fetched: RangeRecords, now_ms: i64) -> Searched {
        let bytes = fetched.bytes.saturating_sub(fetched.surplus_bytes);
        let mut searched = Searched { reached: fetched.reached, bytes, ..Searched::default() };
        for batch in fetched {
            match batch {
                Ok(batch) => self.search_batch(window, &batch, now_ms, &mut searched),
                Err(error) => searched.reached = self.pass_over(window, &error),
            }
            if searched.is_cut && !window.is_backwards {
                break;
            }
        }
        searched
    }

    /// Only those records are decoded for display that the plan can use.
    fn search_batch(&mut self, window: &Window, batch: &Batch, now_ms: i64, searched: &mut Searched) {
        let mut taken = VecDeque::new();
        for record in batch.records().take_while(|record| record.offset < window.offsets.end).map(RawRecord::from) {
            let merge_time = searched.note_time(window, record.offset, record.timestamp, now_ms);
            if self.takes(&record) {
                taken.push_back((record, merge_time));
            }
        }
        let (mut hits, mut weight) = (VecDeque::new(), 0);
        // The hits that come first in the order of the search are kept.
        let earlier = std::mem::take(&mut searched.hits);
        let new =
            |(record, merge_time): (RawRecord<'_>, i64)| PendingHit { hit: self.decoder.hit(&record), merge_time };
        let ordered: &mut dyn Iterator<Item = PendingHit> = match window.is_backwards {
            true => &mut taken.into_iter().rev().map(new).chain(earlier.into_iter().rev()),
            false => &mut earlier.into_iter().chain(taken.into_iter().map(new)),
        };
        for pending in ordered {
            weight += pending.hit.weight();
            if window.is_backwards {
                hits.push_front(pending)
            } else {
                hits.push_back(pending)
            }
            if hits.len() >= window.hits_max || weight >= HITS_BYTES_MAX {
                searched.is_cut = true;
                break;
            }
        }
        searched.hits = hits;
    }

    /// Returns whether the record has a wanted time and the key, and passes the filter.
    pub(super) fn takes(&mut self, record: &RawRecord<'_>) -> bool {
        if (self.is_dropped)() || !self.matcher.query.covers(record.timestamp) || !self.has_key(record) {
            return false;
        }
        let is_taken = self.matcher.filter.takes(&self.decoder, record).unwrap_or_else(|TooCostly| {
            let RawRecord { offset, partition, .. } = record;
            self.remark.get_or_insert_with(|| {
                format!(
                    "The filter takes too many steps for offset {offset} of partition {partition}, which is left out."
                )
            });
            false
        });
        if !is_taken && self.remark.is_none() {
            let remark = |why| format!("The filter may miss records whose schema cannot be used: {why}.");
            self.remark = self.decoder.schema_fault(record).map(remark);
        }
        is_taken
    }

    /// A key also counts if it is shown as the typed text, as a string in Avro or a number is.
    fn has_key(&self, record: &RawRecord<'_>) -> bool {
        let Matcher { query, key, pasted_key, .. } = self.matcher;
        query.key.is_none()
            || key.is_some() && record.key == key.as_deref()
            || pasted_key.as_ref().is_some_and(|pasted| pasted.is_key(&self.decoder, record))
            || pasted_key.is_none()
                && self.decoder.key_format == Format::Detect
                && !self.decoder.is_literal(record, Part::Key)
                && self.decoder.decode(record, Part::Key).text().as_deref() == query.key.as_deref()
    }

    /// Notes records that cannot be read, and returns the offset behind them.
    fn pass_over(&mut self, window: &Window, error: &ConsumeError) -> i64 {
        let (Window { partition, offsets, .. }, last) = (window, window.offsets.end - 1);
        let (remark, behind) = match error {
            ConsumeError::Corrupt { offset, .. } if *offset > last => return offsets.end,
            ConsumeError::Corrupt { offset, error: BatchError::RecordTooLarge { size, .. }, .. } => (
                format!("Offset {offset} of partition {partition} is left out, because it has {} MiB.", size >> 20),
                offset + 1,
            ),
            ConsumeError::Corrupt { offset, error, .. } => {
                (format!("Offsets {offset} to {last} of partition {partition} are left out: {error}."), offsets.end)
            }
            other => (other.to_string(), offsets.end),
        };
        self.remark.get_or_insert(remark);
        behind
    }
}
