//! With the default retention and many records in a commit, a join of windowed tables ends with the pairs of its sides' last rows.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use super::table_joins::{Storage, pair, record, storage};
use bytes::Bytes;
use ottla_streams::{
    Data, InProcess, KGroupedStream, KTable, RawRecord, SessionWindows, SlidingWindows, StreamsBuilder, Suppressed,
    TestDriver, TestSettings, TimeWindows, Windowed,
};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use std::collections::BTreeMap;
use std::time::Duration;

const SIZE: Duration = Duration::from_millis(10);
/// The records of this key only close the windows of the others.
const CLOCK: i64 = 9;

type Counts = KTable<Windowed<i64>, i64>;
type Rows = BTreeMap<Bytes, i64>;
/// A topic, a key, the milliseconds since the previous record, and whether a commit follows.
type Input = (usize, i64, i64, bool);

#[derive(Clone, Copy, Debug)]
enum Emission {
    Cached,
    Uncached,
    Final,
    Suppressed,
}

#[derive(Clone, Copy, Debug)]
enum Shared {
    Table,
    Topic,
    Nothing,
}

#[derive(Clone, Copy, Debug)]
struct Program {
    /// None for sliding windows.
    advance_ms: Option<u64>,
    grace_ms: u64,
    emissions: [Emission; 2],
    shared: Shared,
    /// Whether each side has a result without a partner.
    keeps: [bool; 2],
    storage: Storage,
}

fn write_sum<K: Data>(table: &KTable<K, i64>) {
    let group = table.group_by(|_, value| (0i64, *value));
    group.aggregate(|| 0i64, |_, value, sum| *sum += value, |_, value, sum| *sum -= value).to("sum");
}

impl Program {
    fn counts(self, records: &KGroupedStream<i64, i64>, side: usize) -> Counts {
        let grace = Duration::from_millis(self.grace_ms);
        let counts = match self.advance_ms.map(Duration::from_millis) {
            Some(advance) => records.windowed_by(TimeWindows::hopping(SIZE, advance).grace(grace)).count(),
            None => records.windowed_by(SlidingWindows::within(SIZE).grace(grace)).count(),
        };
        match self.emissions[side] {
            Emission::Cached => counts,
            Emission::Uncached => counts.cached(false),
            Emission::Final => counts.emit_final(),
            Emission::Suppressed => counts.suppress(Suppressed::until_close()),
        }
    }

    fn build(self) -> StreamsBuilder {
        let builder = StreamsBuilder::new();
        let [first, second] = ["in-0", "in-1"].map(|topic| builder.stream::<i64, i64>(topic).group_by_key());
        let left = self.counts(&first, 0);
        let right = match self.shared {
            Shared::Table => left.clone(),
            Shared::Topic => self.counts(&first, 1),
            Shared::Nothing => self.counts(&second, 1),
        };
        let joined = match self.keeps {
            [true, true] => left.outer_join(&right, |_, left, right| pair(left, right)),
            [true, false] => left.left_join(&right, |_, left, right| pair(Some(left), right)),
            [false, _] => left.join(&right, |_, left, right| pair(Some(left), Some(right))),
        };
        let joined = self.storage.apply(joined, "pairs");
        write_sum(&joined);
        for (table, topic) in [(left, "left"), (right, "right"), (joined, "joined")] {
            table.to(topic);
        }
        builder
    }
}

fn run(builder: &StreamsBuilder, inputs: &[Input]) -> Vec<RawRecord> {
    let mut task = InProcess::new(&builder.build().unwrap(), &TestSettings::default().emit_interval(Duration::ZERO));
    let mut timestamp = 20;
    for &(topic, key, pause_ms, commits) in inputs.iter().chain(&[(0, CLOCK, 100, true), (1, CLOCK, 0, true)]) {
        timestamp += pause_ms;
        task.process(RawRecord { timestamp, ..record((topic, key, 1)) }).unwrap();
        if commits {
            task.flush().unwrap();
        }
    }
    task.take_outputs()
}

