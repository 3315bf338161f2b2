//! Joins of tables by foreign key.

use super::{Lowered, Lowering, TableKind, TableState, write};
use crate::plan::graph::{Brings, GraphNode, NodeId, Parents, Write};
use crate::plan::physical::{Kind, Target, Topic};
use crate::plan::{JoinForeign, StepId};
use crate::stores::{StoreKind, StoreSpec};

const PROCESSOR: &str = "KTABLE-FK-JOIN-SUBSCRIPTION-PROCESSOR-";

/// The names of the operators, the topics and the store of a join.
struct ForeignJoinNames {
    subscriptions: Topic,
    register: String,
    sink: String,
    source: String,
    store: String,
    receive: String,
    meet: String,
    update: String,
    responses: Topic,
    response_sink: String,
    response_source: String,
    resolve: String,
    output: String,
}

impl Lowering<'_> {
    /// Adds the way of subscriptions to the other table, the way of answers back, and the joined table.
    pub(super) fn join_foreign(&mut self, id: StepId, join: &JoinForeign) -> Lowered {
        let JoinForeign { table, foreign, .. } = *join;
        self.send_old(foreign, true);
        self.send_old(table, true);
        let names = self.foreign_join_names(id);
        let kept = self.steps[id].naming.store.is_some();
        let result = self.own_store(id, "KTABLE-FK-JOIN-OUTPUT-");
        let windows = self.done[table].windows;
        let result = StoreSpec { window_size: windows.and_then(|windows| windows.size), ..result };
        let rows = self.stores_to_read(table);

        let from = Kind::Source(vec![names.responses.clone()]);
        let resolved = if self.steps[id].naming.copies_rows {
            // The first child of the table sends its record first.
            let to = Kind::Sink(Target::Topic(names.responses.clone()));
            let copied = write(&format!("{}-copies", names.response_sink), to, Parents::Above, &join.copy_sink);
            self.chained(self.done[table].node, copied, Vec::new());
            let sent = self.subscriptions(id, join, &names);
            let read =
                self.chained(sent, write(&names.response_source, from, Parents::None, &join.copied_source), Vec::new());
            let copy = self.store_called(id, format!("{}-rows", names.store));
            let brings = Some(Brings::Store(StoreSpec { kind: StoreKind::Rows, cached: false, ..copy }));
            let resolver = write(&names.resolve, Kind::Inner, Parents::Above, &join.resolve_copied);
            self.chained(read, Write { brings, ..resolver }, Vec::new())
        } else {
            let sent = self.subscriptions(id, join, &names);
            let source = write(&names.response_source, from, Parents::None, &join.response_source);
            let read = self.chained(sent, source, Vec::new());
            self.chained(read, write(&names.resolve, Kind::Inner, Parents::Above, &join.resolve), rows)
        };
        let kept_rows = write(&names.output, Kind::Inner, Parents::Above, &join.output);
        let node = self.chained(resolved, Write { brings: Some(Brings::Table(id)), ..kept_rows }, Vec::new());

        self.side_by_side(&self.done[foreign].sources.clone(), &[names.source].into());
        let sources = self.side_by_side(&self.done[table].sources.clone(), &[names.response_source].into());
        let table = Some(TableState::new(TableKind::Source, Some(result), kept));
        let subscriptions = Some(names.subscriptions);
        Lowered { name: names.output, node, sources, table, windows, subscriptions, ..Lowered::default() }
    }

    /// The fields take their numbers in Kafka Streams' order.
    fn foreign_join_names(&mut self, id: StepId) -> ForeignJoinNames {
        let given = self.processor_name(id);
        let mut name = |suffix: &str, prefix: &str| self.name_with(given.as_deref(), suffix, prefix);
        let topic = |name: String| Topic { name: name + "-topic", internal: true };
        ForeignJoinNames {
            subscriptions: topic(name("-subscription-registration", "KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-")),
            register: name("-subscription-registration-processor", "KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-"),
            sink: name("-subscription-registration-sink", "KTABLE-SINK-"),
            source: name("-subscription-registration-source", "KTABLE-SOURCE-"),
            store: name("-subscription-store", "KTABLE-FK-JOIN-SUBSCRIPTION-STATE-STORE-"),
            receive: name("-subscription-receive", PROCESSOR),
            meet: name("-subscription-join-foreign", PROCESSOR),
            update: name("-foreign-join-subscription", PROCESSOR),
            responses: topic(name("-subscription-response", "KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-")),
            response_sink: name("-subscription-response-sink", "KTABLE-SINK-"),
            response_source: name("-subscription-response-source", "KTABLE-SOURCE-"),
            resolve: name(
                "-subscription-response-resolver",
                "KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-RESOLVER-PROCESSOR-",
            ),
            output: name("-result", "KTABLE-FK-JOIN-OUTPUT-"),
        }
    }

    /// Adds the operators from the joining table to the sink of the responses, and returns that sink.
    fn subscriptions(&mut self, id: StepId, join: &JoinForeign, names: &ForeignJoinNames) -> NodeId {
        let store =
            StoreSpec { kind: StoreKind::Subscriptions, cached: false, ..self.store_called(id, names.store.clone()) };
        let brings = Some(Brings::Store(store));
        let foreign_rows = self.stores_to_read(join.foreign);
        let registered = write(&names.register, Kind::Inner, Parents::Above, &join.register);
        let mut last = self.chained(self.done[join.table].node, registered, Vec::new());
        let to = Kind::Sink(Target::Topic(names.subscriptions.clone()));
        last = self.chained(last, write(&names.sink, to, Parents::Above, &join.sink), Vec::new());
        let from = Kind::Source(vec![names.subscriptions.clone()]);
        last = self.chained(last, write(&names.source, from, Parents::None, &join.source), Vec::new());
        let received = write(&names.receive, Kind::Inner, Parents::Above, &join.receive);
        last = self.chained(last, Write { brings: brings.clone(), ..received }, Vec::new());
        last = self.chained(last, write(&names.meet, Kind::Inner, Parents::Above, &join.meet), foreign_rows);
        let updated = write(&names.update, Kind::Inner, Parents::Above, &join.update);
        let updates = self.chained(self.done[join.foreign].node, Write { brings, ..updated }, Vec::new());
        let to = Kind::Sink(Target::Topic(names.responses.clone()));
        let writes = vec![write(&names.response_sink, to, Parents::Above, &join.response_sink)];
        self.graph
            .add(&[last, updates], GraphNode { name: names.response_sink.clone(), writes, ..GraphNode::default() })
    }

    /// Adds a node with one operator, which may read stores of others.
    fn chained(&mut self, above: NodeId, write: Write, reads: Vec<String>) -> NodeId {
        let name = write.name.clone();
        let connects = if reads.is_empty() { Vec::new() } else { vec![(name.clone(), reads)] };
        self.graph.add(&[above], GraphNode { name, writes: vec![write], connects, ..GraphNode::default() })
    }
}
