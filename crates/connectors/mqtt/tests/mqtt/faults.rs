//! Wrong settings, and servers that are away, refuse or send nonsense.

use crate::mock::{Mock, has};
use crate::task::Task;
use tokio::net::TcpSocket;

const LOGIN: &str = "mqtt.username=ann mqtt.password=hunter22";

fn closed_port() -> (TcpSocket, String) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let uri = format!("tcp://{}", socket.local_addr().unwrap());
    (socket, uri)
}

#[tokio::test]
async fn wrong_setting_is_refused_with_its_name_and_without_secrets() {
    let (_socket, uri) = closed_port();
    let encrypted = format!("mqtt.server.uri={} mqtt.ssl.trust.store.path=/absent", uri.replace("tcp", "ssl"));
    for (settings, words) in [
        ("mqtt.server.uri=tcp://ann:hunter22@127.0.0.1", "move them to mqtt.username"),
        ("mqtt.server.uri=ws://127.0.0.1", "cannot be a WebSocket"),
        ("mqtt.server.uri=127.0.0.1", "must begin with tcp://"),
        ("mqtt.server.uri=tcp://127.0.0.1:99999", "no valid host and port"),
        ("mqtt.server.uri=", "mqtt.server.uri"),
        ("mqtt.topics=a/#/b", "mqtt.topics has the invalid filter"),
        ("mqtt.topics=a+", "mqtt.topics has the invalid filter"),
        ("mqtt.topics=", "mqtt.topics"),
        ("kafka.topic=a/b", "kafka.topic may have only"),
        ("mqtt.qos=3", "mqtt.qos"),
        ("mqtt.ssl.key.store.file=hunter22", "set mqtt.ssl.key.store.path"),
        (&encrypted, "mqtt.ssl.trust.store.path"),
    ] {
        let why = Task::open(&uri, settings, None).await.err().unwrap().to_string();
        assert!(why.contains(words) && !why.contains("hunter22"), "{settings}: {why}");
    }
}

#[tokio::test]
async fn status_names_a_server_that_is_away_until_it_is_back() {
    let (socket, uri) = closed_port();
    let mut task = Task::open(&uri, "mqtt.client.id=", None).await.unwrap();
    task.shows(&format!("because {uri} cannot be reached")).await;
    let _peer = task.during(Mock(socket.listen(8).unwrap()).session(false, 1)).await;
    task.until(|task| task.waits().is_empty()).await;
}

#[tokio::test]
async fn status_names_the_signs_of_another_client_with_the_same_id() {
    let mock = Mock::start().await;
    let (mut task, mut peer) = Task::subscribed(&mock, "mqtt.topics=other").await;
    task.during(peer.publish(0, 0, b"stray")).await;
    task.shows("a/b is written although it matches no filter").await;
    drop(peer);
    drop(task.during(mock.session(true, 1)).await);
    task.shows("soon after the login. Another client may have the same mqtt.client.id").await;
}

#[tokio::test]
async fn status_suggests_the_other_scheme_if_the_server_closes_the_connection_at_once() {
    for (scheme, words) in [("tcp", "it may need ssl://"), ("ssl", "it may need tcp://")] {
        let mock = Mock::start().await;
        let mut task = Task::open(&mock.uri().replace("tcp", scheme), "mqtt.protocol.version=5", None).await.unwrap();
        drop(task.during(mock.0.accept()).await);
        task.shows(words).await;
    }
}

#[tokio::test]
async fn next_server_is_used_if_the_first_is_away() {
    let (_socket, away) = closed_port();
    let mock = Mock::start().await;
    let mut task = Task::open(&format!("{away},{}", mock.uri()), "", None).await.unwrap();
    let _peer = task.during(mock.session(false, 1)).await;
    assert_eq!(task.waits(), "");
}

#[tokio::test]
async fn refused_login_fails_the_validation_and_the_task() {
    let mock = Mock::start().await;
    let refuse = || async {
        let mut peer = mock.accept().await;
        assert!(has(&peer.connect, "\0\x03ann\0\x08hunter22"));
        peer.send(b"\x20\x0E\0\x86\x0B\x1F\0\x08hunter22").await;
    };
    let uri = mock.uri();
    let expected = format!(
        "{uri} refuses the connection (wrong user or password, code 0x86); check mqtt.username and mqtt.password"
    );
    let settings = format!("{LOGIN} mqtt.client.id=");
    assert_eq!(tokio::join!(Task::open(&uri, &settings, None), refuse()).0.err().unwrap().to_string(), expected);
    assert_eq!(Task::open(&uri, LOGIN, None).await.unwrap().stuck(refuse()).await, expected);
}

