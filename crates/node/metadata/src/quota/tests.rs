use super::{Bucket, Limit, Limited, Rate, Windows, connection_rate, find};
use crate::image::Image;
use ottla_host::Monotonic;
use ottla_messages::records::metadata::{ClientQuotaRecord, EntityData, MetadataRecord};
use std::time::Duration;

const WINDOWS: Windows = Windows { count: 11, length: Duration::from_secs(1) };

/// A quota of 100 a second: milliseconds of the clock, what is used then, and the wait in milliseconds.
const STORY: &str = "
    0      1000  0
    500    500   4500
    # The client comes back after its wait. Ten seconds are always counted.
    5000   0     5000
    # The use of the first second is forgotten eleven seconds after its last event.
    11499  0     3501
    11500  0     0
    11500  900   0
    11600  5000  48400
";

#[test]
fn client_over_its_quota_waits_until_its_rate_is_allowed() {
    let mut rate = Rate::default();
    for line in STORY.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let numbers: Vec<u64> = line.split_whitespace().map(|word| word.parse().unwrap()).collect();
        let now = Monotonic(numbers[0] * 1_000_000);
        let wait = rate.record(WINDOWS, now, (numbers[1] as f64, 100.0));
        assert_eq!(wait.as_micros().div_ceil(1_000), u128::from(numbers[2]), "{line}");
    }
    assert!(!rate.is_idle(WINDOWS, Monotonic(12_000_000_000)));
    assert!(rate.is_idle(WINDOWS, Monotonic(30_000_000_000)));
}

#[test]
fn client_that_waits_as_told_keeps_its_rate() {
    let (mut rate, mut now, mut sent) = (Rate::default(), Monotonic(0), 0.0);
    while now < Monotonic(120_000_000_000) {
        sent += 1_000_000.0;
        now = now + Duration::from_millis(1) + rate.record(WINDOWS, now, (1_000_000.0, 10_000_000.0));
    }
    let used = sent / now.since(Monotonic(0)).as_secs_f64() / 10_000_000.0;
    assert!((0.85..1.15).contains(&used), "{used}");
}

#[test]
fn client_that_is_held_back_keeps_its_rate() {
    let (mut rate, mut now, mut got) = (Rate::default(), Monotonic(0), 0.0);
    while now < Monotonic(120_000_000_000) {
        let held = rate.hold(WINDOWS, now, (1_000_000.0, 10_000_000.0));
        got += if held.is_none() { 1_000_000.0 } else { 0.0 };
        now = now + Duration::from_millis(1) + held.unwrap_or_default();
    }
    let used = got / now.since(Monotonic(0)).as_secs_f64() / 10_000_000.0;
    assert!((0.85..1.15).contains(&used), "{used}");
}

#[test]
fn amount_above_the_quota_is_allowed_to_a_client_that_has_used_nothing() {
    let mut rate = Rate::default();
    let second = |second: u64| Monotonic(second * 1_000_000_000);
    assert_eq!(rate.hold(WINDOWS, second(0), (5_000.0, 100.0)), None);
    assert_eq!(rate.hold(WINDOWS, second(1), (1.0, 100.0)), Some(Duration::from_millis(40_010)));
    assert_eq!(rate.hold(WINDOWS, second(12), (5_000.0, 100.0)), None);
}

#[test]
fn bucket_allows_a_burst_and_then_nothing_until_its_debt_is_paid() {
    // Eleven seconds at two a second are 22 tokens.
    let (mut bucket, second) = (Bucket::default(), |second: u64| Monotonic(second * 1_000_000_000));
    assert_eq!(bucket.take(WINDOWS, second(50), (20.0, 2.0)), Ok(()));
    assert_eq!(bucket.take(WINDOWS, second(50), (10.0, 2.0)), Ok(()), "there are tokens left");
    assert_eq!(bucket.take(WINDOWS, second(50), (1.0, 2.0)), Err(Duration::from_secs(4)));
    assert_eq!(bucket.take(WINDOWS, second(53), (1.0, 2.0)), Err(Duration::from_secs(1)));
    assert_eq!(bucket.take(WINDOWS, second(54), (1.0, 2.0)), Ok(()));
    assert_eq!(bucket.overdraw(WINDOWS, second(54), (7.0, 2.0)), Duration::from_secs(4), "older clients only wait");
    assert!(!bucket.is_full(second(60)));
    assert!(bucket.is_full(second(70)));
}

#[test]
fn address_has_the_connection_rate_of_its_own_or_that_of_all() {
    let record = |name: Option<&'static str>, value| {
        let entity = vec![EntityData { entity_type: "ip".into(), entity_name: name.map(Into::into) }];
        MetadataRecord::ClientQuota(ClientQuotaRecord {
            entity,
            key: "connection_creation_rate".into(),
            value,
            remove: false,
        })
    };
    let mut image = Image::default();
    image.apply(&[record(Some("10.0.0.1"), 5.0), record(Some("2001:DB8:0::1"), 6.0)]).unwrap();
    let rate = |image: &Image, address: &str| connection_rate(image, address.parse().unwrap());
    assert_eq!(rate(&image, "10.0.0.1"), Some(5.0));
    assert_eq!(rate(&image, "::ffff:10.0.0.1"), Some(5.0), "listeners for both families see IPv4 so");
    assert_eq!(rate(&image, "2001:db8::1"), Some(6.0));
    assert_eq!(rate(&image, "10.0.0.2"), None);
    image.apply(&[record(None, 7.0)]).unwrap();
    assert_eq!(rate(&image, "10.0.0.2"), Some(7.0));
}

/// Kinds and names of an entity; None for the default.
type Entity<'a> = &'a [(&'static str, Option<&'static str>)];

fn image(quotas: &[(Entity<'_>, f64)]) -> Image {
    let record = |(entity, value): &(Entity<'_>, f64)| {
        let part = |(kind, name): &(&'static str, Option<&'static str>)| EntityData {
            entity_type: (*kind).into(),
            entity_name: name.map(Into::into),
        };
        MetadataRecord::ClientQuota(ClientQuotaRecord {
            entity: entity.iter().map(part).collect(),
            key: "producer_byte_rate".into(),
            value: *value,
            remove: false,
        })
    };
    let mut image = Image::default();
    image.apply(&quotas.iter().map(record).collect::<Vec<_>>()).unwrap();
    image
}

#[test]
fn most_specific_quota_holds() {
    let (user, client) = ("user", "client-id");
    let image = image(&[
        (&[(client, None)], 8.0),
        (&[(client, Some("c"))], 7.0),
        (&[(user, None)], 6.0),
        (&[(user, None), (client, Some("c"))], 4.0),
        (&[(user, Some("u"))], 3.0),
        (&[(client, None), (user, Some("u"))], 2.0),
        (&[(user, Some("u")), (client, Some("c"))], 1.0),
    ]);
    let limit = |user, client| find(&image, Limited::Produce, user, client).map(|limit| limit.per_second);
    assert_eq!(limit("u", "c"), Some(1.0));
    assert_eq!(limit("u", "d"), Some(2.0));
    assert_eq!(limit("v", "c"), Some(4.0));
    assert_eq!(limit("v", "d"), Some(6.0));
    assert_eq!(find(&image, Limited::Fetch, "u", "c"), None);
    let shared = find(&image, Limited::Produce, "v", "d");
    assert_eq!(shared, Some(Limit { is_per_user: true, is_per_client: false, per_second: 6.0 }));
}
