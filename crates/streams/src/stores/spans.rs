//! When the rows of windows and sessions leave their store.

use super::base::Base;
use super::delta::Delta;
use super::rows::{Row, Store};
use super::{Kept, StoreKind};
use ottla_client::{DataError, Encode, Encoded, Place};
use std::ops::Bound;

/// Bytes behind the start of a window in a store's key: a number that only stores of joins use.
pub(super) const SEQUENCE: [u8; 4] = [0; 4];

/// Most rows that one expiry removes beyond the number of new ones. The next expiry goes on.
const EXPIRED_MAX: usize = 10_000;
/// Windows are held for half of their retention, and at least for this long. A segment of Kafka Streams has the same length.
const HOLD_MIN_MS: i64 = 60_000;

/// Two earlier values of the newest time. The retention counts from the older one, so a jump of time does not end a hold.
#[derive(Clone, Copy)]
pub(super) struct WindowHold {
    older: i64,
    newer: i64,
}

impl WindowHold {
    pub(super) const ALL: WindowHold = WindowHold { older: i64::MIN, newer: i64::MIN };
}

/// The keys of rows in the order of time. Each is behind its times, as a sorted map of its own.
pub(super) struct Spans {
    kind: StoreKind,
    kept: Kept,
    rows: Delta,
    newest: i64,
    /// No row is older.
    oldest: i64,
    /// Whether rows expire by the task's watermark instead of by `newest`.
    pub(super) follows_watermark: bool,
    /// Final windows have been emitted up to this time.
    pub(super) emitted: i64,
    /// None unless a join of tables reads the store.
    pub(super) hold: Option<WindowHold>,
    /// Rows that were written since the last expiry.
    written: usize,
}

/// Returns a number as bytes that have its order.
pub(super) fn ordered(number: i64) -> [u8; 8] {
    number.wrapping_sub(i64::MIN).to_be_bytes()
}

/// Returns the time and the key of a row from its place in the order.
fn parts(span: &[u8]) -> Option<(i64, &[u8])> {
    let (time, rest) = span.split_first_chunk()?;
    Some((i64::from_be_bytes(*time).wrapping_add(i64::MIN), rest.get(8..)?))
}

impl Spans {
    pub(super) fn new(kind: StoreKind, order: Base, newest: Option<i64>) -> Option<Spans> {
        match kind {
            StoreKind::Rows
            | StoreKind::Versioned(_)
            | StoreKind::Unmatched
            | StoreKind::Withheld
            | StoreKind::Waiting(_)
            | StoreKind::Subscriptions => None,
            StoreKind::Windows(kept) | StoreKind::Sessions(kept) | StoreKind::Records(kept) => {
                let newest = newest.unwrap_or(i64::MIN);
                let rows = Delta::new(order);
                let (oldest, emitted, hold) = (i64::MIN, i64::MIN, None);
                Some(Spans { kind, kept, rows, newest, oldest, follows_watermark: false, emitted, hold, written: 0 })
            }
        }
    }

    fn times(&self, key: &[u8]) -> (i64, i64) {
        if matches!(self.kind, StoreKind::Sessions(_)) {
            (session_end(key), number_before_end(key, 8))
        } else {
            (number_before_end(key, 12), 0)
        }
    }

    /// Notes that a row was written or deleted.
    pub(super) fn note(&mut self, key: &[u8], exists: bool) {
        if !exists && matches!(self.kind, StoreKind::Records(_)) {
            // A null is logged but not kept, so it does not move the time of the store on.
            return;
        }
        let (time, second) = self.times(key);
        self.newest = self.newest.max(time);
        if exists {
            self.oldest = self.oldest.min(time);
            self.written += 1;
        }
        let span = [&ordered(time), &ordered(second), key].concat();
        self.rows.put(&span, exists.then(|| Row { value: Vec::new(), timestamp: 0 }));
    }

    /// Removes the keys whose retention is over, unless they are held.
    pub(super) fn expire(&mut self) -> Vec<Vec<u8>> {
        if self.follows_watermark {
            return Vec::new();
        }
        self.remove_until(self.last_expired(self.hold.map_or(self.newest, |hold| hold.older)))
    }

