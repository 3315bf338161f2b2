//! Remembers when groups had members, which tells a missing service from a job between two runs.

use ottla_host::Monotonic;
use ottla_metadata::condition::{GROUP_LINES_MAX, GroupDesertion};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A group that has had members for this long is a service.
const STEADY: Duration = Duration::from_secs(600);
/// A shorter absence is a restart, across which the time with members adds up.
const RESTART_MAX: Duration = Duration::from_secs(300);
/// A crash is reported for at least this long.
const CRASH_REPORTED: Duration = Duration::from_secs(86_400);
/// A sample may still count a member for this long after its request to leave has arrived.
const LEAVING_MAX: Duration = Duration::from_secs(2);

/// The groups that have had members since this broker became their coordinator.
#[derive(Default)]
pub(crate) struct GroupPresence(BTreeMap<Arc<str>, MemberHistory>);

#[derive(Default)]
struct MemberHistory {
    /// The latest sample that has listed the group.
    sampled: Monotonic,
    /// The first and the last sample of its latest run, which is a time with members.
    run_start: Monotonic,
    run_end: Monotonic,
    /// The length of the runs before it, back to the last absence that was no restart.
    earlier_runs: Duration,
    /// The absences before its last two runs, the later one first.
    absences: [Duration; 2],
    last_leave: Option<Monotonic>,
}

impl GroupPresence {
    /// Notes whether a group has members.
    pub(super) fn sample(&mut self, now: Monotonic, group: &Arc<str>, has_members: bool) {
        if let Some(history) = self.0.get_mut(group) {
            history.sample(now, has_members);
        } else if has_members {
            let history = MemberHistory { sampled: now, run_start: now, run_end: now, ..MemberHistory::default() };
            self.0.insert(group.clone(), history);
        }
    }

    /// Forgets the groups that the sample at `now` has not listed. They are deleted, or have another coordinator.
    pub(super) fn forget_unlisted(&mut self, now: Monotonic) {
        self.0.retain(|_, history| history.sampled == now);
    }

    /// Notes that a member leaves by its own request.
    pub(crate) fn note_leave(&mut self, now: Monotonic, group: &str) {
        if let Some(history) = self.0.get_mut(group) {
            history.last_leave = Some(now);
        }
    }

    /// Returns the groups whose members are missing, those with the longest presence first.
    pub(crate) fn desertions(&self, now: Monotonic) -> Vec<GroupDesertion> {
        let mut missing = Vec::from_iter(self.0.iter().filter(|(_, history)| history.is_missing(now)));
        missing.sort_by_key(|(_, history)| std::cmp::Reverse(history.presence()));
        let desertion = |(group, history): (&Arc<str>, &MemberHistory)| GroupDesertion {
            group: group.to_string(),
            present_ms: history.presence().as_millis() as i64,
            has_crashed: history.has_crashed(),
        };
        missing.into_iter().take(GROUP_LINES_MAX).map(desertion).collect()
    }
}

impl MemberHistory {
    fn sample(&mut self, now: Monotonic, has_members: bool) {
        if has_members && self.run_end != self.sampled {
            let absence = now.since(self.run_end);
            self.earlier_runs = if absence < RESTART_MAX { self.presence() } else { Duration::ZERO };
            self.absences = [absence, self.absences[0]];
            self.run_start = now;
        }
        if has_members {
            self.run_end = now;
        }
        self.sampled = now;
    }

    fn presence(&self) -> Duration {
        self.earlier_runs + self.run_end.since(self.run_start)
    }

    fn has_crashed(&self) -> bool {
        self.last_leave.is_none_or(|at| at + LEAVING_MAX < self.run_end)
    }

    /// A service is missing for as long as it was present, so that one which was ended on purpose does not stay a finding.
    fn is_missing(&self, now: Monotonic) -> bool {
        let reported = match self.presence() {
            presence if self.has_crashed() => presence.max(CRASH_REPORTED),
            presence if presence >= STEADY => presence,
            _ => Duration::ZERO,
        };
        self.run_end != self.sampled && (self.usual_absence()..reported).contains(&now.since(self.run_end))
    }

    /// A job is absent for longer than it runs. A service may crash again after its repair, so a job that ends without
    /// leaving its group is known only from its third run on.
    fn usual_absence(&self) -> Duration {
        let [last, before] = self.absences;
        let absence = if self.has_crashed() { last.min(before) } else { last };
        if absence > self.run_end.since(self.run_start) { absence * 3 / 2 } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, GroupPresence, Monotonic};

    /// Each word is a number of minutes: with members (`m`), without them (`-`), or without them after a leave (`l`).
    fn is_missing(story: &str) -> bool {
        let mut presence = GroupPresence::default();
        let mut now = Monotonic::default();
        for (letter, minutes) in story.split(' ').map(|word| word.split_at(1)) {
            if letter == "l" {
                presence.note_leave(now, "g");
            }
            for _ in 0..minutes.parse().unwrap() {
                now = now + Duration::from_secs(60);
                presence.sample(now, &"g".into(), letter == "m");
                presence.forget_unlisted(now);
            }
        }
        !presence.desertions(now).is_empty()
    }

    #[test]
    fn crashed_consumer_is_missing_for_a_day_or_until_it_is_back() {
        assert_eq!(
            ["m1 -60", "m1 -1441", "m1 -60 m1", "m1 -60 m1 -5", "m3 l1 m3 -60"].map(is_missing),
            [true, false, false, true, true]
        );
    }

    #[test]
    fn consumer_that_has_left_is_missing_for_as_long_as_it_had_run() {
        assert_eq!(["m5 l2", "m90 l60", "m90 l120", "m90 l2 m1 l60"].map(is_missing), [false, true, false, true]);
    }

    #[test]
    fn job_is_not_missing_between_its_runs() {
        let jobs = ["m120 l1320 m120 l30", "m5 -1400 m5 -1400 m5 -1400", &"m2 l3 ".repeat(20)];
        assert_eq!(jobs.map(|story| is_missing(story.trim())), [false; 3]);
    }
}
