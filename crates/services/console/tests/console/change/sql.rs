//! The page for SQL. The lane `sql` stores queries on real workers.

use super::shows;
use crate::site::{Got, Site};
use ottla_client::{NewRecord, Topic};
use ottla_net::http::escape;

const DECLARE: &str =
    "CREATE STREAM pay (who STRING, card STRUCT<number STRING>) WITH (KAFKA_TOPIC='payments', VALUE_FORMAT='JSON')";

async fn start(settings: &[(&str, &str)]) -> Site {
    let site = Site::with(&[], settings).await;
    site.client.admin().create(Topic::named("payments")).await.expect("the topic is new");
    let producer = site.client.producer().start().await.expect("the broker is up");
    for value in [r#"{"who": "<img>", "card": {"number": "4111"}}"#, r#"{"who": "Ada", "card": {"number": "5500"}}"#] {
        producer
            .send(NewRecord::to("payments").key("a key of more than 16 bytes").value(value))
            .await
            .expect("the topic takes it");
    }
    site
}

async fn read(site: &Site, text: &str) -> Got {
    site.get(&format!("/~sql/result?text={}", escape(text))).await
}

#[tokio::test]
async fn select_shows_rows_as_text_and_an_error_at_its_place() {
    let site = start(&[]).await;

    let rows = read(&site, "SELECT who, COUNT(*) AS n FROM payments GROUP BY who").await;

    shows(&rows, 200, "who n <img> 1 Ada 1 2 rows");
    assert!(!rows.text.contains("<img"));
    assert!(rows.text.contains(&escape("CREATE MATERIALIZED VIEW my_view AS\nSELECT who,")), "no view is offered");
    shows(&read(&site, "SELECT whom FROM payments").await, 400, "line 1: there is no column whom; did you mean who?");
    let many = read(&site, "SELECT EXPLODE(GENERATE_SERIES(1, 999)) FROM payments").await;
    shows(&many, 200, "500 rows The result has more rows than this page shows.");
}

#[tokio::test]
async fn masks_hold_in_every_expression_and_under_every_declaration() {
    let site = start(&[("ottla.console.mask", "payments:value.card.number,payments:key")]).await;
    let whole = "CREATE STREAM whole (line STRING) WITH (KAFKA_TOPIC='payments', VALUE_FORMAT='KAFKA')";
    let flat = "CREATE STREAM flat (card STRING) WITH (KAFKA_TOPIC='payments', VALUE_FORMAT='JSON')";
    shows(
        &site.post("/~sql/change", &[("text", &[DECLARE, whole, flat].join(";"))]).await,
        200,
        "Created the stream FLAT",
    );

    for source in ["payments", "pay", "whole", "flat"] {
        let rows = read(&site, &format!("SELECT * FROM {source}")).await;
        shows(&rows, 200, "2 rows");
        assert!(!rows.text.contains("4111"), "{source}");
    }
    let narrow = "CREATE STREAM narrow (card STRUCT<number DECIMAL(1, 0)>) WITH (KAFKA_TOPIC='payments', VALUE_FORMAT='JSON');
        CREATE STREAM split (line STRING) WITH (KAFKA_TOPIC='payments', VALUE_FORMAT='DELIMITED', VALUE_DELIMITER='4');
        CREATE STREAM cut (k STRING KEY, who STRING) WITH (KAFKA_TOPIC='payments', VALUE_FORMAT='JSON', WINDOW_TYPE='SESSION');
        SELECT * FROM narrow; SELECT * FROM split; SELECT who FROM cut WHERE WINDOWSTART IS NOT NULL";
    shows(&site.post("/~sql/change", &[("text", narrow)]).await, 200, "2 rows WHO 0 rows");
    shows(&read(&site, "SELECT who FROM pay WHERE card->number LIKE '4%'").await, 200, "0 rows");
    for copy in ["CREATE STREAM copy AS SELECT * FROM pay", "CREATE MATERIALIZED VIEW copy AS SELECT * FROM payments"] {
        shows(&site.post("/~sql/change", &[("text", copy)]).await, 400, "has masked fields");
    }
}

#[tokio::test]
async fn mask_holds_within_an_envelope_and_in_the_raw_value() {
    let site = start(&[("ottla.console.mask", "changes:value.payload.pin")]).await;
    site.client.admin().create(Topic::named("changes")).await.expect("the topic is new");
    let value = r#"{"schema": {"type": "struct", "fields": [{"field": "pin", "type": "string"}]}, "payload": {"pin": "x7391"}}"#;
    let producer = site.client.producer().start().await.expect("the broker is up");
    producer.send(NewRecord::to("changes").value(value)).await.expect("the topic takes it");

    let rows = read(&site, "SELECT pin, payload, ROWVAL FROM changes").await;

    shows(&rows, 200, "1 row");
    assert!(!rows.text.contains("x7391"));
}

