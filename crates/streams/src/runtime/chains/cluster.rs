//! Topics, groups and workers in memory. A seed chooses who fetches, processes, commits, probes, pauses or is killed next.

use super::SeededDice;
use super::model::{ChainScenario, ChainStep, InputRecord, ResultRow, partition_of};
use crate::chain::{ChangeHistory, Decision, Headers, RawRecord, StampHeader};
use crate::runtime::engine::{Chosen, Common, Engine, Extractor, Idling, Turn, saved_time};
use crate::runtime::time::{ArrivedRecord, Lineage, ProbeSample, SampleHistory, StageGraph, TimeRules, TopicWriter};
use crate::runtime::topics::{Shape, TaskId};
use crate::runtime::writer::Limits;
use bytes::Bytes;
use ottla_client::{Committed, TopicPartition};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

const IDLE_MS: i64 = 2000;
/// Later than every timestamp of a record.
const WALL_CLOCK: i64 = 1 << 40;

struct SimulatedWorker {
    common: Arc<Common>,
    engine: Engine,
    positions: BTreeMap<TopicPartition, i64>,
    history: SampleHistory,
    paused_until: i64,
}

pub(super) struct SimulatedCluster {
    dice: SeededDice,
    partitions: i32,
    now: i64,
    /// Committed records, each with the header of its stamp.
    logs: BTreeMap<TopicPartition, Vec<(RawRecord, Option<StampHeader>)>>,
    offsets: BTreeMap<String, BTreeMap<TopicPartition, Committed>>,
    applications: Vec<Arc<Common>>,
    workers: Vec<SimulatedWorker>,
}

fn number(bytes: &Bytes) -> i64 {
    i64::from_be_bytes(bytes[..].try_into().unwrap())
}

fn application(scenario: &ChainScenario, at: usize, cache_bytes_max: usize, has_history: bool) -> Arc<Common> {
    let name = |at: usize| format!("app{at}");
    let writer = |at| TopicWriter { application: name(at), title: name(at), topology: scenario.topology(at) };
    let lineage = Lineage { writers: (0..at).map(writer).collect(), ..Lineage::default() };
    let topology = scenario.topology(at);
    let stages = StageGraph::new(&topology.0, &name(at), &lineage);
    let orders_all = has_history || matches!(scenario.steps[at], ChainStep::Fold | ChainStep::JoinForeignTable);
    Arc::new(Common {
        shape: Shape::new(&topology.0, &name(at), &|_| Some(scenario.partitions)).unwrap(),
        topology,
        application: name(at),
        cache_bytes_max,
        idling: Idling::For(0),
        skew_max_ms: None,
        emit_interval_ms: 1000,
        extractor: Extractor::SkipInvalid,
        handler: Arc::new(|_| Decision::Fail),
        dead_letters: None,
        limits: Limits::default(),
        time: Some(TimeRules {
            orders_all,
            idle_ms: IDLE_MS,
            table_lead_ms: 0,
            stages,
            spill_dir: std::env::temp_dir(),
            hosting: crate::Hosting::default(),
        }),
    })
}

impl SimulatedCluster {
    fn start(scenario: &ChainScenario, mut dice: SeededDice) -> SimulatedCluster {
        let cache_bytes_max = [0, 500, 1 << 20][dice.below(3)];
        let applications =
            (0..scenario.steps.len()).map(|at| application(scenario, at, cache_bytes_max, false)).collect();
        let (logs, offsets, workers) = Default::default();
        let mut cluster =
            SimulatedCluster { dice, partitions: scenario.partitions, now: 0, logs, offsets, applications, workers };
        (0..scenario.steps.len()).for_each(|at| cluster.restart(at));
        cluster
    }

    /// Lets the only application of a scenario begin to write every change, at any moment of its backlog. Returns its gaps then.
    pub(super) fn with_later_history(
        scenario: &ChainScenario,
        dice: SeededDice,
    ) -> (SimulatedCluster, Vec<Range<i64>>) {
        let mut cluster = SimulatedCluster::start(scenario, dice);
        scenario.bursts.iter().flatten().for_each(|record| cluster.produce(record));
        (0..cluster.dice.below(300)).for_each(|_| cluster.step(20));
        cluster.applications[0] = application(scenario, 0, 0, true);
        cluster.restart(0);
        (0..cluster.workers.len()).for_each(|worker| cluster.commit(worker));
        let gaps = cluster.gaps();
        cluster.settle();
        (cluster, gaps)
    }

    pub(super) fn run(scenario: &ChainScenario, dice: SeededDice) -> SimulatedCluster {
        let mut cluster = SimulatedCluster::start(scenario, dice);
        // While a left join is idle, the other input of a later join moves time on. Its rows without a partner then come behind that time.
        let is_join =
            |step: &ChainStep| matches!(step, ChainStep::LeftJoin | ChainStep::JoinTable | ChainStep::JoinForeignTable);
        let may_be_idle = !scenario.steps.iter().skip_while(|step| **step != ChainStep::LeftJoin).skip(1).any(is_join);
        if may_be_idle && !cluster.dice.one_in(3) {
            cluster.feed_in_order(scenario);
        } else {
            cluster.feed_partitions_at_will(scenario);
        }
        (0..300).for_each(|_| cluster.step(20));
        cluster.settle();
        cluster
    }

