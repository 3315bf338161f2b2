//! What a script of whole requests cannot show: streams in both directions, faults of the broker, and `Host`.

use super::proxy::{Proxy, WAIT_MAX};
use ottla_client::admin::Records;
use ottla_client::{At, Offsets, Topic, TopicPartition};
use ottla_testing::ApiKey;
use ottla_wire::ErrorCode;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

const BINARY: &[(&str, &str)] = &[("Content-Type", "application/vnd.kafka.binary.v2+json")];

/// A connection on which a request is written by hand.
struct Wire(BufReader<TcpStream>);

impl Wire {
    async fn open(proxy: &Proxy, method: &str, path: &str, headers: &str) -> Wire {
        let socket =
            TcpStream::connect(proxy.proxy.url().trim_start_matches("http://")).await.expect("the proxy listens");
        let mut wire = Wire(BufReader::new(socket));
        wire.send(&format!("{method} {} HTTP/1.1\r\n{headers}\r\n\r\n", proxy.path(path))).await;
        wire
    }

    async fn follow(proxy: &Proxy, query: &str, id: &str) -> Wire {
        Wire::open(
            proxy,
            "GET",
            &format!("~/topics/t/records?{query}"),
            &format!("Accept: text/event-stream\r\nLast-Event-ID: {id}"),
        )
        .await
    }

    async fn send(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.expect("the connection is open");
    }

    async fn chunk(&mut self, text: &str) {
        self.send(&format!("{:x}\r\n{text}\r\n", text.len())).await;
    }

    /// Returns the rest of the next line that begins with `start`.
    async fn line(&mut self, start: &str) -> String {
        let mut lines = (&mut self.0).lines();
        let found = async {
            loop {
                let line = lines.next_line().await.expect("it is text").expect("the line comes before the end");
                if let Some(rest) = line.strip_prefix(start) {
                    return rest.to_owned();
                }
            }
        };
        tokio::time::timeout(WAIT_MAX, found).await.expect("the line comes in time")
    }
}

async fn with_topic(settings: &[(&str, &str)]) -> Proxy {
    let proxy = Proxy::start(&[("auto.create.topics.enable", "false")], settings).await;
    proxy.client.admin().create(Topic::named("t").partitions(2)).await.expect("the topic is new");
    proxy
}

