//! Chains, their input, and their results as one pass over rows that are sorted by their stamps.

use super::SeededDice;
use crate::{JoinWindows, KStream, KTable, SessionWindows, StreamsBuilder, TimeWindows, Topology};
use std::collections::BTreeMap;
use std::time::Duration;

/// All times are multiples of it. A row can raise a stamp by six of them.
const UNIT_MS: i64 = 10_000;
const KEYS: i64 = 5;
const WITHIN: i64 = 3 * UNIT_MS;
const GRACE: i64 = 2 * UNIT_MS;
const SIZE: i64 = 8 * UNIT_MS;
/// A row with this value has a time far behind its record's timestamp.
const FUTURE: i64 = 999;
/// Stands for a deletion among the results.
const DELETED: i64 = -1;

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum ChainStep {
    /// Drops some rows, and gives the others a new key.
    Rekey,
    JoinTable,
    /// Joins a table that a join by a foreign key makes.
    JoinForeignTable,
    /// Writes such a table, and ignores the rows of the chain. Its tasks do not order their rows.
    ForeignTable {
        is_timely: bool,
    },
    LeftJoin,
    Windows {
        is_final: bool,
        is_rekeyed: bool,
    },
    Sessions,
    /// An aggregate that depends on the order of its rows.
    Fold,
}

/// A key, a value and a time.
pub(super) type ResultRow = (i64, i64, i64);

#[derive(Clone, Debug)]
pub(super) struct InputRecord {
    pub(super) topic: String,
    pub(super) key: i64,
    pub(super) value: Option<i64>,
    pub(super) timestamp: i64,
}

#[derive(Clone, Copy, Debug)]
struct ModelRow {
    key: i64,
    value: Option<i64>,
    time: i64,
    stamp: i64,
}

pub(super) struct ChainScenario {
    pub(super) steps: Vec<ChainStep>,
    pub(super) partitions: i32,
    /// In the order of their stamps. The records of a burst become visible together.
    pub(super) bursts: Vec<Vec<InputRecord>>,
    /// Rows from here on only close the windows of the others.
    end: i64,
}

pub(super) fn partition_of(key: i64, partitions: i32) -> i32 {
    (key % i64::from(partitions)) as i32
}

fn time_of(value: i64, timestamp: i64) -> i64 {
    if value == FUTURE { timestamp + 1_000_000 * UNIT_MS } else { timestamp }
}

fn mix(own: i64, other: Option<&i64>) -> i64 {
    (own * 31 + other.map_or(0, |other| other + 1)) % 1_000_003 + 1000
}

/// Returns the key that a row names.
fn foreign_key(value: i64) -> Option<i64> {
    (value % 3 != 0).then_some(value % KEYS)
}

fn foreign_table(builder: &StreamsBuilder, at: usize, is_cached: bool) -> KTable<i64, i64> {
    let rows = builder.table::<i64, i64>(&format!("partner-{at}")).cached(is_cached);
    let named = builder.table::<Option<i64>, i64>(&format!("foreign-{at}")).cached(is_cached);
    rows.join_foreign(&named, |_, value| foreign_key(*value), |_, own, other| mix(*own, Some(other))).cached(is_cached)
}

fn duration(ms: i64) -> Duration {
    Duration::from_millis(ms.unsigned_abs())
}

