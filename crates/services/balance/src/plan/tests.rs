use super::{Move, Racks, Refusal, balance, drain, hand_over, next_group, replicate};
use crate::facts::{Facts, State, leader_ranks};
use ottla_wire::ids::BrokerId;
use proptest::prelude::{prop, prop_assert, prop_assert_eq, proptest};
use std::collections::BTreeSet;

fn lines(moves: &[Move]) -> Vec<String> {
    moves.iter().map(ToString::to_string).collect()
}

fn after(facts: &Facts, moves: &[Move]) -> Facts {
    let mut facts = facts.clone();
    for one in moves {
        let at = facts.partition_at(&one.place).unwrap();
        let partition = &mut facts.partitions[at];
        (partition.replicas, partition.isr, partition.leader) = (one.to.clone(), one.to.clone(), Some(one.to[0]));
    }
    facts
}

fn drained(facts: &Facts, id: i32) -> Result<Vec<Move>, Refusal> {
    let mut plan = drain(facts, &[BrokerId(id)], Racks::KeepApart);
    plan.stuck.pop().map_or(Ok(plan.moves), Err)
}

#[test]
fn empty_broker_gets_its_share_and_nothing_else_moves() {
    let moves = balance(&Facts::of("---", &["1", "1", "1", "2", "2", "2"]));
    assert_eq!(
        lines(&moves),
        [
            "t-0: 1 -> 3 (0 B): broker 1 has 3 replicas, broker 3 has 0",
            "t-3: 2 -> 3 (0 B): broker 2 has 3 replicas, broker 3 has 1"
        ]
    );
}

#[test]
fn leaders_are_evened_out_without_copying() {
    let moves = balance(&Facts::of("--", &["1,2 9", "1,2 9"]));
    assert_eq!(lines(&moves), ["t-0: 1,2 -> 2,1 (leader only): broker 1 leads 2 partitions, broker 2 leads 0"]);
}

#[test]
fn preferred_leader_gets_the_lead_back() {
    let mut facts = Facts::of("--", &["1,2", "2,1"]);
    facts.partitions[0].leader = Some(BrokerId(2));
    assert_eq!(lines(&balance(&facts)), ["t-0: 1,2 -> 1,2 (leader only): its preferred leader does not lead"]);
}

#[test]
fn large_partition_is_exchanged_for_a_small_one() {
    let moves = balance(&Facts::of("--", &["1 100", "1 100", "2 1", "2 1"]));
    assert_eq!(
        lines(&moves),
        [
            "t-0: 1 -> 2 (100.0 GB): broker 1 stores 200.0 GB, broker 2 stores 2.0 GB",
            "t-2: 2 -> 1 (1.0 GB): in exchange for t-0"
        ]
    );
}

#[test]
fn busy_partitions_are_parted() {
    let moves = balance(&Facts::of("--", &["1 1 20", "1 1 20", "2 1", "2 1"]));
    assert_eq!(lines(&moves)[0], "t-0: 1 -> 2 (1.0 GB): broker 1 writes 40.0 MB/s, broker 2 writes 0 B/s");
}

#[test]
fn small_differences_are_left_alone() {
    assert_eq!(balance(&Facts::of("--", &["1 3", "1 3", "2", "2"])), []);
}

#[test]
fn replicas_that_share_a_rack_are_parted() {
    let moves = balance(&Facts::of("aab", &["1,2"]));
    assert_eq!(lines(&moves), ["t-0: 1,2 -> 1,3 (0 B): two replicas are in rack a"]);
}

#[test]
fn full_disk_is_relieved_although_the_counts_are_even() {
    let mut facts = Facts::of("--", &["1 45", "1 45", "2 45", "2 45"]);
    facts.brokers[0].capacity = Some(100_000_000_000);
    assert_eq!(lines(&balance(&facts))[0], "t-0: 1 -> 2 (45.0 GB): the disks of broker 1 are 90 % full");
}

#[test]
fn balance_leaves_closed_brokers_and_partitions_out_of_sync_alone() {
    let mut facts = Facts::of("----", &["1,2", "1,2", "2,1", "2,1"]);
    (facts.brokers[2].state, facts.brokers[3].state) = (State::Cordoned, State::Fenced);
    assert_eq!(balance(&facts), []);
    facts.brokers[2].state = State::Open;
    facts.partitions.iter_mut().for_each(|partition| partition.isr.truncate(1));
    assert_eq!(balance(&facts), []);
}

