use super::instances::{Demand, Instances};
use super::payload::{Labels, labelled};
use super::{Arc, Image, PushTelemetryRequest, QUEUE_BYTES_MAX, Queue, Reporter, Subscription, Telemetry};
use crate::timings::protobuf::Message;
use ottla_host::Monotonic;
use ottla_wire::{ErrorCode, Uuid};

fn labels(client_id: &str) -> Labels {
    Labels::from([("client_id", client_id.to_owned())])
}

fn demand(client_id: &str) -> Demand {
    let texts = ["metrics=a,b\ninterval.ms=5000", "metrics=*\ninterval.ms=1000\nmatch=client_id=shop-.*"];
    let subscriptions = texts.map(|text| Subscription::read(&ottla_host::properties::parse(text).unwrap()).unwrap());
    Demand::of(&subscriptions, &labels(client_id))
}

#[test]
fn client_gets_the_union_of_its_subscriptions_at_the_shortest_interval() {
    let shown = |client| format!("{:?} {}", demand(client).metrics, demand(client).interval_ms);
    assert_eq!(shown("shop-1"), r#"{"*"} 1000"#);
    assert_eq!(shown("my-shop-1"), r#"{"a", "b"} 5000"#);
    assert_ne!(demand("shop-1").id, demand("other").id);
}

#[test]
fn instance_keeps_to_its_interval_until_it_terminates() {
    let demand = demand("shop-1");
    let mut instances = Instances::default();
    for (ms, step, expected) in [
        (0, "ask", ErrorCode::NONE),
        (10, "ask", ErrorCode::THROTTLING_QUOTA_EXCEEDED),
        (20, "outdated", ErrorCode::UNKNOWN_SUBSCRIPTION_ID),
        (30, "ask", ErrorCode::NONE),
        (500, "send", ErrorCode::NONE),
        (1400, "send", ErrorCode::THROTTLING_QUOTA_EXCEEDED),
        (1500, "send", ErrorCode::NONE),
        (1510, "last", ErrorCode::NONE),
        (9000, "send", ErrorCode::INVALID_REQUEST),
    ] {
        let subscription_id = demand.id ^ i32::from(step == "outdated");
        let request = PushTelemetryRequest { subscription_id, terminating: step == "last", ..Default::default() };
        let instance = instances.get(Uuid([1; 16]), &demand);
        let now = Monotonic(ms * 1_000_000);
        let result = if step == "ask" { instance.ask(now) } else { instance.send(&request, now).map(drop) };
        assert_eq!(result.err().unwrap_or(ErrorCode::NONE), expected, "at {ms}");
    }
}

#[test]
fn labels_of_the_broker_replace_those_of_the_client() {
    let report = |client_id| {
        let mut resource = Message::default();
        resource.text_attribute(1, "group_id", "g");
        resource.text_attribute(1, "client_id", client_id);
        Message::default().bytes(1, &Message::default().bytes(2, b"metrics").bytes(1, &resource.0).0).0.clone()
    };
    assert_eq!(labelled(&report("forged"), &labels("true")), Ok(report("true")));
    for length in 1..report("a").len() {
        assert_eq!(labelled(&report("a")[..length], &labels("a")), Err(ErrorCode::INVALID_RECORD));
    }
}

#[test]
fn neither_labels_nor_a_silent_collector_take_unbounded_memory() {
    assert_eq!(labelled(&[10, 0].repeat(1000), &labels(&"x".repeat(30_000))), Err(ErrorCode::TELEMETRY_TOO_LARGE));
    let mut queue = Queue::default();
    assert_eq!([(); 3].map(|()| queue.push(vec![0; QUEUE_BYTES_MAX / 2])), [0, 0, 1]);
}

#[test]
fn refused_report_is_a_loss_for_a_quarter_of_an_hour() {
    let telemetry = Telemetry::default();
    let image = Arc::new(Image::default());
    let client = Reporter { id: Uuid([1; 16]), labels: labels("shop") };
    let subscription_id = telemetry.subscribe(&image, &client, Monotonic(0)).unwrap().id;
    let request = PushTelemetryRequest { subscription_id, metrics: vec![0; 9].into(), ..Default::default() };
    assert_eq!(telemetry.push(&image, &client, &request, 8, Monotonic(0)), Err(ErrorCode::TELEMETRY_TOO_LARGE));
    let loss = |minutes: u64| telemetry.outcomes.recent_loss(Monotonic(minutes * 60_000_000_000));
    assert!(loss(14).unwrap().contains("telemetry.max.bytes") && loss(15).is_none());
}
