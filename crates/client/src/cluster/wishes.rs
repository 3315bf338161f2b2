//! Which topics metadata is asked for.

use ottla_host::Monotonic;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Time that a topic stays known after its last use (Kafka's `metadata.max.idle.ms`).
const IDLE_MAX: Duration = Duration::from_secs(300);

/// Topics in use.
#[derive(Default, Debug)]
pub(super) struct Wishes {
    topics: BTreeMap<Arc<str>, Wish>,
    /// Watches of every topic.
    all: usize,
    /// Whether a topic was added that no answer can know yet.
    has_new: bool,
}

#[derive(Debug)]
struct Wish {
    until: Monotonic,
    watches: usize,
    may_create: bool,
    /// Whether `may_create` has ever been true. Until then, an answer that lacks the topic says nothing to a producer.
    was_for_writes: bool,
}

/// What to ask for now.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Question {
    /// Every topic is asked for.
    pub(super) all: bool,
    /// Topics to ask for if not every one is.
    pub(super) names: Vec<Arc<str>>,
    /// Topics that are created if they do not exist.
    pub(super) to_create: Vec<Arc<str>>,
}

impl Wishes {
    /// A topic is used now. `may_create` lasts until the topic is found, or as long as it is watched.
    pub(super) fn touch(&mut self, name: &str, may_create: bool, now: Monotonic) {
        if !self.topics.contains_key(name) {
            self.has_new = true;
            self.topics.insert(name.into(), Wish { until: now, watches: 0, may_create: false, was_for_writes: false });
        }
        if let Some(wish) = self.topics.get_mut(name) {
            wish.until = now + IDLE_MAX;
            wish.may_create |= may_create;
            self.has_new |= may_create && !wish.was_for_writes;
            wish.was_for_writes |= may_create;
        }
    }

    /// A topic stays in use until [`Wishes::unwatch`].
    pub(super) fn watch(&mut self, name: &str, may_create: bool, now: Monotonic) {
        self.touch(name, may_create, now);
        if let Some(wish) = self.topics.get_mut(name) {
            wish.watches += 1;
        }
    }

    pub(super) fn unwatch(&mut self, name: &str) {
        if let Some(wish) = self.topics.get_mut(name) {
            wish.watches = wish.watches.saturating_sub(1);
        }
    }

    pub(super) fn watch_all(&mut self) {
        self.all += 1;
        self.has_new = true;
    }

    pub(super) fn unwatch_all(&mut self) {
        self.all = self.all.saturating_sub(1);
    }

    /// Whether the next answer may be awaited with more interest than the last one.
    pub(super) fn has_new(&self) -> bool {
        self.has_new
    }

    /// Whether an image should keep a topic.
    pub(super) fn wants(&self, name: &str) -> bool {
        self.all > 0 || self.topics.contains_key(name)
    }

    /// Returns what to ask for, and forgets topics that were not used for long.
    pub(super) fn question(&mut self, now: Monotonic, is_known: impl Fn(&str) -> bool) -> Question {
        self.topics.retain(|_, wish| wish.watches > 0 || wish.until >= now);
        self.has_new = false;
        // A topic that was found and that nobody watches must not come back when it is deleted.
        for (name, wish) in &mut self.topics {
            wish.may_create &= wish.watches > 0 || !is_known(name);
        }
        let to_create = self.topics.iter().filter(|(name, wish)| wish.may_create && !is_known(name));
        let to_create = to_create.map(|(name, _)| name.clone()).collect();
        Question { all: self.all > 0, names: self.topics.keys().cloned().collect(), to_create }
    }
}

#[cfg(test)]
mod tests {
    use super::{IDLE_MAX, Question, Wishes};
    use ottla_host::Monotonic;
    use std::time::Duration;

    #[test]
    fn deleted_topic_is_created_again_only_while_it_is_watched() {
        let (now, mut wishes) = (Monotonic(0), Wishes::default());
        wishes.watch("left", true, now);
        wishes.watch("watched", true, now);
        wishes.unwatch("left");
        assert!(wishes.question(now, |_| true).to_create.is_empty());
        assert_eq!(wishes.question(now, |_| false).to_create, ["watched".into()]);
    }

    #[test]
    fn first_wish_to_create_a_topic_is_new_also_after_a_lookup() {
        let (now, mut wishes) = (Monotonic(0), Wishes::default());
        let are_new = [false, false, true, true].map(|may_create| {
            wishes.question(now, |_| true);
            wishes.touch("t", may_create, now);
            wishes.has_new()
        });
        assert_eq!(are_new, [true, false, true, false]);
    }

    #[test]
    fn topic_is_forgotten_when_nobody_has_used_it_for_long() {
        let (start, late) = (Monotonic(0), Monotonic(1) + IDLE_MAX);
        let mut wishes = Wishes::default();
        wishes.touch("used", false, start);
        wishes.watch("watched", true, start);
        let names = |names: &[&str]| names.iter().map(|name| (*name).into()).collect::<Vec<_>>();
        let first = Question { all: false, names: names(&["used", "watched"]), to_create: names(&["watched"]) };
        assert_eq!(wishes.question(start, |_| false), first);
        assert_eq!(wishes.question(late, |_| true), Question { names: names(&["watched"]), ..Question::default() });
        wishes.unwatch("watched");
        assert_eq!(wishes.question(late + Duration::from_secs(1), |_| true), Question::default());
        assert!(!wishes.wants("watched"));
    }
}
