//! Periodic tasks of the active controller. It fences brokers with expired sessions, and balances leaders and the
//! replicas of internal topics. It also writes no-op records, so that other nodes can measure how fresh their metadata
//! is.

use super::{Control, Draft, Leader};
use ottla_host::{Host, Monotonic};
use ottla_messages::records::metadata::{MetadataRecord, NoOpRecord};
use ottla_metadata::controller::Command;
use ottla_raft::VersionedRecord;
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::sync::Arc;
use std::time::Duration;

/// Maximum interval between checks for periodic work.
const IDLE_MAX: Duration = Duration::from_secs(3_600);
/// Backoff after a failure.
const PAUSE: Duration = Duration::from_millis(100);

/// Runs due tasks until the node stops.
pub(in crate::cluster) async fn see_to(host: Host, control: Arc<Control>) {
    while !control.membership.has_ended() {
        match control.next_duty() {
            None => control.duties.notified().await,
            Some(due) if due > host.clock.monotonic() => {
                tokio::select! {
                    biased;
                    () = control.duties.notified() => {}
                    () = host.tasks.sleep_until(due) => {}
                }
            }
            Some(_) => {
                if !fence_silent(&control).await || !do_chores(&control).await {
                    host.tasks.sleep_until(host.clock.monotonic() + PAUSE).await;
                }
                control.give_sign_of_life();
            }
        }
    }
}

/// Fences expired brokers one at a time, so that each election sees the previous one. Returns whether all were fenced.
async fn fence_silent(control: &Control) -> bool {
    while let Some((id, epoch)) = control.next_silent() {
        match control.commit(&Command::FenceBroker { id, epoch }).await {
            Ok(_) => {
                tracing::warn!(broker = id.0, "broker fenced: it has been silent too long, and others lead instead")
            }
            // The next controller takes over this duty.
            Err(refusal) if refusal.code == ErrorCode::NOT_CONTROLLER => return false,
            Err(refusal) => {
                tracing::warn!(broker = id.0, %refusal, "a silent broker could not be fenced");
                return false;
            }
        }
    }
    true
}

/// Commits the periodic commands that are due. Returns whether all succeeded.
async fn do_chores(control: &Control) -> bool {
    while let Some(command) = control.next_chore() {
        control.announce(&command).await;
        if let Err(refusal) = control.commit(&command).await {
            tracing::warn!(%refusal, ?command, "the controller could not do one of its chores; it tries again later");
            return false;
        }
        if let Command::ReassignPartitions { topics, .. } = &command {
            for (topic, partitions) in topics {
                tracing::info!(%topic, partitions = partitions.len(), "internal topic gets more replicas, because enough brokers serve now");
            }
        }
    }
    true
}

impl Control {
    /// Returns when the next periodic task is due; None unless this node is the active controller.
    fn next_duty(&self) -> Option<Monotonic> {
        let Draft::Leader(leader) = &*self.draft.lock() else { return None };
        let sign = leader.sign_of_life(self.idle_interval);
        // An idle controller with one broker still checks periodically.
        let later = self.host.clock.monotonic() + IDLE_MAX;
        // A single broker needs no rebalancing.
        let chore = (leader.image.brokers().count() > 1).then(|| leader.chores.next());
        Some([leader.sessions.next_end(), sign, chore].into_iter().flatten().fold(later, Monotonic::min))
    }

    /// Returns a broker whose session has expired, as `Sessions::expire` does. A sole broker is never returned,
    /// because no other broker could take over.
    fn next_silent(&self) -> Option<(BrokerId, i64)> {
        let Draft::Leader(leader) = &mut *self.draft.lock() else { return None };
        let silent = leader.sessions.expire(self.host.clock.monotonic());
        silent.filter(|_| leader.image.brokers().count() > 1)
    }

    /// Returns the next periodic command that is due.
    fn next_chore(&self) -> Option<Command> {
        let Draft::Leader(leader) = &mut *self.draft.lock() else { return None };
        leader.chores.due(&leader.image, self.host.clock.monotonic(), &*self.host.chance)
    }

    /// Appends a no-op record if the log has been idle and other nodes need to measure how fresh their metadata is.
    fn give_sign_of_life(&self) {
        let now = self.host.clock.monotonic();
        let mut draft = self.draft.lock();
        let (Draft::Leader(leader), Some(quorum)) = (&mut *draft, self.quorum.get()) else { return };
        if leader.sign_of_life(self.idle_interval).is_some_and(|due| due <= now) {
            leader.wrote_at = now;
            leader.next_offset = leader.next_offset.plus(1);
            let record = VersionedRecord::new(MetadataRecord::NoOp(NoOpRecord {}), 0);
            // If this append fails, later appends fail too, and their results are checked.
            drop(quorum.append(leader.epoch, vec![record]));
        }
    }
}

impl Leader {
    fn sign_of_life(&self, interval: Duration) -> Option<Monotonic> {
        let has_others = self.image.brokers().count().max(self.image.controllers().count()) > 1;
        (has_others && !interval.is_zero()).then(|| self.wrote_at + interval)
    }
}
