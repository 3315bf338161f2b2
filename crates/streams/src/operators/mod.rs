//! What operators do with records. The rules are Kafka's, also where they surprise: which records are dropped, and which time a
//! result has.

mod aggregate;
mod exposure;
mod format;
mod joins;
mod process;
mod raw;
mod regroup;
mod repartition;
mod sink;
mod source;
mod suppress;
mod table;
mod updates;
mod view;
mod windows;

pub(crate) use aggregate::{aggregate, from_first, merge_aggregates, reduce};
pub(crate) use joins::{
    Meeting, Pairing, Response, Side, Subscription, copy_sink, join_global, join_table, joined, keep, meet_foreign,
    meet_records, meet_row, meet_self, merge_rows, receive, register, resolve, resolve_copied, response_sink,
    update_foreign,
};
pub use process::{
    Context, Finder, Finding, Forward, ForwardValues, KeyValueStore, Opening, Processor, ReadOnlyStore, Schedule, Use,
};
pub(crate) use process::{maintain, process, process_values, process_with, transform_rows, transformed};
pub use raw::RawSink;
pub(crate) use raw::{FetchedPart, raw_sink, raw_source};
pub(crate) use regroup::{aggregate_table, change_sink, change_source, select};
pub(crate) use repartition::shuffle;
pub(crate) use sink::{sink, sink_by, sink_each};
pub(crate) use source::{Clock, source};
pub use suppress::Suppressed;
pub(crate) use suppress::{released, suppress};
pub(crate) use table::{filter_rows, map_rows, table_source, to_stream, to_table, updates_only};
pub(crate) use view::{Lookup, filtered, mapped, stored};
pub(crate) use windows::{aggregate_sessions, aggregate_sliding, aggregate_windows};

use crate::chain::{Child, Flow, Node, Outputs, Port, Values};
use crate::plan::{Made, Maker};

/// Makes an operator from one stream to another that needs nothing of its task.
pub(crate) fn operator<K, V, K2, V2, N>(make: impl Fn(Outputs<K2, Values<V2>>) -> N + Send + Sync + 'static) -> Maker
where
    K: 'static,
    V: 'static,
    K2: 'static,
    V2: 'static,
    N: Node<K, Values<V>> + 'static,
{
    Maker::new::<()>(move |_, children| made::<K, Values<V>>(make(Outputs::new(children))))
}

/// Hides the types of an operator.
fn made<K: 'static, F: Flow>(node: impl Node<K, F> + 'static) -> Made {
    Made::Operator(Port::new::<K, F>(node))
}

/// Links the operators behind one.
fn next<K: 'static, F: Flow>(children: &[Child]) -> Outputs<K, F> {
    Outputs::new(children)
}
