//! Joins of two streams and of two tables, and tables whose changes are held back.

use super::{KStream, KTable};
use crate::chain::{Act, At, Cx, Data, Failure, JoinWindows, Outputs, Values};
use crate::operators::{
    Meeting, Pairing, Side, Suppressed, joined, keep, meet_records, meet_row, meet_self, merge_rows, operator,
    released, shuffle, suppress,
};
use crate::plan::{JoinStreams, Maker, Operation, StepId};
use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

impl<K: Data, V: Data> KStream<K, V> {
    /// Joins each record with those of the other stream that have its key and lie within the window.
    pub fn join<T: Data, R: 'static>(
        &self,
        other: &KStream<K, T>,
        windows: JoinWindows,
        join: impl Fn(&K, &V, &T) -> R + Send + Sync + 'static,
    ) -> KStream<K, R> {
        self.meet_stream(other, windows, [false, false], move |key, value, other| match (value, other) {
            (Some(value), Some(other)) => Ok(join(key, value, other)),
            _ => Err(Failure::new("an inner join has two sides")),
        })
    }

    /// Like [`join`](Self::join). Records of this stream that meet none are emitted alone when their window has closed.
    pub fn left_join<T: Data, R: 'static>(
        &self,
        other: &KStream<K, T>,
        windows: JoinWindows,
        join: impl Fn(&K, &V, Option<&T>) -> R + Send + Sync + 'static,
    ) -> KStream<K, R> {
        self.meet_stream(other, windows, [true, false], move |key, value, other| match value {
            Some(value) => Ok(join(key, value, other)),
            None => Err(Failure::new("a left join has a left side")),
        })
    }

    /// Like [`join`](Self::join). Records of both streams that meet none are emitted alone when their window has closed.
    pub fn outer_join<T: Data, R: 'static>(
        &self,
        other: &KStream<K, T>,
        windows: JoinWindows,
        join: impl Fn(&K, Option<&V>, Option<&T>) -> R + Send + Sync + 'static,
    ) -> KStream<K, R> {
        self.meet_stream(other, windows, [true, true], move |key, value, other| Ok(join(key, value, other)))
    }

    /// Names the stores in which a join of streams keeps its records.
    pub fn store_named(self, name: &str) -> Self {
        self.handle.say(|naming| naming.store = Some(name.to_owned()));
        self
    }

    /// Lets the records of a join with a table wait for so long, in stream time, so that late rows of the table still count. It
    /// belongs right behind `join_table`, and the table has to be `versioned`.
    pub fn grace(self, grace: Duration) -> Self {
        let millis = i64::try_from(grace.as_millis()).unwrap_or(i64::MAX);
        self.handle.say(|naming| naming.grace_ms = Some(millis));
        self
    }

    fn meet_stream<T: Data, R: 'static>(
        &self,
        other: &KStream<K, T>,
        windows: JoinWindows,
        keeps: [bool; 2],
        join: impl Fn(&K, Option<&V>, Option<&T>) -> Result<R, Failure> + Send + Sync + 'static,
    ) -> KStream<K, R> {
        let pair: Meeting<K, V, T, R> = Arc::new(join);
        let turned = pair.clone();
        let turned: Meeting<K, T, V, R> = Arc::new(move |key, other, value| turned(key, value, other));
        let (left, right) = (self.handle.id, other.handle.id);
        let JoinWindows { before_ms, after_ms, grace_ms, .. } = windows;
        let make = |step: StepId| {
            let this = Side {
                step,
                is_left: true,
                keeps_unmatched: keeps[0],
                other_keeps_unmatched: keeps[1],
                before_ms,
                after_ms,
                grace_ms,
            };
            let other = Side {
                is_left: false,
                keeps_unmatched: keeps[1],
                other_keeps_unmatched: keeps[0],
                before_ms: after_ms,
                after_ms: before_ms,
                ..this
            };
            // A stream can only be joined with itself if both sides have one type.
            let same = (&pair as &dyn Any).downcast_ref::<Meeting<K, V, V, R>>();
            let alone = same.map(|pair| meet_self(this.clone(), windows.retention_ms(), pair.clone()));
            Operation::JoinStreams(Box::new(JoinStreams {
                left,
                right,
                keeps,
                windows,
                shuffles: [shuffle::<K, V>(), shuffle::<K, T>()],
                keep: [keep::<K, V>(), keep::<K, T>()],
                meet: [meet_records(this, pair.clone()), meet_records(other, turned.clone())],
                merge: merge_records::<K, R>(),
                alone,
            }))
        };
        KStream::new(self.handle.add(make))
    }
}

fn merge_records<K: 'static, R: 'static>() -> Maker {
    operator(|next: Outputs<K, Values<R>>| {
        Act(move |cx: &Cx, key: &K, value: &R, at: At<'_>| next.forward(cx, key, value, at))
    })
}

impl<K: Data, V: Data> KTable<K, V> {
    /// Joins the rows that both tables have.
    pub fn join<T: Data, R: Data>(
        &self,
        other: &KTable<K, T>,
        join: impl Fn(&K, &V, &T) -> R + Send + Sync + 'static,
    ) -> KTable<K, R> {
        self.meet(other, [false, false], move |key, row, other| Some(join(key, row?, other?)))
    }

    /// Joins each row with that of the other table, if there is one.
    pub fn left_join<T: Data, R: Data>(
        &self,
        other: &KTable<K, T>,
        join: impl Fn(&K, &V, Option<&T>) -> R + Send + Sync + 'static,
    ) -> KTable<K, R> {
        self.meet(other, [true, false], move |key, row, other| Some(join(key, row?, other)))
    }

    /// Joins the rows that at least one of the tables has.
    pub fn outer_join<T: Data, R: Data>(
        &self,
        other: &KTable<K, T>,
        join: impl Fn(&K, Option<&V>, Option<&T>) -> R + Send + Sync + 'static,
    ) -> KTable<K, R> {
        self.meet(other, [true, true], move |key, row, other| match (row, other) {
            (None, None) => None,
            _ => Some(join(key, row, other)),
        })
    }

    fn meet<T: Data, R: Data>(
        &self,
        other: &KTable<K, T>,
        keeps: [bool; 2],
        join: impl Fn(&K, Option<&V>, Option<&T>) -> Option<R> + Send + Sync + 'static,
    ) -> KTable<K, R> {
        let pair: Pairing<K, V, T, R> = Arc::new(move |key, row, other| Ok(join(key, row, other)));
        let turned = pair.clone();
        let turned: Pairing<K, T, V, R> = Arc::new(move |key, other, row| turned(key, row, other));
        let (left, right) = (self.handle.id, other.handle.id);
        let handle = self.handle.add(|id| {
            let this = meet_row(id, other.view.clone(), keeps, pair.clone());
            let that = meet_row(id, self.view.clone(), [keeps[1], keeps[0]], turned);
            Operation::JoinTables { tables: [left, right], keeps, make: [this, that, merge_rows::<K, R>(id)] }
        });
        let view = joined(handle.id, self.view.clone(), other.view.clone(), pair);
        KTable::new(handle, view)
    }

    /// Holds changes back, so that only the newest of a row is handed on.
    pub fn suppress(&self, suppressed: Suppressed<K>) -> KTable<K, V> {
        let (of, until_close) = (self.handle.id, suppressed.end.is_some());
        let handle =
            self.handle.add(|id| Operation::Suppress { of, until_close, make: suppress::<K, V>(id, suppressed) });
        let view = released(handle.id, self.view.clone());
        KTable::new(handle, view)
    }
}
