//! After each commit, random joins of tables have the rows of a model, whichever stores have a cache. The test driver of Kafka Streams
//! cannot judge this, because it commits after each record.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use bytes::Bytes;
use ottla_streams::{
    Data, Headers, InProcess, KTable, RawRecord, StreamsBuilder, Suppressed, TestDriver, TestSettings,
};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

const TOPICS: usize = 4;
const KEYS: i64 = 2;

type Rows = BTreeMap<i64, i64>;
type Table = KTable<i64, i64>;
/// A topic, a key and a value. The value 0 deletes the row.
type Input = (usize, i64, i64);

#[derive(Clone, Copy, Debug)]
pub(super) enum Storage {
    Unnamed,
    Cached,
    Uncached,
}

#[derive(Clone, Copy, Debug)]
enum Operator {
    Inner,
    Left,
    Outer,
    Foreign,
    LeftForeign,
    Filter,
    Suppress,
    Delay,
    Sum,
}

/// It computes a further table from one or two earlier ones, which are counted from the last.
#[derive(Clone, Copy, Debug)]
struct Step {
    operator: Operator,
    operands: [usize; 2],
    storage: Storage,
}

impl Storage {
    pub(super) fn apply<K: Data>(self, table: KTable<K, i64>, name: &str) -> KTable<K, i64> {
        match self {
            Storage::Unnamed => table,
            Storage::Cached => table.named(name),
            Storage::Uncached => table.named(name).cached(false),
        }
    }
}

pub(super) fn pair(left: Option<&i64>, right: Option<&i64>) -> i64 {
    7 * left.unwrap_or(&0) + right.unwrap_or(&0)
}

impl Step {
    fn operands<T>(self, tables: &[T]) -> [&T; 2] {
        self.operands.map(|back| &tables[tables.len() - 1 - back % tables.len()])
    }

    fn build(self, tables: &[Table], name: &str) -> Table {
        let [left, right] = self.operands(tables);
        let result = match self.operator {
            Operator::Filter => left.filter(|_, value| value % 3 != 0),
            Operator::Suppress => return left.suppress(Suppressed::until(Duration::ZERO)),
            Operator::Delay => return left.suppress(Suppressed::until(Duration::from_millis(5))),
            Operator::Sum => left
                .group_by(|_, value| (value % KEYS, *value))
                .aggregate(|| 0, |_, value, sum| *sum += value, |_, value, sum| *sum -= value)
                .filter(|_, sum| *sum != 0),
            Operator::Inner => left.join(right, |_, left, right| pair(Some(left), Some(right))),
            Operator::Left => left.left_join(right, |_, left, right| pair(Some(left), right)),
            Operator::Outer => left.outer_join(right, |_, left, right| pair(left, right)),
            Operator::Foreign => {
                left.join_foreign(right, |_, value| value % KEYS, |_, left, right| pair(Some(left), Some(right)))
            }
            Operator::LeftForeign => {
                left.left_join_foreign(right, |_, value| value % KEYS, |_, left, right| pair(Some(left), right))
            }
        };
        self.storage.apply(result, name)
    }

    /// The model does not know when a delay ends, so it takes the rows that such a step has `written`.
    fn model(self, tables: &[Rows], written: &Rows) -> Rows {
        let [left, right] = self.operands(tables);
        let row = |key: i64| {
            let (own, other) = (left.get(&key), right.get(&key));
            match self.operator {
                Operator::Filter => own.copied().filter(|value| value % 3 != 0),
                Operator::Suppress => own.copied(),
                Operator::Delay => written.get(&key).copied(),
                Operator::Sum => Some(left.values().filter(|value| *value % KEYS == key).sum()).filter(|sum| *sum != 0),
                Operator::Inner => own.and(other).map(|_| pair(own, other)),
                Operator::Left => own.map(|_| pair(own, other)),
                Operator::Outer => own.or(other).map(|_| pair(own, other)),
                Operator::Foreign => right.get(&(own? % KEYS)).map(|other| pair(own, Some(other))),
                Operator::LeftForeign => own.map(|value| pair(own, right.get(&(value % KEYS)))),
            }
        };
        (0..KEYS).filter_map(|key| Some((key, row(key)?))).collect()
    }
}

