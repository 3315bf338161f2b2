//! Pauses a leader before a planned change; `state/pause.rs` has the reason.
//!
//! Batches wait in the queue meanwhile, so their producers use up no retries. They are refused once the successor is known, or
//! written in order if the pause ends without a change.

use super::Partition;
use ottla_host::Monotonic;
use ottla_wire::ids::BrokerId;

impl Partition {
    /// Stops appending until the leader epoch ends, at most until `until`. Returns false if this replica needs no pause.
    pub async fn pause(&self, until: Monotonic) -> bool {
        if !self.queue.when_free(self, |writer| writer.replica.pause(until)).await {
            return false;
        }
        let this = self.this.clone();
        let ended = self.tasks.sleep_until(until);
        let resume = async move {
            ended.await;
            if let Some(partition) = this.upgrade() {
                partition.queue.unpark();
                partition.write_queued();
            }
        };
        self.tasks.spawn("end of a leader's pause", Box::pin(resume));
        true
    }

    /// Returns a possible successor that lacks records of this leader.
    pub async fn successor_behind(&self) -> Option<BrokerId> {
        self.leads().ok()?;
        self.queue.when_free(self, |writer| writer.replica.successor_behind(self.view.end())).await
    }
}
