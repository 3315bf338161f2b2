//! Grouped streams in windows, and their aggregates.

use super::KTable;
use super::handle::Handle;
use crate::chain::{
    CalendarWindows, Closes, Data, Failure, Session, SessionWindows, SlidingWindows, TimeWindows, UnlimitedWindows,
    Windowed,
};
use crate::operators::{aggregate_sessions, aggregate_sliding, aggregate_windows, from_first, shuffle, stored};
use crate::plan::{Maker, Operation, StepId, Windowing};
use std::marker::PhantomData;
use std::time::Duration;

/// Windows that a group can be cut into.
pub trait Windows: Copy {
    /// The group in these windows.
    type Grouped<K: Data, V: Data>;
    #[doc(hidden)]
    fn cut<K: Data, V: Data>(self, group: Cut) -> Self::Grouped<K, V>;
}

/// The group that is cut into windows.
#[doc(hidden)]
pub struct Cut(pub(super) Handle);

impl Windows for TimeWindows {
    type Grouped<K: Data, V: Data> = TimeWindowedKStream<K, V>;

    fn cut<K: Data, V: Data>(self, group: Cut) -> TimeWindowedKStream<K, V> {
        TimeWindowedKStream { handle: group.0, windows: Time::Fixed(self), types: PhantomData }
    }
}

impl Windows for CalendarWindows {
    type Grouped<K: Data, V: Data> = TimeWindowedKStream<K, V>;

    fn cut<K: Data, V: Data>(self, group: Cut) -> TimeWindowedKStream<K, V> {
        TimeWindowedKStream { handle: group.0, windows: Time::Calendar(self), types: PhantomData }
    }
}

impl Windows for UnlimitedWindows {
    type Grouped<K: Data, V: Data> = TimeWindowedKStream<K, V>;

    fn cut<K: Data, V: Data>(self, group: Cut) -> TimeWindowedKStream<K, V> {
        self.as_time().cut(group)
    }
}

impl Windows for SlidingWindows {
    type Grouped<K: Data, V: Data> = TimeWindowedKStream<K, V>;

    fn cut<K: Data, V: Data>(self, group: Cut) -> TimeWindowedKStream<K, V> {
        TimeWindowedKStream { handle: group.0, windows: Time::Sliding(self), types: PhantomData }
    }
}

impl Windows for SessionWindows {
    type Grouped<K: Data, V: Data> = SessionWindowedKStream<K, V>;

    fn cut<K: Data, V: Data>(self, group: Cut) -> SessionWindowedKStream<K, V> {
        SessionWindowedKStream { handle: group.0, windows: self, types: PhantomData }
    }
}

#[derive(Clone, Copy)]
enum Time {
    Fixed(TimeWindows),
    Calendar(CalendarWindows),
    Sliding(SlidingWindows),
}

