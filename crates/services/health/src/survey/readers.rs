//! What shows whether the delay of a group matters: its own limit, and whether its topics are still written.

use super::RESPONSE_MAX;
use super::letters::{permitted, value};
use crate::facts::{DELAY_MAX, DELAY_MIN_MS, Facts, GroupFacts, Position};
use ottla_client::admin::{Authorized, Configs, LogOffsets};
use ottla_client::{Admin, At, TopicPartition, pipelined};
use ottla_host::Host;
use std::sync::Arc;

/// A partition without a record for this long is not written.
const DORMANT_MS: i64 = 86_400_000;

/// A request that fails leaves the limit of the round before, and counts a partition as written.
pub(super) async fn fill(host: &Host, admin: &Admin, facts: &mut Facts) {
    // Only Ottla's brokers have timings, and only they have the setting.
    if facts.brokers.iter().any(|broker| broker.timings.is_some()) {
        host.within(RESPONSE_MAX, Box::pin(read_limits(admin, facts))).await;
    }
    host.within(RESPONSE_MAX, Box::pin(mark_dormant(admin, facts))).await;
}

async fn read_limits(admin: &Admin, facts: &mut Facts) {
    let mut behind = Vec::new();
    for group in &mut facts.groups {
        if group.lacks_commits() || group.longest_delay(facts.at).is_some_and(|(_, ms)| ms > DELAY_MIN_MS) {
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
