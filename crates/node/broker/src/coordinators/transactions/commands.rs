//! Routes commands by transactional id to the coordinator of the id's partition.

use super::elsewhere;
use crate::coordinators::{Coordinators, partition_of};
use ottla_coordinator::machine::Refused;
use ottla_coordinator::transaction::Fault;
use ottla_coordinator::transaction::command::{Add, Answer, Command};
use ottla_coordinator::transaction::state::EPOCH_BUMP;
use ottla_metadata::image::NO_LEADER;
use ottla_metadata::internal::TRANSACTIONS;
use ottla_wire::ids::{BrokerId, PartitionIndex};
use std::time::Duration;

/// Initial backoff while the coordinator completes the previous transaction. Writing markers takes about this long.
const FIRST_PAUSE: Duration = Duration::from_millis(1);

impl Coordinators {
    /// Sends a command to the coordinator of a transactional id and waits for its response.
    ///
    /// # Errors
    /// The coordinator's refusal; NOT_COORDINATOR where another broker coordinates the transactional id.
    pub(crate) async fn transaction(&self, transactional_id: &str, command: Command) -> Result<Answer, Fault> {
        let index = partition_of(&self.image.load(), &TRANSACTIONS, transactional_id);
        match index.and_then(|index| self.transactions.shard(index)) {
            Some(shard) => shard.ask(command).await,
            None => Err(Refused::NotCoordinator.into()),
        }
    }

    /// Waits until the coordinator of a transactional id has confirmed that partitions belong to the ongoing transaction.
    /// From `transaction.version` 2 on, clients do not add partitions themselves: they join the transaction here. For older
    /// clients nothing is checked if `transaction.partition.verification.enable` is false (KIP-890).
    ///
    /// # Errors
    /// The coordinator's refusal.
    pub(crate) async fn confirm_in_transaction(&self, add: Add) -> Result<(), Fault> {
        let settings = &self.config.transactions;
        if add.client_version < EPOCH_BUMP {
            let verifies = self.storage.settings().transactions.verifies_partitions;
            return if verifies { self.verify_in_transaction(add).await } else { Ok(()) };
        }
        // The previous transaction may lack its last markers. Its client already has the EndTxn response, so this
        // request waits for them.
        let deadline = self.host.clock.monotonic() + settings.add_backoff_max;
        let mut pauses = ottla_host::Backoff::up_to(FIRST_PAUSE, settings.add_backoff).pauses();
        loop {
            match self.add_to_transaction(&add).await {
                Err(Fault::ConcurrentTransactions) if self.host.clock.monotonic() < deadline => {
                    self.host.sleep(pauses.next_pause()).await;
                }
                added => return added,
            }
        }
    }

    async fn verify_in_transaction(&self, add: Add) -> Result<(), Fault> {
        if let Some(coordinator) = self.coordinator_elsewhere(&add.transactional_id) {
            return elsewhere::add(self, coordinator, &add, true).await;
        }
        let id = add.transactional_id.clone();
        match self.transaction(&id, Command::Verify(add)).await? {
            Answer::Verified(verified) => verified.into_iter().try_for_each(|(_, found)| found),
            _ => Err(Fault::InvalidTxnState),
        }
    }

    async fn add_to_transaction(&self, add: &Add) -> Result<(), Fault> {
        match self.coordinator_elsewhere(&add.transactional_id) {
            Some(coordinator) => elsewhere::add(self, coordinator, add, false).await,
            None => self.transaction(&add.transactional_id, Command::Add(add.clone())).await.map(drop),
        }
    }

    /// Returns the broker that coordinates a transactional id, if it is another one.
    fn coordinator_elsewhere(&self, transactional_id: &str) -> Option<BrokerId> {
        let image = self.image.load();
        let index = partition_of(&image, &TRANSACTIONS, transactional_id)?;
        let leader = image.partition(TRANSACTIONS.name, PartitionIndex(index))?.leader;
        (leader != self.config.node_id && leader != NO_LEADER).then_some(leader)
    }

    /// Sends a command to every transaction coordinator on this broker.
    pub(crate) async fn all_transactions(&self, command: &Command) -> Vec<Result<Answer, Fault>> {
        let mut answers = Vec::new();
        for (_, shard) in self.transactions.all() {
            answers.push(shard.ask(command.clone()).await);
        }
        answers
    }
}
