//! Turns the changes of a view's rows into the records of its topic. The state has the last record of each key that the topic has.

use super::operators::{Downstream, Publication, StepEnd, ViewOperator, count_failure};
use super::planted::ViewBug;
use super::state::{DeferredMap, StateCursor, StateMap, ViewState, WeightedRow, damaged, digest};
use crate::bare::ResultColumn;
use crate::catalog::Relation;
use crate::formats::{CodecError, SchemaStore};
use crate::topology::{RecordWriter, SqlRow, read_values, write_values};
use crate::types::{Computed, SqlType, bad, cast};
use data_encoding::HEXLOWER;
use ottla_connector::{Done, Fault, Value};

/// The longest key that fits into a key of the state.
const KEY_BYTES_MAX: usize = 60_000;

/// A longer value fits into no record of the changelog.
const VALUE_BYTES_MAX: usize = 16 << 20;

/// The key of the row of a view that never has more than one.
const ONLY_ROW: &str = "0";

pub(super) struct ResultRows {
    writer: RecordWriter,
    /// For each column, its type in the query and in the topic.
    types: Vec<[SqlType; 2]>,
    key: ResultKey,
    /// For each key, the values that have come (true) or left (false) since the topic got it. A new value may come before the
    /// old one leaves, but at the end of a step at most one remains.
    unpublished: DeferredMap,
}

enum ResultKey {
    Columns(Vec<usize>),
    OnlyRow,
    /// The digest of the row, and the number of the copy.
    Digest,
}

fn published_key(key: &[u8]) -> Vec<u8> {
    [StateMap::PUBLISHED.prefix(), key].concat()
}

fn changes_in(bytes: &[u8]) -> Done<Vec<Value>> {
    read_values(bytes).ok_or_else(damaged)
}

/// Returns the value that a key has after its changes.
fn remaining(changes: &[u8]) -> Done<Option<Vec<u8>>> {
    let mut changes = changes_in(changes)?.into_iter();
    let mut remaining = None;
    while let (Some(has_come), Some(Value::Bytes(value))) = (changes.next(), changes.next()) {
        if has_come == Value::Boolean(true) && remaining.replace(value).is_some() {
            return Err(damaged());
        }
    }
    Ok(remaining)
}

fn as_fault(error: CodecError) -> Fault {
    match error {
        CodecError::Bad(why) => Fault::stuck(why),
        outage @ CodecError::Unavailable(_) => Fault::Retry(outage.to_string()),
    }
}

impl ResultRows {
    pub(super) fn new(
        target: &Relation,
        columns: &[ResultColumn],
        is_single: bool,
        schemas: &dyn SchemaStore,
    ) -> Done<ResultRows> {
        let position = |(name, _): &(String, SqlType)| target.value.columns.iter().position(|(own, _)| own == name);
        let key = match target.key.columns.iter().map(position).collect() {
            Some(positions) => ResultKey::Columns(positions),
            None if is_single => ResultKey::OnlyRow,
            None => ResultKey::Digest,
        };
        Ok(ResultRows {
            writer: RecordWriter::new(target, schemas).map_err(as_fault)?,
            types: columns
                .iter()
                .zip(&target.value.columns)
                .map(|(own, (_, of))| [own.of.clone(), of.clone()])
                .collect(),
            key,
            unpublished: DeferredMap::new(StateMap::UNPUBLISHED),
        })
    }

    /// Returns the bytes of a key and of a value.
    fn encoded(&self, key: Vec<Value>, row: &SqlRow) -> Done<Computed<[Vec<u8>; 2]>> {
        let bytes = match self.writer.write(&SqlRow::Values(key), row) {
            Ok(record) => [record.key.bytes, record.value],
            Err(CodecError::Bad(why)) => return Ok(Err(why)),
            Err(outage) => return Err(as_fault(outage)),
        };
        Ok(match bytes.map(Option::unwrap_or_default) {
            [key, _] if key.len() > KEY_BYTES_MAX => Err(bad(format!("its key has more than {KEY_BYTES_MAX} bytes"))),
            [_, value] if value.len() > VALUE_BYTES_MAX => {
                Err(bad(format!("it has more than {VALUE_BYTES_MAX} bytes")))
            }
            parts => Ok(parts),
        })
    }

    fn note(&mut self, key: Vec<Value>, row: &SqlRow, weight: i64, out: &mut Downstream<'_>) -> Done {
        match self.encoded(key, row)? {
            Ok(record) => self.add_change(record, weight, out.state),
            Err(why) => out.fail(&why, weight),
        }
    }

    fn add_change(&mut self, [key, value]: [Vec<u8>; 2], weight: i64, state: &mut ViewState) -> Done {
        let mut changes = self.unpublished.get(&key, state)?.map_or(Ok(Vec::new()), |bytes| changes_in(&bytes))?;
        let opposite = [Value::Boolean(weight < 0), Value::Bytes(value)];
        match changes.as_chunks().0.iter().position(|change| *change == opposite) {
            Some(at) => drop(changes.drain(2 * at..2 * at + 2)),
            None => changes.extend([Value::Boolean(weight > 0)].into_iter().chain(opposite.into_iter().skip(1))),
        }
        let mut bytes = Vec::new();
        write_values(&changes, &mut bytes);
        self.unpublished.insert(key, (!changes.is_empty()).then_some(bytes));
        Ok(())
    }

