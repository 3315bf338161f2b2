//! Carries out the plans of share groups: the requests that their coordinator needs sent to share coordinators.

use super::Shares;
use futures_util::future::join_all;
use ottla_coordinator::group::consumer::Partitions;
use ottla_coordinator::group::share::{self, Outcome, Plan, Work};
use ottla_coordinator::group::{Answer, Command, Fault};
use ottla_coordinator::machine::Refused;
use ottla_coordinator::share::{ShareKey, StateError, Summary};
use ottla_metadata::image::NO_LEADER;
use ottla_metadata::internal::SHARES;
use ottla_wire::ids::PartitionIndex;
use ottla_wire::{ErrorCode, Uuid};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The most share partitions that one request of a client works on at a time.
const CONCURRENT_MAX: usize = 1000;
/// Time that partition leaders have to drop a replaced state before the client gets its response.
const NOTICE_MAX: Duration = Duration::from_secs(2);

/// The error of each partition whose request has failed.
pub(crate) type Failures = BTreeMap<(Uuid, i32), StateError>;

impl Shares {
    /// Sends a command to the share group `group`.
    ///
    /// # Errors
    /// The coordinator's refusal; NOT_COORDINATOR where another broker coordinates the group.
    pub(crate) async fn ask_group(&self, group: &Arc<str>, command: share::Command) -> Result<share::Answer, Fault> {
        match self.services.coordinators.group(group, Command::Share(group.clone(), command)).await? {
            Answer::Share(answer) => Ok(answer),
            _ => Err(Refused::Unavailable.into()),
        }
    }

    /// Sends a command whose answer is a plan, and carries out the plan. Returns its partitions and their failures.
    ///
    /// # Errors
    /// The coordinator's refusal, before or after the plan.
    pub(crate) async fn change_state(
        &self,
        group: &Arc<str>,
        command: share::Command,
    ) -> Result<(Partitions, Failures), Fault> {
        let share::Answer::Planned(plan) = self.ask_group(group, command).await? else {
            return Err(Refused::Unavailable.into());
        };
        Ok((plan.work.partitions(), self.carry_out(group, plan).await?))
    }

    /// Sends the requests of a plan, has the partition leaders drop the former state, and reports the outcome to the group.
    ///
    /// # Errors
    /// The group has not recorded the outcome.
    pub(crate) async fn carry_out(&self, group: &Arc<str>, plan: Plan) -> Result<Failures, Fault> {
        let failures = self.send_work(group, &plan.work).await;
        // A request that has failed may have taken effect nevertheless.
        self.notify_leaders(group, &plan.work.partitions()).await;
        let failed = failures.keys().map(|(topic, partition)| (*topic, vec![*partition])).collect();
        self.report(group, Outcome { plan, failed }).await?;
        Ok(failures)
    }

    /// Carries out the plan of a heartbeat in a task of its own. After a failure a later heartbeat plans it again.
    pub(crate) fn initialize_in_background(&self, group: Arc<str>, plan: Plan) {
        let shares = self.clone();
        let task = async move {
            let failures = shares.send_work(&group, &plan.work).await;
            if let Some(error) = failures.values().next().filter(|_| !shares.services.storage.registry().is_stopping())
            {
                tracing::warn!(
                    group = &*group,
                    %error,
                    "partitions of a share group are not assigned, because their state cannot be written; check {}",
                    SHARES.name
                );
            }
            // A topic is recorded as a whole. Otherwise its other partitions would count as added, and start at offset 0.
            let partitions = plan.work.partitions();
            let has_failed = |topic: &Uuid| failures.keys().any(|(failed, _)| failed == topic);
            let failed = partitions.iter().filter(|(topic, _)| has_failed(topic));
            let failed = failed.map(|(topic, list)| (*topic, list.to_vec())).collect();
            if let Err(fault) = shares.report(&group, Outcome { plan, failed }).await {
                tracing::debug!(group = &*group, %fault, "an initialization is not recorded; it is repeated");
            }
        };
        self.services.host.tasks.spawn("share state initialization", Box::pin(task));
    }

    /// Returns the summary of each partition, in the order of `partitions`.
    pub(crate) async fn summaries(
        &self,
        group: &Arc<str>,
        partitions: &[(Uuid, i32)],
    ) -> Vec<Result<Summary, StateError>> {
        if !self.has_share_states() {
            return vec![Ok(Summary::ABSENT); partitions.len()];
        }
        let mut summaries = Vec::with_capacity(partitions.len());
        for some in partitions.chunks(CONCURRENT_MAX) {
            let keys: Vec<ShareKey> = some.iter().map(|partition| key(group, *partition)).collect();
            summaries.extend(join_all(keys.iter().map(|key| self.services.states.summary(key))).await);
        }
        summaries
    }

    /// A leader that misses its notice finds the change by itself, and cannot write until then.
    async fn notify_leaders(&self, group: &Arc<str>, partitions: &Partitions) {
        let image = self.services.cluster.image().clone();
        let mut notices = Vec::new();
        for (topic, index) in partitions.pairs() {
            let found = image.topic_by_id(&topic).and_then(|topic| topic.partitions.get(&PartitionIndex(index)));
            let key = key(group, (topic, index));
            match found.map_or(NO_LEADER, |partition| partition.leader) {
                NO_LEADER => {}
                leader if leader == self.services.config.node_id => self.discard(&key),
                leader => notices.push(async move { self.services.states.notify(leader, &key).await }),
            }
        }
        self.services.host.within(NOTICE_MAX, join_all(notices)).await;
    }

    fn has_share_states(&self) -> bool {
        self.services.cluster.image().topic(SHARES.name).is_some()
    }

    async fn report(&self, group: &Arc<str>, outcome: Outcome) -> Result<(), Fault> {
        self.services
            .coordinators
            .group(group, Command::Share(group.clone(), share::Command::Finish(outcome)))
            .await
            .map(drop)
    }

    async fn send_work(&self, group: &Arc<str>, work: &Work) -> Failures {
        let partitions: Vec<(Uuid, i32)> = work.partitions().pairs().collect();
        if matches!(work, Work::Initialize { .. }) && !partitions.is_empty() {
            self.services.cluster.make_internal_topic(&SHARES).await;
        }
        let mut failures = Failures::new();
        for some in partitions.chunks(CONCURRENT_MAX) {
            let results = join_all(some.iter().map(|partition| self.send_one(group, *partition, work))).await;
            failures
                .extend(some.iter().zip(results).filter_map(|(partition, result)| Some((*partition, result.err()?))));
        }
        failures
    }

    async fn send_one(&self, group: &Arc<str>, partition: (Uuid, i32), work: &Work) -> Result<(), StateError> {
        let key = key(group, partition);
        match work {
            Work::Initialize { state_epoch, starts } => {
                self.services.states.initialize(&key, *state_epoch, starts[&partition]).await
            }
            Work::Delete(_) if !self.has_share_states() => Ok(()),
            Work::Delete(_) => match self.services.states.delete(&key).await {
                // The topic was deleted meanwhile, and its state with it.
                Err(error) if error.code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
                    if self.services.cluster.image().topic_by_id(&key.topic).is_none() { Ok(()) } else { Err(error) }
                }
                deleted => deleted,
            },
        }
    }
}

fn key(group: &Arc<str>, (topic, partition): (Uuid, i32)) -> ShareKey {
    ShareKey { group: group.clone(), topic, partition }
}
