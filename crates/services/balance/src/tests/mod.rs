//! The commands in a simulated cluster, which checks racks, replicas in sync and throttles at each change.

mod short_of_brokers;
mod world;
mod zones;

use crate::run::measured;
use crate::{
    BALANCER_ENABLE, Balancer, Error, FOLLOWER_REPLICAS, Job, LEADER_RATE, LEADER_REPLICAS, Owner, Racks, plan,
};
use ottla_client::TopicPartition;
use ottla_wire::ids::BrokerId;
use std::time::{Duration, Instant};
use world::{Log, Node, SAMPLE, State, World};

const GB: u64 = 1_000_000_000;
const RACKS: i32 = 3;

fn node(id: i32) -> Node {
    Node { rack: Some(format!("rack-{}", id % RACKS)), is_fenced: false, disk: 2000 * GB, spare: None }
}

/// Returns brokers in three racks, with topics of 20 partitions that differ a hundredfold in size and traffic.
fn world(brokers: i32, partitions: i32) -> World {
    let mut state = State { random: 0x5eed, ..State::default() };
    state.nodes = (1..=brokers).map(|id| (BrokerId(id), node(id))).collect();
    let in_rack = |rack| (1..=brokers).filter(|id| id % RACKS == rack).map(BrokerId).collect::<Vec<_>>();
    let racks: Vec<Vec<BrokerId>> = (0..RACKS).map(in_rack).collect();
    for topic in 0..partitions / 20 {
        let (size, load) = ((1 + state.below(10)).pow(2), (1 + state.below(10)).pow(2));
        for index in 0..20 {
            let mut replicas: Vec<_> = racks.iter().map(|rack| rack[state.below(rack.len() as u64) as usize]).collect();
            replicas.rotate_left(state.below(3) as usize);
            let (isr, leader) = (replicas.clone(), Some(replicas[0]));
            let log = Log { replicas, isr, leader, bytes: size * GB / 20, traffic: load * 5_000 };
            state.logs.insert(TopicPartition::new(format!("topic-{topic:03}"), index), log);
        }
    }
    World(state.into())
}

/// Returns a balanced cluster of six brokers, and a seventh that is empty.
fn grown() -> World {
    let world = world(6, 40);
    job(&world).balance().unwrap();
    world.0.borrow_mut().nodes.insert(BrokerId(7), node(7));
    world.0.borrow_mut().requests = 0;
    world.0.borrow_mut().now = Duration::ZERO;
    world
}

fn job(world: &World) -> Job<'_> {
    Job { cluster: world, rate: 20 * GB, sample: SAMPLE, report: &|_| {}, progress: &|_| {} }
}

fn held(world: &World, id: i32) -> usize {
    world.0.borrow().logs.values().filter(|log| log.replicas.contains(&BrokerId(id))).count()
}

fn copies(world: &World) -> usize {
    std::mem::take(&mut world.0.borrow_mut().copies)
}

#[track_caller]
fn assert_at_rest(world: &World) {
    let state = world.0.borrow();
    assert!(state.moving.is_empty());
    assert!(state.logs.values().all(|log| log.isr.len() == 3 && log.replicas.len() == 3));
    let names: Vec<&str> = state.settings.values().flat_map(|settings| settings.keys().copied()).collect();
    assert!(!names.iter().any(|name| name.contains("throttled")), "{:?}", state.settings);
}

#[track_caller]
fn assert_balanced(world: &World) {
    assert_at_rest(world);
    assert_eq!(plan::balance(&measured(world, SAMPLE).unwrap()), []);
}

#[test]
fn hundred_brokers_gain_lose_and_replace_one_with_few_moves() {
    let world = world(100, 10_000);
    job(&world).balance().unwrap();
    copies(&world);

    world.0.borrow_mut().nodes.insert(BrokerId(101), node(101));
    job(&world).balance().unwrap();
    assert_balanced(&world);
    let (share, moved) = (held(&world, 101), copies(&world));
    assert!((268..=326).contains(&share) && moved <= share * 11 / 10, "{moved} copies for {share} replicas");
    let led = world.0.borrow().logs.values().filter(|log| log.leader == Some(BrokerId(101))).count();
    assert!((89..=109).contains(&led), "it leads {led}");

    let had = held(&world, 50);
    job(&world).drain(&[BrokerId(50)], Racks::KeepApart).unwrap();
    assert_eq!((held(&world, 50), copies(&world)), (0, had));

    let had = held(&world, 7);
    world.0.borrow_mut().fence(BrokerId(7));
    world.0.borrow_mut().nodes.insert(BrokerId(103), node(103));
    job(&world).drain(&[BrokerId(7)], Racks::KeepApart).unwrap();
    assert_eq!((held(&world, 7), copies(&world)), (0, had));
    assert!(held(&world, 103) > had * 8 / 10, "the new broker has {} of {had}", held(&world, 103));
    assert_at_rest(&world);
}

