//! A consumer instance that loses its partition and gets it back between two requests.

use super::proxy::{Proxy, WAIT_MAX};
use ottla_client::admin::Group;
use ottla_testing::ApiKey;
use ottla_wire::ErrorCode;
use serde_json::{Value, json};
use std::time::Duration;

const JSON: &[(&str, &str)] =
    &[("Content-Type", "application/vnd.kafka.json.v2+json"), ("Accept", "application/vnd.kafka.json.v2+json")];
const PARTITION: &str = r#"{"partitions":[{"topic":"t","partition":0}]}"#;

/// Returns the status and the body of a request to the instance.
async fn call(proxy: &Proxy, method: &str, path: &str, body: &str) -> (u16, Value) {
    let got = proxy.call(&format!("{method} /consumers/g/instances/i/{path}"), JSON, body).await;
    (got.status, serde_json::from_str(&got.text).unwrap_or_default())
}

async fn member_ids(proxy: &Proxy) -> Vec<String> {
    let group = proxy.client.admin().describe(Group::named("g")).await.expect("the group exists");
    group.members.into_iter().map(|member| member.id).collect()
}

fn at(offset: i64) -> String {
    json!({"offsets": [{"topic": "t", "partition": 0, "offset": offset}]}).to_string()
}

async fn next_offset(proxy: &Proxy) -> Value {
    call(proxy, "GET", "records?max_bytes=1", "").await.1[0]["offset"].clone()
}

/// Returns a proxy whose instance has read the first of three records. The group is at the third, as it is after
/// another member has owned the partition.
async fn behind_its_group() -> Proxy {
    let broker =
        [("num.partitions", "1"), ("group.initial.rebalance.delay.ms", "0"), ("group.min.session.timeout.ms", "100")];
    // The group waits for the member of the old name until its session ends.
    let settings = [
        ("consumer.group.protocol", "classic"),
        ("consumer.session.timeout.ms", "3000"),
        ("consumer.heartbeat.interval.ms", "100"),
        ("consumer.request.timeout.ms", "60000"),
    ];
    let proxy = Proxy::start(&broker, &settings).await;
    let records = r#"{"records":[{"value":0},{"value":1},{"value":2}]}"#;
    assert_eq!(proxy.call("POST /topics/t", JSON, records).await.status, 200);
    let instance = r#"{"name":"i","format":"json","auto.offset.reset":"earliest","auto.commit.enable":"false"}"#;
    assert_eq!(proxy.call("POST /consumers/g", JSON, instance).await.status, 200);
    assert_eq!(call(&proxy, "POST", "subscription", r#"{"topics":["t"]}"#).await.0, 204);
    assert_eq!(next_offset(&proxy).await, 0);
    assert_eq!(call(&proxy, "POST", "offsets", &at(1)).await.0, 200);
    proxy
}

async fn lose_and_regain(proxy: &Proxy) {
    let before = member_ids(proxy).await;
    proxy.broker.answer(ApiKey::Heartbeat, ErrorCode::UNKNOWN_MEMBER_ID).times(1);
    let is_back = async {
        while member_ids(proxy).await.contains(&before[0])
            || call(proxy, "GET", "assignments", "").await.1["partitions"] == json!([])
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(WAIT_MAX, is_back).await.expect("the instance joins again");
}

#[tokio::test]
async fn records_from_before_a_loss_are_neither_committed_nor_returned() {
    let proxy = behind_its_group().await;

    lose_and_regain(&proxy).await;

    for body in [String::new(), at(0)] {
        assert_eq!(call(&proxy, "POST", "offsets", &body).await.1["error_code"], 50002);
    }
    assert_eq!(call(&proxy, "GET", "offsets", PARTITION).await.1["offsets"][0]["offset"], 2);
    assert_eq!(next_offset(&proxy).await, 2);
    assert_eq!(call(&proxy, "POST", "offsets", "").await.0, 200);
}

#[tokio::test]
async fn seek_counts_only_if_no_loss_follows_it() {
    let proxy = behind_its_group().await;

    assert_eq!(call(&proxy, "POST", "positions", &at(0)).await.0, 204);
    lose_and_regain(&proxy).await;
    assert_eq!(next_offset(&proxy).await, 2);

    lose_and_regain(&proxy).await;
    assert_eq!(call(&proxy, "POST", "positions", &at(0)).await.0, 204);
    assert_eq!(next_offset(&proxy).await, 0);
}
