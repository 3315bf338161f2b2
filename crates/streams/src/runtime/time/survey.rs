//! What committed offsets and the ends of partitions say about the watermarks of stages. No clock and no network.

use super::planted::TimeBug;
use super::saved::{SavedTask, SavedTime};
use super::stages::{StageGraph, TopologyStage};
use ottla_client::TopicPartition;
use std::collections::{BTreeMap, VecDeque};

/// The results of one probe. All times are milliseconds of a clock that never goes back.
#[derive(Default, Debug)]
pub(in crate::runtime) struct ProbeSample {
    pub(in crate::runtime) began_at: i64,
    pub(in crate::runtime) ended_at: i64,
    /// The committed offsets of each application.
    pub(in crate::runtime) offsets: BTreeMap<String, BTreeMap<TopicPartition, (i64, Option<SavedTime>)>>,
    /// The high watermarks of the inputs of all stages, which were read after the offsets. None is one that is not known.
    pub(in crate::runtime) ends: BTreeMap<TopicPartition, Option<i64>>,
}

/// How far all tasks of a stage are.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct StageProgress {
    /// Each row with a smaller stamp stands before the ends of the survey.
    pub(super) watermark: i64,
    /// What the stage waits for, at the start of its chain. None if all its tasks are idle.
    pub(super) waits_for: Option<String>,
}

/// What tasks learn from a probe.
#[derive(Debug)]
pub(in crate::runtime) struct TimeSurvey<'a> {
    pub(super) stages: BTreeMap<u32, StageProgress>,
    pub(super) newest: &'a ProbeSample,
    /// An earlier sample. A row that existed then no longer waits for idle inputs.
    pub(super) aged: Option<&'a ProbeSample>,
}

/// The samples from the aged one to the newest.
#[derive(Default, Debug)]
pub(in crate::runtime) struct SampleHistory(VecDeque<ProbeSample>);

impl ProbeSample {
    pub(super) fn end(&self, place: &TopicPartition) -> Option<i64> {
        self.ends.get(place).copied().flatten()
    }

    fn saved(&self, application: &str, place: &TopicPartition) -> Option<(i64, SavedTask)> {
        let (offset, saved) = self.offsets.get(application)?.get(place)?;
        Some((*offset, saved.as_ref()?.task))
    }
}

impl SampleHistory {
    /// Whether a sample differs from the last one.
    pub(super) fn is_new(&self, sample: &ProbeSample) -> bool {
        self.0.back().is_none_or(|last| last.offsets != sample.offsets || last.ends != sample.ends)
    }

    /// Adds a sample. A row waits for idle inputs until it is `patience_ms` older than the sample that proves their idleness.
    pub(in crate::runtime) fn survey(
        &mut self,
        sample: ProbeSample,
        graph: &StageGraph,
        patience_ms: i64,
    ) -> TimeSurvey<'_> {
        let aged_until = self.0.back().map_or(i64::MIN, |previous| previous.began_at - patience_ms);
        while self.0.get(1).is_some_and(|second| second.ended_at <= aged_until) {
            self.0.pop_front();
        }
        self.0.push_back(sample);
        let mut samples = self.0.iter().rev();
        let newest = samples.next().expect("a sample was just added");
        let aged = self.0.front().filter(|first| first.ended_at <= aged_until);
        let mut survey = TimeSurvey { stages: BTreeMap::new(), newest, aged };
        let previous = samples.next();
        for stage in &graph.stages {
            let progress = survey.progress(stage, previous);
            survey.stages.insert(stage.id, progress);
        }
        survey
    }
}

