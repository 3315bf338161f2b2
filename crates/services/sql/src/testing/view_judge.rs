//! After every commit, a view has the rows of its `SELECT` over the records that it has read.

use super::bench::{TestBench, TestTopics};
use super::queries::lines;
use super::random_queries::QueryWriter;
use super::rewrites::select_of;
use super::selects::{CollectedRows, NOW_MS};
use crate::budget::QueryBudget;
use crate::error::Checked;
use crate::finite::{FinitePlanner, FiniteRun};
use crate::settings::ERRORS_AS_NULL;
use crate::stored::StoredQuery;
use crate::syntax::parse;
use crate::syntax::tree::StatementTree;
use crate::topology::Surroundings;
use crate::view::{MemoryCommit, MemoryStore, MemoryView, ViewBug, ViewClock, ViewEngine, ViewRows};
use ottla_connector::{Done, Value};
use ottla_streams::{Headers, RawRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const SEEDS: u64 = 400;
const STEPS: usize = 12;

/// Why a query of `tests/queries` is no view.
const REFUSALS: [&str; 7] = [
    "a view must read a stream, a table or a topic",
    "a view has no WINDOW",
    "a view has no join by time",
    "in a view, NOW() must be compared",
    "no topic holds the INTERVAL",
    "is reserved; give the column another name",
    "is unknown; write CAST(NULL AS type)",
];

/// A view, and what it has committed.
struct JudgedView<'a> {
    bench: &'a TestBench,
    query: StoredQuery,
    text: &'a str,
    view: MemoryView,
    /// Positions in the log.
    read: BTreeSet<usize>,
    committed: (MemoryCommit, BTreeSet<usize>),
    now_ms: i64,
}

/// Puts a view into the catalog without running it. The returned query has been read from there, with its stored plan.
fn define(bench: &mut TestBench, text: &str) -> Checked<StoredQuery> {
    let script = format!("CREATE MATERIALIZED VIEW judged AS {text}");
    let statement = &parse(&script)?[0];
    let StatementTree::Create(create) = &statement.tree else { panic!("{script} is no CREATE") };
    let mut entry = bench.definer().create(statement, create)?.entry;
    entry.register_schemas(&*bench.schemas)?;
    bench.catalog.apply(&entry.key(), Some(entry.json().as_bytes()));
    bench.topics.partitions.insert("JUDGED".to_owned(), 1);
    let query = bench.catalog.exact("JUDGED")?.unwrap().query.clone().unwrap();
    assert!(query.view.as_ref().unwrap().plan.is_some());
    Ok(query)
}

fn engine<'a>(
    bench: &'a TestBench,
    query: &'a StoredQuery,
) -> impl Fn(ViewClock, ViewRows<MemoryStore>) -> Done<ViewEngine<MemoryStore>> {
    |clock, rows| query.view_engine(clock, bench.schemas.clone(), rows)
}

fn record(topic: &str, partition: i32, key: &[u8], value: Option<&[u8]>) -> RawRecord {
    let [key, value] = [Some(key), value].map(|bytes| bytes.map(|bytes| bytes.to_vec().into()));
    RawRecord { topic: topic.into(), partition, offset: 0, timestamp: 0, key, value, headers: Headers::default() }
}

