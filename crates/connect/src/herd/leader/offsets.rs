//! Requests that read, alter and reset the offsets of a connector (KIP-875).

use super::Turn;
use super::sink_offsets::SinkOffsets;
use crate::herd::stores::ConnectorOffsets;
use crate::herd::view::{Plan, View};
use crate::herd::{Herd, Outcome, Refusal};
use crate::store::Job;
use crate::store::config::{Connector, TargetState};
use serde_json::Value as Json;
use std::sync::Arc;

pub(crate) enum OffsetChange {
    /// Partitions with their new offsets. None deletes one.
    Alter(Vec<(Json, Option<Json>)>),
    Reset,
}

impl Herd {
    /// Returns each partition with its committed offset. Every worker can do this.
    pub(crate) async fn offsets(self: &Arc<Self>, name: &str) -> Outcome<Vec<(Json, Json)>> {
        let connector = self.connector_with_class(name)?;
        if self.is_sink(&connector) {
            return SinkOffsets::open(&self.runner, name, &connector.config).await?.all().await;
        }
        let offsets = ConnectorOffsets::new(self, name, connector.config);
        offsets.catch_up().await?;
        Ok(offsets.all())
    }

    /// The turn holds back a resume, so that no task runs while offsets change.
    pub(crate) async fn change_offsets(self: &Arc<Self>, name: &str, change: OffsetChange) -> Outcome {
        let turn = self.turn(name).await?;
        let connector = self.connector_with_class(name)?;
        if self.configs.image().target(name) != TargetState::Stopped || connector.tasks.count() > 0 {
            return Err(Refusal::Invalid(format!(
                "Connectors must be in the STOPPED state before their offsets can be modified. This can be done for the \
                 specified connector by issuing a 'PUT' request to the '/connectors/{name}/stop' endpoint"
            )));
        }
        // A task commits once more while it stops, which would undo the change.
        let has_tasks =
            |plan: Arc<Plan>| plan.holders.range(Job::task(name, 0)..=Job::task(name, u32::MAX)).next().is_some();
        self.until(|view: &View| !view.plan().is_ok_and(has_tasks)).await;
        self.view.borrow().plan()?;
        if self.is_sink(&connector) {
            return SinkOffsets::open(&self.runner, name, &connector.config).await?.change(change).await;
        }
        self.change_source_offsets(&turn, &connector, change).await
    }

    async fn change_source_offsets(
        self: &Arc<Self>,
        turn: &Turn<'_>,
        connector: &Connector,
        change: OffsetChange,
    ) -> Outcome {
        if self.uses_transactions() {
            self.fence_in(turn).await?;
        }
        let offsets = ConnectorOffsets::new(self, turn.name, connector.config.clone());
        offsets.catch_up().await?;
        let changed = match change {
            OffsetChange::Alter(changed) => self.runner.check_offsets(&connector.config, changed)?,
            OffsetChange::Reset => offsets.all().into_iter().map(|(partition, _)| (partition, None)).collect(),
        };
        offsets.write(&changed).await
    }

    /// Without its class it is unknown where a connector has its offsets.
    fn connector_with_class(&self, name: &str) -> Outcome<Connector> {
        let connector = self.connector(name)?;
        self.runner.catalogue().connector(connector.class()).map_err(|error| Refusal::Failed(error.to_string()))?;
        Ok(connector)
    }
}
