use super::{PendingHit, Plan, Searched, Window};
use crate::Cursor;
use crate::display::{Body, Hit, Shown};
use proptest::prelude::{Strategy, any, prop, proptest};

/// For each offset: None for a gap, or its record.
type Log = Vec<Option<StoredRecord>>;

#[derive(Clone, Copy, Debug)]
struct StoredRecord {
    timestamp: i64,
    is_hit: bool,
}

/// A broker with a matcher.
#[derive(Debug)]
struct ModelTopic {
    logs: Vec<Log>,
    /// Fetches end at each multiple of this offset.
    segment: i64,
    /// How many hits fit into the memory of a search.
    hits_in_memory: usize,
    is_slow: bool,
}

/// What a run does when it has had its windows, as a search does at the end of its time.
#[derive(Clone, Copy)]
enum AtTimeLimit {
    KeepOrder,
    MergeWaitingHits,
}

fn hit(partition: i32, offset: i64, timestamp: i64) -> Hit {
    let null =
        Shown { body: Body::Null, format: String::new(), has_schema: false, size: 0, remark: None, record_type: None };
    Hit { partition, offset, timestamp, key: null.clone(), value: null, headers: Vec::new() }
}

impl ModelTopic {
    fn read(&self, window: &Window) -> Searched {
        let reached = (window.offsets.start / self.segment + 1) * self.segment;
        let mut searched = Searched { reached, bytes: 1000, is_slow: self.is_slow, ..Searched::default() };
        let mut hits = Vec::new();
        for offset in window.offsets.start..window.offsets.end.min(reached) {
            let Some(record) = self.logs[window.partition as usize][offset as usize] else { continue };
            let merge_time = searched.note_time(window, offset, record.timestamp, i64::MAX);
            hits.extend(record.is_hit.then_some((offset, record.timestamp, merge_time)));
        }
        let hits_max = window.hits_max.min(self.hits_in_memory);
        let kept = hits.len().min(hits_max);
        searched.is_cut = kept == hits_max;
        for &(offset, timestamp, merge_time) in
            if window.is_backwards { &hits[hits.len() - kept..] } else { &hits[..kept] }
        {
            searched.hits.push_back(PendingHit { hit: hit(window.partition, offset, timestamp), merge_time });
        }
        searched
    }

    /// Searches to the end in runs of at most `hits_max` hits, each stopped after `windows_max` windows that made progress.
    /// Returns the partition and the offset of each hit.
    fn search(
        &self,
        is_backwards: bool,
        hits_max: usize,
        mut windows_max: usize,
        at_limit: AtTimeLimit,
    ) -> Vec<(i32, i64)> {
        let mut rest = Cursor((0..).zip(&self.logs).map(|(partition, log)| (partition, 0..log.len() as i64)).collect());
        let mut all = Vec::new();
        while !rest.is_empty() {
            let spans = rest.to_string().parse().unwrap();
            let mut plan =
                if is_backwards { Plan::backwards(spans, hits_max) } else { Plan::forwards(spans, hits_max) };
            plan.weight_max = self.hits_in_memory * hit(0, 0, 0).weight();
            let mut windows = 0;
            while let Some(window) = plan.next_window() {
                if windows >= windows_max {
                    if let AtTimeLimit::MergeWaitingHits = at_limit {
                        plan.merge_waiting_hits();
                    }
                    break;
                }
                let searched = self.read(&window);
                windows += usize::from(!window.lacks_newest_part(searched.reached));
                plan.take(&window, searched);
                assert!(plan.weight <= 3 * plan.weight_max);
            }
            let (hits, next) = plan.finish();
            assert!(hits.len() <= hits_max);
            all.extend(hits.iter().map(|hit| (hit.partition, hit.offset)));
            if next == rest {
                assert!(matches!(at_limit, AtTimeLimit::KeepOrder) && windows >= windows_max, "the search is stuck");
                windows_max *= 2;
            }
            rest = next;
        }
        all
    }

    /// Returns all hits, oldest first. A record counts as written after those before it.
    fn hits_by_time(&self) -> Vec<(i32, i64)> {
        let mut hits = Vec::new();
        for (partition, log) in (0..).zip(&self.logs) {
            let mut time = i64::MIN;
            for (offset, record) in (0..).zip(log).filter_map(|(offset, record)| Some((offset, (*record)?))) {
                time = time.max(record.timestamp);
                hits.extend(record.is_hit.then_some((time, partition, offset)));
            }
        }
        hits.sort_unstable();
        hits.into_iter().map(|(_, partition, offset)| (partition, offset)).collect()
    }

    /// Gives the chosen records an old timestamp, unless they are the first of their log or follow such a record.
    fn with_old_records(mut self, is_chosen: &[bool]) -> ModelTopic {
        for log in &mut self.logs {
            let mut may_be_old = false;
            for (record, is_chosen) in log.iter_mut().flatten().zip(is_chosen.iter().cycle()) {
                record.timestamp = if may_be_old && *is_chosen { -1 } else { record.timestamp };
                may_be_old = record.timestamp >= 0;
            }
        }
        self
    }
}