/// `cargo test --release -p ottla-balance --lib -- --ignored --nocapture`
#[test]
#[ignore = "a measurement for release builds"]
fn plans_for_hundred_brokers_take_less_than_a_second() {
    let world = world(100, 10_000);
    let timed = |name: &str, plan: &dyn Fn(&crate::facts::Facts) -> usize| {
        let (facts, since) = (measured(&world, SAMPLE).unwrap(), Instant::now());
        println!("{name}: {} moves in {:?}", plan(&facts), since.elapsed());
        assert!(cfg!(debug_assertions) || since.elapsed() < Duration::from_secs(1));
    };
    let balance = |facts: &_| plan::balance(facts).len();
    let drain = |facts: &_| plan::drain(facts, &[BrokerId(7)], Racks::KeepApart).moves.len();
    timed("random placement", &balance);
    job(&world).balance().unwrap();
    timed("balanced", &balance);
    timed("one broker removed", &drain);
    world.0.borrow_mut().nodes.insert(BrokerId(103), node(103));
    timed("one broker added", &balance);
    world.0.borrow_mut().fence(BrokerId(7));
    timed("one broker replaced", &drain);
}

#[test]
fn drain_that_is_killed_at_any_request_ends_when_it_runs_again() {
    let start = grown();
    for at in 1.. {
        let world = start.clone();
        world.0.borrow_mut().killed_at = Some(at);
        let is_done = job(&world).drain(&[BrokerId(1)], Racks::KeepApart).is_ok();
        world.0.borrow_mut().killed_at = None;
        job(&world).drain(&[BrokerId(1)], Racks::KeepApart).unwrap();
        assert_eq!(held(&world, 1), 0);
        assert_at_rest(&world);
        if is_done {
            break;
        }
    }
}

#[test]
fn balance_that_is_stopped_or_cancelled_leaves_nothing_behind() {
    let start = grown();
    for at in (1..).step_by(3) {
        let (stopped, killed) = (start.clone(), start.clone());
        (stopped.0.borrow_mut().stopped_at, killed.0.borrow_mut().killed_at) = (Some(at), Some(at));
        assert!(matches!(job(&stopped).balance(), Ok(()) | Err(Error::Stopped)));
        assert_at_rest(&stopped);
        let is_done = job(&killed).balance().is_ok();
        killed.0.borrow_mut().killed_at = None;
        job(&killed).cancel().unwrap();
        assert_at_rest(&killed);
        if is_done {
            break;
        }
    }
}

#[test]
fn throttles_of_the_operator_survive() {
    let world = grown();
    let mut state = world.0.borrow_mut();
    state.set(Owner::Broker(BrokerId(1)), LEADER_RATE, "7000000000");
    state.set(Owner::Topic("topic-000".to_owned()), FOLLOWER_REPLICAS, "*");
    let all: Vec<String> = (0..20).map(|partition| format!("{partition}:1")).collect();
    state.set(Owner::Topic("topic-001".to_owned()), LEADER_REPLICAS, &all.join(","));
    let before = state.settings.clone();
    drop(state);
    job(&world).balance().unwrap();
    assert!(held(&world, 7) > 0);
    assert_eq!(world.0.borrow().settings, before);
}

#[test]
fn progress_rises_over_all_groups_to_the_bytes_of_the_plan() {
    let world = grown();
    let seen = std::cell::RefCell::new(Vec::new());
    let progress = &|copied: crate::Copied| seen.borrow_mut().push(copied);
    Job { rate: GB / 100, sample: Duration::ZERO, progress, ..job(&world) }.balance().unwrap();
    let total = world.0.borrow().logs.values().filter(|log| log.isr.contains(&BrokerId(7))).map(|log| log.bytes).sum();
    let seen = seen.into_inner();
    assert!(seen.is_sorted_by_key(|copied| copied.bytes) && seen.iter().all(|copied| copied.total_bytes >= total));
    assert!(seen[0].bytes == 0 && seen.iter().any(|copied| (1..total).contains(&copied.bytes)));
    assert_eq!(seen.last().map(|copied| copied.total_bytes - copied.bytes), Some(0));
}

#[test]
fn name_is_explained_as_a_topic_or_as_a_partition() {
    let world = with_single();
    let explained =
        |name| crate::explain_name(&world, name, &crate::Verdict::default()).map(|paragraphs| paragraphs.join("|"));
    assert!(explained("topic-000").unwrap().starts_with("The topic topic-000 is healthy"));
    assert!(explained("single-0").unwrap().starts_with("single-0 is healthy"));
    assert!(matches!(explained("other"), Err(Error::UnknownTopic(_))));
    world.0.borrow_mut().fence(BrokerId(1));
    assert!(explained("single").unwrap().contains("1 without a leader.|single-0 has no leader"));
}