impl<'a> JudgedView<'a> {
    fn new(bench: &'a TestBench, query: StoredQuery, text: &'a str, now_ms: i64, bytes_max: usize) -> JudgedView<'a> {
        let mut store = MemoryStore::default();
        store.bytes_max = bytes_max;
        let mut view = MemoryView::begin(store, now_ms, &engine(bench, &query)).unwrap();
        view.commit(false, false).unwrap();
        let committed = (view.last_commit(), BTreeSet::new());
        JudgedView { bench, query, text, view, read: BTreeSet::new(), committed, now_ms }
    }

    /// Returns the sorted rows of a `SELECT` that skips what fails. A view adds doubles exactly, so their last digits may differ.
    fn rows(&self, text: &str, log: Vec<RawRecord>) -> Checked<Vec<String>> {
        let is_lenient = self.bench.settings.is(&ERRORS_AS_NULL, "true");
        let surroundings = Surroundings { schemas: self.bench.schemas.clone(), masks: None, is_lenient };
        let records = &TestTopics { log, ..TestTopics::default() };
        let run = FiniteRun { records, surroundings, budget: QueryBudget::new(usize::MAX, None).into(), skips: true };
        let mut out = CollectedRows::default();
        let select = select_of(text);
        run.select(FinitePlanner::new(self.bench.definer(), self.now_ms).planned(&select)?, &select, &mut out)?;
        for value in out.rows.iter_mut().flatten() {
            if let Value::Float64(number) = value {
                *number = format!("{:.12e}", *number + 0.0).parse().unwrap();
            }
        }
        let mut rows = lines(&out);
        rows.sort();
        Ok(rows)
    }

    fn read(&mut self, log: &[RawRecord], position: usize) -> Result<(), String> {
        self.read.insert(position);
        self.view.read(&log[position]).map(drop).map_err(|fault| fault.to_string())
    }

    /// Commits, and compares the result. Returns whether it has rows.
    fn commit(&mut self, log: &[RawRecord], may_publish: bool) -> Result<bool, String> {
        let records = self.view.commit(self.read.len() == log.len(), may_publish).map_err(|fault| fault.to_string())?;
        let (before, _) = std::mem::replace(&mut self.committed, (self.view.last_commit(), self.read.clone()));
        let mut written = BTreeSet::new();
        for (key, value) in records {
            if before.store.topic.get(&key) == value.as_ref() || !written.insert(key.clone()) {
                return Err(format!("the key {} is written needlessly", key.escape_ascii()));
            }
        }
        let read = self.read.iter().map(|position| log[*position].clone()).collect();
        let Some(wanted) = may_publish.then(|| self.rows(self.text, read).ok()).flatten() else { return Ok(false) };
        let result =
            self.committed.0.store.topic.iter().map(|(key, value)| record("JUDGED", 0, key, Some(value))).collect();
        let found = self.rows("SELECT * FROM judged", result).map_err(|error| error.to_string())?;
        if found == wanted {
            Ok(!found.is_empty())
        } else {
            Err(format!("the view has {found:?}, and the SELECT has {wanted:?}"))
        }
    }

    fn kill(&mut self) {
        let (last, read) = self.committed.clone();
        self.view = MemoryView::restore(last, &engine(self.bench, &self.query)).unwrap();
        self.read = read;
    }

    /// Restarts the view after its topic has lost its first row, and has got a foreign one.
    fn damage_topic(&mut self) {
        let topic = &mut self.committed.0.store.topic;
        topic.pop_first();
        topic.insert(b"foreign".to_vec(), b"{}".to_vec());
        self.kill();
        self.view.repair().unwrap();
        self.committed.0 = self.view.last_commit();
    }

    fn refresh(&mut self) {
        let store = self.committed.0.store.clone();
        self.view = MemoryView::begin(store, self.now_ms, &engine(self.bench, &self.query)).unwrap();
        self.read.clear();
    }

    /// Compares the count of failed rows with that of a view that has read the same records at once.
    fn check_failures(&mut self, log: &[RawRecord]) -> Result<(), String> {
        let mut fresh = JudgedView::new(self.bench, self.query.clone(), self.text, self.now_ms, usize::MAX);
        let mut last = BTreeMap::new();
        for position in self.read.iter().copied() {
            let RawRecord { topic, key, .. } = &log[position];
            last.insert((topic, if &**topic == "T" { Err(key) } else { Ok(position) }), position);
        }
        BTreeSet::from_iter(last.into_values()).into_iter().try_for_each(|position| fresh.read(log, position))?;
        fresh.commit(log, true)?;
        self.commit(log, true)?;
        let [own, wanted] = [self, &mut fresh].map(|it| it.view.failed().unwrap());
        if own == wanted { Ok(()) } else { Err(format!("the view reports {own:?} instead of {wanted:?}")) }
    }
}

