//! Queries over a topic that has more records than samples.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use ottla_client::{Client, NewRecord, Topic};
use ottla_net::http::{Method, StatusCode};
use ottla_sql::{ConnectApi, ResultColumn, ResultSink, SqlEndpoints, SqlSession, Value, parse};
use ottla_testing::Broker;
use std::ops::ControlFlow;

const RECORDS: usize = 3000;
/// The position of a record that is no sample.
const MIDDLE: usize = 1500;

struct NoWorkers;

impl ConnectApi for NoWorkers {
    fn send(
        &self,
        _: Method,
        _: &str,
        _: Option<&serde_json::Value>,
    ) -> Result<(StatusCode, serde_json::Value), String> {
        Err("there are no workers".to_owned())
    }
}

/// Ends a query when it waits for new records.
#[derive(Default)]
struct ShownRows {
    columns: Vec<ResultColumn>,
    /// Each row, "a part" for the warning that unread records could change a type, and "rounded" for the one that a record has.
    rows: Vec<String>,
}

impl ResultSink for ShownRows {
    fn columns(&mut self, columns: Vec<ResultColumn>, _: bool) {
        self.columns = columns;
    }

    fn row(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.rows.push(Vec::from_iter(self.columns.iter().zip(row).map(|(it, value)| it.of.text(value))).join("|"));
        ControlFlow::Continue(())
    }

