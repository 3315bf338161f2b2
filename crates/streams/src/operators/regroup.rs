//! Tables grouped anew: a changed row leaves its old group before it enters its new one.

use super::format::{encoded, send};
use super::sink::topic_of;
use super::updates::Updates;
use super::{made, next};
use crate::chain::{Act, At, Change, Changes, Cx, Data, Failure, Fault, Node, Outputs, RawRecord};
use crate::plan::{Building, Entry, Made, Maker, StepId};
use crate::stores::{Table, as_row};
use ottla_client::data::DataFault;
use ottla_client::{DataError, Place};
use ottla_wire::cursor::Cursor;
use ottla_wire::encoder::Encoder;
use std::rc::Rc;
use std::sync::Arc;

/// Returns the group and the value of a row.
pub(crate) type Selector<K, V, G, R> = Arc<dyn Fn(&K, &V) -> Result<(G, R), Failure> + Send + Sync>;

/// The last byte of a change in a repartition topic says which values are before it.
const OLD: u8 = 0;
const NEW: u8 = 1;
const BOTH: u8 = 2;
/// Applications that mix versions of Kafka Streams add a byte that says whether the change is the newest.
const WITH_LATEST: u8 = 3;

/// Makes the operator that finds the groups of changed rows.
pub(crate) fn select<K: Data, V: Data, G: Data, R: Data>(selector: Selector<K, V, G, R>) -> Maker {
    Maker::new::<()>(move |building, children| {
        let (selector, next) = (selector.clone(), next::<G, Changes<R>>(children));
        let place = building.node.name.clone();
        let select = Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            if !change.latest {
                return Ok(());
            }
            let pair = |row: &Option<V>| -> Result<Option<(G, Option<R>)>, Failure> {
                let Some(row) = row else { return Ok(None) };
                let (group, value) = selector(key, row)?;
                let value = as_row(value);
                Ok(as_row(group).filter(|_| value.is_some()).map(|group| (group, value)))
            };
            let (new, old) = (pair(change.new)?, pair(change.old)?);
            let latest = change.latest;
            if let (Some((new_group, new)), Some((old_group, old))) = (&new, &old) {
                let place = Place::key(&place);
                if encoded(new_group, &place)? == encoded(old_group, &place)? {
                    return next.forward(cx, old_group, Change { new, old, latest }, at);
                }
            }
            if let Some((group, old)) = &old {
                next.forward(cx, group, Change { new: &None, old, latest }, at)?;
            }
            match &new {
                Some((group, new)) => next.forward(cx, group, Change { new, old: &None, latest }, at),
                None => Ok(()),
            }
        });
        with_stored_old(building, select)
    })
}

/// Gives an operator its old values from its own store, if the plan has given it one.
fn with_stored_old<K: Data, V: Data>(building: &Building<'_>, operator: impl Node<K, Changes<V>> + 'static) -> Made {
    let Some(store) = building.node.stores.first().and_then(|name| building.stores.get(name)) else {
        return made(operator);
    };
    store.hold_windows();
    let table = Table::<K, V>::new(store.clone());
    made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
        let bytes = table.key(key)?;
        let old = table.get(&bytes)?.map(|(old, _)| old);
        table.put(cx, &bytes, change.new, at)?;
        operator.process(cx, key, Change { old: &old, ..change }, at)
    }))
}

/// Makes the sink of a repartition topic that carries changes.
pub(crate) fn change_sink<K: Data, V: Data>() -> Maker {
    Maker::new::<()>(|building, _| {
        let topic = topic_of(building);
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            let place = Place::value(&topic);
            let (new, old) = (encoded(change.new, &place)?, encoded(change.old, &place)?);
            send(cx, &topic, key, Some(&join(new, old)), at)
        }))
    })
}

fn join(new: Option<Vec<u8>>, old: Option<Vec<u8>>) -> Vec<u8> {
    let mut bytes = Vec::new();
    let flag = match (&new, &old) {
        (Some(new), Some(_)) => {
            let mut length = Encoder::new();
            length.varint(i32::try_from(new.len()).expect("a record is smaller than 2 GiB"));
            bytes = length.into_parts().0;
            BOTH
        }
        (Some(_), None) => NEW,
        (None, _) => OLD,
    };
    bytes.extend(new.into_iter().flatten());
    bytes.extend(old.into_iter().flatten());
    bytes.push(flag);
    bytes
}

