//! What an assignor of the classic protocol is: a member that leads its group shares out the partitions by it.

use super::bytes;
use super::{Partitions, Strategy, Topics};
use ottla_host::{BoxFuture, CollectTree};
use ottla_wire::EncodeError;
use std::collections::{BTreeMap, BTreeSet};

/// What each member gets, as SyncGroup sends it.
pub type Assignments = BTreeMap<String, Vec<u8>>;

/// An assignor. Kafka's own are [`Strategy`]; others are for layers such as Streams.
pub trait Assignor: Send + Sync {
    /// The name in JoinGroup. All members of a group need one assignor in common.
    fn name(&self) -> &str;

    /// Whether members read on while the group changes. They give up a partition before another member gets it.
    fn is_cooperative(&self) -> bool;

    /// Returns data for the leader's assignor. It is asked for at every join.
    fn user_data(&self, member: &Standing<'_>) -> Option<Vec<u8>>;

    /// Shares out the partitions among `members`. `topics` has the partitions of all topics that they subscribe to.
    ///
    /// # Errors
    /// The text ends the membership.
    fn assign<'a>(
        &'a self,
        members: &'a [Subscriber],
        topics: &'a Topics,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Share>, String>>;

    /// Returns the protocol type of the group. The coordinator refuses members of another type.
    fn protocol_type(&self) -> &str {
        bytes::CONSUMERS
    }

    /// Whether user data are the whole member metadata and the whole assignment, in a format of the group's own. Each member
    /// then owns partition 0 of the group's name, which stands for its assignment and is revoked before a rebalance.
    fn is_raw(&self) -> bool {
        false
    }

    /// Learns what this member has got, before its owner does.
    fn assigned(&self, share: &Share, generation: i32) {
        let _ = (share, generation);
    }
}

/// A member when it joins.
#[derive(Clone, Copy, Debug)]
pub struct Standing<'a> {
    /// Topics that it reads.
    pub topics: &'a [String],
    /// Partitions that it reads on while the group changes.
    pub owned: &'a Partitions,
    /// Its generation; -1 if it is in none.
    pub generation: i32,
    /// Its last assignment, and the generation of that.
    pub last: &'a (Partitions, i32),
}

/// A member as its leader sees it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Subscriber {
    /// Its id.
    pub member: String,
    /// `group.instance.id` of a static member.
    pub instance: Option<String>,
    /// Its `client.rack`.
    pub rack: Option<String>,
    /// The topics it reads.
    pub topics: BTreeSet<String>,
    /// What it says it reads or has read.
    pub owned: Partitions,
    /// In which generation; -1 in none.
    pub generation: i32,
    /// Data of its assignor.
    pub user_data: Vec<u8>,
}

/// What a member gets.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Share {
    /// Partitions to read.
    pub partitions: Partitions,
    /// Data for its assignor.
    pub user_data: Vec<u8>,
}

impl Assignor for Strategy {
    fn name(&self) -> &str {
        Strategy::name(*self)
    }

    fn is_cooperative(&self) -> bool {
        Strategy::is_cooperative(*self)
    }

    fn user_data(&self, member: &Standing<'_>) -> Option<Vec<u8>> {
        bytes::user_data(*self, member.last)
    }

    fn assign<'a>(
        &'a self,
        members: &'a [Subscriber],
        topics: &'a Topics,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Share>, String>> {
        Box::pin(std::future::ready(Ok(self.share_out(members, topics))))
    }
}

impl Strategy {
    /// Shares out the partitions by what the members have told of their history.
    pub fn share_out(self, members: &[Subscriber], topics: &Topics) -> BTreeMap<String, Share> {
        let members: Vec<Subscriber> = members.iter().map(|member| bytes::with_history(self, member)).collect();
        let shares = self.assign(&members, topics).into_iter();
        let share = |partitions| Share { partitions, user_data: Vec::new() };
        shares.map(|(member, partitions)| (member, share(partitions))).collect_tree()
    }
}

/// Writes what each member gets.
pub fn assignments(shares: &BTreeMap<String, Share>) -> Result<Assignments, EncodeError> {
    shares.iter().map(|(member, share)| Ok((member.clone(), bytes::assignment(share)?))).collect()
}
