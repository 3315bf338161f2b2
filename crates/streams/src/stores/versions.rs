//! The history of rows: which value was valid when.

use super::Row;
use super::base::Base;
use super::delta::Delta;
use super::spans::ordered;
use std::ops::Bound;

/// What has become of a written row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Put {
    /// It is the newest of its key.
    Latest,
    /// It belongs to the history of its key.
    Late,
    /// It is older than the history, and was dropped.
    Expired,
}

/// The versions of the rows of one store: a sorted map in which those of a key are together, from the newest on.
pub(super) struct Versions {
    history_ms: i64,
    newest: i64,
    rows: Delta,
}

/// The first byte of a version says whether the row exists or was deleted.
const DELETED: u8 = 0;
const EXISTS: u8 = 1;

/// Returns the place of a version.
fn place(key: &[u8], from: i64) -> Vec<u8> {
    let length = u32::try_from(key.len()).expect("a record is smaller than 2 GiB");
    [&length.to_be_bytes(), key, &ordered(!from)].concat()
}

/// Returns the key of a version from its place.
fn key(place: &[u8]) -> &[u8] {
    place.get(4..place.len().saturating_sub(8)).unwrap_or_default()
}

/// Returns the value of a version. A deletion has none.
fn value(version: &Row) -> Option<Row> {
    let (flag, value) = version.value.split_first()?;
    (*flag == EXISTS).then(|| Row { value: value.to_vec(), timestamp: version.timestamp })
}

impl Versions {
    pub(super) fn new(history_ms: i64, order: Base, newest: Option<i64>) -> Versions {
        Versions { history_ms, newest: newest.unwrap_or(i64::MIN), rows: Delta::new(order) }
    }

    /// Returns the oldest time of which the history is kept.
    fn oldest(&self) -> i64 {
        self.newest.saturating_sub(self.history_ms)
    }

    /// Returns the versions of a key that are valid from a time or earlier, from the newest on.
    fn until<'a>(&'a self, key: &[u8], time: i64) -> impl Iterator<Item = (Vec<u8>, Row)> + use<'a> {
        self.rows.range(Bound::Included(&place(key, time)), Bound::Included(&place(key, i64::MIN)))
    }

    /// Returns the earliest time at which a version becomes the latest of its key.
    pub(super) fn latest_from(&self, key: &[u8]) -> i64 {
        self.until(key, i64::MAX).next().map_or(i64::MIN, |(_, row)| row.timestamp).max(self.oldest())
    }

    /// Adds a version.
    pub(super) fn put(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64) -> Put {
        self.newest = self.newest.max(timestamp);
        let oldest = self.oldest();
        if timestamp < oldest {
            return Put::Expired;
        }
        let value = match value {
            Some(value) => [&[EXISTS], value].concat(),
            None => vec![DELETED],
        };
        self.rows.put(&place(key, timestamp), Some(Row { value, timestamp }));
        let is_latest = self.until(key, i64::MAX).next().is_some_and(|(_, row)| row.timestamp == timestamp);
        // The version that was valid at the oldest time stays.
        let expired: Vec<Vec<u8>> = self.until(key, oldest).skip(1).map(|(place, _)| place).collect();
        expired.iter().for_each(|place| self.rows.put(place, None));
        if is_latest { Put::Latest } else { Put::Late }
    }

    /// Returns the row that was valid at a time. Before the history begins, only the newest version of a key is known.
    pub(super) fn at(&self, key: &[u8], timestamp: i64) -> Option<Row> {
        let is_known = timestamp >= self.oldest();
        let (_, version) = self.until(key, if is_known { timestamp } else { i64::MAX }).next()?;
        if version.timestamp <= timestamp { value(&version) } else { None }
    }

    /// Returns all versions that were valid within the history, by key and time. The newest of a key always is.
    pub(super) fn all(&self) -> Vec<(Vec<u8>, Row)> {
        let mut all = Vec::new();
        let mut newer: Option<(Vec<u8>, i64)> = None;
        for (place, version) in self.rows.range(Bound::Unbounded, Bound::Unbounded) {
            let key = key(&place).to_vec();
            let is_over = newer.is_some_and(|(known, from)| known == key && from <= self.oldest());
            newer = Some((key.clone(), version.timestamp));
            all.extend(value(&version).filter(|_| !is_over).map(|row| (key, row)));
        }
        all.sort_by(|(one, row), (other, next)| (one, row.timestamp).cmp(&(other, next.timestamp)));
        all
    }

    /// All rows were deleted.
    pub(super) fn begin_anew(&mut self) {
        self.newest = i64::MIN;
    }

    pub(super) fn newest(&self) -> i64 {
        self.newest
    }

    pub(super) fn order(&mut self) -> &mut Delta {
        &mut self.rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_time_has_its_version_until_the_history_ends() {
        let mut versions = Versions::new(100, Base::default(), None);
        assert_eq!(versions.put(b"a", Some(b"1"), 10), Put::Latest);
        assert_eq!(versions.put(b"a", None, 30), Put::Latest);
        assert_eq!(versions.put(b"a", Some(b"2"), 20), Put::Late);
        let at = |versions: &Versions, time| versions.at(b"a", time).map(|row| (row.value, row.timestamp));
        assert_eq!(at(&versions, 9), None);
        assert_eq!(at(&versions, 19), Some((b"1".to_vec(), 10)));
        assert_eq!(at(&versions, 29), Some((b"2".to_vec(), 20)));
        assert_eq!(at(&versions, 30), None);
        assert_eq!(versions.put(b"a", Some(b"3"), 125), Put::Latest);
        assert_eq!(at(&versions, 24), None);
        assert_eq!(at(&versions, 25), Some((b"2".to_vec(), 20)));
        assert_eq!(versions.put(b"b", Some(b"4"), 24), Put::Expired);
    }

    #[test]
    fn newest_version_of_a_key_outlives_the_history() {
        let mut versions = Versions::new(100, Base::default(), None);
        versions.put(b"a", Some(b"1"), 10);
        versions.put(b"b", Some(b"2"), 500);
        assert_eq!(versions.at(b"a", 9), None);
        assert_eq!(versions.at(b"a", 10).map(|row| row.timestamp), Some(10));
        assert_eq!(versions.all().len(), 2);
    }
}
