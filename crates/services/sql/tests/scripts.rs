//! The files in `scripts` pass as tests of `ottla sql test`.

use ottla_sql::TestRunner;
use std::path::Path;

fn failures(file: &str, script: &str) -> Vec<String> {
    let outcomes = TestRunner::default().run(file, script);
    assert!(!outcomes.is_empty(), "{file} has no test");
    outcomes.into_iter().filter_map(|outcome| Some(format!("{}: {}", outcome.name, outcome.failure?))).collect()
}

#[test]
fn scripts_pass() {
    let mut all = Vec::new();
    for entry in std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts")).unwrap() {
        let file = entry.unwrap().path();
        all.extend(failures(&file.display().to_string(), &std::fs::read_to_string(&file).unwrap()));
    }

    assert!(all.is_empty(), "{}", all.join("\n"));
}

#[test]
fn each_kind_of_wrong_assertion_fails() {
    let setup = "CREATE STREAM s (x INT) WITH (VALUE_FORMAT='JSON'); INSERT INTO s VALUES (1);\n--@test: t\n";
    for (wrong, why) in [
        ("ASSERT VALUES s (x) VALUES (2)", "X is 1 instead of 2"),
        ("ASSERT VALUES s (x) VALUES (1); ASSERT VALUES s (x) VALUES (1)", "has no further record"),
        ("ASSERT NO MORE VALUES s", "has a further record"),
        ("ASSERT NULL VALUES s (ROWTIME) KEY (0)", "the next record has a value"),
        ("--@expected.message: anything", "no statement has failed"),
    ] {
        assert!(failures("file", &format!("{setup}{wrong}")).concat().contains(why), "{wrong}");
    }
}

#[test]
fn order_meets_a_newer_customer_only_with_the_time_of_ksqldb() {
    let script = "CREATE STREAM orders (k STRING KEY, placed TIMESTAMP) WITH (VALUE_FORMAT='JSON', TIMESTAMP='placed');
        CREATE TABLE customers (k STRING PRIMARY KEY, country STRING) WITH (VALUE_FORMAT='JSON');
        CREATE STREAM r AS SELECT o.k, country FROM orders o LEFT JOIN customers c ON o.k = c.k;
        INSERT INTO customers VALUES ('Ada', 'GB'); INSERT INTO orders VALUES ('Ada', '2020-01-01');
        ASSERT VALUES r (country) VALUES ('GB')";

    let failure = failures("file", script).concat();
    assert!(failure.contains("COUNTRY is null") && failure.contains("passes with --ksqldb-time"), "{failure}");
    assert_eq!(TestRunner::with_ksqldb_time().run("file", script)[0].failure, None);
}
