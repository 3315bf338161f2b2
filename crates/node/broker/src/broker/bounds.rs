//! Connection limits from the current settings.

use super::StartError;
use crate::net::bind::limits_by_address;
use crate::net::limits::{Bounds, Limits};
use crate::storage::Storage;
use ottla_host::Host;
use ottla_host::reserves::MemoryUse;
use ottla_metadata::BrokerConfig;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

/// Returns the initial limits. Startup fails if a host name cannot be resolved.
pub(super) async fn at_start(host: &Host, config: &BrokerConfig) -> Result<Bounds, StartError> {
    let by_address = limits_by_address(host, config).await.map_err(StartError::Overrides)?;
    let bounds = bounds(host, config, by_address);
    if bounds.request_bytes_max < config.network.request_bytes_max {
        let bytes = bounds.request_bytes_max;
        tracing::info!(
            bytes,
            "a request may take a quarter of the memory of this process, which is less than socket.request.max.bytes"
        );
    }
    Ok(bounds)
}

fn bounds(host: &Host, config: &BrokerConfig, per_ip_overrides: BTreeMap<IpAddr, usize>) -> Bounds {
    let network = &config.network;
    let in_flight_bytes_max =
        network.in_flight_bytes_max.unwrap_or_else(|| host.reserves.memory_for(MemoryUse::Requests));
    let is_given = config.given.contains_key("socket.request.max.bytes");
    Bounds {
        request_bytes_max: network.request_bytes_max.min(if is_given { usize::MAX } else { in_flight_bytes_max }),
        in_flight_bytes_max,
        cluster_bytes_max: host.reserves.memory_for(MemoryUse::ClusterRequests),
        connections_max: network.connections_max,
        connections_by_listener: by_listener(config, "max.connections"),
        connections_per_ip_max: network.connections_per_ip_max,
        per_ip_overrides,
        creation_rate_max: network.connection_rate_max,
        creation_rates: by_listener(config, "max.connection.creation.rate"),
        idle_max: network.idle_ms_max.map(Duration::from_millis),
    }
}

/// Returns the per-listener overrides of a limit.
fn by_listener<T: FromStr>(config: &BrokerConfig, name: &str) -> BTreeMap<String, T> {
    let own = config.listeners.iter().filter_map(|listener| {
        let value = config.own_of_listener(&listener.name, name)?;
        Some((listener.name.clone(), value.trim().parse().ok()?))
    });
    own.collect()
}

/// Updates the limits when the settings change. Host names are resolved in the background, because slow DNS must not
/// block metadata updates. Until then, the previous per-address limits apply.
pub(super) fn follow(host: &Host, storage: &Storage, limits: &Arc<Limits>) {
    let (host, limits) = (host.clone(), limits.clone());
    let known = Mutex::new(storage.settings().network.connections_per_ip_overrides.clone());
    storage.follow_settings(Box::new(move |config| {
        let former = limits.bounds().per_ip_overrides.clone();
        limits.set_bounds(bounds(&host, config, former));
        let wanted = &config.network.connections_per_ip_overrides;
        if *known.lock() == *wanted {
            return;
        }
        known.lock().clone_from(wanted);
        let (seams, limits, config) = (host.clone(), limits.clone(), config.clone());
        let look_up = async move {
            match limits_by_address(&seams, &config).await {
                Ok(found) => limits.set_overrides(&found),
                Err(error) => {
                    tracing::error!(%error, "max.connections.per.ip.overrides is not applied: a host is not found")
                }
            }
        };
        host.tasks.spawn("connection limits", Box::pin(look_up));
    }));
}
