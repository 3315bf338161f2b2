//! Ends of logs for a caller that takes a copy for whole once it has reached them.

use super::log_offsets::{At, LogOffsets};
use crate::admin::{Admin, ByPartition, Describe, boxed, missing};
use crate::cluster::{CheckGoal, RequestError};
use crate::partition::TopicPartition;
use ottla_host::CollectTree;
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use std::fmt;

/// The ends of partitions, each from a leader that its other replicas are asked to confirm. They have 3 s to respond.
#[derive(Clone, Debug)]
pub struct TrueEnds(LogOffsets);

/// The end of a partition.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TrueEnd {
    /// The high watermark. Without a doubt, all records that were committed before the call are below it.
    pub offset: i64,
    /// The broker that has given it.
    pub leader: BrokerId,
    /// The epoch in which that broker leads.
    pub leader_epoch: LeaderEpoch,
    /// Why a successor of that broker may have more records.
    pub doubt: Option<LeaderDoubt>,
}

/// Replicas that have not confirmed a leader. They may be down, or they may have gone on without it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LeaderDoubt {
    leader: BrokerId,
    silent: Vec<BrokerId>,
}

impl TrueEnds {
    /// The ends of these partitions.
    pub fn of(partitions: impl IntoIterator<Item = TopicPartition>) -> TrueEnds {
        TrueEnds(LogOffsets::of(partitions, At::Latest))
    }
}

impl Describe for TrueEnds {
    type Description = ByPartition<TrueEnd>;

    fn describe(self, admin: &Admin) -> impl Future<Output = Result<Self::Description, RequestError>> + Send {
        boxed(async move {
            let (offsets, mut leaders) = self.0.ask(admin, Some(CheckGoal::Confirmation)).await?;
            let ends = offsets.into_iter().map(|(place, found)| {
                let end = found.and_then(|found| {
                    let checked = leaders.remove(&place).and_then(|checked| Some((found?, checked.id?, checked)));
                    let (found, leader, checked) = checked.ok_or_else(|| missing(format_args!("partition {place}")))?;
                    let doubt = (!checked.silent.is_empty()).then_some(LeaderDoubt { leader, silent: checked.silent });
                    Ok(TrueEnd { offset: found.offset, leader, leader_epoch: checked.epoch, doubt })
                });
                (place, end)
            });
            Ok(ends.collect_tree())
        })
    }
}

impl fmt::Display for LeaderDoubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let silent: Vec<String> = self.silent.iter().map(|broker| format!("broker {broker}")).collect();
        write!(f, "{} did not confirm that broker {} still leads", silent.join(" and "), self.leader)
    }
}