    fn deletion(&mut self, _: &[Value]) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn pause(&mut self, is_waiting: bool) -> ControlFlow<()> {
        if is_waiting { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn done(&mut self, _: &str) {}

    fn warn(&mut self, sentence: &str) {
        self.rows.extend(sentence.starts_with("The query has read only a part").then(|| "a part".to_owned()));
        self.rows.extend(sentence.contains("below may be rounded").then(|| "rounded".to_owned()));
    }
}

/// Returns a broker whose topic `t` has the price 11 in each record, except for one with these members.
async fn with_unusual(members: &str) -> (Broker, Client) {
    with_records(RECORDS, members).await
}

async fn with_records(count: usize, members: &str) -> (Broker, Client) {
    let usual = r#""price":11,"note":null"#;
    with_values(count, |id| format!(r#"{{"id":{id},{}}}"#, if id == MIDDLE { members } else { usual })).await
}

/// Returns a broker whose topic `t` has Connect's envelopes, in which the price is an integer except for one record.
async fn with_envelopes(count: usize) -> (Broker, Client) {
    with_values(count, |id| {
        let (of, price) = if id == MIDDLE { ("double", "10.5") } else { ("int64", "11") };
        let schema = format!(r#"{{"type":"struct","fields":[{{"field":"price","type":"{of}"}}]}}"#);
        format!(r#"{{"schema":{schema},"payload":{{"price":{price}}}}}"#)
    })
    .await
}

async fn with_values(count: usize, value_of: impl Fn(usize) -> String) -> (Broker, Client) {
    let broker = Broker::start().await;
    let client = Client::connect(broker.address()).await.unwrap();
    client.admin().create(Topic::named("t")).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    for id in 0..count {
        drop(producer.enqueue(NewRecord::to("t").value(&value_of(id))).await.unwrap());
    }
    producer.flush().await.unwrap();
    (broker, client)
}

async fn rows(client: &Client, select: &'static str) -> Result<Vec<String>, String> {
    let (client, connect) = (client.clone(), Box::new(NoWorkers));
    let run = move || {
        let endpoints =
            SqlEndpoints { client, registry: None, registry_url: None, connect, masks: None, protection: None };
        let mut shown = ShownRows::default();
        let outcome = SqlSession::new(endpoints).execute(&parse(select).unwrap()[0], &mut shown);
        outcome.map(|()| shown.rows).map_err(|error| error.to_string())
    };
    tokio::task::spawn_blocking(run).await.unwrap()
}

#[tokio::test]
async fn statement_finds_the_fields_that_no_sample_shows() {
    let (_broker, client) = with_unusual(r#""price":10.5,"note":{"n":4},"prize":7"#).await;

    for (select, expected) in [
        ("SELECT id FROM t WHERE prize = 7", "1500"),
        ("SELECT SUM(note->n) FROM t", "4"),
        ("SELECT p / 2 FROM (SELECT price AS p FROM t) LIMIT 1", "5.5"),
        ("SELECT b / 2 FROM (SELECT * FROM t) u(a, b) LIMIT 1", "5.5"),
        ("SELECT price::text FROM t WHERE ROWOFFSET = 1", "11.0"),
        ("SELECT 'p' || price FROM t EMIT CHANGES LIMIT 1", "p11.0"),
        ("SELECT TO_JSON_STRING(ARRAY[price]) FROM t LIMIT 1", "[11.0]"),
        ("SELECT ARRAY[price]::ARRAY<STRING> FROM t LIMIT 1", "[11.0]"),
        ("SELECT (price * 1.50)::text FROM t LIMIT 1", "16.5"),
        ("SELECT price * 0.7 = 7.7 FROM t LIMIT 1", "false"),
        ("SELECT price, ROWOFFSET / 2 FROM t LIMIT 1", "11|0"),
        ("SELECT (SELECT COUNT(*) FROM t WHERE prize = 7) FROM (SELECT 7 AS prize)", "1"),
    ] {
        assert_eq!(rows(&client, select).await, Ok(vec![expected.to_owned()]), "{select}");
    }
}

#[tokio::test]
async fn part_of_a_large_topic_depends_on_its_integers_only_with_a_warning() {
    let (_broker, client) = with_records(100_001, r#""price":10.5"#).await;

    for (select, expected) in [
        ("SELECT price / 2 FROM t LIMIT 1", &["5", "a part"][..]),
        ("SELECT price::text FROM t WHERE ROWOFFSET = 1", &["11", "a part"]),
        ("SELECT price / 2 FROM t EMIT CHANGES LIMIT 1", &["5", "a part"]),
        ("SELECT price::text FROM t WHERE id = 2000", &["11.0"]),
        ("SELECT price * 0.7 = 7.7 FROM t LIMIT 1", &["true", "a part"]),
        ("SELECT price / 3.0 * 3 = 11 FROM t LIMIT 1", &["false", "a part"]),
        ("SELECT SUM(COALESCE(price, 0.1)) FROM t WHERE ROWOFFSET < 2", &["a part", "22.0"]),
        ("SELECT price * 0.7 = 7.7 FROM t WHERE id = 2000", &["false"]),
        (
            "SELECT price * 0.7 = 7.7 FROM t WHERE id IN (1, 2000) EMIT CHANGES LIMIT 2",
            &["true", "rounded", "false", "a part"],
        ),
        ("SELECT id FROM t WHERE price * 0.7 < 7.7 EMIT CHANGES LIMIT 1", &["0", "a part"]),
        ("SELECT price::decimal(9, 2) * 0.07, price * 2, price > 0.5 FROM t LIMIT 1", &["0.7700|22|true"]),
        ("SELECT price::bigint::text, price::double / 2, LEFT('abc', price) FROM t LIMIT 1", &["11|5.5|abc"]),
    ] {
        assert_eq!(rows(&client, select).await.unwrap(), expected, "{select}");
    }
}

#[tokio::test]
async fn record_type_that_no_sample_has_widens_a_column_or_is_warned_of() {
    for (count, expected) in [(RECORDS, &["5.5"][..]), (100_001, &["5", "a part"])] {
        let (_broker, client) = with_envelopes(count).await;

        assert_eq!(rows(&client, "SELECT price / 2 FROM t LIMIT 1").await.unwrap(), expected, "{count} records");
    }
}

#[tokio::test]
async fn decimal_that_is_only_read_needs_no_check_of_the_topic() {
    let decimal = r#""type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}"#;
    let after = format!(r#"{{"field":"after","type":"struct","fields":[{{"field":"amount",{decimal}}}]}}"#);
    let value =
        format!(r#"{{"schema":{{"type":"struct","fields":[{after}]}},"payload":{{"after":{{"amount":"ZA=="}}}}}}"#);
    let (_broker, client) = with_values(100_001, |_| value.clone()).await;

    assert_eq!(rows(&client, "SELECT after->amount FROM t LIMIT 1").await.unwrap(), ["1.00"]);
    assert_eq!(rows(&client, "SELECT after->amount * 2 FROM t LIMIT 1").await.unwrap(), ["2.00", "a part"]);
}

#[tokio::test]
async fn empty_topic_is_named_as_the_reason_for_needing_a_registry() {
    let (_broker, client) = with_records(0, "").await;

    let error = rows(&client, "SELECT * FROM t").await.unwrap_err();
    assert!(error.starts_with("the topic t has no value to show its columns, and no schema registry"), "{error}");
}

#[tokio::test]
async fn following_query_goes_on_behind_a_fraction() {
    let (_broker, client) = with_unusual(r#""price":10.5"#).await;

    let prices = rows(&client, "SELECT id, price FROM t EMIT CHANGES LIMIT 1502").await.unwrap();
    assert_eq!(prices[MIDDLE - 1..], ["1499|11", "1500|10.5", "1501|11.0"]);
    let totals = rows(&client, "SELECT COUNT(*), SUM(price) FROM t EMIT CHANGES").await.unwrap();
    assert!(totals.contains(&"1500|16500".to_owned()), "{totals:?}");
    assert_eq!(totals.last().unwrap(), "3000|32999.5");
}