/// Returns a task that writes each table to the topic that is named after its index.
fn start(sources: [Storage; TOPICS], steps: &[Step]) -> InProcess {
    let builder = StreamsBuilder::new();
    let source = |at: usize| sources[at].apply(builder.table(&format!("in-{at}")), &format!("source-{at}"));
    let mut tables = Vec::from_iter((0..TOPICS).map(source));
    for (at, step) in steps.iter().enumerate() {
        let result = step.build(&tables, &format!("step-{at}"));
        tables.push(result);
    }
    for (at, table) in tables.iter().enumerate() {
        table.to(&at.to_string());
    }
    InProcess::new(&builder.build().unwrap(), &TestSettings::default())
}

pub(super) fn record((topic, key, value): Input) -> RawRecord {
    let bytes = |number: i64| Bytes::copy_from_slice(&number.to_be_bytes());
    let (topic, key, value) = (format!("in-{topic}").into(), Some(bytes(key)), (value != 0).then(|| bytes(value)));
    RawRecord { topic, partition: 0, offset: 0, timestamp: 0, key, value, headers: Headers::default() }
}

fn update(rows: &mut Rows, record: &RawRecord) {
    let number = |bytes: &Bytes| i64::from_be_bytes(*bytes.first_chunk().unwrap());
    let key = number(record.key.as_ref().unwrap());
    rows.remove(&key);
    rows.extend(record.value.as_ref().map(|value| (key, number(value))));
}

/// Processes the inputs of each commit, and compares the results after it.
fn check(sources: [Storage; TOPICS], steps: &[Step], commits: &[Vec<Input>]) {
    let mut task = start(sources, steps);
    let (mut inputs, mut results) = (vec![Rows::new(); TOPICS], vec![Rows::new(); TOPICS + steps.len()]);
    let mut times = 0..;
    for commit in commits {
        for (input, timestamp) in commit.iter().zip(&mut times) {
            update(&mut inputs[input.0], &record(*input));
            task.process(RawRecord { timestamp, ..record(*input) }).unwrap();
        }
        task.flush().unwrap();
        for output in task.take_outputs() {
            update(&mut results[output.topic.parse::<usize>().unwrap()], &output);
        }
        let mut expected = inputs.clone();
        for step in steps {
            let result = step.model(&expected, &results[expected.len()]);
            expected.push(result);
        }
        assert_eq!(results, expected);
    }
}

pub(super) fn storage() -> impl Strategy<Value = Storage> {
    select(&[Storage::Unnamed, Storage::Cached, Storage::Uncached][..])
}

fn step() -> impl Strategy<Value = Step> {
    use Operator::{Delay, Filter, Foreign, Inner, Left, LeftForeign, Outer, Sum, Suppress};
    let operators = &[Inner, Inner, Left, Outer, Foreign, LeftForeign, Filter, Filter, Suppress, Delay, Sum];
    (select(&operators[..]), [0..5usize, 0..5], storage()).prop_map(|(operator, operands, storage)| Step {
        operator,
        operands,
        storage,
    })
}

proptest! {
    #[test]
    fn joined_tables_have_the_rows_of_the_model(
        sources in proptest::array::uniform(storage()),
        steps in vec(step(), 1..10),
        commits in vec(vec((0..TOPICS, 0..KEYS, select(&[0, 0, 1, 2, 3][..])), 1..16), 1..20),
    ) {
        check(sources, &steps, &commits);
    }
}

const JOIN: Step = Step { operator: Operator::Inner, operands: [3, 2], storage: Storage::Unnamed };
const SECOND_UNCACHED: [Storage; TOPICS] = [Storage::Cached, Storage::Uncached, Storage::Cached, Storage::Cached];

