use super::{Counted, Presence, RackSubnets, Usage, Volume, ZoneLedger, listing};
use ottla_host::Monotonic;
use ottla_metadata::acl::Principal;
use serde_json::Value;

fn at(second: u64) -> Monotonic {
    Monotonic(second * 1_000_000_000)
}

/// Counts a connection that has written 300 bytes, and has closed.
fn write(counted: &mut Counted, client_id: String, second: u64) {
    let presence = Presence::default();
    presence.introduce(Principal::user("ann"), client_id, [10, 0, 0, 1].into(), at(second));
    presence.add(&"orders".into(), Volume { records_written: 1, bytes_written: 300, ..Volume::default() });
    counted.take_from_closed(&presence, at(second));
}

fn listed(counted: &Counted, second: u64) -> Vec<Value> {
    let pieces = listing::describe(&counted.roster, at(second), |_| true);
    assert!(pieces.iter().all(|piece| i16::try_from(piece.len()).is_ok()));
    serde_json::from_str(&pieces.concat()).unwrap()
}

#[test]
fn invented_client_ids_share_one_entry_and_still_count_for_their_principal() {
    let mut counted = Counted { usage: Some(Usage::default()), ..Counted::default() };
    (0..1200).for_each(|number| write(&mut counted, format!("ü-{number}"), 0));
    let clients = listed(&counted, 1);
    assert_eq!(clients.len(), 1001);
    assert_eq!(clients[1000]["rates"]["records_written"], 200.0);
    let usage = counted.usage.take().unwrap();
    assert_eq!(usage.entries.values().map(|volume| volume.records_written).collect::<Vec<_>>(), [1200]);
    counted.roster.end_period(at(15));
    assert!(counted.roster.named.is_empty());
}

#[test]
fn rate_covers_two_periods_and_a_client_that_has_left_is_forgotten() {
    let mut counted = Counted::default();
    write(&mut counted, "a".to_owned(), 5);
    let rates = [15, 30, 315].map(|second| {
        counted.roster.end_period(at(second));
        listed(&counted, second).first().and_then(|client| client["topics"]["orders"]["bytes_written"].as_f64())
    });
    assert_eq!(rates, [Some(30.0), Some(0.0), None]);
}

#[test]
fn hour_of_short_lived_client_ids_makes_few_series_and_a_lasting_client_gets_its_own() {
    let mut counted = in_rack_a();
    let mut labels = std::collections::BTreeSet::new();
    let lasting = Presence::default();
    lasting.introduce(Principal::user("ann"), "shop".to_owned(), [10, 0, 0, 1].into(), at(900));
    for second in (0..3600).step_by(15) {
        (0..10).for_each(|number| write(&mut counted, format!("job-{second}-{number}"), second));
        if second >= 900 {
            counted.take_from_open(&lasting, at(second));
        }
        labels.extend(
            counted.roster.named.iter().filter(|(_, it)| it.labelled.is_some()).map(|(name, _)| name.id.clone()),
        );
        counted.end_period(at(second));
    }
    assert!(labels.remove("shop"));
    assert_eq!((labels.len(), counted.roster.unlabelled.records_written), (106, 2400 - 106));
    assert_eq!(flows(&counted, 3600), ["unknown produce orders (others) null 100.0"]);
}

fn connected(client_id: &str, second: u64) -> Presence {
    let presence = Presence::default();
    presence.introduce(Principal::user("ann"), client_id.to_owned(), [10, 0, 0, 1].into(), at(second));
    presence
}

#[test]
fn connected_client_displaces_the_oldest_idle_one_at_once() {
    let mut counted = Counted::default();
    (0..150).for_each(|number| write(&mut counted, format!("job-{number}"), number));
    counted.take_from_open(&connected("shop", 150), at(150));
    let has_series = ["shop", "job-0", "job-1", "job-100"].map(|id| counted.roster.series.has_series(id));
    assert_eq!(has_series, [true, false, true, false]);
}

