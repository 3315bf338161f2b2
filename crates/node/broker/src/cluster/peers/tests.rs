//! Every raft request and response round-trips through Kafka's messages, in each version that Kafka 3.9 to 4.4 uses.

use super::vote::Ballot;
use super::{Edge, begin_quorum_epoch, end_quorum_epoch, fetch, fetch_snapshot, update_raft_voter, vote};
use bytes::Bytes;
use ottla_messages::begin_quorum_epoch::{BeginQuorumEpochRequest, BeginQuorumEpochResponse};
use ottla_messages::end_quorum_epoch::{EndQuorumEpochRequest, EndQuorumEpochResponse};
use ottla_messages::fetch::{FetchRequest, FetchResponse};
use ottla_messages::fetch_snapshot::{FetchSnapshotRequest, FetchSnapshotResponse};
use ottla_messages::update_raft_voter::{UpdateRaftVoterRequest, UpdateRaftVoterResponse};
use ottla_messages::vote::{VoteRequest, VoteResponse};
use ottla_raft::state::event::{Answer, Body, Found, Refusal, Request};
use ottla_raft::state::ids::{Endpoint, OffsetAndEpoch, ReplicaKey, Voter};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, Uuid};
use ottla_wire::{ApiVersion, Cursor, Encoder, ErrorCode, Records};
use std::time::Duration;

const LISTENER: &str = "CONTROLLER";

fn edge() -> Edge {
    Edge { cluster_id: "a cluster".to_owned(), listener: LISTENER.to_owned() }
}

fn key(id: i32) -> ReplicaKey {
    ReplicaKey::new(BrokerId(id), Uuid([id as u8; 16]))
}

fn place(epoch: i32, offset: i64) -> OffsetAndEpoch {
    OffsetAndEpoch { epoch: LeaderEpoch(epoch), offset: Offset(offset) }
}

fn endpoint() -> Endpoint {
    Endpoint { listener: LISTENER.to_owned(), host: "two".to_owned(), port: 9093 }
}

fn answers(body: &Body) -> [Answer; 2] {
    let answer = Answer {
        refusal: None,
        epoch: LeaderEpoch(7),
        leader: Some(BrokerId(2)),
        endpoints: vec![endpoint()],
        body: body.clone(),
    };
    let refused = Answer { refusal: Some(Refusal::FencedEpoch), leader: None, endpoints: Vec::new(), ..answer.clone() };
    [answer, refused]
}

/// Returns the response as a version carries it.
fn told(answer: &Answer, has_endpoints: bool) -> Answer {
    let endpoints = if has_endpoints { answer.endpoints.clone() } else { Vec::new() };
    Answer { endpoints, ..answer.clone() }
}

/// Encodes a message in a version and decodes it.
macro_rules! sent {
    ($kind:ident, $message:expr, $version:expr, $frame:ident) => {{
        let mut out = Encoder::new();
        $message.encode(&mut out, $version).expect("the version carries it");
        $frame = Bytes::from(out.into_parts().0);
        $kind::decode(&mut Cursor::new(&$frame), $version).expect("it is whole")
    }};
}

#[test]
fn votes_survive_the_wire() {
    let mut frame;
    for version in (0..=2).map(ApiVersion) {
        let pre_vote = version.0 >= 2;
        let ballot =
            Ballot { candidate: key(1), epoch: LeaderEpoch(7), voter: Some(key(2)), last: place(6, 40), pre_vote };
        let edge = edge();
        let request = sent!(VoteRequest, vote::ask(&edge, ballot), version, frame);
        assert_eq!(request.cluster_id.as_deref(), Some("a cluster"));
        // Version 0 has neither directory ids nor the target voter.
        let known = |key: ReplicaKey| if version.0 >= 1 { key } else { ReplicaKey { directory: None, ..key } };
        let voter = (version.0 >= 1).then_some(key(2));
        let expected =
            Request::Vote { candidate: known(key(1)), epoch: LeaderEpoch(7), voter, last: place(6, 40), pre_vote };
        assert_eq!(vote::asked(&request), Ok(expected));
        for answer in answers(&Body::Vote { granted: true }) {
            let response = sent!(VoteResponse, vote::answer(&answer, LISTENER, version), version, frame);
            assert_eq!(vote::heard(&edge, &response), Ok(told(&answer, version.0 >= 1)));
        }
    }
}

#[test]
fn pre_votes_do_not_fit_into_older_versions() {
    let ballot = Ballot { candidate: key(1), epoch: LeaderEpoch(7), voter: None, last: place(6, 40), pre_vote: true };
    assert!(vote::ask(&edge(), ballot).encode(&mut Encoder::new(), ApiVersion(1)).is_err());
}

