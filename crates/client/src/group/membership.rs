//! Membership in a group that shares out other work than partitions of topics. A task is named like a partition.

use super::{Assignor, Closing, Desk, Effect, GroupMember, Member, MemberError, MemberSettings, Partitions, Protocol};
use crate::client::Client;
use std::sync::Arc;
use std::time::Duration;

/// The timeouts of a member.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// `session.timeout.ms`.
    pub session: Duration,
    /// `heartbeat.interval.ms`.
    pub heartbeat: Duration,
    /// `rebalance.timeout.ms`.
    pub rebalance: Duration,
}

/// A decision of the group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// All work that this member has from now on. It comes after every rebalance.
    Assigned(Partitions),
    /// Work to stop. Other members get it after the next call of [`Membership::next`].
    Revoked(Partitions),
    /// Other members may have all work already: the coordinator has removed this member, or was unreachable for a session.
    Lost,
}

/// A member of a group. Dropping it leaves the group in the background.
pub struct Membership {
    desk: Arc<Desk>,
    _client: Client,
}

impl Client {
    /// Joins a group in the background. The assignor names its protocol type and shares out the work.
    pub fn join(&self, group: &str, timeouts: Timeouts, assignor: Arc<dyn Assignor>) -> Membership {
        self.start_member(group, None, timeouts, assignor)
    }

    /// Like [`join`](Self::join), as a static member. After a crash, a member with the same `instance` takes its place at once.
    pub fn join_as(&self, group: &str, instance: &str, timeouts: Timeouts, assignor: Arc<dyn Assignor>) -> Membership {
        self.start_member(group, Some(instance), timeouts, assignor)
    }

    fn start_member(
        &self,
        group: &str,
        instance: Option<&str>,
        timeouts: Timeouts,
        assignor: Arc<dyn Assignor>,
    ) -> Membership {
        let desk = Arc::new(Desk::new(group, instance));
        let settings = MemberSettings {
            streams: None,
            group: group.to_owned(),
            instance: instance.map(str::to_owned),
            rack: None,
            protocol: Protocol::Classic,
            remote_assignor: None,
            session_timeout: timeouts.session,
            heartbeat_interval: timeouts.heartbeat,
            poll_interval: timeouts.rebalance,
            assignors: vec![assignor],
        };
        desk.subscribe(Vec::new());
        let member = Member::new(self.cluster().clone(), settings, desk.clone());
        // The task ends by itself when the member has left its group.
        drop(self.cluster().host().tasks.spawn("group member", member.run()));
        Membership { desk, _client: self.clone() }
    }
}

impl Membership {
    /// Confirms the previous change and waits for the next. Dropping the future loses nothing.
    ///
    /// # Errors
    /// The group refuses this member. The membership is over then.
    pub async fn next(&self) -> Result<Change, MemberError> {
        loop {
            match self.desk.begin() {
                Some(Effect::Assign(work)) => return Ok(Change::Assigned(work)),
                Some(Effect::Revoke(work)) => return Ok(Change::Revoked(work)),
                Some(Effect::Lose(_)) => return Ok(Change::Lost),
                None => {}
            }
            if let Some(error) = self.desk.failure() {
                return Err(error);
            }
            self.desk.owner.notified().await;
        }
    }

    /// Joins again, because the work or this member's user data have changed.
    pub fn rejoin(&self, reason: &str) {
        self.desk.rejoin(reason);
    }

    /// Returns the member's id and generation.
    #[must_use]
    pub fn identity(&self) -> GroupMember {
        self.desk.identity()
    }

    /// Leaves the group, so that other members get the work at once.
    pub async fn leave(&self) {
        self.desk.close(Closing::Leave);
        self.desk.ended().await;
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.desk.close(Closing::Leave);
    }
}