#[tokio::test]
async fn refused_subscription_names_its_filter() {
    let mock = Mock::start().await;
    let why = Task::open(&mock.uri(), "", None).await.unwrap().stuck(mock.session(false, 0x87)).await;
    assert!(why.contains("refuses the subscription to a/# (not authorized"), "{why}");
}

#[tokio::test]
async fn grant_of_qos_0_shows_in_the_status() {
    let mock = Mock::start().await;
    let mut task = Task::open(&mock.uri(), "", None).await.unwrap();
    let _peer = task.during(mock.session(false, 0)).await;
    task.shows("grants only QoS 0 for a/#").await;
}

#[tokio::test]
async fn silent_server_is_left_after_a_ping_or_a_login_without_response() {
    let mock = Mock::start().await;
    let settings = "mqtt.keepalive.interval.seconds=1 mqtt.connect.timeout.seconds=1";
    let (mut task, mut peer) = Task::subscribed(&mock, settings).await;
    task.during(peer.expect(0xC0)).await;
    task.shows("has not responded to a ping within 1 s").await;
    task.shows("has not responded within 1 s").await;
}

#[tokio::test]
async fn oversized_message_stops_the_task_behind_the_earlier_ones() {
    let mock = Mock::start().await;
    let (mut task, mut peer) = Task::subscribed(&mock, &format!("{LOGIN} mqtt.max.packet.bytes=1024")).await;
    peer.publish(2, 1, b"small").await;
    peer.send(b"\x32\xFF\xFF\xFF\x7F\0\x08hunter22\0\x02").await;
    let why =
        task.stuck(async { assert_eq!([peer.expect(0x40).await, peer.expect(0xE0).await], [&[0, 1][..], &[]]) }).await;
    assert!(
        why.contains("268435460 bytes") && why.contains("errors.tolerance=all") && !why.contains("hunter22"),
        "{why}"
    );
    assert_eq!(task.records.len(), 1);
}

#[tokio::test]
async fn oversized_message_is_skipped_and_acknowledged_if_errors_are_tolerated() {
    let mock = Mock::start().await;
    let (mut task, mut peer) = Task::subscribed(&mock, "mqtt.max.packet.bytes=1024 errors.tolerance=all").await;
    let script = async {
        peer.publish(2, 1, &vec![0x30; 1 << 20]).await;
        peer.publish(2, 2, b"small").await;
        [peer.expect(0x40).await, peer.expect(0x40).await]
    };
    assert_eq!(task.during(script).await, [[0, 1], [0, 2]]);
    assert_eq!(task.records.iter().map(|it| &it.value).collect::<Vec<_>>(), [&b"small".to_vec().into()]);
}

#[tokio::test]
async fn bad_packet_ends_the_connection_and_keeps_the_messages_before_it() {
    let cases: [(&[u8], &str); 10] = [
        (b"HTTP/1.1 400", "a packet of type 4"),
        (b"\x30\xFF\xFF\xFF\xFF\x01", "more than four bytes"),
        (b"\x30\x02\xFF\xFF", "a packet of type 3"),
        (b"\x30\x04\0\x01\xFF\0", "a packet of type 3"),
        (b"\x30\x05\0\x01a\x7F\x01", "a packet of type 3"),
        (b"\x32\x06\0\x01a\0\0\0", "a packet of type 3"),
        (b"\x36\x06\0\x01a\0\x01\0", "a packet of type 3"),
        (b"\x90\xFF\xFF\xFF\x7F", "exceeds mqtt.max.packet.bytes"),
        (b"\x90\x03\0\x01\0", "a code for each filter"),
        (b"\xE0\x01\x8E", "another client has the same client id"),
    ];
    let mut runs = tokio::task::JoinSet::new();
    let checks = cases.map(|(bytes, words)| async move {
        let mock = Mock::start().await;
        let (mut task, mut peer) = Task::subscribed(&mock, "").await;
        peer.send(&[b"\x30\x04\0\x01a\0", bytes].concat()).await;
        task.shows(words).await;
        assert_eq!(task.records.len(), 1, "{words}");
    });
    let local = tokio::task::LocalSet::new();
    for check in checks {
        runs.spawn_local_on(check, &local);
    }
    local.run_until(runs.join_all()).await;
}
