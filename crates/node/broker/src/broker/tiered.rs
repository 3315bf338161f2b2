//! Gives a broker its tiered storage.

use crate::brokers::Brokers;
use crate::context::RequestContext;
use crate::tier::{Reach, Tier, open_objects};
use ottla_host::reserves::MemoryUse;
use ottla_host::setting::Fault;
use ottla_tier::storage::Store;
use std::sync::Arc;

/// Does nothing without `remote.log.storage.system.enable` or the broker role. `store` replaces the configured store.
pub(super) fn enable(cx: &RequestContext, store: Option<Arc<dyn Store>>) -> Result<(), Fault> {
    let Some(mut config) = cx.config.tiering.clone().filter(|_| cx.config.roles.broker) else { return Ok(()) };
    if !cx.config.given.contains_key("ottla.tier.memory.bytes") {
        config.memory_bytes = config.memory_bytes.min(cx.host.reserves.memory_for(MemoryUse::Tier) as u64);
    }
    let storage = &cx.partitions.storage;
    let cache_dir = storage.dirs().first().map(|dir| dir.path().to_owned());
    let objects = open_objects(&cx.host, &config, cache_dir, store)?;
    let reach = Reach {
        host: cx.host.clone(),
        image: cx.cluster.image_cell.clone(),
        registry: storage.registry().clone(),
        brokers: Brokers::new(&cx.host, &cx.config, cx.cluster.control.outgoing(), "tier"),
    };
    storage.tier_with(Tier::new(objects, &config, reach), &config);
    Ok(())
}
