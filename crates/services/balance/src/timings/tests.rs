//! Readings as text, and the sentences that follow from them.

use super::{Measured, Response, Window, causes};
use ottla_client::admin::TimingsDescription;
use ottla_wire::ids::BrokerId;

fn window(earlier: &str, later: &str) -> Window {
    let parse = |text: &str| TimingsDescription::parse(&text.replace("; ", "\n"));
    Window::between(&parse(earlier), &parse(later))
}

/// Returns the sentences for brokers 1, 2 and so on, each with its counters since the start.
fn told(readings: &[&str]) -> Vec<String> {
    let measured = |(id, text): (i32, &&str)| Measured {
        broker: BrokerId(id),
        response: Response::After(1.0),
        window: Some(window("", text)),
    };
    let brokers: Vec<Measured> = (1..).zip(readings).map(measured).collect();
    causes(&brokers, 100.0).iter().map(|cause| format!("{}. {}", cause.sentence, cause.evidence)).collect()
}

const WAITS_FOR_3: &str = "request Produce 50 10 0 2000000 10000 1800000 0; wait 3 10 1800000; copies 10 20000";

#[test]
fn slowest_requests_have_stages_of_their_own() {
    let earlier = "request Produce 20 100 0 0 100000 0 0";
    let produce = window(earlier, "request Produce 20 298 0 0 298000 0 0; request Produce 50 2 0 0 2000 400000 0");
    let produce = produce.produce.unwrap();
    assert_eq!((produce.count, produce.slowest), (200, [0.0, 0.0, 1.0, 200.0, 0.0]));
    assert!((produce.average[3] - 2.0).abs() < 1e-9);
}

#[test]
fn counters_of_a_restarted_broker_begin_at_zero() {
    assert_eq!(window("started 1; copies 9 9", "started 2; copies 3 3").copies.count, 3);
    assert_eq!(
        window("started 1; request Produce 1 9 1 1 1 1 1", "started 1; request Produce 1 3 0 0 0 0 0").produce,
        None
    );
}

#[test]
fn follower_with_a_slow_disk_is_named_and_the_queue_behind_it_is_not() {
    let expected = "Broker 3 is slow to copy. Producers with acks=all wait 180 ms for it at brokers 1, 2, the slowest 1 % \
                    180 ms. Its disk takes 95 ms for a write, that of broker 1 takes 2.0 ms.";
    assert_eq!(told(&[WAITS_FOR_3, WAITS_FOR_3, "copies 10 950000"]), [expected]);
}

#[test]
fn quick_disk_of_a_slow_follower_is_ruled_out() {
    assert!(
        told(&[WAITS_FOR_3, "", "copies 10 5000"])[0].ends_with("Its disk is not the cause: a write takes 0.50 ms.")
    );
}

#[test]
fn equally_slow_followers_point_to_their_leader() {
    let told = told(&["request Produce 50 10 0 0 0 1800000 0; wait 2 5 900000; wait 3 5 900000", "", ""]);
    assert!(told.len() == 1 && told[0].starts_with("Broker 1 waits for its followers."), "{told:?}");
}

#[test]
fn consumer_that_waits_for_records_is_not_slow_but_one_that_waits_for_the_disk_is() {
    assert_eq!(told(&["request FetchConsumer 9 10 0 0 900 5000000 0"]), [""; 0]);
    assert!(told(&["request FetchConsumer 50 10 0 0 3000000 0 0"])[0].starts_with("Broker 1 is slow to read records."));
}

#[test]
fn silent_broker_comes_before_a_slow_one() {
    let broker = |id, response| Measured { broker: BrokerId(id), response, window: None };
    let found = causes(&[broker(1, Response::After(300.0)), broker(2, Response::Never("Timed out".into()))], 100.0);
    let sentences: Vec<&str> = found.iter().map(|cause| &*cause.sentence).collect();
    assert_eq!(sentences, ["Broker 2 does not respond", "Broker 1 is slow to respond"]);
}