/// Topics with short and long gaps. Times grow along each log at its own pace, and no two records have the same.
fn topics() -> impl Strategy<Value = ModelTopic> {
    let gap = prop::sample::select(vec![0, 0, 0, 0, 1, 1, 5, 40]);
    let log = (prop::collection::vec((gap, any::<bool>()), 0..60), 0..300_i64, 1..4_i64);
    let hits_in_memory = prop::sample::select(vec![1, 3, 16, 1000, 1000]);
    (prop::collection::vec(log, 1..5), 1..200_i64, hits_in_memory, any::<bool>()).prop_map(
        |(logs, segment, hits_in_memory, is_slow)| {
            let logs = (0..).zip(logs).map(|(partition, (records, start, pace))| {
                let offsets = (0..).zip(records).flat_map(|(number, (gap, is_hit))| {
                    let record = StoredRecord { timestamp: (start + pace * number) * 10 + partition, is_hit };
                    std::iter::once(Some(record)).chain(std::iter::repeat_n(None, gap))
                });
                offsets.collect()
            });
            ModelTopic { logs: logs.collect(), segment, hits_in_memory, is_slow }
        },
    )
}

proptest! {
    #[test]
    fn stopped_and_continued_search_finds_each_hit_once_in_the_order_of_its_partition(
        topic in topics(), is_backwards: bool, hits_max in 1..30_usize, windows_max in 1..6_usize,
    ) {
        let mut found = topic.search(is_backwards, hits_max, windows_max, AtTimeLimit::MergeWaitingHits);
        if is_backwards {
            found.reverse();
        }
        found.sort_by_key(|(partition, _)| *partition);
        let mut expected = topic.hits_by_time();
        expected.sort_unstable();
        assert_eq!(found, expected);
    }

    #[test]
    fn hits_of_all_partitions_come_in_the_order_of_their_times_whatever_time_and_memory_allow(
        topic in topics(), is_backwards: bool, hits_max in 1..30_usize, windows_max in 1..20_usize,
    ) {
        let mut found = topic.search(is_backwards, hits_max, windows_max, AtTimeLimit::KeepOrder);
        if is_backwards {
            found.reverse();
        }
        assert_eq!(found, topic.hits_by_time());
    }

    #[test]
    fn single_old_records_hide_no_newer_ones_wherever_gaps_are(
        topic in topics(), is_old in prop::collection::vec(any::<bool>(), 1..20), hits_max in 1..30_usize, windows_max in 1..20_usize,
    ) {
        let topic = topic.with_old_records(&is_old);
        let mut found = topic.search(true, hits_max, windows_max, AtTimeLimit::KeepOrder);
        found.reverse();
        assert_eq!(found, topic.hits_by_time());
    }
}

#[test]
fn one_old_record_hides_no_newer_one_wherever_fetches_end() {
    for (old, segment) in (70..100).flat_map(|old| (1..=100).map(move |segment| (old, segment))) {
        // The other partition is far behind, or its times alternate with those of the first.
        for (other_start, is_slow) in [(1, false), (1, true), (1001, false), (1001, true)] {
            let record = |timestamp| Some(StoredRecord { timestamp, is_hit: true });
            let first = (0..100).map(|offset| record(if offset == old { 0 } else { 1000 + 2 * offset })).collect();
            let other = (0..100).map(|offset| record(other_start + 2 * offset)).collect();
            let topic = ModelTopic { logs: vec![first, other], segment, hits_in_memory: 1000, is_slow };

            let mut plan = Plan::backwards(Cursor(vec![(0, 0..100), (1, 0..100)]), 25);
            while let Some(window) = plan.next_window() {
                plan.take(&window, topic.read(&window));
            }

            let found = Vec::from_iter(plan.finish().0.iter().rev().map(|hit| (hit.partition, hit.offset)));
            assert_eq!(found, topic.hits_by_time()[175..], "{old} in segments of {segment}");
        }
    }
}

#[test]
fn newest_record_is_found_without_reading_the_gap_before_it() {
    let record = |timestamp| Some(StoredRecord { timestamp, is_hit: true });
    let logs = vec![[vec![record(1)], vec![None; 998], vec![record(9)]].concat(), vec![record(2), record(3)]];
    let topic = ModelTopic { logs, segment: 1000, hits_in_memory: 1000, is_slow: false };
    let mut plan = Plan::backwards(Cursor(vec![(0, 0..1000), (1, 0..2)]), 1);
    let mut offsets = 0;
    while let Some(window) = plan.next_window() {
        offsets += window.offsets.end - window.offsets.start;
        plan.take(&window, topic.read(&window));
    }
    assert_eq!(plan.finish().0[0].timestamp, 9);
    assert!(offsets < 100, "{offsets} offsets were read");
}

#[test]
fn offsets_that_retention_has_deleted_are_left_out() {
    let mut plan = Plan::forwards(Cursor(vec![(0, 0..100)]), 10);
    assert!(plan.keep_within(0, &(90..500)));
    assert!(!plan.keep_within(0, &(90..500)));
    assert_eq!(plan.next_window().unwrap().offsets, 90..100);
}
