//! Joins of tables by foreign key.

use super::KTable;
use crate::chain::Data;
use crate::operators::{
    Pairing, Response, Subscription, copy_sink, meet_foreign, receive, register, resolve, resolve_copied,
    response_sink, sink, source, stored, table_source, update_foreign,
};
use crate::plan::{JoinForeign, Operation};
use std::sync::Arc;

impl<K: Data, V: Data> KTable<K, V> {
    /// Joins each row with the row of the other table that `name` returns the key of. Rows without a partner are left out.
    pub fn join_foreign<F: Data, T: Data, R: Data>(
        &self,
        other: &KTable<F, T>,
        name: impl Fn(&K, &V) -> F + Send + Sync + 'static,
        join: impl Fn(&K, &V, &T) -> R + Send + Sync + 'static,
    ) -> KTable<K, R> {
        self.meet_foreign(other, false, name, move |key, row, other| Some(join(key, row?, other?)))
    }

    /// Joins each row with the row of the other table that `name` returns the key of, if there is one.
    pub fn left_join_foreign<F: Data, T: Data, R: Data>(
        &self,
        other: &KTable<F, T>,
        name: impl Fn(&K, &V) -> F + Send + Sync + 'static,
        join: impl Fn(&K, &V, Option<&T>) -> R + Send + Sync + 'static,
    ) -> KTable<K, R> {
        self.meet_foreign(other, true, name, move |key, row, other| Some(join(key, row?, other)))
    }

    /// Gives each change of a join by a foreign key the stamp of its cause, so that a stream which joins the result meets the row of
    /// its own time. That needs `ottla.time.model=ordered`, and stores the joining table twice. It belongs right behind the join.
    ///
    /// The topics and the state differ from those of Kafka Streams, so an application that has run cannot add or remove the call.
    pub fn in_time_order(self) -> Self {
        self.handle.say(|naming| naming.copies_rows = true);
        self
    }

    fn meet_foreign<F: Data, T: Data, R: Data>(
        &self,
        other: &KTable<F, T>,
        left: bool,
        name: impl Fn(&K, &V) -> F + Send + Sync + 'static,
        join: impl Fn(&K, Option<&V>, Option<&T>) -> Option<R> + Send + Sync + 'static,
    ) -> KTable<K, R> {
        let pair: Pairing<K, V, T, R> = Arc::new(move |key, row, other| Ok(join(key, row, other)));
        let naming = Arc::new(move |key: &K, row: &V| Ok(name(key, row)));
        let (table, foreign) = (self.handle.id, other.handle.id);
        let handle = self.handle.add(|id| {
            Operation::JoinForeign(Box::new(JoinForeign {
                table,
                foreign,
                register: register::<K, V, F>(naming.clone(), left),
                sink: sink::<Option<F>, Subscription>(),
                source: source::<Option<F>, Subscription>(None),
                receive: receive::<F>(),
                meet: meet_foreign::<K, F, T>(other.view.clone()),
                update: update_foreign::<K, F, T>(),
                response_sink: response_sink::<K, T>(),
                response_source: source::<K, Response<T>>(None),
                resolve: resolve::<K, V, F, T, R>(
                    id,
                    self.view.clone(),
                    if left { None } else { Some(naming) },
                    pair.clone(),
                ),
                copy_sink: copy_sink::<K, V>(),
                copied_source: source::<K, Vec<u8>>(None),
                resolve_copied: resolve_copied(pair),
                output: table_source::<K, R>(id),
            }))
        });
        let view = stored(handle.id);
        KTable::new(handle, view)
    }
}
