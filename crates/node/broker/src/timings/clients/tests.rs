use super::{Counted, Presence, Usage, Volume, listing};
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
    presence.add(&"orders".into(), Volume { records_written: 1, bytes_written: 300, bytes_read: 0 });
    counted.take_from(&presence, at(second));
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
