//! Requests of workers: to store the tasks of a connector, and to fence the producers of its earlier tasks (KIP-618).

use super::Turn;
use crate::Properties;
use crate::herd::{Failing, Herd, Outcome, Refusal};
use crate::store::config::{self, TargetState};
use ottla_client::admin::Transaction;
use std::sync::Arc;

impl Herd {
    pub(crate) async fn store_tasks(self: &Arc<Self>, name: &str, tasks: &[Properties]) -> Outcome {
        let _turn = self.turn(name).await?;
        let connector = self.connector(name)?;
        let is_stopped = self.configs.image().target(name) == TargetState::Stopped;
        if is_stopped || !tasks.iter().all(|task| config::is_made_for(task, &connector.config)) {
            return Err(Refusal::Stale);
        }
        if connector.tasks.is(tasks) {
            return Ok(());
        }
        let mut entries = config::task_entries(name, tasks);
        if self.uses_transactions() && !self.is_sink(&connector) && self.configs.image().producers(name) == 0 {
            entries.push(config::fencing_entry(name, tasks.len()));
        }
        self.write_configs(entries).await
    }

    pub(crate) async fn fence(self: &Arc<Self>, name: &str) -> Outcome {
        self.fence_in(&self.turn(name).await?).await
    }

    /// The turn keeps a newer set of tasks from being stored between the fencing and its record.
    pub(super) async fn fence_in(self: &Arc<Self>, turn: &Turn<'_>) -> Outcome {
        let (name, connector) = (turn.name, self.connector(turn.name)?);
        if self.configs.image().is_fenced(name) {
            return Ok(());
        }
        let producers = self.configs.image().producers(name);
        // The client of the tasks' producers reaches the cluster of their transactions, and has the right to their ids.
        let admin = self.runner.producer_client(&connector.config).await?.admin();
        for task in 0..producers {
            match admin.delete(Transaction::of(self.runner.transactional_id(name, task))).await {
                Err(error) if self.may_do_without_transactions(&error) => {}
                fenced => fenced.failed_to("perform zombie fencing")?,
            }
        }
        self.write_configs(vec![config::fencing_entry(name, connector.tasks.configs.len())]).await
    }
}
