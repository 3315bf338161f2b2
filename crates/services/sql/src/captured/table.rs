//! Applies changes to the rows of a table. Partitions may be read in any order.

use super::unknown::UnknownValue;
use crate::types::{Computed, bad};
use ottla_connector::Value;
use ottla_connector::changes::ChangeValue;
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::collections::BTreeMap;

const UNORDERED: &str = "a TRUNCATE and a change in another partition have the same timestamp, so their order is unknown. \
                         If a REFRESH does not help, empty the topic, take a new snapshot of the table, and REFRESH each view WITH (ACCEPT_LOSS=true)";

/// A change of the primary key is a delete and a put. Both have the same `link`, which is their position in the database's log.
pub(crate) enum TableChange {
    Put { key: Vec<Value>, fields: Vec<Value>, link: Option<Value> },
    Delete { key: Vec<Value>, link: Option<Value> },
    Truncate,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ChangePosition {
    /// The largest timestamp of the partition so far.
    pub(crate) stamp: i64,
    pub(crate) partition: i32,
    /// The position in PostgreSQL's log, if the table keeps it. `TRUNCATE` locks its table, so no change of that table overlaps it.
    pub(crate) lsn: Option<i64>,
}

/// What the reader of a table remembers beside its rows. A view stores it as JSON.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(crate) struct TableHistory {
    truncate: Option<ChangePosition>,
    /// The schema with which the first key begins, if keys are compared as bytes.
    pub(super) key_schema: Option<String>,
    /// For each used field, the timestamp of the first event with it. It is empty if the relation knows its newest event.
    pub(super) seen_ms: BTreeMap<usize, i64>,
    /// Each change sets it, and a view that has stored the history resets it.
    #[serde(skip)]
    pub(crate) has_changed: bool,
}

/// The rows of a table by their keys. A row is the fields of `after`.
pub(crate) trait CapturedRows {
    type Error;

    fn get(&mut self, key: &[Value]) -> Result<Option<(ChangePosition, Vec<Value>)>, Self::Error>;

    /// Sets or deletes a row. It need not keep a row that the query rules out.
    fn set(&mut self, key: Vec<Value>, position: ChangePosition, fields: Option<Vec<Value>>)
    -> Result<(), Self::Error>;

    fn has_any(&mut self, is_wanted: &dyn Fn(ChangePosition) -> bool) -> Result<bool, Self::Error>;

    fn delete_all(&mut self, is_wanted: &dyn Fn(ChangePosition) -> bool) -> Result<(), Self::Error>;

    /// Replaces or deletes a note, and returns the former one. The first half of a changed key leaves one for the second half.
    fn swap_note(&mut self, name: Vec<Value>, note: Option<Vec<Value>>) -> Result<Option<Vec<Value>>, Self::Error>;
}

impl ChangePosition {
    /// Compares a change that is read now with one that was read earlier. Returns `Equal` if their order is unknown.
    fn after(self, earlier: ChangePosition) -> Ordering {
        if self.partition == earlier.partition {
            return Ordering::Greater;
        }
        // A restored database may begin a new log, so its positions decide only within one millisecond.
        let in_log = self.lsn.zip(earlier.lsn).map_or(Ordering::Equal, |(own, earlier)| own.cmp(&earlier));
        self.stamp.cmp(&earlier.stamp).then(in_log)
    }
}

