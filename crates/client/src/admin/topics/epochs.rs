//! Where a leader epoch ends in the log of a partition's leader (KIP-320).

use crate::admin::{Admin, Describe, boxed, item, missing, read};
use crate::cluster::{RequestError, Route};
use crate::partition::TopicPartition;
use ottla_messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};

/// A leader epoch of a partition. If it ends before a record that was read in it, the log was truncated.
#[derive(Clone, Debug)]
pub struct LogEpoch {
    place: TopicPartition,
    epoch: i32,
    current_epoch: i32,
}

/// The end of a leader epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EpochEnd {
    /// The wanted epoch, or else the one before it in the log.
    pub epoch: i32,
    /// The offset behind its last record.
    pub offset: i64,
}

impl LogEpoch {
    /// This leader epoch of this partition.
    #[must_use]
    pub fn of(place: TopicPartition, epoch: i32) -> LogEpoch {
        LogEpoch { place, epoch, current_epoch: -1 }
    }

    /// Makes a broker refuse unless it leads in this epoch. The default, -1, accepts any.
    #[must_use]
    pub fn led_in(self, current_epoch: i32) -> LogEpoch {
        LogEpoch { current_epoch, ..self }
    }
}

impl Describe for LogEpoch {
    /// None if the leader does not know the epoch. A refusal is not retried.
    type Description = Option<EpochEnd>;

    fn describe(self, admin: &Admin) -> impl Future<Output = Result<Option<EpochEnd>, RequestError>> + Send {
        boxed(async move {
            let LogEpoch { place, epoch: leader_epoch, current_epoch: current_leader_epoch } = self;
            let partition = place.partition;
            let partitions = vec![OffsetForLeaderPartition { partition, current_leader_epoch, leader_epoch }];
            let topics = vec![OffsetForLeaderTopic { topic: place.topic.as_str().into(), partitions }];
            let request = OffsetForLeaderEpochRequest { replica_id: -1, topics };
            let reply = admin.client.call(&Route::Leader(place.topic.clone(), partition), &request).await?;
            let topics = read(&reply)?.topics;
            let subject = format!("partition {place}");
            let found = topics.first().and_then(|topic| topic.partitions.first()).ok_or_else(|| missing(&subject))?;
            item(subject, found.error_code, None)?;
            let is_known = leader_epoch >= 0 && found.end_offset >= 0;
            Ok(is_known.then_some(EpochEnd { epoch: found.leader_epoch, offset: found.end_offset }))
        })
    }
}
