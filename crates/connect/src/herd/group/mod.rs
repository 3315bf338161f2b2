//! Membership in the group of workers. A standalone worker is the leader of a group without others.

mod protocol;

use super::view::{Leader, Plan};
use super::{Herd, Outcome, RETRY_PAUSE, Refusal};
use crate::options::GroupSettings;
use ottla_client::group::{Change, MemberError, Membership, Timeouts};
use ottla_host::CollectTree;
use ottla_wire::ErrorCode;
use protocol::{Protocol, jobs_of};
use std::sync::Arc;
use std::time::Duration;

/// A worker learns of a rebalance from a heartbeat, so the interval delays every start and every takeover of a task.
const HEARTBEAT_INTERVAL_MAX: Duration = Duration::from_millis(500);

pub(super) struct Group {
    herd: Arc<Herd>,
    /// None in a standalone worker.
    membership: Option<Membership>,
}

impl Group {
    pub(super) fn join(herd: &Arc<Herd>) -> Group {
        let join = |group: &GroupSettings| {
            let heartbeat = group.heartbeat_interval.min(HEARTBEAT_INTERVAL_MAX);
            let timeouts = Timeouts { session: group.session_timeout, heartbeat, rebalance: group.rebalance_timeout };
            herd.client.join(&group.id, timeouts, Arc::new(Protocol::new(herd.clone(), group.rebalance_delay)))
        };
        Group { herd: herd.clone(), membership: herd.options.group().map(join) }
    }

    /// Runs what the group assigns. Returns only if the group does not accept this worker.
    pub(super) async fn take_part(&mut self) -> Refusal {
        loop {
            let Some(membership) = &self.membership else {
                self.assign_to_itself().await;
                self.herd.rebalance.notified().await;
                continue;
            };
            let change = tokio::select! {
                biased;
                change = membership.next() => change,
                () = self.herd.rebalance.notified() => {
                    membership.rejoin("the leader has a new assignment");
                    continue;
                }
            };
            let handled = match change {
                Ok(change) => self.apply(change).await,
                Err(error) => self.join_again(error).await,
            };
            if let Err(refusal) = handled {
                return refusal;
            }
        }
    }

    /// The next call of `Membership::next` confirms the change, so no other worker gets a job before it has stopped here.
    async fn apply(&self, change: Change) -> Outcome {
        let herd = &self.herd;
        match change {
            Change::Assigned(partitions) => {
                // Only now, because an open transaction of a dead leader blocks readers until the new leader aborts it.
                if !herd.is_ready() {
                    tokio::try_join!(herd.configs.catch_up(), herd.statuses.catch_up())?;
                }
                herd.acquire(jobs_of(&partitions));
            }
            Change::Revoked(partitions) => {
                let revoked = jobs_of(&partitions);
                herd.release(|job| revoked.contains(job)).await;
            }
            Change::Lost => {
                tracing::warn!("the worker has lost its session; it stops its tasks and joins the group again");
                herd.resign();
                herd.release(|_| true).await;
            }
        }
        Ok(())
    }

    async fn join_again(&mut self, error: MemberError) -> Outcome {
        if let MemberError::Refused { group, code: ErrorCode::INCONSISTENT_GROUP_PROTOCOL } = &error {
            return Err(Refusal::Failed(format!(
                "Group {group} has members of another kind, such as Java workers, and cannot mix them with Ottla's. Stop all of \
                 them first, or choose another group.id. A killed worker stays a member for its session.timeout.ms."
            )));
        }
        if !self.herd.is_ready() {
            return Err(Refusal::Failed(format!("Failed to join the group of workers: {error}")));
        }
        tracing::error!(%error, "the worker cannot stay in its group");
        self.apply(Change::Lost).await?;
        self.herd.host.sleep(RETRY_PAUSE).await;
        *self = Group::join(&self.herd);
        Ok(())
    }

    async fn assign_to_itself(&self) {
        let herd = &self.herd;
        let jobs = herd.jobs_with_classes();
        herd.release(|job| !jobs.contains_key(job)).await;
        let holders = jobs.keys().map(|job| (job.clone(), herd.url.clone())).collect_tree();
        let plan = Arc::new(Plan { jobs, holders, due: None });
        herd.view.send_modify(|view| view.leader = Leader::This(plan.clone()));
        herd.acquire(plan.jobs.keys().cloned().collect_tree());
    }

    pub(super) async fn leave(self) {
        if let Some(membership) = self.membership {
            membership.leave().await;
        }
    }
}
