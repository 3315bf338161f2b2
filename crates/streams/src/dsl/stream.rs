//! Streams of records.

use super::handle::{Handle, Written};
use super::{GlobalKTable, KGroupedStream, KTable};
use crate::chain::{Act, At, Cx, Data, Failure, Outputs, Record, Values};
use crate::operators::{
    Forward, ForwardValues, Opening, Processor, RawSink, join_global, join_table, operator, process, process_values,
    process_with, raw_sink, shuffle, sink, sink_by, sink_each, stored, to_table,
};
use crate::plan::{AutoOffsetReset, Effect, Maker, Operation, Target, Topic};
use ottla_client::Encode;
use std::marker::PhantomData;
use std::sync::Arc;

/// A stream of records. Closures get the key and the value by reference, in this order.
pub struct KStream<K, V> {
    pub(crate) handle: Handle,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K, V> Clone for KStream<K, V> {
    fn clone(&self) -> Self {
        KStream { handle: self.handle.clone(), types: PhantomData }
    }
}

impl<K, V> KStream<K, V> {
    pub(crate) fn new(handle: Handle) -> KStream<K, V> {
        KStream { handle, types: PhantomData }
    }

    /// Names the operator that this stream comes from, or the repartition topic of `repartition`.
    pub fn named(self, name: &str) -> Self {
        self.handle.say(|naming| naming.processor = Some(name.to_owned()));
        self
    }
}

impl<K, V> KStream<K, V> {
    /// Sets where this source begins in partitions of which the application has committed no offset. It belongs right behind
    /// `stream`. Without it, a source begins at the first record.
    pub fn offset_reset(self, reset: AutoOffsetReset) -> Self {
        self.handle.say(|naming| naming.reset = Some(reset));
        self
    }

    /// Declares that records with equal keys are still in one partition, although their keys have changed (KIP-759). Joins and
    /// aggregates of this stream then need no repartition topic. Their results are wrong if the declaration is wrong.
    pub fn mark_as_partitioned(self) -> Self {
        self.handle.say(|naming| naming.is_partitioned = true);
        self
    }
}

impl<K: 'static, V: 'static> KStream<K, V> {
    fn transform<K2, V2>(&self, prefix: &'static str, changes: Effect, make: Maker) -> KStream<K2, V2> {
        let of = self.handle.id;
        KStream::new(self.handle.add(|_| Operation::Transform { of, prefix, changes, make }))
    }

    /// Writes the bytes that a closure makes of each record to a topic.
    #[doc(hidden)]
    pub fn to_raw(
        &self,
        topic: &str,
        write: impl Fn(Record<'_, K, V>, &mut RawSink<'_>) -> Result<(), Failure> + Send + Sync + 'static,
    ) -> Written<(), ()> {
        let to = Target::Topic(Topic { name: topic.to_owned(), internal: false });
        let of = self.handle.id;
        Written::new(self.handle.add(|_| Operation::Sink { of, to, make: raw_sink(write) }))
    }

    /// Keeps the records for which the closure returns true.
    pub fn filter(&self, keep: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> KStream<K, V> {
        self.try_filter(move |key, value| Ok(keep(key, value)))
    }

    /// Like [`filter`](Self::filter), with a closure that can fail.
    pub fn try_filter(&self, keep: impl Fn(&K, &V) -> Result<bool, Failure> + Send + Sync + 'static) -> KStream<K, V> {
        let keep = Arc::new(keep);
        let make = operator(move |next: Outputs<K, Values<V>>| {
            let keep = keep.clone();
            Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| match keep(key, value)? {
                true => next.forward(cx, key, value, at),
                false => Ok(()),
            })
        });
        self.transform("KSTREAM-FILTER-", Effect::Nothing, make)
    }

    /// Replaces each value.
    pub fn map_values<R: 'static>(&self, map: impl Fn(&K, &V) -> R + Send + Sync + 'static) -> KStream<K, R> {
        self.try_map_values(move |key, value| Ok(map(key, value)))
    }

