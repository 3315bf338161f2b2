//! A member of a streams group: one thread of an application instance.

use crate::group::client::Client;
use crate::group::streams::tasks::{TaskId, Tasks};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The member epoch with which a member joins.
pub(in crate::group::streams) const JOIN_EPOCH: i32 = 0;
/// The member epoch with which a member leaves.
pub(in crate::group::streams) const LEAVE_EPOCH: i32 = -1;
/// The member epoch of a static member that has left and will come back.
pub(in crate::group::streams) const STATIC_LEAVE_EPOCH: i32 = -2;

/// How far a member has reconciled, with the numbers of its record.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum MemberState {
    /// It has all tasks of its epoch.
    #[default]
    Stable = 1,
    /// It has to release tasks before it gets a new epoch.
    Unrevoked = 2,
    /// It waits for tasks that others still hold.
    Unreleased = 3,
    /// A later release has written a state that is not known here.
    Unknown = 127,
}

impl MemberState {
    pub(super) fn of_number(number: i8) -> MemberState {
        let known = [MemberState::Stable, MemberState::Unrevoked, MemberState::Unreleased];
        known.into_iter().find(|state| *state as i8 == number).unwrap_or(MemberState::Unknown)
    }
}

/// Where an application instance serves interactive queries.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    /// Its host name.
    pub host: Arc<str>,
    /// Its port.
    pub port: u16,
}

/// A member, as its two records describe it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Member {
    /// The id that it has chosen.
    pub id: Arc<str>,
    /// `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// `client.rack`.
    pub rack: Option<Arc<str>>,
    /// The client.
    pub client: Client,
    /// How long it may take to release tasks.
    pub rebalance_ms: i32,
    /// The epoch of the topology that it runs.
    pub topology_epoch: i32,
    /// Id of its application instance.
    pub process: Arc<str>,
    /// `application.server`.
    pub endpoint: Option<Endpoint>,
    /// `client.tag.*`.
    pub tags: BTreeMap<Arc<str>, Arc<str>>,
    /// Its member epoch.
    pub epoch: i32,
    /// Its member epoch before the last step, which it still has if the response was lost.
    pub previous_epoch: i32,
    /// How far it has reconciled.
    pub state: MemberState,
    /// The tasks that it may run. A task has one role here.
    pub assigned: Tasks,
    /// The tasks that it has to release, and may still run.
    pub revoking: Tasks,
    /// The epoch in which it got each active task of `assigned` and `revoking`.
    pub since: BTreeMap<TaskId, i32>,
}

impl Member {
    /// Returns a member about which nothing is known yet.
    pub(in crate::group::streams) fn new(id: Arc<str>) -> Member {
        Member { id, rebalance_ms: -1, topology_epoch: -1, ..Member::default() }
    }

    /// Returns whether the member has finished its step of this epoch.
    pub(in crate::group::streams) fn is_reconciled_to(&self, target_epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == target_epoch
    }
}
