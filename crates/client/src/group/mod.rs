//! Membership in a consumer group: two pure machines, one for each protocol, and the bytes that members exchange.
//!
//! `due` and `request` of a machine return what to send to the coordinator and when. `step` takes the answer in and returns
//! effects for the owner of the positions. Time is a `Duration` since the membership began.

mod assignor;
mod assignors;
mod bytes;
mod classic;
mod consumer;
mod desk;
mod kind;
mod member;
mod membership;
mod offset_fetch;
mod offsets;
mod requests;
mod streams;

pub use assignor::{Assignments, Assignor, Share, Standing, Subscriber, assignments};
pub use assignors::{Assignment, Strategy, Topics};
pub use bytes::{CONSUMERS, read_assignment, subscriber, subscription};
pub use classic::Classic;
pub use consumer::Consumer;
pub(crate) use desk::Desk;
pub use member::MemberError;
pub(crate) use member::{Member, MemberSettings, Protocol};
pub use membership::{Change, Membership, Timeouts};
pub(crate) use offset_fetch::OffsetFetch;
pub use offsets::Committed;
pub(crate) use offsets::{Reading, commit, committed, is_deleted, topic_id};
pub use streams::StreamsMember;

use crate::partition::TopicPartition;
use ottla_wire::error::ErrorCode;
use std::collections::BTreeSet;
use std::time::Duration;

/// Partitions, by topic and number.
pub type Partitions = BTreeSet<TopicPartition>;

/// A request to the coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// JoinGroup.
    Join {
        /// Empty at first.
        member: String,
        /// Generation of the member; -1 if it is in none.
        generation: i32,
        /// Partitions that the member reads on while the group changes.
        owned: Partitions,
        /// Last assignment of the member, and its generation.
        last: (Partitions, i32),
    },
    /// None to the coordinator: the member leads, and its assignor has to share out the partitions.
    Assign {
        /// The new generation.
        generation: i32,
        /// The chosen assignor.
        protocol: String,
        /// All members.
        members: Vec<Subscriber>,
    },
    /// SyncGroup.
    Sync {
        /// Member id from the answer to JoinGroup.
        member: String,
        /// Generation from the answer to JoinGroup.
        generation: i32,
        /// The chosen assignor.
        protocol: String,
        /// What each member gets, if this member leads.
        assignments: Assignments,
    },
    /// Heartbeat of the classic protocol.
    Beat {
        /// The member.
        member: String,
        /// Its generation.
        generation: i32,
    },
    /// ConsumerGroupHeartbeat.
    Heartbeat {
        /// Epoch of the member; 0 joins.
        epoch: i32,
        /// Partitions that the member reads; None if the coordinator knows them.
        owned: Option<Partitions>,
        /// Whether to send the subscription.
        subscribe: bool,
    },
    /// LeaveGroup.
    Leave {
        /// The member.
        member: String,
    },
}

/// Whether a member leaves its group when it closes. One that stays keeps its partitions until its session ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Closing {
    /// A static member stays, so that it may come back; any other leaves.
    #[default]
    Usual,
    /// It leaves.
    Leave,
    /// It stays.
    Stay,
}

impl Closing {
    fn leaves(self, is_static: bool) -> bool {
        match self {
            Closing::Usual => !is_static,
            Closing::Leave => true,
            Closing::Stay => false,
        }
    }
}

/// An answer of the coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// To JoinGroup.
    Joined {
        /// This member's id.
        member: String,
        /// The new generation.
        generation: i32,
        /// The assignor that all members share.
        protocol: String,
        /// All members with their subscriptions, if this member leads.
        members: Option<Vec<Subscriber>>,
    },
    /// To [`Request::Assign`]: what each member gets.
    Shared(Assignments),
    /// To SyncGroup: the partitions of this member.
    Synced(Partitions),
    /// To Heartbeat: nothing new.
    Beaten,
    /// To ConsumerGroupHeartbeat.
    Heartbeat {
        /// The member's epoch.
        epoch: i32,
        /// Time until the next heartbeat.
        interval: Duration,
        /// Partitions of this member, if they have changed.
        assignment: Option<Partitions>,
    },
    /// An error, to any request.
    Refused {
        /// The reason.
        error: ErrorCode,
        /// Id for a member that has to join again with it.
        member: String,
    },
}

/// What the owner of the positions has to do, in this order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Commit the positions of these partitions, then stop reading them.
    Revoke(Partitions),
    /// Stop reading and commit nothing, because other members may read all partitions already.
    Lose(Loss),
    /// Read these partitions, from the group's offsets.
    Assign(Partitions),
}

/// Why a member is out of its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Loss {
    /// The coordinator has removed the member.
    Gone,
    /// The member has left, because its owner has shown no progress for `max.poll.interval.ms`.
    Late,
}

/// A member as offsets are committed and fetched.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Identity {
    /// The member's id; empty outside of the group.
    pub member: String,
    /// Its generation or epoch; -1 outside of the group.
    pub generation: i32,
}

/// A member as others have to name it: commits, and offsets in a transaction.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GroupMember {
    /// `group.id`.
    pub group: String,
    /// Generation of a classic member, epoch of a KIP-848 member; -1 outside of the group.
    pub generation: i32,
    /// The member's id; empty outside of the group.
    pub member: String,
    /// `group.instance.id` of a static member.
    pub instance: Option<String>,
}

#[cfg(test)]
mod tests;
