//! What the bytes of a record mean: older schemas, finer times, envelopes, binary keys and inferred JSON.

use super::bench::TestBench;
use super::queries::lines;
use bytes::Bytes;
use ottla_schema::Format;
use ottla_schema::client::Definition;
use ottla_streams::{Header, RawRecord};

/// Declares the topic `t` as a session sees an undeclared one.
const UNDECLARED: &str = "KAFKA_TOPIC='t', KEY_FORMAT='KAFKA', IMPLICIT_KEY=true";

impl TestBench {
    pub(super) fn register(&self, id: i32, format: Format, text: &str) {
        self.schemas.insert(
            "t-value".to_owned(),
            Some(id),
            Definition { format, text: text.to_owned(), ..Definition::default() },
        );
    }

    pub(super) fn write(&mut self, key: &[u8], value: Option<&[u8]>) {
        let headers = [Header { name: "trace".to_owned(), value: Some("abc".into()) }].into_iter().collect();
        let [key, value] = [Some(key), value].map(|bytes| bytes.map(Bytes::copy_from_slice));
        self.produce(RawRecord { topic: "t".into(), partition: 0, offset: 0, timestamp: 0, key, value, headers })
            .unwrap();
    }

    pub(super) fn shown(&self, select: &str) -> String {
        self.select(select).map_or_else(|error| error.to_string(), |result| lines(&result).join(", "))
    }
}

