//! A worker as a member of a streams group (KIP-1071), in which the broker assigns the tasks.
//!
//! A task never runs twice: the member reports it as active until the worker has committed and closed it, and the broker gives it
//! to another member only after that report.

use super::hosts::{Hosts, Instance, MemberKey};
use super::lags::ALL;
use super::{offsets, topology};
use crate::runtime::engine::Common;
use crate::runtime::settings::Options;
use crate::runtime::state::{Moves, Progress};
use crate::runtime::topics::TaskId;
use crate::stores::StateDir;
use ottla_client::group::StreamsMember;
use ottla_client::{Partitions, TopicPartition};
use ottla_host::CollectTree;
use ottla_messages::streams_group_heartbeat::{
    EndpointToPartitions, KeyValue, RequestEndpoint, RequestTaskIds, ResponseTaskIds, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse, TaskOffset,
};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

/// Status codes of the group.
const WRONGLY_PARTITIONED: i8 = 2;
const SHUT_DOWN: i8 = 4;
const ASSIGNMENT_DELAYED: i8 = 5;

/// A member.
pub(in crate::runtime) struct GroupMember {
    pub(in crate::runtime) common: Arc<Common>,
    pub(in crate::runtime) hosts: Arc<Hosts>,
    pub(in crate::runtime) key: MemberKey,
    pub(in crate::runtime) moves: Arc<Moves>,
    pub(in crate::runtime) options: Options,
    /// The process, its endpoint, and whether it asks all others to stop.
    pub(in crate::runtime) own: Instance,
    /// It is not kept open by this.
    pub(in crate::runtime) state: Weak<StateDir>,
    /// Lock order: before those of `hosts` and `moves`.
    pub(in crate::runtime) known: Mutex<Known>,
}

/// What the member keeps between heartbeats.
#[derive(Default)]
pub(in crate::runtime) struct Known {
    /// Tasks whose partitions the worker has.
    active: BTreeSet<TaskId>,
    /// The active tasks of the last assignment. None before the first.
    assigned: Option<BTreeSet<TaskId>>,
    standbys: BTreeSet<TaskId>,
    warmups: BTreeSet<TaskId>,
    endpoints_epoch: i32,
    /// The status that was logged last.
    status: Vec<String>,
}

impl StreamsMember for GroupMember {
    fn report(&self, heartbeat: &mut StreamsGroupHeartbeatRequest<'_>, owned: Option<&Partitions>) {
        let mut known = self.known.lock();
        if heartbeat.member_epoch == 0 {
            *known = Known::default();
            self.introduce(heartbeat);
        }
        if let Some(owned) = owned {
            known.active = owned.iter().filter_map(|place| self.task_of(&place.topic, place.partition)).collect_tree();
        }
        // Every heartbeat is complete, so that a lost one needs no repetition.
        heartbeat.active_tasks = Some(task_ids(&known.active));
        heartbeat.standby_tasks = Some(task_ids(&known.standbys));
        heartbeat.warmup_tasks = Some(task_ids(&known.warmups));
        heartbeat.endpoint_information_epoch = known.endpoints_epoch;
        heartbeat.shutdown_application = self.own.is_stopping;
        self.report_offsets(heartbeat, &known);
    }

    fn learn(&self, response: &StreamsGroupHeartbeatResponse<'_>) -> Result<Option<Partitions>, String> {
        let mut known = self.known.lock();
        known.endpoints_epoch = response.endpoint_information_epoch;
        if let Some(endpoints) = &response.partitions_by_user_endpoint {
            let others = endpoints.iter().map(|endpoint| self.instance(endpoint));
            self.hosts.learn_others(others.filter(|instance| instance.server != self.own.server).collect());
        }
        self.learn_status(response, &mut known)?;
        let Some(active) = &response.active_tasks else { return Ok(None) };
        let tasks = self.tasks(active);
        let standbys = self.tasks(response.standby_tasks.as_deref().unwrap_or_default());
        let warmups = self.tasks(response.warmup_tasks.as_deref().unwrap_or_default());
        // The coordinator repeats an assignment until it is confirmed. As news, each repetition would delay the confirmation.
        if (known.assigned.as_ref(), &known.standbys, &known.warmups) == (Some(&tasks), &standbys, &warmups) {
            return Ok(None);
        }
        (known.assigned, known.standbys, known.warmups) = (Some(tasks.clone()), standbys, warmups);
        let inputs = tasks.iter().flat_map(|task| self.common.shape.inputs(*task));
        let partitions = inputs.map(|(topic, partition)| TopicPartition::new(topic, partition)).collect_tree();
        let standbys = &known.standbys | &known.warmups;
        self.hosts.learn_member(self.key, Instance { tasks, standbys, is_stopping: false, ..self.own.clone() });
        Ok(Some(partitions))
    }
}

