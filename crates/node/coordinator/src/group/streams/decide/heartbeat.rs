//! StreamsGroupHeartbeat: updates the member, recomputes an outdated target assignment, and reconciles the member.

use super::admit::{self, Admitted};
use super::reconcile::Reconciliation;
use super::{endpoints, target};
use crate::group::streams::assign::Participant;
use crate::group::streams::layout::Layout;
use crate::group::streams::request::{Beat, Heartbeat, Status, StatusCode, Timer, VolatileChange};
use crate::group::streams::settings::Settings;
use crate::group::streams::state::{JOIN_EPOCH, Member, StreamsGroup};
use crate::group::streams::tasks::{Progress, Role, Tasks};
use crate::group::streams::topology::Topology;
use crate::group::streams::warmups;
use crate::group::{ChangeList, DecisionContext, Fault};
use ottla_host::Monotonic;
use std::sync::Arc;
use std::time::Duration;

const DELAYED_AT_FIRST: &str = "Assignment delayed due to the configured initial rebalance delay.";
const DELAYED_BY_INTERVAL: &str = "Assignment delayed due to the configured assignment interval.";

/// The processing of one heartbeat.
struct Turn<'a> {
    context: DecisionContext<'a>,
    group: &'a StreamsGroup,
    beat: &'a Heartbeat,
    settings: Settings,
    before: Admitted,
    /// The member with its news, before it is reconciled.
    member: Arc<Member>,
    progress: Progress,
    topology: &'a Topology,
    layout: Arc<Layout>,
}

/// What the member is reconciled to.
struct Goal {
    /// The epoch of the target assignment.
    epoch: i32,
    /// The tasks that the member should have now.
    tasks: Tasks,
    /// Why the target assignment is behind the group epoch.
    delay: Option<&'static str>,
}

pub(super) fn decide(
    context: DecisionContext<'_>,
    group: &StreamsGroup,
    beat: &Heartbeat,
    out: &mut ChangeList<StreamsGroup>,
) -> Result<Beat, Fault> {
    let before = admit::admit(context, group, beat, out)?;
    let member = admit::updated(&before.member, beat);
    if !Arc::ptr_eq(&member, &before.member) {
        out.member(&member);
    }
    let (topology, layout) = fit_topology(context, group, beat, out)?;
    beat.owned.iter().try_for_each(|owned| layout.check_tasks(owned))?;
    let progress = note_progress(group, beat, &member, context.now.monotonic, out);
    let turn =
        Turn { context, group, beat, settings: Settings::of(context), before, member, progress, topology, layout };
    let goal = turn.goal(out);
    let next = goal.as_ref().map(|goal| turn.reconcile(goal, out)).transpose()?.flatten();
    out.set_timer(Timer::Session(Arc::clone(&beat.member)), context.now.monotonic + turn.settings.session);
    if beat.shuts_down {
        out.note(VolatileChange::Shutdown(Arc::clone(&beat.member)));
    }
    Ok(turn.answer(next.as_ref().unwrap_or(&turn.member), goal.and_then(|goal| goal.delay), out))
}

/// Returns the group's topology after this heartbeat, and its layout. Unlike in Kafka, an empty group accepts any
/// topology, because no member runs the old one.
fn fit_topology<'a>(
    context: DecisionContext<'_>,
    group: &'a StreamsGroup,
    beat: &'a Heartbeat,
    out: &mut ChangeList<StreamsGroup>,
) -> Result<(&'a Topology, Arc<Layout>), Fault> {
    let (topology, layout) = match (group.topology.as_deref(), beat.topology.as_deref()) {
        (stored, Some(sent)) if stored.is_none() || (group.members.is_empty() && stored != Some(sent)) => {
            out.topology(Some(sent));
            (sent, Arc::new(Layout::of(sent, context.image)?))
        }
        (Some(stored), Some(sent)) if sent.epoch >= stored.epoch && sent != stored => {
            return Err(Fault::InvalidRequest("Topology updates are not supported yet.".into()));
        }
        (Some(stored), _) => (stored, group.layout(context.image)?),
        // The log lacks the topology. The member sends it again when it rejoins.
        (None, _) => return Err(Fault::UnknownStreamsState),
    };
    if group.volatile.layout.as_ref().is_none_or(|known| !Arc::ptr_eq(known, &layout)) {
        out.note(VolatileChange::Layout(Arc::clone(&layout)));
    }
    Ok((topology, layout))
}