#[test]
fn moves_take_as_long_as_the_throttle_demands() {
    let world = grown();
    Job { rate: GB / 100, sample: Duration::ZERO, ..job(&world) }.balance().unwrap();
    let state = world.0.borrow();
    let bytes: u64 = state.logs.values().filter(|log| log.isr.contains(&BrokerId(7))).map(|log| log.bytes).sum();
    assert!(bytes > 0 && state.now.as_secs() >= bytes / (GB / 100), "{bytes} bytes in {:?}", state.now);
}

#[test]
fn drain_goes_elsewhere_when_a_new_broker_dies() {
    let world = grown();
    world.0.borrow_mut().event = Some(|state| state.fence(BrokerId(7)));
    job(&world).drain(&[BrokerId(1)], Racks::KeepApart).unwrap();
    assert_eq!((held(&world, 1), held(&world, 7)), (0, 0));
    // The rates of a broker can only be changed while it runs.
    world.0.borrow_mut().nodes.insert(BrokerId(7), node(7));
    job(&world).balance().unwrap();
    assert_at_rest(&world);
}

/// Like [`grown`], with the topic `single`, whose only replica is on broker 1.
fn with_single() -> World {
    let (world, only) = (grown(), vec![BrokerId(1)]);
    let log = Log { replicas: only.clone(), isr: only, leader: Some(BrokerId(1)), bytes: 1, traffic: 0 };
    world.0.borrow_mut().logs.insert(TopicPartition::new("single", 0), log);
    world
}

#[test]
fn drain_does_not_succeed_while_the_broker_has_a_topic_that_the_user_cannot_see() {
    let world = with_single();
    world.0.borrow_mut().hidden = "single";
    let ended = job(&world).drain(&[BrokerId(1)], Racks::KeepApart);
    assert!(matches!(ended, Err(Error::Hidden(BrokerId(1), place)) if place.topic == "single"));
}

#[test]
fn drain_of_a_dead_broker_does_not_succeed_for_a_user_who_cannot_see_every_topic() {
    let world = with_single();
    world.0.borrow_mut().hidden = "single";
    world.0.borrow_mut().fence(BrokerId(1));
    assert!(matches!(job(&world).plan_drain(&[BrokerId(1)], Racks::KeepApart), Err(Error::Unseen(BrokerId(1)))));
    assert!(matches!(job(&world).drain(&[BrokerId(1)], Racks::KeepApart), Err(Error::Unseen(BrokerId(1)))));
    assert_eq!(held(&world, 1), 1);
}

#[test]
fn hidden_topic_is_neither_free_room_nor_balanced() {
    let world = with_single();
    job(&world).balance().unwrap();
    let single = TopicPartition::new("single", 0);
    world.0.borrow_mut().hidden = "single";
    world.0.borrow_mut().logs.get_mut(&single).unwrap().bytes = 500 * GB;
    let rooms = measured(&world, Duration::ZERO).unwrap().brokers.into_iter().map(|broker| broker.capacity);
    assert_eq!(rooms.min(), Some(Some(1500 * GB)));
    let said = std::cell::RefCell::new(String::new());
    Job { report: &|line| said.borrow_mut().push_str(line), ..job(&world) }.plan_balance().unwrap();
    let said = said.into_inner();
    assert!(said.contains("such as single-0. It is unknown") && !said.contains("The cluster is balanced"), "{said}");
}

#[test]
fn partition_stays_if_its_move_would_stop_producers() {
    let world = with_single();
    world.0.borrow_mut().set(Owner::Topic("single".to_owned()), "min.insync.replicas", "2");
    assert!(matches!(job(&world).drain(&[BrokerId(1)], Racks::KeepApart), Err(Error::Incomplete { left: 1, .. })));
    world.0.borrow_mut().set(Owner::Topic("single".to_owned()), "min.insync.replicas", "1");
    job(&world).drain(&[BrokerId(1)], Racks::KeepApart).unwrap();
}

#[test]
fn balance_plans_no_move_that_would_stop_producers() {
    let world = grown();
    world.0.borrow_mut().set(Owner::Topic("topic-000".to_owned()), "min.insync.replicas", "4");
    job(&world).balance().unwrap();
    assert_balanced(&world);
    let state = world.0.borrow();
    let mut moved = state.logs.iter().filter(|(_, log)| log.replicas.contains(&BrokerId(7))).peekable();
    assert!(moved.peek().is_some() && moved.all(|(place, _)| place.topic == "topic-001"));
}

#[test]
fn explanation_is_not_older_than_the_fencing_that_it_has_waited_for() {
    let world = with_single();
    world.0.borrow_mut().silent = Some(BrokerId(1));
    let explanation =
        crate::run::explain(&world, &TopicPartition::new("single", 0), &crate::Verdict::default()).unwrap();
    assert!(explanation.sentence.contains("has no leader"), "{}", explanation.sentence);
}

