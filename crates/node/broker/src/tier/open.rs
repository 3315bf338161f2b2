//! Gives a broker its tiered storage.

use super::fetch::RemoteReader;
use super::{Reach, Tier};
use crate::cluster::Cluster;
use crate::peers::brokers::Brokers;
use crate::storage::Storage;
use ottla_host::reserves::MemoryUse;
use ottla_host::setting::Fault;
use ottla_tier::storage::{RemoteStorage, Resources, StorageSettings, Store};
use std::sync::Arc;

/// Checks the settings of the object store and prepares its use, without a request. `store` replaces the configured one.
/// Returns None without `remote.log.storage.system.enable` or the broker role.
pub(crate) fn open_tier(
    cluster: &Cluster,
    storage: &Storage,
    store: Option<Arc<dyn Store>>,
) -> Result<Option<Arc<RemoteReader>>, Fault> {
    let host = &cluster.host;
    let Some(mut config) = cluster.config.tiering.clone().filter(|_| cluster.config.roles.broker) else {
        return Ok(None);
    };
    if !cluster.config.given.contains_key("ottla.tier.memory.bytes") {
        config.memory_bytes = config.memory_bytes.min(host.reserves.memory_for(MemoryUse::Tier) as u64);
    }
    let settings =
        StorageSettings::read(config.storage_class.as_deref(), &config.storage_prefix, &config.plugin_settings)?;
    let cache_dir = storage.dirs().first().map(|dir| dir.path().to_owned());
    let resources = Resources { memory_bytes: config.memory_bytes, cache_dir };
    let objects = match store {
        Some(store) => RemoteStorage::over(host, store, &settings, resources)?,
        None => RemoteStorage::open(host, &settings, resources)?,
    };
    let reach = Reach {
        host: host.clone(),
        image: cluster.image_cell.clone(),
        registry: storage.registry().clone(),
        brokers: Brokers::new(host, &cluster.config, cluster.control.outgoing(), "tier"),
    };
    let tier = Arc::new(Tier::new(objects, &config, reach));
    storage.tier_with(tier.clone());
    let reader = Arc::new(RemoteReader::new(tier, storage.registry().clone(), config));
    let configured = reader.clone();
    storage.follow_settings(Box::new(move |config| {
        if let Some(config) = &config.tiering {
            configured.tier.configure(config);
            configured.configure(config);
        }
    }));
    Ok(Some(reader))
}
