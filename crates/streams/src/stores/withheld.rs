//! The format of changes that a suppression withholds: the record that caused them, the row's value before them, its old and its
//! new value, and the time that orders them.

use super::Row;
use crate::chain::{Header, Headers, RawRecord};
use bytes::Bytes;

const NULL: i32 = -1;
/// Stands for an old value that is the one before all withheld changes.
const SAME: i32 = -2;

/// A withheld change of a row.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Withheld {
    /// The record that caused the newest change. It has no key and no value.
    pub(crate) cause: RawRecord,
    /// Value of the row when its first change was withheld.
    pub(crate) before: Option<Vec<u8>>,
    /// Value before the newest change. Only Kafka Streams uses it.
    pub(crate) old: Option<Vec<u8>>,
    pub(crate) new: Option<Vec<u8>>,
    /// Time by which it waits.
    pub(crate) time: i64,
}

impl Withheld {
    /// Returns the row of the store.
    pub(crate) fn row(&self) -> Row {
        let cause = &self.cause;
        let mut out = Vec::new();
        out.extend(cause.timestamp.to_be_bytes());
        out.extend(cause.offset.to_be_bytes());
        put(&mut out, Some(cause.topic.as_bytes()));
        out.extend(cause.partition.to_be_bytes());
        out.extend(length(cause.headers.iter().len()).to_be_bytes());
        for header in &cause.headers {
            put(&mut out, Some(header.name.as_bytes()));
            put(&mut out, header.value.as_deref());
        }
        put(&mut out, self.before.as_deref());
        match &self.old {
            Some(old) if self.before.as_ref() == Some(old) => out.extend(SAME.to_be_bytes()),
            old => put(&mut out, old.as_deref()),
        }
        put(&mut out, self.new.as_deref());
        out.extend(self.time.to_be_bytes());
        Row { value: out, timestamp: -1 }
    }

    /// Reads a row of the store. Returns `None` if it is damaged.
    pub(crate) fn read(row: &Row) -> Option<Withheld> {
        let mut rest = row.value.as_slice();
        let rest = &mut rest;
        let timestamp = i64::from_be_bytes(take(rest)?);
        let offset = i64::from_be_bytes(take(rest)?);
        let topic = String::from_utf8(get(rest)??).ok()?.into();
        let partition = i32::from_be_bytes(take(rest)?);
        let mut headers = Vec::new();
        for _ in 0..i32::from_be_bytes(take(rest)?) {
            let name = String::from_utf8(get(rest)??).ok()?;
            headers.push(Header { name, value: get(rest)?.map(Bytes::from) });
        }
        let headers: Headers = headers.into_iter().collect();
        let before = get(rest)?;
        let same = rest.first_chunk::<4>() == Some(&SAME.to_be_bytes());
        let old = if same { take::<4>(rest).and(before.clone()) } else { get(rest)? };
        let (new, time) = (get(rest)?, i64::from_be_bytes(take(rest)?));
        let cause = RawRecord { topic, partition, offset, timestamp, key: None, value: None, headers };
        Some(Withheld { cause, before, old, new, time })
    }
}

fn length(length: usize) -> i32 {
    i32::try_from(length).expect("a record is smaller than 2 GiB")
}

fn put(out: &mut Vec<u8>, bytes: Option<&[u8]>) {
    out.extend(bytes.map_or(NULL, |bytes| length(bytes.len())).to_be_bytes());
    out.extend(bytes.unwrap_or_default());
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (bytes, after) = rest.split_first_chunk::<N>()?;
    *rest = after;
    Some(*bytes)
}

/// Reads bytes behind their length; -1 is null.
fn get(rest: &mut &[u8]) -> Option<Option<Vec<u8>>> {
    let length = i32::from_be_bytes(take(rest)?);
    if length == NULL {
        return Some(None);
    }
    let (bytes, after) = rest.split_at_checked(usize::try_from(length).ok()?)?;
    *rest = after;
    Some(Some(bytes.to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_withheld_change_is_read_as_it_was_written() {
        let headers = [Header { name: "h".to_owned(), value: None }].into_iter().collect();
        let cause =
            RawRecord { topic: "t".into(), partition: 3, offset: 4, timestamp: 5, key: None, value: None, headers };
        for old in [None, Some(vec![1]), Some(vec![2])] {
            let withheld = Withheld { cause: cause.clone(), before: Some(vec![1]), old, new: Some(vec![3]), time: 6 };
            let row = withheld.row();
            assert_eq!(Withheld::read(&row), Some(withheld));
            for length in 0..row.value.len() {
                assert_eq!(Withheld::read(&Row { value: row.value[..length].to_vec(), timestamp: -1 }), None);
            }
        }
    }
}