fn last_rows(outputs: &[RawRecord], topic: &str) -> Rows {
    let records = outputs.iter().filter(|output| &*output.topic == topic);
    let last = BTreeMap::from_iter(records.map(|output| (output.key.clone().unwrap(), output.value.clone())));
    last.into_iter().filter_map(|(key, value)| Some((key, i64::from_be_bytes(*value?.first_chunk()?)))).collect()
}

fn check(program: Program, inputs: &[Input]) {
    let outputs = run(&program.build(), inputs);
    let [left, right, mut joined, sum] = ["left", "right", "joined", "sum"].map(|topic| last_rows(&outputs, topic));
    assert_eq!(sum.values().sum::<i64>(), joined.values().sum::<i64>());
    let is_closed = |key: &Bytes| !key.starts_with(&CLOCK.to_be_bytes());
    let expected = left.keys().chain(right.keys()).filter(|key| is_closed(key)).filter_map(|key| {
        let (left, right) = (left.get(key), right.get(key));
        let has_result = (left.is_some() || program.keeps[1]) && (right.is_some() || program.keeps[0]);
        has_result.then(|| (key.clone(), pair(left, right)))
    });
    joined.retain(|key, _| is_closed(key));
    assert_eq!(joined, Rows::from_iter(expected));
}

proptest! {
    #[test]
    fn joined_windows_are_the_pairs_of_their_sides(
        advance_ms in select(&[Some(10), Some(5), None][..]),
        grace_ms in select(&[0, 7][..]),
        emissions in proptest::array::uniform(
            select(&[Emission::Cached, Emission::Uncached, Emission::Final, Emission::Suppressed][..])
        ),
        shared in select(&[Shared::Table, Shared::Topic, Shared::Nothing][..]),
        keeps in select(&[[false, false], [true, false], [true, true]][..]),
        storage in storage(),
        inputs in vec((0..2usize, 0..2i64, 0..8i64, proptest::bool::weighted(0.2)), 1..20),
    ) {
        check(Program { advance_ms, grace_ms, emissions, shared, keeps, storage }, &inputs);
    }
}

const TWO_TOPICS: Program = Program {
    advance_ms: Some(10),
    grace_ms: 0,
    emissions: [Emission::Cached; 2],
    shared: Shared::Nothing,
    keeps: [false; 2],
    storage: Storage::Unnamed,
};

#[test]
fn window_is_joined_although_hours_pass_within_its_commit() {
    check(TWO_TOPICS, &[(0, 0, 0, false), (1, 0, 0, false), (0, 0, 10_000_000, false), (1, 0, 0, false)]);
}

#[test]
fn joined_window_expires_a_minute_after_a_pause_has_ended() {
    const PAUSE_MS: i64 = 10_000_000;
    for (later_ms, results) in [(59_990, 1), (60_000, 0)] {
        let left = [(0, 0, 0, true), (0, 1, PAUSE_MS, true), (0, 1, later_ms, true), (0, 1, 0, true)];
        let inputs = [&left[..], &[(1, 0, -PAUSE_MS - later_ms, true)]].concat();
        let joined = last_rows(&run(&TWO_TOPICS.build(), &inputs), "joined");
        assert_eq!(joined.keys().filter(|key| key.starts_with(&0i64.to_be_bytes())).count(), results);
    }
}

#[test]
fn uncached_session_with_two_records_of_one_time_counts_once() {
    let builder = StreamsBuilder::new();
    let sessions = builder.stream::<i64, i64>("in").group_by_key().windowed_by(SessionWindows::gap(SIZE));
    write_sum(&sessions.count().cached(false));
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.at(1).send("in", 0i64, 1i64);
    driver.at(1).send("in", 0i64, 1i64);
    assert_eq!(driver.read::<i64, i64>("sum"), [(0, 1), (0, 2)]);
}
