//! Routes commands by group id to the coordinator of the group's partition.

use crate::coordinators::{Coordinators, partition_of};
use ottla_coordinator::group::{Answer, Command, Fault};
use ottla_coordinator::machine::Refused;
use ottla_metadata::internal::OFFSETS;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Coordinators {
    /// Sends a command to the coordinator of `group`.
    ///
    /// # Errors
    /// The coordinator's refusal; NOT_COORDINATOR where another broker coordinates the group.
    pub(crate) async fn group(&self, group: &str, command: Command) -> Result<Answer, Fault> {
        let Some(index) = partition_of(&self.image.load(), &OFFSETS, group) else {
            return Err(Refused::NotCoordinator.into());
        };
        self.group_partition(index, command).await
    }

    /// Sends each affected coordinator one command, which `command` builds from that coordinator's groups. Returns each
    /// result with its groups.
    pub(crate) async fn groups(
        &self,
        groups: impl IntoIterator<Item = Arc<str>>,
        command: impl Fn(Vec<Arc<str>>) -> Command,
    ) -> Vec<(Vec<Arc<str>>, Result<Answer, Fault>)> {
        let image = self.image.load().clone();
        let mut by_index: BTreeMap<Option<i32>, Vec<Arc<str>>> = BTreeMap::new();
        for group in groups {
            by_index.entry(partition_of(&image, &OFFSETS, &group)).or_default().push(group);
        }
        let mut answers = Vec::with_capacity(by_index.len());
        for (index, groups) in by_index {
            let answer = match index {
                Some(index) => self.group_partition(index, command(groups.clone())).await,
                None => Err(Refused::NotCoordinator.into()),
            };
            answers.push((groups, answer));
        }
        answers
    }

    /// Sends a command to every group coordinator on this broker.
    pub(crate) async fn all_groups(&self, command: impl Fn() -> Command) -> Vec<Result<Answer, Fault>> {
        let mut answers = Vec::new();
        for (_, shard) in self.groups.all() {
            answers.push(shard.ask(command()).await);
        }
        answers
    }

    async fn group_partition(&self, index: i32, command: Command) -> Result<Answer, Fault> {
        match self.groups.shard(index) {
            Some(shard) => shard.ask(command).await,
            None => Err(Refused::NotCoordinator.into()),
        }
    }
}
