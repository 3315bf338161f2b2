//! What the test broker promises to the tests that use it.

use ottla_testing::Broker;
use std::io::{ErrorKind, Read};
use std::net::TcpStream;
use std::time::Duration;

/// Longer than any broker takes to stop.
const PATIENCE: Duration = Duration::from_secs(60);

fn connect(broker: &Broker) -> TcpStream {
    let stream = TcpStream::connect(broker.address()).expect("a running broker listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("a socket can have a timeout");
    stream
}

/// Asserts that the broker has closed its end. Nobody may connect to its port then, which can be someone else's by now.
fn assert_ended(mut stream: TcpStream) {
    match stream.read(&mut [0]) {
        Ok(read) => assert_eq!(read, 0),
        // The broker had not accepted the connection yet.
        Err(error) => assert_eq!(error.kind(), ErrorKind::ConnectionReset),
    }
}

#[tokio::test]
async fn several_brokers_run_side_by_side_and_end_when_dropped() {
    let (one, other) = (Broker::start().await, Broker::start().await);
    assert_ne!(one.address(), other.address());
    let stream = connect(&one);
    drop(one);
    assert_ended(stream);
    connect(&other);
}

#[tokio::test]
async fn a_restarted_broker_keeps_its_address() {
    let mut broker = Broker::start().await;
    let address = broker.address().to_owned();
    let stream = connect(&broker);
    broker.stop().await;
    broker.stop().await;
    assert_ended(stream);
    for _ in 0..2 {
        broker.restart().await;
        assert_eq!(broker.address(), address);
        connect(&broker);
    }
}

#[tokio::test]
#[should_panic(expected = "num.partitions")]
async fn a_setting_that_is_not_valid_is_named() {
    Broker::with(&[("num.partitions", "many")]).await;
}