#[test]
fn deletion_on_either_side_leaves_no_result_of_a_row_that_waits_in_a_cache() {
    for side in [0, 1] {
        check(SECOND_UNCACHED, &[JOIN], &[vec![(0, 0, 1), (1, 0, 1), (side, 0, 0)]]);
    }
}

#[test]
fn row_that_a_later_store_deletes_in_the_same_commit_is_not_joined() {
    let stored = Step { operands: [2, 1], storage: Storage::Cached, ..JOIN };
    let commits = [vec![(2, 0, 1)], vec![(1, 0, 1), (0, 0, 1), (2, 0, 0)]];
    check(SECOND_UNCACHED, &[stored, Step { operands: [4, 0], ..JOIN }], &commits);
}

#[test]
fn result_that_an_earlier_join_never_forwards_is_not_joined() {
    let steps = [
        Step { operands: [2, 1], storage: Storage::Uncached, ..JOIN },
        Step { operands: [1, 0], ..JOIN },
        Step { operator: Operator::Outer, operands: [5, 0], ..JOIN },
    ];
    check([Storage::Cached; TOPICS], &steps, &[vec![(1, 0, 1), (2, 0, 1)], vec![(0, 0, 1), (2, 0, 0), (3, 0, 1)]]);
}

#[test]
fn deletion_removes_a_result_that_was_made_of_waiting_and_forwarded_rows() {
    let steps = [
        Step { operator: Operator::Filter, operands: [2, 0], storage: Storage::Cached },
        Step { operator: Operator::Outer, operands: [1, 4], ..JOIN },
        Step { operands: [1, 0], ..JOIN },
        Step { operands: [4, 0], ..JOIN },
    ];
    let commits = [vec![(0, 0, 2), (1, 0, 2), (2, 0, 1)], vec![(0, 0, 0), (1, 0, 0), (2, 0, 0), (3, 0, 1)]];
    check([Storage::Cached; TOPICS], &steps, &commits);
}

#[test]
fn row_that_the_running_flush_deletes_next_is_not_joined() {
    let steps = [
        Step { operator: Operator::Filter, ..JOIN },
        Step { operands: [3, 4], storage: Storage::Cached, ..JOIN },
        Step { operator: Operator::Outer, operands: [1, 0], ..JOIN },
    ];
    check(SECOND_UNCACHED, &steps, &[vec![(0, 0, 1)], vec![(1, 0, 1), (0, 0, 0)]]);
}

#[test]
fn join_of_a_table_with_itself_counts_and_deletes_each_row_once() {
    let itself = Step { operands: [3, 3], ..JOIN };
    let commits = [1, 2, 0].map(|value| vec![(0, 0, value)]);
    check([Storage::Unnamed; TOPICS], &[itself], &commits);
    check([Storage::Unnamed; TOPICS], &[itself, Step { operator: Operator::Sum, operands: [0, 0], ..JOIN }], &commits);
}

#[test]
fn row_that_a_join_has_read_is_forwarded_although_the_same_flush_deletes_it() {
    let steps = [
        Step { operator: Operator::Delay, ..JOIN },
        Step { operator: Operator::Left, operands: [4, 0], storage: Storage::Uncached },
        Step { operands: [0, 0], ..JOIN },
        Step { operands: [2, 2], ..JOIN },
        Step { operands: [0, 1], storage: Storage::Cached, ..JOIN },
        Step { operands: [0, 0], ..JOIN },
        Step { operands: [0, 2], ..JOIN },
    ];
    let commits = [vec![(0, 1, 1)], vec![(1, 0, 0); 4], vec![(0, 0, 1), (0, 1, 0)]];
    check([Storage::Unnamed; TOPICS], &steps, &commits);
}