/// A grouped stream in windows of time.
pub struct TimeWindowedKStream<K, V> {
    handle: Handle,
    windows: Time,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Data, V: Data> TimeWindowedKStream<K, V> {
    /// Counts the records of each key and window.
    pub fn count(&self) -> KTable<Windowed<K>, i64> {
        self.update(|_, _, count| *count = Some(count.unwrap_or(0) + 1))
    }

    /// Begins with the first value of a key and window, and lets the closure change it with each further one:
    /// `|key, value, row|`.
    pub fn reduce(&self, update: impl Fn(&K, &V, &mut V) + Send + Sync + 'static) -> KTable<Windowed<K>, V> {
        let update = from_first(move |key: &K, value: &V, row: &mut V| {
            update(key, value, row);
            Ok(())
        });
        self.aggregated("KSTREAM-REDUCE-", update)
    }

    /// Begins with `init`, and lets the closure change the row of a key and window with each value: `|key, value, row|`.
    pub fn aggregate<A: Data>(
        &self,
        init: impl Fn() -> A + Send + Sync + 'static,
        update: impl Fn(&K, &V, &mut A) + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, A> {
        self.update(move |key, value, row| update(key, value, row.get_or_insert_with(&init)))
    }

    /// Lets the closure change the row of a key and window with each value. The row is `None` at first, and `None` deletes it.
    pub fn update<A: Data>(
        &self,
        update: impl Fn(&K, &V, &mut Option<A>) + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, A> {
        self.try_update(move |key, value, row| {
            update(key, value, row);
            Ok(())
        })
    }

    /// Like [`update`](Self::update), with a closure that can fail.
    pub fn try_update<A: Data>(
        &self,
        update: impl Fn(&K, &V, &mut Option<A>) -> Result<(), Failure> + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, A> {
        self.aggregated("KSTREAM-AGGREGATE-", update)
    }

    fn aggregated<A: Data>(
        &self,
        prefix: &'static str,
        update: impl Fn(&K, &V, &mut Option<A>) -> Result<(), Failure> + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, A> {
        match self.windows {
            Time::Fixed(windows) => table::<K, V, _, A>(&self.handle, prefix, Windowing::time(windows), |id| {
                aggregate_windows::<K, V, A, _>(id, windows, update)
            }),
            Time::Calendar(windows) => table::<K, V, _, A>(&self.handle, prefix, Windowing::calendar(windows), |id| {
                aggregate_windows::<K, V, A, _>(id, windows, update)
            }),
            Time::Sliding(windows) => table::<K, V, _, A>(&self.handle, prefix, Windowing::sliding(windows), |id| {
                aggregate_sliding::<K, V, A, _>(id, windows, update)
            }),
        }
    }
}

/// A grouped stream in sessions.
pub struct SessionWindowedKStream<K, V> {
    handle: Handle,
    windows: SessionWindows,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Data, V: Data> SessionWindowedKStream<K, V> {
    /// Counts the records of each session.
    pub fn count(&self) -> KTable<Session<K>, i64> {
        self.aggregate(|| 0, |_, _, count| *count += 1, |_, one, other| one + other)
    }

    /// Begins with the first value of a session, and lets the closure change it with each further one: `|key, value, row|`.
    /// It also merges sessions: the row of a later one is then the value.
    pub fn reduce(&self, update: impl Fn(&K, &V, &mut V) + Send + Sync + 'static) -> KTable<Session<K>, V> {
        let update = std::sync::Arc::new(update);
        let merge = update.clone();
        let first = from_first(move |key: &K, value: &V, row: &mut V| {
            update(key, value, row);
            Ok(())
        });
        let merge = move |key: &K, row: Option<V>, next: V| {
            Ok(Some(match row {
                Some(mut row) => {
                    merge(key, &next, &mut row);
                    row
                }
                None => next,
            }))
        };
        self.aggregated("KSTREAM-REDUCE-", (|| None, first, merge))
    }

    /// Begins with `init`, and lets the closure change the row of a session with each value: `|key, value, row|`. When a record
    /// closes the gap between sessions, `merge` makes one row of two: `|key, row, later row|`.
    pub fn aggregate<A: Data>(
        &self,
        init: impl Fn() -> A + Send + Sync + 'static,
        update: impl Fn(&K, &V, &mut A) + Send + Sync + 'static,
        merge: impl Fn(&K, A, A) -> A + Send + Sync + 'static,
    ) -> KTable<Session<K>, A> {
        let init = std::sync::Arc::new(init);
        let first = init.clone();
        let update = move |key: &K, value: &V, row: &mut Option<A>| {
            update(key, value, row.get_or_insert_with(&*init));
            Ok(())
        };
        let merge = move |key: &K, row: Option<A>, next: A| Ok(row.map(|row| merge(key, row, next)));
        self.aggregated("KSTREAM-AGGREGATE-", (move || Some(first()), update, merge))
    }

    fn aggregated<A: Data, I, F, M>(&self, prefix: &'static str, functions: (I, F, M)) -> KTable<Session<K>, A>
    where
        I: Fn() -> Option<A> + Send + Sync + 'static,
        F: Fn(&K, &V, &mut Option<A>) -> Result<(), Failure> + Send + Sync + 'static,
        M: Fn(&K, Option<A>, A) -> Result<Option<A>, Failure> + Send + Sync + 'static,
    {
        let windows = self.windows;
        table::<K, V, _, A>(&self.handle, prefix, Windowing::session(windows), |id| {
            aggregate_sessions::<K, V, A, _, _, _>(id, windows, functions)
        })
    }
}

fn table<K: Data, V: Data, W: Data, A: Data>(
    group: &Handle,
    prefix: &'static str,
    windows: Windowing,
    make: impl FnOnce(StepId) -> Maker,
) -> KTable<W, A> {
    let shuffle = shuffle::<K, V>();
    let handle = group.add(|id| Operation::Aggregate {
        group: group.id,
        prefix,
        windows: Some(windows),
        shuffle,
        make: make(id),
    });
    let view = stored(handle.id);
    KTable::new(handle, view)
}

impl<W: Data + Closes, A: Data> KTable<W, A> {
    /// Hands on only the final row of each window, when stream time has passed its end and grace. It belongs right behind the
    /// aggregate.
    pub fn emit_final(self) -> Self {
        self.handle.say(|naming| naming.emits_final = true);
        self
    }

    /// Keeps the rows of windows for so long, so that queries find them after their window has closed.
    pub fn retention(self, retention: Duration) -> Self {
        let millis = i64::try_from(retention.as_millis()).unwrap_or(i64::MAX);
        self.handle.say(|naming| naming.retention_ms = Some(millis));
        self
    }
}
