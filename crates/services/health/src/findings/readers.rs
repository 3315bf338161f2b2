//! The one verdict on records that wait for a group. A warning needs evidence, and a guess is at most a notice.
//!
//! The evidence is the history that the group's coordinator keeps. It is the same for every caller, whatever its earlier rounds.
//! Apache Kafka keeps no history. An offset that stands at an old timestamp through two rounds is all the evidence there.

use super::groups::{about, is_console_consumer};
use super::{Affected, Finding, Kind, Severity};
use crate::facts::{Facts, GroupFacts, RecordWait};
use crate::words::{counted, span_ms};
use Severity::{Notice, Warning};

/// The least pause that is a warning. It is above the five minutes that Kafka gives a consumer between two polls.
pub(super) const WARNING_MS: i64 = 480_000;
/// The least waits that are a notice, with readers and without them.
const BEHIND_MS: i64 = 120_000;
const AWAY_MS: i64 = 60_000;
const STATE_DELAY: &str = "With ottla.health.delay.max.ms, you can state the delay that it may have.";
const NO_COMMIT: &str = "It may fail at its first record. \
    If it never commits by design, set its ottla.health.delay.max.ms to 999999999999.";

/// Gives each group the worst verdict on its waits.
pub(super) fn waiting(facts: &Facts, findings: &mut Vec<Finding>) {
    for group in facts.groups.iter().filter(|group| !is_console_consumer(group)) {
        let mut waits = group.waits(facts);
        waits.sort_by_key(|wait| std::cmp::Reverse(wait.ms));
        let worst = waits.iter().filter_map(|wait| verdict(facts, group, wait)).min_by_key(|it| it.severity);
        findings.extend(worst.or_else(|| without_commit(facts, group)));
    }
}

fn verdict(facts: &Facts, group: &GroupFacts, wait: &RecordWait<'_>) -> Option<Finding> {
    let RecordWait { topic, partition, ms, .. } = wait;
    let found = |kind, severity, what: &str, cause: &str| {
        let evidence = format!("Records have waited for {} in {topic}-{partition}. {cause}", span_ms(*ms));
        Some(about(group, kind, severity, what, &evidence).affecting(vec![Affected::whole(topic)]))
    };
    let absent = if group.members == Some(0) { "has no members" } else { "has no member for a topic" };
    if let Some(limit_ms) = facts.stated_delay_ms(group) {
        let cause = if wait.away_ms > 0 { format!(" It {absent}.") } else { String::new() };
        let cause = format!("Its stated delay is {}.{cause}", span_ms(limit_ms));
        return (*ms > limit_ms).then(|| found(Kind::GroupLate, Warning, "is late", &cause))?;
    }
    let unusual_ms = wait.usual_stand_ms.saturating_mul(2);
    let is_looping = wait.loop_ms > AWAY_MS.max(unusual_ms);
    let is_job = facts.is_group_of_job(group);
    if wait.idle_ms <= WARNING_MS && (is_looping || wait.stand_ms > WARNING_MS.max(unusual_ms)) {
        let cause = match is_looping {
            true => "Its members have come and gone three times without moving the offset. See why they end.",
            false => "Its readers are there, but leave the offset standing. See their logs.",
        };
        let cause = format!("{cause} {}", if wait.has_commit { STATE_DELAY } else { NO_COMMIT });
        return found(Kind::GroupBehind, if is_job { Notice } else { Warning }, "makes no progress", &cause);
    }
    if is_job {
        return None;
    }
    if *ms > AWAY_MS && wait.away_ms > wait.longest_absence_ms.saturating_mul(2) {
        let what = format!("{absent}, and records wait in {topic}");
        let is_outage = wait.is_steady && wait.away_ms > WARNING_MS;
        let (severity, habit) = if is_outage { (Warning, "It had been reading steadily. ") } else { (Notice, "") };
        let cause = format!("{habit}Start its consumers, or delete these offsets if it has ended. {STATE_DELAY}");
        return found(Kind::GroupWithoutMembers, severity, &what, &cause);
    }
    let usual_ms = wait.usual_stand_ms.max(wait.longest_absence_ms);
    let cause = match group.idle_members {
        0 => STATE_DELAY.to_owned(),
        idle => format!("It has {} without a partition, so more partitions may help.", counted(idle, "member")),
    };
    (*ms > BEHIND_MS.max(usual_ms.saturating_mul(2))).then(|| found(Kind::GroupBehind, Notice, "is behind", &cause))?
}

/// Such a group may hang at its first record, or may have begun at the end of a partition that has been quiet since.
fn without_commit(facts: &Facts, group: &GroupFacts) -> Option<Finding> {
    let delay_ms = facts.stated_delay_ms(group);
    let limit_ms = delay_ms.or((!facts.is_group_of_job(group)).then_some(BEHIND_MS))?;
    let has_uncommitted = |name: &str| {
        let mut partitions = (0..).zip(facts.topic(name).into_iter().flat_map(|topic| &topic.partitions));
        partitions.any(|(index, it)| it.offsets() > Some(0) && group.position(name, index).is_none())
    };
    let is_due = group.history.as_ref().map_or(delay_ms.is_some(), |history| {
        history.topics.iter().any(|(name, topic)| {
            history.sampled_at.saturating_sub(topic.read_at) <= WARNING_MS
                && topic.read_at.saturating_sub(topic.present_since) > limit_ms
                && has_uncommitted(name)
        })
    });
    let kind = if delay_ms.is_some() { Kind::GroupLate } else { Kind::GroupBehind };
    let evidence = format!("Its delay is unknown in partitions without a commit. {NO_COMMIT}");
    (is_due && group.lacks_commits()).then(|| about(group, kind, Notice, "lacks a first commit", &evidence))
}
