//! Subscription patterns: when they are resolved, and how the result is applied.

use super::heartbeat::Turn;
use crate::group::consumer::ConsumerGroup;
use crate::group::consumer::patterns;
use crate::group::consumer::request::{Answer, Looked, VolatileChange};
use crate::group::consumer::state::{Resolved, change_subscribers, metadata_hash};
use crate::group::{Change, ChangeList, DecisionContext, Fault, Found};
use ottla_host::Monotonic;
use std::sync::Arc;
use std::time::Duration;

/// Patterns are looked up at most every 10 s, whatever changes.
const REFRESH_MIN_MS: i64 = 10_000;
/// A look-up counts as lost after this time.
const LOOKUP_MAX: Duration = Duration::from_secs(30);

/// How a member's subscription pattern has changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Pattern {
    /// It is the same.
    Same,
    /// The pattern has changed, and its topics are not known yet.
    Changed,
    /// The pattern was removed, or has changed to a pattern whose topics are known.
    ChangedAndResolved,
}

impl Turn<'_> {
    /// Returns how the member's pattern has changed, and which patterns must be resolved.
    pub(super) fn follow_pattern(
        &self,
        out: &mut ChangeList<ConsumerGroup>,
    ) -> Result<(Pattern, Vec<Arc<str>>), Fault> {
        let (pattern, is_new) = self.change_pattern(out)?;
        if !is_new && self.group.patterns.is_empty() {
            return Ok((pattern, Vec::new()));
        }
        let now = self.context.now;
        let last = self.group.resolved.values().next();
        // A timestamp in the future means that the clock was set back, so the age is unknown.
        let age_ms = last.map(|last| now.wall.0.saturating_sub(last.timestamp)).filter(|age_ms| *age_ms >= 0);
        let is_soon = age_ms.is_some_and(|age_ms| age_ms <= REFRESH_MIN_MS);
        if self.group.resolving > now.monotonic || is_soon {
            return Ok((pattern, Vec::new()));
        }
        let patterns = self.patterns();
        let refresh_ms = i64::try_from(self.context.settings.consumer.regex_refresh.as_millis()).unwrap_or(i64::MAX);
        // The client whose request had to do the look-up may have disconnected first.
        let is_lost = self.group.resolving > Monotonic(0);
        let is_due = is_new
            || is_lost
            || patterns.len() != self.group.resolved.len()
            || self.group.is_dated
            || last.is_some() && age_ms.is_none_or(|age_ms| age_ms > refresh_ms);
        if !is_due || patterns.is_empty() {
            return Ok((pattern, Vec::new()));
        }
        out.note(VolatileChange::Resolving(now.monotonic + LOOKUP_MAX));
        Ok((pattern, patterns.into_keys().collect()))
    }

    /// Returns whether the pattern has changed, and whether it is new to the group.
    pub(super) fn change_pattern(&self, out: &mut ChangeList<ConsumerGroup>) -> Result<(Pattern, bool), Fault> {
        let (before, after) = (self.before.pattern(), self.after.pattern());
        if before == after {
            return Ok((Pattern::Same, false));
        }
        if let Some(before) = before.filter(|before| self.group.subscribers_of(before) == 1) {
            out.no_pattern(before);
        }
        match after {
            None => Ok((Pattern::ChangedAndResolved, false)),
            Some(after) if self.group.subscribers_of(after) == 0 => {
                patterns::check(after)?;
                Ok((Pattern::Changed, true))
            }
            Some(after) if self.group.resolved.contains_key(after) => Ok((Pattern::ChangedAndResolved, false)),
            Some(_) => Ok((Pattern::Changed, false)),
        }
    }
}

/// Stores the matching topics of the patterns that are still in use.
pub(super) fn resolved(
    context: DecisionContext<'_>,
    found: Found<'_, ConsumerGroup>,
    looked: &Looked,
) -> Result<(Vec<Change>, Answer), Fault> {
    let mut out = ChangeList::<ConsumerGroup>::new(context.group);
    let done = Answer::Heartbeat(Box::default());
    let Found::Group(group) = found else { return Ok((Vec::new(), done)) };
    let mut topics = group.topics.clone();
    let mut bumps = false;
    for (pattern, found) in looked.topics.iter().filter(|(pattern, _)| group.subscribers_of(pattern) > 0) {
        let before = group.resolved.get(pattern).map(|before| &before.topics);
        if before.map_or(!found.is_empty(), |before| before != found) {
            bumps = true;
            for topic in before.into_iter().flatten() {
                change_subscribers(&mut topics, topic, |count| {
                    count.by_pattern = count.by_pattern.saturating_sub(1);
                });
            }
            for topic in found {
                topics.entry(Arc::clone(topic)).or_default().by_pattern += 1;
            }
        }
        let resolved = Resolved { topics: found.clone(), version: looked.version, timestamp: looked.timestamp };
        out.pattern(pattern, &resolved);
    }
    let hash = metadata_hash(topics.keys(), context.image);
    if bumps || hash != group.metadata_hash {
        out.epoch(group.epoch + 1, hash);
        out.note(VolatileChange::LookedAt(group.epoch + 1));
    }
    out.note(VolatileChange::Resolved);
    Ok((out.changes, done))
}
