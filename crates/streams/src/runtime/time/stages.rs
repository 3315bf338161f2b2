//! Which sub-topologies, of this application and of others, write the topics that this application reads.

use crate::chain::{STREAM_RANK, TABLE_RANK, name_hash};
use crate::plan::{Kind, Plan, Target, Topology};
use std::collections::{BTreeMap, BTreeSet};

/// What an application with `ottla.time.model=watermarks` or `ordered` knows about its topics beyond its topology.
#[derive(Clone, Default, Debug)]
pub struct Lineage {
    /// The applications that write its inputs, and those that write their inputs in turn. It waits for them while they are behind,
    /// paused or down. For any other writer it waits only `ottla.time.idle.ms`.
    pub writers: Vec<TopicWriter>,
    /// Inputs that it reads as streams, although each record replaces the row of its key.
    pub tables: Vec<String>,
    /// Whether its results get timestamps that are unrelated to those of its rows. They are stamped anew then.
    pub retimes_results: bool,
    /// Stores that the application lacked when it ran without `ottla.topics.check`. Their changelog topics were not lost then.
    pub added_stores: Vec<String>,
}

/// Another application with watermarks.
#[derive(Clone, Debug)]
pub struct TopicWriter {
    /// Its `application.id`.
    pub application: String,
    /// What [`TimeReport::waits_for`](super::TimeReport::waits_for) calls it, such as "the query totals".
    pub title: String,
    /// Its topology.
    pub topology: Topology,
}

/// A sub-topology of some application.
#[derive(Clone, Debug)]
pub(super) struct TopologyStage {
    pub(super) id: u32,
    pub(super) application: String,
    /// None for a stage of this application.
    pub(super) title: Option<String>,
    /// Each topic with the stages that write it.
    pub(super) inputs: Vec<(String, Vec<u32>)>,
    pub(super) outputs: Vec<String>,
}

/// The stages of this application and those before it. Each stands behind its writers.
#[derive(Debug)]
pub(in crate::runtime) struct StageGraph {
    pub(super) stages: Vec<TopologyStage>,
    /// The inputs that are no repartition topics, in the order of the topology.
    pub(super) sources: Vec<String>,
    tables: BTreeSet<String>,
    /// The sub-topologies whose results are stamped anew.
    retimed: BTreeSet<usize>,
}

/// Returns the number by which headers name a sub-topology. It is never 0.
pub(in crate::runtime) fn writer_id(application: &str, group: usize) -> u32 {
    name_hash(&format!("{application} {group}")).max(1)
}

fn stages_of(plan: &Plan, application: &str, title: Option<&str>) -> Vec<TopologyStage> {
    let stage = |(number, group): (usize, &Vec<usize>)| {
        let inputs = group.iter().flat_map(|id| plan.topics(*id));
        let output = |id: &usize| match &plan.processors[*id].kind {
            Kind::Sink(Target::Topic(topic)) => Some(topic.full_name(application)),
            Kind::Sink(Target::Each) | Kind::Inner | Kind::Source(_) | Kind::Pattern(_) | Kind::GlobalSource(_) => None,
        };
        TopologyStage {
            id: writer_id(application, number),
            application: application.to_owned(),
            title: title.map(str::to_owned),
            inputs: inputs.map(|topic| (topic.full_name(application), Vec::new())).collect(),
            outputs: group.iter().filter_map(output).collect(),
        }
    };
    plan.groups.iter().enumerate().filter(|(_, group)| !plan.is_global(group)).map(stage).collect()
}

/// Returns the stages that rows of a stage can reach, itself included.
fn downstream(stages: &[TopologyStage], first: usize) -> BTreeSet<usize> {
    let (mut reached, mut open) = (BTreeSet::from([first]), vec![first]);
    while let Some(writer) = open.pop() {
        let reads = |at: &usize| stages[*at].inputs.iter().any(|(topic, _)| stages[writer].outputs.contains(topic));
        open.extend((0..stages.len()).filter(reads).filter(|reader| reached.insert(*reader)));
    }
    reached
}

