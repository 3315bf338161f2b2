//! Leader racks, and the replacement of dead brokers.

use super::world::World;
use super::{assert_at_rest, copies, held, job, run_balancer, world};
use crate::run::DEAD_BROKER_MS;
use crate::{Owner, Racks};
use ottla_wire::ids::BrokerId;

/// Returns the brokers that lead the first topic.
fn leaders(world: &World) -> Vec<i32> {
    let state = world.0.borrow();
    let of_topic = state.logs.iter().filter(|(place, _)| place.topic == "topic-000");
    let mut leaders: Vec<i32> = of_topic.map(|(_, log)| log.leader.unwrap().0).collect();
    leaders.sort_unstable();
    leaders.dedup();
    leaders
}

/// Returns nine brokers in three racks, whose balancer waits for `limit_ms`.
fn with_dead(limit_ms: Option<&str>, dead: &[i32]) -> World {
    let world = world(9, 40);
    let mut state = world.0.borrow_mut();
    limit_ms.into_iter().for_each(|limit| state.set(Owner::Broker(BrokerId(2)), DEAD_BROKER_MS, limit));
    dead.iter().for_each(|id| state.fence(BrokerId(*id)));
    drop(state);
    world
}

#[test]
fn balance_and_drain_keep_leaders_in_the_best_rack_that_has_a_broker() {
    let world = world(6, 40);
    world.0.borrow_mut().set(Owner::Topic("topic-000".into()), "ottla.leader.racks", "rack-1,rack-0");
    job(&world).balance().unwrap();
    assert_eq!(leaders(&world), [1, 4]);
    assert!(!job(&world).plan_balance().unwrap());
    job(&world).drain(&[BrokerId(1)], Racks::KeepApart).unwrap();
    assert_eq!(leaders(&world), [4]);
}

#[test]
fn replicas_of_a_long_dead_broker_are_replaced_within_its_rack() {
    let world = with_dead(Some("1800000"), &[4]);
    assert!(held(&world, 4) > 0);
    run_balancer(&world, 2);
    assert_eq!(held(&world, 4), 0);
    assert_at_rest(&world);
}

#[test]
fn nothing_is_replaced_by_default_or_too_early_or_in_a_large_outage() {
    let stories: [(Option<&str>, &[i32]); 5] = [
        (None, &[4]),
        (Some("3600001"), &[4]),
        (Some("1"), &[1, 4, 7]),
        (Some("1"), &[1, 4, 7, 5]),
        (Some("1"), &[1, 4, 5, 6, 9]),
    ];
    for (limit_ms, dead) in stories {
        let world = with_dead(limit_ms, dead);
        run_balancer(&world, 2);
        assert_eq!(copies(&world), 0, "{limit_ms:?} {dead:?}");
    }
}
