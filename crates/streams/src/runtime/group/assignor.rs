//! Gives each member of the group whole tasks.

use super::hosts::{self, Hosts, Instance};
use super::lags::{Lags, UNKNOWN_END};
use super::offsets::{followed, reached};
use super::plan::{Copies, Tasks, plan};
use super::share::{Member, Members};
use crate::runtime::engine::Common;
use crate::runtime::settings::Options;
use crate::runtime::state::{Moves, offsets};
use crate::runtime::topics::TaskId;
use crate::stores::StateDir;
use ottla_client::admin::{LogOffsets, Offsets};
use ottla_client::group::{Share, Standing, Subscriber, Topics};
use ottla_client::{Assignor, At, Client, Partitions, RequestError, TopicPartition};
use ottla_host::{BoxFuture, CollectTree, Host};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Name in JoinGroup. Kafka Streams calls its own `stream` and expects data that this one does not send, so the two kinds of
/// members refuse each other instead of misunderstanding each other.
const NAME: &str = "ottla-stream";
/// The group waits no longer for the ends of changelogs.
const ENDS_WITHIN: Duration = Duration::from_secs(10);

/// The tasks of changelogs.
#[derive(Default)]
struct Changelogs {
    own: BTreeMap<TopicPartition, TaskId>,
    /// Inputs that are also the changelogs of tables. They end where the group has committed, because the task reads on from there.
    inputs: BTreeMap<TopicPartition, TaskId>,
}

impl Changelogs {
    async fn ends(&self, client: &Client, application: &str) -> Result<BTreeMap<TaskId, i64>, RequestError> {
        let mut sums: BTreeMap<TaskId, i64> = BTreeMap::new();
        let mut add = |task: &TaskId, end: i64| {
            let sum = sums.entry(*task).or_default();
            *sum = sum.saturating_add(end);
        };
        if !self.own.is_empty() {
            for (place, end) in offsets(client, LogOffsets::of(self.own.keys().cloned(), At::Latest)).await? {
                self.own.get(&place).into_iter().for_each(|task| add(task, end));
            }
        }
        if !self.inputs.is_empty() {
            let committed = client.admin().describe(Offsets::of(application)).await?;
            for (place, task) in &self.inputs {
                add(task, committed.get(place).map_or(0, |committed| committed.offset));
            }
        }
        Ok(sums)
    }
}

/// The assignor of an application.
pub(in crate::runtime) struct TaskAssignor {
    pub(in crate::runtime) common: Arc<Common>,
    pub(in crate::runtime) client: Client,
    pub(in crate::runtime) host: Host,
    pub(in crate::runtime) hosts: Arc<Hosts>,
    pub(in crate::runtime) moves: Arc<Moves>,
    pub(in crate::runtime) options: Options,
    /// What this instance says about itself.
    pub(in crate::runtime) own: Instance,
    /// Number of the worker that is the member.
    pub(in crate::runtime) worker: usize,
    /// It is not kept open by this.
    pub(in crate::runtime) state: Weak<StateDir>,
    pub(in crate::runtime) has_had_share: AtomicBool,
}

impl Assignor for TaskAssignor {
    fn name(&self) -> &str {
        NAME
    }

    fn is_cooperative(&self) -> bool {
        true
    }

    fn user_data(&self, _: &Standing<'_>) -> Option<Vec<u8>> {
        let offsets = reached(&self.common, self.state.upgrade().as_deref(), &self.moves);
        let tasks = offsets.keys().copied().collect_tree();
        Some(Instance { tasks, offsets, ..self.own.clone() }.encode())
    }

    fn assigned(&self, share: &Share, _: i32) {
        self.hosts.learn(&share.user_data);
        // A static member that returns gets its former assignment without a rebalance. If it was killed while it gave a task up,
        // no member has that task, and no other member would join again.
        let is_first = !self.has_had_share.swap(true, Ordering::Relaxed);
        let has_orphans = self.common.shape.tasks().any(|task| self.hosts.of(task).is_none());
        self.moves.note_orphans(self.worker, is_first && has_orphans);
    }

