//! The examples of the functions, and what only a bare `SELECT` does.

use super::bench::TestBench;
use crate::functions::{FunctionBody, SqlFunction};

/// Returns a stream `s` in which `x` is 3, `NULL`, 1 and 3, and an empty stream `nothing`.
fn numbers() -> TestBench {
    let mut bench = TestBench::default();
    bench.run_all(
        "CREATE STREAM s (x INT) WITH (VALUE_FORMAT='JSON'); INSERT INTO s VALUES (3), (NULL), (1), (3);
         CREATE STREAM nothing (x INT) WITH (VALUE_FORMAT='JSON')",
    );
    bench
}

/// Returns the first column as JSON, with commas between the rows.
fn first_column(bench: &TestBench, select: &str) -> String {
    match bench.select(select) {
        Ok(result) => Vec::from_iter(result.rows.iter().map(|row| result.columns[0].of.json(&row[0]))).join(", "),
        Err(error) => error.to_string(),
    }
}

#[test]
fn each_example_has_its_result() {
    let bench = numbers();
    let wrong = |function: &SqlFunction| {
        let filter = match function.body {
            _ if function.name == "GROUPING" => "GROUP BY ROLLUP (x)",
            FunctionBody::Aggregate(_) | FunctionBody::OfRowsInOrder(_) => "",
            _ => "WHERE x = 1",
        };
        let result = first_column(&bench, &format!("SELECT {} FROM s {filter}", function.example));
        let is_right =
            if function.result.is_empty() { result.parse::<f64>().is_ok() } else { result == function.result };
        (!is_right).then(|| format!("{} is {result}", function.example))
    };

    assert_eq!(Vec::from_iter(SqlFunction::all().filter_map(wrong)), Vec::<String>::new());
}

#[test]
fn bare_aggregate_without_groups_has_one_row_unless_having_removes_it() {
    let bench = numbers();

    assert_eq!(first_column(&bench, "SELECT COUNT(*) FROM nothing"), "0");
    assert_eq!(first_column(&bench, "SELECT COUNT(*) FROM s WHERE x > 5"), "0");
    assert_eq!(first_column(&bench, "SELECT COUNT(*) FROM s HAVING COUNT(*) < 2"), "");
    assert_eq!(first_column(&bench, "SELECT SUM(x * 700000000) FROM s"), "4900000000");
}

#[test]
fn groups_come_in_the_order_of_their_keys_up_to_the_limit() {
    let bench = numbers();

    assert_eq!(first_column(&bench, "SELECT x, COUNT(*) FROM s GROUP BY x"), "null, 1, 3");
    assert_eq!(first_column(&bench, "SELECT COUNT(*), x FROM s GROUP BY x LIMIT 2"), "1, 1");
}

#[test]
fn moving_percentile_and_mode_equal_those_of_the_rows_in_each_frame() {
    let bench = numbers();
    let rows = "WITH t AS (SELECT n, NULLIF(n * n % 23 / 2, 3) AS v FROM GENERATE_SERIES(1, 70) AS g(n))";
    let frames = [
        ("5 PRECEDING AND 2 FOLLOWING", -5, 2),
        ("4 PRECEDING AND 3 PRECEDING", -4, -3),
        ("UNBOUNDED PRECEDING AND CURRENT ROW", -99, 0),
    ];
    for call in ["MEDIAN(v)", "PERCENTILE_CONT(v, 0.9)", "PERCENTILE_DISC(v, 0.3)", "MODE(v)"] {
        for (frame, first, last) in frames {
            let moving = format!("{rows} SELECT {call} OVER (ORDER BY n ROWS BETWEEN {frame}) FROM t");
            let each =
                format!("{rows} SELECT (SELECT {call} FROM t WHERE n - o.n BETWEEN {first} AND {last}) FROM t o");

            assert_eq!(first_column(&bench, &moving), first_column(&bench, &each), "{moving}");
        }
    }
}

#[test]
fn deepest_statements_fit_the_stack_of_a_thread() {
    let bench = numbers();
    let nested = format!("SELECT {}x{} FROM s WHERE x = 1", "ABS(".repeat(49), ")".repeat(49));
    let chained = format!("SELECT x{} FROM s WHERE x = 1", " + 1".repeat(149));

    assert_eq!(first_column(&bench, &nested), "1");
    assert_eq!(first_column(&bench, &chained), "150");
    assert_eq!(first_column(&bench, &nested.replace('x', "(x)")), "the statement has more than 50 levels");
}

#[test]
fn row_whose_two_tables_have_both_changed_counts_once() {
    let mut bench = TestBench::default();
    bench.run_all(
        "CREATE TABLE t (k INT PRIMARY KEY, a INT) WITH (FORMAT='JSON'); INSERT INTO t VALUES (1, 5);
         CREATE TABLE u (id INT PRIMARY KEY, b INT) WITH (FORMAT='JSON'); INSERT INTO u VALUES (1, 6)",
    );

    assert_eq!(first_column(&bench, "SELECT SUM(a + b) FROM t JOIN u ON k = id"), "11");
}
