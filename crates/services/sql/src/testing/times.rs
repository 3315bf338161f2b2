//! One comparison of times has one result in every kind of query, on every day of the calendar. Earlier plans keep their rules.

use super::bench::TestBench;
use crate::define::Definer;
use crate::stored::StoredQuery;
use crate::syntax::parse;
use crate::syntax::tree::StatementTree;
use crate::types::TimeRules;
use crate::view::ViewClock;

/// `fine` has microseconds, as a topic does. `latest` is a stored table, so it has ms.
fn readings() -> TestBench {
    let mut bench = TestBench::default();
    bench.run_all(
        "CREATE STREAM texts (id INT KEY, at STRING) WITH (FORMAT='JSON');
         INSERT INTO texts VALUES (1, '2026-01-01T00:00:00.123456'), (2, '2026-01-01T00:00:01.123456');
         CREATE MATERIALIZED VIEW fine AS SELECT id, MAX(at::timestamptz) AS taken FROM texts GROUP BY id;
         CREATE TABLE latest AS SELECT id * 0 AS k, MAX(at::timestamptz) AS taken FROM texts GROUP BY id * 0",
    );
    bench
}

#[test]
fn time_equals_its_stored_copy_wherever_values_are_compared() {
    let mut bench = readings();
    let selects = [
        "SELECT f.id FROM fine f JOIN latest l ON f.taken = l.taken",
        "SELECT id FROM fine JOIN latest USING (taken)",
        "SELECT id FROM fine WHERE taken IN (SELECT taken FROM latest)",
        "SELECT id FROM fine WHERE taken = (SELECT MAX(taken) FROM (SELECT taken FROM latest) l)",
        "SELECT id FROM fine WHERE taken = (SELECT COALESCE(MAX(taken), TIMESTAMP '1970-01-01 00:00:00') FROM latest)",
        "SELECT f.id FROM fine f JOIN latest l ON f.taken = GREATEST(l.taken, TIMESTAMP '1970-01-01 00:00:00')",
        "SELECT f.id FROM fine f JOIN latest l ON l.k = f.id * 0 WHERE f.taken BETWEEN l.taken AND l.taken",
        "SELECT COUNT(*) + 1 AS id FROM (SELECT taken FROM fine INTERSECT SELECT taken FROM latest) both_have",
    ];
    for (number, select) in selects.iter().enumerate() {
        bench.run_all(&format!("CREATE MATERIALIZED VIEW v{number} AS {select}"));
        assert_eq!([bench.shown(select), bench.shown(&format!("SELECT * FROM v{number}"))], ["2", "2"], "{select}");
    }
    assert_eq!(
        bench.shown("SELECT taken FROM fine WHERE id = 2 UNION ALL SELECT taken FROM latest"),
        "2026-01-01T00:00:01.123456, 2026-01-01T00:00:01.123"
    );
}

#[test]
fn literal_is_compared_exactly_with_a_stored_time_in_every_kind_of_query() {
    let mut bench = readings();
    let select = "SELECT k, taken < '2026-01-01 00:00:01.1235' AS a, taken >= TIMESTAMP '2026-01-01 00:00:01.1235' AS b,
        taken BETWEEN '2026-01-01 00:00:01.123001' AND '2027-01-01' AS c, taken IN ('2026-01-01 00:00:01.1235') AS d FROM latest";
    bench.run_all(&format!("CREATE TABLE kept AS {select}; CREATE MATERIALIZED VIEW v AS {select}"));

    assert_eq!(
        [select, "SELECT * FROM kept", "SELECT * FROM v"].map(|it| bench.shown(it)),
        ["0|true|false|false|false"; 3]
    );
}

#[test]
fn time_that_is_merged_with_a_stored_one_keeps_its_microseconds() {
    let select =
        "SELECT COALESCE(f.taken, l.taken) AS a, GREATEST(f.taken, l.taken) AS b, f.taken - l.taken AS c, taken
        FROM fine f JOIN latest l USING (taken)";
    let time = "2026-01-01T00:00:01.123456";

    assert_eq!(readings().shown(select), format!("{time}|{time}|00:00:00.000456|{time}"));
}

#[test]
fn stored_query_compares_microseconds_as_a_select_does() {
    let mut bench = readings();
    let select = "SELECT id, taken > TIMESTAMP '2026-01-01T00:00:00.123400' AS later, taken = TIMESTAMP '2026-01-01T00:00:00.123' AS same FROM fine";
    bench.run_all(&format!("CREATE TABLE kept AS {select}"));

    assert_eq!([bench.shown(select), bench.shown("SELECT * FROM kept")], ["1|true|false, 2|true|false"; 2]);
}

#[test]
fn stored_join_on_microseconds_has_a_key_of_ms() {
    let mut bench = TestBench::as_cluster();
    bench.run_all(
        "CREATE STREAM a (at STRING) WITH (FORMAT='JSON'); CREATE STREAM b (at STRING, n INT) WITH (FORMAT='JSON');
         CREATE STREAM pairs AS SELECT ROWKEY, n FROM a JOIN b WITHIN 1 HOUR ON a.at::timestamp = b.at::timestamp;
         INSERT INTO a VALUES ('2026-01-01T00:00:00.000100');
         INSERT INTO b VALUES ('2026-01-01T00:00:00.000100', 1), ('2026-01-01T00:00:00.000200', 2)",
    );

    assert_eq!(bench.shown("SELECT * FROM pairs"), "2026-01-01T00:00:00.000|1");
}

#[test]
fn query_gets_the_newer_version_only_if_it_computes_with_microseconds() {
    let bench = readings();
    let version = |select| {
        let query = defined(&bench, TimeRules::Exact, &format!("CREATE TABLE r AS {select}"));
        query.config()["sql.version"].clone()
    };

    assert_eq!(
        ["SELECT id, taken FROM fine", "SELECT id, id + 1 AS n FROM fine", "SELECT * FROM latest"].map(version),
        ["6", "4", "4"]
    );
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
    let mut query = defined(&readings(), TimeRules::Coarse, text);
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
