use super::{PendingHit, Plan, Searched, Window};
use crate::Cursor;
use crate::display::{Body, Hit, Shown};
use proptest::prelude::{any, prop, proptest};

/// For each offset of each partition: None for a gap, or whether its record is a hit.
type Logs = Vec<Vec<Option<bool>>>;

fn hit(partition: i32, offset: i64, timestamp: i64) -> Hit {
    let null =
        Shown { body: Body::Null, format: String::new(), has_schema: false, size: 0, remark: None, record_type: None };
    Hit { partition, offset, timestamp, key: null.clone(), value: null, headers: Vec::new() }
}

/// A broker whose fetches end at each multiple of `segment`, and a matcher. `time_of` gives the timestamp of an offset.
fn read(log: &[Option<bool>], window: &Window, segment: i64, time_of: impl Fn(i64) -> i64) -> Searched {
    let reached = (window.offsets.start / segment + 1) * segment;
    let mut searched = Searched { reached, bytes: 1000, time_max: window.time_before, ..Searched::default() };
    for offset in window.offsets.start..window.offsets.end.min(reached) {
        let Some(is_hit) = log[offset as usize] else { continue };
        let merge_time = searched.note_time(window, offset, time_of(offset), i64::MAX);
        if is_hit && offset >= window.hits_start {
            let hit = hit(window.partition, offset, time_of(offset));
            searched.hits.push_back(PendingHit { hit, merge_time });
        }
    }
    let surplus = searched.hits.len().saturating_sub(window.hits_max);
    searched.is_cut = surplus > 0;
    searched.hits.drain(if window.is_backwards {
        0..surplus
    } else {
        searched.hits.len() - surplus..searched.hits.len()
    });
    searched
}

/// Searches to the end in runs of at most `hits_max` hits, each stopped after `windows_max` windows that made progress.
fn search(logs: &Logs, is_backwards: bool, segment: i64, (hits_max, windows_max): (usize, usize)) -> Vec<Hit> {
    let mut rest = Cursor((0..).zip(logs).map(|(partition, log)| (partition, 0..log.len() as i64)).collect());
    let mut all = Vec::new();
    while !rest.is_empty() {
        let spans = rest.to_string().parse().unwrap();
        let mut plan = if is_backwards { Plan::backwards(spans, hits_max) } else { Plan::forwards(spans, hits_max) };
        let mut windows = 0;
        while let Some(window) = plan.next_window().filter(|_| windows < windows_max) {
            let time_of = |offset| offset * i64::from(window.partition + 1);
            let searched = read(&logs[window.partition as usize], &window, segment, time_of);
            windows += usize::from(!is_backwards || searched.reached >= window.offsets.end);
            plan.take(&window, searched);
        }
        let hits;
        (hits, rest) = plan.finish();
        assert!(hits.len() <= hits_max);
        all.extend(hits);
    }
    all
}

proptest! {
    #[test]
    fn stopped_and_continued_search_finds_each_hit_once_in_the_order_of_its_partition(
        logs in prop::collection::vec(prop::collection::vec(any::<Option<bool>>(), 0..120), 1..4),
        is_backwards: bool, segment in 1..200_i64, limits in (1..30_usize, 1..6_usize),
    ) {
        let found = search(&logs, is_backwards, segment, limits);
        for (partition, log) in (0..).zip(&logs) {
            let mut expected: Vec<i64> = (0..).zip(log).filter(|(_, is_hit)| **is_hit == Some(true)).map(|(at, _)| at).collect();
            if is_backwards {
                expected.reverse();
            }
            let offsets: Vec<i64> = found.iter().filter(|hit| hit.partition == partition).map(|hit| hit.offset).collect();
            assert_eq!(offsets, expected);
        }
    }

    #[test]
    fn hits_of_all_partitions_come_in_the_order_of_their_times(
        logs in prop::collection::vec(prop::collection::vec(any::<Option<bool>>(), 0..120), 1..4),
        is_backwards: bool, segment in 1..200_i64, hits_max in 1..30_usize,
    ) {
        let found = search(&logs, is_backwards, segment, (hits_max, usize::MAX));
        assert!(found.iter().map(|hit| if is_backwards { -hit.timestamp } else { hit.timestamp }).is_sorted());
    }
}

#[test]
fn one_old_record_hides_no_newer_one_wherever_fetches_end() {
    for (old, segment) in (70..100).flat_map(|old| (1..=100).map(move |segment| (old, segment))) {
        // The other partition is far behind, or its times alternate with those of the first.
        for (other_start, is_slow) in [(1, false), (1, true), (1001, false), (1001, true)] {
            let time_of = |partition, offset| match partition {
                0 if offset == old => 0,
                0 => 1000 + 2 * offset,
                _ => other_start + 2 * offset,
            };
            let mut plan = Plan::backwards(Cursor(vec![(0, 0..100), (1, 0..100)]), 25);
            while let Some(window) = plan.next_window() {
                let searched = read(&[Some(true); 100], &window, segment, |offset| time_of(window.partition, offset));
                plan.take(&window, Searched { is_slow, ..searched });
            }

            let mut expected = Vec::from_iter((1..100).rev().flat_map(|offset| [(0, offset), (1, offset)]));
            expected.sort_by_key(|&(partition, at)| -time_of(partition, at).max(time_of(partition, at - 1)));
            let found = Vec::from_iter(plan.finish().0.iter().map(|hit| (hit.partition, hit.offset)));
            assert_eq!(found, expected[..25], "{old} in segments of {segment}");
        }
    }
}

#[test]
fn offsets_that_retention_has_deleted_are_left_out() {
    let mut plan = Plan::forwards(Cursor(vec![(0, 0..100)]), 10);
    assert!(plan.keep_within(0, &(90..500)));
    assert!(!plan.keep_within(0, &(90..500)));
    assert_eq!(plan.next_window().unwrap().offsets, 90..100);
}
