//! Random queries have the same rows with and without the rewriting of their plan, and the rewriting brings no error.

use super::bench::TestBench;
use super::queries::lines;
use super::selects::CollectedRows;
use crate::budget::QueryBudget;
use crate::error::Checked;
use crate::finite::{FinitePlanner, FiniteRun};
use crate::syntax::parse;
use crate::syntax::tree::{Select, StatementTree};
use crate::topology::{ColumnMasks, Surroundings};
use ottla_search::display::Masks;
use std::cell::Cell;
use std::sync::Arc;

const SEEDS: u64 = 600;

/// Writes queries from a seed. Each has the integer columns `k`, `x` and `y`.
struct QueryWriter {
    state: Cell<u64>,
    aliases: Cell<usize>,
}

#[derive(Clone, Copy, Debug)]
enum ErrorMode {
    Fail,
    Skip,
    AsNull,
}

impl QueryWriter {
    fn below(&self, end: usize) -> usize {
        self.state
            .set(self.state.get().wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407));
        (self.state.get() >> 33) as usize % end
    }

    fn one_of<'a>(&self, all: &[&'a str]) -> &'a str {
        all[self.below(all.len())]
    }

    /// Returns two streams and a table with replaced rows. Their values are small, and often null.
    fn records(&self) -> String {
        let cell = || self.one_of(&["NULL", "0", "1", "1", "2", "2", "3"]);
        let rows = |count| {
            Vec::from_iter((0..count).map(|_| format!("({}, {}, {})", self.below(4), cell(), cell()))).join(", ")
        };
        format!(
            "CREATE STREAM a (k INT KEY, x INT, y BIGINT) WITH (FORMAT='JSON'); INSERT INTO a VALUES {};
             CREATE STREAM b (k INT KEY, x INT, y INT) WITH (FORMAT='JSON'); INSERT INTO b VALUES {};
             CREATE TABLE t (k INT PRIMARY KEY, x INT, y INT) WITH (FORMAT='JSON'); INSERT INTO t VALUES {}",
            rows(5),
            rows(3),
            rows(6)
        )
    }

    fn column(&self, sources: &[String]) -> String {
        format!("{}.{}", sources[self.below(sources.len())], self.one_of(&["k", "k", "x", "y"]))
    }

    fn number(&self, sources: &[String]) -> String {
        let column = self.column(sources);
        match self.below(12) {
            0 => format!("6 / {column}"),
            1 => format!("COALESCE({column}, 1)"),
            2 => format!("{column} + 1"),
            3 => format!("CASE WHEN {column} IS NULL THEN 2 ELSE {} END", self.column(sources)),
            _ => column,
        }
    }

    fn condition(&self, sources: &[String], depth: usize) -> String {
        let number = self.number(sources);
        let inner = || self.condition(sources, depth - 1);
        match self.below(if depth == 0 { 7 } else { 14 }) {
            0..=2 => format!("{number} = {}", self.number(sources)),
            3 | 4 => {
                format!("{number} {} {}", self.one_of(&["=", "<>", ">", "<="]), self.one_of(&["0", "1", "2", "1 + 1"]))
            }
            5 => format!(
                "{number} {}",
                self.one_of(&["IS NULL", "IS NOT NULL", "IS DISTINCT FROM 1", "BETWEEN 1 AND 2"])
            ),
            6 => format!("{number} {}", self.one_of(&["IN (2, 0, 1)", "NOT IN (3, 1)", "NOT IN (1, NULL)"])),
            7 | 8 => format!("{} AND {}", inner(), inner()),
            9 => format!("NOT ({})", inner()),
            10 => format!("({0} AND {1} OR {2} AND {0})", inner(), inner(), inner()),
            11 => format!("({} OR {})", inner(), inner()),
            _ => self.subquery(sources, depth - 1),
        }
    }

    fn subquery(&self, outer: &[String], depth: usize) -> String {
        let (from, own) = self.source(0);
        let own = [own];
        let rest = format!("FROM {from} WHERE {}", self.condition(&[&outer[..1], &own].concat(), depth));
        let (wanted, member) = (self.column(outer), self.column(&own));
        match self.below(4) {
            0 => format!("{} (SELECT 1 {rest})", self.one_of(&["EXISTS", "NOT EXISTS"])),
            1 => format!("{wanted} {} (SELECT {member} {rest})", self.one_of(&["IN", "NOT IN", "> ANY", "<= ALL"])),
            2 => format!("{wanted} = (SELECT {}({member}) {rest})", self.one_of(&["COUNT", "MAX", "SUM"])),
            _ => format!("{wanted} >= (SELECT {member} {rest} ORDER BY 1 LIMIT 1)"),
        }
    }

    /// Returns a source and its alias.
    fn source(&self, depth: usize) -> (String, String) {
        let alias = format!("s{}", self.aliases.replace(self.aliases.get() + 1));
        let rows = match self.below(if depth == 0 { 4 } else { 7 }) {
            at @ 0..4 => ["a", "b", "t AS OF NOW", "(SELECT k, x, ROWOFFSET AS y FROM a)"][at].to_owned(),
            _ => format!("({})", self.query(depth - 1)),
        };
        (format!("{rows} {alias}"), alias)
    }

    fn query(&self, depth: usize) -> String {
        let (mut from, first) = self.source(depth);
        let mut sources = vec![first];
        for _ in 0..self.below(depth + 2) {
            let (source, alias) = self.source(depth);
            sources.push(alias);
            from += &match self.one_of(&["CROSS", "CROSS", "INNER", "LEFT", "LEFT", "RIGHT", "FULL"]) {
                "CROSS" => format!(" CROSS JOIN {source}"),
                kind => format!(" {kind} JOIN {source} ON {}", self.condition(&sources, 1)),
            };
        }
        let tests = Vec::from_iter((0..self.below(3)).map(|_| format!(" AND {}", self.condition(&sources, 1))));
        let rest = format!("FROM {from} WHERE TRUE{}", tests.concat());
        let [k, x, y] = [(); 3].map(|()| self.number(&sources));
        let plain = format!("{k} AS k, {x} AS x, {y} AS y {rest}");
        match self.below(13) {
            0 => format!("SELECT {k} AS k, COUNT({x}) AS x, MAX({y}) AS y {rest} GROUP BY 1"),
            1 => format!("SELECT {k} AS k, {x} AS x, COUNT(*) AS y {rest} GROUP BY {k}, ROLLUP ({x})"),
            2 => format!("SELECT COUNT(*) AS k, MIN({x}) AS x, 1 AS y {rest}"),
            3 => format!("SELECT {k} AS k, {x} AS x, RANK() OVER (PARTITION BY {k} ORDER BY {y}) AS y {rest}"),
            4 => format!("SELECT DISTINCT {plain}"),
            5 => format!("SELECT DISTINCT ON (k) {plain} ORDER BY 1, 2, 3"),
            6 => format!("SELECT * FROM (SELECT {plain} ORDER BY 1, 2, 3{})", self.one_of(&["", " LIMIT 3"])),
            7 => format!(
                "SELECT {plain} {} SELECT k, x, y FROM b",
                self.one_of(&["UNION ALL", "UNION", "EXCEPT", "INTERSECT"])
            ),
            8 => format!("SELECT {k} AS k, {x} AS x, EXPLODE(ARRAY[0, {y}]) AS y {rest}"),
            _ => format!("SELECT {plain}"),
        }
    }
}

