//! Turns the changes of a view's rows into the records of its topic.

use super::operators::{Downstream, Publication, StepEnd, ViewOperator};
use super::planted::ViewBug;
use super::published::{KEY_BYTES_MAX, forget_oversized, publish_copied, publish_derived, published_key};
use super::state::{DeferredMap, StateCursor, StateMap, ViewState, WeightedRow, damaged, digest};
use crate::bare::ResultColumn;
use crate::catalog::Relation;
use crate::formats::{CodecError, SchemaStore};
use crate::topology::{RecordWriter, SqlRow, WrittenRecord, read_values, write_values};
use crate::types::{Computed, SqlType, bad, cast};
use data_encoding::HEXLOWER;
use ottla_connector::{Done, Fault, Value};

/// A longer value fits into no record of the changelog.
const VALUE_BYTES_MAX: usize = 16 << 20;

/// The key of the row of a view that never has more than one.
const ONLY_ROW: &str = "0";

/// What the state has of the result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ResultLayout {
    /// The state has the last record of each key that the topic has.
    Copied,
    /// Like `Copied`, but no row ever leaves. So a row need not wait in the state for the end of a backlog.
    Growing { omits_first_count: bool },
    /// The rows follow from the entries of an operator, and a copy would double the state. It has only the records that it has yet to replace.
    Derived,
}

pub(super) struct ResultRows {
    writer: RecordWriter,
    /// The columns whose type in the query differs from that in the topic, each with both types.
    casts: Vec<(usize, [SqlType; 2])>,
    width: usize,
    key: ResultKey,
    layout: ResultLayout,
    /// For each key, the values that have come (true) or left (false) since the topic got it. A new value may come before the
    /// old one leaves, but at the end of a step at most one remains.
    unpublished: DeferredMap,
    /// It is set while all rows of a derived result come.
    replacing: Option<ReplacedRows>,
    /// The last record, whose memory the next one takes.
    spare: WrittenRecord,
}

/// What the topic has before a derived result replaces it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReplacedRows {
    None,
    Published,
}

enum ResultKey {
    Columns(Vec<usize>),
    OnlyRow,
    /// The digest of the row, and the number of the copy.
    Digest,
}

impl ResultLayout {
    fn only_grows(self) -> bool {
        matches!(self, ResultLayout::Growing { .. })
    }
}

fn changes_in(bytes: &[u8]) -> Done<Vec<Value>> {
    read_values(bytes).ok_or_else(damaged)
}

/// Returns whether a key had a value before its changes, and the value that it has after them.
fn outcome(changes: &[u8]) -> Done<(bool, Option<Vec<u8>>)> {
    let mut changes = changes_in(changes)?.into_iter();
    let mut had_value = false;
    let mut remaining = None;
    while let (Some(has_come), Some(Value::Bytes(value))) = (changes.next(), changes.next()) {
        if has_come == Value::Boolean(false) {
            had_value = true;
        } else if remaining.replace(value).is_some() {
            return Err(damaged());
        }
    }
    Ok((had_value, remaining))
}

fn copy_key(digest: [u8; 16], copy: i64) -> Vec<Value> {
    let mut key = String::with_capacity(3 * digest.len());
    HEXLOWER.encode_append(&digest, &mut key);
    key.push('-');
    key += itoa::Buffer::new().format(if ViewBug::MergedDuplicates.is_planted() { 0 } else { copy });
    vec![Value::String(key)]
}

fn as_fault(error: CodecError) -> Fault {
    match error {
        CodecError::Bad(why) => Fault::stuck(why),
        outage @ CodecError::Unavailable(_) => Fault::Retry(outage.to_string()),
    }
}

fn has_published_rows(state: &mut ViewState) -> Done<bool> {
    let first = StateCursor::within(StateMap::PUBLISHED.prefix()).next(state)?;
    state.forget_order(StateMap::PUBLISHED);
    Ok(first.is_some())
}

impl ResultRows {
    pub(super) fn new(
        target: &Relation,
        columns: &[ResultColumn],
        is_single: bool,
        layout: ResultLayout,
        schemas: &dyn SchemaStore,
    ) -> Done<ResultRows> {
        let position = |(name, _): &(String, SqlType)| target.value.columns.iter().position(|(own, _)| own == name);
        let key = match target.key.columns.iter().map(position).collect() {
            Some(positions) => ResultKey::Columns(positions),
            None if is_single => ResultKey::OnlyRow,
            None => ResultKey::Digest,
        };
        let types = columns.iter().zip(&target.value.columns).map(|(own, (_, of))| [own.of.clone(), of.clone()]);
        Ok(ResultRows {
            writer: RecordWriter::new(target, schemas).map_err(as_fault)?,
            casts: types.enumerate().filter(|(_, [from, to])| from != to).collect(),
            width: columns.len(),
            key,
            layout,
            unpublished: DeferredMap::new(StateMap::UNPUBLISHED),
            replacing: None,
            spare: WrittenRecord::default(),
        })
    }