    /// Returns the gaps that the tasks of the last application have committed.
    fn gaps(&self) -> Vec<Range<i64>> {
        let offsets = self.offsets.values().next_back().unwrap();
        offsets.values().filter_map(|offset| Some(ChangeHistory::committed(offset, 0)?.gap)).collect()
    }

    /// Returns the records of the last topic up to a stamp.
    pub(super) fn results(&self, until: i64) -> Vec<ResultRow> {
        let last = format!("topic-{}", self.applications.len());
        let records = self.logs.iter().filter(|(place, _)| place.topic == last).flat_map(|(_, log)| log);
        records
            .filter(|(_, header)| header.is_some_and(|header| header.order.stamp <= until))
            .filter_map(|(it, _)| Some((number(it.key.as_ref()?), number(it.value.as_ref()?), it.timestamp)))
            .collect()
    }

    /// Writes a backlog, and then the other records in the order of their stamps, with pauses in which partitions become idle.
    fn feed_in_order(&mut self, scenario: &ChainScenario) {
        let backlog = self.dice.below(scenario.bursts.len());
        for (at, burst) in scenario.bursts.iter().enumerate() {
            burst.iter().for_each(|record| self.produce(record));
            if at >= backlog && self.dice.one_in(25) {
                self.settle();
                // Its last commit says that it is idle, while new rows wait for it.
                let worker = self.dice.below(self.workers.len());
                self.workers[worker].paused_until = self.now + 5 * IDLE_MS;
            }
            (0..if at < backlog { 0 } else { self.dice.below(30) }).for_each(|_| self.step(200));
        }
    }

    /// Lets any partition be far ahead of the others. The clock stands still, so none is idle.
    fn feed_partitions_at_will(&mut self, scenario: &ChainScenario) {
        let mut left: Vec<&InputRecord> = scenario.bursts.iter().flatten().collect();
        let partitions = self.partitions;
        let place = |record: &InputRecord| (record.topic.clone(), partition_of(record.key, partitions));
        while !left.is_empty() {
            let chosen = place(left[self.dice.below(left.len())]);
            for record in left.extract_if(.., |record| place(record) == chosen).take(1 + self.dice.below(8)) {
                self.produce(record);
            }
            (0..self.dice.below(40)).for_each(|_| self.step(0));
        }
    }

    fn produce(&mut self, record: &InputRecord) {
        let bytes = |number: i64| Bytes::copy_from_slice(&number.to_be_bytes());
        let (partition, timestamp) = (partition_of(record.key, self.partitions), record.timestamp);
        let (topic, key, value) = (record.topic.as_str().into(), Some(bytes(record.key)), record.value.map(bytes));
        self.append(
            RawRecord { topic, partition, offset: 0, timestamp, key, value, headers: Headers::default() },
            None,
        );
    }

    fn append(&mut self, record: RawRecord, header: Option<StampHeader>) {
        let log = self.logs.entry(TopicPartition::new(&*record.topic, record.partition)).or_default();
        log.push((RawRecord { offset: log.len() as i64, ..record }, header));
    }

    /// Kills the workers of an application, and shares its tasks among new ones.
    fn restart(&mut self, at: usize) {
        let common = self.applications[at].clone();
        self.workers.retain(|worker| worker.common.application != common.application);
        let first = self.workers.len();
        for _ in 0..=self.dice.below(3) {
            let mut engine = Engine::new(common.clone(), None, Arc::default());
            engine.set_clock(WALL_CLOCK);
            let (common, positions, history) = (common.clone(), BTreeMap::new(), SampleHistory::default());
            self.workers.push(SimulatedWorker { common, engine, positions, history, paused_until: 0 });
        }
        for task in common.shape.tasks() {
            let owner = first + self.dice.below(self.workers.len() - first);
            self.open(owner, task);
        }
    }

    fn open(&mut self, owner: usize, task: TaskId) {
        let SimulatedWorker { common, engine, positions, .. } = &mut self.workers[owner];
        for restoring in engine.open(task).unwrap().unwrap() {
            for (record, _) in self.logs.get(&restoring.changelog).into_iter().flatten() {
                restoring.store.restore(record.key.as_deref(), record.value.as_deref(), record.timestamp);
            }
        }
        for place in common.shape.inputs(task).map(|(topic, partition)| TopicPartition::new(topic, partition)) {
            let committed = self.offsets.get(&common.application).and_then(|offsets| offsets.get(&place));
            committed.into_iter().for_each(|committed| engine.resume(&place, committed));
            positions.insert(place, committed.map_or(0, |committed| committed.offset));
        }
    }

