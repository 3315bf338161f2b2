//! Several grouped streams that share one aggregate.

use super::handle::Handle;
use super::{KGroupedStream, KTable};
use crate::chain::{CalendarWindows, Data, Failure, Session, SessionWindows, SlidingWindows, TimeWindows, Windowed};
use crate::operators::{
    aggregate, aggregate_sessions, aggregate_sliding, aggregate_windows, merge_aggregates, shuffle, stored,
};
use crate::plan::{Cogrouped, Maker, Operation, Shuffle, StepId, Windowing};
use std::sync::Arc;

type Init<A> = Arc<dyn Fn() -> A + Send + Sync>;
type Merge<K, A> = Arc<dyn Fn(&K, A, A) -> A + Send + Sync>;

/// The windows of an aggregate that several streams share.
enum Cut<K, A> {
    Whole,
    Time(TimeWindows),
    Calendar(CalendarWindows),
    Sliding(SlidingWindows),
    Session(SessionWindows, Merge<K, A>),
}

/// Makes the operator of one stream, which begins rows as the closure says.
type Make<K, A> = Arc<dyn Fn(StepId, Init<A>, &Cut<K, A>) -> Maker + Send + Sync>;

struct Part<K, A> {
    group: StepId,
    shuffle: Shuffle,
    make: Make<K, A>,
}

/// Grouped streams that change the rows of one table.
pub struct CogroupedKStream<K, A> {
    handle: Handle,
    parts: Vec<Part<K, A>>,
}

impl<K, A> Clone for CogroupedKStream<K, A> {
    fn clone(&self) -> Self {
        let part =
            |part: &Part<K, A>| Part { group: part.group, shuffle: part.shuffle.clone(), make: part.make.clone() };
        CogroupedKStream { handle: self.handle.clone(), parts: self.parts.iter().map(part).collect() }
    }
}

impl<K: Data, V: Data> KGroupedStream<K, V> {
    /// Begins an aggregate that other groups can share. The closure changes the row of a key with each value of this group:
    /// `|key, value, row|`.
    pub fn cogroup<A: Data>(&self, update: impl Fn(&K, &V, &mut A) + Send + Sync + 'static) -> CogroupedKStream<K, A> {
        CogroupedKStream { handle: self.handle.clone(), parts: Vec::new() }.cogroup(self, update)
    }
}

impl<K: Data, A: Data> CogroupedKStream<K, A> {
    /// Lets a further group change the rows.
    pub fn cogroup<V: Data>(
        mut self,
        group: &KGroupedStream<K, V>,
        update: impl Fn(&K, &V, &mut A) + Send + Sync + 'static,
    ) -> Self {
        let update = Arc::new(update);
        let make: Make<K, A> = Arc::new(move |id, init, cut| {
            let (update, first) = (update.clone(), init.clone());
            let update = move |key: &K, value: &V, row: &mut Option<A>| -> Result<(), Failure> {
                update(key, value, row.get_or_insert_with(&*init));
                Ok(())
            };
            match cut {
                Cut::Whole => aggregate::<K, V, A, _>(id, update),
                Cut::Time(windows) => aggregate_windows::<K, V, A, _>(id, *windows, update),
                Cut::Calendar(windows) => aggregate_windows::<K, V, A, _>(id, *windows, update),
                Cut::Sliding(windows) => aggregate_sliding::<K, V, A, _>(id, *windows, update),
                Cut::Session(windows, merge) => {
                    let merge = merge.clone();
                    let merge = move |key: &K, row: Option<A>, next: A| Ok(row.map(|row| merge(key, row, next)));
                    aggregate_sessions::<K, V, A, _, _, _>(id, *windows, (move || Some(first()), update, merge))
                }
            }
        });
        self.parts.push(Part { group: group.handle.id, shuffle: shuffle::<K, V>(), make });
        self
    }

    /// Begins each row with `init`.
    pub fn aggregate(&self, init: impl Fn() -> A + Send + Sync + 'static) -> KTable<K, A> {
        let init: Init<A> = Arc::new(init);
        self.table(&init, &Cut::Whole, None)
    }

    /// Cuts the groups into windows, each of which has a row of its own.
    pub fn windowed_by<W: CogroupWindows>(&self, windows: W) -> W::Cogrouped<K, A> {
        windows.cut(self.clone())
    }

