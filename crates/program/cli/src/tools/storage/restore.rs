//! `ottla storage format --from-tier`: formats a node of a cluster that continues from an object store.

use super::{platform, seed};
use crate::failure::{Failure, While};
use crate::output;
use ottla_host::Host;
use ottla_host::disk::Open;
use ottla_host::real::Runtime;
use ottla_log::dir::meta::META_PROPERTIES;
use ottla_metadata::random_uuid;
use ottla_metadata::settings::BrokerConfig;
use ottla_raft::format::{self, Plan, Quorum};
use ottla_tier::restore::{Target, Wish, prepare};
use ottla_tier::storage::{RemoteStorage, Resources, StorageSettings};
use std::path::Path;

/// The file that marks an unformatted directory as written by this command.
const MARKER: &str = "ottla-restoring";

#[derive(clap::Args, Debug)]
pub(super) struct Restore {
    /// Restore a cluster from its tiered storage, under the new --cluster-id. Name its former id if the store has several.
    #[arg(long, value_name = "FORMER_ID", num_args = 0..=1, default_missing_value = "")]
    from_tier: Option<String>,
    /// The node ids of the restored cluster's brokers, such as 1,2,3; the voters if this node has both roles.
    #[arg(long, value_delimiter = ',', requires = "from_tier", value_parser = clap::value_parser!(i32).range(0..))]
    brokers: Vec<i32>,
}

/// Writes the first records of a restored cluster and adds its metadata to `plan`. Does nothing without `--from-tier`.
pub(super) fn begin(
    runtime: &Runtime,
    config: &BrokerConfig,
    arguments: &Restore,
    plan: &mut Plan,
) -> Result<(), Failure> {
    let Some(source) = &arguments.from_tier else { return Ok(()) };
    let host = runtime.host();
    let is_formatted = |dir: &Path| host.disk.stat(&dir.join(META_PROPERTIES)).is_ok_and(|stat| stat.is_some());
    if plan.ignore_formatted && plan.log_dirs.iter().all(|dir| is_formatted(dir)) {
        return Ok(());
    }
    format::check(plan).map_err(Failure::of)?;
    plan.log_dirs.iter().try_for_each(|dir| require_empty(&host, dir))?;
    if plan.cluster_id.contains('/') {
        return Err(Failure::new("--cluster-id has a slash; `ottla storage random-uuid` makes an id"));
    }
    let Some(tiering) = &config.tiering else {
        return Err(Failure::new(
            "--from-tier needs remote.log.storage.system.enable=true and the settings of the store",
        ));
    };
    let settings =
        StorageSettings::read(tiering.storage_class.as_deref(), &tiering.storage_prefix, &tiering.plugin_settings);
    let resources = Resources { memory_bytes: tiering.memory_bytes, cache_dir: None };
    let storage = RemoteStorage::open(&host, &settings.map_err(Failure::of)?, resources).map_err(Failure::of)?;
    let brokers = brokers(config, &arguments.brokers, &plan.quorum);
    let target = (!brokers.is_empty()).then(|| Target {
        brokers: brokers.clone(),
        file: config.given.clone(),
        metadata_topic: tiering.metadata_topic.clone(),
        metadata_topic_id: random_uuid(&*host.chance),
        time: host.clock.wall().0,
    });
    let source = Some(source.clone()).filter(|id| !id.is_empty());
    let wish = Wish { source, cluster_id: plan.cluster_id.clone(), node: config.node_id.0, target };
    let restored = runtime.block_on(prepare(&storage, &wish)).map_err(Failure::of)?;
    let placed = restored.brokers.iter().map(i32::to_string).collect::<Vec<_>>().join(",");
    if !arguments.brokers.is_empty() && brokers != restored.brokers {
        return Err(Failure::new(format!(
            "this restore has begun with --brokers {placed}; use those or another --cluster-id"
        )));
    }
    let platform = platform::read(runtime, config, restored.former.as_deref(), &plan.cluster_id)?;
    if let Some(dir) = config.log_dirs.first().map(Path::new).filter(|_| config.roles.broker) {
        let write = || {
            host.disk.create_dir_durably(dir)?;
            host.disk.open(&dir.join(MARKER), Open::Create)?;
            host.disk.sync_dir(dir)?;
            seed::write(&*host.disk, dir, config.node_id, &restored, &platform)
        };
        write().during(|| format!("write the first records to {}", dir.display()))?;
    }
    restored.report.iter().chain(&platform.notes).for_each(output::line);
    output::line(format_args!(
        "The replicas are on the brokers {placed}. Format every node like this one before it starts."
    ));
    plan.records.splice(..0, restored.metadata.records);
    Ok(())
}

/// Removes the marker from a node that is formatted.
pub(super) fn end(host: &Host, config: &BrokerConfig) -> Result<(), Failure> {
    let Some(marker) = config.log_dirs.first().map(|dir| Path::new(dir).join(MARKER)) else { return Ok(()) };
    let remove = || host.disk.stat(&marker)?.map_or(Ok(()), |_| host.disk.remove_file(&marker));
    remove().during(|| format!("remove {}", marker.display()))
}

/// Refuses a directory with data, unless an interrupted run has left it. That data is removed.
fn require_empty(host: &Host, dir: &Path) -> Result<(), Failure> {
    let list = || host.disk.stat(dir)?.map_or(Ok(Vec::new()), |_| host.disk.list(dir));
    let entries = list().during(|| format!("list {}", dir.display()))?;
    let has = |name: &str| entries.iter().any(|entry| entry.name == name);
    if has(MARKER) && !has(META_PROPERTIES) {
        let mut written = entries
            .iter()
            .filter(|entry| entry.name.rsplit_once('-').is_some_and(|(_, index)| index.parse::<u32>().is_ok()));
        let removed = written.try_for_each(|entry| host.disk.remove_dir_all(&dir.join(&entry.name)));
        return removed.during(|| format!("empty {}", dir.display()));
    }
    match entries.iter().find(|entry| entry.name != "lost+found") {
        Some(entry) => Err(Failure::new(format!(
            "{} has data, such as {}; --from-tier needs empty log directories",
            dir.display(),
            entry.name
        ))),
        None => Ok(()),
    }
}

/// Returns the brokers of the new cluster, or nothing if this node cannot know them.
fn brokers(config: &BrokerConfig, named: &[i32], quorum: &Quorum) -> Vec<i32> {
    let mut brokers = match quorum {
        _ if !named.is_empty() || !config.roles.broker || !config.roles.controller => named.to_vec(),
        Quorum::Static => config.quorum.voters.keys().map(|id| id.0).collect(),
        Quorum::Standalone(_) => vec![config.node_id.0],
        Quorum::Initial(voters) => voters.iter().map(|voter| voter.key.id.0).collect(),
        Quorum::Joining => Vec::new(),
    };
    brokers.sort_unstable();
    brokers.dedup();
    brokers
}