fn select_of(text: &str) -> Select {
    let StatementTree::Select(select) = &parse(text).unwrap()[0].tree else { panic!("{text} is no SELECT") };
    Select::clone(select)
}

fn rows(
    bench: &TestBench,
    planner: &FinitePlanner<'_>,
    text: &str,
    mode: ErrorMode,
    masks: Option<ColumnMasks>,
) -> Checked<Vec<String>> {
    let run = FiniteRun {
        records: &bench.topics,
        surroundings: Surroundings {
            schemas: bench.schemas.clone(),
            masks,
            is_lenient: matches!(mode, ErrorMode::AsNull),
        },
        budget: QueryBudget::new(usize::MAX, None).into(),
        skips: matches!(mode, ErrorMode::Skip),
    };
    let mut out = CollectedRows::default();
    run.select(planner, &select_of(text), &mut out)?;
    let mut rows = lines(&out);
    rows.sort();
    Ok(rows)
}

/// `OTTLA_SEEDS` sets the number of seeds.
#[test]
fn rewriting_keeps_the_rows_of_random_queries() {
    let seeds = std::env::var("OTTLA_SEEDS").map_or(SEEDS, |count| count.parse().unwrap());
    let mut with_rows = 0;
    for seed in 0..seeds {
        let writer = QueryWriter { state: seed.into(), aliases: 0.into() };
        let mut bench = TestBench::default();
        let records = writer.records();
        bench.run_all(&records);
        let text = writer.query(1 + writer.below(2));
        let rules = Masks::parse(&["A:value.X".to_owned(), "T:key".to_owned()]).unwrap();
        let masks = (seed % 5 == 0).then(|| Arc::new(move |topic: &str| rules.of(topic)) as ColumnMasks);
        for mode in [ErrorMode::Fail, ErrorMode::Skip, ErrorMode::AsNull] {
            let planner = || FinitePlanner::new(bench.definer(), 0);
            let Ok(plain) = rows(&bench, &planner().without_rewriting(), &text, mode, masks.clone()) else { continue };
            with_rows += u64::from(!plain.is_empty());

            assert_eq!(
                rows(&bench, &planner(), &text, mode, masks.clone()),
                Ok(plain),
                "seed {seed}, {mode:?}:\n{records};\n{text}"
            );
        }
    }

    assert!(with_rows > seeds, "only {with_rows} results had rows");
}

#[test]
fn condition_on_the_time_seeks_through_each_operator() {
    let mut bench = TestBench::default();
    bench.run_all(&QueryWriter { state: 0.into(), aliases: 0.into() }.records());
    for from in [
        "FROM (SELECT ROWTIME AS r FROM a) LEFT JOIN b ON TRUE",
        "FROM b JOIN (SELECT ROWTIME AS r FROM a) ON TRUE",
        "FROM b FULL JOIN (SELECT ROWTIME AS r FROM a) ON r = x",
        "FROM (SELECT ROWTIME AS r FROM b) JOIN a ON a.ROWTIME = r",
        "FROM (SELECT 1 AS r UNION SELECT DISTINCT ROWTIME FROM a)",
        "FROM (SELECT ROWTIME AS r, COUNT(*) FROM a GROUP BY 1)",
        "FROM (SELECT ROWTIME AS r, RANK() OVER (PARTITION BY ROWTIME ORDER BY x) FROM a)",
    ] {
        let select = select_of(&format!("SELECT 1 {from} WHERE r > 5 + 5"));

        let plan = FinitePlanner::new(bench.definer(), 0).statement(&select).unwrap().describe();

        assert!(plan.contains("seek in A"), "{from}:\n{plan}");
    }
}