fn avro_record(fields: &str) -> String {
    format!(r#"{{"type": "record", "name": "R", "fields": [{fields}]}}"#)
}

fn plain_json(columns: &str, values: &[&str]) -> TestBench {
    let mut bench = TestBench::default();
    bench.run_all(&format!(
        "CREATE SOURCE STREAM t (ROWKEY BYTES KEY, {columns}) WITH ({UNDECLARED}, VALUE_FORMAT='JSON')"
    ));
    values.iter().for_each(|value| bench.write(b"k", Some(value.as_bytes())));
    bench
}

#[test]
fn old_avro_record_has_the_defaults_and_the_names_of_the_newest_schema() {
    let mut bench = TestBench::default();
    bench.register(1, Format::Avro, &avro_record(r#"{"name": "amount", "type": "int"}"#));
    let fields = r#"{"name": "cents", "type": "int", "aliases": ["amount"]}, {"name": "currency", "type": ["string", "null"], "default": "EUR"}"#;
    bench.register(2, Format::Avro, &avro_record(fields));
    bench.run_all("CREATE STREAM t WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO')");

    bench.write(b"k", Some(&[0, 0, 0, 0, 1, 10]));
    bench.write(b"k", Some(&[0, 0, 0, 0, 2, 14, 2]));

    assert_eq!(bench.shown("SELECT * FROM t"), "5|EUR, 7|NULL");
}

#[test]
fn microseconds_are_a_timestamp_unless_a_column_asks_for_their_number() {
    let mut bench = TestBench::default();
    bench.register(
        1,
        Format::Avro,
        &avro_record(r#"{"name": "seen", "type": {"type": "long", "logicalType": "timestamp-micros"}}"#),
    );
    bench.run_all(
        "CREATE STREAM t WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO'); INSERT INTO t VALUES ('1970-01-01T00:00:02');
         CREATE STREAM raw (seen BIGINT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO'); INSERT INTO raw VALUES (3000001)",
    );

    assert_eq!(bench.shown("SELECT * FROM t"), "1970-01-01T00:00:02.000, 1970-01-01T00:00:03.000001");
    assert_eq!(bench.shown("SELECT * FROM raw"), "2000000, 3000001");
    assert_eq!(
        bench.surveyed("SELECT MAX(seen) - MIN(seen), MAX(seen) FROM \"t\""),
        "00:00:01.000001|1970-01-01T00:00:03.000001"
    );
}

#[test]
fn largest_unsigned_number_is_not_negative() {
    let mut bench = TestBench::default();
    bench.register(1, Format::Protobuf, r#"syntax = "proto3"; message M { uint64 n = 1; }"#);
    bench.run_all("CREATE STREAM t WITH (KAFKA_TOPIC='t', VALUE_FORMAT='PROTOBUF'); INSERT INTO t VALUES (7)");

    bench.write(b"k", Some(&[0, 0, 0, 0, 1, 0, 8, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1]));

    assert_eq!(bench.shown("SELECT n FROM t"), "7, 18446744073709551615");
}

#[test]
fn envelope_of_connect_gives_its_payload_the_types_of_its_schema() {
    let total = r#"{"field": "total", "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}}"#;
    let record = format!(r#"{{"schema": {{"type": "struct", "fields": [{total}]}}, "payload": {{"total": "Yak="}}}}"#);
    let mut bench = TestBench::default();

    bench.write(b"k", Some(record.as_bytes()));

    assert_eq!(bench.surveyed("SELECT total, payload->total + 1 FROM t"), "250.01|251.01");
}

#[test]
fn undeclared_topic_shows_binary_keys_tombstones_raw_values_and_headers() {
    let mut bench = plain_json("`n` BIGINT", &[]);

    bench.write(&[0xfe], Some(b"no JSON"));
    bench.write(&[0xff], None);

    assert_eq!(bench.shown("SELECT ROWKEY, ROWVAL, headers['trace'] FROM t"), r"\xfe|no JSON|abc, \xff|NULL|abc");
}

#[test]
fn times_in_inferred_json_are_compared_and_sorted_as_times() {
    let bench =
        plain_json("`at` STRING", &[r#"{"at": "2026-03-01T10:30:00Z"}"#, r#"{"at": "2026-03-01T11:00:00+02:00"}"#]);

    assert_eq!(
        bench.shown("SELECT at FROM t WHERE at BETWEEN '2026-03-01 10:00:00' AND '2026-03-01 11:00:00'"),
        "2026-03-01T10:30:00Z"
    );
    assert_eq!(bench.shown("SELECT LEFT(MIN(at), 13), MAX(at) - MIN(at) FROM t"), "2026-03-01T11|01:30:00");
    assert_eq!(bench.shown("SELECT EXTRACT(HOUR FROM at) FROM t ORDER BY at"), "9, 10");
}

#[test]
fn each_comparison_of_inferred_texts_follows_the_time() {
    let record = r#"{"a": "2020-01-01T12:00:00+02:00", "b": "2020-01-01T10:00:00Z", "later": "2020-01-01T11:00:00Z"}"#;
    let bench = plain_json("`a` STRING, `b` STRING, `later` STRING", &[record]);
    let all = "(SELECT a AS x FROM t UNION ALL SELECT b FROM t UNION ALL SELECT later FROM t)";

    let equalities = "a IS NOT DISTINCT FROM b, CASE a WHEN b THEN true END, NULLIF(a, b) IS NULL, a = ANY (ARRAY[b])";
    assert_eq!(bench.shown(&format!("SELECT {equalities} FROM t")), "true|true|true|true");
    assert_eq!(bench.shown("SELECT a IN (SELECT b FROM t) FROM t"), "true");
    assert_eq!(bench.shown("SELECT '2020-01-01 10:00:00' IN (SELECT a FROM t)"), "true");
    assert_eq!(bench.shown("SELECT COUNT(*) FROM t JOIN (SELECT b AS a FROM t) u USING (a)"), "1");
    assert_eq!(bench.shown("SELECT GREATEST(a, later) = later, LEAST(a, later) = a FROM t"), "true|true");
    assert_eq!(
        bench.shown(&format!("SELECT MAX_BY(x, x), PERCENTILE_DISC(x, 1.0) FROM {all}")),
        "2020-01-01T11:00:00Z|2020-01-01T11:00:00Z"
    );
    assert_eq!(bench.shown(&format!("SELECT COUNT(DISTINCT x), COUNT(DISTINCT x::timestamp) FROM {all}")), "2|2");
}

/// Three records, of which the first two have one time. As a text, the first is the largest.
fn spelled_times() -> TestBench {
    let times = ["12:00:00+02:00", "10:00:00Z", "11:00:00Z"].map(|time| format!(r#"{{"at": "2020-01-01T{time}"}}"#));
    plain_json("`at` STRING", &times.each_ref().map(String::as_str))
}

#[test]
fn inferred_time_stays_one_in_each_part_of_a_statement() {
    let bench = spelled_times();
    for select in [
        "SELECT (SELECT at FROM t LIMIT 1) < (SELECT MAX(at) FROM t)",
        "SELECT (SELECT MAX(at) FROM t) - (SELECT MIN(at) FROM t) = INTERVAL '1 hour'",
        "WITH first AS (SELECT (SELECT at FROM t LIMIT 1) AS x) SELECT x < '2020-01-01T10:30:00Z' FROM first",
        "SELECT MAX(x) = '2020-01-01 11:00:00' FROM UNNEST((SELECT ARRAY_AGG(at) FROM t)) u(x)",
        "SELECT '2020-01-01T10:00:00Z' = x FROM (SELECT '' AS x WHERE false UNION ALL SELECT (SELECT at FROM t LIMIT 1)) u",
    ] {
        assert_eq!(bench.shown(select), "true", "{select}");
    }
}

#[test]
fn spellings_of_one_inferred_time_are_one_value_wherever_values_are_collected() {
    let bench = spelled_times();
    for (select, rows) in [
        ("SELECT at, COUNT(*) FROM t GROUP BY at", "2020-01-01T11:00:00Z|1, 2020-01-01T12:00:00+02:00|2"),
        (
            "SELECT at, COUNT(*) FROM t WINDOW TUMBLING (SIZE 1 DAY) GROUP BY at",
            "2020-01-01T12:00:00+02:00|2, 2020-01-01T11:00:00Z|1",
        ),
        ("SELECT COUNT_DISTINCT(at) FROM t WINDOW TUMBLING (SIZE 1 DAY)", "2"),
        ("SELECT COUNT(*) FROM (SELECT DISTINCT at FROM t) u", "2"),
        ("SELECT at FROM t EXCEPT SELECT '2020-01-01 10:00:00'", "2020-01-01T11:00:00Z"),
        ("SELECT COUNT(*) OVER (PARTITION BY at) FROM t", "2, 2, 1"),
        ("SELECT MODE(at), TOPK(at, 1)[1] FROM t", "2020-01-01T12:00:00+02:00|2020-01-01T11:00:00Z"),
        (
            "SELECT ARRAY_MAX(ARRAY_AGG(at)), CARDINALITY(ARRAY_DISTINCT(ARRAY_AGG(at))) FROM t",
            "2020-01-01T11:00:00Z|2",
        ),
    ] {
        assert_eq!(bench.shown(select), rows, "{select}");
    }
}

#[test]
fn join_by_time_finds_each_spelling_of_an_inferred_time() {
    let mut bench = spelled_times();
    bench.run_all("CREATE STREAM u (at STRING) WITH (FORMAT='JSON'); INSERT INTO u VALUES ('2020-01-01 10:00:00')");

    assert_eq!(bench.shown("SELECT COUNT(*) FROM t JOIN u WITHIN 1 HOUR ON t.at = u.at"), "2");
}

#[test]
fn raw_value_is_no_string_within_an_object() {
    let bench = plain_json("`n` BIGINT", &[r#"{"n": 1}"#, "no JSON"]);

    assert_eq!(bench.shown("SELECT JSON_BUILD_OBJECT('v', ROWVAL) FROM t"), r#"{"v" : {"n": 1}}, {"v" : "no JSON"}"#);
}

#[test]
fn nested_field_without_a_sample_is_reported_once() {
    let mut bench = plain_json("`n` BIGINT, `o` STRUCT<`a` BIGINT>", &[r#"{"o": {"a": 1, "b": null}}"#]);
    assert_eq!(bench.select("SELECT o FROM t").unwrap().warnings.len(), 0);

    (0..2).for_each(|_| bench.write(b"k", Some(br#"{"o": {"a": 1, "b": 2}}"#)));

    assert_eq!(
        bench.select("SELECT o FROM t").unwrap().warnings,
        ["The column o lacks fields that some records have, but no sample. ROWVAL->'o' has all of them."]
    );
    assert_eq!(bench.select("SELECT n FROM t").unwrap().warnings.len(), 0);
}

#[test]
fn binary_keys_differ_from_each_other_and_a_text_that_looks_like_one_is_reported() {
    let mut bench = plain_json("`n` BIGINT", &[]);
    [&b"\xff\xff"[..], b"\xff\\xff"].into_iter().for_each(|key| bench.write(key, Some(b"{}")));
    assert_eq!(bench.select("SELECT ROWKEY FROM t").unwrap().warnings.len(), 0);

    bench.write(br"\xff", Some(b"{}"));

    assert_eq!(bench.shown("SELECT ROWKEY FROM t"), r"\xff\xff, \xff\\xff, \xff");
    assert!(bench.select("SELECT ROWKEY FROM t").unwrap().warnings[0].starts_with("Some keys are binary"));
}

#[test]
fn text_among_keys_that_are_numbers_is_reported() {
    let mut bench = TestBench::default();
    bench.run_all(&format!(
        "CREATE SOURCE STREAM t (ROWKEY BIGINT KEY, n INT) WITH ({UNDECLARED}, VALUE_FORMAT='JSON')"
    ));
    bench.write(&7_i64.to_be_bytes(), Some(b"{}"));
    assert_eq!(bench.select("SELECT ROWKEY FROM t").unwrap().warnings.len(), 0);

    bench.write(b"customer", Some(b"{}"));

    assert!(bench.select("SELECT ROWKEY FROM t").unwrap().warnings[0].starts_with("The sampled keys of t are numbers"));
}

#[test]
fn fraction_widens_an_inferred_integer_unless_that_changes_rows_that_were_shown() {
    let bench = plain_json("`n` BIGINT", &[r#"{"n": 1}"#, r#"{"n": 1.5}"#]);

    assert_eq!(bench.shown("SELECT SUM(n) FROM t"), "2.5");
    assert_eq!(bench.shown("SELECT n FROM t"), "1, 1.5");
    assert!(bench.shown("SELECT n / 2 FROM t").starts_with("a field that was taken for an integer"));
}

#[test]
fn present_table_of_changes_has_the_last_row_of_each_key() {
    let mut bench =
        plain_json("`op` STRING, `before` STRING, `after` STRUCT<`n` BIGINT>", &[r#"{"op": "c", "after": {"n": 1}}"#]);

    bench.write(b"k", Some(br#"{"op": "u", "after": {"n": 2}}"#));
    bench.write(b"gone", Some(br#"{"op": "c", "after": {"n": 3}}"#));
    bench.write(b"gone", Some(br#"{"op": "d", "after": null}"#));

    assert_eq!(bench.shown("SELECT t.n FROM t AS OF NOW"), "2");
}

#[test]
fn small_record_that_would_become_a_huge_row_is_not_decoded() {
    let fields = Vec::from_iter((0..400).map(|number| format!("f{number} INT"))).join(", ");
    let mut bench = plain_json(
        &format!("items ARRAY<STRUCT<{fields}>>"),
        &[&format!(r#"{{"items": [{}{{}}]}}"#, "{},".repeat(1000))],
    );
    bench.run_all("SET 'select.memory.max.bytes'='1000000'");

    assert!(bench.shown("SELECT items IS NULL FROM t").starts_with("the query needs more than 1000000 bytes"));
}

#[test]
fn stored_query_keeps_the_microseconds_of_texts() {
    let mut bench = TestBench::default();
    bench.run_all(
        "CREATE STREAM t (at STRING) WITH (FORMAT='JSON');
         CREATE TABLE counts AS SELECT CAST(at AS TIMESTAMP) AS at, COUNT(*) AS n FROM t GROUP BY CAST(at AS TIMESTAMP);
         INSERT INTO t VALUES ('2026-01-01T00:00:00.000100'), ('2026-01-01T00:00:00.000200')",
    );

    assert_eq!(bench.shown("SELECT * FROM counts"), "2026-01-01T00:00:00.000100|1, 2026-01-01T00:00:00.000200|1");
}
