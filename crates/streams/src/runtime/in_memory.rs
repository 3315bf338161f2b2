//! Runs applications with watermarks on topics in memory. They have the tasks and the rules of time that they have on a cluster.

use super::StreamsError;
use super::engine::{Chosen, Common, Engine, Extractor, Idling, Produced, Turn, saved_time};
use super::hosting::Hosting;
use super::time::{ArrivedRecord, Lineage, ProbeSample, SampleHistory, StageGraph, TimeRules};
use super::topics::Shape;
use super::worker::stopped;
use super::writer::{Limits, Positions};
use crate::chain::{RawRecord, StampHeader};
use crate::{Decision, Topology};
use bytes::Bytes;
use ottla_client::{Committed, TopicPartition, partition_of_key};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The clock moves so far in each round, after which a quiet partition is idle.
const ROUND_MS: i64 = 2000;
/// A task needs so many probes to find that its inputs are idle, and that its rows have waited long enough.
const QUIET_ROUNDS: usize = 4;
/// Applications that feed each other in a circle reach one of these.
const ROUNDS_MAX: usize = 10_000;
const RECORDS_MAX: usize = 1_000_000;
/// Later than the timestamp of any record.
const WALL_CLOCK: i64 = i64::MAX / 4;

type StampedRecord = (RawRecord, Option<StampHeader>);

/// An application that orders all its rows and writes every change.
pub struct MemoryApplication {
    /// `application.id`.
    pub name: String,
    /// What it runs.
    pub topology: Topology,
    /// The writers of its inputs.
    pub lineage: Lineage,
    /// `ottla.time.table.lead.ms`.
    pub table_lead_ms: i64,
    /// What happens to a record that fails.
    pub on_error: Decision,
    /// The topic for such records.
    pub dead_letters: Option<String>,
}

/// Topics, committed offsets, and one worker for each application.
#[derive(Default)]
pub struct MemoryCluster {
    /// Any other topic has one partition.
    partitions: BTreeMap<String, i32>,
    logs: BTreeMap<TopicPartition, Vec<StampedRecord>>,
    offsets: BTreeMap<String, Positions>,
    workers: Vec<MemoryWorker>,
    now: i64,
    is_settled: bool,
}

struct MemoryWorker {
    common: Arc<Common>,
    engine: Engine,
    /// The next offset to fetch from each input.
    positions: BTreeMap<TopicPartition, i64>,
    samples: SampleHistory,
}

impl MemoryCluster {
    /// Replaces the applications. Each goes on from its offsets and its changelogs.
    pub fn restart(
        &mut self,
        applications: Vec<MemoryApplication>,
        partitions: &BTreeMap<String, i32>,
    ) -> Result<(), StreamsError> {
        self.partitions.clone_from(partitions);
        self.is_settled = false;
        self.workers = applications.into_iter().map(|it| self.start(it)).collect::<Result<_, _>>()?;
        Ok(())
    }

    /// Lets an application begin behind the present records of a topic.
    pub fn skip(&mut self, application: &str, topic: &str) {
        for (place, log) in self.logs.iter().filter(|(place, _)| place.topic == topic) {
            let end = Committed { offset: log.len() as i64, leader_epoch: None, metadata: String::new() };
            self.offsets.entry(application.to_owned()).or_default().insert(place.clone(), end);
        }
    }

    /// Appends a record to its partition.
    pub fn produce(&mut self, record: RawRecord) {
        self.is_settled = false;
        self.append(record, None);
    }

    /// Runs until all inputs are idle. Returns the results in the order of their stamps, or None if they do not end.
    pub fn settle(&mut self) -> Result<Option<Vec<RawRecord>>, StreamsError> {
        let mut results = Vec::new();
        let mut quiet_rounds = 0;
        for _ in 0..ROUNDS_MAX {
            if self.is_settled {
                results.sort_by_key(|(_, header): &StampedRecord| header.map(|header| header.order));
                return Ok(Some(results.into_iter().map(|(record, _)| record).collect()));
            } else if results.len() > RECORDS_MAX {
                break;
            }
            self.now += ROUND_MS;
            quiet_rounds += 1;
            for worker in 0..self.workers.len() {
                self.process(worker)?;
                if self.commit(worker, &mut results)? {
                    quiet_rounds = 0;
                }
            }
            self.is_settled = quiet_rounds == QUIET_ROUNDS;
        }
        Ok(None)
    }

    fn partitions_of(&self, topic: &str) -> i32 {
        self.partitions.get(topic).copied().unwrap_or(1)
    }

    fn start(&mut self, application: MemoryApplication) -> Result<MemoryWorker, StreamsError> {
        let MemoryApplication { name, topology, lineage, table_lead_ms, on_error, dead_letters } = application;
        let shape = Shape::new(&topology.0, &name, &|topic| Some(self.partitions_of(topic)))?;
        self.partitions.extend(shape.internal.iter().map(|topic| (topic.name.clone(), topic.partitions)));
        let stages = StageGraph::new(&topology.0, &name, &lineage);
        let time = TimeRules {
            orders_all: true,
            idle_ms: ROUND_MS,
            table_lead_ms,
            stages,
            spill_dir: "".into(),
            hosting: Hosting::default(),
        };
        self.open(Arc::new(Common {
            topology,
            application: name,
            shape,
            cache_bytes_max: 0,
            idling: Idling::For(0),
            skew_max_ms: None,
            emit_interval_ms: 0,
            extractor: Extractor::SkipInvalid,
            handler: Arc::new(move |_| on_error),
            dead_letters: dead_letters.map(Arc::from),
            limits: Limits::default(),
            time: Some(time),
        }))
    }