/// Adds the stages of other applications, and returns all stages with their writers. Each stands behind its writers.
pub(super) fn linked<'a>(
    mut stages: Vec<TopologyStage>,
    others: impl Iterator<Item = &'a TopicWriter>,
) -> Vec<TopologyStage> {
    stages.extend(others.flat_map(|it| stages_of(&it.topology.0, &it.application, Some(&it.title))));
    let reached: Vec<_> = (0..stages.len()).map(|at| downstream(&stages, at)).collect();
    let outputs: Vec<_> = stages.iter().map(|stage| (stage.id, stage.outputs.clone())).collect();
    for (reader, stage) in stages.iter_mut().enumerate() {
        // Stages in a cycle, as of a join by a foreign key, would wait for each other without end.
        let before = || outputs.iter().enumerate().filter(|(writer, _)| !reached[reader].contains(writer));
        for (topic, writers) in &mut stage.inputs {
            writers.extend(before().filter(|(_, (_, topics))| topics.contains(topic)).map(|(_, (id, _))| *id));
        }
    }
    // A writer reaches all that its reader reaches, and itself.
    let mut stages: Vec<_> = reached.iter().map(BTreeSet::len).zip(stages).collect();
    stages.sort_by_key(|(reached, _)| std::cmp::Reverse(*reached));
    stages.into_iter().map(|(_, stage)| stage).collect()
}

impl StageGraph {
    pub(in crate::runtime) fn new(plan: &Plan, application: &str, lineage: &Lineage) -> StageGraph {
        let others = lineage.writers.iter().filter(|writer| writer.application != application);
        let sources = (0..plan.processors.len()).flat_map(|id| plan.topics(id)).filter(|topic| !topic.internal);
        let has_results = |group: &usize| {
            let mut kinds = plan.groups[*group].iter().map(|id| &plan.processors[*id].kind);
            kinds.any(|kind| matches!(kind, Kind::Sink(Target::Topic(topic)) if !topic.internal))
        };
        StageGraph {
            stages: linked(stages_of(plan, application, None), others),
            sources: sources.map(|topic| topic.name.clone()).collect(),
            tables: plan.tables.iter().chain(&lineage.tables).cloned().collect(),
            retimed: (0..plan.groups.len()).filter(|group| lineage.retimes_results && has_results(group)).collect(),
        }
    }

    /// Returns the stages whose watermarks a stage waits for in one of its topics.
    pub(in crate::runtime) fn writers(&self, reader: u32, topic: &str) -> &[u32] {
        let inputs = self.stages.iter().filter(|stage| stage.id == reader).flat_map(|stage| &stage.inputs);
        inputs.into_iter().find(|(own, _)| own == topic).map_or(&[], |(_, writers)| writers)
    }

    pub(super) fn inputs_by_application(&self) -> BTreeMap<String, Vec<String>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for stage in &self.stages {
            all.entry(stage.application.clone()).or_default().extend(stage.inputs.iter().map(|it| it.0.clone()));
        }
        all
    }

    /// Whether any stage waits for another.
    pub(super) fn has_writers(&self) -> bool {
        self.stages.iter().flat_map(|stage| &stage.inputs).any(|(_, writers)| !writers.is_empty())
    }

    pub(in crate::runtime) fn is_table(&self, topic: &str) -> bool {
        self.tables.contains(topic)
    }

    pub(in crate::runtime) fn is_retimed(&self, group: usize) -> bool {
        self.retimed.contains(&group)
    }

    /// Returns the rank of the rows of an input that is no repartition topic.
    pub(in crate::runtime) fn rank(&self, topic: &str) -> u8 {
        const POSITIONS: u8 = 100;
        let position = self.sources.iter().position(|source| source == topic).and_then(|at| u8::try_from(at).ok());
        let is_first = self.is_table(topic) != super::planted::TimeBug::StreamsFirst.is_planted();
        position.map_or(POSITIONS, |at| at.min(POSITIONS)) + if is_first { TABLE_RANK } else { STREAM_RANK }
    }
}
