//! Lets the rows of streams join the present rows of tables, without waiting for a watermark. No clock and no network.
//!
//! A record of a stream is read once the tasks have committed all records that the tables had after its arrival. Those rows are then
//! in their store, or before the record in a shared repartition topic. A table with a repartition topic of its own takes a second round.
//! Before that, the stages that write the tables process the records that they had, one after the other. A row that did not wait
//! for a paused writer would miss its partner for good.

use super::TimeRules;
use super::stages::{TopologyStage, linked};
use super::survey::{ProbeSample, TimeSurvey, describe};
use super::timeline::REPORT_AFTER_MS;
use ottla_client::TopicPartition;
use std::collections::{BTreeMap, VecDeque};
use std::mem::take;

/// A change of a table may come this part of `ottla.time.idle.ms` after a row that needs it.
const GRACE_PART: i64 = 40;

type PartitionEnds = BTreeMap<TopicPartition, Option<i64>>;

pub(in crate::runtime) struct LookupGate {
    application: String,
    streams: Vec<String>,
    /// The tables, and then their own repartition topics. Both are empty if the rows of the streams wait for a watermark.
    pub(in crate::runtime) rounds: [Vec<String>; 2],
    writers: Vec<TopologyStage>,
    awaits_writers_once: bool,
    grace_ms: i64,
    /// The offsets before which the streams may be read.
    admitted: PartitionEnds,
    next: Option<PendingEnds>,
    pub(in crate::runtime) waits_for: Option<String>,
}

/// Ends of the streams that are not admitted yet.
#[derive(Default)]
struct PendingEnds {
    ends: PartitionEnds,
    seen_at: i64,
    /// The writers of the tables that are not done yet, and the ends that the first one has yet to reach.
    writers: VecDeque<TopologyStage>,
    input_ends: Option<PartitionEnds>,
    /// What the present round has yet to reach.
    targets: PartitionEnds,
    later_rounds: VecDeque<Vec<String>>,
}

fn ends_in(sample: &ProbeSample, topics: &[String]) -> PartitionEnds {
    sample
        .ends
        .iter()
        .filter(|(place, _)| topics.contains(&place.topic))
        .map(|(place, end)| (place.clone(), *end))
        .collect()
}

/// Removes the ends that a reader has reached. An end that was unknown, or that a truncation has lowered, is taken from the sample.
fn keep_unreached(ends: &mut PartitionEnds, sample: &ProbeSample, offset: impl Fn(&TopicPartition) -> Option<i64>) {
    ends.retain(|place, target| {
        *target = (*target).into_iter().chain(sample.end(place)).min();
        target.is_none_or(|end| offset(place).unwrap_or(0) < end)
    });
}

impl LookupGate {
    /// Returns None if no row has to wait for present rows.
    pub(in crate::runtime) fn new(rules: &TimeRules, application: &str) -> Option<LookupGate> {
        let TimeRules { stages: graph, hosting, .. } = rules;
        let (tables, streams): (Vec<_>, _) = graph.sources.iter().cloned().partition(|topic| graph.is_table(topic));
        let own = graph.stages.iter().filter(|stage| stage.application == application);
        let moving = own.filter(|stage| stage.inputs.iter().all(|(topic, _)| tables.contains(topic)));
        let repartitions = moving.flat_map(|stage| stage.outputs.clone()).collect();
        (hosting.joins_present_rows || !hosting.table_writers.is_empty()).then(|| LookupGate {
            application: application.to_owned(),
            streams,
            rounds: if hosting.joins_present_rows { [tables, repartitions] } else { Default::default() },
            writers: linked(Vec::new(), hosting.table_writers.iter()),
            awaits_writers_once: hosting.awaits_writers_once,
            grace_ms: rules.idle_ms / GRACE_PART,
            admitted: PartitionEnds::new(),
            next: None,
            waits_for: None,
        })
    }

    /// Returns the offset before which an input may be read.
    pub(in crate::runtime) fn admitted_end(&self, place: &TopicPartition) -> i64 {
        if self.streams.contains(&place.topic) {
            self.admitted.get(place).copied().flatten().unwrap_or(0)
        } else {
            i64::MAX
        }
    }

    pub(in crate::runtime) fn learn(&mut self, survey: &TimeSurvey<'_>) {
        let sample = survey.newest;
        let is_done = |next: &mut PendingEnds| {
            sample.began_at - next.seen_at >= self.grace_ms
                && next.pass_writers(sample)
                && next.advance(sample, &self.application)
        };
        self.admitted.extend(self.next.take_if(is_done).into_iter().flat_map(|done| done.ends));
        let ends = ends_in(sample, &self.streams);
        if self.next.is_none() && ends != self.admitted {
            let writers = if self.awaits_writers_once { take(&mut self.writers) } else { self.writers.clone() };
            self.next = Some(PendingEnds {
                ends,
                seen_at: sample.ended_at,
                writers: writers.into(),
                later_rounds: self.rounds.clone().into(),
                ..PendingEnds::default()
            });
        }
        let overdue = self.next.as_ref().filter(|next| sample.ended_at - next.seen_at > REPORT_AFTER_MS);
        self.waits_for = overdue.and_then(PendingEnds::waits_for);
    }
}

