//! The Iceberg tables, from the reports that their writers commit.

use super::RESPONSE_MAX;
use crate::facts::Facts;
use ottla_balance::tables::{self, GROUP_PREFIX, TableState};
use ottla_client::{Admin, pipelined};
use ottla_host::Host;

/// Fills in the tables. One that `ottla lake` writes beside Apache Kafka has only its group, and no setting.
pub(super) async fn fill(host: &Host, admin: &Admin, facts: &mut Facts) {
    let mut reads = Vec::new();
    for topic in &facts.topics {
        let is_enabled = topic.settings.map(|settings| settings.has_table);
        if is_enabled == Some(true) || facts.group(&format!("{GROUP_PREFIX}{}", topic.name)).is_some() {
            let name = topic.name.clone();
            reads.push(Box::pin(
                async move { (name.clone(), read(host, admin, &name, is_enabled != Some(false)).await) },
            ));
        }
    }
    facts.tables.extend(pipelined(reads).await);
}

async fn read(host: &Host, admin: &Admin, topic: &str, is_enabled: bool) -> TableState {
    let reading = Box::pin(tables::read(admin, topic, is_enabled, host.clock.wall().0));
    let why = match host.within(RESPONSE_MAX, reading).await {
        Some(Ok(state)) => return state,
        Some(Err(error)) => error.to_string(),
        None => "no response in time".to_owned(),
    };
    let problem = Some(format!("the group {GROUP_PREFIX}{topic} cannot be read ({why})"));
    TableState { state: "unknown", problem, ..TableState::default() }
}
