//! Periodic tasks of the active controller. It fences brokers with expired sessions, and balances leaders and the
//! replicas of internal topics. It also writes no-op records, so that other nodes can measure how fresh their metadata
//! is.

use super::control::Control;
use ottla_host::Host;
use ottla_metadata::controller::Command;
use std::sync::Arc;
use std::time::Duration;

/// Backoff after a failure.
const PAUSE: Duration = Duration::from_millis(100);

/// Runs due tasks until the node stops.
pub(super) async fn see_to(host: Host, control: Arc<Control>) {
    while !control.has_ended() {
        match control.next_duty() {
            None => control.duties_changed().await,
            Some(due) if due > host.clock.monotonic() => {
                tokio::select! {
                    biased;
                    () = control.duties_changed() => {}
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
