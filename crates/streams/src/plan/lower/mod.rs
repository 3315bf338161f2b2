//! From calls to the logical graph. Names and their numbers are given as Kafka Streams gives them, so that the topics and the
//! state of an application fit in both directions.

mod cogroup;
mod join_foreign;
mod join_streams;
mod join_tables;
mod joins;
mod sources;
mod streams;
mod tables;
mod windows;

use super::graph::{Graph, GraphNode, NodeId, Parents, Repartition, Write};
use super::physical::{Kind, Target, Topic};
use super::{AutoOffsetReset, Maker, Operation, Shuffle, Step, StepId, TopologyError, Windowing};
use crate::stores::{StoreKind, StoreSpec};
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};

const REPARTITION: &str = "-repartition";

/// How a table comes to its rows.
#[derive(Clone, Copy, Debug)]
pub(super) enum TableKind {
    /// From a topic or a stream; it has a store only if something needs it.
    Source,
    /// By an aggregate, which always has a store.
    Aggregate,
    /// Row by row from another table.
    Derived(StepId),
    /// Row by row from two tables.
    Joined(StepId, StepId),
    /// From another table, later.
    Suppressed(StepId),
}

/// What is known about a table.
#[derive(Clone, Debug)]
pub(super) struct TableState {
    pub(super) kind: TableKind,
    pub(super) store: Option<StoreSpec>,
    /// Whether the rows are stored.
    pub(super) kept: bool,
    /// Whether the operator hands on old values.
    pub(super) sends_old: bool,
    /// Whether a later operator has asked for old values with success.
    asked: bool,
    /// Whether it is computed from a table with a history.
    pub(super) has_history: bool,
    /// The store that encodes its keys for the propagation, if that has entries for it.
    pub(super) key_store: Option<String>,
    /// Whether one record can change both sides of this join of tables, or of a join that it reads.
    pub(super) shares_source: bool,
}

impl TableState {
    fn new(kind: TableKind, store: Option<StoreSpec>, kept: bool) -> TableState {
        TableState {
            kind,
            store,
            kept,
            sends_old: false,
            asked: false,
            has_history: false,
            key_store: None,
            shares_source: false,
        }
    }
}

/// The result of a step, for the steps that use it.
#[derive(Clone, Default)]
pub(super) struct Lowered {
    /// Name of the operator that later ones follow.
    name: String,
    node: NodeId,
    /// Sources of the sub-topology that this result is in.
    sources: BTreeSet<String>,
    /// Whether the key may have changed since the records were partitioned.
    changed: bool,
    /// Name of a group, which its repartition topic gets.
    group: Option<String>,
    /// The repartition topic that was made behind this result, by the name it was made for.
    shuffled: Option<(String, NodeId)>,
    pub(super) table: Option<TableState>,
    /// The windows in the keys.
    pub(super) windows: Option<Windowing>,
    /// The topic of the subscriptions of a join by a foreign key.
    pub(super) subscriptions: Option<Topic>,
}

impl Lowered {
    /// Whether it is a join of tables, or is computed from one row by row.
    pub(super) fn is_joined(&self, done: &[Lowered]) -> bool {
        match self.table.as_ref().map(|table| table.kind) {
            Some(TableKind::Joined(..)) => true,
            Some(TableKind::Derived(parent) | TableKind::Suppressed(parent)) => done[parent].is_joined(done),
            Some(TableKind::Source | TableKind::Aggregate) | None => self.subscriptions.is_some(),
        }
    }
}

/// The graph while calls are added to it.
pub(super) struct Lowering<'a> {
    steps: &'a [Step],
    next_number: u32,
    pub(super) graph: Graph,
    pub(super) done: Vec<Lowered>,
    /// Sources whose topics need the same number of partitions.
    pub(super) together: Vec<BTreeSet<String>>,
    /// Partitions of repartition topics, as far as the user has chosen them.
    pub(super) partitions: BTreeMap<String, i32>,
    /// Topics that have a source.
    read: BTreeSet<String>,
    /// Where topics begin, as far as the user has chosen that.
    pub(super) resets: BTreeMap<String, AutoOffsetReset>,
    pub(super) tables: BTreeSet<String>,
    /// The first call that cannot be carried out.
    pub(super) fault: Option<TopologyError>,
}

