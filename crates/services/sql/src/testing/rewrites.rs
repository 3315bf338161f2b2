//! Random queries have the same rows with and without the rewriting of their plan, and the rewriting brings no error.

use super::bench::TestBench;
use super::queries::lines;
use super::random_queries::QueryWriter;
use super::selects::CollectedRows;
use crate::budget::QueryBudget;
use crate::error::Checked;
use crate::finite::{FinitePlanner, FiniteRun};
use crate::syntax::parse;
use crate::syntax::tree::{Select, StatementTree};
use crate::topology::{ColumnMasks, Surroundings};
use ottla_search::display::Masks;
use std::sync::Arc;

const SEEDS: u64 = 600;

#[derive(Clone, Copy, Debug)]
enum ErrorMode {
    Fail,
    Skip,
    AsNull,
}

pub(super) fn select_of(text: &str) -> Select {
    let StatementTree::Select(select) = &parse(text).unwrap()[0].tree else { panic!("{text} is no SELECT") };
    Select::clone(select)
}

fn rows(
    bench: &TestBench,
    planner: FinitePlanner<'_>,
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
    let select = select_of(text);
    run.select(planner.planned(&select)?, &select, &mut out)?;
    let mut rows = lines(&out);
    rows.sort();
    Ok(rows)
}

#[test]
fn rewriting_keeps_the_rows_of_random_queries() {
    let seeds = ottla_sim::seeds(SEEDS);
    let mut with_rows = 0;
    for seed in seeds.clone() {
        let writer = QueryWriter::new(seed);
        let mut bench = TestBench::default();
        let records = writer.records();
        bench.run_all(&records);
        let text = writer.query(1 + writer.below(2));
        let rules = Masks::parse(&["A:value.X".to_owned(), "T:key".to_owned()]).unwrap();
        let masks = (seed % 5 == 0).then(|| Arc::new(move |topic: &str| rules.of(topic)) as ColumnMasks);
        for mode in [ErrorMode::Fail, ErrorMode::Skip, ErrorMode::AsNull] {
            let planner = || FinitePlanner::new(bench.definer(), 0);
            let Ok(plain) = rows(&bench, planner().without_rewriting(), &text, mode, masks.clone()) else { continue };
            with_rows += u64::from(!plain.is_empty());

            assert_eq!(
                rows(&bench, planner(), &text, mode, masks.clone()),
                Ok(plain),
                "seed {seed}, {mode:?}:\n{records};\n{text}"
            );
        }
    }

    assert!(with_rows > seeds.end - seeds.start, "only {with_rows} results had rows");
}

#[test]
fn false_condition_without_columns_excuses_the_keys_of_both_sides() {
    let mut bench = TestBench::default();
    bench.run_all("CREATE STREAM a (k INT KEY, x INT) WITH (FORMAT='JSON'); INSERT INTO a VALUES (1, 0)");
    for (kind, count) in [("INNER", 0), ("LEFT", 1), ("RIGHT", 1), ("FULL", 2)] {
        let never = "EXISTS (SELECT 1 FROM a WHERE x IS NULL)";
        let text = format!("SELECT l.k FROM a l {kind} JOIN a r ON {never} AND 6 / l.x = 6 / r.x");

        let rows = rows(&bench, FinitePlanner::new(bench.definer(), 0), &text, ErrorMode::Fail, None);

        assert_eq!(rows.map(|rows| rows.len()), Ok(count), "{text}");
    }
}

#[test]
fn condition_on_the_time_seeks_through_each_operator() {
    let mut bench = TestBench::default();
    bench.run_all(&QueryWriter::new(0).records());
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