impl TimeSurvey<'_> {
    pub(in crate::runtime) fn now(&self) -> i64 {
        self.newest.ended_at
    }

    /// A task that says it is idle may have been paused or killed since. So it counts as idle only if it has also committed the ends
    /// of the previous sample, and has adopted the last watermark of writers that are idle themselves.
    fn progress(&self, stage: &TopologyStage, previous: Option<&ProbeSample>) -> StageProgress {
        let (mut least, mut largest, mut least_aged) = (i64::MAX, -1, i64::MAX);
        let mut slowest: Option<((i64, i64), String)> = None;
        for (topic, writers) in &stage.inputs {
            let writers = || writers.iter().filter_map(|writer| self.stages.get(writer));
            let mut places = self.newest.ends.keys().filter(|place| place.topic == *topic).peekable();
            if places.peek().is_none() {
                return StageProgress {
                    watermark: -1,
                    waits_for: Some(format!("the topic {topic}, which is not found")),
                };
            }
            for place in places {
                let saved = self.newest.saved(&stage.application, place);
                let promise = saved.map_or(-1, |(_, task)| task.promise);
                (least, largest) = (least.min(promise), largest.max(promise));
                let end = previous.and_then(|sample| sample.end(place));
                let has_read = saved.zip(end).is_some_and(|((offset, _), end)| offset >= end);
                let follows =
                    |task: SavedTask| writers().all(|it| it.waits_for.is_none() && task.watermark >= it.watermark);
                let is_verified = has_read || TimeBug::UnverifiedIdleness.is_planted();
                if saved.is_some_and(|(_, task)| task.is_idle && is_verified && follows(task)) {
                    continue;
                }
                let aged = self.aged.and_then(|sample| sample.saved(&stage.application, place));
                least_aged = least_aged.min(aged.map_or(-1, |(_, task)| task.promise.min(promise)));
                // All inputs of a task have one promise, so their writers say which of them holds it back.
                let writer = writers().filter(|it| it.waits_for.is_some()).min_by_key(|it| it.watermark);
                let behind = (promise, writer.map_or(i64::MAX, |it| it.watermark));
                if slowest.as_ref().is_none_or(|(least, _)| behind < *least) {
                    let earlier = writer.and_then(|it| it.waits_for.clone());
                    slowest = Some((behind, earlier.unwrap_or_else(|| describe(stage, place, has_read))));
                }
            }
        }
        let watermark =
            if slowest.is_none() || TimeBug::FastestTask.is_planted() { largest } else { least.max(least_aged) };
        StageProgress { watermark, waits_for: slowest.map(|(_, text)| text) }
    }
}

pub(super) fn describe(stage: &TopologyStage, place: &TopicPartition, has_read: bool) -> String {
    match (&stage.title, has_read) {
        (Some(title), false) => format!("{title}, which has not processed {place} to its end"),
        (Some(title), true) => format!("{title}, whose time is behind in {place}"),
        (None, false) => format!("its task for {place}, which has not processed that partition to its end"),
        (None, true) => format!("later times in {place}"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::saved::SavedInput;
    use super::super::stages::{Lineage, TopicWriter, writer_id};
    use super::*;
    use crate::chain::RowOrder;
    use crate::{StreamsBuilder, Topology};

    fn copy(input: &str, output: &str) -> Topology {
        let builder = StreamsBuilder::new();
        builder.stream::<String, String>(input).to(output);
        builder.build().unwrap()
    }

    fn saved(promise: i64) -> (i64, Option<SavedTime>) {
        let task = SavedTask { promise, watermark: promise, is_idle: false, origin: (RowOrder::FIRST, 0), sequence: 0 };
        let (foreign_done, writers) = ((-1, -1), Vec::new());
        let input =
            SavedInput { read_end: 0, foreign_done, largest: promise, table_floor: -1, last_writer: 0, writers };
        (0, Some(SavedTime { task, input }))
    }

    #[test]
    fn stage_with_two_busy_writers_waits_for_the_slower_one() {
        let writer = |name: &str| TopicWriter {
            application: name.to_owned(),
            title: name.to_owned(),
            topology: copy(&format!("{name}-in"), &format!("{name}-out")),
        };
        let builder = StreamsBuilder::new();
        let [first, second] = ["first-out", "second-out"].map(|topic| builder.stream::<String, String>(topic));
        first.merge(&second).to("merged");
        let lineage = Lineage { writers: vec![writer("first"), writer("second")], ..Lineage::default() };
        let graph = StageGraph::new(&builder.build().unwrap().0, "own", &lineage);
        for (slow, fast) in [("first", "second"), ("second", "first")] {
            let mut sample = ProbeSample::default();
            for (name, promise) in [(slow, 10), (fast, 50)] {
                let [input, output] = ["in", "out"].map(|end| TopicPartition::new(&*format!("{name}-{end}"), 0));
                sample.ends.extend([(input.clone(), Some(1)), (output.clone(), Some(1))]);
                sample.offsets.entry(name.to_owned()).or_default().insert(input, saved(promise));
                sample.offsets.entry("own".to_owned()).or_default().insert(output, saved(10));
            }
            let mut history = SampleHistory::default();
            let waits_for = history.survey(sample, &graph, 0).stages[&writer_id("own", 0)].waits_for.clone();
            assert_eq!(waits_for, Some(format!("{slow}, which has not processed {slow}-in-0 to its end")));
        }
    }
}
