//! How far each replica has come, as the leader of the quorum knows it.

use super::QuorumStatus;
use super::task::Task;
use crate::state::ids::ReplicaKey;
use crate::state::role::{Progress, Role};
use ottla_host::{Monotonic, WallClock};
use ottla_wire::ids::Offset;

/// The quorum with all of its replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Description {
    /// Where the quorum stands.
    pub status: QuorumStatus,
    /// Voters, by node id. Empty unless this node leads.
    pub voters: Vec<ReplicaStatus>,
    /// Others that fetch, by node id. Empty unless this node leads.
    pub observers: Vec<ReplicaStatus>,
}

/// How far a replica has come. Times are in ms since 1970.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicaStatus {
    /// Who.
    pub key: ReplicaKey,
    /// Where its log ends; None before its first fetch.
    pub end: Option<Offset>,
    /// When it last fetched.
    pub last_fetch_ms: Option<i64>,
    /// When it last had all that the leader had.
    pub caught_up_ms: Option<i64>,
}

impl Task {
    pub(super) fn describe(&self) -> Description {
        let status = self.channels.status.borrow().clone();
        let Role::Leader(role) = self.state.role() else {
            return Description { status, voters: Vec::new(), observers: Vec::new() };
        };
        let now = (self.host.clock.monotonic(), self.host.clock.wall());
        let own = self.state.me().id;
        let voters = role.voters.values().map(|voter| {
            let status = replica(voter, now);
            if voter.key.id == own { itself(status, self.state.log().end, now.1) } else { status }
        });
        let observers = role.observers.values().map(|observer| replica(observer, now));
        Description { status, voters: voters.collect(), observers: observers.collect() }
    }
}

fn replica(progress: &Progress, (now, wall): (Monotonic, WallClock)) -> ReplicaStatus {
    let shown = |at: Monotonic| wall.0 - i64::try_from(now.since(at).as_millis()).unwrap_or(i64::MAX);
    ReplicaStatus {
        key: progress.key,
        end: progress.end,
        last_fetch_ms: progress.last_fetch.map(shown),
        caught_up_ms: progress.caught_up.map(shown),
    }
}

/// The leader never fetches, and has all that it has.
fn itself(status: ReplicaStatus, end: Offset, now: WallClock) -> ReplicaStatus {
    ReplicaStatus { end: Some(end), last_fetch_ms: Some(now.0), caught_up_ms: Some(now.0), ..status }
}
