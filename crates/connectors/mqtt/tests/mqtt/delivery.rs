//! Records, acknowledgements and sessions.

use crate::mock::{Mock, has};
use crate::task::Task;
use ottla_connector::Data;
use serde_json::json;

const QOS_1: u8 = 2;
const QOS_2: u8 = 4;

#[tokio::test]
async fn message_becomes_a_record_with_its_topic_bytes_and_flags() {
    for version in ["5", "3.1.1"] {
        let mock = Mock::start().await;
        let (mut task, mut peer) =
            Task::subscribed(&mock, &format!("kafka.topic=t mqtt.protocol.version={version}")).await;
        peer.publish(8 | QOS_1 | 1, 7, b"\xFF\0").await;
        peer.publish(0, 0, b"").await;
        task.until(|task| task.records.len() == 2).await;
        let record = &task.records[0];
        assert_eq!((&*record.topic, &record.key, &record.value), ("t", &"a/b".into(), &vec![255u8, 0].into()));
        let headers: Vec<_> = record.headers.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(headers, ["mqtt.message.id=7", "mqtt.qos=1", "mqtt.retained=true", "mqtt.duplicate=true"]);
        assert_eq!(task.records[1].value, Data::from(Vec::<u8>::new()));
    }
}

#[tokio::test]
async fn message_is_acknowledged_only_when_its_cursor_is_committed() {
    let mock = Mock::start().await;
    let (mut task, mut peer) = Task::subscribed(&mock, "").await;
    task.commits = false;
    peer.publish(QOS_1, 1, b"taken").await;
    peer.publish(QOS_2, 2, b"taken").await;
    task.until(|task| task.records.len() == 2).await;
    let taken = task.cursor.clone();
    peer.publish(QOS_1, 3, b"refused by Kafka").await;
    task.during(peer.expect_nothing()).await;
    task.commit(&taken).await;
    assert_eq!(task.during(async { [peer.expect(0x40).await, peer.expect(0x50).await] }).await, [[0, 1], [0, 2]]);
    task.during(peer.expect_nothing()).await;
}

#[tokio::test]
async fn late_commit_acknowledges_no_message_of_the_next_connection() {
    let mock = Mock::start().await;
    let (mut task, mut peer) = Task::subscribed(&mock, "").await;
    task.commits = false;
    peer.publish(QOS_1, 1, b"first").await;
    task.until(|task| task.records.len() == 1).await;
    let first = task.cursor.clone();
    drop(peer);
    let mut peer = task.during(mock.session(true, 1)).await;
    peer.publish(QOS_1, 1, b"second").await;
    task.until(|task| task.records.len() == 2).await;
    task.commit(&first).await;
    task.during(peer.expect_nothing()).await;
}

#[tokio::test]
async fn random_client_id_is_committed_first_and_differs_from_that_of_the_trial() {
    let mock = Mock::start().await;
    let uri = mock.uri();
    let (task, trial) = tokio::join!(Task::open(&uri, "mqtt.client.id=", None), async {
        let mut peer = mock.accept().await;
        peer.send(&[0x20, 3, 0, 0, 0]).await;
        peer.expect(0xE0).await;
        peer.connect
    });
    let mut task = task.unwrap();
    task.until(|task| !task.cursor.is_null()).await;
    let id = task.cursor["client_id"].as_str().unwrap().to_owned();
    let peer = task.during(mock.session(false, 1)).await;
    assert!(id.len() == 23 && has(&peer.connect, &id) && !has(&trial, &id));
    assert_eq!((trial[7], peer.connect[7]), (2, 0), "only the trial has a clean session");
}

#[tokio::test]
async fn lost_session_is_shown_and_counted_and_the_task_subscribes_again() {
    let mock = Mock::start().await;
    let stored = json!({"client_id": "fixed", "filters": ["a/#"], "has_session": true});
    let mut task = Task::open(&mock.uri(), "", Some(&stored)).await.unwrap();
    task.during(mock.session(false, 1)).await.publish(0, 0, b"new").await;
    task.until(|task| task.records.len() == 1).await;
    assert!(task.waits().contains("has lost the session of fixed"), "{}", task.waits());
    assert_eq!(task.cursor["lost_sessions"], 1);
}

#[tokio::test]
async fn filter_that_has_left_the_config_is_unsubscribed() {
    let mock = Mock::start().await;
    let stored = json!({"client_id": "fixed", "filters": ["old"], "has_session": true});
    let mut task = Task::open(&mock.uri(), "", Some(&stored)).await.unwrap();
    let mut peer = task.during(mock.session(true, 1)).await;
    assert_eq!(peer.expect(0xA2).await, b"\0\x02\0\0\x03old");
    assert_eq!(task.cursor["filters"], json!(["a/#", "old"]));
    peer.send(&[0xB0, 4, 0, 2, 0, 0]).await;
    task.until(|task| task.cursor["filters"] == json!(["a/#"])).await;
    assert_eq!(task.waits(), "");
}

#[tokio::test]
async fn refusal_of_version_5_leads_to_3_1_1() {
    for refusal in [&[0x20, 2, 0, 1][..], &[0x20, 3, 0, 0x84, 0], &[]] {
        let mock = Mock::start().await;
        let mut task = Task::open(&mock.uri(), "", None).await.unwrap();
        let script = async {
            mock.accept().await.send(refusal).await;
            mock.session(false, 1).await
        };
        assert_eq!(task.during(script).await.level(), 4);
    }
}