#[test]
fn row_that_is_read_between_the_writes_of_two_stores_leaves_no_result() {
    let builder = StreamsBuilder::new();
    let rows = builder.table::<i64, i64>("in");
    let early = rows.map_values(|_, value| *value);
    let copy = Storage::Uncached.apply(rows.map_values(|_, value| *value), "copy");
    let unequal = rows.join(&copy, |_, row, copy| row - copy).filter(|_, difference| *difference != 0);
    early.join(&unequal, |_, row, _| *row).to("out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.send("in", 0i64, 1i64);
    driver.send("in", 0i64, 2i64);
    assert_eq!(driver.read::<i64, Option<i64>>("out").pop(), Some((0, None)));
}

#[test]
fn two_aggregates_of_one_stream_are_never_joined_half_updated() {
    let builder = StreamsBuilder::new();
    let records = builder.stream::<i64, i64>("in").group_by_key();
    let differences = records.count().left_join(&records.count(), |_, left, right| left - right.unwrap_or(&0));
    differences.filter(|_, difference| *difference != 0).to("out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.send("in", 0i64, 1i64);
    driver.send("in", 0i64, 1i64);
    assert_eq!(driver.read::<i64, Option<i64>>("out"), []);
}

#[test]
fn row_that_changes_while_its_foreign_row_is_deleted_loses_its_result() {
    let commits = [vec![(0, 0, 1), (1, 1, 1)], vec![(0, 0, 3), (1, 1, 0)]];
    check([Storage::Unnamed; TOPICS], &[Step { operator: Operator::Foreign, ..JOIN }], &commits);
}

#[test]
fn last_result_of_a_join_is_the_latest_in_its_history() {
    let builder = StreamsBuilder::new();
    let (left, right) = (Storage::Uncached.apply(builder.table("in-0"), "left"), builder.table::<i64, i64>("in-1"));
    let joined = left.left_join_foreign(&right, |key, _| *key, |_, left, right| pair(Some(left), right));
    let joined = joined.named("joined").versioned(Duration::from_secs(1));
    builder.stream::<i64, i64>("in-2").join_table(&joined, |_, _, row| *row).to("out");
    let (mut task, mut rows) = (InProcess::new(&builder.build().unwrap(), &TestSettings::default()), Rows::new());
    task.process(record((1, 0, 1))).unwrap();
    task.process(RawRecord { timestamp: 1, ..record((0, 0, 1)) }).unwrap();
    task.flush().unwrap();
    task.process(RawRecord { timestamp: 2, ..record((2, 0, 1)) }).unwrap();
    task.take_outputs().iter().for_each(|output| update(&mut rows, output));
    assert_eq!(rows, Rows::from([(0, pair(Some(&1), Some(&1)))]));
}

#[test]
fn sum_after_a_suppression_subtracts_only_what_it_has_added() {
    let builder = StreamsBuilder::new();
    let rows = builder.table::<i64, i64>("in").suppress(Suppressed::until(Duration::from_millis(10)));
    let groups = rows.group_by(|key, value| (*key, *value));
    groups.aggregate(|| 0i64, |_, value, sum| *sum += value, |_, value, sum| *sum -= value).to("out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    for (time, key, value) in [(0, 0i64, 1i64), (10, 0, 2), (11, 0, 3), (12, 0, 5), (30, 1, 1)] {
        driver.at(time).send("in", key, value);
    }
    assert_eq!(driver.read::<i64, i64>("out"), [(0, 2), (0, 5)]);
}

#[test]
fn foreign_key_join_stops_at_a_row_whose_bytes_differ_each_time() {
    let (builder, calls) = (StreamsBuilder::new(), AtomicI64::new(0));
    let rows = builder.table::<i64, i64>("in-0").map_values(move |_, _| calls.fetch_add(1, Ordering::Relaxed));
    rows.join_foreign(&builder.table::<i64, i64>("in-1"), |key, _| *key, |_, own, _| *own).to("out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.pipe(record((1, 0, 1))).unwrap();
    let error = driver.pipe(record((0, 0, 1))).unwrap_err().to_string();
    assert!(error.contains("has other bytes each time"), "{error}");
}
