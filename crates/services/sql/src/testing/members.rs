//! `COUNT_DISTINCT` has the same results whether its values are in rows of their own or in the state of their group.

use super::bench::TestBench;
use super::queries::lines;
use proptest::prelude::*;

/// The time, the group and the two values of a record. A value of 0 is null.
type TimedRecord = (i64, i32, i32, i32);

fn bench_with(state: &str, select: &str) -> TestBench {
    let mut bench = TestBench::default();
    bench.run_all(&format!(
        "SET 'count.distinct.state' = '{state}'; CREATE STREAM s (k INT KEY, a INT, b INT) WITH (FORMAT='JSON');
         CREATE TABLE t AS {select}"
    ));
    bench
}

fn insert(bench: &mut TestBench, (time, k, a, b): TimedRecord) {
    bench.run_all(&format!("INSERT INTO s (ROWTIME, k, a, b) VALUES ({time}, {k}, NULLIF({a}, 0), NULLIF({b}, 0))"));
}

/// Returns each record that the stored query has written, and the rows of the bare one.
fn results(state: &str, window: &str, emit: &str, records: &[TimedRecord]) -> (Vec<String>, Vec<String>) {
    let select = format!(
        "SELECT k, COUNT_DISTINCT(a) AS x, COUNT(*) AS n, COUNT_DISTINCT(b) AS y FROM s WINDOW {window} GROUP BY k"
    );
    let mut bench = bench_with(state, &format!("{select} {emit}"));
    records.iter().for_each(|record| insert(&mut bench, *record));
    let written = bench.topics.log.iter().filter(|record| &*record.topic == "T");
    (
        written.map(|it| format!("{:?} {:?} {}", it.key, it.value, it.timestamp)).collect(),
        lines(&bench.select(&select).unwrap()),
    )
}

fn window() -> impl Strategy<Value = String> {
    let hopping = (1..5, 1..9).prop_map(|(advance, more)| {
        format!("HOPPING (SIZE {} MILLISECONDS, ADVANCE BY {advance} MILLISECONDS", advance + more)
    });
    let session = (1..6).prop_map(|gap| format!("SESSION ({gap} MILLISECONDS"));
    let retention = prop::sample::select(&["", ", RETENTION 60 MILLISECONDS"][..]);
    (prop_oneof![hopping, session], retention, 0..30)
        .prop_map(|(shape, retention, grace)| format!("{shape}{retention}, GRACE PERIOD {grace} MILLISECONDS)"))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases / 4, ..ProptestConfig::default() })]

    #[test]
    fn rows_of_values_give_the_results_of_arrays(
        window in window(),
        emit in prop::sample::select(&["", "EMIT FINAL"][..]),
        records in prop::collection::vec((0..25i64, 0..2, 0..4, 0..6), 0..50),
    ) {
        let records: Vec<TimedRecord> = records.into_iter().zip(0..).map(|((delay, k, a, b), at)| (2 * at + delay, k, a, b)).collect();

        prop_assert_eq!(results("all_rows", &window, emit, &records), results("array", &window, emit, &records));
    }
}

#[test]
fn state_of_a_hopping_window_or_a_session_only_counts() {
    for window in ["HOPPING (SIZE 2 HOURS, ADVANCE BY 1 HOUR)", "SESSION (1 HOUR)"] {
        let mut bench =
            bench_with("all_rows", &format!("SELECT k, COUNT_DISTINCT(a) AS x FROM s WINDOW {window} GROUP BY k"));
        (1..=300).for_each(|value| insert(&mut bench, (value.into(), 1, value, 0)));
        let plan = bench.catalog.queries().next().unwrap().1.plan().unwrap();
        let (_, aggregator) = plan.grouping.as_ref().unwrap().aggregators().next().unwrap();

        assert!(std::ptr::eq(aggregator, &crate::functions::MEMBER_COUNT));
        assert_eq!(lines(&bench.select("SELECT x FROM t").unwrap()), ["300"]);
    }
}

#[test]
fn query_that_was_stored_with_rows_keeps_arrays_in_hopping_windows_and_sessions() {
    for (window, has_rows) in [
        ("TUMBLING (SIZE 1 HOUR)", true),
        ("HOPPING (SIZE 2 HOURS, ADVANCE BY 1 HOUR)", false),
        ("SESSION (1 HOUR)", false),
    ] {
        let bench = bench_with("rows", &format!("SELECT k, COUNT_DISTINCT(a) AS x FROM s WINDOW {window} GROUP BY k"));
        let topology = bench.catalog.queries().next().unwrap().1.topology(bench.schemas.clone()).unwrap();

        assert_eq!(topology.describe().contains("members"), has_rows, "{window}");
    }
}
