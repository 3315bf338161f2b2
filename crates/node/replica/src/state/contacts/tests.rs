//! When followers count as cut off.

use super::{Contacts, Patience, Signs};
use crate::fetch::PartitionId;
use ottla_host::Monotonic;
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, PartitionIndex};
use std::time::Duration;

const PARTITION: PartitionId = PartitionId { topic: Uuid::ZERO, index: PartitionIndex(0) };
const FOLLOWERS: [BrokerId; 2] = [BrokerId(2), BrokerId(3)];

fn at(second: u64) -> Monotonic {
    Monotonic(0) + Duration::from_secs(second)
}

fn leading() -> Contacts {
    let [silence, confirmation, session, lag] = [2, 3, 11, 30].map(Duration::from_secs);
    let mut contacts = Contacts::new(Patience { silence, confirmation, session, lag });
    contacts.assigned(at(0), PARTITION, FOLLOWERS.to_vec());
    contacts
}

/// Plays one letter each second: both followers `f`etch, are `a`live for the controller, are alive and `r`efuse
/// connections, or are `d`ead. Returns the second in which they are cut off.
fn verdict(story: &str) -> Option<u64> {
    let mut contacts = leading();
    for (second, letter) in (0..).zip(story.chars()) {
        let those = |letters: &str| FOLLOWERS.into_iter().filter(|_| letters.contains(letter)).collect();
        let signs = Signs { at_controller: those("far"), refusing: those("r") };
        if letter == 'f' {
            FOLLOWERS.into_iter().for_each(|id| contacts.fetched(at(second), id));
        }
        let suspects = contacts.suspects(at(second));
        if !contacts.judge(at(second), &suspects, &signs).is_empty() {
            return Some(second);
        }
    }
    None
}

#[test]
fn silent_followers_that_reach_the_controller_are_cut_off() {
    assert_eq!(verdict("faaaaaaaaaaaaaa"), Some(5));
}

#[test]
fn dead_followers_are_never_cut_off() {
    assert_eq!(verdict("faadddddddddddd"), None);
}

#[test]
fn fetch_ends_the_suspicion() {
    assert_eq!(verdict("faaaafddddfaaaaa"), Some(15));
}

#[test]
fn followers_that_may_have_restarted_are_cut_off_only_after_a_session() {
    assert_eq!([verdict("fddaaaaaaaaaaaa"), verdict("frrrrrrrrrrrrrr")], [Some(11); 2]);
}

#[test]
fn one_follower_that_fetches_clears_the_leader() {
    let mut contacts = leading();
    contacts.fetched(at(9), FOLLOWERS[0]);
    assert!(contacts.suspects(at(10)).is_empty() && contacts.is_heard(at(10)));
}

#[test]
fn silence_begins_when_a_fetch_is_expected() {
    let mut contacts = leading();
    contacts.assigned(at(1), PARTITION, Vec::new());
    contacts.assigned(at(60), PARTITION, FOLLOWERS.to_vec());
    assert_eq!((contacts.suspects(at(61)).len(), contacts.suspects(at(62)).len()), (0, 2));
}