    /// Returns a row with the types of the topic.
    fn stored_row(&self, mut values: Vec<Value>) -> Computed<SqlRow> {
        values.truncate(self.width);
        for (at, [from, to]) in &self.casts {
            values[*at] = cast(&values[*at], from, to)?;
        }
        Ok(SqlRow::Values(values))
    }

    /// Returns whether each row goes to the topic as it comes.
    fn is_growing(&self, state: &mut ViewState) -> Done<bool> {
        Ok(self.layout.only_grows() && state.get(StateMap::GROWING.prefix())?.is_some())
    }

    /// Encodes a row for the topic. A row that does not fit the format is a failed row, not an error of the view.
    fn note(&mut self, key: Vec<Value>, row: &SqlRow, weight: i64, out: &mut Downstream<'_>) -> Done {
        let record = match self.writer.write_in(&SqlRow::Values(key), row, std::mem::take(&mut self.spare)) {
            Ok(record) => record,
            Err(CodecError::Bad(why)) => return out.fail(&why, weight),
            Err(outage) => return Err(as_fault(outage)),
        };
        let [key, value] = [&record.key.bytes, &record.value].map(|bytes| bytes.as_deref().unwrap_or_default());
        if key.len() > KEY_BYTES_MAX {
            return out.fail(&bad(format!("its key has more than {KEY_BYTES_MAX} bytes")), weight);
        } else if value.len() > VALUE_BYTES_MAX {
            return out.fail(&bad(format!("it has more than {VALUE_BYTES_MAX} bytes")), weight);
        } else if self.replacing == Some(ReplacedRows::None) {
            publish_derived(key, false, Some(value), out.state)?;
        } else if self.replacing.is_some() && out.state.get(&published_key(key))? == Some(value) {
            out.state.set(&published_key(key), None)?;
        } else if self.is_growing(out.state)? {
            publish_copied(key, Some(value), out.state)?;
        } else {
            self.add_change(key, value, weight, out.state)?;
        }
        self.spare = record;
        Ok(())
    }

    fn add_change(&mut self, key: &[u8], value: &[u8], weight: i64, state: &mut ViewState) -> Done {
        let known = self.unpublished.get(key, state)?.unwrap_or_default();
        let mut changes = if known.is_empty() { Vec::new() } else { changes_in(&known)? };
        let opposite = [Value::Boolean(weight < 0), Value::Bytes(value.to_vec())];
        match changes.as_chunks().0.iter().position(|change| *change == opposite) {
            Some(at) => drop(changes.drain(2 * at..2 * at + 2)),
            None => changes.extend([Value::Boolean(weight > 0)].into_iter().chain(opposite.into_iter().skip(1))),
        }
        let mut bytes = Vec::with_capacity(known.len() + value.len() + size_of::<u64>());
        write_values(&changes, &mut bytes);
        self.unpublished.insert(key.to_vec(), (!changes.is_empty()).then_some(bytes));
        Ok(())
    }

    /// Publishes the first copy of a row of a growing result, and returns false for each other change. The state then
    /// has the count of the earlier copies.
    ///
    /// Nearly all rows have one copy. Its published record stands for its count, which halves the records of the changelog.
    fn note_first_copy(&mut self, digest: [u8; 16], row: &SqlRow, weight: i64, out: &mut Downstream<'_>) -> Done<bool> {
        let Ok(record) =
            self.writer.write_in(&SqlRow::Values(copy_key(digest, 0)), row, std::mem::take(&mut self.spare))
        else {
            return Ok(false);
        };
        let [key, value] = [&record.key.bytes, &record.value].map(|bytes| bytes.as_deref().unwrap_or_default());
        let counted = || StateMap::DUPLICATES.key(&[&digest]);
        let is_published = out.state.get(&published_key(key))?.is_some();
        if is_published && out.state.count(&counted())? == 0 {
            out.state.add_count(&counted(), 1)?;
        }
        // An earlier copy that has failed has a count, and no record.
        let is_first = !is_published && weight == 1 && out.state.get(StateMap::FAILURES.prefix())?.is_none();
        let bytes = key.len() + value.len();
        let is_taken =
            is_first && value.len() <= VALUE_BYTES_MAX && bytes <= out.state.store.record_bytes_max(bytes)?;
        if is_taken {
            publish_copied(key, Some(value), out.state)?;
        }
        self.spare = record;
        Ok(is_taken)
    }

