use super::{Replica, Sight};
use crate::facts::{Facts, State};
use ottla_wire::ids::BrokerId;

const MB: u64 = 1_000_000;

/// Explains `t-0` on brokers 1, 2 and 3. The first leads 1.2 GB, which grow by 10 MB a second.
fn explained(in_sync: usize, third: Replica, change: fn(&mut Facts)) -> String {
    let mut facts = Facts::of("---", &["1,2,3"]);
    facts.partitions[0].isr.truncate(in_sync);
    change(&mut facts);
    let leader = Replica { bytes: Some(1200 * MB), growth: 10 * MB, ..Replica::default() };
    let replicas = vec![(BrokerId(1), leader), (BrokerId(3), third)];
    Sight { replicas, ..sight(&facts) }.explain().to_string()
}

fn sight(facts: &Facts) -> Sight<'_> {
    let partition = &facts.partitions[0];
    Sight {
        facts,
        partition,
        min_isr: 2,
        has_findings: false,
        is_preferred_full: false,
        replicas: Vec::new(),
        eligible: Vec::new(),
        holdings: Vec::new(),
    }
}

#[test]
fn size_that_is_unknown_is_not_taken_for_no_lag() {
    let mut facts = Facts::of("--", &["1,2"]);
    facts.partitions[0].isr.truncate(1);
    assert!(sight(&facts).explain().sentence.ends_with("it is unknown how far broker 2 is behind."));
    assert!(explained(2, Replica { is_unknown: true, ..Replica::default() }, |_| {}).contains("unknown how far"));
}

#[test]
fn drain_is_advised_only_if_another_broker_can_take_the_replica() {
    let advice = |racks| {
        let mut facts = Facts::of(racks, &["1,2,3"]);
        facts.partitions[0].place.topic = "a.b".to_owned();
        facts.partitions[0].isr.truncate(2);
        facts.brokers[2].state = State::Fenced;
        sight(&facts).explain().advice.unwrap()
    };
    assert!(advice("----").ends_with("run `ottla drain 3`."));
    assert!(advice("---").ends_with(r"run `ottla topics --alter --topic 'a\.b' --replication-factor 2`."));
    assert!(!advice("---").contains("drain"));
}

#[test]
fn partition_without_a_leader_waits_for_an_eligible_replica() {
    let mut facts = Facts::of("---", &["1,2,3"]);
    facts.brokers.iter_mut().for_each(|broker| broker.state = State::Fenced);
    facts.partitions[0].leader = None;
    facts.partitions[0].isr.clear();
    let advice = Sight { eligible: vec![BrokerId(2)], ..sight(&facts) }.explain().advice.unwrap();
    assert!(advice.starts_with("Start broker 2.") && !advice.contains("leader-election"), "{advice}");
}

#[test]
fn healthy_partition_needs_nothing() {
    let text = explained(3, Replica::default(), |_| {});
    assert_eq!(text, "t-0 is healthy: broker 1 leads, with 3 of 3 replicas in sync.\nThere is nothing to do.");
    let text = explained(3, Replica::default(), |facts| facts.partitions[0].leader = Some(BrokerId(2)));
    assert!(text.contains("--election-type preferred --topic t --partition 0"), "{text}");
}

#[test]
fn partition_with_a_finding_is_not_called_healthy() {
    let facts = Facts::of("---", &["1,2,3"]);
    let text = Sight { has_findings: true, ..sight(&facts) }.explain().to_string();
    assert_eq!(text, "t-0 is led by broker 1, with 3 of 3 replicas in sync.");
}

#[test]
fn election_of_a_broker_with_a_full_disk_is_not_advised() {
    let mut facts = Facts::of("---", &["1,2,3"]);
    facts.partitions[0].leader = Some(BrokerId(2));
    let advice = Sight { is_preferred_full: true, ..sight(&facts) }.explain().advice.unwrap();
    assert!(advice.starts_with("The disk of the preferred broker is full."), "{advice}");
}

#[test]
fn cause_of_a_missing_replica_is_named() {
    let causes = [
        (Replica { growth: 40 * MB, ..Replica::default() }, "is 1.2 GB behind and catches up in about 40 s."),
        (Replica { growth: 10 * MB, ..Replica::default() }, "is 1.2 GB behind and is not catching up."),
        (Replica { throttle: Some(12 * MB), ..Replica::default() }, "to 12.0 MB/s, and catches up in about 10 min."),
        (Replica { throttle: Some(MB), ..Replica::default() }, "to 1.0 MB/s, while producers write 10.0 MB/s."),
        (Replica { failed_dir: Some("/d".to_owned()), ..Replica::default() }, "directory /d of broker 3 is offline."),
        (Replica { is_full: true, ..Replica::default() }, "the disk of broker 3 is full."),
    ];
    for (replica, end) in causes {
        let text = explained(2, replica, |_| {});
        assert!(text.starts_with("t-0 is under-replicated, with 2 of 3 replicas in sync: "), "{text}");
        assert!(text.lines().next().unwrap().ends_with(end), "{text}");
    }
}

#[test]
fn too_few_replicas_in_sync_refuse_producers() {
    let text = explained(1, Replica::default(), |facts| facts.brokers[1].state = State::Fenced);
    assert!(text.starts_with("t-0 refuses producers with acks=all") && text.contains("\nStart broker 2."), "{text}");
}

#[test]
fn partition_without_a_leader_waits_for_the_last_replica_in_sync() {
    let text = explained(0, Replica::default(), |facts| {
        facts.brokers.iter_mut().for_each(|broker| broker.state = State::Fenced);
        (facts.partitions[0].leader, facts.partitions[0].isr) = (None, vec![BrokerId(3)]);
    });
    assert!(text.starts_with("t-0 has no leader") && text.contains("\nStart broker 3."), "{text}");
}