    fn assign<'a>(
        &'a self,
        members: &'a [Subscriber],
        _: &'a Topics,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Share>, String>> {
        Box::pin(async {
            let ends = self.ends().await;
            Ok(self.shares(members, ends))
        })
    }
}

impl TaskAssignor {
    /// Returns the ends of the changelogs of each task that can be followed, as a sum.
    async fn ends(&self) -> BTreeMap<TaskId, i64> {
        let mut changelogs = Changelogs::default();
        for task in self.common.shape.tasks() {
            for store in followed(&self.common, task) {
                let changelog = TopicPartition::new(store.changelog(&self.common.application), task.partition);
                let is_input = store.source.is_some();
                if is_input { &mut changelogs.inputs } else { &mut changelogs.own }.insert(changelog, task);
            }
        }
        let until = self.host.clock.monotonic() + ENDS_WITHIN;
        let found = tokio::select! {
            biased;
            found = changelogs.ends(&self.client, &self.common.application) => found,
            () = self.host.tasks.sleep_until(until) => Ok(BTreeMap::new()),
        };
        let found = found.unwrap_or_else(|error| {
            tracing::warn!(%error, "the ends of changelog topics are not known: tasks stay where their newest state is");
            BTreeMap::new()
        });
        let tasks = changelogs.own.into_values().chain(changelogs.inputs.into_values());
        tasks.map(|task| (task, found.get(&task).copied().unwrap_or(UNKNOWN_END))).collect_tree()
    }

    /// Returns the tasks that a member says it runs.
    fn owned(&self, subscriber: &Subscriber) -> BTreeSet<TaskId> {
        let shape = &self.common.shape;
        subscriber.owned.iter().filter_map(|place| shape.task_of(&place.topic, place.partition)).collect_tree()
    }

    /// Returns the members with the tasks that they run. One that was away may name tasks that others have got since.
    fn members(&self, subscribers: &[Subscriber], said: &BTreeMap<String, Instance>) -> Members {
        let mut newest: Vec<&Subscriber> = subscribers.iter().collect();
        newest.sort_by_key(|member| Reverse(member.generation));
        let mut taken: BTreeSet<TaskId> = BTreeSet::new();
        let mut members = Members::new();
        for subscriber in newest {
            let owned = self.owned(subscriber).into_iter().filter(|task| taken.insert(*task)).collect_tree();
            let process = said[&subscriber.member].process.clone();
            members.insert(subscriber.member.clone(), Member { process, owned });
        }
        members
    }

    fn shares(&self, subscribers: &[Subscriber], ends: BTreeMap<TaskId, i64>) -> BTreeMap<String, Share> {
        let shape = &self.common.shape;
        let say =
            |member: &Subscriber| (member.member.clone(), Instance::decode(&member.user_data, &self.owned(member)));
        let said: BTreeMap<String, Instance> = subscribers.iter().map(say).collect_tree();
        let members = self.members(subscribers, &said);
        let mut instances: Vec<Instance> = said.into_values().collect();
        let tasks = Tasks { all: shape.tasks().collect(), followed: ends.keys().copied().collect() };
        let lags = Lags::new(self.options.acceptable_lag, ends, &instances);
        let copies = Copies { standbys: self.options.standbys, warmups: self.options.warmups };
        let plan = plan(&tasks, &members, &mut instances, &lags, copies);
        self.moves.lead(self.worker, plan.is_warming);
        let partitions = |tasks: BTreeSet<TaskId>| -> Partitions {
            let inputs = tasks.into_iter().flat_map(|task| shape.inputs(task));
            inputs.map(|(topic, partition)| TopicPartition::new(topic, partition)).collect_tree()
        };
        let user_data = hosts::encode(&instances);
        let share = |tasks| Share { partitions: partitions(tasks), user_data: user_data.clone() };
        plan.shares.into_iter().map(|(member, tasks)| (member, share(tasks))).collect_tree()
    }
}
