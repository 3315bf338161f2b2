use super::{
    BrokerId, Harm, PartitionDescription, QuorumDescription, RequestError, harm, is_silence, leave_out,
    objection_of_quorum, voters_left,
};
use ottla_client::admin::QuorumReplica;
use ottla_wire::ErrorCode;
use ottla_wire::ids::LeaderEpoch;

fn partition(replicas: &[i32], isr: &[i32]) -> PartitionDescription {
    let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
    PartitionDescription {
        partition: 0,
        leader: None,
        leader_epoch: LeaderEpoch(0),
        replicas: ids(replicas),
        isr: ids(isr),
        offline: Vec::new(),
        eligible: None,
        last_eligible: None,
    }
}

#[test]
fn a_broker_may_stop_if_enough_others_are_in_sync() {
    let of = |replicas: &[i32], isr: &[i32], min| harm(&partition(replicas, isr), BrokerId(1), min);
    assert_eq!(of(&[1, 2, 3], &[1, 2, 3], 2), None);
    assert_eq!(of(&[1, 2, 3], &[1, 2], 2), Some(Harm::TooFew { left: 1, needed: 2 }));
    assert_eq!(of(&[1, 2, 3], &[1], 1), Some(Harm::NoLeader));
    assert_eq!(of(&[1, 2, 3], &[2], 2), None, "it has no part in it");
    assert_eq!(of(&[1, 2, 3], &[1, 2], 3), None, "acks=all is refused already");
}

#[test]
fn replica_of_a_broker_that_does_not_respond_does_not_count() {
    let error = |code| RequestError::Refused { subject: "broker 3".to_owned(), code, message: None };
    assert!(is_silence(&error(ErrorCode::BROKER_NOT_AVAILABLE)) && is_silence(&error(ErrorCode::REQUEST_TIMED_OUT)));
    assert!(!is_silence(&error(ErrorCode::CLUSTER_AUTHORIZATION_FAILED)));

    let mut whole = partition(&[1, 2, 3], &[1, 2, 3]);
    leave_out(&mut whole, &[BrokerId(3)].into());
    assert_eq!(harm(&whole, BrokerId(1), 2), Some(Harm::TooFew { left: 1, needed: 2 }));
}

#[test]
fn controller_must_not_stop_while_the_majority_depends_on_it() {
    let of = |fetched: &[Option<i64>]| {
        let voter = |(id, fetched_ms): (i32, &Option<i64>)| QuorumReplica {
            id: BrokerId(id),
            directory: None,
            end: 0,
            fetched_ms: *fetched_ms,
            caught_up_ms: None,
            endpoints: Vec::new(),
        };
        let voters = (1..).zip(fetched).map(voter).collect();
        let quorum = QuorumDescription {
            leader: BrokerId(2),
            leader_epoch: 1,
            high_watermark: 0,
            voters,
            observers: Vec::new(),
        };
        voters_left(&quorum, BrokerId(1))
    };
    let (now, long_ago) = (Some(60_000), Some(1000));
    assert_eq!(
        [of(&[now, now, now]), of(&[long_ago, now, now]), of(&[now, now, now, now, None]), of(&[now])],
        [None; 4]
    );
    assert_eq!([of(&[now, now, long_ago]), of(&[now, now, None])], [Some(1); 2]);
}

#[test]
fn quorum_without_a_leader_and_one_that_the_user_may_not_see_are_reasons() {
    let objects = |code| {
        let refused = RequestError::Refused { subject: "the quorum".to_owned(), code, message: None };
        objection_of_quorum(Err(refused), BrokerId(1)).is_some()
    };
    assert!(objects(ErrorCode::REQUEST_TIMED_OUT) && objects(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    assert!(objects(ErrorCode::CLUSTER_AUTHORIZATION_FAILED));
    assert!(objection_of_quorum(Ok(None), BrokerId(1)).is_none(), "a cluster with ZooKeeper has no quorum");
}
