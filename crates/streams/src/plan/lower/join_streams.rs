//! Joins of two streams.

use super::{Lowered, Lowering, write};
use crate::plan::graph::{Alone, Brings, GraphNode, NodeId, Parents, Write};
use crate::plan::physical::Kind;
use crate::plan::step::JoinStreams;
use crate::plan::{Maker, StepId};
use crate::stores::{Kept, StoreKind, StoreSpec};

impl Lowering<'_> {
    /// Adds an operator for each side that keeps its records, one for each side that joins them with those of the other, and one
    /// for the results of both.
    pub(super) fn join_streams(&mut self, id: StepId, join: &JoinStreams) -> Lowered {
        let given = self.processor_name(id);
        let given = given.as_deref();
        let [left, right] = [(join.left, "-left", &join.shuffles[0]), (join.right, "-right", &join.shuffles[1])].map(
            |(side, suffix, shuffle)| {
                let prefix = given.map_or_else(|| self.done[side].name.clone(), |given| format!("{given}{suffix}"));
                self.shuffled_for_join(side, &prefix, shuffle)
            },
        );
        let sources = self.side_by_side(&left.sources, &right.sources);
        let [left_kept, right_kept] = join.keeps;
        let this_window = self.name_with(given, "-this-windowed", "KSTREAM-WINDOWED-");
        let other_window = self.name_with(given, "-other-windowed", "KSTREAM-WINDOWED-");
        let this_number = self.number(if right_kept { "KSTREAM-OUTERTHIS-" } else { "KSTREAM-JOINTHIS-" });
        let other_number = self.number(if left_kept { "KSTREAM-OUTEROTHER-" } else { "KSTREAM-JOINOTHER-" });
        let this_suffix = if right_kept { "-outer-this-join" } else { "-this-join" };
        let other_suffix = if left_kept { "-outer-other-join" } else { "-other-join" };
        let called = |suffix: &str, number: &str| given.map_or(number.to_owned(), |given| format!("{given}{suffix}"));
        let (this, other) = (called(this_suffix, &this_number), called(other_suffix, &other_number));
        let name = self.name_with(given, "-merge", "KSTREAM-MERGE-");

        let base = self.steps[id].naming.store.clone();
        let stored = |suffix: &str, number: &str| match &base {
            Some(base) => format!("{base}{suffix}-store"),
            None => format!("{number}-store"),
        };
        let kept = Kept { retention_ms: join.windows.retention_ms(), emits_final: false };
        let records =
            |name: String| StoreSpec { kind: StoreKind::Records(kept), cached: false, ..self.store_called(id, name) };
        let (this_store, other_store) =
            (records(stored(this_suffix, &this_number)), records(stored(other_suffix, &other_number)));
        let waiting = (left_kept && !join.windows.is_eager).then(|| {
            let digits = &this_number[this_number.len() - 10..];
            let suffix = if right_kept { "-outer-shared-join" } else { "-left-shared-join" };
            let name = stored(suffix, &format!("KSTREAM-OUTERSHARED-{digits}"));
            StoreSpec { kind: StoreKind::Unmatched, cached: false, ..self.store_called(id, name) }
        });

        self.keep_records(left.node, &this_window, &this_store, &join.keep[0]);
        let other_node = self.keep_records(right.node, &other_window, &other_store, &join.keep[1]);
        let merged = Parents::These(vec![this.clone(), other.clone()]);
        let writes = vec![
            write(&this, Kind::Inner, Parents::These(vec![this_window.clone()]), &join.meet[0]),
            write(&other, Kind::Inner, Parents::These(vec![other_window]), &join.meet[1]),
            write(&name, Kind::Inner, merged, &join.merge),
        ];
        let with_waiting = |store: &StoreSpec| -> Vec<String> {
            [Some(store), waiting.as_ref()].into_iter().flatten().map(|store| store.name.clone()).collect()
        };
        let connects = vec![(this, with_waiting(&other_store)), (other, with_waiting(&this_store))];
        let alone = join.alone.as_ref().map(|make| Alone {
            unneeded: other_node,
            write: write(&name, Kind::Inner, Parents::These(vec![this_window]), make),
            store: this_store.name.clone(),
        });
        let node = GraphNode {
            name: name.clone(),
            takes_null_keys: left_kept || right_kept,
            writes,
            connects,
            store: waiting,
            alone,
            ..GraphNode::default()
        };
        let node = self.graph.add(&[left.node, right.node], node);
        Lowered { name, node, sources, ..Lowered::default() }
    }

    fn keep_records(&mut self, above: NodeId, name: &str, store: &StoreSpec, make: &Maker) -> NodeId {
        let brings = Some(Brings::Store(store.clone()));
        let writes = vec![Write { brings, ..write(name, Kind::Inner, Parents::Above, make) }];
        self.graph.add(&[above], GraphNode { name: name.to_owned(), writes, ..GraphNode::default() })
    }
}
