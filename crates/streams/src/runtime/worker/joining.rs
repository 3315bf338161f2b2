//! How a worker becomes a member of the group.

use super::{Shared, TICK, Worker};
use crate::plan::AutoOffsetReset;
use crate::runtime::StreamsError;
use crate::runtime::engine::Common;
use crate::runtime::group::{GroupMember, Instance, TaskAssignor};
use crate::runtime::settings::{Protocol, Role};
use ottla_client::group::MemberError;
use ottla_client::{ConsumeError, Consumer, Start};
use ottla_host::{CollectTree, Monotonic};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// An instance of Kafka Streams that stops does not leave the group: it is a member until its session ends, by default after 45 s.
const OTHERS_LEAVE_WITHIN: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(500);
/// The time for which a broker holds the fetch of a frugal application with quiet inputs.
const IDLE_FETCH_WAIT: Duration = Duration::from_secs(10);

/// Starts the consumer of a worker, which joins the group.
pub(super) async fn join(shared: &Shared, worker: usize) -> Result<Consumer, StreamsError> {
    join_as(shared, worker, Instance::default()).await
}

/// Joins the group with what an instance has to say to all others.
pub(super) async fn join_as(shared: &Shared, worker: usize, said: Instance) -> Result<Consumer, StreamsError> {
    let Shared { clients, common, given, options, .. } = shared;
    let topics = topics_of(common);
    let mut consumer = clients.of(Role::Consumer).consumer(&common.application).topics(topics);
    for (topic, reset) in &common.topology.0.resets {
        consumer = consumer.start_topic_at(topic, start(*reset));
    }
    // No record of a repartition topic may be skipped, whatever `auto.offset.reset` is.
    for topic in &common.shape.internal {
        consumer = consumer.start_topic_at(&topic.name, Some(Start::Earliest));
    }
    if let Some(name) = given.member_name(worker) {
        consumer = consumer.set("group.instance.id", name);
    }
    if options.is_exactly_once {
        consumer = consumer.set("isolation.level", "read_committed");
    }
    if shared.is_frugal() {
        consumer = consumer.idle_fetch_wait(IDLE_FETCH_WAIT).fetch_pause(options.commit_interval.min(TICK));
    }
    let own = Instance { process: shared.process.clone(), server: options.server.clone(), ..said };
    let state = shared.state.as_ref().map(Arc::downgrade).unwrap_or_default();
    let consumer = consumer.manual_commit();
    if options.protocol == Protocol::Streams {
        let (common, hosts, moves) = (common.clone(), shared.hosts.clone(), shared.moves.clone());
        let (key, options, known) = (hosts.new_member(), options.clone(), Mutex::default());
        let member = GroupMember { common, hosts, key, moves, options, own, state, known };
        return Ok(consumer.streams_member(Arc::new(member)).start().await?);
    }
    let assignor = TaskAssignor {
        common: common.clone(),
        client: clients.of(Role::Admin).clone(),
        host: shared.host.clone(),
        hosts: shared.hosts.clone(),
        moves: shared.moves.clone(),
        options: options.clone(),
        own,
        worker,
        state,
        has_had_share: false.into(),
    };
    Ok(consumer.assignor(Arc::new(assignor)).start().await?)
}

/// Returns the topics that tasks read.
pub(super) fn topics_of(common: &Common) -> BTreeSet<String> {
    common.shape.newest().groups.iter().flat_map(|group| group.inputs.keys().cloned()).collect_tree()
}

fn start(reset: AutoOffsetReset) -> Option<Start> {
    match reset {
        AutoOffsetReset::Earliest => Some(Start::Earliest),
        AutoOffsetReset::Latest => Some(Start::Latest),
        AutoOffsetReset::ByDuration(last) => Some(Start::Ago(last)),
        AutoOffsetReset::None => None,
    }
}

/// Whether the group has members of another protocol, or with another kind of assignor.
fn has_others(error: &ConsumeError) -> bool {
    let ConsumeError::Group(MemberError::Refused { code, .. }) = error else { return false };
    matches!(*code, ErrorCode::INCONSISTENT_GROUP_PROTOCOL | ErrorCode::GROUP_ID_NOT_FOUND)
}

impl Worker {
    /// Joins again after a pause if instances of Kafka Streams are still members, whose work this one takes over. Any other error ends
    /// the worker.
    pub(super) async fn wait_for_others(&mut self, error: ConsumeError) -> Result<(), StreamsError> {
        let host = &self.shared.host;
        let now = host.clock.monotonic();
        if !has_others(&error) || !self.assigned.is_empty() {
            return Err(error.into());
        }
        let until: Monotonic = *self.others_until.get_or_insert_with(|| {
            tracing::warn!(
                group = self.shared.common.application,
                "the group has members of Kafka Streams or of another group.protocol: this instance joins when they have stopped and their sessions are over"
            );
            now + OTHERS_LEAVE_WITHIN
        });
        if now >= until {
            return Err(error.into());
        }
        host.tasks.sleep_until(now + PAUSE).await;
        self.consumer = join(&self.shared, self.number).await?;
        Ok(())
    }
}