impl PendingEnds {
    /// Returns whether the writers are done. A row that waits for its turn there is not, so only committed offsets count.
    /// The ends include open transactions, because the stream's row may belong to the same one.
    fn pass_writers(&mut self, sample: &ProbeSample) -> bool {
        while let Some(TopologyStage { application, inputs, .. }) = self.writers.front() {
            let topics = Vec::from_iter(inputs.iter().map(|(topic, _)| topic.clone()));
            let ends = self.input_ends.get_or_insert_with(|| ends_in(sample, &topics));
            keep_unreached(ends, sample, |place| Some(sample.offsets.get(application)?.get(place)?.0));
            if self.input_ends.take_if(|ends| ends.is_empty()).is_none() {
                return false;
            }
            self.writers.pop_front();
        }
        true
    }

    fn waits_for(&self) -> Option<String> {
        let Some(writer) = self.writers.front() else {
            let place = self.targets.keys().next()?;
            return Some(format!("the last records of {place}, whose present rows it joins"));
        };
        let writer = describe(writer, self.input_ends.as_ref()?.keys().next()?, false);
        Some(format!("{writer}, or for an open transaction there"))
    }

    /// Returns whether all rounds are over. A sample's ends were read after its offsets, so they include the output of those commits.
    fn advance(&mut self, sample: &ProbeSample, application: &str) -> bool {
        let read_end = |place: &TopicPartition| {
            let (offset, saved) = sample.offsets.get(application)?.get(place)?;
            Some(saved.as_ref().map_or(*offset, |saved| saved.input.read_end))
        };
        loop {
            keep_unreached(&mut self.targets, sample, read_end);
            let is_found = |topic: &String| sample.ends.keys().any(|place| place.topic == *topic);
            let may_begin = |topics: &mut Vec<String>| self.targets.is_empty() && topics.iter().all(is_found);
            let Some(topics) = self.later_rounds.pop_front_if(may_begin) else {
                return self.targets.is_empty() && self.later_rounds.is_empty();
            };
            self.targets = ends_in(sample, &topics);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{PendingEnds, ProbeSample, TopicPartition, linked};
    use crate::{StreamsBuilder, TopicWriter};
    use std::ops::Range;

    /// Each partition has its application, its topic, and the offsets that are not processed.
    fn sample_of(partitions: [(&str, &str, Range<i64>); 2]) -> ProbeSample {
        let mut sample = ProbeSample::default();
        for (application, topic, unread) in partitions {
            let place = TopicPartition::new(topic, 0);
            sample.offsets.entry(application.into()).or_default().insert(place.clone(), (unread.start, None));
            sample.ends.insert(place, Some(unread.end));
        }
        sample
    }

    #[test]
    fn stream_waits_for_each_writer_of_its_table_from_the_farthest_on() {
        let writers = [("near", "middle", "table"), ("far", "source", "middle")].map(|(name, input, output)| {
            let builder = StreamsBuilder::new();
            builder.stream::<String, String>(input).to(output);
            TopicWriter { application: name.into(), title: name.into(), topology: builder.build().unwrap() }
        });
        let mut pending = PendingEnds { writers: linked(Vec::new(), writers.iter()).into(), ..PendingEnds::default() };
        let waits = [[0..5, 0..0], [5..9, 0..5], [5..9, 5..6]].map(|[source, middle]| {
            pending.pass_writers(&sample_of([("far", "source", source), ("near", "middle", middle)]));
            pending.waits_for().unwrap_or_default()
        });
        let wanted = ["far, which has not processed source-0", "near, which has not processed middle-0", ""];
        assert_eq!(waits.each_ref().map(|text| text.split(" to its end").next().unwrap()), wanted);
    }

    #[test]
    fn stream_waits_for_the_records_that_a_busy_table_had_and_then_for_their_repartition() {
        let later_rounds = [vec!["table".into()], vec!["moved".into()]].into();
        let mut pending = PendingEnds { later_rounds, ..PendingEnds::default() };
        let unread = [[0..5, 0..0], [4..8, 4..4], [5..9, 4..5], [6..9, 5..6]];
        let are_over = unread.map(|[table, moved]| {
            pending.advance(&sample_of([("app", "table", table), ("app", "moved", moved)]), "app")
        });
        assert_eq!(are_over, [false, false, false, true]);
    }
}
