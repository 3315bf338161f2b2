//! The tasks of tiered storage. They read its metadata topic, copy closed segments, and delete remote ones.
//!
//! No request waits for them, except at a leader with an empty log and for a moment after a start. A store that is away
//! therefore only fills the disk.

mod checkpoint;
mod collector;
mod copier;
mod duties;
mod expirer;
mod location;
mod metadata;
mod reader;
mod restore;
mod resume;
mod steps;
mod work;

use super::Tier;
use crate::cluster::Cluster;
use crate::coordinators::Coordinators;
use crate::storage::Storage;
use ottla_host::BoxFuture;
use ottla_host::tasks::TaskHandle;
use std::sync::Arc;
use work::Work;

type Task = fn(Arc<Work>) -> BoxFuture<'static, ()>;

const TASKS: [(&str, Task); 7] = [
    ("remote log metadata", |work| Box::pin(metadata::follow(work))),
    ("remote log metadata checkpoint", |work| Box::pin(checkpoint::keep_writing(work))),
    ("remote log metadata retention", |work| Box::pin(metadata::watch_retention(work))),
    ("room for remote log metadata", |work| Box::pin(metadata::keep_room(work))),
    ("remote log duties", |work| Box::pin(duties::see_to(work))),
    ("remote log collector", |work| Box::pin(collector::keep_collecting(work))),
    // The store logs a wrong key or a missing bucket itself, with the remedy.
    ("object store check", |work| Box::pin(async move { drop(work.tier.objects.check().await) })),
];

/// Starts the tasks. Each begins when all partitions are open.
pub(crate) fn start(
    tier: &Arc<Tier>,
    cluster: &Arc<Cluster>,
    storage: &Arc<Storage>,
    coordinators: &Arc<Coordinators>,
) -> Vec<Arc<dyn TaskHandle>> {
    let work = Arc::new(Work::new(tier, cluster, storage));
    let spawn = |(name, task): (&str, Task)| {
        let work = work.clone();
        let when_open = async move {
            if work.storage.until_open().await.is_ok() {
                task(work).await;
            }
        };
        cluster.host.tasks.spawn(name, Box::pin(when_open))
    };
    let mut tasks: Vec<_> = TASKS.into_iter().map(spawn).collect();
    // Producers wait for its first verdict, and a partition serves as soon as it is open.
    tasks.push(cluster.host.tasks.spawn("object store guard", Box::pin(restore::owner::keep_guarding(work.clone()))));
    let coordinators = coordinators.clone();
    let save = async move {
        if work.storage.until_open().await.is_ok() {
            restore::save::keep_saving(&work, &coordinators).await;
        }
    };
    tasks.push(cluster.host.tasks.spawn("state for a restore", Box::pin(save)));
    tasks
}
