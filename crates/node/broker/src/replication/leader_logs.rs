//! Queries whether a leader's log holds the records that this broker has stored in an earlier or the present leader epoch.
//!
//! One broker writes all records of an epoch. So two logs of a partition with a record of one epoch at one offset are equal up to there.

use crate::peers::brokers::Brokers;
use crate::peers::epoch_ends;
use ottla_host::Monotonic;
use ottla_metadata::survey::{LogEnd, Question};
use ottla_replica::fetch::PartitionId;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use std::collections::BTreeMap;

/// What a leader reports of its log.
#[derive(Clone, Copy)]
pub(super) struct LeaderLog {
    pub(super) asked: LeaderEpoch,
    pub(super) epoch_end: LogEnd,
    pub(super) start: Offset,
    pub(super) watermark: Offset,
}

impl LeaderLog {
    /// Returns whether the epoch of the question reaches `offset`. Every epoch before the log start seems to end at that start,
    /// so such an end proves nothing.
    pub(super) fn holds(&self, offset: Offset) -> bool {
        let LogEnd { epoch, end } = self.epoch_end;
        epoch == self.asked && end >= offset && end > self.start
    }
}

/// Returns the logs that the leader has reported. Returns None if it does not respond.
pub(super) async fn query(
    brokers: &Brokers,
    leader: BrokerId,
    questions: BTreeMap<PartitionId, Question>,
    deadline: Monotonic,
) -> Option<BTreeMap<PartitionId, LeaderLog>> {
    let request = epoch_ends::request(&Vec::from_iter(questions.values().copied()));
    let connection = brokers.connection_until(leader, deadline).await?;
    let reply = connection.call(&request, Some(epoch_ends::VERSION), deadline).await.ok()?;
    let mut logs = BTreeMap::new();
    for topic in &reply.body().ok()?.responses {
        for data in &topic.partitions {
            let id = PartitionId { topic: topic.topic_id, index: PartitionIndex(data.partition_index) };
            let Ok(Some(epoch_end)) = epoch_ends::found(data) else { continue };
            let asked = questions.get(&id)?.epoch;
            let start = Offset(data.log_start_offset);
            logs.insert(id, LeaderLog { asked, epoch_end, start, watermark: Offset(data.high_watermark) });
        }
    }
    Some(logs)
}

#[cfg(test)]
mod tests {
    use super::{LeaderEpoch, LeaderLog, LogEnd, Offset};

    #[test]
    fn leader_holds_a_batch_only_within_the_epoch_of_the_batch() {
        let holds = |epoch, end, start| {
            let epoch_end = LogEnd { epoch: LeaderEpoch(epoch), end: Offset(end) };
            LeaderLog { asked: LeaderEpoch(3), epoch_end, start: Offset(start), watermark: Offset(99) }
                .holds(Offset(10))
        };
        assert!(holds(3, 10, 0));
        assert!(!holds(3, 8, 0));
        assert!(!holds(2, 20, 0));
        assert!(!holds(3, 20, 20));
    }
}
