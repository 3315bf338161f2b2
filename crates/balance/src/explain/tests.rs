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
    Sight { facts: &facts, partition: &facts.partitions[0], min_isr: 2, replicas }.explain().to_string()
}

#[test]
fn healthy_partition_needs_nothing() {
    let text = explained(3, Replica::default(), |_| {});
    assert_eq!(text, "t-0 is healthy: broker 1 leads, with 3 of 3 replicas in sync.\nThere is nothing to do.");
    let text = explained(3, Replica::default(), |facts| facts.partitions[0].leader = Some(BrokerId(2)));
    assert!(text.contains("--election-type preferred --topic t --partition 0"), "{text}");
}

#[test]
fn cause_of_a_missing_replica_is_named() {
    let causes = [
        (Replica { growth: 40 * MB, ..Replica::default() }, "is 1.2 GB behind and catches up in about 40 s."),
        (Replica { growth: 10 * MB, ..Replica::default() }, "is 1.2 GB behind and is not catching up."),
        (Replica { throttle: Some(12 * MB), ..Replica::default() }, "to 12.0 MB/s, and catches up in about 10 min."),
        (Replica { throttle: Some(MB), ..Replica::default() }, "to 1.0 MB/s, while producers write 10.0 MB/s."),
        (Replica { failed_dir: Some("/d".to_owned()), ..Replica::default() }, "directory /d of broker 3 is offline."),
        (Replica { free: Some(MB), ..Replica::default() }, "the disk of broker 3 is full."),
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
