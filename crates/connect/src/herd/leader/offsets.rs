//! Requests that read, alter and reset the offsets of a connector (KIP-875).

use super::Turn;
use super::sink_offsets::{SinkOffsets, parse};
use crate::herd::stores::ConnectorOffsets;
use crate::herd::view::{Plan, View};
use crate::herd::{Herd, Outcome, Refusal};
use crate::store::Job;
use crate::store::config::{Connector, TargetState};
use ottla_connector::Departure;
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
        let connector = self.connector(name)?;
        if self.runner.runs_in_java(&connector.config).await? {
            return Ok(self.runner.java_offsets(&connector.config).await?);
        }
        if self.is_sink(&connector) {
            return SinkOffsets::open(&self.runner, name, &connector.config).await?.all().await;
        }
        let offsets = ConnectorOffsets::new(self, name, connector.config);
        offsets.catch_up().await?;
        Ok(offsets.all())
    }

    /// The turn holds back a resume, so that no task runs while offsets change. Returns the message of a Java connector.
    pub(crate) async fn change_offsets(self: &Arc<Self>, name: &str, change: OffsetChange) -> Outcome<Option<String>> {
        let turn = self.turn(name).await?;
        let connector = self.connector(name)?;
        let is_in_java = self.runner.runs_in_java(&connector.config).await?;
        if self.configs.image().target(name) != TargetState::Stopped || connector.tasks.count() > 0 {
            return Err(Refusal::Invalid(format!(
                "Connectors must be in the STOPPED state before their offsets can be modified. This can be done for the \
                 specified connector by issuing a 'PUT' request to the '/connectors/{name}/stop' endpoint"
            )));
        }
        // A task commits once more while it stops, which would undo the change.
        self.until_tasks_end(name).await?;
        if is_in_java {
            return self.change_java_offsets(&turn, &connector, change).await.map(Some);
        }
        if self.is_sink(&connector) {
            SinkOffsets::open(&self.runner, name, &connector.config).await?.change(change).await?;
        } else {
            self.change_source_offsets(&turn, &connector, change).await?;
        }
        Ok(None)
    }

    async fn until_tasks_end(&self, name: &str) -> Outcome {
        let has_tasks =
            |plan: Arc<Plan>| plan.holders.range(Job::task(name, 0)..=Job::task(name, u32::MAX)).next().is_some();
        self.until(|view: &View| !view.plan().is_ok_and(has_tasks)).await;
        self.view.borrow().plan().map(drop)
    }

    /// Lets a deleted source give up what it has at its server. The turn holds back a new connector of its name.
    pub(super) async fn leave(self: &Arc<Self>, turn: &Turn<'_>, deleted: &Connector) -> Outcome {
        self.until_tasks_end(turn.name).await?;
        let offsets = ConnectorOffsets::new(self, turn.name, deleted.config.clone());
        offsets.catch_up().await?;
        for (_, cursor) in offsets.all() {
            self.runner.leave(&deleted.config, &cursor, Departure::ConnectorDeleted).await?;
        }
        Ok(())
    }

    async fn change_java_offsets(
        self: &Arc<Self>,
        turn: &Turn<'_>,
        connector: &Connector,
        change: OffsetChange,
    ) -> Outcome<String> {
        let offsets = match &change {
            OffsetChange::Alter(offsets) => Some(&offsets[..]),
            OffsetChange::Reset => None,
        };
        if self.is_sink(connector) {
            offsets.into_iter().flatten().try_for_each(|(place, offset)| parse(place, offset.as_ref()).map(drop))?;
        } else if self.uses_transactions() {
            self.fence_in(turn).await?;
        }
        Ok(self.runner.change_java_offsets(&connector.config, offsets).await?)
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
        for (partition, new) in &changed {
            if let Some(cursor) =
                offsets.get(partition).filter(|_| new.is_none() && self.runner.leaves(&connector.config))
            {
                self.runner.leave(&connector.config, &cursor, Departure::OffsetDeleted).await?;
            }
        }
        offsets.write(&changed).await
    }
}
