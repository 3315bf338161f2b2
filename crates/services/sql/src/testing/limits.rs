//! What a query may cost: its budget of memory and time, and the state of `COUNT_DISTINCT`.

use super::bench::TestBench;
use crate::budget::QueryBudget;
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
