//! The connectors as their workers report them.

use crate::cluster::facts::{ConnectFacts, ConnectorFacts, wait_note};
use crate::services::Presence;
use crate::services::connect::{Connector, Workers};
use crate::settings::ClusterConfig;
use ottla_client::Admin;
use ottla_client::admin::Operation;
use ottla_health::jobs::sink_group;
use ottla_host::Host;
use ottla_web::state_rights;
use std::collections::BTreeMap;
use std::time::Duration;

/// Longest time that a round waits for the workers.
const WAIT_MAX: Duration = Duration::from_secs(3);

/// Returns None if the survey's login may not see connectors. Workers that are slow once leave the facts of `before`.
pub(super) async fn read(
    host: &Host,
    admin: &Admin,
    config: &ClusterConfig,
    before: &ConnectFacts,
) -> Option<ConnectFacts> {
    let workers = config.services.connect.as_ref().filter(|service| service.presence() != Presence::Unused);
    let Some(service) = workers else { return Some(ConnectFacts::default()) };
    state_rights(admin, Some(&config.options.connect_topic))
        .await
        .ok()
        .filter(|rights| rights.allows(Operation::Read))?;
    let unknown = |fault| ConnectFacts { fault: Some(fault), ..ConnectFacts::default() };
    if let Presence::Gone { connectors: Some(stopped) } = service.presence() {
        return Some(ConnectFacts { stopped, ..ConnectFacts::default() });
    }
    Some(match host.within(WAIT_MAX, Box::pin(Workers { host, service }.connectors())).await {
        Some(Ok(all)) => {
            ConnectFacts { connectors: all.iter().map(states).collect(), is_listed: true, ..Default::default() }
        }
        Some(Err(error)) => unknown(error.to_string()),
        None if before.is_late => {
            let seconds = WAIT_MAX.as_secs();
            let fault = format!("No worker has responded within {seconds} s. Check the workers' processes and logs.");
            ConnectFacts { is_late: true, ..unknown(fault) }
        }
        None => ConnectFacts { is_late: true, ..before.clone() },
    })
}

fn states(connector: &Connector) -> ConnectorFacts {
    let tasks = connector.tasks().map(|task| task.state.clone()).collect();
    let wait_note = connector.tasks().find_map(|task| wait_note(&connector.name, &task.trace));
    ConnectorFacts {
        name: connector.name.clone(),
        group: sink_group(&connector.name, connector.group.as_deref(), &BTreeMap::new()),
        state: connector.state().to_uppercase(),
        tasks,
        wait_note,
        flow: connector.flow.clone(),
        worker_url: None,
    }
}