impl TableHistory {
    /// Returns why the change cannot be applied. The rows are unchanged then.
    pub(crate) fn apply<R: CapturedRows>(
        &mut self,
        change: TableChange,
        position: ChangePosition,
        rows: &mut R,
    ) -> Result<Computed<()>, R::Error> {
        match (self.truncate.map_or(Ordering::Greater, |truncate| position.after(truncate)), change) {
            (Ordering::Less, _) => {}
            // A delete has the same effect on either side of a `TRUNCATE`. Its tombstone has no position in the log.
            (Ordering::Equal | Ordering::Greater, TableChange::Delete { key, link }) => {
                link.map_or(Ok(()), |link| hand_over(&key, link, rows))?;
                rows.set(key, position, None)?;
            }
            (Ordering::Equal, _) => return Ok(Err(bad(UNORDERED))),
            (Ordering::Greater, TableChange::Truncate) => {
                if rows.has_any(&|row| position.after(row).is_eq())? {
                    return Ok(Err(bad(UNORDERED)));
                }
                rows.delete_all(&|row| position.after(row).is_gt())?;
                self.truncate = Some(position);
                self.has_changed = true;
            }
            (Ordering::Greater, TableChange::Put { key, mut fields, link }) => {
                if let Some(link) = link {
                    fields.iter_mut().filter(|it| is_unchanged(it)).for_each(|it| UnknownValue::await_link(it, &link));
                    take_over(&key, &mut fields, link, rows)?;
                } else if fields.iter().any(is_unchanged) {
                    fill(&mut fields, stored_fields(&key, rows)?);
                }
                rows.set(key, position, Some(fields))?;
            }
        }
        Ok(Ok(()))
    }
}

fn is_unchanged(value: &Value) -> bool {
    UnknownValue::of(value).is_some_and(|unknown| !unknown.is_older)
}

/// The state of an earlier release may have a placeholder in the former row.
fn fill(fields: &mut [Value], former: Vec<Value>) {
    for (field, former) in fields.iter_mut().zip(former) {
        if is_unchanged(field) && !(&former).is_placeholder() {
            *field = former;
        }
    }
}

/// The name of the note that has the old row of a changed key.
fn departure(link: Value) -> Vec<Value> {
    vec![link, Value::Boolean(false)]
}

/// The name of the note that has the new key, if its partition was read first.
fn arrival(link: Value) -> Vec<Value> {
    vec![link, Value::Boolean(true)]
}

/// Returns the changed key whose old row has the values that these fields lack. Each change of the key marks all of them anew.
fn awaited_link(fields: &[Value]) -> Option<Value> {
    fields.iter().find_map(|field| UnknownValue::of(field)?.link.cloned())
}

fn stored_fields<R: CapturedRows>(key: &[Value], rows: &mut R) -> Result<Vec<Value>, R::Error> {
    Ok(rows.get(key)?.map(|(_, fields)| fields).unwrap_or_default())
}

/// Passes the values of a row that leaves its key on to the new key.
fn hand_over<R: CapturedRows>(old_key: &[Value], link: Value, rows: &mut R) -> Result<(), R::Error> {
    let former = stored_fields(old_key, rows)?;
    // The row still awaits values from its key before this one. It asks for them again at its new key.
    if let Some(earlier) = awaited_link(&former) {
        rows.swap_note(arrival(earlier), None)?;
    }
    let Some(new_key) = rows.swap_note(arrival(link.clone()), None)? else {
        return rows.swap_note(departure(link), Some(former)).map(drop);
    };
    let awaiting = rows.get(&new_key)?.filter(|(_, fields)| awaited_link(fields).as_ref() == Some(&link));
    let Some((position, mut fields)) = awaiting else { return Ok(()) };
    rows.swap_note(departure(link.clone()), Some(former))?;
    take_over(&new_key, &mut fields, link, rows)?;
    rows.set(new_key, position, Some(fields))
}

/// Fills a row from the row that has left its key for this one, and from those before it. Leaves a note for the first that is unread.
fn take_over<R: CapturedRows>(key: &[Value], fields: &mut [Value], link: Value, rows: &mut R) -> Result<(), R::Error> {
    let mut next = Some(link);
    while let Some(link) = next {
        match rows.swap_note(departure(link.clone()), None)? {
            None => return rows.swap_note(arrival(link), Some(key.to_vec())).map(drop),
            // A source repeats its last events after a crash, and then the row has its new key already.
            Some(former) if former.is_empty() => fill(fields, stored_fields(key, rows)?),
            Some(former) => fill(fields, former),
        }
        next = awaited_link(fields).filter(|earlier| *earlier != link);
    }
    Ok(())
}