#[tokio::test]
async fn link_changes_nothing_and_a_read_only_console_refuses_the_change() {
    let site = start(&[("ottla.console.read.only", "true")]).await;

    shows(&read(&site, DECLARE).await, 200, "These statements change the cluster");

    assert_eq!(site.post("/~sql/change", &[("text", DECLARE)]).await.status, 403);
    shows(&read(&site, "SHOW STREAMS").await, 200, "0 rows");
}

#[tokio::test]
async fn topics_of_the_platform_are_not_written() {
    let site = start(&[]).await;
    let script =
        "CREATE STREAM own (line STRING) WITH (KAFKA_TOPIC='__ottla_sql', VALUE_FORMAT='KAFKA', PARTITIONS=1);";

    for change in ["INSERT INTO own VALUES ('x')", "DROP STREAM own DELETE TOPIC"] {
        shows(
            &site.post("/~sql/change", &[("text", &format!("{DECLARE}; {script} {change}"))]).await,
            400,
            "__ottla_sql is protected",
        );
    }
}

async fn download(site: &Site, format: &str, text: &str) -> Got {
    site.get(&format!("/~sql/download?as={format}&text={}", escape(text))).await
}

#[tokio::test]
async fn topic_links_to_a_query_beside_the_topics_of_users_and_their_columns() {
    let site = start(&[]).await;
    site.client.admin().create(Topic::named("_schemas")).await.expect("the topic is new");

    let page = site.get("/topics/payments/sql").await;

    shows(&page, 200, "2 rows");
    shows(&page, 200, "Topics payments Insert its name");
    assert!(!page.text.contains("_schemas"));
    shows(&site.get("/~sql/columns?topic=payments").await, 200, "who STRING card STRUCT");
    shows(
        &site.get("/~sql/columns?topic=%60%3BSHOW%20TOPICS").await,
        200,
        "there is no stream, table or view `;SHOW TOPICS",
    );
}

#[tokio::test]
async fn download_has_all_rows_with_their_masks() {
    let site = start(&[("ottla.console.mask", "payments:value.card.number")]).await;

    let csv = download(&site, "csv", "SELECT '=1+1' AS f, EXPLODE(GENERATE_SERIES(1, 999)) AS n FROM payments").await;
    let json = download(&site, "jsonl", "SELECT who, card FROM payments").await;

    assert!(csv.text.starts_with("\u{feff}\"f\",\"n\"\r\n\"'=1+1\",1\r\n"), "{}", &csv.text[..40]);
    assert_eq!(csv.text.lines().count(), 1999);
    assert!(json.text.starts_with(r#"{"who":"<img>","card":"#) && !json.text.contains("4111"), "{}", json.text);
}

#[tokio::test]
async fn result_that_is_cut_short_or_lacks_records_is_no_file() {
    let site = start(&[]).await;
    let fails_later = "SELECT 1 / (1 - ROWOFFSET) AS n FROM payments";
    let skips = format!("SET 'errors.tolerance' = 'all'; {fails_later}");
    let large = "SELECT LPAD('', 50000, 'x') AS x FROM GENERATE_SERIES(1, 700)";

    for (text, status, why) in [
        (fails_later, 400, "zero"),
        (large, 400, "larger than 32 MiB"),
        (&skips, 409, "Records that failed were skipped: 1"),
        ("SELECT * FROM payments EMIT CHANGES", 400, "come to an end"),
        (DECLARE, 400, "Only statements that read"),
    ] {
        let got = download(&site, "csv", text).await;
        shows(&got, status, why);
        assert_eq!(got.header("content-disposition"), "");
    }
    assert_eq!(download(&site, "jsonl&warned=true", &skips).await.text, "{\"n\":1}\n");
}

#[tokio::test]
async fn chart_reaches_beyond_the_table_and_says_if_it_is_incomplete() {
    let site = start(&[]).await;
    let series = |rows| format!("SELECT FROM_UNIXTIME(n * 1000) AS t, n FROM GENERATE_SERIES(1, {rows}) AS n");

    let whole = read(&site, &series(1440)).await;

    shows(&whole, 200, "1,440 rows, of which the table shows the first 500");
    assert!(whole.text.contains("|1439|1440\"") && !whole.text.contains("incomplete"));
    shows(&read(&site, &series(5001)).await, 200, "The chart has only 5,000 rows of a result that is incomplete.");
}
