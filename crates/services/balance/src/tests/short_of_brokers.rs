//! A cluster of three brokers that loses one, and changes of the replication factor.

use super::world::{Log, World};
use super::{GB, assert_at_rest, held, job, node, world};
use crate::{Error, Racks};
use ottla_client::TopicPartition;
use ottla_wire::ids::BrokerId;

/// Returns three brokers with `topic-000` of three replicas, and `pair` on brokers 1 and 3.
fn three() -> World {
    let world = world(3, 20);
    let replicas = vec![BrokerId(1), BrokerId(3)];
    let log = Log { isr: replicas.clone(), replicas, leader: Some(BrokerId(1)), bytes: GB, traffic: 0 };
    world.0.borrow_mut().logs.insert(TopicPartition::new("pair", 0), log);
    world
}

fn replicate(world: &World, topics: &[&str], factor: usize) -> Result<(), Error> {
    world.0.borrow_mut().factor = Some(factor);
    job(world).replicate(&topics.iter().map(ToString::to_string).collect::<Vec<_>>(), factor)
}

#[test]
fn drain_of_a_dead_broker_moves_what_it_can_and_names_the_command_for_the_rest() {
    let world = three();
    world.0.borrow_mut().fence(BrokerId(3));
    let said = std::cell::RefCell::new(String::new());
    let told = crate::Job { report: &|line| said.borrow_mut().push_str(line), ..job(&world) };
    let error = told.drain(&[BrokerId(3)], Racks::KeepApart).unwrap_err();
    assert!(matches!(error, Error::Stuck { left: 20 }), "{error}");
    assert!(said.borrow().contains("`ottla topics --alter --topic topic-000 --replication-factor 2`"), "{said:?}");
    assert_eq!(world.0.borrow().logs[&TopicPartition::new("pair", 0)].isr, [BrokerId(1), BrokerId(2)]);
    replicate(&world, &["topic-000"], 2).unwrap();
    job(&world).drain(&[BrokerId(3)], Racks::KeepApart).unwrap();
    assert_eq!(held(&world, 3), 0);
}

#[test]
fn drain_of_a_running_broker_changes_nothing_unless_all_can_move() {
    let world = three();
    assert!(matches!(job(&world).drain(&[BrokerId(3)], Racks::KeepApart), Err(Error::Refused(_))));
    assert!(held(&world, 3) == 21 && world.0.borrow().settings.is_empty());
}

#[test]
fn higher_factor_that_is_killed_at_any_request_ends_when_it_runs_again() {
    let start = three();
    start.0.borrow_mut().nodes.insert(BrokerId(4), node(4));
    for at in 1.. {
        let world = start.clone();
        world.0.borrow_mut().killed_at = Some(at);
        let is_done = replicate(&world, &["pair"], 3).is_ok();
        world.0.borrow_mut().killed_at = None;
        replicate(&world, &["pair"], 3).unwrap();
        assert_at_rest(&world);
        if is_done {
            break;
        }
    }
}

#[test]
fn factor_of_a_topic_that_cannot_be_seen_or_placed_is_an_error() {
    assert!(matches!(replicate(&three(), &["other"], 2), Err(Error::UnknownPartition(_))));
    assert!(matches!(replicate(&three(), &["pair"], 4), Err(Error::Stuck { left: 1 })));
}
