//! One comparison of times has one result in every kind of query, on every day of the calendar. Earlier plans keep their rules.

use super::bench::TestBench;
use crate::define::Definer;
use crate::formats::SchemaStore;
use crate::stored::StoredQuery;
use crate::syntax::parse;
use crate::syntax::tree::StatementTree;
use crate::types::TimeRules;
use crate::view::ViewClock;
use ottla_client::data::Part;
use ottla_schema::Format;
use ottla_schema::client::{Definition, SchemaId};

/// Each way in which a table gets its times. Both times of a row are within one ms.
const SOURCES: [&str; 6] = ["fine", "declared", "declared_avro", "kept", "kept_avro", "kept_view"];

/// Conditions with the rows that they hold for. `x` equals `y` in row 1, is a microsecond later in row 2, and earlier in row 3.
const COMPARISONS: [(&str, &str); 22] = [
    ("x = y", "1"),
    ("x > y", "2"),
    ("x <= y", "1, 3"),
    ("x IS DISTINCT FROM y", "2, 3"),
    ("x BETWEEN y AND y", "1"),
    ("x IN (y, TIMESTAMP '2026-01-01 00:00:00.123')", "1"),
    ("x = '2026-01-01 00:00:00.123457'", "2"),
    ("x IN ('2026-01-01 00:00:00.123455', '2026-01-01 00:00:00.123')", "3"),
    ("x > TIMESTAMP '2026-01-01 00:00:00.123456'", "2"),
    ("x::timestamptz = y", "1"),
    ("CAST(x AS TIME) < CAST(y AS TIME)", "3"),
    ("CAST(x AS STRING) = CAST(y AS STRING)", "1"),
    ("x - y = INTERVAL '0 seconds'", "1"),
    ("x + INTERVAL '1 day' > y + INTERVAL '1 day'", "2"),
    ("EXTRACT(microseconds FROM x) = 123457", "2"),
    ("COALESCE(x, TIMESTAMP '1970-01-01 00:00:00') = y", "1"),
    ("GREATEST(x, y) = y", "1, 3"),
    ("CASE x WHEN y THEN TRUE ELSE FALSE END", "1"),
    ("NULLIF(x, y) IS NULL", "1"),
    ("ARRAY_CONTAINS(ARRAY[x], y)", "1"),
    ("ARRAY_LENGTH(ARRAY_DISTINCT(ARRAY[x, y])) = 2", "2, 3"),
    ("ARRAY[x] = ARRAY[y]", "1"),
];

/// Queries that only a `SELECT` that ends and a view can have, over the same rows.
const QUERIES: [(&str, &str); 9] = [
    ("SELECT l.id FROM LEFT_SIDE l JOIN RIGHT_SIDE r ON l.x = r.y AND r.id = 3", "1"),
    ("SELECT id FROM LEFT_SIDE JOIN (SELECT y AS x FROM RIGHT_SIDE WHERE id = 3) r USING (x)", "1"),
    ("SELECT id FROM LEFT_SIDE WHERE x IN (SELECT y FROM RIGHT_SIDE)", "1"),
    ("SELECT id FROM LEFT_SIDE WHERE x > (SELECT MAX(y) FROM RIGHT_SIDE)", "2"),
    ("SELECT id FROM LEFT_SIDE WHERE x >= (SELECT TIMESTAMP '2026-01-01 00:00:00.123457')", "2"),
    ("WITH c AS (SELECT TIMESTAMP '2026-01-01 00:00:00.123456' AS t) SELECT id FROM LEFT_SIDE l, c WHERE x < t", "3"),
    ("SELECT x FROM LEFT_SIDE WHERE id < 3 EXCEPT SELECT y FROM RIGHT_SIDE", "2026-01-01T00:00:00.123457"),
    ("SELECT x FROM LEFT_SIDE INTERSECT SELECT y FROM RIGHT_SIDE", "2026-01-01T00:00:00.123456"),
    ("SELECT COUNT(*) AS n FROM (SELECT x FROM LEFT_SIDE UNION SELECT y FROM RIGHT_SIDE) u", "3"),
];

