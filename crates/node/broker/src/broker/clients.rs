//! Starts what watches clients: their ids, their rates, their telemetry, and the check of their schemas.

use super::{Broker, StartError};
use crate::api::context::RequestContext;
use crate::timings::clients::DiskTimes;
use crate::timings::collector::{CLIENT_METRICS, Collector};
use ottla_host::setting::Fault;
use ottla_host::tasks::TaskHandle;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) fn configure(cx: &RequestContext) -> Result<(), StartError> {
    if let Some(collector) = Collector::of(&cx.config, CLIENT_METRICS).map_err(StartError::Traces)? {
        cx.partitions.clients.telemetry.send_to(collector);
    }
    let clients = cx.partitions.clients.clone();
    cx.partitions.storage.follow_settings(Box::new(move |settings| clients.set_subnets(&settings.rack_subnets)));
    let ids = cx.coordinators.ids.clone();
    let replicas = cx.partitions.storage.replica_context().clone();
    cx.partitions.storage.follow_settings(Box::new(move |settings| {
        ids.configure(settings);
        replicas.limit_history(ids.history_bytes_max());
    }));
    cx.partitions.schemas.connect_as_configured(&cx.config.given).map_err(StartError::Registry)
}

pub(super) fn start_tasks(cx: &RequestContext) -> [Arc<dyn TaskHandle>; 5] {
    let clients = &cx.partitions.clients;
    let storage = cx.partitions.storage.clone();
    let disks = move || storage.dirs().iter().map(|dir| DiskTimes::of(dir)).collect();
    [
        cx.host.tasks.spawn("memory of ids", Box::pin(cx.coordinators.clone().measure_ids())),
        cx.host.tasks.spawn("group histories", Box::pin(cx.coordinators.clone().follow_groups())),
        cx.host.tasks.spawn("client rates", Box::pin(clients.clone().keep_rates(disks))),
        cx.host.tasks.spawn("client telemetry", Box::pin(clients.telemetry.clone().forward(cx.host.clone()))),
        cx.host.tasks.spawn("schema check", Box::pin(cx.partitions.schemas.clone().renew())),
    ]
}

impl Broker {
    /// Checks schemas against the registry in these settings of a serializer, unless `confluent.schema.registry.url` names one.
    ///
    /// # Errors
    /// A setting cannot be used.
    pub fn set_own_registry(&self, settings: BTreeMap<String, String>) -> Result<(), Fault> {
        self.server.cx.partitions.schemas.connect(settings)
    }
}