    /// Like [`map_values`](Self::map_values), with a closure that can fail.
    pub fn try_map_values<R: 'static>(
        &self,
        map: impl Fn(&K, &V) -> Result<R, Failure> + Send + Sync + 'static,
    ) -> KStream<K, R> {
        let map = Arc::new(map);
        let make = operator(move |next: Outputs<K, Values<R>>| {
            let map = map.clone();
            Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| next.forward(cx, key, &map(key, value)?, at))
        });
        self.transform("KSTREAM-MAPVALUES-", Effect::NewValue, make)
    }

    /// Replaces each record's key and value.
    pub fn map<K2: 'static, V2: 'static>(
        &self,
        map: impl Fn(&K, &V) -> (K2, V2) + Send + Sync + 'static,
    ) -> KStream<K2, V2> {
        self.try_map(move |key, value| Ok(map(key, value)))
    }

    /// Like [`map`](Self::map), with a closure that can fail.
    pub fn try_map<K2: 'static, V2: 'static>(
        &self,
        map: impl Fn(&K, &V) -> Result<(K2, V2), Failure> + Send + Sync + 'static,
    ) -> KStream<K2, V2> {
        let map = Arc::new(map);
        let make = operator(move |next: Outputs<K2, Values<V2>>| {
            let map = map.clone();
            Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
                let (key, value) = map(key, value)?;
                next.forward(cx, &key, &value, at)
            })
        });
        self.transform("KSTREAM-MAP-", Effect::NewKey, make)
    }

    /// Turns each record into any number of records: the closure pushes keys and values.
    pub fn flat_map<K2: 'static, V2: 'static>(
        &self,
        map: impl Fn(&K, &V, &mut Vec<(K2, V2)>) + Send + Sync + 'static,
    ) -> KStream<K2, V2> {
        let map = Arc::new(map);
        let make = operator(move |next: Outputs<K2, Values<V2>>| {
            let map = map.clone();
            Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
                let mut out = Vec::new();
                map(key, value, &mut out);
                out.iter().try_for_each(|(key, value)| next.forward(cx, key, value, at))
            })
        });
        self.transform("KSTREAM-FLATMAP-", Effect::NewKey, make)
    }

    /// Turns each value into any number of values, which the closure pushes.
    pub fn flat_map_values<R: 'static>(
        &self,
        map: impl Fn(&K, &V, &mut Vec<R>) + Send + Sync + 'static,
    ) -> KStream<K, R> {
        let map = Arc::new(map);
        let make = operator(move |next: Outputs<K, Values<R>>| {
            let map = map.clone();
            Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
                let mut out = Vec::new();
                map(key, value, &mut out);
                out.iter().try_for_each(|value| next.forward(cx, key, value, at))
            })
        });
        self.transform("KSTREAM-FLATMAPVALUES-", Effect::NewValue, make)
    }

    /// Replaces each key.
    pub fn select_key<K2: 'static>(&self, select: impl Fn(&K, &V) -> K2 + Send + Sync + 'static) -> KStream<K2, V> {
        self.transform("KSTREAM-KEY-SELECT-", Effect::NewKey, new_key(select))
    }

    /// Calls the closure with each record, and hands the record on.
    pub fn peek(&self, look: impl Fn(&K, &V) + Send + Sync + 'static) -> KStream<K, V> {
        let look = Arc::new(look);
        let make = operator(move |next: Outputs<K, Values<V>>| {
            let look = look.clone();
            Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
                look(key, value);
                next.forward(cx, key, value, at)
            })
        });
        self.transform("KSTREAM-PEEK-", Effect::Nothing, make)
    }

    /// Calls the closure with each record.
    pub fn for_each(&self, run: impl Fn(&K, &V) + Send + Sync + 'static) -> Written<K, V> {
        let run = Arc::new(run);
        let make = operator(move |_: Outputs<K, Values<V>>| {
            let run = run.clone();
            Act(move |_: &Cx, key: &K, value: &V, _: At<'_>| {
                run(key, value);
                Ok(())
            })
        });
        Written::new(self.transform::<K, V>("KSTREAM-FOREACH-", Effect::Nothing, make).handle)
    }

    /// Sends each record to the stream whose index the closure returns. The pattern on the left says how many there are; a
    /// larger index drops the record.
    pub fn split<const N: usize>(
        &self,
        choose: impl Fn(&K, &V) -> usize + Send + Sync + 'static,
    ) -> [KStream<K, V>; N] {
        let choose = Arc::new(choose);
        let split = operator(move |next: Outputs<K, Values<V>>| {
            let choose = choose.clone();
            Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| next.forward_to(choose(key, value), cx, key, value, at))
        });
        let of = self.handle.id;
        let split = self.handle.add(|_| Operation::Split { of, branches: N, split, branch: pass::<K, V>() });
        std::array::from_fn(|index| KStream::new(split.add(|_| Operation::Branch { of: split.id, index })))
    }

    /// Returns one stream with the records of both.
    pub fn merge(&self, other: &KStream<K, V>) -> KStream<K, V> {
        let (left, right) = (self.handle.id, other.handle.id);
        KStream::new(self.handle.add(|_| Operation::Merge { left, right, make: pass::<K, V>() }))
    }

    /// Calls the closure with each record and the stores it names. What it hands on is delivered when it returns.
    pub fn process<S: Opening, K2: 'static, V2: 'static>(
        &self,
        stores: &S,
        run: impl for<'a> Fn(Record<'a, K, V>, S::Open<'a>, &mut Forward<K2, V2>) + Send + Sync + 'static,
    ) -> KStream<K2, V2> {
        self.processed(stores, process(stores, run))
    }

    /// Like [`process`](Self::process), but the results keep the key of their record. So no repartition follows.
    pub fn process_values<S: Opening, R: 'static>(
        &self,
        stores: &S,
        run: impl for<'a> Fn(Record<'a, K, V>, S::Open<'a>, &mut ForwardValues<R>) + Send + Sync + 'static,
    ) -> KStream<K, R> {
        let (of, stores, make) = (self.handle.id, stores.steps(), process_values(stores, run));
        let (prefix, changes) = ("KSTREAM-PROCESSVALUES-", Effect::NewValue);
        KStream::new(self.handle.add(|_| Operation::Process { of, prefix, changes, stores, make }))
    }

    fn processed<K2, V2>(&self, stores: &impl Opening, make: Maker) -> KStream<K2, V2> {
        let (of, stores) = (self.handle.id, stores.steps());
        let (prefix, changes) = ("KSTREAM-PROCESSOR-", Effect::NewKey);
        KStream::new(self.handle.add(|_| Operation::Process { of, prefix, changes, stores, make }))
    }

    /// Handles each record with a [`Processor`], which can also run when time has passed. Each task makes its own.
    pub fn process_with<S: Opening, P: Processor<K, V, S>>(
        &self,
        stores: &S,
        make: impl Fn() -> P + Send + Sync + 'static,
    ) -> KStream<P::Key, P::Value> {
        self.processed(stores, process_with(stores, make))
    }
}