    fn table<W: Data>(&self, init: &Init<A>, cut: &Cut<K, A>, windows: Option<Windowing>) -> KTable<W, A> {
        let handle = self.handle.add(|id| {
            let part = |part: &Part<K, A>| (part.group, part.shuffle.clone(), (part.make)(id, init.clone(), cut));
            let parts = self.parts.iter().map(part).collect();
            Operation::Cogroup(Box::new(Cogrouped { parts, windows, merge: merge_aggregates::<W, A>() }))
        });
        let view = stored(handle.id);
        KTable::new(handle, view)
    }
}

/// Windows that several groups can share.
pub trait CogroupWindows: Copy {
    /// The groups in these windows.
    type Cogrouped<K: Data, A: Data>;
    #[doc(hidden)]
    fn cut<K: Data, A: Data>(self, groups: CogroupedKStream<K, A>) -> Self::Cogrouped<K, A>;
}

impl CogroupWindows for TimeWindows {
    type Cogrouped<K: Data, A: Data> = TimeWindowedCogroupedKStream<K, A>;

    fn cut<K: Data, A: Data>(self, groups: CogroupedKStream<K, A>) -> TimeWindowedCogroupedKStream<K, A> {
        TimeWindowedCogroupedKStream { groups, cut: Cut::Time(self), windows: Windowing::time(self) }
    }
}

impl CogroupWindows for CalendarWindows {
    type Cogrouped<K: Data, A: Data> = TimeWindowedCogroupedKStream<K, A>;

    fn cut<K: Data, A: Data>(self, groups: CogroupedKStream<K, A>) -> TimeWindowedCogroupedKStream<K, A> {
        TimeWindowedCogroupedKStream { groups, cut: Cut::Calendar(self), windows: Windowing::calendar(self) }
    }
}

impl CogroupWindows for SlidingWindows {
    type Cogrouped<K: Data, A: Data> = TimeWindowedCogroupedKStream<K, A>;

    fn cut<K: Data, A: Data>(self, groups: CogroupedKStream<K, A>) -> TimeWindowedCogroupedKStream<K, A> {
        TimeWindowedCogroupedKStream { groups, cut: Cut::Sliding(self), windows: Windowing::sliding(self) }
    }
}

impl CogroupWindows for SessionWindows {
    type Cogrouped<K: Data, A: Data> = SessionWindowedCogroupedKStream<K, A>;

    fn cut<K: Data, A: Data>(self, groups: CogroupedKStream<K, A>) -> SessionWindowedCogroupedKStream<K, A> {
        SessionWindowedCogroupedKStream { groups, windows: self }
    }
}

/// Grouped streams that share an aggregate in windows of time.
pub struct TimeWindowedCogroupedKStream<K, A> {
    groups: CogroupedKStream<K, A>,
    cut: Cut<K, A>,
    windows: Windowing,
}

impl<K: Data, A: Data> TimeWindowedCogroupedKStream<K, A> {
    /// Begins the row of each key and window with `init`.
    pub fn aggregate(&self, init: impl Fn() -> A + Send + Sync + 'static) -> KTable<Windowed<K>, A> {
        let init: Init<A> = Arc::new(init);
        self.groups.table(&init, &self.cut, Some(self.windows))
    }
}

/// Grouped streams that share an aggregate in sessions.
pub struct SessionWindowedCogroupedKStream<K, A> {
    groups: CogroupedKStream<K, A>,
    windows: SessionWindows,
}

impl<K: Data, A: Data> SessionWindowedCogroupedKStream<K, A> {
    /// Begins the row of each session with `init`. `merge` makes one row of two: `|key, row, later row|`.
    pub fn aggregate(
        &self,
        init: impl Fn() -> A + Send + Sync + 'static,
        merge: impl Fn(&K, A, A) -> A + Send + Sync + 'static,
    ) -> KTable<Session<K>, A> {
        let (init, cut): (Init<A>, Cut<K, A>) = (Arc::new(init), Cut::Session(self.windows, Arc::new(merge)));
        self.groups.table(&init, &cut, Some(Windowing::session(self.windows)))
    }
}
