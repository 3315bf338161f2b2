//! Passes an operator's changes of a group's offsets on to a sink that keeps a copy of them.

use super::Runner;
use super::job::Job;
use crate::config::clients::Role;
use crate::{Done, Properties, TopicPartition};
use ottla_connector::plugin::SinkGroup;
use std::time::Duration;

/// A group keeps its offsets for at least a minute.
const COPY_INTERVAL: Duration = Duration::from_secs(20);

impl Runner {
    /// Updates the copy after a change of the group. `deleted` has the partitions that have lost their offsets, or None for all.
    pub(crate) async fn copy_offsets(&self, config: &Properties, deleted: Option<&[TopicPartition]>) -> Done {
        let job = Job::new(&self.0, config)?;
        let Some(copy) = job.built_in()?.code.offset_copy() else { return Ok(()) };
        let update = async {
            let group = job.sink_group().await?;
            copy.forget(&group, deleted).await?;
            copy.keep_resets(&group).await
        };
        job.context.run(job.call("copying offsets", Box::pin(update))).await
    }
}

impl Job {
    /// Copies the resets of other tools for as long as a connector is paused, because no task commits them then.
    pub(super) async fn follow_resets(&self) -> Done {
        let Some(copy) = self.built_in()?.code.offset_copy() else { return std::future::pending().await };
        let mut has_failed = false;
        let mut connected = None;
        loop {
            self.host().sleep(COPY_INTERVAL).await;
            let copied = async {
                let group = if let Some(group) = connected.take() { group } else { self.sink_group().await? };
                copy.keep_resets(connected.insert(group)).await
            };
            let failure = copied.await.err();
            if let (false, Some(fault)) = (std::mem::replace(&mut has_failed, failure.is_some()), failure) {
                let fault = self.context.conceal(fault);
                tracing::warn!(%fault, "a reset of the offsets cannot be saved: resume the connector before they expire");
            }
        }
    }

    async fn sink_group(&self) -> Done<SinkGroup> {
        Ok(SinkGroup {
            name: self.shared.sink_group(self.config()),
            consuming: self.client(Role::Consumer, &[]).await?,
            producing: self.client(Role::Producer, &[]).await?,
        })
    }
}