#[test]
fn begun_and_ended_epochs_survive_the_wire() {
    let mut frame;
    let (edge, endpoints) = (edge(), [endpoint()]);
    let (leader, epoch) = (BrokerId(2), LeaderEpoch(7));
    for version in (0..=1).map(ApiVersion) {
        let has_keys = version.0 >= 1;
        let begin = begin_quorum_epoch::ask(&edge, (leader, epoch), Some(key(1)), &endpoints);
        let request = sent!(BeginQuorumEpochRequest, begin, version, frame);
        let known = if has_keys { endpoints.to_vec() } else { Vec::new() };
        let voter = has_keys.then_some(key(1));
        let expected = Request::BeginEpoch { leader, epoch, voter, endpoints: known.clone() };
        assert_eq!(begin_quorum_epoch::asked(&request), Ok(expected));
        let end = end_quorum_epoch::ask(&edge, (leader, epoch), &[key(3), key(1)], &endpoints);
        let request = sent!(EndQuorumEpochRequest, end, version, frame);
        let successors = [key(3), key(1)].map(|key| if has_keys { key } else { ReplicaKey { directory: None, ..key } });
        let expected = Request::EndEpoch { leader, epoch, successors: successors.to_vec(), endpoints: known };
        assert_eq!(end_quorum_epoch::asked(&request), Ok(expected));
        for answer in answers(&Body::BeginEpoch) {
            let message = begin_quorum_epoch::answer(&answer, LISTENER, version);
            let response = sent!(BeginQuorumEpochResponse, message, version, frame);
            assert_eq!(begin_quorum_epoch::heard(&edge, &response), Ok(told(&answer, has_keys)));
        }
        for answer in answers(&Body::EndEpoch) {
            let message = end_quorum_epoch::answer(&answer, LISTENER, version);
            let response = sent!(EndQuorumEpochResponse, message, version, frame);
            assert_eq!(end_quorum_epoch::heard(&edge, &response), Ok(told(&answer, has_keys)));
        }
    }
}

#[test]
fn fetches_survive_the_wire() {
    let mut frame;
    let edge = edge();
    for version in (17..=18).map(ApiVersion) {
        for known in [None, Some(Offset(40))] {
            let wanted = fetch::Place {
                replica: key(1),
                epoch: LeaderEpoch(7),
                from: place(6, 41),
                high_watermark: known,
                max_wait: Duration::from_millis(500),
                bytes_max: 1 << 20,
            };
            let request = sent!(FetchRequest, fetch::ask(&edge, wanted), version, frame);
            // A peer that cannot send its high watermark must not be woken when the high watermark changes.
            let high_watermark = if version.0 >= 18 { known } else { Some(Offset(i64::MAX)) };
            let expected = Request::Fetch {
                replica: wanted.replica,
                epoch: wanted.epoch,
                from: wanted.from,
                high_watermark,
                max_wait: wanted.max_wait,
                bytes_max: wanted.bytes_max,
            };
            assert_eq!(fetch::asked(&request, version), Ok(expected));
        }
        let from = Offset(41);
        for found in [Found::Records { from }, Found::Diverging(place(5, 30)), Found::Snapshot(place(6, 35))] {
            for answer in answers(&Body::Fetch { high_watermark: Some(Offset(40)), found }) {
                let message = fetch::answer(&answer, Records::Bytes(b"batches"), LISTENER, version);
                let response = sent!(FetchResponse, message, version, frame);
                let reply = fetch::heard(&edge, from, &response, &frame).expect("an answer");
                assert_eq!((reply.answer, &reply.bytes[..]), (answer, &b"batches"[..]));
            }
        }
    }
}

#[test]
fn snapshots_survive_the_wire() {
    let mut frame;
    let edge = edge();
    for version in (0..=1).map(ApiVersion) {
        let replica = if version.0 >= 1 { key(1) } else { ReplicaKey { directory: None, ..key(1) } };
        let (epoch, snapshot) = (LeaderEpoch(7), place(6, 35));
        let piece = fetch_snapshot::Piece { replica: key(1), epoch, snapshot, position: 10, bytes_max: 5 };
        let request = sent!(FetchSnapshotRequest, fetch_snapshot::ask(&edge, piece), version, frame);
        let expected = Request::FetchSnapshot { replica, epoch, snapshot, position: 10, bytes_max: 5 };
        assert_eq!(fetch_snapshot::asked(&request), Ok(expected));
        for answer in answers(&Body::FetchSnapshot { snapshot, position: 10, length: 5, size: 100 }) {
            let message = fetch_snapshot::answer(&answer, Records::Bytes(b"piece"), LISTENER, version);
            let response = sent!(FetchSnapshotResponse, message, version, frame);
            let reply = fetch_snapshot::heard(&edge, &response, &frame).expect("an answer");
            assert_eq!((reply.answer, &reply.bytes[..]), (told(&answer, version.0 >= 1), &b"piece"[..]));
        }
    }
}

#[test]
fn reports_of_voters_survive_the_wire() {
    let mut frame;
    let (edge, version, epoch) = (edge(), ApiVersion(0), LeaderEpoch(7));
    let voter = Voter { key: key(1), endpoints: vec![endpoint()], kraft_versions: (0, 1) };
    let request = sent!(UpdateRaftVoterRequest, update_raft_voter::ask(&edge, epoch, &voter), version, frame);
    assert_eq!(update_raft_voter::asked(&request), Ok(Request::UpdateVoter { epoch, voter }));
    for answer in answers(&Body::UpdateVoter) {
        let response = sent!(UpdateRaftVoterResponse, update_raft_voter::answer(&answer, LISTENER), version, frame);
        assert_eq!(update_raft_voter::heard(&edge, &response), Ok(answer));
    }
    assert_eq!(update_raft_voter::asked(&UpdateRaftVoterRequest::default()), Err(ErrorCode::INVALID_REQUEST));
}

#[test]
fn requests_about_anything_but_the_metadata_log_are_refused() {
    assert_eq!(vote::asked(&VoteRequest::default()), Err(ErrorCode::INVALID_REQUEST));
    assert_eq!(fetch::asked(&FetchRequest::default(), ApiVersion(18)), Err(ErrorCode::INVALID_REQUEST));
    let edge = edge();
    let piece = fetch_snapshot::Piece {
        replica: key(1),
        epoch: LeaderEpoch(1),
        snapshot: place(1, 1),
        position: 0,
        bytes_max: 1,
    };
    let mut request = fetch_snapshot::ask(&edge, piece);
    request.topics[0].partitions[0].partition = 1;
    assert_eq!(fetch_snapshot::asked(&request), Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
}