/// Returns a record whose key is in any of three partitions, as after partitions were added. A table's record may be a deletion.
fn random_record(random: &QueryWriter, log: &[RawRecord]) -> RawRecord {
    let topic = random.one_of(&["A", "B", "T", "T"]);
    let cell = || random.one_of(&["null", "0", "1", "1", "2", "2", "3"]);
    let value = format!(r#"{{"X":{},"Y":{}}}"#, cell(), cell());
    let value = (topic != "T" || random.below(4) > 0).then_some(value.as_bytes());
    let new = record(topic, random.below(3) as i32, random.below(4).to_string().as_bytes(), value);
    let offset = log.iter().filter(|it| it.topic == new.topic && it.partition == new.partition).count() as i64;
    RawRecord { offset, timestamp: log.len() as i64, ..new }
}

fn random_steps(random: &QueryWriter, view: &mut JudgedView<'_>) -> Result<bool, String> {
    let mut log: Vec<RawRecord> = Vec::new();
    let mut had_rows = false;
    for _ in 0..STEPS {
        (0..random.below(5)).for_each(|_| log.push(random_record(random, &log)));
        view.now_ms += 500 * random.below(3) as i64;
        match random.below(16) {
            0 | 1 => view.kill(),
            2 => view.refresh(),
            3 => view.damage_topic(),
            _ => {}
        }
        view.view.advance(view.now_ms).map_err(|fault| fault.to_string())?;
        // Each partition is read up to some offset, one partition after the other.
        let first = random.below(3) as i32;
        let ends = [(); 3].map(|()| if random.below(3) == 0 { random.below(log.len() + 1) } else { log.len() });
        let mut unread = Vec::from_iter(
            (0..log.len()).filter(|at| !view.read.contains(at) && *at < ends[log[*at].partition as usize]),
        );
        unread.sort_by_key(|position| (log[*position].partition + first) % 3);
        unread.into_iter().try_for_each(|position| view.read(&log, position))?;
        if random.below(8) == 0 {
            view.view.close().map_err(|fault| fault.to_string())?;
            view.kill();
            view.view.advance(view.now_ms).map_err(|fault| fault.to_string())?;
        }
        had_rows |= view.commit(&log, random.below(6) > 0)?;
    }
    view.check_failures(&log).map(|()| had_rows)
}

/// Returns whether the view of a seed has had rows, or else what is wrong with it. It passes over a query that lacks `words`.
fn judge(seed: u64, words: &[&str]) -> Result<bool, String> {
    let random = QueryWriter::new(seed);
    let text = match seed % 16 {
        3 | 7 | 11 | 15 => random.grouped_join(),
        14 => random.band_join(),
        _ => random.query(random.below(5).div_ceil(3)),
    };
    if !words.iter().all(|word| text.contains(word)) {
        return Ok(false);
    }
    let mut bench = TestBench::default();
    bench.run_all(
        "CREATE STREAM a (k INT KEY, x INT, y BIGINT) WITH (FORMAT='JSON'); CREATE STREAM b (k INT KEY, x INT, y INT) WITH (FORMAT='JSON');
         CREATE TABLE t (k INT PRIMARY KEY, x INT, y INT) WITH (FORMAT='JSON')",
    );
    bench.settings.set(ERRORS_AS_NULL.name, seed.is_multiple_of(7).then_some("true")).unwrap();
    if FinitePlanner::new(bench.definer(), 0).statement(&select_of(&text)).is_err() {
        return Ok(false);
    }
    let judged = match define(&mut bench, &text) {
        Ok(query) => {
            let bytes_max = [1200, 10_000, usize::MAX][random.below(3)];
            random_steps(&random, &mut JudgedView::new(&bench, query, &text, 0, bytes_max))
        }
        Err(refusal) if refusal.to_string().contains("only beside the columns of one side") => Ok(false),
        Err(refusal) => Err(refusal.to_string()),
    };
    judged.map_err(|why| format!("seed {seed}: {why}\n{text}"))
}

#[test]
fn random_view_equals_its_select_after_every_commit() {
    let seeds = ottla_sim::seeds(SEEDS);
    let count = seeds.clone().count();

    let (right, wrong): (Vec<_>, Vec<_>) = seeds.map(|seed| judge(seed, &[])).partition(Result::is_ok);

    // The soak adds these lines up.
    println!("new seeds: {count}");
    let first = Vec::from_iter(wrong.iter().filter_map(|it| it.clone().err()).take(8));
    assert!(wrong.is_empty(), "{} views are wrong:\n{}", wrong.len(), first.join("\n\n"));
    assert!(right.iter().filter(|it| **it == Ok(true)).count() > count / 2, "too few views had rows");
}

#[test]
fn each_planted_bug_is_found() {
    // Only queries with these words are tried, which saves time.
    let bugs: [(ViewBug, &[&str]); 20] = [
        (ViewBug::OvertakenRow, &["FROM t AS OF NOW"]),
        (ViewBug::ForgottenDeletion, &["FROM t AS OF NOW"]),
        (ViewBug::LastingFailure, &["FROM t AS OF NOW", "6 /"]),
        (ViewBug::MissingPadding, &["LEFT JOIN t"]),
        (ViewBug::StalePartners, &["JOIN t"]),
        (ViewBug::OpenBand, &["JOIN", "BETWEEN s"]),
        (ViewBug::IgnoredNullMember, &["NOT IN (SELECT"]),
        (ViewBug::LastingExclusion, &["EXCEPT SELECT k, x, y FROM t"]),
        (ViewBug::LateExpiry, &["NOW() - INTERVAL '3 seconds'"]),
        (ViewBug::EmptyGroup, &["FROM t AS OF NOW", "GROUP BY"]),
        (ViewBug::RoundedSum, &["FROM t AS OF NOW", "1e18"]),
        (ViewBug::DroppedRunnerUp, &["FROM t AS OF NOW", "MIN("]),
        (ViewBug::DroppedLoser, &["FROM t AS OF NOW", "DISTINCT ON"]),
        (ViewBug::PassingWinner, &["FROM a", "DISTINCT ON"]),
        (ViewBug::StaleRank, &["RANK()"]),
        (ViewBug::MergedDuplicates, &[]),
        (ViewBug::LostSpill, &[]),
        (ViewBug::IgnoredFiles, &[]),
        (ViewBug::RepeatedResult, &["GROUP BY", "HAVING"]),
        (ViewBug::UnweightedPartial, &["GROUP BY", "JOIN b"]),
    ];
    for (bug, words) in bugs {
        let first = bug.while_planted(|| (0..30_000).find(|seed| judge(*seed, words).is_err()));

        let first = first.unwrap_or_else(|| panic!("{bug:?} is not found"));
        assert_eq!(judge(first, words).err(), None, "the seed also fails without {bug:?}");
        println!("{bug:?} is caught by seed {first}");
    }
}

#[test]
fn key_stays_readable_when_rows_are_sorted_or_picked_by_it() {
    for text in [
        "SELECT x, SUM(y) AS y FROM a GROUP BY x ORDER BY 2 DESC, x LIMIT 10",
        "SELECT DISTINCT ON (x) x, y FROM a ORDER BY x, y DESC",
    ] {
        let mut bench = TestBench::default();
        bench.run_all("CREATE STREAM a (k INT KEY, x STRING, y BIGINT) WITH (FORMAT='JSON')");

        let view = define(&mut bench, text).unwrap();

        assert_eq!(Vec::from_iter(view.target.key.columns.iter().map(|(name, _)| name)), ["X"], "{text}");
    }
}

/// Gives the view of a query the records so far one by one. Returns false if a view cannot have that query.
fn judge_row_by_row(bench: &mut TestBench, text: &str) -> Result<bool, String> {
    let query = match define(bench, text) {
        Ok(query) => query,
        Err(refusal) if REFUSALS.iter().any(|reason| refusal.to_string().contains(reason)) => return Ok(false),
        Err(refusal) => return Err(refusal.to_string()),
    };
    let mut log = bench.topics.log.clone();
    log.retain(|record| query.sources.iter().any(|source| *source.topic == *record.topic));
    let mut view = JudgedView::new(bench, query, text, NOW_MS, usize::MAX);
    let judged = (0..log.len())
        .try_for_each(|position| view.read(&log, position).and_then(|()| view.commit(&log, true)).map(drop));
    bench.catalog.apply("relation JUDGED", None);
    bench.topics.partitions.remove("JUDGED");
    judged.map(|()| true)
}

#[test]
fn each_query_of_the_files_is_a_view_or_is_refused_for_a_listed_reason() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/queries");
    let data = std::fs::read_to_string(folder.join("data.slt")).unwrap();
    let mut outcomes = Vec::new();
    for file in
        std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path()).filter(|it| !it.ends_with("data.slt"))
    {
        let mut bench = TestBench::default();
        for record in [&*data, &std::fs::read_to_string(&file).unwrap()].join("\n").split("\n\n") {
            let mut lines =
                record.lines().skip_while(|line| !line.starts_with("statement") && !line.starts_with("query"));
            let head = lines.next().unwrap_or_default();
            let sql = Vec::from_iter(lines.take_while(|line| *line != "----")).join("\n");
            if head == "statement ok" {
                bench.run_all(&sql);
            } else if head.starts_with("query T") {
                outcomes.push(judge_row_by_row(&mut bench, &sql).map_err(|why| format!("{sql}\n{why}")));
            }
        }
    }

    let wrong = Vec::from_iter(outcomes.iter().filter_map(|outcome| outcome.clone().err()));
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    let views = outcomes.iter().filter(|outcome| **outcome == Ok(true)).count();
    println!("{views} of {} queries are views", outcomes.len());
    assert!(2 * views > outcomes.len());
}