impl ChainScenario {
    pub(super) fn draw(dice: &mut SeededDice) -> ChainScenario {
        use ChainStep::{Fold, ForeignTable, JoinForeignTable, JoinTable, LeftJoin, Rekey, Sessions, Windows};
        let mut steps: Vec<_> = (0..=dice.below(2)).map(|_| [Rekey, JoinTable, LeftJoin][dice.below(3)]).collect();
        let windows = Windows { is_final: dice.one_in(2), is_rekeyed: dice.one_in(2) };
        // The model does not order the results of a join that have one stamp.
        let choices = if steps.contains(&LeftJoin) { 3 } else { 5 };
        steps.push([JoinTable, windows, windows, Sessions, Fold][dice.below(choices)]);
        if dice.one_in(4) {
            let at = dice.below(steps.len());
            steps[at] = if at + 1 == steps.len() && dice.one_in(2) {
                ForeignTable { is_timely: dice.one_in(2) }
            } else {
                JoinForeignTable
            };
        }
        steps.drain(..dice.below(4) / 3);
        let (mut bursts, mut now) = (Vec::new(), 20 * UNIT_MS);
        for _ in 0..30 + dice.below(60) {
            now += UNIT_MS * (1 + dice.below(2) as i64);
            let at = dice.below(steps.len());
            let mut record = |topic: String, timestamp| InputRecord {
                topic,
                key: dice.below(KEYS as usize) as i64,
                value: Some(dice.below(100) as i64),
                timestamp,
            };
            let [own, partner, foreign] = ["topic-0".to_owned(), format!("partner-{at}"), format!("foreign-{at}")]
                .map(|topic| record(topic, now));
            let mut burst = match (steps[at], dice.below(3)) {
                (JoinTable, 0) => {
                    vec![InputRecord { value: partner.value.filter(|_| !dice.one_in(4)), ..partner }, own]
                }
                (JoinForeignTable | ForeignTable { .. }, which @ (0 | 1)) => {
                    let change = if which == 0 { partner } else { foreign };
                    let change = InputRecord { value: change.value.filter(|_| !dice.one_in(4)), ..change };
                    if dice.one_in(2) { vec![change, own] } else { vec![change] }
                }
                (LeftJoin, 0 | 1) => vec![partner],
                _ => vec![own],
            };
            let last = burst[burst.len() - 1].clone();
            while dice.one_in(3) {
                let timestamp = now - UNIT_MS * dice.below(12) as i64;
                burst.push(InputRecord { timestamp, value: Some(dice.below(100) as i64), ..last.clone() });
            }
            if last.topic == "topic-0" && dice.one_in(30) {
                burst.push(InputRecord { value: Some(FUTURE), ..last });
                now += 6 * UNIT_MS;
            }
            bursts.push(burst);
        }
        let end = now + 50 * UNIT_MS;
        let last = |key| vec![InputRecord { topic: "topic-0".to_owned(), key, value: Some(1), timestamp: end + key }];
        bursts.extend((0..KEYS).map(last));
        ChainScenario { steps, partitions: 1 + dice.below(4) as i32, bursts, end }
    }

    pub(super) fn topology(&self, at: usize) -> Topology {
        let builder = StreamsBuilder::new();
        let [input, partner, output] = [format!("topic-{at}"), format!("partner-{at}"), format!("topic-{}", at + 1)];
        let rows = builder.stream_with_time::<i64, i64>(&input, |_, value, timestamp| time_of(*value, timestamp));
        let rows = rows.map_values(|_, value| if *value == FUTURE { 1 } else { *value });
        let rekeyed = |rows: &KStream<i64, i64>| rows.select_key(|_, value| value % KEYS);
        let count = |_: &i64, _: &i64, count: &mut i64| *count += 1;
        let results = match self.steps[at] {
            ChainStep::Rekey => rekeyed(&rows.filter(|_, value| value % 7 != 0)),
            ChainStep::JoinTable => {
                let table = builder.table::<i64, i64>(&partner);
                rekeyed(&rows).left_join_table(&table, |_, own, row| mix(*own, row))
            }
            ChainStep::JoinForeignTable => {
                let table = foreign_table(&builder, at, false).in_time_order();
                rekeyed(&rows).left_join_table(&table, |_, own, row| mix(*own, row))
            }
            ChainStep::ForeignTable { is_timely } => {
                let table = foreign_table(&builder, at, true);
                if is_timely { table.in_time_order() } else { table }
                    .to_stream()
                    .map_values(|_, row| row.unwrap_or(DELETED))
            }
            ChainStep::LeftJoin => {
                let windows = JoinWindows::within(duration(WITHIN)).grace(duration(GRACE));
                let others = builder.stream::<i64, i64>(&partner);
                rekeyed(&rows).left_join(&others, windows, |_, own, other| mix(*own, other))
            }
            ChainStep::Windows { is_final, is_rekeyed } => {
                let groups = if is_rekeyed { rekeyed(&rows) } else { rows }.group_by_key();
                let table = groups
                    .windowed_by(TimeWindows::tumbling(duration(SIZE)).grace(duration(GRACE)))
                    .aggregate(|| 0, count);
                let table = if is_final { table.emit_final() } else { table };
                table.updates().map(|window, count| (window.start + window.key, *count))
            }
            ChainStep::Sessions => {
                let sessions = rekeyed(&rows)
                    .group_by_key()
                    .windowed_by(SessionWindows::gap(duration(WITHIN)).grace(duration(GRACE)));
                let table = sessions.aggregate(|| 0, count, |_, one, other| one + other).emit_final();
                table.updates().map(|session, count| (session.start + session.key, *count))
            }
            ChainStep::Fold => {
                let fold = |_: &i64, value: &i64, all: &mut i64| *all = mix(*all, Some(value));
                rekeyed(&rows).group_by_key().aggregate(|| 0, fold).updates()
            }
        };
        results.to(&output);
        builder.build().unwrap()
    }

