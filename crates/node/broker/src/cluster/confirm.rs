//! Confirms that this broker's metadata is current. A node that is cut off goes on with what it knew, also as the leader
//! of the quorum, so it checks with the controller before it changes an object store or gives offsets of transactions.

use super::channel::NoAnswer;
use super::peers::TOPIC;
use super::{ActiveController, Cluster};
use ottla_host::Monotonic;
use ottla_messages::describe_quorum::{
    DescribeQuorumRequest, RequestPartitionData, RequestTopicData, ResponsePartitionData,
};
use ottla_wire::ids::{BrokerId, Offset};
use ottla_wire::{DecodeError, ErrorCode};
use std::collections::BTreeSet;
use std::time::Duration;

/// A node counts as alive if its last metadata fetch is at most this old. It sends one at least every 500 ms, and by
/// default a voter bears a silent leader for 2 s.
const FRESH_MS: i64 = 1_500;
/// How long a client's request waits for the controller, if there is another proof.
const SOON: Duration = Duration::from_millis(500);

/// Why the active controller has confirmed nothing.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unconfirmed {
    #[error(transparent)]
    NoAnswer(#[from] NoAnswer),
    #[error("its response cannot be read: {0}")]
    Unreadable(#[from] DecodeError),
    #[error("it refuses DescribeQuorum, which needs the right Describe on the cluster")]
    Denied,
    #[error("it refuses: {0}")]
    Refused(ErrorCode),
    #[error("most voters do not follow it")]
    NoMajority,
    #[error("its metadata has not arrived")]
    Behind,
}

/// The quorum as its leader sees it.
pub(crate) struct QuorumView {
    /// The nodes that it has just heard from.
    pub(crate) fresh: BTreeSet<BrokerId>,
    /// The end of the committed metadata. None if the leader is new, or if it may have a successor.
    end: Option<Offset>,
}

impl QuorumView {
    pub(crate) async fn ask(controller: &ActiveController, deadline: Monotonic) -> Result<QuorumView, Unconfirmed> {
        let partitions = vec![RequestPartitionData { partition_index: 0 }];
        let request = DescribeQuorumRequest { topics: vec![RequestTopicData { topic_name: TOPIC.into(), partitions }] };
        let reply = controller.call(&request, deadline).await?;
        let response = reply.body()?;
        let quorum = response.topics.first().and_then(|topic| topic.partitions.first());
        let code = ErrorCode::from_code(quorum.map_or(response.error_code, |quorum| quorum.error_code));
        if code == ErrorCode::CLUSTER_AUTHORIZATION_FAILED {
            return Err(Unconfirmed::Denied);
        }
        quorum.filter(|_| !code.is_error()).map(QuorumView::of).ok_or(Unconfirmed::Refused(code))
    }

    /// The leader's own entry has the time of its clock.
    fn of(quorum: &ResponsePartitionData<'_>) -> QuorumView {
        let voters = &quorum.current_voters;
        let nodes = || voters.iter().chain(&quorum.observers).filter(|node| node.last_fetch_timestamp >= 0);
        let now = nodes().find(|node| node.replica_id == quorum.leader_id).map(|own| own.last_fetch_timestamp);
        let is_fresh = |time: i64| time >= 0 && now.is_some_and(|now| (now - time).abs() <= FRESH_MS);
        let following = voters.iter().filter(|voter| is_fresh(voter.last_fetch_timestamp)).count();
        let fresh = nodes().filter(|node| is_fresh(node.last_fetch_timestamp));
        QuorumView {
            fresh: fresh.map(|node| BrokerId(node.replica_id)).collect(),
            end: (quorum.high_watermark > 0 && 2 * following > voters.len()).then_some(Offset(quorum.high_watermark)),
        }
    }
}

impl Cluster {
    /// Returns when this broker has applied all that the quorum had committed before this call.
    pub(crate) async fn catch_up(&self) -> Result<(), Unconfirmed> {
        // A heartbeat has the same time, so every broker that keeps its session can succeed.
        let timeout = self.config.quorum.heartbeat_timeout();
        let quorum = QuorumView::ask(&self.confirming, self.host.clock.monotonic() + timeout).await?;
        let end = quorum.end.ok_or(Unconfirmed::NoMajority)?;
        let followed = self.host.within(timeout, self.control.membership.until_followed(end.plus(-1))).await;
        followed.and_then(Result::ok).ok_or(Unconfirmed::Behind)
    }

    /// Returns whether [`Cluster::catch_up`] succeeds without a long wait. A controller that is known to be silent is
    /// not asked.
    pub(crate) async fn catches_up_soon(&self) -> bool {
        self.control.membership.controller_silence(self.host.clock.monotonic()) < SOON
            && matches!(self.host.within(SOON, self.catch_up()).await, Some(Ok(())))
    }
}

#[cfg(test)]
mod tests {
    use super::{Offset, QuorumView, ResponsePartitionData};
    use ottla_messages::describe_quorum::ReplicaState;

    #[test]
    fn leader_knows_the_end_only_while_most_voters_fetch() {
        let node = |replica_id, time| ReplicaState { replica_id, last_fetch_timestamp: time, ..Default::default() };
        let end = |fetches: &[i64]| {
            let quorum = ResponsePartitionData {
                leader_id: 1,
                high_watermark: 7,
                current_voters: (1..).zip(fetches).map(|(id, time)| node(id, *time)).collect(),
                observers: vec![node(2, 9_000), node(8, 9_000)],
                ..Default::default()
            };
            QuorumView::of(&quorum).end
        };
        assert_eq!(end(&[9_000]), Some(Offset(7)));
        assert_eq!(end(&[9_000, 8_400, -1]), Some(Offset(7)));
        assert_eq!(end(&[9_000, 7_000, 7_000]), None);
        assert_eq!(end(&[9_000, 9_000, 7_000, -1]), None);
    }
}
