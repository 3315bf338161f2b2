//! The connectors that have failed.

use crate::cluster::facts::{ConnectFacts, FailedConnector};
use crate::services::Presence;
use crate::services::connect::{Connector, Workers};
use crate::settings::ClusterConfig;
use ottla_client::Admin;
use ottla_client::admin::Operation;
use ottla_host::Host;
use ottla_web::state_rights;
use std::time::Duration;

/// Longest time that a round waits for the workers.
const WAIT_MAX: Duration = Duration::from_secs(3);

/// Returns nothing without workers, or if the survey's login may not see connectors. Slow workers leave the facts of `before`.
pub(super) async fn read(host: &Host, admin: &Admin, config: &ClusterConfig, before: &ConnectFacts) -> ConnectFacts {
    let workers = config.services.connect.as_ref().filter(|service| service.presence() == Presence::Used);
    let Some(service) = workers else { return ConnectFacts::default() };
    if !state_rights(admin, Some(&config.options.connect_topic))
        .await
        .is_ok_and(|rights| rights.allows(Operation::Read))
    {
        return ConnectFacts::default();
    }
    match host.within(WAIT_MAX, Box::pin(Workers { host, service }.connectors())).await {
        Some(Ok(all)) => {
            ConnectFacts { failed: all.iter().filter(|it| it.has_failed()).map(failed).collect(), fault: None }
        }
        Some(Err(error)) => ConnectFacts { failed: Vec::new(), fault: Some(error.to_string()) },
        None => before.clone(),
    }
}

/// Leaves the traces out, because they may repeat secrets.
fn failed(connector: &Connector) -> FailedConnector {
    let failed_tasks = connector.tasks().filter(|task| task.has_failed()).count();
    FailedConnector { name: connector.name.clone(), tasks: connector.tasks().count(), failed_tasks }
}
