//! Joins of tables by foreign key.

use super::{Lowered, Lowering, TableKind, TableState, write};
use crate::plan::graph::{Brings, GraphNode, NodeId, Parents, Write};
use crate::plan::physical::{Kind, Target, Topic};
use crate::plan::{JoinForeign, StepId};
use crate::stores::{StoreKind, StoreSpec};

const PROCESSOR: &str = "KTABLE-FK-JOIN-SUBSCRIPTION-PROCESSOR-";

impl Lowering<'_> {
    /// Adds the way of subscriptions to the other table, the way of answers back, and the joined table.
    pub(super) fn join_foreign(&mut self, id: StepId, join: &JoinForeign) -> Lowered {
        let JoinForeign { table, foreign, .. } = *join;
        self.send_old(foreign, true);
        self.send_old(table, true);
        let given = self.processor_name(id);
        let mut name = |suffix: &str, prefix: &str| self.name_with(given.as_deref(), suffix, prefix);
        let subscriptions = name("-subscription-registration", "KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-") + "-topic";
        let register = name("-subscription-registration-processor", "KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-");
        let sink = name("-subscription-registration-sink", "KTABLE-SINK-");
        let source = name("-subscription-registration-source", "KTABLE-SOURCE-");
        let store = name("-subscription-store", "KTABLE-FK-JOIN-SUBSCRIPTION-STATE-STORE-");
        let receive = name("-subscription-receive", PROCESSOR);
        let meet = name("-subscription-join-foreign", PROCESSOR);
        let update = name("-foreign-join-subscription", PROCESSOR);
        let responses = name("-subscription-response", "KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-") + "-topic";
        let response_sink = name("-subscription-response-sink", "KTABLE-SINK-");
        let response_source = name("-subscription-response-source", "KTABLE-SOURCE-");
        let resolve =
            name("-subscription-response-resolver", "KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-RESOLVER-PROCESSOR-");
        let output = name("-result", "KTABLE-FK-JOIN-OUTPUT-");
        let kept = self.steps[id].naming.store.is_some();
        let result = self.own_store(id, "KTABLE-FK-JOIN-OUTPUT-");
        let windows = self.done[table].windows;
        let result = StoreSpec { window_size: windows.and_then(|windows| windows.size), ..result };

        let store = StoreSpec { kind: StoreKind::Subscriptions, cached: false, ..self.store_called(id, store) };
        let (rows, foreign_rows) = (self.stores_to_read(table), self.stores_to_read(foreign));
        let [subscriptions, responses] = [subscriptions, responses].map(|name| Topic { name, internal: true });
        let of_subscriptions = Some(Brings::Store(store));
        let registered = write(&register, Kind::Inner, Parents::Above, &join.register);
        let mut last = self.chained(self.done[table].node, registered, Vec::new());
        let to = Kind::Sink(Target::Topic(subscriptions.clone()));
        last = self.chained(last, write(&sink, to, Parents::Above, &join.sink), Vec::new());
        let from = Kind::Source(vec![subscriptions]);
        last = self.chained(last, write(&source, from, Parents::None, &join.source), Vec::new());
        let received = write(&receive, Kind::Inner, Parents::Above, &join.receive);
        last = self.chained(last, Write { brings: of_subscriptions.clone(), ..received }, Vec::new());
        last = self.chained(last, write(&meet, Kind::Inner, Parents::Above, &join.meet), foreign_rows);
        let updated = write(&update, Kind::Inner, Parents::Above, &join.update);
        let updates = self.chained(self.done[foreign].node, Write { brings: of_subscriptions, ..updated }, Vec::new());
        let to = Kind::Sink(Target::Topic(responses.clone()));
        let writes = vec![write(&response_sink, to, Parents::Above, &join.response_sink)];
        last = self.graph.add(&[last, updates], GraphNode { name: response_sink, writes, ..GraphNode::default() });
        let from = Kind::Source(vec![responses]);
        last = self.chained(last, write(&response_source, from, Parents::None, &join.response_source), Vec::new());
        last = self.chained(last, write(&resolve, Kind::Inner, Parents::Above, &join.resolve), rows);
        let kept_rows = write(&output, Kind::Inner, Parents::Above, &join.output);
        let node = self.chained(last, Write { brings: Some(Brings::Table(id)), ..kept_rows }, Vec::new());

        self.side_by_side(&self.done[foreign].sources.clone(), &[source].into());
        let sources = self.side_by_side(&self.done[table].sources.clone(), &[response_source].into());
        let table = Some(TableState::new(TableKind::Source, Some(result), kept));
        Lowered { name: output, node, sources, table, windows, ..Lowered::default() }
    }

    /// Adds a node with one operator, which may read stores of others.
    fn chained(&mut self, above: NodeId, write: Write, reads: Vec<String>) -> NodeId {
        let name = write.name.clone();
        let connects = if reads.is_empty() { Vec::new() } else { vec![(name.clone(), reads)] };
        self.graph.add(&[above], GraphNode { name, writes: vec![write], connects, ..GraphNode::default() })
    }
}
