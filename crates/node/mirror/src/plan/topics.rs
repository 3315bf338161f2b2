//! What becomes of a topic that both clusters have.

use crate::status::Trouble;
use ottla_metadata::mirror::{MirrorTopic, State, needs_raise};
use ottla_wire::Uuid;
use ottla_wire::ids::LeaderEpoch;

/// A topic in one of the two clusters.
#[derive(Clone, Debug)]
pub(crate) struct Side {
    /// Zero in a cluster without topic ids.
    pub(crate) id: Uuid,
    pub(crate) partitions: i32,
    /// The highest leader epoch of the source's partitions, or the lowest of ours.
    pub(crate) epoch: LeaderEpoch,
    pub(crate) mirror: Option<MirrorTopic>,
}

/// Which existing topics a round may adopt.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Permission {
    pub(crate) empty: bool,
    pub(crate) related: bool,
}

/// What to do with a topic here that is no copy of the source's.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// Leave it alone, which is as intended.
    Leave,
    /// Make it a mirror topic.
    Adopt,
    /// Make it a mirror topic if it has never had a record, and report this trouble otherwise.
    AdoptIfEmpty(Trouble),
    /// Report that it cannot be copied.
    Refuse(Trouble),
}

/// What a mirror topic needs to keep up with the source's.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct Upkeep {
    pub(crate) epoch: Option<LeaderEpoch>,
    pub(crate) partitions: Option<i32>,
}

impl Side {
    fn was_copied_from(&self, other: &Side) -> bool {
        self.mirror.as_ref().is_some_and(|mirror| mirror.source_topic_id == Some(other.id))
    }

    fn is_read_only(&self) -> bool {
        self.mirror.as_ref().is_some_and(|mirror| mirror.state != State::Stopped)
    }

    /// Returns whether the source's topic is the one from which this mirror topic has its records.
    pub(crate) fn follows(&self, source: &Side) -> bool {
        self.mirror.as_ref().is_some_and(|mirror| mirror.source_topic_id.is_none_or(|id| id == source.id))
    }
}

/// Decides on a topic here that `mirror` does not copy at the moment.
pub(crate) fn judge(mirror: &str, name: &str, ours: &Side, source: &Side, may: Permission) -> Verdict {
    let was_ours = ours.mirror.as_ref().is_some_and(|settings| settings.mirror == mirror);
    let is_former_copy = was_ours && ours.follows(source);
    let exclude = "add it to the mirror's topics.exclude";
    if let Some(other) = ours.mirror.as_ref().filter(|_| ours.is_read_only() && !was_ours) {
        let cause = format!("Topic {name} is not copied, because it belongs to the mirror {} here.", other.mirror);
        return Verdict::Refuse(Trouble::new(cause, format!("Stop it there, or {exclude}.")));
    }
    let is_reverse = source.is_read_only() && source.was_copied_from(ours);
    if ours.is_read_only() || ((is_former_copy || is_reverse) && !may.related) {
        return Verdict::Leave;
    }
    if is_reverse {
        let cause = format!("Topic {name} is not copied, because the source's is still a mirror of the one here.");
        return Verdict::Refuse(Trouble::new(cause, format!("Stop it on the source first, or {exclude}.")));
    }
    if ours.partitions > source.partitions {
        let counts = format!("{} partitions, and the source's has {}", ours.partitions, source.partitions);
        let cause = format!("Topic {name} is not copied, because it exists here with {counts}.");
        return Verdict::Refuse(Trouble::new(cause, format!("Delete it here, or {exclude}.")));
    }
    let is_related = source.was_copied_from(ours) || ours.was_copied_from(source) || is_former_copy;
    let start = "`ottla cluster-mirrors --start`";
    let exists = |how: &str, remedy: String| {
        Trouble::new(format!("Topic {name} is not copied, because it exists here{how}."), remedy)
    };
    match (is_related, may) {
        (true, Permission { related: true, .. }) => Verdict::Adopt,
        (true, Permission { .. }) => {
            Verdict::Refuse(exists(" and takes writes", format!("{start} makes it a read-only copy of the source's.")))
        }
        (false, Permission { empty: true, .. }) => {
            Verdict::AdoptIfEmpty(exists(" with other records", format!("Delete it here, or {exclude}.")))
        }
        (false, Permission { .. }) => {
            Verdict::Refuse(exists("", format!("Delete it here, or {exclude}. If it is empty, {start} adopts it.")))
        }
    }
}

