//! A view keeps the numbers whose scale no type fixes: those of plain JSON, and PostgreSQL's plain `numeric`.

use super::bench::TestBench;
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;

const WHOLE: [&str; 2] = [r#"{"k":1,"n":1000,"o":{"list":[1,2]}}"#, r#"{"k":2,"n":7,"o":{"list":[3]}}"#];
const FRACTIONS: [&str; 2] = [r#"{"k":1.0,"n":10.5,"o":{"list":[0.25]}}"#, r#"{"k":2.5,"n":-5e-1,"o":null}"#];

fn with_values(values: &[&str]) -> TestBench {
    let mut bench = TestBench::default();
    bench.topics.partitions.insert("t".to_owned(), 1);
    add(&mut bench, values);
    bench
}

fn add(bench: &mut TestBench, values: &[&str]) {
    values.iter().for_each(|value| bench.write(b"k", Some(value.as_bytes())));
    bench.settle().unwrap();
}

/// Returns the sorted rows without the way in which their types spell a number.
fn numbers(rows: &str) -> Vec<Vec<String>> {
    let cell = |text: &str| text.parse::<f64>().map_or_else(|_| text.to_owned(), |number| format!("{number:.5}"));
    let mut rows = Vec::from_iter(rows.split(", ").map(|row| Vec::from_iter(row.split('|').map(cell))));
    rows.sort();
    rows
}

#[test]
fn view_of_whole_numbers_equals_its_select_after_the_first_fractions() {
    for select in [
        "SELECT SUM(n) AS total, AVG(n) AS mean, MIN(n) AS low, MAX(n) AS high, COUNT(DISTINCT k) AS keys FROM t",
        "SELECT k, SUM(n) AS n FROM t GROUP BY k ORDER BY 2 DESC LIMIT 2",
        "SELECT k, n, -n AS a, n * 2 + 1 AS b, n * 1.19 AS c, n / 100.0 AS d, n % 4 AS e FROM t WHERE n <> 7",
        "SELECT ABS(n) AS a, FLOOR(n) AS b, ROUND(n) AS c, GREATEST(n, 0) AS d, COALESCE(n, 0) AS e, SQRT(ABS(n)) AS f FROM t",
        "SELECT CAST(n AS BIGINT) AS a, n::double AS b, CAST(n AS DECIMAL(8, 2)) AS c, CASE WHEN n > 10 THEN n ELSE 0 END AS d FROM t",
        "SELECT SUM(item) AS total FROM t, UNNEST(o->list) item",
        "SELECT a.n AS x, b.n AS y FROM t a JOIN t b ON a.k = b.k WHERE a.k IN (1, 2)",
        "SELECT k FROM t UNION SELECT 1",
        "SELECT n, SUM(n) OVER (ORDER BY n) AS running, RANK() OVER (ORDER BY k) AS place FROM t",
        "SELECT MEDIAN(n) AS median, STDDEV_POP(n) AS spread FROM t",
    ] {
        let mut bench = with_values(&WHOLE);
        bench.create_surveyed("", select);
        assert_eq!(numbers(&bench.shown("SELECT * FROM v")), numbers(&bench.surveyed(select)), "{select}");

        add(&mut bench, &FRACTIONS);

        assert_eq!(numbers(&bench.shown("SELECT * FROM v")), numbers(&bench.surveyed(select)), "{select}");
    }
}

#[test]
fn whole_total_is_written_as_an_integer() {
    let mut bench = with_values(&WHOLE);
    bench.create_surveyed("", "SELECT SUM(n) AS n FROM t");

    add(&mut bench, &FRACTIONS[..1]);
    add(&mut bench, &FRACTIONS[1..]);

    let values = bench.topics.log.iter().filter(|it| &*it.topic == "V").flat_map(|it| it.value.clone());
    assert_eq!(Vec::from_iter(values), [r#"{"n":1007}"#, r#"{"n":1017.5}"#, r#"{"n":1017}"#]);
}

#[test]
fn view_that_a_fraction_would_stop_says_so() {
    let warns =
        |options, select| with_values(&WHOLE).create_surveyed(options, select).concat().contains("first fraction");

    assert!(warns("", "SELECT SUM(n) / COUNT(*) AS mean FROM t"));
    assert!(warns("WITH (FORMAT='AVRO')", "SELECT SUM(n) AS n FROM t"));
    assert!(!warns("", "SELECT SUM(n)::double / COUNT(*) AS mean, SUM(n) / 100.0 AS euros FROM t"));
    assert!(!warns("WITH (FORMAT='AVRO')", "SELECT SUM(n::double) AS n, COUNT(*) AS count FROM t"));
}

#[test]
fn field_that_must_stay_whole_leaves_the_others_their_fractions() {
    let rows = [r#"{"o":{"k":8,"n":1}}"#, r#"{"o":{"k":8,"n":0.5}}"#];
    for (options, select) in [
        ("", "SELECT o->k / 3 AS k, SUM(o->n)::double AS n FROM t GROUP BY 1"),
        ("WITH (FORMAT='AVRO')", "SELECT o->k - 6 AS k, SUM(CAST(o->n AS DOUBLE)) AS n FROM t GROUP BY 1"),
    ] {
        let mut bench = with_values(&rows[..1]);
        bench.create_surveyed(options, select);

        add(&mut bench, &rows[1..]);

        assert_eq!(bench.shown("SELECT * FROM v"), "2|1.5", "{select}");
    }
}

#[test]
fn reader_of_a_view_gets_no_mix_of_integer_and_exact_quotients() {
    let mut bench = with_values(&WHOLE);
    bench.create_surveyed("", "SELECT k, SUM(n) AS n FROM t GROUP BY k");
    assert_eq!(bench.shown("SELECT n / 2 FROM v WHERE k = 2"), "3");

    add(&mut bench, &FRACTIONS);

    assert!(bench.shown("SELECT n / 2 FROM v").contains("CAST one side to DOUBLE"));
}

#[test]
fn field_without_a_value_becomes_a_text_only_with_a_warning() {
    let record = r#"{"n":1,"tip":null,"o":{"a":1,"b":null}}"#;
    let warns = |select| with_values(&[record]).create_surveyed("", select).concat().contains("has had no value");

    for select in ["SELECT * FROM t", "SELECT MAX(tip) AS m FROM t", "SELECT o FROM t", "SELECT o->b FROM t"] {
        assert!(warns(select), "{select}");
    }
    for select in ["SELECT n FROM t", "SELECT SUM(tip::double) AS s FROM t", "SELECT o->a FROM t"] {
        assert!(!warns(select), "{select}");
    }
}

/// Returns a record with a `numeric`, as Debezium writes it.
fn numeric(unscaled: i16, scale: i32) -> String {
    let fields = json!([{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]);
    let price = json!({"field": "price", "type": "struct", "optional": true, "name": "io.debezium.data.VariableScaleDecimal", "fields": fields});
    let payload = json!({"price": {"scale": scale, "value": BASE64_STANDARD.encode(unscaled.to_be_bytes())}});
    format!(r#"{{"schema":{},"payload":{payload}}}"#, json!({"type": "struct", "fields": [price]}))
}

#[test]
fn plain_numeric_is_an_exact_number_in_every_format_of_a_view() {
    let select = "SELECT SUM(price) AS total, MAX(price) AS high, COUNT(DISTINCT price) AS prices, SUM(price) / 8 AS part FROM t WHERE price > 0";
    let records = [numeric(1, 1), numeric(20, 2), numeric(2, 1), numeric(12, -1), numeric(-5, 3)];
    for format in ["CONNECT_JSON", "JSON", "AVRO", "PROTOBUF", "JSON_SR"] {
        let mut bench = with_values(&records.each_ref().map(String::as_str));

        bench.create_surveyed(&format!("WITH (FORMAT='{format}')"), select);

        assert_eq!([bench.surveyed(select), bench.shown("SELECT * FROM v")], ["120.5|120|3|15.0625"; 2], "{format}");
    }
}