#[test]
fn drain_hands_the_lead_to_a_replica_in_sync_first() {
    let facts = Facts::of("---", &["1,2 5", "2,3"]);
    let moves = drained(&facts, 1).unwrap();
    assert_eq!(lines(&moves), ["t-0: 1,2 -> 2,3 (5.0 GB): broker 1 is drained"]);
    assert_eq!(
        lines(&hand_over(&facts, &[BrokerId(1)], &moves)),
        ["t-0: 1,2 -> 2,1 (leader only): broker 1 is drained"]
    );
}

#[test]
fn drain_also_replaces_a_cordoned_broker_that_the_controller_would_refuse() {
    let mut facts = Facts::of("----", &["1,2", "2,3"]);
    facts.brokers[1].state = State::Cordoned;
    assert_eq!(lines(&drained(&facts, 1).unwrap()), ["t-0: 1,2 -> 4,3 (0 B): broker 1 is drained"]);
}

#[test]
fn drain_is_refused_without_brokers_racks_or_room() {
    assert!(matches!(drained(&Facts::of("--", &["1,2"]), 1), Err(Refusal::Brokers { replicas: 2, open: 1, .. })));
    assert!(matches!(drained(&Facts::of("--", &["1 500", "2 500"]), 1), Err(Refusal::Room(..))));
    let racks = Facts::of("abb", &["1,2"]);
    assert!(matches!(drained(&racks, 1), Err(Refusal::Racks(..))));
    assert_eq!(drain(&racks, &[BrokerId(1)], Racks::MayShare).moves.len(), 1);
}

/// Returns the moves that give topic `t` this factor, and then the refusals.
fn with_factor(facts: &Facts, factor: usize) -> Vec<String> {
    let plan = replicate(facts, &["t".to_owned()], factor);
    let moves = plan.moves.iter().map(|one| crate::words::ids(&one.to));
    moves.chain(plan.stuck.iter().map(ToString::to_string)).collect()
}

#[test]
fn higher_factor_fills_other_racks_first_and_then_the_emptiest_brokers() {
    assert_eq!(with_factor(&Facts::of("aab", &["1", "3"]), 2), ["1,3", "3,2"]);
    assert_eq!(with_factor(&Facts::of("----", &["1", "1", "1", "1,2"]), 2), ["1,3", "1,4", "1,2"]);
    assert!(with_factor(&Facts::of("--", &["1"]), 3)[0].starts_with("t-0 cannot have 3 replicas"));
    assert!(with_factor(&Facts::of("--", &["1 500", "2 500"]), 2)[0].contains("would fill the disks"));
}

#[test]
fn lower_factor_drops_dead_replicas_then_those_behind_then_rack_mates_and_the_leader_last() {
    let mut facts = Facts::of("aabc", &["1,2,3,4"]);
    assert_eq!([with_factor(&facts, 3), with_factor(&facts, 1)], [["1,3,4"], ["1"]]);
    facts.partitions[0].isr.truncate(2);
    assert_eq!(with_factor(&facts, 2), ["1,2"]);
    facts.brokers[2].state = State::Fenced;
    assert_eq!(with_factor(&facts, 3), ["1,2,4"]);
}

#[test]
fn factor_stays_without_a_leader_and_where_producers_would_be_refused() {
    let mut facts = Facts::of("---", &["1,2,3", "1", "2"]);
    facts.partitions[0].leader = None;
    facts.partitions[1].is_pinned = true;
    let lines = with_factor(&facts, 2);
    assert_eq!(lines[..2], ["2,3", "t-0 has no leader; see `ottla explain t-0`"]);
    assert!(lines[2].contains("--topic t --add-config min.insync.replicas=1`"), "{lines:?}");
    assert!(with_factor(&facts, 4)[1].starts_with("t-1 cannot have 4 replicas"));
}

#[test]
fn group_gives_a_broker_what_it_copies_in_a_minute_or_one_replica() {
    let mut left = drained(&Facts::of("--", &["1 100", "1 30", "1 30", "1 30"]), 1).unwrap();
    assert_eq!([(); 4].map(|()| next_group(&mut left, 1_000_000_000).len()), [1, 2, 1, 0]);
}