impl<K: Encode + 'static, V: Encode + 'static> KStream<K, V> {
    /// Writes the records to a topic.
    pub fn to(&self, topic: &str) -> Written<K, V> {
        let to = Target::Topic(Topic { name: topic.to_owned(), internal: false });
        let of = self.handle.id;
        Written::new(self.handle.add(|_| Operation::Sink { of, to, make: sink::<K, V>() }))
    }

    /// Writes each record to the topic that the closure names.
    pub fn to_each(&self, topic: impl Fn(&K, &V) -> String + Send + Sync + 'static) -> Written<K, V> {
        let of = self.handle.id;
        Written::new(self.handle.add(|_| Operation::Sink { of, to: Target::Each, make: sink_each(topic) }))
    }
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Sends the records through a topic of the application, so that equal keys meet in one partition.
    pub fn repartition(&self) -> KStream<K, V> {
        let of = self.handle.id;
        KStream::new(self.handle.add(|_| Operation::Repartition { of, shuffle: shuffle::<K, V>() }))
    }

    /// Sets how many partitions the topic of `repartition` has, behind which it belongs. Without it, there are as many as in the
    /// topics that the records come from.
    pub fn partitions(self, partitions: u16) -> KStream<K, V> {
        self.handle.say(|naming| naming.partitions = Some(i32::from(partitions.max(1))));
        self
    }

    /// Has a closure choose the partition of each record of `repartition`, behind which it belongs: `|key, value, partitions|`. Records
    /// of one key have to meet in one partition.
    pub fn partitioned_by(self, choose: impl Fn(&K, &V, i32) -> i32 + Send + Sync + 'static) -> KStream<K, V> {
        self.handle.say(|naming| naming.sink = Some(sink_by(choose)));
        self
    }

    /// Returns the table in which each record replaces the row of its key, and null deletes it.
    pub fn to_table(&self) -> KTable<K, V> {
        let of = self.handle.id;
        let shuffle = shuffle::<K, V>();
        let handle = self.handle.add(|id| Operation::ToTable { of, shuffle, make: to_table::<K, V>(id) });
        let view = stored(handle.id);
        KTable::new(handle, view)
    }