impl Drop for GroupMember {
    fn drop(&mut self) {
        self.hosts.forget_member(self.key);
    }
}

impl GroupMember {
    /// Adds what only the first heartbeat has.
    fn introduce(&self, heartbeat: &mut StreamsGroupHeartbeatRequest<'_>) {
        let tag = |(key, value): (&String, &String)| KeyValue { key: key.clone().into(), value: value.clone().into() };
        heartbeat.topology = Some(topology::describe(&self.common, &self.options));
        heartbeat.process_id = Some(self.own.process.clone().into());
        heartbeat.client_tags = Some(self.options.tags.iter().map(tag).collect());
        let address = self.own.server.rsplit_once(':');
        heartbeat.user_endpoint = address
            .and_then(|(host, port)| Some(RequestEndpoint { host: host.to_owned().into(), port: port.parse().ok()? }));
    }

    /// Adds how far the state is of tasks that do not run here. The broker moves a task once its offset is near its end.
    fn report_offsets(&self, heartbeat: &mut StreamsGroupHeartbeatRequest<'_>, known: &Known) {
        let mut reached = offsets::reached(&self.common, self.state.upgrade().as_deref(), &self.moves);
        reached.retain(|_, offset| *offset != ALL);
        let mut followed = self.moves.followed();
        // State in memory cannot be built up in advance, so there is nothing to wait for.
        let is_ready = |task: &&TaskId| offsets::followed(&self.common, **task).next().is_none();
        followed.extend(known.warmups.union(&known.standbys).filter(is_ready).map(|task| (*task, Progress::default())));
        reached.extend(followed.iter().map(|(task, progress)| (*task, progress.reached)));
        let row = |(task, offset): (TaskId, i64)| TaskOffset {
            subtopology_id: task.group.to_string().into(),
            partition: task.partition,
            offset,
        };
        heartbeat.task_offsets = Some(reached.into_iter().map(row).collect());
        heartbeat.task_end_offsets = Some(followed.into_iter().map(|(task, known)| row((task, known.end))).collect());
    }

    fn learn_status(&self, response: &StreamsGroupHeartbeatResponse<'_>, known: &mut Known) -> Result<(), String> {
        let Some(statuses) = &response.status else { return Ok(()) };
        let mut waiting = Vec::new();
        for status in statuses {
            match status.status_code {
                WRONGLY_PARTITIONED => return Err(status.status_detail.to_string()),
                SHUT_DOWN => self.hosts.learn_stop(),
                ASSIGNMENT_DELAYED => {}
                _ => waiting.push(status.status_detail.to_string()),
            }
        }
        for status in waiting.iter().filter(|status| !known.status.contains(status)) {
            tracing::warn!(group = self.common.application, status, "the coordinator reports a problem of the group");
        }
        known.status = waiting;
        Ok(())
    }

    fn task_of(&self, topic: &str, partition: i32) -> Option<TaskId> {
        self.common.shape.task_of(topic, partition)
    }

    /// Returns the assigned tasks that this process can run.
    fn tasks(&self, assigned: &[ResponseTaskIds<'_>]) -> BTreeSet<TaskId> {
        let all: BTreeSet<TaskId> = self.common.shape.tasks().collect_tree();
        let mut tasks = BTreeSet::new();
        for ResponseTaskIds { subtopology_id, partitions } in assigned {
            for &partition in partitions {
                match subtopology_id.parse().map(|group| TaskId { group, partition }) {
                    Ok(task) if all.contains(&task) => drop(tasks.insert(task)),
                    Ok(_) | Err(_) => tracing::warn!(
                        "task {subtopology_id}_{partition} does not run, because its input has grown since the start: restart this instance"
                    ),
                }
            }
        }
        tasks
    }

    /// Returns another process, which is known only by its endpoint.
    fn instance(&self, endpoint: &EndpointToPartitions<'_>) -> Instance {
        let server = format!("{}:{}", endpoint.user_endpoint.host, endpoint.user_endpoint.port);
        let topics = endpoint.active_partitions.iter();
        let tasks = topics.flat_map(|topic| topic.partitions.iter().filter_map(|at| self.task_of(&topic.topic, *at)));
        Instance { process: server.clone(), server, tasks: tasks.collect_tree(), ..Instance::default() }
    }
}

fn task_ids(tasks: &BTreeSet<TaskId>) -> Vec<RequestTaskIds<'static>> {
    let mut by_group: BTreeMap<usize, Vec<i32>> = BTreeMap::new();
    tasks.iter().for_each(|task| by_group.entry(task.group).or_default().push(task.partition));
    let ids = |(group, partitions): (usize, _)| RequestTaskIds { subtopology_id: group.to_string().into(), partitions };
    by_group.into_iter().map(ids).collect()
}
