//! The sessions in memory, with their limits of time and number.

use ottla_host::Monotonic;
use std::time::Duration;

/// Each session has connections to the brokers.
const SESSIONS_MAX: usize = 500;
/// One person who logs in again and again displaces only their own sessions.
const SESSIONS_OF_NAME_MAX: usize = 16;

struct Kept<T> {
    id: String,
    name: String,
    began: Monotonic,
    active: Monotonic,
    value: T,
}

/// The sessions of one cluster.
pub(super) struct Sessions<T> {
    idle_max: Duration,
    age_max: Duration,
    kept: Vec<Kept<T>>,
}

impl<T> Sessions<T> {
    pub(super) fn new(idle_max: Duration, age_max: Duration) -> Sessions<T> {
        Sessions { idle_max, age_max, kept: Vec::new() }
    }

    /// Adds a session. Above a limit, the one that was idle for longest ends.
    pub(super) fn insert(&mut self, id: String, name: String, value: T, now: Monotonic) {
        self.sweep(now);
        let has_many = self.kept.iter().filter(|one| one.name == name).count() >= SESSIONS_OF_NAME_MAX;
        if has_many || self.kept.len() >= SESSIONS_MAX {
            let candidates = self.kept.iter().enumerate().filter(|(_, one)| !has_many || one.name == name);
            if let Some((at, _)) = candidates.min_by_key(|(_, one)| one.active) {
                self.kept.swap_remove(at);
            }
        }
        self.kept.push(Kept { id, name, began: now, active: now, value });
    }

    /// Returns a session that has not run out. This is no activity.
    pub(super) fn get(&mut self, id: &str, now: Monotonic) -> Option<&T> {
        self.sweep(now);
        self.kept.iter().find(|one| one.id == id).map(|one| &one.value)
    }

    /// Notes that a person has used a session.
    pub(super) fn touch(&mut self, id: &str, now: Monotonic) {
        if let Some(found) = self.kept.iter_mut().find(|one| one.id == id) {
            found.active = now.max(found.active);
        }
    }

    pub(super) fn remove(&mut self, id: &str) {
        self.kept.retain(|one| one.id != id);
    }

    /// Drops the sessions that have run out.
    pub(super) fn sweep(&mut self, now: Monotonic) {
        self.kept.retain(|one| now.since(one.active) < self.idle_max && now.since(one.began) < self.age_max);
    }

    pub(super) fn clear(&mut self) {
        self.kept.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minute(minutes: u64) -> Monotonic {
        Monotonic(minutes * 60_000_000_000)
    }

    fn sessions() -> Sessions<()> {
        let mut sessions = Sessions::new(Duration::from_secs(30 * 60), Duration::from_secs(12 * 3600));
        sessions.insert("id".to_owned(), "alice".to_owned(), (), minute(0));
        sessions
    }

    #[test]
    fn session_that_is_only_read_ends_after_the_idle_time() {
        let mut sessions = sessions();
        assert_eq!((0..100).take_while(|at| sessions.get("id", minute(*at)).is_some()).count(), 30);
    }

    #[test]
    fn active_session_ends_at_its_greatest_age() {
        let mut sessions = sessions();
        let mut click = |at: &u64| {
            let is_alive = sessions.get("id", minute(*at)).is_some();
            sessions.touch("id", minute(*at));
            is_alive
        };
        assert_eq!((0..1000).take_while(&mut click).count(), 12 * 60);
    }

    #[test]
    fn one_name_displaces_only_itself_and_the_total_is_bounded() {
        let mut sessions = sessions();
        (0..1000).for_each(|n| sessions.insert(format!("m{n}"), "mallory".to_owned(), (), minute(1)));
        assert_eq!((sessions.kept.len(), sessions.get("id", minute(1))), (1 + SESSIONS_OF_NAME_MAX, Some(&())));
        (0..1000).for_each(|n| sessions.insert(n.to_string(), n.to_string(), (), minute(2)));
        assert_eq!((sessions.kept.len(), sessions.get("id", minute(2))), (SESSIONS_MAX, None));
    }
}