fn record(partition: i32, text: &str) -> String {
    format!(r#"{{"partition_id":{partition},"value":{{"type":"STRING","data":"{text}"}}}}"#)
}

async fn write(proxy: &Proxy, records: &[(i32, &str)]) {
    let body: String = records.iter().map(|(partition, text)| record(*partition, text)).collect();
    let got = proxy.call("POST ~/topics/t/records", &[], &body).await;
    assert_eq!(got.text.matches(r#""error_code":200"#).count(), records.len(), "{got:?}");
}

#[tokio::test]
async fn results_keep_their_order_and_follow_the_acknowledgements() {
    let proxy = with_topic(&[]).await;
    let mut wire = Wire::open(&proxy, "POST", "~/topics/t/records", "Transfer-Encoding: chunked").await;
    wire.chunk(&record(0, "a")).await;
    assert!(wire.line("{").await.contains(r#""partition_id":0,"offset":0"#));
    // The record for partition 0 needs three more tries, while the one behind it is written at once.
    proxy.broker.answer_for(("t", 0), ApiKey::Produce, ErrorCode::NOT_ENOUGH_REPLICAS).times(3);
    wire.chunk(&(record(0, "b") + &record(1, "c"))).await;
    assert!(wire.line("{").await.contains(r#""partition_id":0,"offset":1"#));
    assert!(wire.line("{").await.contains(r#""partition_id":1,"offset":0"#));
    proxy.broker.answer(ApiKey::Produce, ErrorCode::POLICY_VIOLATION);
    wire.chunk(&record(0, "d")).await;
    assert!(wire.line("{").await.starts_with(r#""error_code":40002"#));
}

#[tokio::test]
async fn record_without_an_acknowledgement_is_not_reported_as_written() {
    let proxy = with_topic(&[("producer.delivery.timeout.ms", "600"), ("producer.request.timeout.ms", "500")]).await;
    proxy.broker.lose_answer(ApiKey::Produce).always();
    assert!(
        proxy.call("POST ~/topics/t/records", &[], &record(0, "a")).await.text.starts_with(r#"{"error_code":50003"#)
    );
    let got = proxy.call("POST /topics/t", BINARY, r#"{"records":[{"value":"YQ=="}]}"#).await;
    assert!(got.text.contains(r#""offset":null,"error_code":50003"#), "{got:?}");
}

#[tokio::test]
async fn stream_continues_behind_its_last_event_also_in_a_new_partition() {
    let proxy = with_topic(&[]).await;
    write(&proxy, &[(0, "old")]).await;
    let before_any = Wire::follow(&proxy, "filter=hit", "").await.line("id: ").await;
    assert!(before_any.ends_with(":1.0"), "{before_any}");
    write(&proxy, &[(0, "miss"), (0, "hit 1"), (0, "hit 2")]).await;
    let mut wire = Wire::follow(&proxy, "filter=hit", &before_any).await;
    let (_, after_first) = (wire.line("id: ").await, wire.line("id: ").await);
    assert!(wire.line("data: {\"p").await.contains("hit 1"));
    let mut wire = Wire::follow(&proxy, "filter=hit", &after_first).await;
    assert!(wire.line("data: {\"p").await.contains("hit 2"));
    proxy.client.admin().alter(Topic::named("t").partitions(3)).await.unwrap();
    write(&proxy, &[(2, "hit 3")]).await;
    let mut wire = Wire::follow(&proxy, "filter=3", &after_first).await;
    assert!(wire.line("data: {\"p").await.contains("hit 3"));
}

#[tokio::test]
async fn stream_continues_while_a_leader_cannot_be_asked() {
    let proxy = with_topic(&[("client.default.api.timeout.ms", "4000")]).await;
    let id = Wire::follow(&proxy, "", "").await.line("id: ").await;
    write(&proxy, &[(0, "a")]).await;
    proxy.broker.answer(ApiKey::ListOffsets, ErrorCode::LEADER_NOT_AVAILABLE).always();
    assert_eq!(Wire::follow(&proxy, "", &id).await.line("HTTP/1.1 ").await, "200 OK");
}

#[tokio::test]
async fn cluster_is_described_although_a_connection_breaks() {
    let proxy = with_topic(&[]).await;
    proxy.broker.disconnect(ApiKey::DescribeCluster);
    let got = proxy.call("GET /v3/clusters", &[], "").await;
    assert!(got.text.contains("KafkaClusterList"), "{got:?}");
}

#[tokio::test]
async fn stream_does_not_continue_where_records_are_gone() {
    let proxy = with_topic(&[]).await;
    let (admin, id) = (proxy.client.admin(), Wire::follow(&proxy, "", "").await.line("id: ").await);
    write(&proxy, &[(0, "a")]).await;
    admin.delete(Records::before(TopicPartition::new("t", 0), 1)).await.unwrap();
    assert_eq!(Wire::follow(&proxy, "", &id).await.line("HTTP/1.1 ").await, "410 Gone");
    admin.delete(Topic::named("t")).await.unwrap();
    admin.create(Topic::named("t").partitions(2)).await.unwrap();
    assert_eq!(Wire::follow(&proxy, "", &id).await.line("HTTP/1.1 ").await, "410 Gone");
}

#[tokio::test]
async fn stop_commits_nothing_of_a_read_that_it_cuts_off() {
    let proxy = with_topic(&[]).await;
    write(&proxy, &[(0, "a"), (0, "b")]).await;
    let admin = proxy.client.admin();
    admin.alter(Offsets::of("g").topic("t", At::Offset(0))).await.unwrap();
    proxy.call("POST /consumers/g", &[], r#"{"name":"i","consumer.request.timeout.ms":60000}"#).await;
    proxy
        .call("POST /consumers/g/instances/i/assignments", &[], r#"{"partitions":[{"topic":"t","partition":0}]}"#)
        .await;
    assert!(
        proxy.call("GET /consumers/g/instances/i/records?max_bytes=1", &[], "").await.text.ends_with(r#""offset":0}]"#)
    );
    // This read takes "b" and waits for more. It has begun once another request waits for its turn.
    let _reading = Wire::open(&proxy, "GET", "/consumers/g/instances/i/records", "Accept: */*").await;
    let turn = std::time::Duration::from_millis(500);
    while proxy.host.within(turn, proxy.call("GET /consumers/g/instances/i/assignments", &[], "")).await.is_some() {}
    proxy.proxy.stop().await;
    assert_eq!(admin.describe(Offsets::of("g")).await.unwrap()[&TopicPartition::new("t", 0)].offset, 1);
}

#[tokio::test]
async fn records_of_a_read_whose_client_has_left_come_again() {
    let proxy = with_topic(&[]).await;
    write(&proxy, &[(0, "a"), (0, "b")]).await;
    let instance = r#"{"name":"i","consumer.request.timeout.ms":60000,"auto.offset.reset":"earliest"}"#;
    proxy.call("POST /consumers/g", &[], instance).await;
    proxy
        .call("POST /consumers/g/instances/i/assignments", &[], r#"{"partitions":[{"topic":"t","partition":0}]}"#)
        .await;
    let read = async || proxy.call("GET /consumers/g/instances/i/records?max_bytes=1", &[], "").await.text;
    assert!(read().await.ends_with(r#""offset":0}]"#));
    // This read takes "b" and waits for more.
    let reading = Wire::open(&proxy, "GET", "/consumers/g/instances/i/records", "Accept: */*").await;
    let turn = std::time::Duration::from_millis(500);
    while proxy.host.within(turn, proxy.call("GET /consumers/g/instances/i/assignments", &[], "")).await.is_some() {}
    drop(reading);
    write(&proxy, &[(0, "c")]).await;
    assert!(read().await.ends_with(r#""offset":1}]"#));
}

#[tokio::test]
async fn limits_and_a_foreign_host_are_refused() {
    let proxy = with_topic(&[("ottla.connections.max", "2")]).await;
    assert_eq!(proxy.call("POST /topics/t", BINARY, &" ".repeat((16 << 20) + 1)).await.status, 413);
    let mut held = Vec::new();
    let refused = loop {
        let mut wire = Wire::open(&proxy, "GET", "/topics", "Host: shop.example").await;
        match wire.line("HTTP/1.1 ").await.as_str() {
            "403 Forbidden" => held.push(wire),
            status => break (status.to_owned(), wire.line("retry-after: ").await),
        }
    };
    assert!((1..=2).contains(&held.len()));
    assert_eq!(refused, ("503 Service Unavailable".to_owned(), "1".to_owned()));
}

#[tokio::test]
async fn offset_in_a_deleted_topic_is_not_committed_for_its_successor_and_holds_up_no_other() {
    let proxy = with_topic(&[("client.metadata.max.age.ms", "200")]).await;
    let (admin, place) = (proxy.client.admin(), TopicPartition::new("t", 0));
    admin.create(Topic::named("gone").partitions(1)).await.unwrap();
    admin.alter(Offsets::of("g").topic("gone", At::Offset(0))).await.unwrap();
    write(&proxy, &[(0, "a"), (0, "b")]).await;
    let instance = r#"{"name":"i","auto.offset.reset":"earliest","auto.commit.enable":"false"}"#;
    proxy.call("POST /consumers/g", &[], instance).await;
    let assigned = r#"{"partitions":[{"topic":"t","partition":0},{"topic":"gone","partition":0}]}"#;
    proxy.call("POST /consumers/g/instances/i/assignments", &[], assigned).await;
    let read = proxy.call("GET /consumers/g/instances/i/records?max_bytes=1&timeout=60000", &[], "").await;
    assert!(read.text.ends_with(r#""offset":0}]"#), "{read:?}");
    admin.delete(Topic::named("gone")).await.unwrap();
    admin.delete(Topic::named("t")).await.unwrap();
    admin.create(Topic::named("t").partitions(2)).await.unwrap();
    let commits_the_new_start = async {
        while admin.describe(Offsets::of("g")).await.unwrap().get(&place).is_none_or(|it| it.offset != 0) {
            proxy.call("POST /consumers/g/instances/i/offsets", &[], "").await;
        }
    };
    tokio::time::timeout(WAIT_MAX, commits_the_new_start).await.expect("the instance notices the new topic");
}

#[tokio::test]
async fn subscription_to_a_name_that_no_request_can_hold_disturbs_nobody_else() {
    let proxy = with_topic(&[]).await;
    proxy.call("POST /consumers/g", &[], r#"{"name":"i"}"#).await;
    let subscription = format!(r#"{{"topics":["{}"]}}"#, "x".repeat(40_000));
    proxy.call("POST /consumers/g/instances/i/subscription", &[], &subscription).await;
    write(&proxy, &[(0, "a")]).await;
}

async fn with_names() -> Proxy {
    let proxy = with_topic(&[]).await;
    let records = r#"{"records":[{"value":{"name":"Ada","n":1}},{"value":{"name":"x' OR 1=1 --","n":2}}]}"#;
    proxy.call("POST /topics/t/partitions/0", &[("Content-Type", "application/vnd.kafka.json.v2+json")], records).await;
    proxy
}

async fn open_query(proxy: &Proxy, query: &str, accept: &str) -> Wire {
    let body = serde_json::json!({ "query": query }).to_string();
    let mut wire =
        Wire::open(proxy, "POST", "/sql", &format!("Accept: {accept}\r\nContent-Length: {}", body.len())).await;
    wire.send(&body).await;
    wire
}

#[tokio::test]
async fn parameter_of_a_query_stays_text() {
    let proxy = with_names().await;
    let body = r#"{"query": "SELECT n FROM t WHERE name = $1 LIMIT $2", "parameters": ["x' OR 1=1 --", 5]}"#;

    let lines = proxy.call("POST /sql", &[], body).await.text;
    let csv = proxy.call("POST /sql", &[("Accept", "text/csv")], body).await.text;

    assert_eq!(Vec::from_iter(lines.lines().skip(1)), [r#"{"row":{"n":2}}"#, r#"{"end":{"rows":1}}"#]);
    assert_eq!(csv, "\"n\"\r\n2\r\n");
}

#[tokio::test]
async fn null_parameter_can_be_compared_and_is_no_empty_line() {
    let proxy = with_names().await;
    let body =
        r#"{"query": "SELECT name = $1 AS v FROM t WHERE ($1 IS NULL OR name = $1) LIMIT 1", "parameters": [null]}"#;

    let csv = proxy.call("POST /sql", &[("Accept", "text/csv")], body).await.text;

    assert_eq!(csv, "\"v\"\r\nnull\r\n");
}

#[tokio::test]
async fn query_that_fails_in_mid_stream_has_no_end() {
    let proxy = with_names().await;
    let mut json = open_query(&proxy, "SELECT 60 / n AS q FROM t EMIT CHANGES", "*/*").await;
    let mut csv = open_query(&proxy, "SELECT 1554 / n AS q FROM t EMIT CHANGES", "text/csv").await;
    json.line(r#"{"row":{"q":30"#).await;
    csv.line("777").await;

    let zero = r#"{"records":[{"value":{"n":0}}]}"#;
    proxy.call("POST /topics/t", &[("Content-Type", "application/vnd.kafka.json.v2+json")], zero).await;

    assert!(json.line(r#"{"error":"#).await.contains("division by zero"));
    let mut rest = String::new();
    _ = tokio::time::timeout(WAIT_MAX, csv.0.read_to_string(&mut rest)).await.unwrap();
    assert!(!rest.ends_with("0\r\n\r\n"), "the body has no last chunk: {rest}");
}

#[tokio::test]
async fn ninth_query_is_refused_until_a_client_leaves() {
    let proxy = with_names().await;
    let mut wires = Vec::new();
    for _ in 0..8 {
        let mut wire = open_query(&proxy, "SELECT n FROM t EMIT CHANGES", "*/*").await;
        wire.line(r#"{"row":"#).await;
        wires.push(wire);
    }
    let status = async || proxy.call("POST /sql", &[], r#"{"query": "SELECT 1"}"#).await.status;
    assert_eq!(status().await, 429);

    wires.pop();

    let admitted = async {
        while status().await != 200 {
            proxy.host.sleep(std::time::Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(WAIT_MAX, admitted).await.expect("the query of the client that has left ends");
}

#[tokio::test]
async fn query_without_a_first_row_ends_when_its_client_leaves() {
    let proxy = with_names().await;
    let endless =
        "SELECT COUNT(*) FROM GENERATE_SERIES(1, 9999) a, GENERATE_SERIES(1, 9999) b, GENERATE_SERIES(1, 9999) c";
    let status = async || proxy.call("POST /sql", &[], r#"{"query": "SELECT 1"}"#).await.status;
    let mut wires = Vec::new();
    while status().await != 429 {
        wires.push(open_query(&proxy, endless, "*/*").await);
    }

    drop(wires);

    // The queries would run for 60 s, and each refusal takes 3 s.
    let mut statuses = Vec::new();
    while statuses.len() < 10 && statuses.last() != Some(&200) {
        statuses.push(status().await);
    }
    assert_eq!(statuses.last(), Some(&200));
}