#[test]
fn balancer_cancels_the_move_of_a_killed_command_to_a_dead_broker() {
    let world = grown();
    world.0.borrow_mut().event = Some(|state| {
        state.killed_at = Some(0);
        state.fence(BrokerId(7));
    });
    job(&world).balance().unwrap_err();
    world.0.borrow_mut().killed_at = None;
    assert!(!world.0.borrow().moving.is_empty());
    assert_eq!((run_balancer(&world, 2), world.0.borrow().moving.len()), (0, 0));
}

#[test]
fn cordoned_disk_is_no_room_and_outlasts_an_undo() {
    let world = grown();
    world.0.borrow_mut().nodes.get_mut(&BrokerId(7)).unwrap().spare = Some(1000 * GB);
    let room = || measured(&world, Duration::ZERO).unwrap().brokers[6].capacity;
    assert_eq!(room(), Some(3000 * GB));
    world.0.borrow_mut().set(Owner::Broker(BrokerId(7)), "cordoned.log.dirs", "/spare");
    job(&world).undo_drain(&[BrokerId(7)]).unwrap();
    assert_eq!(room(), Some(2000 * GB));
}

#[test]
fn cancel_finds_moves_in_topics_that_the_operator_throttles_entirely() {
    let start = grown();
    for (topic, list) in
        ["topic-000", "topic-001"].into_iter().flat_map(|it| [(it, LEADER_REPLICAS), (it, FOLLOWER_REPLICAS)])
    {
        start.0.borrow_mut().set(Owner::Topic(topic.to_owned()), list, "*");
    }
    start.0.borrow_mut().event = Some(|state| state.killed_at = Some(0));
    let before = start.0.borrow().settings.clone();
    assert!(Job { rate: GB / 100, ..job(&start) }.balance().is_err() && !start.0.borrow().moving.is_empty());
    start.0.borrow_mut().killed_at = None;
    job(&start).cancel().unwrap();
    assert_eq!((start.0.borrow().moving.len(), &start.0.borrow().settings), (0, &before));
}

#[test]
fn drain_is_incomplete_while_a_partition_has_no_leader() {
    let world = with_single();
    world.0.borrow_mut().fence(BrokerId(1));
    assert!(matches!(job(&world).drain(&[BrokerId(1)], Racks::KeepApart), Err(Error::Incomplete { left: 1, .. })));
    assert_eq!(held(&world, 1), 1);
}

/// Runs the balancer of a broker for an hour, while brokers 2 and 3 have it on. Returns the replicas of the seventh.
fn run_balancer(world: &World, id: i32) -> usize {
    let mut state = world.0.borrow_mut();
    [2, 3].into_iter().for_each(|id| state.set(Owner::Broker(BrokerId(id)), BALANCER_ENABLE, "true"));
    state.ends = Some(state.now + Duration::from_secs(3600));
    drop(state);
    Balancer { id: BrokerId(id), interval: Duration::from_secs(300), rate: 20 * GB }.run(world);
    world.0.borrow_mut().ends = None;
    held(world, 7)
}

#[test]
fn only_the_lowest_broker_that_has_the_balancer_on_moves() {
    let world = grown();
    assert_eq!(run_balancer(&world, 3), 0);
    assert!(run_balancer(&world, 2) > 0);
    assert_at_rest(&world);
}

#[test]
fn balancer_waits_for_replicas_out_of_sync_and_for_drains() {
    let troubles: [world::Event; 3] = [
        |state| state.fence(BrokerId(5)),
        |state| state.set(Owner::Broker(BrokerId(5)), "cordoned.log.dirs", "*"),
        |state| state.set(Owner::Broker(BrokerId(7)), "cordoned.log.dirs", "/data/"),
    ];
    for trouble in troubles {
        let world = grown();
        trouble(&mut world.0.borrow_mut());
        assert_eq!(run_balancer(&world, 2), 0);
    }
}

#[test]
fn balancer_lifts_the_throttles_of_a_command_that_was_killed() {
    let world = grown();
    world.0.borrow_mut().event = Some(|state| state.killed_at = Some(0));
    job(&world).drain(&[BrokerId(1)], Racks::KeepApart).unwrap_err();
    world.0.borrow_mut().killed_at = None;
    assert!(!world.0.borrow().moving.is_empty());
    run_balancer(&world, 2);
    assert_at_rest(&world);
}

#[test]
fn partition_is_not_taken_for_idle_because_retention_has_run_during_the_sample() {
    let world = world(3, 20);
    world.0.borrow_mut().is_retention_due = true;
    let facts = measured(&world, SAMPLE).unwrap();
    assert!(facts.partitions.iter().all(|partition| partition.traffic >= 4_500));
}