    fn step(&mut self, most_ms: usize) {
        self.now += self.dice.below(most_ms + 1) as i64;
        let worker = self.dice.below(self.workers.len());
        let records = 1 + self.dice.below(12);
        match self.dice.below(100) {
            0 => {
                let at = self.dice.below(self.applications.len());
                self.restart(at)
            }
            _ if self.now < self.workers[worker].paused_until => {}
            1 if most_ms > 0 => self.workers[worker].paused_until = self.now + 5 * IDLE_MS,
            2..30 => {
                let places: Vec<_> =
                    self.workers[worker].positions.keys().filter(|_| self.dice.one_in(2)).cloned().collect();
                places.iter().for_each(|place| self.fetch(worker, place, records));
            }
            30..60 => self.process(worker, records),
            60..80 => self.commit(worker),
            _ => self.probe(worker),
        }
    }

    /// Lets all workers work until all are idle.
    fn settle(&mut self) {
        let mut idle_rounds = 0;
        for _ in 0..200 {
            self.now += IDLE_MS / 2;
            for worker in 0..self.workers.len() {
                let places: Vec<_> = self.workers[worker].positions.keys().cloned().collect();
                places.iter().for_each(|place| self.fetch(worker, place, usize::MAX));
                self.probe(worker);
                self.process(worker, usize::MAX);
                self.commit(worker);
            }
            idle_rounds = if self.workers.iter().all(|worker| worker.engine.is_idle()) { idle_rounds + 1 } else { 0 };
            if idle_rounds == 3 {
                assert!(
                    self.workers.iter().all(|worker| worker.engine.offsets(false).is_empty()),
                    "an idle task commits"
                );
                return;
            }
        }
        panic!("the tasks do not become idle");
    }

    fn fetch(&mut self, worker: usize, place: &TopicPartition, most: usize) {
        let SimulatedWorker { engine, positions, .. } = &mut self.workers[worker];
        let position = positions.get_mut(place).unwrap();
        let records = self.logs.get(place).into_iter().flatten().skip(*position as usize).take(most);
        let arrived = records.map(|(record, header)| ArrivedRecord { record: record.clone(), header: *header });
        engine.push((&place.topic, place.partition), arrived.inspect(|_| *position += 1)).unwrap();
    }

    fn process(&mut self, worker: usize, records: usize) {
        let SimulatedWorker { engine, positions, .. } = &mut self.workers[worker];
        engine.pass(&|place| positions.get(place).copied());
        engine.run(Turn { records, has_more: &|_, _| false, is_over: &|| false }).unwrap();
        engine.spill(if self.dice.one_in(20) { 0 } else { usize::MAX }).unwrap();
    }

    fn commit(&mut self, worker: usize) {
        let SimulatedWorker { common, engine, positions, .. } = &mut self.workers[worker];
        engine.flush().unwrap();
        engine.pass(&|place| positions.get(place).copied());
        self.offsets.entry(common.application.clone()).or_default().extend(engine.offsets(false));
        let outbox = engine.take();
        engine.settle(&BTreeMap::new(), &|_, _, _| None, Default::default()).unwrap();
        engine.committed();
        for sent in outbox.iter() {
            let [key, value] = [sent.key, sent.value].map(|part| part.map(Bytes::copy_from_slice));
            let partition = match sent.chosen {
                Chosen::Partition(partition) => partition,
                Chosen::ByKey | Chosen::ByPart(_) => partition_of(key.as_ref().map_or(0, number), self.partitions),
            };
            let (topic, timestamp, headers) = (sent.topic.clone(), sent.timestamp, sent.headers.clone());
            self.append(
                RawRecord { topic, partition, offset: 0, timestamp, key, value, headers },
                sent.stamp.and_then(StampHeader::read),
            );
        }
    }

    fn probe(&mut self, worker: usize) {
        let saved = |(place, it): (&TopicPartition, &Committed)| (place.clone(), (it.offset, saved_time(&it.metadata)));
        let offsets = self.offsets.iter().map(|(group, offsets)| (group.clone(), offsets.iter().map(saved).collect()));
        let inputs = self.applications.iter().flat_map(|it| it.shape.tasks().flat_map(|task| it.shape.inputs(task)));
        let places = inputs.map(|(topic, partition)| TopicPartition::new(topic, partition));
        let ends = places
            .map(|place| (self.logs.get(&place).map_or(0, Vec::len), place))
            .map(|(end, place)| (place, Some(end as i64)));
        let sample =
            ProbeSample { began_at: self.now, ended_at: self.now, offsets: offsets.collect(), ends: ends.collect() };
        let SimulatedWorker { common, engine, history, .. } = &mut self.workers[worker];
        let rules = common.time.as_ref().unwrap();
        engine.learn_time(&history.survey(sample, &rules.stages, rules.patience_ms()));
    }
}
