//! Lets the rows of streams join the present rows of tables, without waiting for a watermark. No clock and no network.
//!
//! A record of a stream is read once the tasks have committed all records that the tables had after its arrival. Those rows are then
//! in their store, or before the record in a shared repartition topic. A table with a repartition topic of its own takes a second round.
//! Before that, the applications that write the tables get a limited time to process the records that they had.

use super::TimeRules;
use super::survey::{ProbeSample, TimeSurvey};
use super::timeline::REPORT_AFTER_MS;
use ottla_client::TopicPartition;
use std::collections::{BTreeMap, VecDeque};

/// A change of a table may come this part of `ottla.time.idle.ms` after a row that needs it.
const GRACE_PART: i64 = 40;
/// A row waits for the writers of tables for at most this many times `ottla.time.idle.ms`, because they may be paused.
const WRITER_WAIT_FACTOR: i64 = 4;

type PartitionEnds = BTreeMap<TopicPartition, Option<i64>>;

pub(in crate::runtime) struct LookupGate {
    application: String,
    streams: Vec<String>,
    /// The tables, and then their own repartition topics.
    pub(in crate::runtime) rounds: [Vec<String>; 2],
    table_inputs: Vec<(String, String)>,
    grace_ms: i64,
    writer_wait_ms: i64,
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
    /// The inputs that the writers of the tables have yet to process, and the ends of the first one.
    table_inputs: VecDeque<(String, String)>,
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

impl LookupGate {
    pub(in crate::runtime) fn new(rules: &TimeRules, application: &str) -> LookupGate {
        let graph = &rules.stages;
        let (tables, streams): (Vec<_>, _) = graph.sources.iter().cloned().partition(|topic| graph.is_table(topic));
        let own = graph.stages.iter().filter(|stage| stage.application == application);
        let moving = own.filter(|stage| stage.inputs.iter().all(|(topic, _)| tables.contains(topic)));
        let repartitions = moving.flat_map(|stage| stage.outputs.clone()).collect();
        LookupGate {
            application: application.to_owned(),
            streams,
            rounds: [tables, repartitions],
            table_inputs: rules.hosting.table_inputs.clone(),
            grace_ms: rules.idle_ms / GRACE_PART,
            writer_wait_ms: rules.idle_ms.saturating_mul(WRITER_WAIT_FACTOR),
            admitted: PartitionEnds::new(),
            next: None,
            waits_for: None,
        }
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
            let waited_ms = sample.began_at - next.seen_at;
            waited_ms >= self.grace_ms
                && (waited_ms >= self.writer_wait_ms || next.pass_writers(sample))
                && next.advance(sample, &self.application)
        };
        self.admitted.extend(self.next.take_if(is_done).into_iter().flat_map(|done| done.ends));
        let ends = ends_in(sample, &self.streams);
        if self.next.is_none() && ends != self.admitted {
            let (table_inputs, later_rounds) = (self.table_inputs.clone().into(), self.rounds.clone().into());
            self.next = Some(PendingEnds {
                ends,
                seen_at: sample.ended_at,
                table_inputs,
                later_rounds,
                ..PendingEnds::default()
            });
        }
        let overdue = self.next.as_ref().filter(|next| sample.ended_at - next.seen_at > REPORT_AFTER_MS);
        let table = overdue.and_then(|next| next.targets.keys().next());
        self.waits_for = table.map(|place| format!("the last records of {place}, whose present rows it joins"));
    }
}

impl PendingEnds {
    /// Returns whether the writers are done. A row that waits for its turn there is not, so only committed offsets count.
    fn pass_writers(&mut self, sample: &ProbeSample) -> bool {
        while let Some((application, topic)) = self.table_inputs.front() {
            let ends = self.input_ends.get_or_insert_with(|| ends_in(sample, std::slice::from_ref(topic)));
            let committed = |place: &TopicPartition| Some(sample.offsets.get(application)?.get(place)?.0);
            if ends.iter().any(|(place, end)| end.is_none_or(|end| committed(place).unwrap_or(0) < end)) {
                return false;
            }
            self.input_ends = None;
            self.table_inputs.pop_front();
        }
        true
    }

    /// Returns whether all rounds are over. A sample's ends were read after its offsets, so they include the output of those commits.
    fn advance(&mut self, sample: &ProbeSample, application: &str) -> bool {
        let read_end = |place: &TopicPartition| {
            let (offset, saved) = sample.offsets.get(application)?.get(place)?;
            Some(saved.as_ref().map_or(*offset, |saved| saved.input.read_end))
        };
        loop {
            self.targets.retain(|place, target| {
                *target = (*target).into_iter().chain(sample.end(place)).min();
                target.is_none_or(|end| read_end(place).unwrap_or(0) < end)
            });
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
    use super::{PendingEnds, ProbeSample, TopicPartition};

    #[test]
    fn stream_waits_for_the_records_that_a_busy_table_had_and_then_for_their_repartition() {
        let later_rounds = [vec!["table".into()], vec!["moved".into()]].into();
        let mut pending = PendingEnds { later_rounds, ..PendingEnds::default() };
        let unread = [[0..5, 0..0], [4..8, 4..4], [5..9, 4..5], [6..9, 5..6]];
        let are_over = unread.map(|unread| {
            let mut sample = ProbeSample::default();
            for (place, unread) in ["table", "moved"].map(|it| TopicPartition::new(it, 0)).into_iter().zip(unread) {
                sample.offsets.entry("app".into()).or_default().insert(place.clone(), (unread.start, None));
                sample.ends.insert(place, Some(unread.end));
            }
            pending.advance(&sample, "app")
        });
        assert_eq!(are_over, [false, false, false, true]);
    }
}