impl<'a> Lowering<'a> {
    /// Adds all calls in their order.
    pub(super) fn run(steps: &'a [Step]) -> Lowering<'a> {
        let mut lowering = Lowering {
            steps,
            next_number: 0,
            graph: Graph::new(),
            done: Vec::new(),
            together: Vec::new(),
            partitions: BTreeMap::new(),
            read: BTreeSet::new(),
            resets: BTreeMap::new(),
            tables: BTreeSet::new(),
            fault: None,
        };
        for (id, step) in steps.iter().enumerate() {
            let mut lowered = lowering.step(id, &step.operation);
            lowered.changed &= !step.naming.is_partitioned;
            if let Some(idle_ms) = step.naming.idle_ms {
                lowering.close_when_idle(&mut lowered, &step.operation, idle_ms);
            }
            if step.naming.emits_final && !matches!(step.operation, Operation::Aggregate { windows: Some(_), .. }) {
                let operator = lowered.name.clone();
                lowering.fault.get_or_insert(TopologyError::NotWindowed { operator });
            }
            if let Some(call) = step.misplaced() {
                let operator = lowered.name.clone();
                lowering.fault.get_or_insert(TopologyError::Misplaced { operator, call });
            }
            lowering.done.push(lowered);
        }
        lowering
    }

    fn step(&mut self, id: StepId, operation: &Operation) -> Lowered {
        match operation {
            Operation::Stream { topics, entry } => self.stream(id, topics, entry),
            Operation::Matching { pattern, entry } => self.matching(id, pattern, entry),
            Operation::Table { topic, entry, table } => self.table(id, topic, entry, table),
            Operation::GlobalTable { topic, entry, table, is_copy } => {
                self.global_table(id, topic, (entry, table), *is_copy)
            }
            Operation::Store { kind, window_ms } => self.store(id, *kind, *window_ms),
            Operation::Transform { of, prefix, changes, make } => self.transform(id, *of, prefix, *changes, make),
            Operation::Process { of, prefix, changes, stores, make } => {
                self.process(id, *of, (prefix, *changes), stores, make)
            }
            Operation::Split { of, branches, split, branch } => self.split(id, *of, *branches, split, branch),
            Operation::Branch { of, index } => self.branch(*of, *index),
            Operation::Merge { left, right, make } => self.merge(id, *left, *right, make),
            Operation::Repartition { of, shuffle } => self.repartition(id, *of, shuffle),
            Operation::Sink { of, to, make } => self.sink(id, *of, to, make),
            Operation::ToTable { of, shuffle, make } => self.table_of_stream(id, *of, shuffle, make),
            Operation::GroupBy { of, make } => self.group_by(id, *of, make),
            Operation::GroupByKey { of } => self.group_by_key(id, *of),
            Operation::Aggregate { group, prefix, windows, shuffle, make } => {
                self.aggregate(id, *group, prefix, *windows, (shuffle, make))
            }
            Operation::JoinTable { of, table, left, shuffle, make } => {
                self.join_table(id, [*of, *table], *left, shuffle, make)
            }
            Operation::JoinGlobal { of, left, make } => self.join_global(id, *of, *left, make),
            Operation::Cogroup(cogrouped) => self.cogroup(id, cogrouped),
            Operation::JoinForeign(join) => self.join_foreign(id, join),
            Operation::JoinStreams(join) => self.join_streams(id, join),
            Operation::JoinTables { tables, keeps, make } => self.join_tables(id, *tables, *keeps, make),
            Operation::Suppress { of, until_close, make } => self.suppress(id, *of, *until_close, make),
            Operation::Derive { of, prefix, stores, make } => self.derive(id, *of, prefix, stores, make),
            Operation::ToStream { of, make } => self.stream_of_table(id, *of, make),
            Operation::GroupTable { of, make } => self.group_table(id, *of, make),
            Operation::AggregateTable { group, prefix, sink, source, make } => {
                self.aggregate_table(id, *group, prefix, [sink, source, make])
            }
        }
    }

    fn processor_name(&self, id: StepId) -> Option<String> {
        self.steps[id].naming.processor.clone()
    }

    /// Returns a name with the next number.
    pub(super) fn number(&mut self, prefix: &str) -> String {
        let name = format!("{prefix}{:010}", self.next_number);
        self.next_number += 1;
        name
    }

    /// Returns the given name, or one with a number. A number is used up in both cases.
    fn name(&mut self, given: Option<&str>, prefix: &str) -> String {
        let generated = self.number(prefix);
        given.map_or(generated, str::to_owned)
    }

    /// Returns the given name with a suffix, or one with a number. A number is used up in both cases.
    fn name_with(&mut self, given: Option<&str>, suffix: &str, prefix: &str) -> String {
        let generated = self.number(prefix);
        given.map_or(generated, |given| format!("{given}{suffix}"))
    }

    /// Returns the store of a step, which gets a name with a number if the user has given none.
    fn own_store(&mut self, id: StepId, prefix: &str) -> StoreSpec {
        let name = match &self.steps[id].naming.store {
            Some(name) => name.clone(),
            None => self.number(&format!("{prefix}STATE-STORE-")),
        };
        self.store_called(id, name)
    }

    fn store_called(&self, id: StepId, name: String) -> StoreSpec {
        let naming = &self.steps[id].naming;
        let kind = naming.history_ms.map_or(StoreKind::Rows, StoreKind::Versioned);
        let (logged, cached) = (!naming.unlogged, !naming.uncached && naming.history_ms.is_none());
        StoreSpec {
            name,
            kind,
            logged,
            cached,
            in_memory: naming.in_memory,
            window_size: None,
            owner: id,
            source: None,
        }
    }

    /// Makes the node of a repartition topic. Three numbers are used up, whatever its operators are called.
    pub(super) fn repartition_node(&mut self, prefix: &str, shuffle: &Shuffle, mergeable: bool) -> GraphNode {
        let topic = if prefix.ends_with(REPARTITION) { prefix.to_owned() } else { format!("{prefix}{REPARTITION}") };
        let mut sink = self.number("KSTREAM-SINK-");
        let mut filter = self.number("KSTREAM-FILTER-");
        let mut source = self.number("KSTREAM-SOURCE-");
        if !is_generated(prefix) {
            (sink, filter, source) = (format!("{topic}-sink"), format!("{topic}-filter"), format!("{topic}-source"));
        }
        let internal = Topic { name: topic.clone(), internal: true };
        GraphNode {
            name: source.clone(),
            repartition: Some(Repartition { topic, mergeable, shuffle: shuffle.clone() }),
            writes: vec![
                write(&filter, Kind::Inner, Parents::Above, &shuffle.pass),
                write(&sink, Kind::Sink(Target::Topic(internal.clone())), Parents::These(vec![filter]), &shuffle.sink),
                write(&source, Kind::Source(vec![internal]), Parents::None, &shuffle.source),
            ],
            ..GraphNode::default()
        }
    }

    /// Notes that the topics of two results need the same number of partitions. Returns the sources of both.
    fn side_by_side(&mut self, one: &BTreeSet<String>, other: &BTreeSet<String>) -> BTreeSet<String> {
        let all: BTreeSet<String> = one.union(other).cloned().collect_tree();
        self.together.push(all.clone());
        all
    }

    /// Lets a table hand on old values. Without `force`, a table that is not stored refuses.
    pub(super) fn send_old(&mut self, of: StepId, force: bool) -> bool {
        let Some(state) = self.done[of].table.clone() else { return false };
        if state.asked {
            return true;
        }
        let sends = match state.kind {
            TableKind::Source if !force && !state.kept => return false,
            TableKind::Source | TableKind::Aggregate => true,
            TableKind::Joined(left, right) => {
                self.send_old(left, true);
                self.send_old(right, true);
                true
            }
            TableKind::Suppressed(parent) => self.send_old(parent, force),
            TableKind::Derived(_) if state.kept => true,
            TableKind::Derived(parent) => self.send_old(parent, force) || state.sends_old,
        };
        let state = self.table_state(of);
        state.sends_old |= sends;
        state.kept |= matches!(state.kind, TableKind::Source);
        state.asked = sends;
        sends
    }

    /// Returns the names of the stores that an operator uses. The rows of a table have to be stored for that.
    fn used_stores(&mut self, operator: &str, stores: &[StepId]) -> Vec<String> {
        let mut names = Vec::new();
        for of in stores {
            let state = self.table_state(*of);
            state.kept |= matches!(state.kind, TableKind::Source);
            match &state.store {
                Some(store) if state.kept && !matches!(state.kind, TableKind::Suppressed(_)) => {
                    names.push(store.name.clone());
                }
                _ => drop(self.fault.get_or_insert(TopologyError::NotStored { operator: operator.to_owned() })),
            }
        }
        names
    }

    /// Whether a table has a history.
    fn has_history(&self, of: StepId) -> bool {
        self.history_ms(of).is_some()
    }

    /// Returns for how long a table keeps old versions of its rows, if it does.
    fn history_ms(&self, of: StepId) -> Option<i64> {
        let table = self.done[of].table.as_ref()?;
        match (&table.store, table.kind) {
            (None, TableKind::Derived(parent)) => self.history_ms(parent),
            (store, _) => store.as_ref()?.kind.history_ms(),
        }
    }

    fn table_state(&mut self, of: StepId) -> &mut TableState {
        self.done[of].table.as_mut().expect("the types of the API allow this on tables only")
    }

    /// Returns the stores from which the rows of a table can be read, and makes the table store them if it does not yet.
    fn stores_to_read(&mut self, of: StepId) -> Vec<String> {
        let tables = self.read_tables(of);
        for table in &tables {
            let state = self.table_state(*table);
            state.kept |= matches!(state.kind, TableKind::Source);
        }
        tables.into_iter().filter_map(|table| self.store_spec(table)).map(|store| store.name.clone()).collect()
    }

    /// Returns a table, and the tables from which a reader computes its rows.
    fn read_tables(&self, of: StepId) -> Vec<StepId> {
        let (mut open, mut tables) = (vec![of], Vec::new());
        while let Some(next) = open.pop() {
            let Some(table) = self.done[next].table.as_ref().filter(|_| !tables.contains(&next)) else { continue };
            tables.push(next);
            match (table.kind, &table.store) {
                (TableKind::Derived(parent), None) | (TableKind::Suppressed(parent), _) => open.push(parent),
                (TableKind::Joined(left, right), None) => open.extend([right, left]),
                _ => {}
            }
        }
        tables
    }

    fn store_spec(&self, of: StepId) -> Option<&StoreSpec> {
        self.done[of].table.as_ref()?.store.as_ref()
    }
}

/// Whether Kafka Streams takes a name for one of its own.
fn is_generated(name: &str) -> bool {
    let number = name.len().checked_sub(11).and_then(|at| name.get(at..));
    name.starts_with("KSTREAM")
        && number.is_some_and(|text| text.starts_with('-') && text[1..].bytes().all(|byte| byte.is_ascii_digit()))
}

/// An operator with one maker and no store.
fn write(name: &str, kind: Kind, parents: Parents, make: &Maker) -> Write {
    Write { name: name.to_owned(), kind, parents, brings: None, makers: vec![make.clone()] }
}
