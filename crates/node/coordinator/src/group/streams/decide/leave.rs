//! Members leave for good or for a while, or are removed.

use super::admit::known;
use crate::group::streams::request::{Beat, Heartbeat, VolatileChange};
use crate::group::streams::state::{Member, STATIC_LEAVE_EPOCH, StreamsGroup};
use crate::group::streams::tasks::{Role, Tasks};
use crate::group::{ChangeList, Fault};
use ottla_host::CollectTree;
use std::sync::Arc;

pub(super) fn decide(
    group: &StreamsGroup,
    beat: &Heartbeat,
    out: &mut ChangeList<StreamsGroup>,
) -> Result<Beat, Fault> {
    let member = known(group, beat)?;
    if beat.shuts_down {
        out.note(VolatileChange::Shutdown(Arc::clone(&member.id)));
    }
    if beat.epoch == STATIC_LEAVE_EPOCH {
        // The member returns with epoch 0, and may commit for its tasks from then on.
        let since = member.assigned.of(Role::Active).iter().map(|task| (task.clone(), 0)).collect_tree();
        out.current(&Member { epoch: STATIC_LEAVE_EPOCH, revoking: Tasks::default(), since, ..Member::clone(member) });
    } else {
        remove(group, member, out);
    }
    Ok(Beat { member: Arc::clone(&beat.member), epoch: beat.epoch, ..Beat::default() })
}

/// Removes a member. The next heartbeat of another member computes a target assignment without it.
pub(super) fn remove(group: &StreamsGroup, member: &Member, out: &mut ChangeList<StreamsGroup>) {
    let mut head = group.head.clone();
    head.epoch += 1;
    let epoch = head.epoch;
    out.no_member(&member.id);
    out.head(Some(head));
    if group.members.len() == 1 {
        out.target_epoch(epoch, 0);
    }
    out.end_timers(&member.id);
}
