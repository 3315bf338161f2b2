//! What a query may cost: its budget of memory and time, and the state of `COUNT_DISTINCT`.

use super::bench::TestBench;
use crate::budget::{MemoryLimits, QueryBudget};
use crate::stored::StoredQuery;
use ottla_connector::Value;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Returns a stream `n` in which `x` goes from 1 to 1,000, and a stream `one` with an array of these numbers.
fn numbers() -> TestBench {
    let mut bench = TestBench::default();
    bench.run_all(
        "CREATE STREAM one (items ARRAY<INT>) WITH (VALUE_FORMAT='JSON'); INSERT INTO one VALUES (GENERATE_SERIES(1, 1000));
         CREATE STREAM n AS SELECT EXPLODE(items) AS x FROM one",
    );
    bench
}

#[test]
fn each_operator_that_keeps_rows_charges_the_budget() {
    let bench = numbers();
    for select in [
        "SELECT x FROM n ORDER BY x",
        "SELECT DISTINCT x FROM n",
        "SELECT x FROM n GROUP BY x",
        "SELECT COUNT(DISTINCT x) FROM n",
        "SELECT MEDIAN(x) FROM n",
        "SELECT ARRAY_AGG(x ORDER BY x)[1] FROM n",
        "SELECT COUNT(*) FROM n a JOIN n b ON a.x = b.x",
        "SELECT ROW_NUMBER() OVER () FROM n",
        "SELECT x FROM n UNION SELECT 1",
        "SELECT 1 IN (SELECT x FROM n)",
        "SELECT x FROM n WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY x",
        "SELECT REPEAT('x', 15000) || REPEAT('y', 15000)",
    ] {
        let error = bench.select_within(select, QueryBudget::new(20_000, None)).err().map(|error| error.to_string());

        assert!(error.is_some_and(|error| error.starts_with("the query needs more than 20000 bytes")), "{select}");
    }
}

#[test]
fn exceeded_budget_is_not_taken_for_a_bad_record() {
    let mut bench = numbers();
    bench.run_all("SET 'errors.tolerance'='all'; SET 'errors.as.null'='true'");

    assert!(bench.select_within("SELECT LEN(REPEAT('x', 30000)) FROM n", QueryBudget::new(20_000, None)).is_err());
}

#[test]
fn query_fails_if_the_process_has_no_memory_left_for_it() {
    let bench = numbers();
    let budget = || QueryBudget::within(MemoryLimits { query_bytes: usize::MAX, process_bytes: 0 }, None);

    let error = bench.select_within("SELECT REPEAT('x', 5000) FROM n ORDER BY x", budget()).err();

    assert!(error.is_some_and(|error| error.to_string().starts_with("the queries of this server need more")));
    assert!(bench.select_within("SELECT x FROM n ORDER BY x", budget()).is_ok());
}

#[test]
fn limit_and_top_rows_need_little_memory() {
    let bench = numbers();
    let rows = |select, bytes_max| bench.select_within(select, QueryBudget::new(bytes_max, None)).unwrap().rows.len();

    assert_eq!(rows("SELECT x FROM n ORDER BY x DESC LIMIT 10", 20_000), 10);
    assert_eq!(rows("SELECT EXPLODE(items), * FROM one LIMIT 1", 200_000), 1);
    assert_eq!(rows("SELECT EXPLODE(items), * FROM one", 200_000), 1000);
}

#[test]
fn long_computation_is_stopped_in_its_middle() {
    let bench = numbers();
    for select in [
        "SELECT COUNT(*) FROM n a, n b, n c, n d",
        "SELECT REDUCE(items, 0, (a, b) => a + ARRAY_LENGTH(FILTER(items, c => ARRAY_CONTAINS(items, c)))) FROM one",
        "SELECT REPEAT('a', 1000000) LIKE '%' || REPEAT('a', 500000) || 'b'",
    ] {
        let looks = AtomicUsize::new(0);
        let stop = Arc::new(move || (looks.fetch_add(1, Ordering::Relaxed) > 100).then(|| "time is up".to_owned()));

        let error = bench.select_within(select, QueryBudget::new(usize::MAX, Some(stop))).err();

        assert_eq!(error.map(|error| error.to_string()).as_deref(), Some("time is up"), "{select}");
    }
}

/// Returns how often a query looks at the clock, which is a measure of its work.
fn work(bench: &TestBench, select: &str) -> usize {
    let looks = Arc::new(AtomicUsize::new(0));
    let counted = looks.clone();
    let stop = Arc::new(move || (counted.fetch_add(1, Ordering::Relaxed) == usize::MAX).then(String::new));
    bench.select_within(select, QueryBudget::new(usize::MAX, Some(stop))).unwrap();
    looks.load(Ordering::Relaxed)
}

#[test]
fn work_grows_with_the_rows_and_not_with_their_square() {
    let bench = TestBench::default();
    for select in [
        "SELECT MAX(x) OVER (ORDER BY x ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING) FROM n",
        "SELECT AVG(x) OVER (ORDER BY x ROWS 1000 PRECEDING) FROM n",
        "SELECT COUNT(DISTINCT x) OVER (ORDER BY x ROWS 1000 PRECEDING) FROM n",
        "SELECT MEDIAN(x) OVER () FROM n",
        "SELECT COUNT(*) FROM n a, n b, n c WHERE a.x = c.x AND b.x = c.x",
        "SELECT COUNT(*) FROM n a, n b WHERE a.x = b.x AND a.x < 9 OR a.x = b.x AND b.x > 20",
        "SELECT COUNT(*) FROM n a WHERE EXISTS (SELECT 1 FROM n b WHERE a.x = b.x AND a.x + b.x > 9)",
    ] {
        let of = |rows| work(&bench, &format!("WITH n AS (SELECT x FROM GENERATE_SERIES(1, {rows}) x) {select}"));

        assert!(of(4000) < 6 * of(1000), "{select}");
    }
}