#[test]
fn jobs_that_are_found_connected_make_few_series_and_delay_an_application_briefly() {
    let mut counted = Counted::default();
    let mut with_series = 0;
    for second in (0..3600).step_by(15) {
        let id = format!("job-{second}");
        let job = connected(&id, second);
        counted.take_from_open(&job, at(second + 3));
        with_series += usize::from(counted.roster.series.has_series(&id));
        counted.end_period(at(second + 3));
        counted.take_from_closed(&job, at(second + 5));
    }
    assert!((100..130).contains(&with_series), "{with_series} of 240 jobs have series");
    counted.take_from_open(&connected("shop", 3600), at(3610));
    assert!(counted.roster.series.has_series("shop"));
}

/// Returns the counts of a broker in rack `a`.
fn in_rack_a() -> Counted {
    let mut zones = ZoneLedger::new("a", at(0));
    zones.subnets = RackSubnets::parse("10.0.1.0/24:a,10.0.2.0/24:b").unwrap();
    Counted { zones: Some(zones), ..Counted::default() }
}

/// Counts a connection from `10.0.SUBNET.1`.
fn connect(counted: &mut Counted, client_id: &str, subnet: u8, act: impl Fn(&Presence)) {
    let presence = Presence::default();
    presence.introduce(Principal::user("ann"), client_id.to_owned(), [10, 0, subnet, 1].into(), at(0));
    act(&presence);
    counted.take_from_open(&presence, at(0));
}

fn flows(counted: &Counted, second: u64) -> Vec<String> {
    let text = counted.zones.as_ref().unwrap().describe(at(second), |topic| topic != "secret");
    let line =
        |flow: &Value| ["path", "cause", "topic", "client_id", "peer_rack", "rate"].map(|key| flow[key].to_string());
    serde_json::from_str::<Vec<Value>>(&text)
        .unwrap()
        .iter()
        .map(|flow| line(flow).join(" ").replace('"', ""))
        .collect()
}

#[test]
fn subnet_outranks_the_stated_rack_and_a_client_with_neither_is_unknown() {
    let mut counted = in_rack_a();
    let read = |presence: &Presence| presence.add(&"t".into(), Volume { bytes_read: 10, ..Volume::default() });
    connect(&mut counted, "near", 1, read);
    connect(&mut counted, "lost", 9, read);
    for (id, subnet) in [("claims", 2), ("states", 9)] {
        connect(&mut counted, id, subnet, |presence| {
            presence.set_rack("a");
            read(presence);
        });
    }
    let expected = [
        "local consume t near a 10.0",
        "local consume t states a 10.0",
        "cross consume t claims b 10.0",
        "unknown consume t lost null 10.0",
    ];
    assert_eq!(flows(&counted, 1), expected);
}

#[test]
fn causes_are_apart_and_a_follower_is_no_client() {
    let mut counted = in_rack_a();
    connect(&mut counted, "follower", 1, |presence| {
        presence.set_node();
        presence.set_rack("c");
        ["t", "secret"].into_iter().for_each(|topic| presence.add_replicated(&topic.into(), 8));
    });
    assert!(counted.roster.named.is_empty());
    let volume = Volume { records_written: 1, bytes_written: 1, bytes_read: 6, bytes_acquired: 4 };
    connect(&mut counted, "x", 2, |presence| presence.add(&"t".into(), volume));
    let expected =
        ["cross produce t x b 1.0", "cross consume t x b 2.0", "cross share t x b 4.0", "cross replicate t  c 8.0"];
    assert_eq!(flows(&counted, 1), expected);
    [15, 30].into_iter().for_each(|second| counted.end_period(at(second)));
    assert_eq!(flows(&counted, 30), [""; 0]);
}

#[test]
fn small_flows_beyond_the_bound_are_summed_and_leave_room_for_a_large_one() {
    let mut counted = in_rack_a();
    let write = |bytes_written| move |it: &Presence| it.add(&"t".into(), Volume { bytes_written, ..Volume::default() });
    (0..5000).for_each(|number| connect(&mut counted, &format!("small-{number}"), 2, write(1)));
    connect(&mut counted, "large", 2, write(900));
    let flows = flows(&counted, 1);
    assert_eq!(flows.len(), 2002);
    assert_eq!(flows[..2], ["cross produce null  null 3000.0", "cross produce t large b 900.0"]);
}