    /// Groups the records by the key that the closure returns.
    pub fn group_by<K2: Data>(&self, select: impl Fn(&K, &V) -> K2 + Send + Sync + 'static) -> KGroupedStream<K2, V> {
        let of = self.handle.id;
        KGroupedStream::new(self.handle.add(|_| Operation::GroupBy { of, make: new_key(select) }))
    }

    /// Groups the records by their key.
    pub fn group_by_key(&self) -> KGroupedStream<K, V> {
        let of = self.handle.id;
        KGroupedStream::new(self.handle.add(|_| Operation::GroupByKey { of }))
    }

    /// Joins each record with the row of its key. Records without a partner are dropped.
    pub fn join_table<T: Data, R: 'static>(
        &self,
        table: &KTable<K, T>,
        join: impl Fn(&K, &V, &T) -> R + Send + Sync + 'static,
    ) -> KStream<K, R> {
        self.meet(table, false, move |key, value, row| row.map(|row| join(key, value, row)))
    }

    /// Joins each record with the row of its key, if there is one.
    pub fn left_join_table<T: Data, R: 'static>(
        &self,
        table: &KTable<K, T>,
        join: impl Fn(&K, &V, Option<&T>) -> R + Send + Sync + 'static,
    ) -> KStream<K, R> {
        self.meet(table, true, move |key, value, row| Some(join(key, value, row)))
    }

    fn meet<T: Data, R: 'static>(
        &self,
        table: &KTable<K, T>,
        left: bool,
        join: impl Fn(&K, &V, Option<&T>) -> Option<R> + Send + Sync + 'static,
    ) -> KStream<K, R> {
        let make =
            join_table(table.view.clone(), left, move |key: &K, value: &V, row: Option<&T>| Ok(join(key, value, row)));
        let (of, table, shuffle) = (self.handle.id, table.handle.id, shuffle::<K, V>());
        KStream::new(self.handle.add(|_| Operation::JoinTable { of, table, left, shuffle, make }))
    }
}

impl<K: 'static, V: Data> KStream<K, V> {
    /// Joins each record with the row that `select` names. Records without a partner are dropped.
    pub fn join_global<G: Data, T: Data, R: 'static>(
        &self,
        table: &GlobalKTable<G, T>,
        select: impl Fn(&K, &V) -> G + Send + Sync + 'static,
        join: impl Fn(&K, &V, &T) -> R + Send + Sync + 'static,
    ) -> KStream<K, R> {
        self.meet_global(table, false, select, move |key, value, row| row.map(|row| join(key, value, row)))
    }

    /// Joins each record with the row that `select` names, if there is one.
    pub fn left_join_global<G: Data, T: Data, R: 'static>(
        &self,
        table: &GlobalKTable<G, T>,
        select: impl Fn(&K, &V) -> G + Send + Sync + 'static,
        join: impl Fn(&K, &V, Option<&T>) -> R + Send + Sync + 'static,
    ) -> KStream<K, R> {
        self.meet_global(table, true, select, move |key, value, row| Some(join(key, value, row)))
    }

    fn meet_global<G: Data, T: Data, R: 'static>(
        &self,
        table: &GlobalKTable<G, T>,
        left: bool,
        select: impl Fn(&K, &V) -> G + Send + Sync + 'static,
        join: impl Fn(&K, &V, Option<&T>) -> Option<R> + Send + Sync + 'static,
    ) -> KStream<K, R> {
        let select = move |key: &K, value: &V| Ok(select(key, value));
        let make = join_global(table.view.clone(), left, select, move |key: &K, value: &V, row: Option<&T>| {
            Ok(join(key, value, row))
        });
        let of = self.handle.id;
        KStream::new(self.handle.add(|_| Operation::JoinGlobal { of, left, make }))
    }
}

/// Makes an operator that hands everything on.
fn pass<K: 'static, V: 'static>() -> Maker {
    operator(|next: Outputs<K, Values<V>>| {
        Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| next.forward(cx, key, value, at))
    })
}

fn new_key<K: 'static, V: 'static, K2: 'static>(select: impl Fn(&K, &V) -> K2 + Send + Sync + 'static) -> Maker {
    let select = Arc::new(select);
    operator(move |next: Outputs<K2, Values<V>>| {
        let select = select.clone();
        Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| next.forward(cx, &select(key, value), value, at))
    })
}