proptest! {
    #[test]
    fn second_plan_is_empty_and_no_rack_or_disk_suffers(
        racks in "[abc]{3,8}|-{3,8}",
        rooms in prop::collection::vec(300..2000_u64, 8),
        partitions in prop::collection::vec((prop::collection::vec(0..8_usize, 1..4), 0..8_u64, 0..6_u64), 0..30),
    ) {
        let text = |(slots, size, load): &(Vec<usize>, u64, u64)| {
            let ids: BTreeSet<String> = slots.iter().map(|slot| (1 + slot % racks.len()).to_string()).collect();
            format!("{} {} {}", Vec::from_iter(ids).join(","), size * size * 2, load * load)
        };
        let texts: Vec<String> = partitions.iter().map(text).collect();
        let mut facts = Facts::of(&racks, &texts.iter().map(String::as_str).collect::<Vec<_>>());
        facts.brokers.iter_mut().zip(rooms).for_each(|(broker, room)| broker.capacity = Some(room * 1_000_000_000));
        let moves = balance(&facts);
        let balanced = after(&facts, &moves);
        prop_assert_eq!(balance(&balanced), []);
        let spread = |ids: &[BrokerId]| ids.iter().map(|id| racks.as_bytes()[id.0 as usize - 1]).collect::<BTreeSet<_>>().len();
        for one in &moves {
            prop_assert!(spread(&one.to) >= spread(&one.from) && BTreeSet::from_iter(&one.to).len() == one.from.len());
        }
        let stored = |facts: &Facts, id| facts.partitions.iter().filter(|it| it.is_on(&[id])).map(|it| it.bytes).sum::<u64>();
        for broker in &facts.brokers {
            prop_assert!(stored(&balanced, broker.id) <= stored(&facts, broker.id).max(broker.capacity.unwrap() / 10 * 8));
        }
    }
}

fn with_leader_racks(mut facts: Facts, racks: &[&str]) -> Facts {
    let ranks = leader_ranks(&facts.brokers, racks);
    facts.partitions.iter_mut().for_each(|partition| partition.leader_ranks.clone_from(&ranks));
    facts
}

#[test]
fn leader_racks_outrank_an_even_number_of_leaders() {
    let facts = with_leader_racks(Facts::of("abc", &["1,2,3", "3,2,1", "3,1,2"]), &["c", "b"]);
    assert_eq!(lines(&balance(&facts)), ["t-0: 1,2,3 -> 3,2,1 (leader only): ottla.leader.racks prefers another rack"]);
}

#[test]
fn partition_gets_a_replica_in_its_best_rack_unless_that_is_full() {
    let mut facts = with_leader_racks(Facts::of("abc", &["1,2 1"]), &["c", "b"]);
    assert_eq!(lines(&balance(&facts)), ["t-0: 1,2 -> 3,2 (1.0 GB): ottla.leader.racks prefers another rack"]);
    facts.brokers[2].capacity = Some(1);
    assert_eq!(lines(&balance(&facts)), ["t-0: 1,2 -> 2,1 (leader only): ottla.leader.racks prefers another rack"]);
}

#[test]
fn only_broker_of_the_leader_rack_can_be_drained() {
    let facts = with_leader_racks(Facts::of("abcd", &["1,2"]), &["a", "d"]);
    let moves = drained(&facts, 1).unwrap();
    assert_eq!(lines(&moves), ["t-0: 1,2 -> 4,2 (0 B): broker 1 is drained"]);
    assert_eq!(hand_over(&facts, &[BrokerId(1)], &moves), []);
}

proptest! {
    #[test]
    fn plan_with_leader_racks_is_final(shapes in prop::collection::vec((0..6_i32, 1..6_i32, 0..250_u64), 1..30)) {
        let text = |(first, step, size): &(i32, i32, u64)| format!("{},{} {size}", first + 1, (first + step) % 6 + 1);
        let texts: Vec<String> = shapes.iter().map(text).collect();
        let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
        let facts = with_leader_racks(Facts::of("aabbcc", &texts), &["c", "a"]);
        let facts = after(&facts, &balance(&facts));
        prop_assert_eq!(lines(&balance(&facts)), Vec::<String>::new());
        prop_assert!(facts.partitions.iter().all(|it| it.rank(it.replicas[0]) <= it.rank(it.replicas[1])));
    }
}