    /// The last copies leave first, so the others keep their keys.
    fn note_copies(&mut self, change: &WeightedRow, row: &SqlRow, out: &mut Downstream<'_>) -> Done {
        let digest = digest(&change.identity());
        let before = out.state.add_count(&StateMap::DUPLICATES.key(&[&digest]), change.weight)?;
        for copy in before.min(before + change.weight)..before.max(before + change.weight) {
            let copy = if ViewBug::MergedDuplicates.is_planted() { 0 } else { copy };
            let key = Value::String(format!("{}-{copy}", HEXLOWER.encode(&digest)));
            self.note(vec![key], row, change.weight.signum(), out)?;
            if self.unpublished.bytes() > out.state.bytes_max {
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
                publish(&key[prefix.len()..], None, state)?;
            }
        }
        Ok(())
    }
}

/// Returns None in place of a value that is too large for the topic, and counts its row as failed.
///
/// The limit can change before the row is retracted. So the state names the keys that were counted.
fn admitted(key: &[u8], value: Option<Vec<u8>>, state: &mut ViewState) -> Done<Option<Vec<u8>>> {
    let state_key = || [StateMap::OVERSIZED.prefix(), key].concat();
    if state.get(StateMap::FAILURES.prefix())?.is_some()
        && let Some(why) = state.get(&state_key())?.map(|reason| bad(String::from_utf8_lossy(reason)))
    {
        count_failure(&why, -1, state)?;
        state.set(&state_key(), None)?;
    }
    let bytes = value.as_ref().map_or(0, |value| key.len() + value.len());
    let bytes_max = state.store.record_bytes_max(bytes)?;
    if bytes <= bytes_max {
        return Ok(value);
    }
    let why = bad(format!(
        "it has more than the {bytes_max} bytes of a record; select less, or raise max.message.bytes of the view's topic and REFRESH the view"
    ));
    count_failure(&why, 1, state)?;
    state.set(&state_key(), Some(why.0.into_bytes())).map(|()| None)
}

fn publish(key: &[u8], value: Option<Vec<u8>>, state: &mut ViewState) -> Done {
    let value = admitted(key, value, state)?;
    let state_key = published_key(key);
    if state.get(&state_key)? == value.as_deref() {
        return Ok(());
    }
    state.store.publish(key, value.as_deref())?;
    state.set(&state_key, value)
}

impl ViewOperator for ResultRows {
    fn take(&mut self, _: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let values = change.values.iter().zip(&self.types).map(|(value, [from, to])| cast(value, from, to));
        let row = match values.collect() {
            Ok(values) => SqlRow::Values(values),
            Err(why) => return out.fail(&why, change.weight),
        };
        let key = match &self.key {
            ResultKey::Columns(positions) => positions.iter().map(|at| row.values()[*at].clone()).collect(),
            ResultKey::OnlyRow => vec![Value::String(ONLY_ROW.to_owned())],
            ResultKey::Digest => return self.note_copies(&change, &row, out),
        };
        self.note(key, &row, change.weight, out)
    }

    fn flush(&mut self, end: StepEnd, out: &mut Downstream<'_>) -> Done {
        match end.publication {
            Publication::Nothing => return self.unpublished.store(out.state),
            Publication::Replacement => self.delete_earlier_rows(out.state)?,
            Publication::Changes => {}
        }
        self.unpublished
            .drain(out.state, |key, changes, state| changes.map_or(Ok(()), |it| publish(key, remaining(&it)?, state)))
    }

    fn held_bytes(&self) -> usize {
        self.unpublished.bytes()
    }
}

/// Compares the records of the result topic with the state, and writes what the topic lacks.
pub(crate) struct ResultRepair<'a> {
    state: &'a mut ViewState,
    found: DeferredMap,
}

impl<'a> ResultRepair<'a> {
    pub(super) fn new(state: &'a mut ViewState) -> ResultRepair<'a> {
        ResultRepair { state, found: DeferredMap::new(StateMap::FOUND_IN_TOPIC) }
    }

    /// Takes the next record of the topic.
    pub(crate) fn add(&mut self, key: &[u8], value: Option<&[u8]>) -> Done {
        if key.len() <= KEY_BYTES_MAX {
            self.found.insert(key.to_vec(), value.map(<[u8]>::to_vec));
        }
        if self.found.bytes() > self.state.bytes_max { self.found.store(self.state) } else { Ok(()) }
    }

    /// Takes the topic for what was published, because the state has been lost. Readers keep those rows until they are replaced.
    pub(crate) fn adopt(mut self) -> Done {
        let mut rows = StateCursor::within(StateMap::PUBLISHED.prefix());
        while let Some((key, _)) = rows.next(self.state)? {
            self.state.set(&key, None)?;
        }
        self.found.drain(self.state, |key, value, state| state.set(&published_key(key), value))
    }

    /// Returns the number of records that it has written.
    pub(crate) fn mend(mut self) -> Done<u64> {
        let mut written = 0;
        let prefix = StateMap::PUBLISHED.prefix();
        let mut rows = StateCursor::within(prefix);
        while let Some((key, value)) = rows.next(self.state)? {
            if self.found.get(&key[prefix.len()..], self.state)?.as_ref() != Some(&value) {
                self.state.store.publish(&key[prefix.len()..], Some(&value))?;
                written += 1;
            }
        }
        self.found.drain(self.state, |key, value, state| {
            let is_surplus = value.is_some() && state.get(&published_key(key))?.is_none();
            written += u64::from(is_surplus);
            if is_surplus { state.store.publish(key, None) } else { Ok(()) }
        })?;
        Ok(written)
    }
}