    /// Returns the rows of an input topic with their stamps.
    fn rows_of(&self, topic: &str) -> Vec<ModelRow> {
        let mut stamps = BTreeMap::new();
        let row = |record: &InputRecord| {
            let time = time_of(record.value.unwrap_or(0), record.timestamp);
            let stamp = stamps.entry(partition_of(record.key, self.partitions)).or_insert(0);
            *stamp = time.min(record.timestamp + 60_000).max(*stamp);
            let value = record.value.map(|value| if value == FUTURE { 1 } else { value });
            ModelRow { key: record.key, value, time, stamp: *stamp }
        };
        self.bursts.iter().flatten().filter(|record| record.topic == topic).map(row).collect()
    }

    /// Returns the results of the rows up to a stamp.
    pub(super) fn expected(&self, until: i64) -> Vec<ResultRow> {
        let mut rows = Vec::from_iter(self.rows_of("topic-0").into_iter().filter(|row| row.stamp <= until));
        for (at, step) in self.steps.iter().enumerate() {
            rows.sort_by_key(|row| row.stamp);
            let rekeyed = rows.iter().map(|row| ModelRow { key: row.number() % KEYS, ..*row });
            let partners = self.rows_of(&format!("partner-{at}"));
            let named = self.rows_of(&format!("foreign-{at}"));
            let joined = |key, stamp| {
                let own = value_at(&partners, key, stamp)?;
                Some(mix(own, Some(&value_at(&named, foreign_key(own)?, stamp)?)))
            };
            let with_joined =
                |row: ModelRow| ModelRow { value: Some(mix(row.number(), joined(row.key, row.stamp).as_ref())), ..row };
            let last_row = |key| ModelRow { key, value: joined(key, i64::MAX).or(Some(DELETED)), time: 0, stamp: 0 };
            rows = match step {
                ChainStep::JoinForeignTable => rekeyed.map(with_joined).collect(),
                ChainStep::ForeignTable { .. } => (0..KEYS).map(last_row).collect(),
                ChainStep::Rekey => rekeyed.filter(|row| row.number() % 7 != 0).collect(),
                ChainStep::JoinTable => rekeyed.map(|row| row.with_table(&partners)).collect(),
                ChainStep::LeftJoin => left_join(rekeyed, &partners),
                ChainStep::Windows { is_rekeyed: true, .. } => windows(rekeyed),
                ChainStep::Windows { is_rekeyed: false, .. } => windows(rows.iter().copied()),
                ChainStep::Sessions => sessions(rekeyed),
                ChainStep::Fold => folded(rekeyed),
            };
        }
        self.comparable(&Vec::from_iter(rows.iter().map(|row| (row.key, row.number(), row.time))))
    }

    /// Returns the rows of a stream, or the last row of each key of a table, without those that only close windows.
    pub(super) fn comparable(&self, results: &[ResultRow]) -> Vec<ResultRow> {
        let mut rows = results.to_vec();
        let last = self.steps[self.steps.len() - 1];
        if matches!(last, ChainStep::Fold | ChainStep::ForeignTable { .. } | ChainStep::Windows { is_final: false, .. })
        {
            let table: BTreeMap<_, _> = results.iter().map(|row| (row.0, *row)).collect();
            rows = table.into_values().collect();
        }
        if matches!(last, ChainStep::ForeignTable { .. }) {
            rows = rows.iter().filter(|row| row.1 != DELETED).map(|(key, value, _)| (*key, *value, 0)).collect();
        }
        rows.retain(|(_, _, time)| *time < self.end || last == ChainStep::Fold);
        rows.sort_unstable();
        rows
    }
}