    /// The last copies leave first, so the others keep their keys.
    fn note_copies(&mut self, digest: [u8; 16], row: &SqlRow, weight: i64, out: &mut Downstream<'_>) -> Done {
        let omits_first_count = self.layout == ResultLayout::Growing { omits_first_count: true };
        if omits_first_count && self.is_growing(out.state)? && self.note_first_copy(digest, row, weight, out)? {
            return Ok(());
        }
        let before = out.state.add_count(&StateMap::DUPLICATES.key(&[&digest]), weight)?;
        for copy in before.min(before + weight)..before.max(before + weight) {
            self.note(copy_key(digest, copy), row, weight.signum(), out)?;
            if self.unpublished.bytes() > out.state.held_bytes_max() {
                self.unpublished.store(out.state)?;
            }
        }
        Ok(())
    }

    /// Deletes the keys that only an earlier computation had. They come first, because a new key may mean the same as an old one.
    fn delete_earlier_rows(&self, state: &mut ViewState) -> Done {
        let prefix = StateMap::PUBLISHED.prefix();
        let mut rows = StateCursor::within(prefix);
        while let Some((key, _)) = rows.next(state)? {
            if self.unpublished.get(&key[prefix.len()..], state)?.is_none() {
                publish_copied(&key[prefix.len()..], None, state)?;
            }
        }
        state.forget_order(StateMap::PUBLISHED);
        Ok(())
    }

    fn publish_changes(&mut self, publication: Publication, state: &mut ViewState) -> Done {
        let layout = self.layout;
        self.unpublished.drain(state, |key, changes, state| {
            let Some(changes) = changes else { return Ok(()) };
            let (had_value, value) = outcome(changes)?;
            match (layout, publication) {
                (ResultLayout::Copied | ResultLayout::Growing { .. }, _) => {
                    publish_copied(key, value.as_deref(), state)
                }
                (ResultLayout::Derived, Publication::Replacement) => {
                    publish_copied(key, value.as_deref(), state)?;
                    state.set(&published_key(key), None)
                }
                (ResultLayout::Derived, _) => publish_derived(key, had_value, value.as_deref(), state),
            }
        })
    }
}

impl ViewOperator for ResultRows {
    fn begin(&mut self, out: &mut Downstream<'_>) -> Done {
        let may_grow = self.layout.only_grows() && !has_published_rows(out.state)?;
        if may_grow {
            out.state.set(StateMap::GROWING.prefix(), Some(&[]))?;
        }
        Ok(())
    }

    fn take(&mut self, _: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let weight = change.weight;
        if weight < 0 && self.layout.only_grows() {
            return Err(damaged());
        }
        let digest = matches!(self.key, ResultKey::Digest).then(|| digest(&change.identity()));
        let row = match self.stored_row(change.values) {
            Ok(row) => row,
            Err(why) => return out.fail(&why, weight),
        };
        let key = match (&self.key, digest) {
            (_, Some(digest)) => return self.note_copies(digest, &row, weight, out),
            (ResultKey::Columns(positions), None) => positions.iter().map(|at| row.values()[*at].clone()).collect(),
            (ResultKey::OnlyRow | ResultKey::Digest, None) => vec![Value::String(ONLY_ROW.to_owned())],
        };
        self.note(key, &row, weight, out)
    }

    fn flush(&mut self, end: StepEnd, out: &mut Downstream<'_>) -> Done {
        match end.publication {
            Publication::Nothing => return self.unpublished.store(out.state),
            Publication::Replacement if !self.is_growing(out.state)? => self.delete_earlier_rows(out.state)?,
            Publication::Replacement | Publication::Changes => {}
        }
        self.replacing = None;
        if self.layout.only_grows() {
            out.state.set(StateMap::GROWING.prefix(), Some(&[]))?;
        }
        self.publish_changes(end.publication, out.state)
    }

    fn withdraw_result(&mut self, out: &mut Downstream<'_>) -> Done {
        self.unpublished.drain(out.state, |_, _, _| Ok(()))?;
        let prefix = StateMap::OVERSIZED.prefix();
        let mut oversized = StateCursor::within(prefix);
        while let Some((key, _)) = oversized.next(out.state)? {
            forget_oversized(&key[prefix.len()..], out.state)?;
        }
        self.replacing =
            Some(if has_published_rows(out.state)? { ReplacedRows::Published } else { ReplacedRows::None });
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.unpublished.bytes()
    }
}