/// Returns what a mirror topic lacks.
pub(crate) fn upkeep(ours: &Side, source: &Side) -> Upkeep {
    Upkeep {
        epoch: needs_raise(ours.epoch, source.epoch).then_some(source.epoch),
        partitions: (source.partitions > ours.partitions).then_some(source.partitions),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Permission = Permission { empty: true, related: true };
    const MIGRATE: Permission = Permission { empty: true, related: false };
    const ROUND: Permission = Permission { empty: false, related: false };

    fn plain(id: u8) -> Side {
        Side { id: Uuid([id; 16]), partitions: 2, epoch: LeaderEpoch(0), mirror: None }
    }

    fn copy(id: u8, of: u8, mirror: &str, state: State) -> Side {
        let settings = MirrorTopic::of(&MirrorTopic::start(mirror, LeaderEpoch(0), Some(Uuid([of; 16])))).unwrap();
        Side { mirror: Some(MirrorTopic { state, ..settings }), ..plain(id) }
    }

    fn verdicts(ours: &Side, source: &Side) -> [&'static str; 3] {
        [START, MIGRATE, ROUND].map(|may| match judge("m", "t", ours, source, may) {
            Verdict::Leave => "leave",
            Verdict::Adopt => "adopt",
            Verdict::AdoptIfEmpty(_) => "if empty",
            Verdict::Refuse(_) => "refuse",
        })
    }

    #[test]
    fn unrelated_topic_is_adopted_only_on_request_and_if_empty() {
        assert_eq!(verdicts(&plain(1), &plain(2)), ["if empty", "if empty", "refuse"]);
        assert_eq!(verdicts(&Side { partitions: 3, ..plain(1) }, &plain(2)), ["refuse"; 3]);
    }

    #[test]
    fn stopped_topic_stays_writable_until_it_is_started() {
        assert_eq!(verdicts(&copy(1, 2, "m", State::Stopped), &plain(2)), ["adopt", "leave", "leave"]);
        assert_eq!(verdicts(&copy(1, 9, "m", State::Stopped), &plain(2)), ["if empty", "if empty", "refuse"]);
        assert_eq!(verdicts(&copy(1, 2, "m", State::Stopping), &plain(2)), ["leave"; 3]);
    }

    #[test]
    fn failback_waits_until_the_standby_is_stopped() {
        assert_eq!(verdicts(&plain(1), &copy(2, 1, "x", State::Mirroring)), ["refuse", "leave", "leave"]);
        assert_eq!(verdicts(&plain(1), &copy(2, 1, "x", State::Stopped)), ["adopt", "refuse", "refuse"]);
    }

    #[test]
    fn topic_of_another_mirror_is_refused() {
        assert_eq!(verdicts(&copy(1, 2, "other", State::Paused), &plain(2)), ["refuse"; 3]);
    }

    #[test]
    fn mirror_topic_follows_partitions_and_epochs() {
        let ours = Side { epoch: LeaderEpoch(100_000), ..plain(1) };
        assert_eq!(upkeep(&ours, &Side { epoch: LeaderEpoch(50_000), ..plain(2) }), Upkeep::default());
        let ahead = Side { epoch: LeaderEpoch(50_001), partitions: 3, ..plain(2) };
        assert_eq!(upkeep(&ours, &ahead), Upkeep { epoch: Some(LeaderEpoch(50_001)), partitions: Some(3) });
    }
}