/// Returns the member's progress with what it reports now.
fn note_progress(
    group: &StreamsGroup,
    beat: &Heartbeat,
    member: &Member,
    now: Monotonic,
    out: &mut ChangeList<StreamsGroup>,
) -> Progress {
    let known = group.volatile.progress.get(&beat.member).filter(|_| beat.epoch != JOIN_EPOCH);
    let mut progress = Progress {
        offsets: beat.progress.offsets.clone().or_else(|| known?.offsets.clone()),
        ends: beat.progress.ends.clone().or_else(|| known?.ends.clone()),
        ..Progress::default()
    };
    for task in member.assigned.of(Role::Warmup) {
        let unchanged = known.filter(|known| known.offset(task).unwrap_or(0) == progress.offset(task).unwrap_or(0));
        progress.advanced.insert(task.clone(), *unchanged.and_then(|known| known.advanced.get(task)).unwrap_or(&now));
    }
    if known != Some(&progress) {
        out.note(VolatileChange::Progress(Arc::clone(&beat.member), progress.clone()));
    }
    progress
}

impl Turn<'_> {
    /// Returns what the member is reconciled to, or None if it has its final tasks.
    fn goal(&self, out: &mut ChangeList<StreamsGroup>) -> Option<Goal> {
        let group = self.group;
        let epoch = if self.needs_assignment() { self.raise_epoch(out) } else { group.head.epoch };
        if self.waits_for_first_members(out) {
            return Some(Goal { epoch: group.target_epoch, tasks: Tasks::default(), delay: Some(DELAYED_AT_FIRST) });
        }
        let is_outdated = epoch > group.target_epoch;
        if is_outdated && target::is_due(self.context, group, &self.settings) {
            let mut participants = self.participants();
            let targets = target::compute(&participants, &self.layout, &self.settings, out);
            out.target_epoch(epoch, self.context.now.wall.0);
            participants.iter_mut().zip(&targets).for_each(|(participant, target)| participant.target = Some(target));
            return Some(Goal { epoch, tasks: self.step(&participants), delay: None });
        }
        let is_reconciled = self.member.is_reconciled_to(group.target_epoch);
        let has_target = group.target.get(&self.before.known_as) == Some(&self.member.assigned);
        if is_reconciled && has_target && !is_outdated {
            return None;
        }
        let tasks = if has_target { self.member.assigned.clone() } else { self.step(&self.participants()) };
        if is_reconciled && !is_outdated && tasks != self.member.assigned {
            // A warm-up begins or ends. The target stays, but all members reconcile once more.
            let epoch = self.raise_epoch(out);
            out.target_epoch(epoch, group.target_at);
            return Some(Goal { epoch, tasks, delay: None });
        }
        Some(Goal { epoch: group.target_epoch, tasks, delay: is_outdated.then_some(DELAYED_BY_INTERVAL) })
    }

    /// Returns whether the member, the topics or the settings have changed since the group epoch was raised.
    fn needs_assignment(&self) -> bool {
        let (head, before) = (&self.group.head, &self.before.member);
        (!Arc::ptr_eq(before, &self.member) && admit::needs_assignment(before, &self.member))
            || head.metadata_hash != self.layout.hash
            || head.validated_topology_epoch != self.validated_epoch()
            || head.last_assignment_configs.as_ref() != Some(&self.settings.of_assignment())
    }

    /// Returns the topology epoch if its tasks can be assigned, and -1 otherwise.
    fn validated_epoch(&self) -> i32 {
        if self.layout.obstacle.is_none() { self.topology.epoch } else { -1 }
    }

    fn raise_epoch(&self, out: &mut ChangeList<StreamsGroup>) -> i32 {
        let mut head = self.group.head.clone();
        head.epoch += 1;
        head.metadata_hash = self.layout.hash;
        head.validated_topology_epoch = self.validated_epoch();
        head.last_assignment_configs = Some(self.settings.of_assignment());
        out.head(Some(head));
        self.group.head.epoch + 1
    }

    /// Returns whether the initial delay lasts. The first member of an empty group starts it.
    fn waits_for_first_members(&self, out: &mut ChangeList<StreamsGroup>) -> bool {
        let is_delayed = self.group.volatile.is_delayed;
        let starts = !is_delayed && self.group.members.is_empty() && !self.settings.initial_delay.is_zero();
        if starts {
            out.set_timer(Timer::InitialDelay, self.context.now.monotonic + self.settings.initial_delay);
            out.note(VolatileChange::Delayed(true));
        }
        is_delayed || starts
    }

    fn is_other(&self, member: &Member) -> bool {
        member.id != self.member.id && member.id != self.before.known_as
    }

    /// Returns the members with this heartbeat's news, sorted by id.
    fn participants(&self) -> Vec<Participant<'_>> {
        let mut participants = target::participants(self.group);
        participants.retain(|one| self.is_other(one.member));
        let at = participants.partition_point(|one| one.member.id < self.member.id);
        let target = self.group.target.get(&self.before.known_as);
        participants.insert(at, Participant { member: &self.member, target, progress: Some(&self.progress) });
        participants
    }

    /// Returns the tasks that the member should have now.
    fn step(&self, participants: &[Participant<'_>]) -> Tasks {
        let own = participants.iter().find(|one| one.member.id == self.member.id).and_then(|one| one.target);
        own.map(|own| {
            warmups::step((&self.member, own), participants, &self.layout, &self.settings, self.context.now.monotonic)
        })
        .unwrap_or_default()
    }

    fn reconcile(&self, goal: &Goal, out: &mut ChangeList<StreamsGroup>) -> Result<Option<Member>, Fault> {
        let reconciliation = Reconciliation {
            group: self.group,
            member: &self.member,
            known_as: &self.before.known_as,
            epoch: goal.epoch,
            wanted: &goal.tasks,
            owned: self.beat.owned.as_ref(),
        };
        let next = reconciliation.next()?;
        if let Some(next) = &next {
            out.current(next);
            out.watch_revocation(self.context, next);
        }
        Ok(next)
    }

    fn answer(&self, after: &Member, delay: Option<&str>, out: &mut ChangeList<StreamsGroup>) -> Beat {
        let millis = |time: Duration| i32::try_from(time.as_millis()).unwrap_or(i32::MAX);
        let has_other_tasks = after.assigned != self.before.member.assigned;
        let mut answer = Beat {
            member: Arc::clone(&after.id),
            epoch: after.epoch,
            interval_ms: millis(self.settings.heartbeat),
            task_offset_interval_ms: millis(warmups::report_interval(after, &self.settings)),
            acceptable_lag: Some(self.settings.acceptable_lag),
            status: self.status(delay),
            assignment: (has_other_tasks || self.has_missed_tasks(after)).then(|| after.assigned.clone()),
            missing: self.layout.missing.clone(),
            ..Beat::default()
        };
        let moves = after.endpoint != self.before.member.endpoint || (has_other_tasks && after.endpoint.is_some());
        self.add_endpoints(&mut answer, after, moves, out);
        answer
    }

    /// Returns whether the member may not know its tasks: it joins, or reports other tasks after a lost response. Kafka
    /// does not repeat an assignment, which leaves such a member without its tasks until they change again.
    fn has_missed_tasks(&self, after: &Member) -> bool {
        // A member that sends the epoch which came with its latest tasks has received those tasks.
        let has_received = self.beat.epoch == after.epoch && after.previous_epoch != after.epoch;
        let differs = self.beat.owned.as_ref().is_some_and(|owned| *owned != after.assigned);
        self.beat.epoch == JOIN_EPOCH || (differs && !has_received)
    }

    fn add_endpoints(&self, answer: &mut Beat, after: &Member, has_moved: bool, out: &mut ChangeList<StreamsGroup>) {
        let volatile = &self.group.volatile;
        let epoch = volatile.endpoint_epoch.wrapping_add(i32::from(has_moved));
        // A version from an earlier coordinator may equal this one's by chance.
        let is_foreign = self.beat.epoch != JOIN_EPOCH && !volatile.progress.contains_key(&after.id);
        if epoch != self.beat.endpoint_epoch || is_foreign {
            let others = self.group.members.values().map(|member| &**member).filter(|member| self.is_other(member));
            let hosted = |member| endpoints::hosted(member, self.topology, self.context.image);
            answer.endpoints = Some(others.chain([after]).filter_map(hosted).collect());
        }
        // As in Kafka, the heartbeat that creates the group leaves the version at 0.
        if self.group.topology.is_some() {
            answer.endpoint_epoch = epoch;
            if has_moved {
                out.note(VolatileChange::EndpointEpoch(epoch));
            }
        }
    }

    fn status(&self, delay: Option<&str>) -> Vec<Status> {
        let status = |code, detail| Status { code, detail };
        let (own, current) = (self.member.topology_epoch, self.topology.epoch);
        let stale = (own < current)
            .then(|| format!("The member's topology epoch {own} is behind the group's topology epoch {current}."));
        let shutdown = self.group.volatile.shutdown_by.as_ref().or(self.beat.shuts_down.then_some(&self.member.id));
        let shutdown = shutdown.map(|member| {
            format!("Streams group member {member} encountered a fatal error and requested a shutdown for the entire application.")
        });
        let all = [
            stale.map(|detail| status(StatusCode::StaleTopology, detail)),
            delay.map(|detail| status(StatusCode::AssignmentDelayed, detail.to_owned())),
            self.layout.obstacle.clone(),
            shutdown.map(|detail| status(StatusCode::ShutdownApplication, detail)),
            self.missing_tags().map(|detail| status(StatusCode::MissingClientTags, detail)),
        ];
        all.into_iter().flatten().collect()
    }

    fn missing_tags(&self) -> Option<String> {
        let required = self.settings.tags.iter().map(String::as_str);
        let missing: Vec<&str> = required.filter(|tag| !self.member.tags.contains_key(*tag)).collect();
        (self.beat.knows_missing_tags && !missing.is_empty()).then(|| {
            format!(
                "Missing required client tags for rack-aware standby assignment: [{}]. Configure them via \
                 'client.tag.<tagKey>' in your Streams config.",
                missing.join(", ")
            )
        })
    }
}