fn readings() -> TestBench {
    let rows = [(1, 456), (2, 457), (3, 455)]
        .map(|(id, micros)| format!("({id}, '2026-01-01T00:00:00.123{micros}', '2026-01-01T00:00:00.123456')"))
        .join(", ");
    let mut bench = TestBench::default();
    let micros = r#"{"type": "long", "logicalType": "timestamp-micros"}"#;
    let text = format!(
        r#"{{"type": "record", "name": "R", "fields": [{{"name": "X", "type": {micros}}}, {{"name": "Y", "type": {micros}}}]}}"#
    );
    bench.schemas.insert(
        "DECLARED_AVRO-value".to_owned(),
        None,
        Definition { format: Format::Avro, text, ..Definition::default() },
    );
    bench.run_all(&format!(
        "CREATE TABLE texts (id INT PRIMARY KEY, x STRING, y STRING) WITH (FORMAT='JSON');
         CREATE TABLE declared (id INT PRIMARY KEY, x TIMESTAMP, y TIMESTAMP) WITH (KAFKA_TOPIC='TEXTS', FORMAT='JSON');
         CREATE TABLE declared_avro (id INT PRIMARY KEY, x TIMESTAMP, y TIMESTAMP) WITH (KEY_FORMAT='JSON', VALUE_FORMAT='AVRO');
         INSERT INTO texts VALUES {rows}; INSERT INTO declared_avro VALUES {rows};
         CREATE MATERIALIZED VIEW fine AS SELECT id, x::timestamptz AS x, y::timestamptz AS y FROM texts;
         CREATE TABLE kept AS SELECT * FROM declared;
         CREATE TABLE kept_avro AS SELECT * FROM declared_avro;
         CREATE MATERIALIZED VIEW kept_view AS SELECT * FROM kept"
    ));
    bench
}

/// Returns each source beside a topic's microseconds, and beside a declared column.
fn source_pairs() -> impl Iterator<Item = (&'static str, &'static str)> {
    SOURCES.into_iter().flat_map(|left| [(left, "fine"), (left, "declared")])
}

#[test]
fn comparison_has_one_result_in_every_kind_of_query() {
    let tests =
        Vec::from_iter(COMPARISONS.iter().zip(0..).map(|((test, _), at)| format!("{test} AS c{at}"))).join(", ");
    let tests = tests.replace('x', "l.x").replace(" y", " r.y").replace("(y", "(r.y").replace("[y", "[r.y");
    for (left, right) in source_pairs() {
        let mut bench = readings();
        let select = format!("SELECT l.id AS id, {tests} FROM {left} l JOIN other r ON l.id = r.id");
        bench.run_all(&format!(
            "CREATE TABLE other WITH (KEY_FORMAT='JSON') AS SELECT id, y FROM {right};
             CREATE MATERIALIZED VIEW v AS {select}; CREATE TABLE t AS {select}"
        ));

        for source in [&format!("({})", select.replace("other", right)), "v", "t"] {
            for ((test, rows), at) in COMPARISONS.iter().zip(0..) {
                let found = bench.shown(&format!("SELECT id FROM {source} q WHERE c{at} ORDER BY id"));
                assert_eq!(found, *rows, "{test} of {left} and {right} in {source}");
            }
        }
    }
}

#[test]
fn joins_subqueries_and_set_operators_compare_microseconds() {
    for (left, right) in source_pairs() {
        let mut bench = readings();
        for ((text, rows), at) in QUERIES.iter().zip(0..) {
            let select = text.replace("LEFT_SIDE", left).replace("RIGHT_SIDE", right);
            bench.run_all(&format!("CREATE MATERIALIZED VIEW v{at} AS {select}"));

            assert_eq!([bench.shown(&select), bench.shown(&format!("SELECT * FROM v{at}"))], [*rows; 2], "{select}");
        }
    }
}

