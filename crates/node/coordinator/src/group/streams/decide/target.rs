//! Computes and writes the target assignment.

use crate::group::streams::assign::{Participant, assign};
use crate::group::streams::layout::Layout;
use crate::group::streams::settings::Settings;
use crate::group::streams::state::StreamsGroup;
use crate::group::streams::tasks::Tasks;
use crate::group::{ChangeList, DecisionContext};

/// Returns the members of a group, sorted by id.
pub(super) fn participants(group: &StreamsGroup) -> Vec<Participant<'_>> {
    let members = group.members.iter();
    members
        .map(|(id, member)| Participant {
            member,
            target: group.target.get(id),
            progress: group.volatile.progress.get(id),
        })
        .collect()
}

/// Returns whether `streams.assignment.interval.ms` has passed. A clock that was set back delays nothing.
pub(super) fn is_due(context: DecisionContext<'_>, group: &StreamsGroup, settings: &Settings) -> bool {
    let passed = u128::try_from(context.now.wall.0.saturating_sub(group.target_at));
    group.target_at == 0 || passed.ok().is_none_or(|passed| passed >= settings.assignment_interval.as_millis())
}

/// Computes the target of each participant, and writes those that have changed.
pub(super) fn compute(
    participants: &[Participant<'_>],
    layout: &Layout,
    settings: &Settings,
    out: &mut ChangeList<StreamsGroup>,
) -> Vec<Tasks> {
    let targets = assign(participants, layout, settings);
    for (participant, target) in participants.iter().zip(&targets) {
        if participant.target != Some(target) {
            out.target(&participant.member.id, target);
        }
    }
    targets
}

/// Computes the first target assignment when the initial delay ends. If topics have changed, a heartbeat does it.
pub(super) fn after_delay(context: DecisionContext<'_>, group: &StreamsGroup, out: &mut ChangeList<StreamsGroup>) {
    if let Some(layout) = &group.volatile.layout
        && group.head.epoch > group.target_epoch
    {
        compute(&participants(group), layout, &Settings::of(context), out);
        out.target_epoch(group.head.epoch, context.now.wall.0);
    }
}
