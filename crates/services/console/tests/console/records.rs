//! Finding, writing, sending again and downloading records.
#![expect(clippy::unwrap_used, reason = "a failed step of a helper fails its test")]

use crate::site::{Got, Site};
use ottla_client::consume::ReadRange;
use ottla_client::{NewRecord, Topic, TopicPartition, partition_of_key};
use ottla_net::http::{Method, escape, request};
use ottla_search::display::Masks;
use ottla_search::{Found, Limits, Query, Searches};
use ottla_testing::Broker;
use std::time::{Duration, SystemTime};

type Stored = (Option<Vec<u8>>, Option<Vec<u8>>, Vec<String>);

async fn create(site: &Site, topic: &str, partitions: i32) {
    site.client.admin().create(Topic::named(topic).partitions(partitions)).await.unwrap();
}

/// Writes orders whose times follow their numbers, for ten customers.
async fn orders(site: &Site, count: i64) {
    create(site, "orders", 3).await;
    let producer = site.client.producer().set("batch.size", 700).set("compression.type", "lz4").start().await.unwrap();
    let order = |n| {
        let value = format!(r#"{{"id":"order-{n}","amount":{n}}}"#);
        NewRecord::to("orders").key(format!("customer-{}", n % 10)).value(value).timestamp(1_700_000_000_000 + n * 1000)
    };
    producer.send_all(&Vec::from_iter((0..count).map(order))).await.unwrap();
}

async fn write(site: &Site, record: NewRecord<'_, &[u8], &[u8]>) {
    site.client.producer().start().await.unwrap().send(record).await.unwrap();
}

fn record<'a>(topic: &'a str, value: &'a [u8]) -> NewRecord<'a, &'a [u8], &'a [u8]> {
    NewRecord::to(topic).key(b"k".as_slice()).value(value)
}

pub(crate) async fn stored(site: &Site, topic: &str) -> Vec<Stored> {
    let range = ReadRange { offsets: 0..i64::MAX, bytes_max: 1 << 20, is_committed: true };
    let mut all = Vec::new();
    for batch in site.client.read_range(&TopicPartition::new(topic, 0), &range).await.unwrap() {
        all.extend(batch.unwrap().records().map(|record| {
            let names = record.headers.iter().map(|header| String::from_utf8_lossy(header.key).into_owned());
            (record.key.map(Vec::from), record.value.map(Vec::from), names.collect())
        }));
    }
    all
}

/// Returns the text between `before` and the next quote.
fn attribute(got: &Got, before: &str) -> Option<String> {
    Some(got.text.split(before).nth(1)?.split('"').next()?.replace("&amp;", "&"))
}

/// Returns the next page of a list, as the script fetches it.
async fn more(site: &Site, got: &Got) -> Option<Got> {
    let mut request = request(Method::GET, &attribute(got, "data-more=\"")?, "").unwrap();
    request.headers_mut().insert("x-refresh", "1".parse().unwrap());
    Some(site.send(request).await)
}

fn numbers(got: &Got) -> Vec<i64> {
    let text = got.text.replace("</mark>", "");
    let rows = text.split("<summary><span").skip(1);
    rows.map(|row| row.split("order-").nth(1).unwrap().split('&').next().unwrap().parse().unwrap()).collect()
}

/// Returns the numbers of the orders on all pages of a search.
async fn found(site: &Site, search: &str) -> Vec<i64> {
    let (mut next, mut all) = (Some(format!("/topics/orders/records?wait=true&{search}")), Vec::new());
    while let Some(path) = next {
        let got = site.get(&path).await;
        assert_eq!(got.status, 200, "{}", got.words());
        all.extend(numbers(&got));
        next = attribute(&got, "unscripted\" href=\"");
    }
    all
}

#[tokio::test]
async fn each_start_finds_its_records_once_and_in_order() {
    let site = Site::start().await;
    orders(&site, 450).await;
    assert_eq!(found(&site, "").await, Vec::from_iter((0..450).rev()));
    assert_eq!(found(&site, "from=oldest").await, Vec::from_iter(0..450));
    assert_eq!(found(&site, "from=time&at=2023-11-14+22:20:00").await, Vec::from_iter(400..450));
    assert_eq!(
        found(&site, &format!("filter={}", escape("value.amount < 3 || value.amount == 77"))).await,
        [77, 2, 1, 0]
    );
    assert_eq!(found(&site, "filter=order-44%22").await, [44]);
    assert_eq!(found(&site, "key=customer-7&from=offset&at=0&filter=order-1").await.len(), 11);
    assert!(found(&site, "from=offset&at=9999").await.is_empty());
}

#[tokio::test]
async fn key_is_looked_for_in_the_other_partitions_if_its_likely_one_has_no_hit() {
    let site = Site::start().await;
    create(&site, "orders", 3).await;
    let own = partition_of_key(b"k", 3).unwrap();
    write(&site, record("orders", br#"{"id":"order-1"}"#).partition((own + 1) % 3)).await;
    let words = site.get("/topics/orders/records?key=k").await.words();
    assert!(
        words.contains(&format!("Nothing in partition {own}")) && words.contains("1 of 1 records searched, 1 found")
    );
    assert!(site.get("/topics/orders/download?key=k").await.text.contains("order-1"));
    assert!(found(&site, "key=k&partitions=key").await.is_empty());
    write(&site, record("orders", br#"{"id":"order-2"}"#)).await;
    assert_eq!(found(&site, "key=k").await, [2]);
    assert_eq!(found(&site, "key=k&partitions=all").await, [2, 1]);
    assert_eq!(found(&site, "key=k&filter=order-1").await, [1]);
    assert_eq!(numbers(&site.get("/topics/orders/records?key=k&follow=true").await), [2, 1]);
}

#[tokio::test]
async fn search_for_a_key_that_is_continued_after_each_window_reaches_the_other_partitions() {
    let site = Site::start().await;
    orders(&site, 15_000).await;
    let own = partition_of_key(b"k", 3).unwrap();
    write(&site, record("orders", b"lost").partition((own + 1) % 3).timestamp(1)).await;
    let searches = Searches::new(site.host.clone(), Masks::default(), None);
    let mut query = Query { topic: "orders".into(), key: Some("k".into()), ..Query::default() };
    let mut parts: Vec<Found> = Vec::new();
    while parts.last().is_none_or(|found| !found.rest.is_empty()) {
        query.rest = parts.last().map(|found| found.rest.clone());
        parts.push(searches.find(&site.client, &query, Limits { hits: 9, time: Duration::ZERO }).await.unwrap());
    }
    assert!(!parts[0].is_widened && parts[0].total == 15_001, "{:?}", parts[0]);
    assert_eq!(parts.iter().map(|found| found.searched).sum::<i64>(), 15_001);
    assert_eq!(parts.iter().map(|found| found.hits.len()).sum::<usize>(), 1);
}

#[tokio::test]
async fn cells_of_the_list_are_found_when_they_are_pasted() {
    let site = Site::start().await;
    create(&site, "t", 4).await;
    let long = "ö".repeat(300);
    let texts = ["{\n \"city\": \"K\\u00f6ln\"}", "a\u{202e}b\n", "offset=5 <b>", "offset > 5", "", &long];
    let contents = texts.map(str::as_bytes).into_iter().chain([&b"\xca\xfe"[..], b"\0\0\x01\0", b"\x81\xa1n\x07"]);
    for (partition, content) in (0..4).cycle().zip(contents) {
        write(&site, NewRecord::to("t").key(content).value(content).partition(partition)).await;
    }
    let list = site.get("/topics/t/records").await.text;
    assert_eq!(list.matches("<details class=\"record\">").count(), 9);
    for row in list.split("<details class=\"record\">").skip(1) {
        let address = row.split("data-from=\"").nth(1).unwrap().split('"').next().unwrap();
        for (field, start, end) in [("key", "\"key\">", "<span class=\"format"), ("filter", "\"mono\">", "</summary>")]
        {
            let cell = format!("<b>{}", row.split(start).nth(1).unwrap().split(end).next().unwrap());
            let pasted = Got { status: 200, headers: Default::default(), text: cell }.words();
            let hits = site.get(&format!("/topics/t/records?{field}={}", escape(&pasted))).await;
            assert!(hits.text.contains(address), "{field} {pasted}: {}", hits.words());
        }
    }
}

#[tokio::test]
async fn filter_that_only_looks_like_an_expression_gets_a_hint() {
    let site = Site::start().await;
    create(&site, "t", 1).await;
    for (search, hint) in [
        ("filter=value.a+%3D+1", "searched as plain text: write == to compare"),
        ("filter=amount+%3E+900", "write value.amount > 900"),
        ("key=x&key_format=long", "x is not a 64-bit integer"),
    ] {
        let words = site.get(&format!("/topics/t/records?{search}")).await.words();
        assert!(words.contains(hint), "{words}");
    }
}

#[tokio::test]
async fn downloads_and_copies_keep_all_digits_and_run_no_formula() {
    let site = Site::with(&[], &[("ottla.console.mask", "t:value.card")]).await;
    create(&site, "t", 1).await;
    let numbers = r#""a":1.10,"b":1e400,"c":12345678901234567890123"#;
    let value = format!(r#"{{{numbers},"card":1}}"#);
    write(&site, record("t", value.as_bytes()).key(b"=1+1".as_slice()).timestamp(1_700_000_000_000)).await;
    for path in ["records", "download", "records/0/0/value/text"] {
        let text = site.get(&format!("/topics/t/{path}")).await.text.replace("&quot;", "\"");
        assert!(text.contains(&format!(r#"{numbers},"card":"••••""#)), "{text}");
    }
    let csv = site.get("/topics/t/download?as=csv").await.text;
    let row = format!(r#"0,0,"2023-11-14T22:13:20.000Z","'=1+1","{{{}"#, numbers.replace('"', "\"\""));
    assert!(csv.starts_with("\u{feff}\"partition\",") && csv.lines().nth(1).unwrap().starts_with(&row), "{csv}");
    assert!(site.get("/topics/t/records?columns=a,c").await.text.contains("download?as=csv&amp;columns=a"));
    let csv = site.get("/topics/t/download?as=csv&columns=a,c").await.text;
    assert!(csv.contains(r#""value.a","value.c""#) && csv.contains(r#",1.10,"'12345678901234567890123","#), "{csv}");
}

#[tokio::test]
async fn list_of_a_page_is_downloaded_with_all_its_rows() {
    let site = Site::start().await;
    create(&site, "t", 60).await;
    let page = site.until("/topics/t/partitions", "of 60").await;
    assert!(page.text.contains("/topics/t/partitions?download=csv"));
    let got = site.get("/topics/t/partitions?download=csv&sort=-partition").await;
    let lines: Vec<&str> = got.text.lines().collect();
    assert!(got.header("content-disposition").ends_with(".csv") && lines.len() == 61, "{}", got.text);
    assert!(lines[0].starts_with("\u{feff}\"Partition\",") && lines[1].starts_with("59,"), "{}", got.text);
}

#[tokio::test]
async fn aborted_and_open_records_are_shown_only_on_request() {
    let site = Site::start().await;
    create(&site, "orders", 1).await;
    let mut producer = site.client.transactional("t").start().await.unwrap();
    for (value, commits) in [("order-1&", true), ("order-2&", false), ("order-3&", true)] {
        let transaction = producer.begin().await.unwrap();
        transaction.send(NewRecord::to("orders").value(value)).await.unwrap();
        if commits {
            assert!(transaction.commit().await.unwrap().is_committed());
        } else {
            transaction.abort().await.unwrap();
        }
    }
    let open = producer.begin().await.unwrap();
    open.send(NewRecord::to("orders").value("order-4&")).await.unwrap();
    site.until("/topics/orders/records", "order-3").await;
    assert_eq!((found(&site, "").await, found(&site, "from=oldest").await), (vec![3, 1], vec![1, 3]));
    assert_eq!(found(&site, "isolation=read_uncommitted").await, [4, 3, 2, 1]);
    assert!(site.get("/topics/orders/records").await.words().contains("An open transaction holds back"));
    assert_eq!(site.get("/topics/orders/records/0/2").await.status, 404);
    assert_eq!(site.get("/topics/orders/records/0/2/value").await.status, 400);
    assert_eq!(site.post("/topics/orders/send-again", &[("records", "0.2.1"), ("to", "orders")]).await.status, 400);
}

#[tokio::test]
async fn following_brings_each_new_record_once() {
    let site = Site::start().await;
    orders(&site, 2).await;
    let first = site.get("/topics/orders/records?follow=true").await;
    write(&site, record("orders", br#"{"id":"order-9"}"#)).await;
    let second = more(&site, &first).await.unwrap();
    let third = more(&site, &second).await.unwrap();
    assert_eq!([&first, &second, &third].map(numbers), [vec![1, 0], vec![9], vec![]]);
}

#[tokio::test]
async fn wrong_search_keeps_its_form_and_names_the_remedy() {
    let site = Site::start().await;
    create(&site, "orders", 1).await;
    let cases = [
        ("from=time&at=noon", "Give the time as"),
        ("partition=4", "Its last one is 0"),
        ("rest=0.7fffffffffffffff.9", "Begin the search again"),
    ];
    for (search, remedy) in cases {
        let got = site.get(&format!("/topics/orders/records?{search}")).await;
        assert!(
            got.status == 400 && got.words().contains(remedy) && got.text.contains("Find</button>"),
            "{}",
            got.words()
        );
    }
    assert_eq!(site.get("/topics/absent/records").await.status, 404);
}

#[tokio::test]
async fn first_record_creates_its_topic_and_shows_the_same_step_in_code() {
    let site = Site::before(Broker::with(&[("num.partitions", "1")]).await, &[]).await;
    let words = site.post("/first-record", &[("topic", "hello"), ("value", "it's me")]).await.words();
    assert!(
        words.contains(r"printf '%s\n' 'it'\''s me' | ottla console-producer") && words.contains("KafkaProducer"),
        "{words}"
    );
    let fields = [("key", "7"), ("key_format", "int"), ("value_format", "null"), ("headers", "a: 1\r\nb:")];
    assert_eq!(site.post("/topics/hello/write", &fields).await.status, 200);
    assert_eq!(site.post("/topics/hello/write", &[("value", "{"), ("value_format", "json")]).await.status, 400);
    let expected =
        [(None, Some(b"it's me".into()), vec![]), (Some(vec![0, 0, 0, 7]), None, vec!["a".into(), "b".into()])];
    assert_eq!(stored(&site, "hello").await, expected);
}

#[tokio::test]
async fn dead_letters_go_back_to_their_topics_with_their_bytes() {
    let site = Site::start().await;
    for topic in ["dead", "a", "b"] {
        create(&site, topic, 1).await;
    }
    for (value, origin) in [(b"\xff1", "a"), (b"\xff2", "b"), (b"\xff3", "a")] {
        write(&site, record("dead", value).header("trace", "1").header("__connect.errors.topic", origin)).await;
    }
    let records = attribute(&site.get("/topics/dead/send-again").await, "name=\"records\" value=\"").unwrap();
    write(&site, record("dead", b"later")).await;
    let mut fields = vec![("records", records.as_str()), ("without", "__connect.errors.topic")];
    assert_eq!(site.post("/topics/dead/send-again", &fields).await.status, 400);
    fields.push(("confirm", "dead"));
    assert!(site.post("/topics/dead/send-again", &fields).await.words().contains("Sent 3 records to a, b."));
    let back = |value: &[u8]| (Some(b"k".into()), Some(value.into()), vec!["trace".to_owned()]);
    assert_eq!(stored(&site, "a").await, [back(b"\xff1"), back(b"\xff3")]);
    assert_eq!(stored(&site, "b").await, [back(b"\xff2")]);
}

#[tokio::test]
async fn letter_of_springs_retry_topics_goes_to_its_first_topic_without_its_attempts() {
    let site = Site::start().await;
    create(&site, "pay-dlt", 1).await;
    let letter = record("pay-dlt", b"5").header("kafka_original-topic", "pay").header("trace", "1");
    write(&site, letter.header("retry_topic-attempts", "4").header("kafka_original-topic", "pay-retry")).await;

    let form = site.get("/topics/pay-dlt/send-again?partition=0&offset=0").await;

    assert_eq!(attribute(&form, "name=\"to\" value=\"").unwrap(), "pay");
    let is_left_out = |header| form.text.contains(&format!("value=\"{header}\" checked"));
    assert_eq!(["kafka_original-topic", "retry_topic-attempts", "trace"].map(is_left_out), [true, true, false]);
}

#[tokio::test]
async fn letter_of_quarkus_goes_to_its_origin_and_an_unknown_origin_is_asked_for() {
    let site = Site::start().await;
    create(&site, "dead", 1).await;
    write(&site, record("dead", b"5").header("dead-letter-topic", "pay").header("dead-letter-reason", "no")).await;
    write(&site, record("dead", b"6")).await;

    let known = site.get("/topics/dead/send-again?partition=0&offset=0").await;
    let unknown = site.get("/topics/dead/send-again?partition=0&offset=1").await;

    assert_eq!([&known, &unknown].map(|form| attribute(form, "name=\"to\" value=\"").unwrap()), ["pay", ""]);
    assert!(known.text.contains("value=\"dead-letter-reason\" checked"));
}

#[tokio::test]
async fn records_of_several_partitions_are_sent_oldest_first_and_in_the_order_of_each_log() {
    let site = Site::start().await;
    create(&site, "from", 2).await;
    create(&site, "to", 1).await;
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    for (partition, age, value) in [(1, 30, b"1"), (0, 20, b"2"), (0, 40, b"3"), (1, 10, b"4")] {
        write(&site, record("from", value).partition(partition).timestamp(now - age)).await;
    }
    let records = attribute(&site.get("/topics/from/send-again").await, "name=\"records\" value=\"").unwrap();
    site.post("/topics/from/send-again", &[("records", &records), ("to", "to"), ("confirm", "from")]).await;
    let values: Vec<u8> = stored(&site, "to").await.into_iter().flat_map(|(_, value, _)| value.unwrap()).collect();
    assert_eq!(values, b"1234");
}

#[tokio::test]
async fn failed_sending_names_the_records_that_are_missing() {
    let site = Site::start().await;
    create(&site, "from", 1).await;
    create(&site, "open", 1).await;
    site.client.admin().create(Topic::named("small").partitions(1).set("max.message.bytes", 100)).await.unwrap();
    for origin in ["open", "small", "small", "open", "small"] {
        write(&site, record("from", &[7; 200]).header("__connect.errors.topic", origin)).await;
    }
    let words = site.post("/topics/from/send-again", &[("records", "0.0.5"), ("confirm", "from")]).await.words();
    let missing = "2 of 5 records were sent. The others are offsets 1 to 2 of partition 0, offset 4 of partition 0.";
    assert!(words.contains(missing), "{words}");
}

#[tokio::test]
async fn key_goes_to_its_partition_right_after_the_topic_has_grown() {
    let site = Site::start().await;
    create(&site, "t", 1).await;
    site.post("/topics/t/write", &[("key", "a"), ("value", "before")]).await;
    site.post("/topics/t/grow", &[("partitions", "7"), ("confirm", "t")]).await;
    let words = site.post("/topics/t/write", &[("key", "a"), ("value", "after")]).await.words();
    assert_eq!(stored(&site, "t").await.len(), 1, "the key belongs to partition 5 now: {words}");
    assert!(site.get("/topics/t/records?key=a").await.words().contains("after"));
}

#[tokio::test]
async fn corrected_number_stays_a_number() {
    let site = Site::start().await;
    create(&site, "t", 1).await;
    write(&site, record("t", &100_f64.to_be_bytes())).await;
    let fields = [("records", "0.0.1"), ("to", "t"), ("field", "value"), ("typed", "5.5")];
    site.post("/topics/t/send-again?value_format=double", &fields).await;
    assert_eq!(stored(&site, "t").await[1].1, Some(5.5_f64.to_be_bytes().into()));
}

#[tokio::test]
async fn nothing_is_sent_if_one_record_cannot_be_corrected() {
    let site = Site::start().await;
    create(&site, "t", 1).await;
    write(&site, record("t", br#"{"n":1}"#)).await;
    write(&site, record("t", b"text")).await;
    let fields = [("records", "0.0.2"), ("to", "t"), ("confirm", "t"), ("field", "value.n"), ("typed", "2")];
    assert!(site.post("/topics/t/send-again", &fields).await.words().contains("at offset 1: it is not JSON"));
    assert_eq!(stored(&site, "t").await.len(), 2);
}

#[tokio::test]
async fn masked_values_are_on_no_page_and_stay_in_topics_with_the_same_mask() {
    let site = Site::with(&[], &[("ottla.console.mask", "pay.*:value.card,pay.*:headers.token")]).await;
    for topic in ["pay", "pay-again", "open"] {
        create(&site, topic, 1).await;
    }
    write(&site, record("pay", br#"{"card":"secret","n":1}"#).header("Token", "secret")).await;
    for path in [
        "records?written=0-0",
        "records?value_format=bytes",
        "records/0/0",
        "records/0/0/value",
        "records/0/0/value/text",
        "download?as=csv",
        "download",
        "send-again",
    ] {
        let text = site.get(&format!("/topics/pay/{path}")).await.text;
        assert!(
            !text.contains("secret")
                && !text.contains("73 65 63")
                && (text.contains("••••") || text.contains("is masked")),
            "{path}"
        );
    }
    assert_eq!(site.get("/topics/pay/download?filter=secret").await.text, "");
    let fields = |to| [("records", "0.0.1"), ("to", to), ("field", "value.n"), ("typed", "2")];
    assert_eq!(site.post("/topics/pay/send-again", &fields("open")).await.status, 403);
    assert_eq!(site.post("/topics/pay/send-again", &fields("pay-again")).await.status, 200);
    assert_eq!(stored(&site, "pay-again").await[0].1.as_deref(), Some(br#"{"card":"secret","n":2}"#.as_slice()));
}

#[tokio::test]
async fn offer_to_send_again_names_the_records_that_it_leaves_out() {
    let site = Site::start().await;
    create(&site, "t", 1).await;
    write(&site, record("t", b"committed")).await;
    let mut producer = site.client.transactional("open").start().await.unwrap();
    let transaction = producer.begin().await.unwrap();
    transaction.send(NewRecord::to("t").value("open")).await.unwrap();
    let page = site.get("/topics/t/send-again").await.words();
    assert!(page.contains("holds back"), "{page}");
}

#[tokio::test]
async fn filter_reports_records_whose_schema_it_lacks() {
    let site = Site::start().await;
    create(&site, "t", 1).await;
    write(&site, record("t", b"\0\0\0\0\x07\x04hi")).await;
    write(&site, record("t", b"\0\0\0\0\x07\x0ahello")).await;
    let lines = site.get("/topics/t/download?filter=value.s%3D%3D1").await.text;
    assert!(lines.contains("The filter may miss records"), "{lines}");
}

#[tokio::test]
async fn address_has_room_for_a_cursor_of_thousands_of_partitions() {
    let site = Site::start().await;
    create(&site, "t", 1).await;
    assert_eq!(site.get(&format!("/topics/t/records?unknown={}", "0".repeat(50_000))).await.status, 200);
}

#[tokio::test]
async fn download_has_all_hits_as_an_attachment() {
    let site = Site::start().await;
    orders(&site, 2100).await;
    let got = site.get("/topics/orders/download").await;
    assert!(got.header("content-disposition").starts_with("attachment"));
    let amount = |line| serde_json::from_str::<serde_json::Value>(line).unwrap()["value"]["amount"].as_i64().unwrap();
    let mut amounts: Vec<i64> = got.text.lines().map(amount).collect();
    amounts.sort_unstable();
    assert_eq!(amounts, Vec::from_iter(0..2100));
}

#[tokio::test]
async fn records_of_connect_show_no_secret_in_any_format_filter_or_download() {
    let site = Site::start().await;
    create(&site, "state", 1).await;
    for value in [
        r#"{"properties":{"connector.class":"DbSource","pin":"hunter1"}}"#,
        r#"{"properties":{"topics":"db://me:hunter2@db","task.class":"DbTask"}}"#,
        r#"{"key":"hunter3","algorithm":"HmacSHA256","creation-timestamp":1}"#,
        r#"{"state":"FAILED","trace":"hunter4 was refused","worker_id":"a:8083","generation":1}"#,
        r#"{"properties":{"city":"Prague"}}"#,
    ] {
        write(&site, record("state", value.as_bytes())).await;
    }
    for path in ["records", "records?value_format=text", "download", "download?value_format=bytes"] {
        let got = site.get(&format!("/topics/state/{path}")).await.text;
        assert!(got.contains("DbSource") && got.contains("FAILED") && !got.contains("hunter"), "{got}");
    }
    assert!(site.get("/topics/state/download").await.text.contains("Prague"));
    assert_eq!(site.get("/topics/state/download?filter=hunter").await.text.trim(), "");
    for offset in 0..5 {
        let got = site.get(&format!("/topics/state/records/0/{offset}/value")).await;
        assert_eq!(got.status, if offset < 4 { 403 } else { 200 });
    }
}

#[tokio::test]
async fn list_shows_and_finds_the_payload_of_an_envelope_and_the_record_keeps_the_whole() {
    let site = Site::start().await;
    create(&site, "orders", 3).await;
    let envelope = |payload: &str| format!(r#"{{"schema":{{"type":"struct"}},"payload":{payload}}}"#);
    for n in [1, 11] {
        let key = envelope(&format!(r#"{{"id":{n}}}"#));
        let value = envelope(&format!(r#"{{"name":"order-{n}"}}"#));
        write(&site, NewRecord::to("orders").key(key.as_bytes()).value(value.as_bytes()).partition(0)).await;
    }
    let list = site.get("/topics/orders/records?wait=true").await;
    assert!(list.words().contains(r#"{"id":11}"#) && !list.words().contains("struct"), "{}", list.words());
    assert_eq!(list.text.matches(r#"class="payload""#).count(), 4);
    assert_eq!(found(&site, &format!("key={}", escape(r#"{"id":1}"#))).await, [1]);
    assert!(site.get("/topics/orders/records/0/0").await.words().contains(r#""type": "struct""#));
    assert!(site.get("/topics/orders/download").await.text.contains(&envelope(r#"{"name":"order-1"}"#)));
}

#[tokio::test]
async fn partitions_whose_leader_does_not_respond_are_left_out_with_a_remark() {
    let broker = Broker::start().await;
    let config = ottla_client::Client::config().set("bootstrap.servers", broker.address());
    let client = config.set("default.api.timeout.ms", 3000).set("request.timeout.ms", 3000).connect().await.unwrap();
    client.admin().create(Topic::named("orders").partitions(2)).await.unwrap();
    client.admin().describe(Topic::named("orders")).await.unwrap();
    broker.disconnect(ottla_testing::ApiKey::ApiVersions).always();
    let searches = Searches::new(ottla_host::real::host_of_caller().unwrap(), Masks::default(), None);
    let query = Query { topic: "orders".into(), ..Query::default() };
    let found = searches.find(&client, &query, Limits::PAGE).await.unwrap();
    assert_eq!(found.remarks, ["Partitions 0, 1 are left out, because their leader, broker 1, does not respond."]);
}