/// The new value, the old value, and whether the change is the newest.
type Parts<'a> = (Option<&'a [u8]>, Option<&'a [u8]>, bool);

fn split(bytes: &[u8]) -> Option<Parts<'_>> {
    let (flag, rest) = bytes.split_last()?;
    let (flag, rest, latest) = match flag.checked_sub(WITH_LATEST) {
        Some(flag) => {
            let (latest, rest) = rest.split_last()?;
            (flag, rest, *latest == 1)
        }
        None => (*flag, rest, true),
    };
    match flag {
        OLD => Some((None, Some(rest), latest)),
        NEW => Some((Some(rest), None, latest)),
        BOTH => {
            let mut cursor = Cursor::new(rest);
            let length = usize::try_from(cursor.varint().ok()?).ok()?;
            let (new, old) = cursor.rest().split_at_checked(length)?;
            Some((Some(new), Some(old), latest))
        }
        _ => None,
    }
}

struct ChangeSource<K, V: 'static>(Outputs<K, Changes<V>>);

/// Makes the source of a repartition topic that carries changes.
pub(crate) fn change_source<K: Data, V: Data>() -> Maker {
    Maker::new::<(K, V)>(|_, children| Made::Entry(Rc::new(ChangeSource::<K, V>(next(children)))))
}

impl<K: Data, V: Data> Entry for ChangeSource<K, V> {
    fn timestamp(&self, _: &RawRecord) -> Result<Option<i64>, Fault> {
        Ok(None)
    }

    fn process(&self, cx: &Cx, record: &RawRecord) -> Result<(), Fault> {
        let place = Place::value(&record.topic);
        let fault = || place.error(DataFault::Other("is not a change of a table's row".to_owned()));
        let (new, old, latest) = record.value.as_deref().and_then(split).ok_or_else(fault)?;
        let decode = |bytes: Option<&[u8]>| -> Result<Option<V>, DataError> {
            bytes.map(|bytes| V::decode(&place, Some(bytes))).transpose()
        };
        let (new, old) = (decode(new)?, decode(old)?);
        let key = K::decode(&Place::key(&record.topic), record.key.as_deref())?;
        let at = At { timestamp: record.timestamp, headers: &record.headers };
        self.0.forward(cx, &key, Change { new: &new, old: &old, latest }, at)
    }
}

/// Makes the aggregate of a table that was grouped anew. `subtract` is called with the old value of a row, then `add` with the
/// new one.
pub(crate) fn aggregate_table<K: Data, V: Data, A: Data, F, G>(step: StepId, add: F, subtract: G) -> Maker
where
    F: Fn(&K, &V, &mut Option<A>) -> Result<(), Failure> + Send + Sync + 'static,
    G: Fn(&K, &V, &mut A) -> Result<(), Failure> + Send + Sync + 'static,
{
    let (add, subtract) = (Arc::new(add), Arc::new(subtract));
    Maker::new::<()>(move |building, children| {
        let (add, subtract) = (add.clone(), subtract.clone());
        let updates = Updates::<K, A>::new(building, next(children), step);
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            let bytes = updates.table.key(key)?;
            let old_row = updates.old(&bytes)?;
            let mut timestamp = at.timestamp;
            let mut row = None;
            if let Some((mut found, known)) = updates.table.get(&bytes)? {
                if let Some(old) = change.old {
                    subtract(key, old, &mut found)?;
                }
                if change.old.is_some() || change.new.is_some() {
                    timestamp = timestamp.max(known);
                }
                row = as_row(found);
            }
            if let Some(new) = change.new {
                add(key, new, &mut row)?;
            }
            let row = row.and_then(as_row);
            updates.put(cx, (key, &bytes), (&row, &old_row), at.with_timestamp(timestamp))
        }))
    })
}
