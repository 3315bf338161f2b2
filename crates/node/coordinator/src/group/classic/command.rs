//! Commands to a classic group, and their answers.

use super::member::Protocols;
use crate::group::client::Client;
use crate::group::fault::Fault;
use std::sync::Arc;

/// A command to a classic group.
#[derive(Clone, PartialEq, Debug)]
pub enum Command {
    /// JoinGroup. The answer is sent when the join phase of the rebalance ends.
    Join(Box<Join>),
    /// SyncGroup: answered once the leader has assigned.
    Sync(Box<Sync>),
    /// Heartbeat.
    Heartbeat(Heartbeat),
    /// LeaveGroup.
    Leave(Leave),
}

impl Command {
    /// The group that it is for.
    #[must_use]
    pub fn group(&self) -> &Arc<str> {
        match self {
            Command::Join(join) => &join.group,
            Command::Sync(sync) => &sync.group,
            Command::Heartbeat(beat) => &beat.group,
            Command::Leave(leave) => &leave.group,
        }
    }
}

/// How a member names itself.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Identity {
    /// Given by the coordinator; empty for none yet.
    pub member_id: Arc<str>,
    /// `group.instance.id` of a static member (KIP-345).
    pub instance_id: Option<Arc<str>>,
}

/// The capabilities that the version of a JoinGroup request implies.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Abilities {
    /// The client rejoins with the member id that it receives (KIP-394).
    pub comes_again: bool,
    /// As the leader, the client can skip the assignment (KIP-814).
    pub skips_assignment: bool,
}

/// JoinGroup.
#[derive(Clone, PartialEq, Debug)]
pub struct Join {
    /// Group to join.
    pub group: Arc<str>,
    /// The joining member.
    pub who: Identity,
    /// An unused member id, for a member that has no id yet.
    pub fresh_id: Arc<str>,
    /// Where it joins from.
    pub client: Client,
    /// The member is removed after this time without a heartbeat.
    pub session_timeout_ms: i32,
    /// Time it gets to join again once a rebalance begins.
    pub rebalance_timeout_ms: i32,
    /// `consumer`, `connect` or another.
    pub protocol_type: Arc<str>,
    /// Protocols, the preferred first.
    pub protocols: Protocols,
    /// Why it joins, for the log (KIP-800).
    pub reason: Arc<str>,
    /// The capabilities of the request version.
    pub abilities: Abilities,
}

/// SyncGroup.
#[derive(Clone, PartialEq, Debug)]
pub struct Sync {
    /// Group.
    pub group: Arc<str>,
    /// The member that sent the request.
    pub who: Identity,
    /// Generation that it has joined.
    pub generation: i32,
    /// If present, it must match the group's (KIP-559).
    pub protocol_type: Option<Arc<str>>,
    /// If present, it must match the group's (KIP-559).
    pub protocol: Option<Arc<str>>,
    /// The assignment of each member. Only the leader sends them.
    pub assignments: Vec<(Arc<str>, Arc<[u8]>)>,
}

/// Heartbeat.
#[derive(Clone, PartialEq, Debug)]
pub struct Heartbeat {
    /// Group.
    pub group: Arc<str>,
    /// The member that sent the request.
    pub who: Identity,
    /// Generation that it is in.
    pub generation: i32,
}

/// LeaveGroup.
#[derive(Clone, PartialEq, Debug)]
pub struct Leave {
    /// Group.
    pub group: Arc<str>,
    /// The leaving members with their reasons (KIP-800). An administrator removes a static member without a member id.
    pub members: Vec<(Identity, Arc<str>)>,
}

/// The answer to a [`Command`].
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// The join phase of the rebalance has ended.
    Joined(Joined),
    /// The leader has assigned.
    Synced(Synced),
    /// Heard.
    Heard,
    /// The members that have left.
    Left(Left),
}

/// Answer to [`Join`].
#[derive(Clone, PartialEq, Debug)]
pub struct Joined {
    /// The member.
    pub member_id: Arc<str>,
    /// Generation that begins.
    pub generation: i32,
    /// Type of the group.
    pub protocol_type: Option<Arc<str>>,
    /// Protocol chosen by vote.
    pub protocol: Option<Arc<str>>,
    /// Member that assigns.
    pub leader: Arc<str>,
    /// Whether the leader keeps what is assigned (KIP-814).
    pub skip_assignment: bool,
    /// For the leader: all members.
    pub members: Vec<JoinedMember>,
}

/// A member in the JoinGroup response to the leader.
#[derive(Clone, PartialEq, Debug)]
pub struct JoinedMember {
    /// Its id.
    pub member_id: Arc<str>,
    /// `group.instance.id`.
    pub instance_id: Option<Arc<str>>,
    /// The member's metadata for the chosen protocol.
    pub metadata: Arc<[u8]>,
}

/// Answer to [`Sync`].
#[derive(Clone, PartialEq, Debug)]
pub struct Synced {
    /// Type of the group.
    pub protocol_type: Option<Arc<str>>,
    /// Protocol of the generation.
    pub protocol: Option<Arc<str>>,
    /// The member's assignment.
    pub assignment: Arc<[u8]>,
}

/// Answer to [`Leave`].
#[derive(Clone, PartialEq, Debug)]
pub struct Left {
    /// In the order of the request.
    pub members: Vec<LeftMember>,
}

/// One that wanted to leave.
#[derive(Clone, PartialEq, Debug)]
pub struct LeftMember {
    /// As the request named it.
    pub who: Identity,
    /// Whether it has left.
    pub outcome: Result<(), Fault>,
}