#[test]
fn long_frame_has_the_aggregate_of_its_rows() {
    let bench = TestBench::default();
    for call in ["SUM(v)", "MIN(v)", "MAX_BY(x, v)", "COUNT(DISTINCT v)", "MEDIAN(v)", "LATEST_BY_OFFSET(v, 2)"] {
        let select = format!(
            "WITH n AS (SELECT x, NULLIF(x * x % 23, 4) AS v FROM GENERATE_SERIES(1, 200) x) SELECT COUNT(*)
             FROM (SELECT x AS y, {call} OVER (ORDER BY x ROWS BETWEEN 70 PRECEDING AND 3 FOLLOWING) AS moving FROM n)
             WHERE moving = (SELECT {call} FROM n WHERE x BETWEEN y - 70 AND y + 3)"
        );

        assert_eq!(bench.select(&select).unwrap().rows, [[Value::Int64(200)]], "{call}");
    }
}

#[test]
fn table_keeps_only_the_rows_that_meet_its_conditions() {
    let mut bench = numbers();
    bench.run_all("CREATE TABLE t AS SELECT x, COUNT(*) AS c FROM n GROUP BY x");
    for select in [
        "SELECT c FROM t WHERE x % 500 = 7 AND x > 9",
        "SELECT c FROM n LEFT JOIN t AS OF NOW ON n.x = t.x WHERE n.x = 7",
    ] {
        assert_eq!(bench.select_within(select, QueryBudget::new(20_000, None)).unwrap().rows.len(), 1, "{select}");
    }
}

#[test]
fn deepest_plan_fits_the_stack_of_a_thread() {
    let level = |at: usize| {
        let joins = String::from_iter((0..10).map(|at| format!(" LEFT JOIN (SELECT 1 AS y) j{at} ON x = j{at}.y")));
        let tests = String::from_iter((0..10).map(|at| format!(" AND ABS(x) > COALESCE(j{at}.y, 0) - 9")));
        format!(
            ", q{at} AS (SELECT x FROM q{}{joins} WHERE x{} > 0{tests})",
            at - 1,
            " + 1".repeat(if at == 1 { 140 } else { 0 })
        )
    };
    let select =
        |last| format!("WITH q0 AS (SELECT 1 AS x){} SELECT * FROM q{last}", String::from_iter((1..=last).map(level)));

    assert_eq!(TestBench::default().select(&select(8)).unwrap().rows.len(), 1);
    assert!(TestBench::default().select(&select(9)).is_err());
}

#[test]
fn queries_that_double_with_each_level_are_refused() {
    let levels =
        (1..40).map(|level| format!(", q{level} AS (SELECT * FROM q{0} UNION ALL SELECT * FROM q{0})", level - 1));
    let select = format!("WITH q0 AS (SELECT 1 AS x){} SELECT * FROM q39", String::from_iter(levels));

    assert!(TestBench::default().select(&select).is_err_and(|error| error.to_string().contains("too large")));
}

fn stored_query(bench: &TestBench) -> StoredQuery {
    bench.catalog.queries().find(|(_, query)| query.target.name == "T").unwrap().1.clone()
}

#[test]
fn stored_distinct_count_keeps_no_value_in_the_state_of_its_group() {
    for window in ["", "WINDOW TUMBLING (SIZE 1 HOUR)"] {
        let mut bench = numbers();
        bench.run_all(&format!(
            "CREATE TABLE t AS SELECT 1 AS id, COUNT_DISTINCT(x % 700) AS c FROM n {window} GROUP BY 1"
        ));
        let plan = stored_query(&bench).plan().unwrap();
        let (site, aggregator) = plan.grouping.as_ref().unwrap().aggregators().next().unwrap();

        assert_eq!((aggregator.of_row)(site, &[Value::Boolean(true)], &Value::Null), Value::Int64(1));
        assert_eq!(bench.select("SELECT c FROM t").unwrap().rows, [[Value::Int64(700)]]);
    }
}

#[test]
fn query_that_names_no_rules_keeps_its_nulls_its_stores_and_its_config() {
    let mut bench = numbers();
    bench.run_all("CREATE TABLE t AS SELECT 1 AS id, COUNT_DISTINCT(x) AS c, SUM(x) AS s FROM n GROUP BY 1");
    let mut config = stored_query(&bench).config();
    let statements = config.get_mut("sql.statements").unwrap();
    *statements =
        statements.replace(r#""SET 'count.distinct.state' = 'all_rows'","SET 'null.semantics' = 'standard'","#, "");

    let query = StoredQuery::of_config(&config).unwrap();

    assert_eq!(query.config(), config);
    assert_eq!(query.plan().unwrap().grouping.unwrap().aggregates.len(), 2);
    assert!(!query.topology(bench.schemas.clone()).unwrap().describe().contains("members"));
}
