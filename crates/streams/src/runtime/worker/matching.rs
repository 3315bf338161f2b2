//! Topics that appear while the application runs, and match the pattern of a source.

use super::joining::topics_of;
use super::{Shared, Worker};
use crate::runtime::settings::Role;
use crate::runtime::writer::Ending;
use crate::runtime::{ShapeError, StreamsError, topics};
use ottla_host::Monotonic;
use std::time::Duration;

/// Time between two looks at the topics, unless `metadata.max.age.ms` says something else.
const METADATA_AGE_MS: u64 = 300_000;

/// What a worker knows of the topics that match.
pub(super) struct Matching {
    look_at: Monotonic,
    /// How often topics had changed when its tasks began.
    changes: usize,
}

impl Matching {
    /// The start has just looked.
    pub(super) fn new(shared: &Shared) -> Matching {
        let look_at = shared.host.clock.monotonic() + metadata_age(shared);
        Matching { look_at, changes: shared.common.shape.changes() }
    }
}

fn metadata_age(shared: &Shared) -> Duration {
    let age = shared.given.of_client(Role::Consumer, "metadata.max.age.ms").and_then(|text| text.parse().ok());
    Duration::from_millis(age.unwrap_or(METADATA_AGE_MS))
}

impl Worker {
    /// Has the tasks begin again with the topics that match now, if these have changed. The first worker of the process looks, and the
    /// others follow it. The group shares the new partitions out when its leader has seen them too.
    pub(super) async fn follow_topics(&mut self) -> Result<(), StreamsError> {
        if self.shared.common.topology.0.patterns().next().is_none() {
            return Ok(());
        }
        self.look_for_topics().await?;
        let changes = self.shared.common.shape.changes();
        if self.matching.changes == changes || self.commit().await? == Ending::Void {
            return Ok(());
        }
        // All that was processed is committed, and all else is read again from there.
        self.stop_answering();
        self.engine.close_all();
        self.open_at = Some(self.shared.host.clock.monotonic());
        self.consumer.subscribe(topics_of(&self.shared.common));
        self.matching.changes = changes;
        Ok(())
    }

    async fn look_for_topics(&mut self) -> Result<(), StreamsError> {
        let shared = self.shared.clone();
        let now = shared.host.clock.monotonic();
        if self.number != 0 || now < self.matching.look_at {
            return Ok(());
        }
        self.matching.look_at = now + metadata_age(&shared);
        let common = &shared.common;
        let plan = &common.topology.0;
        match topics::prepare(shared.clients.of(Role::Admin), &shared.host, plan, &common.application, &shared.options)
            .await
        {
            Ok(shape) => {
                if common.shape.replace(shape) {
                    tracing::info!(topics = ?topics_of(common), "the topics that match have changed: tasks begin again");
                }
                Ok(())
            }
            // The new topics do not fit the others, and waiting does not change that.
            Err(
                error @ (StreamsError::Shape(ShapeError::Unlike { .. } | ShapeError::Twice { .. })
                | StreamsError::Partitions { .. }),
            ) => Err(error),
            Err(error) => {
                tracing::warn!(%error, "new topics that match are looked for again later");
                Ok(())
            }
        }
    }
}
