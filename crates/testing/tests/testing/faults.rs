//! Faults that a test plans, as its client meets them.

use crate::client::{Client, run};
use ottla_client::{Broken, CallError};
use ottla_messages::heartbeat::HeartbeatRequest;
use ottla_testing::{ApiKey, Broker, ErrorCode, Fault};
use std::time::Duration;

const NOT_LEADER: i16 = ErrorCode::NOT_LEADER_OR_FOLLOWER.code();

#[test]
fn refused_request_has_no_effect_and_the_next_one_passes() {
    run(async |host| {
        let broker = Broker::start().await;
        let mut client = Client::connect(&host, &broker).await;
        client.create(&[]).await;
        let fault = broker.answer(ApiKey::Produce, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        fault.times(2);
        for met in 1..=2 {
            assert_eq!(client.produce().await, Ok(vec![(NOT_LEADER, -1); 2]));
            assert_eq!(fault.met(), met);
        }
        fault.over().await;
        assert_eq!(client.produce().await, Ok(vec![(0, 0); 2]));
    });
}

#[test]
fn refused_partition_leaves_the_others_of_the_request_alone() {
    run(async |host| {
        let broker = Broker::start().await;
        let mut client = Client::connect(&host, &broker).await;
        client.create(&[]).await;
        let elsewhere = broker.answer_for(("other", 1), ApiKey::Produce, ErrorCode::INVALID_RECORD);
        broker.answer_for(("t", 1), ApiKey::Produce, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        assert_eq!(client.produce().await, Ok(vec![(0, 0), (NOT_LEADER, -1)]));
        assert_eq!(client.produce().await, Ok(vec![(0, 1), (0, 0)]));
        assert_eq!(elsewhere.met(), 0);
    });
}

#[test]
fn fetch_session_survives_the_refusal_of_a_partition() {
    run(async |host| {
        let broker = Broker::start().await;
        let mut client = Client::connect(&host, &broker).await;
        client.create(&[]).await;
        client.produce().await.expect("a response");
        let (session, _, results) = client.fetch((0, 0)).await;
        assert_eq!(results, [(0, 0, 1), (1, 0, 1)]);
        broker.answer_for(("t", 0), ApiKey::Fetch, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        let (_, error, _) = client.fetch((session, 1)).await;
        assert_eq!(error, ErrorCode::FETCH_SESSION_ID_NOT_FOUND.code(), "the client has to name its partitions again");
        let (session, _, results) = client.fetch((0, 0)).await;
        assert_eq!(results, [(0, NOT_LEADER, -1), (1, 0, 1)]);
        assert_eq!(client.fetch((session, 1)).await, (session, 0, vec![(0, 0, 1), (1, 0, 1)]));
    });
}

#[test]
fn lost_answer_hides_a_request_that_was_carried_out() {
    run(async |host| {
        let broker = Broker::start().await;
        let mut client = Client::connect(&host, &broker).await;
        client.create(&[]).await;
        for (plan, next) in [(Broker::disconnect as fn(&Broker, ApiKey) -> Fault, 0), (Broker::lose_answer, 2)] {
            let fault = plan(&broker, ApiKey::Produce);
            let produced = client.produce().await;
            assert!(matches!(produced, Err(CallError::Broken { broken: Broken::Closed, .. })), "{produced:?}");
            assert_eq!(fault.met(), 1);
            client.reconnect(&broker).await;
            assert_eq!(client.produce().await, Ok(vec![(0, next); 2]));
        }
    });
}

#[test]
fn stalled_connection_stays_silent_and_others_are_served() {
    run(async |host| {
        let broker = Broker::start().await;
        let mut client = Client::connect(&host, &broker).await;
        broker.stall(ApiKey::Heartbeat);
        for _ in 0..2 {
            let beat = client.call_within(HeartbeatRequest::default(), Duration::from_millis(50)).await.map(|_| ());
            assert!(matches!(beat, Err(CallError::TimedOut { .. })), "{beat:?}");
        }
        client.reconnect(&broker).await;
        assert!(client.call(HeartbeatRequest::default()).await.is_ok());
    });
}

#[test]
fn delayed_answer_leaves_when_its_time_has_come() {
    run(async |host| {
        let broker = Broker::start().await;
        let client = Client::connect(&host, &broker).await;
        let hour = Duration::from_secs(3600);
        broker.delay(ApiKey::Heartbeat, hour);
        let mut beat = std::pin::pin!(client.call(HeartbeatRequest::default()));
        let early = tokio::time::timeout(Duration::from_millis(50), beat.as_mut()).await;
        assert!(early.is_err(), "it came at once");
        // The delay begins only when the broker has its answer.
        let answer = loop {
            broker.advance(hour);
            if let Ok(answer) = tokio::time::timeout(Duration::from_millis(50), beat.as_mut()).await {
                break answer;
            }
        };
        assert!(answer.is_ok());
    });
}

#[test]
#[should_panic(expected = "no way to refuse")]
fn request_that_cannot_be_refused_is_named() {
    run(async |_| {
        Broker::start().await.answer(ApiKey::Vote, ErrorCode::INVALID_REQUEST);
    });
}
