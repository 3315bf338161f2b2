//! Describes the topics of a running application now and then.

use super::IntegrityError;
use super::tracked::{TopicRole, TrackedTopic, describe};
use crate::runtime::progress::{ProgressRule, progress_topic};
use crate::runtime::settings::Role;
use crate::runtime::worker::Shared;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

/// Returns when a guarded topic is deleted or replaced. It sets `has_grown` while an input has partitions that no task reads.
pub(in crate::runtime) async fn watch(shared: &Shared, interval: Duration, has_grown: &Cell<bool>) -> IntegrityError {
    let common = &shared.common;
    let mut topics = TrackedTopic::all(&common.topology.0, &common.shape, &shared.options.topics);
    if shared.options.topics.progress != ProgressRule::Off {
        topics.push(TrackedTopic::new(progress_topic(&common.application), TopicRole::Result, true));
    }
    let mut ids = BTreeMap::new();
    loop {
        match describe(shared.clients.of(Role::Admin), &shared.host, &topics).await {
            Ok(Ok(found)) => {
                for topic in topics.iter().filter(|topic| topic.is_guarded) {
                    let Some(id) = found.get(&topic.name).map(|it| it.id).filter(|id| !id.is_zero()) else { continue };
                    if *ids.entry(&topic.name).or_insert(id) != id {
                        return IntegrityError::Recreated { topic: topic.name.clone() };
                    }
                }
                let mut inputs = common.shape.newest().groups.iter().flat_map(|group| &group.inputs);
                has_grown.set(
                    inputs.any(|(name, count)| found.get(name).is_some_and(|it| it.partitions.len() as i32 > *count)),
                );
            }
            Ok(Err(missing)) => return missing,
            // The worker reports an outage itself.
            Err(error) => tracing::debug!(%error, "the topics of the application are described later"),
        }
        shared.host.sleep(interval).await;
    }
}