    pub(super) fn advance_hold(&mut self) {
        if let Some(hold) = self.hold.filter(|hold| self.newest >= hold.newer.saturating_add(self.hold_ms())) {
            self.hold = Some(WindowHold { older: hold.newer, newer: self.newest });
        }
    }

    fn hold_ms(&self) -> i64 {
        self.hold.map_or(0, |_| HOLD_MIN_MS.max(self.kept.retention_ms / 2))
    }

    pub(super) fn is_only_held(&self, key: &[u8]) -> bool {
        self.hold.is_some() && !self.follows_watermark && self.times(key).0 <= self.last_expired(self.newest)
    }

    /// Returns the last time whose retention is over. That of a final window lasts until it is emitted.
    fn last_expired(&self, now: i64) -> i64 {
        let last = now.saturating_sub(self.kept.retention_ms);
        // A session includes its end, so one that ends at the oldest time can still be changed.
        let last = if matches!(self.kind, StoreKind::Sessions(_)) { last.saturating_sub(1) } else { last };
        if self.kept.emits_final { last.min(self.emitted) } else { last }
    }

    /// Removes the keys whose retention the watermark has passed. Their windows were emitted when it closed them.
    pub(super) fn expire_behind(&mut self, watermark: i64) -> Vec<Vec<u8>> {
        self.remove_until(watermark.saturating_sub(self.kept.retention_ms).saturating_sub(self.hold_ms() + 1))
    }

    /// Removes more keys than were written since the last call, so that expiry catches up.
    fn remove_until(&mut self, last: i64) -> Vec<Vec<u8>> {
        let most = EXPIRED_MAX + std::mem::take(&mut self.written);
        if self.oldest > last {
            return Vec::new();
        }
        let from = ordered(self.oldest);
        let mut rows = self.rows.range(Bound::Included(&from), Bound::Unbounded).map(|(span, _)| span).peekable();
        let is_over = |span: &Vec<u8>| parts(span).is_some_and(|(time, _)| time <= last);
        let expired: Vec<Vec<u8>> = std::iter::from_fn(|| rows.next_if(is_over)).take(most).collect();
        let next = rows.peek().and_then(|span| parts(span)).map(|(time, _)| time);
        drop(rows);
        self.oldest = next.unwrap_or_else(|| last.saturating_add(1));
        expired.iter().for_each(|span| self.rows.put(span, None));
        expired.iter().filter_map(|span| parts(span)).map(|(_, key)| key.to_vec()).collect()
    }

    /// Returns the keys of a time, from the oldest on. Both ends are included.
    pub(super) fn between(&self, from: i64, to: i64) -> Vec<Vec<u8>> {
        let spans = self.rows.range(Bound::Included(&ordered(from)), Bound::Unbounded);
        let keys =
            spans.map_while(|(span, _)| parts(&span).filter(|(time, _)| *time <= to).map(|(_, key)| key.to_vec()));
        keys.collect()
    }

    /// All rows were deleted.
    pub(super) fn begin_anew(&mut self) {
        (self.newest, self.oldest, self.emitted) = (i64::MIN, i64::MIN, i64::MIN);
        self.hold = self.hold.and(Some(WindowHold::ALL));
    }

    pub(super) fn newest(&self) -> i64 {
        self.newest
    }

    pub(super) fn order(&mut self) -> &mut Delta {
        &mut self.rows
    }
}

/// Returns the end of a session from its key.
pub(super) fn session_end(key: &[u8]) -> i64 {
    number_before_end(key, 16)
}

/// Reads the number that begins so many bytes before the end of a key.
pub(super) fn number_before_end(key: &[u8], distance: usize) -> i64 {
    let bytes = key.len().checked_sub(distance).and_then(|at| key.get(at..)?.first_chunk::<8>());
    bytes.map_or(0, |bytes| i64::from_be_bytes(*bytes))
}