#[test]
fn row_of_a_partial_group_counts_as_failed_only_while_it_has_a_partner() {
    let mut bench = TestBench::default();
    bench.run_all(
        "CREATE STREAM a (k INT KEY, x INT) WITH (FORMAT='JSON'); CREATE TABLE t (k INT PRIMARY KEY, x INT) WITH (FORMAT='JSON')",
    );
    let text = "SELECT t.x, SUM(6 / a.x) AS y FROM a JOIN t AS OF NOW ON a.k = t.k GROUP BY 1";
    let query = define(&mut bench, text).unwrap();
    let mut view = JudgedView::new(&bench, query, text, 0, usize::MAX);
    let zero = Some(&br#"{"X":0}"#[..]);
    let log = [("A", zero), ("A", zero), ("T", zero), ("T", None)].map(|(topic, value)| record(topic, 0, b"1", value));

    let counts = [0, 1, 2, 3].map(|position| {
        view.read(&log, position).and_then(|()| view.commit(&log, true)).unwrap();
        view.view.failed().unwrap().count
    });

    assert_eq!(counts, [0, 0, 2, 0]);
}

#[test]
fn each_copy_of_a_growing_result_has_a_record_or_counts_as_failed() {
    let mut bench = TestBench::default();
    bench.run_all("CREATE STREAM a (k INT KEY, x STRING) WITH (FORMAT='JSON')");
    let text = "SELECT x FROM a";
    let query = define(&mut bench, text).unwrap();
    let mut store = MemoryStore::default();
    store.record_bytes_max = 60;
    let mut view = MemoryView::begin(store, 0, &engine(&bench, &query)).unwrap();
    let [short, long] = ["s".to_owned(), "l".repeat(60)].map(|x| format!(r#"{{"X":"{x}"}}"#));

    for value in [&short, &long, &long, &short, &long, &short] {
        view.read(&record("A", 0, b"1", Some(value.as_bytes()))).unwrap().unwrap();
        view.commit(true, true).unwrap();
    }

    assert_eq!((view.last_commit().store.topic.len(), view.failed().unwrap().count), (3, 3));
}