    fn open(&self, common: Arc<Common>) -> Result<MemoryWorker, StreamsError> {
        let mut engine = Engine::new(common.clone(), None, Arc::default());
        engine.set_clock(WALL_CLOCK);
        let mut positions = BTreeMap::new();
        for task in common.shape.tasks() {
            for restoring in engine.open(task)?.into_iter().flatten() {
                for (change, _) in self.log(&restoring.changelog) {
                    restoring.store.restore(change.key.as_deref(), change.value.as_deref(), change.timestamp);
                }
            }
            positions.extend(common.shape.inputs(task).map(|(topic, at)| (TopicPartition::new(topic, at), 0)));
        }
        for (place, committed) in self.offsets.get(&common.application).into_iter().flatten() {
            engine.resume(place, committed);
            positions.insert(place.clone(), committed.offset);
        }
        Ok(MemoryWorker { common, engine, positions, samples: SampleHistory::default() })
    }

    fn log(&self, place: &TopicPartition) -> &[StampedRecord] {
        self.logs.get(place).map_or(&[], Vec::as_slice)
    }

    fn sample(&self) -> ProbeSample {
        let mut sample = ProbeSample { began_at: self.now, ended_at: self.now, ..ProbeSample::default() };
        for (group, offsets) in &self.offsets {
            let saved = offsets.iter().map(|(place, it)| (place.clone(), (it.offset, saved_time(&it.metadata))));
            sample.offsets.entry(group.clone()).or_default().extend(saved);
        }
        let inputs = self.workers.iter().flat_map(|worker| worker.positions.keys());
        sample.ends.extend(inputs.map(|place| (place.clone(), Some(self.log(place).len() as i64))));
        sample
    }

    fn process(&mut self, worker: usize) -> Result<(), StreamsError> {
        let sample = self.sample();
        let MemoryWorker { common, engine, positions, samples } = &mut self.workers[worker];
        for (place, position) in positions.iter_mut() {
            let log = self.logs.get(place).map_or(&[][..], Vec::as_slice);
            let new = log[std::mem::replace(position, log.len() as i64) as usize..].iter().cloned();
            let arrived = new.map(|(record, header)| ArrivedRecord { record, header });
            engine.push((&place.topic, place.partition), arrived).map_err(stopped)?;
        }
        engine.pass(&|place| positions.get(place).copied());
        let rules = common.time.as_ref().expect("each application has watermarks");
        engine.learn_time(&samples.survey(sample, &rules.stages, rules.patience_ms()));
        let turn = Turn { records: usize::MAX, has_more: &|_, _| false, is_over: &|| false };
        while engine.run(turn).map_err(stopped)? > 0 {}
        engine.flush().map_err(stopped)
    }

    /// Returns whether any offset or watermark has moved.
    fn commit(&mut self, worker: usize, results: &mut Vec<StampedRecord>) -> Result<bool, StreamsError> {
        let MemoryWorker { common, engine, .. } = &mut self.workers[worker];
        let common = common.clone();
        let offsets = engine.offsets(false);
        let outbox = engine.take();
        engine.settle(&BTreeMap::new(), &|_, _, _| None, Default::default())?;
        engine.committed();
        for produced in outbox.iter() {
            let written = self.append(self.placed(&produced), produced.stamp.and_then(StampHeader::read));
            results.extend((!common.is_internal(produced.topic)).then_some(written));
        }
        let has_moved = !offsets.is_empty();
        self.offsets.entry(common.application.clone()).or_default().extend(offsets);
        Ok(has_moved)
    }

    fn placed(&self, &Produced { topic, chosen, key, value, timestamp, headers, .. }: &Produced<'_>) -> RawRecord {
        let by_hash = |bytes: Option<&[u8]>| partition_of_key(bytes?, self.partitions_of(topic));
        let partition = match chosen {
            Chosen::Partition(partition) => Some(partition),
            Chosen::ByKey => by_hash(key),
            Chosen::ByPart(length) => by_hash(key.and_then(|key| key.get(..length))),
        };
        let [key, value] = [key, value].map(|bytes| bytes.map(Bytes::copy_from_slice));
        let partition = partition.unwrap_or(0);
        RawRecord { topic: topic.clone(), partition, offset: 0, timestamp, key, value, headers: headers.clone() }
    }

    fn append(&mut self, mut record: RawRecord, header: Option<StampHeader>) -> StampedRecord {
        let log = self.logs.entry(TopicPartition::new(&*record.topic, record.partition)).or_default();
        record.offset = log.len() as i64;
        log.push((record.clone(), header));
        (record, header)
    }
}
