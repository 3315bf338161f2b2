//! What shows whether the delay of a group matters: its own limit, its habits, and whether its topics are still written.

use super::RESPONSE_MAX;
use super::letters::{permitted, value};
use crate::facts::{CURRENT_MS, DELAY_MAX, DELAY_MIN_MS, Facts, GroupFacts, Position};
use ottla_client::admin::{Authorized, Configs, LogOffsets};
use ottla_client::{Admin, At, TopicPartition, pipelined};
use ottla_host::{Host, WallClock};
use std::sync::Arc;

/// A partition without a record for this long is not written.
const DORMANT_MS: i64 = 86_400_000;
/// A group that is away for less, as during a deployment, goes on with its period of steady reading.
const INTERRUPTION_MS: i64 = 300_000;

/// A request that fails leaves the limit of the round before, and counts a partition as written.
pub(super) async fn fill(host: &Host, admin: &Admin, facts: &mut Facts) {
    for group in &mut facts.groups {
        follow_steadiness(Arc::make_mut(group), facts.at);
    }
    // Only Ottla's brokers have timings, and only they have the setting.
    if facts.brokers.iter().any(|broker| broker.timings.is_some()) {
        host.within(RESPONSE_MAX, Box::pin(read_limits(admin, facts))).await;
    }
    host.within(RESPONSE_MAX, Box::pin(mark_dormant(admin, facts))).await;
}

/// A job that works through a backlog and then ends has members, but keeps up only at its end.
fn follow_steadiness(group: &mut GroupFacts, now: WallClock) {
    if group.members > Some(0) {
        let start = group.steady.take().filter(|it| now.0 - it.end.0 < INTERRUPTION_MS).map(|it| it.start);
        let keeps_up = group.longest_delay().is_some_and(|(_, ms)| ms < CURRENT_MS);
        group.steady = start.or(keeps_up.then_some(now)).map(|start| start..now);
    }
}

async fn read_limits(admin: &Admin, facts: &mut Facts) {
    let mut behind = Vec::new();
    for group in &mut facts.groups {
        if group.lacks_commits() || group.longest_delay().is_some_and(|(_, ms)| ms > DELAY_MIN_MS) {
            behind.push(Box::pin(read_limit(admin, Arc::make_mut(group))));
        }
    }
    pipelined(behind).await;
}

async fn read_limit(admin: &Admin, group: &mut GroupFacts) {
    if let Ok(settings) = permitted(admin, Authorized::group(&*group.name), Configs::group(&*group.name)).await {
        let limit: Option<i64> = value(&settings, DELAY_MAX).and_then(|text| text.parse().ok());
        group.delay_max_ms = limit.filter(|ms| *ms >= 0).map(|ms| ms.max(DELAY_MIN_MS));
    }
}

/// An unread record that is younger than the limit shows by itself that its partition is written.
async fn mark_dormant(admin: &Admin, facts: &mut Facts) {
    let mut old: Vec<&mut Position> = Vec::new();
    for group in facts.groups.iter_mut().filter(|group| group.is_deserted()) {
        old.extend(Arc::make_mut(group).positions.iter_mut().filter(|it| it.behind_ms > Some(DORMANT_MS)));
    }
    if old.is_empty() {
        return;
    }
    let partitions = Vec::from_iter(old.iter().map(|it| TopicPartition::new(&*it.topic, it.partition)));
    let request = LogOffsets::of(partitions.clone(), At::Time(facts.at.0 - DORMANT_MS));
    let Ok(recent) = admin.describe(request).await else { return };
    for (position, partition) in old.into_iter().zip(&partitions) {
        position.is_dormant = matches!(recent.get(partition), Some(Ok(None)));
    }
}

#[cfg(test)]
mod tests {
    use super::{GroupFacts, Position, WallClock, follow_steadiness};

    /// Each letter is a minute: the group keeps up (`k`), is behind (`b`), or has no members (`-`).
    fn steady_minutes(story: &str) -> Option<i64> {
        let mut group = GroupFacts::default();
        for (minute, letter) in (0..).zip(story.chars()) {
            group.members = Some(usize::from(letter != '-'));
            group.positions =
                vec![Position { behind_ms: Some(if letter == 'k' { 0 } else { 900_000 }), ..Position::default() }];
            follow_steadiness(&mut group, WallClock(minute * 60_000));
        }
        group.steady.map(|period| (period.end.0 - period.start.0) / 60_000)
    }

    #[test]
    fn steady_reading_begins_when_a_group_has_caught_up_and_outlasts_a_restart() {
        let stories = ["bbbb--", "bbbkk--", "kkk--bkk--", "kkkk------kk"];
        assert_eq!(stories.map(steady_minutes), [None, Some(1), Some(7), Some(1)]);
    }
}
