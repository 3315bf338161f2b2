//! A view runs its stored plan. Only `REFRESH` and `OR REPLACE` plan again.

use super::bench::TestBench;
use crate::finite::FinitePlanner;
use crate::stored::StoredQuery;
use crate::view::{PackedPlan, StoredPlan, ViewClock, ViewPlan};

const SOURCE: &str = "CREATE STREAM a (k INT KEY, x INT) WITH (FORMAT='JSON')";

fn query_of(bench: &TestBench) -> StoredQuery {
    bench.catalog.exact("V").unwrap().unwrap().query.clone().unwrap()
}

fn plan_of(bench: &TestBench) -> ViewPlan {
    query_of(bench).view_plan(ViewClock::default()).unwrap()
}

/// Gives the view the plan of a release whose planner has no rewriting.
fn store_unrewritten_plan(bench: &mut TestBench) {
    let mut entry = bench.catalog.exact("V").unwrap().unwrap().clone();
    let query = entry.query.as_mut().unwrap();
    let statement = FinitePlanner::of_view(bench.definer()).without_rewriting().statement(&query.select).unwrap();
    query.view.as_mut().unwrap().plan = Some(PackedPlan::of(&StoredPlan::of(&statement).unwrap()).unwrap());
    bench.catalog.apply("relation V", Some(entry.json().as_bytes()));
}

#[test]
fn view_keeps_the_plan_of_an_earlier_planner_until_it_is_refreshed() {
    let create =
        "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT l.k, COUNT(*) AS n FROM a l, a r WHERE l.k = r.x GROUP BY 1";
    let mut bench = TestBench::default();
    bench.run_all(&format!("{SOURCE}; {create}"));
    store_unrewritten_plan(&mut bench);
    let earlier = plan_of(&bench);

    bench.run_all(&format!("SET 'errors.tolerance'='all'; {create}; INSERT INTO a VALUES (1, 1), (2, 1)"));
    let kept = plan_of(&bench);
    let rows = bench.shown("SELECT * FROM v");
    bench.run_all("REFRESH MATERIALIZED VIEW v");

    assert!(earlier.lines.concat().contains("join each pair"));
    assert_eq!((kept.lines, kept.signature, &*rows), (earlier.lines, earlier.signature, "1|2"));
    assert!(plan_of(&bench).lines.concat().contains("join by equal values"));
}

#[test]
fn stored_catalog_entry_runs_with_its_signature_and_is_written_as_it_is() {
    let entry = include_str!("../../tests/plans/entry.json").trim_end();
    let mut bench = TestBench::default();
    bench.run_all(SOURCE);
    bench.catalog.apply("relation V", Some(entry.as_bytes()));
    bench.topics.partitions.insert("V".to_owned(), 1);

    bench.start_view(query_of(&bench)).unwrap();
    bench.run_all("INSERT INTO a VALUES (1, 2), (1, 3), (2, -1)");

    assert_eq!(bench.shown("SELECT * FROM v"), "1|5");
    assert_eq!(plan_of(&bench).signature, "4fc74229d1a7106a817f5fe715de2c73");
    assert_eq!(bench.catalog.exact("V").unwrap().unwrap().json(), entry);
}

#[test]
fn plan_with_a_wide_struct_a_long_list_and_a_deep_expression_fits_into_a_record() {
    let joined = |count, separator, part: fn(i32) -> String| Vec::from_iter((0..count).map(part)).join(separator);
    let mut bench = TestBench::default();
    bench.run_all(&format!(
        "CREATE STREAM w (s STRUCT<{}>) WITH (FORMAT='JSON');
         CREATE MATERIALIZED VIEW v AS SELECT s->*, {} AS total FROM w WHERE s->field_0 IN ({})",
        joined(200, ", ", |at| format!("field_{at} INT")),
        joined(100, " + ", |at| format!("s->field_{at}")),
        joined(3000, ", ", |at| at.to_string()),
    ));

    assert!(bench.catalog.exact("V").unwrap().unwrap().json().len() < 200_000);
}

#[test]
fn aggregated_side_of_a_join_is_grouped_first_unless_it_has_one_row_for_each_key() {
    let mut bench = TestBench::default();
    bench.run_all(&format!("{SOURCE}; CREATE TABLE t (k INT PRIMARY KEY, x INT) WITH (FORMAT='JSON')"));
    let mut plan = |aggregate: &str| {
        bench.run_all(&format!(
            "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT t.x, CAST({aggregate} AS BIGINT) AS n FROM a JOIN t AS OF NOW ON a.k = t.k GROUP BY 1"
        ));
        let ViewPlan { lines, warnings, .. } = plan_of(&bench);
        (lines.concat().contains("group before the join"), warnings.concat().contains("can grow with every record"))
    };

    assert_eq!(["SUM(a.x * 2)", "COUNT(*)", "MAX(a.x)"].map(&mut plan), [(true, false); 3]);
    assert_eq!(["SUM(t.x)", "SUM(a.x * t.x)", "COUNT(DISTINCT a.x)"].map(&mut plan), [(false, true); 3]);
}

#[test]
fn join_is_by_a_range_if_two_bounds_of_one_side_confine_a_safe_value_of_the_other() {
    let mut bench = TestBench::default();
    bench.run_all(SOURCE);
    let mut has_range = |condition: &str| {
        bench.run_all(&format!("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT l.x FROM a l JOIN a r ON {condition}"));
        plan_of(&bench).lines.concat().contains("a range")
    };

    assert_eq!(
        ["l.x BETWEEN r.k AND r.k + 5", "l.k = r.k AND r.x > l.x - 1 AND l.x >= r.x"].map(&mut has_range),
        [true; 2]
    );
    assert_eq!(["l.x > r.k", "l.x BETWEEN l.k AND r.k", "6 / l.x BETWEEN r.k AND r.x"].map(&mut has_range), [false; 3]);
}
