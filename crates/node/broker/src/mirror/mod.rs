//! Mirror partitions: their leaders fetch from another cluster, report their state, and stop on request.
//!
//! `leaders` follows the metadata and owns the other tasks. Each mirror has a `survey`, which finds the source's leaders and hands
//! the partitions to one `link` for each of them. `ottla_mirror::partition` decides; nothing here does.

mod leaders;
mod link;
pub(crate) mod metrics;
mod reports;
mod settings;
mod stop;
mod survey;
mod sync;

use crate::cluster::Cluster;
use crate::storage::Storage;
use ottla_host::tasks::TaskHandle;
use ottla_metadata::settings::describe::Configs;
use std::sync::Arc;

const _: () =
    assert!(ottla_log::EPOCH_JUMP == ottla_metadata::mirror::EPOCH_JUMP, "logs forget producers where epochs jump");

/// Starts the tasks of mirrors. Without a mirror they do nothing.
pub(crate) fn start(
    cluster: &Arc<Cluster>,
    storage: &Arc<Storage>,
    own_client: Option<Configs>,
    schema_trouble: sync::SchemaTrouble,
) -> Vec<Arc<dyn TaskHandle>> {
    let leaders = leaders::follow(cluster.clone(), storage.clone());
    let tasks = &cluster.host.tasks;
    let syncs =
        own_client.map(|own| tasks.spawn("mirror syncs", Box::pin(sync::follow(cluster.clone(), own, schema_trouble))));
    syncs.into_iter().chain([tasks.spawn("mirror partitions", Box::pin(leaders))]).collect()
}