/// Returns the bytes of a key without its window.
pub(crate) fn key_bytes<K: Encode>(store: &Store, key: &K) -> Result<Vec<u8>, DataError> {
    let mut bytes = Vec::new();
    let _: Encoded = key.encode(&Place::key(&store.topic), &mut bytes)?;
    Ok(bytes)
}

/// Returns the store's key for a window of a key.
pub(crate) fn with_start(key: &[u8], start: i64) -> Vec<u8> {
    [key, &start.to_be_bytes(), &SEQUENCE].concat()
}

/// Returns the store's key for a record of a key and time. Its number tells it from others of the same time.
pub(crate) fn with_number(key: &[u8], time: i64, number: u32) -> Vec<u8> {
    [key, &time.to_be_bytes(), &number.to_be_bytes()].concat()
}

/// Returns the start of a window from its key.
pub(crate) fn window_start(window: &[u8]) -> i64 {
    number_before_end(window, 12)
}

/// Returns the windows, or the records, of a key that begin between two times.
pub(crate) fn window_rows(store: &Store, key: &[u8], from: i64, to: i64) -> Vec<(Vec<u8>, Row)> {
    let mut rows = store.range(&with_start(key, from), &with_number(key, to, u32::MAX));
    rows.retain(|(window, _)| is_window_of(window, key));
    rows
}

/// Returns the oldest of those windows, without reading the others.
pub(crate) fn first_window_row(store: &Store, key: &[u8], from: i64, to: i64) -> Option<Row> {
    let (last, mut first) = (with_number(key, to, u32::MAX), None);
    store.visit_from(&with_start(key, from), |window, row| {
        first = (window <= last && is_window_of(&window, key)).then_some(row);
        first.is_none() && window <= last
    });
    first
}

fn is_window_of(window: &[u8], key: &[u8]) -> bool {
    window.len() == key.len() + 12 && window.starts_with(key)
}

/// Returns the store's key for a session of a key.
pub(crate) fn session_key(key: &[u8], start: i64, end: i64) -> Vec<u8> {
    [key, &end.to_be_bytes(), &start.to_be_bytes()].concat()
}

/// Returns the start and the end of a session from its key.
pub(crate) fn session_times(session: &[u8]) -> (i64, i64) {
    (number_before_end(session, 8), session_end(session))
}

/// Returns the sessions of a key that end at `from` or later and begin at `to` or earlier, from the oldest on.
pub(crate) fn session_rows(store: &Store, key: &[u8], from: i64, to: i64) -> Vec<(Vec<u8>, Row)> {
    let mut rows = store.range(&session_key(key, 0, from.max(0)), &session_key(key, i64::MAX, i64::MAX));
    rows.retain(|(session, _)| {
        session.len() == key.len() + 16 && session.starts_with(key) && session_times(session).0 <= to
    });
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watermark_removes_a_held_window_a_minute_later() {
        let kind = StoreKind::Windows(Kept { retention_ms: 10, emits_final: false });
        let mut spans = Spans::new(kind, Base::default(), None).unwrap();
        spans.hold = Some(WindowHold::ALL);
        spans.note(&with_start(b"key", 0), true);
        assert_eq!([60_010, 60_011].map(|watermark| spans.expire_behind(watermark).len()), [0, 1]);
    }

    #[test]
    fn later_writes_remove_the_emitted_windows_that_one_expiry_leaves() {
        let kind = StoreKind::Windows(Kept { retention_ms: 10, emits_final: true });
        let mut spans = Spans::new(kind, Base::default(), None).unwrap();
        let write = |spans: &mut Spans, key: usize, start| {
            spans.note(&with_start(&key.to_be_bytes(), start), true);
            spans.expire();
        };
        (0..2 * EXPIRED_MAX).for_each(|key| write(&mut spans, key, 0));
        write(&mut spans, 0, 10);
        spans.emitted = 0;
        assert_eq!(spans.expire().len(), EXPIRED_MAX);
        write(&mut spans, 1, 10);
        assert_eq!(spans.between(0, 0).len(), 0);
    }
}