impl ModelRow {
    fn number(&self) -> i64 {
        self.value.unwrap()
    }

    fn with_table(self, table: &[ModelRow]) -> ModelRow {
        ModelRow { value: Some(mix(self.number(), value_at(table, self.key, self.stamp).as_ref())), ..self }
    }
}

fn value_at(table: &[ModelRow], key: i64, stamp: i64) -> Option<i64> {
    table.iter().rfind(|row| row.key == key && row.stamp <= stamp)?.value
}

fn left_join(left: impl Iterator<Item = ModelRow>, right: &[ModelRow]) -> Vec<ModelRow> {
    let mut all: Vec<_> = left.map(|row| (row, false)).chain(right.iter().map(|row| (*row, true))).collect();
    all.sort_by_key(|(row, is_right)| (row.stamp, *is_right));
    let closes_at = |row: &ModelRow| row.time + WITHIN + GRACE + 1;
    let meet = |earlier: &ModelRow, later: &ModelRow| {
        let is_kept = earlier.time >= later.stamp - 2 * WITHIN - GRACE;
        earlier.key == later.key && (earlier.time - later.time).abs() <= WITHIN && is_kept
    };
    let mut results = Vec::new();
    for (at, (own, _)) in all.iter().enumerate().filter(|(_, (_, is_right))| !is_right) {
        let mut has_partner = false;
        for (other_at, (other, _)) in all.iter().enumerate().filter(|(_, (_, is_right))| *is_right) {
            if if other_at < at { meet(other, own) } else { meet(own, other) && other.stamp < closes_at(own) } {
                has_partner = true;
                let value = Some(mix(own.number(), other.value.as_ref()));
                results.push(ModelRow {
                    value,
                    time: own.time.max(other.time),
                    stamp: own.stamp.max(other.stamp),
                    ..*own
                });
            }
        }
        if !has_partner && closes_at(own) < 100_000 * UNIT_MS {
            results.push(ModelRow {
                value: Some(mix(own.number(), None)),
                stamp: own.stamp.max(closes_at(own)),
                ..*own
            });
        }
    }
    results
}

fn windows(rows: impl Iterator<Item = ModelRow>) -> Vec<ModelRow> {
    let mut all = BTreeMap::new();
    for row in rows.filter(|row| row.stamp < row.time / SIZE * SIZE + SIZE + GRACE) {
        let key = row.time / SIZE * SIZE + row.key;
        let window = all.entry(key).or_insert(ModelRow { key, value: Some(0), ..row });
        (window.value, window.time) = (Some(window.number() + 1), window.time.max(row.time));
    }
    all.into_values().collect()
}

fn sessions(rows: impl Iterator<Item = ModelRow>) -> Vec<ModelRow> {
    // Each session is its start, and a row with its end and its count.
    let mut all: Vec<(i64, ModelRow)> = Vec::new();
    for row in rows {
        let closed = row.stamp - WITHIN - GRACE;
        let touches = |(start, it): &(i64, ModelRow)| {
            it.key == row.key && it.time >= closed.max(row.time - WITHIN) && *start <= row.time + WITHIN
        };
        if row.time >= closed || all.iter().any(touches) {
            let merge = |(start, own): (i64, ModelRow), (other_start, other): (i64, ModelRow)| {
                (
                    start.min(other_start),
                    ModelRow { value: Some(own.number() + other.number()), time: own.time.max(other.time), ..own },
                )
            };
            let merged = all
                .extract_if(.., |session| touches(session))
                .fold((row.time, ModelRow { value: Some(1), ..row }), merge);
            all.push(merged);
        }
    }
    all.into_iter().map(|(start, row)| ModelRow { key: start + row.key, ..row }).collect()
}

fn folded(rows: impl Iterator<Item = ModelRow>) -> Vec<ModelRow> {
    let mut all = BTreeMap::new();
    for row in rows {
        let own = all.entry(row.key).or_insert(ModelRow { value: Some(0), ..row });
        (own.value, own.time) = (Some(mix(own.number(), row.value.as_ref())), own.time.max(row.time));
    }
    all.into_values().collect()
}