fn last_value(bench: &TestBench, topic: &str) -> String {
    let record = bench.topics.log.iter().rfind(|record| *record.topic == *topic).unwrap();
    String::from_utf8_lossy(record.value.as_ref().unwrap()).into_owned()
}

#[test]
fn formats_of_ksqldb_still_count_ms() {
    let mut bench = readings();
    let select = "SELECT id, x, DATE_TRUNC('second', x) AS whole, CAST(x AS TIME) AS clock FROM declared";
    bench.run_all(&format!("CREATE TABLE j AS {select}; CREATE TABLE d WITH (VALUE_FORMAT='DELIMITED') AS {select}"));

    assert_eq!(last_value(&bench, "J"), r#"{"X":1767225600123.455,"WHOLE":1767225600000,"CLOCK":123.455}"#);
    assert_eq!(last_value(&bench, "D"), "1767225600123,1767225600000,123");
}

#[test]
fn result_that_may_drop_microseconds_has_a_warning() {
    let bench = readings();
    let warns = |text: &str| defined(&bench, TimeRules::Exact, text).precision_warning().is_some();
    let groups = |key| {
        format!(
            "CREATE TABLE r WITH (KEY_FORMAT='KAFKA') AS SELECT {key} AS k, COUNT(*) AS n FROM declared GROUP BY {key}"
        )
    };

    assert!(warns("CREATE TABLE r WITH (VALUE_FORMAT='PROTOBUF') AS SELECT * FROM declared_avro"));
    assert!(warns("CREATE TABLE r WITH (VALUE_FORMAT='AVRO') AS SELECT id, x::timestamp AS x FROM texts"));
    assert!(warns("CREATE MATERIALIZED VIEW r WITH (FORMAT='AVRO') AS SELECT * FROM declared"));
    assert!(warns(&groups("x")));
    assert!(!warns(&groups("DATE_TRUNC('hour', x)")));
    assert!(!warns("CREATE TABLE r AS SELECT * FROM declared_avro"));
    assert!(!warns("CREATE TABLE r AS SELECT * FROM fine"));
}

#[test]
fn stored_groups_and_joins_tell_microseconds_apart() {
    let mut bench = TestBench::as_cluster();
    bench.run_all(
        "CREATE STREAM a (at TIMESTAMP) WITH (FORMAT='JSON'); CREATE STREAM b (at TIMESTAMP, n INT) WITH (FORMAT='JSON');
         CREATE STREAM pairs AS SELECT a.at, n FROM a JOIN b WITHIN 1 HOUR ON a.at = b.at;
         CREATE TABLE sums AS SELECT at, SUM(n) AS n FROM b GROUP BY at;
         INSERT INTO a VALUES ('2026-01-01T00:00:00.000100');
         INSERT INTO b VALUES ('2026-01-01T00:00:00.000100', 1), ('2026-01-01T00:00:00.000200', 2)",
    );
    bench.settle().unwrap();

    assert_eq!(bench.shown("SELECT * FROM pairs"), "2026-01-01T00:00:00.000100|1");
    assert_eq!(bench.shown("SELECT n FROM sums ORDER BY at"), "1, 2");
}

#[test]
fn query_gets_the_newer_version_only_if_it_has_times() {
    let bench = readings();
    let version = |select| {
        let query = defined(&bench, TimeRules::Exact, &format!("CREATE TABLE r AS {select}"));
        query.config()["sql.version"].clone()
    };

    assert_eq!(["SELECT * FROM declared", "SELECT id, id + 1 AS n FROM fine"].map(version), ["8", "4"]);
}

/// Creates something as a release with these rules has done.
fn create_earlier(bench: &mut TestBench, times: TimeRules, text: &str) {
    let statements = parse(text).unwrap();
    let StatementTree::Create(create) = &statements[0].tree else { unreachable!("the tests define with CREATE") };
    let definition = Definer { times, ..bench.definer() }.create(&statements[0], create).unwrap();
    bench.define(definition).unwrap();
}

#[test]
fn earlier_query_still_reads_and_writes_whole_ms() {
    for times in [TimeRules::Coarse, TimeRules::Cut] {
        let mut bench = readings();
        create_earlier(&mut bench, times, "CREATE TABLE r AS SELECT id, x, x = y AS same FROM kept");

        assert_eq!(last_value(&bench, "R"), r#"{"X":1767225600123,"SAME":true}"#);
    }
}

#[test]
fn replaced_query_keeps_the_precision_of_its_keys() {
    let mut bench = TestBench::default();
    bench.run_all("CREATE STREAM a (at TIMESTAMP, n INT) WITH (FORMAT='JSON')");
    let create =
        |filter| format!("CREATE OR REPLACE TABLE r AS SELECT at, COUNT(*) AS n FROM a WHERE {filter} GROUP BY at");
    create_earlier(&mut bench, TimeRules::Coarse, &create("n > 0"));

    assert_eq!(defined(&bench, TimeRules::Exact, &create("n > 1")).times(), TimeRules::Coarse);
}

#[test]
fn refreshed_view_keeps_the_precision_and_the_unit_of_its_times() {
    let mut bench = readings();
    create_earlier(&mut bench, TimeRules::Cut, "CREATE MATERIALIZED VIEW v AS SELECT MAX(x) AS x FROM declared");
    create_earlier(
        &mut bench,
        TimeRules::Cut,
        "CREATE MATERIALIZED VIEW w AS SELECT x FROM fine INTERSECT SELECT y FROM declared",
    );

    bench.run_all("REFRESH MATERIALIZED VIEW v; REFRESH MATERIALIZED VIEW w; REFRESH MATERIALIZED VIEW w");

    assert_eq!(["V", "W"].map(|it| last_value(&bench, it)), [r#"{"x":1767225600123}"#; 2]);
}

#[test]
fn time_equals_its_copy_in_the_result_of_an_earlier_release() {
    for (times, kind) in
        [TimeRules::Coarse, TimeRules::Cut].into_iter().flat_map(|it| [(it, "TABLE"), (it, "MATERIALIZED VIEW")])
    {
        let mut bench = readings();
        create_earlier(&mut bench, times, &format!("CREATE {kind} r AS SELECT id, x FROM declared"));
        let select = "SELECT d.id AS id, r.x AS x, d.x = r.x AS same FROM declared d JOIN r ON d.id = r.id";
        bench.run_all(&format!("CREATE MATERIALIZED VIEW v AS {select}; CREATE TABLE t AS {select}"));

        for source in [&format!("({select})"), "v", "t"] {
            let rows = bench.shown(&format!("SELECT COUNT(*), MAX(x) FROM {source} q WHERE same"));
            assert_eq!(rows, "3|2026-01-01T00:00:00.123", "{times:?} {kind} {source}");
        }
        assert_eq!(bench.shown("SELECT COUNT(*) FROM fine f JOIN r ON f.x = r.x AND f.id = r.id"), "3");
    }
}

#[test]
fn view_whose_key_has_ms_reads_only_that_column_in_ms_and_says_so() {
    for options in
        ["FORMAT='AVRO'", "FORMAT='JSON_SR'", "FORMAT='CONNECT_JSON'", "VALUE_FORMAT='AVRO'", "KEY_FORMAT='PROTOBUF'"]
    {
        let mut bench = readings();
        let view = |name, select| format!("CREATE MATERIALIZED VIEW {name} WITH ({options}) AS {select}");
        let by_time = view("v", "SELECT y, COUNT(DISTINCT x) AS n FROM declared GROUP BY y");
        let by_hour =
            view("w", "SELECT DATE_TRUNC('hour', x) AS hour, COUNT(DISTINCT x) AS n FROM declared GROUP BY 1");
        let warnings = |text| defined(&bench, TimeRules::Exact, text).view_plan(ViewClock::default()).unwrap().warnings;
        let warns = [&by_time, &by_hour].map(|text| warnings(text).concat().contains("in milliseconds"));

        bench.run_all(&format!("{by_time}; {by_hour}"));

        assert_eq!(warns, [true, false], "{options}");
        assert_eq!(bench.shown("SELECT * FROM v"), "2026-01-01T00:00:00.123|3", "{options}");
        assert_eq!(bench.shown("SELECT * FROM w"), "2026-01-01T00:00:00.000|3", "{options}");
    }
}

#[test]
fn view_with_a_schema_takes_a_declared_key_with_microseconds() {
    let mut bench = TestBench::default();
    bench.run_all(
        "CREATE STREAM a (at TIMESTAMP KEY, n INT) WITH (FORMAT='JSON');
         INSERT INTO a VALUES ('2026-01-01T00:00:00.000100', 1), ('2026-01-01T00:00:00.000200', 2);
         CREATE MATERIALIZED VIEW v WITH (FORMAT='AVRO') AS SELECT at, SUM(n) AS n FROM a GROUP BY at",
    );

    assert_eq!(bench.shown("SELECT * FROM v"), "2026-01-01T00:00:00.000|3");
}

#[test]
fn avro_table_gives_its_microseconds_their_logical_type() {
    let bench = readings();
    let id = bench.schemas.latest("KEPT_AVRO", Part::Value).unwrap().unwrap();
    let schema = bench.schemas.by_id(("KEPT_AVRO", Part::Value), SchemaId::Number(id)).unwrap();

    assert!(format!("{schema:?}").contains("timestamp-micros"));
}

fn defined(bench: &TestBench, times: TimeRules, text: &str) -> StoredQuery {
    let statements = parse(text).unwrap();
    let StatementTree::Create(create) = &statements[0].tree else { unreachable!("the tests define with CREATE") };
    let definition = Definer { times, ..bench.definer() }.create(&statements[0], create).unwrap();
    StoredQuery::of_config(&definition.entry.query.unwrap().config()).unwrap()
}

#[test]
fn view_with_coarse_times_keeps_its_stored_signature() {
    // The state of such a view has this signature if commit 5809b86 has created it.
    let text = "CREATE MATERIALIZED VIEW v AS SELECT f.id, TO_TIMESTAMP(f.id / 3e0) AS t, EXTRACT(hour FROM f.id * INTERVAL '36 hours') AS h
        FROM fine f JOIN latest l ON f.taken = l.taken WHERE f.taken < FROM_UNIXTIME(253402300799000)";
    let mut bench = TestBench::default();
    bench.run_all(
        "CREATE STREAM texts (id INT KEY, at STRING) WITH (FORMAT='JSON');
         CREATE MATERIALIZED VIEW fine AS SELECT id, MAX(at::timestamptz) AS taken FROM texts GROUP BY id;
         CREATE TABLE latest AS SELECT id * 0 AS k, MAX(at::timestamptz) AS taken FROM texts GROUP BY id * 0",
    );
    let mut query = defined(&bench, TimeRules::Coarse, text);
    query.view.as_mut().unwrap().plan = None;

    assert_eq!(query.view_plan(ViewClock::default()).unwrap().signature, "c1855a743090a0a3a567c2d6be7e5933");
}

#[test]
fn inferred_texts_of_the_last_day_are_compared_as_times() {
    let mut bench = TestBench::default();
    bench.run_all("CREATE STREAM t (x INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON')");
    for end in ["9999-12-31", "9999-12-31T00:00:00Z", "9999-12-31T23:00:00-05:00", "2020-01-01"] {
        bench.write(b"k", Some(format!(r#"{{"ends":"{end}"}}"#).as_bytes()));
    }

    assert_eq!(
        bench.surveyed("SELECT COUNT(DISTINCT ends), MAX(ends), MAX(ends)::timestamptz FROM t WHERE ends > NOW()"),
        "2|9999-12-31T23:00:00-05:00|10000-01-01T04:00:00.000"
    );
}
