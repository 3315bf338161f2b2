//! A group's own settings, within the bounds that the broker sets.

use crate::group::DecisionContext;
use std::time::Duration;

/// `consumer.session.timeout.ms`.
pub(super) fn session(context: DecisionContext<'_>) -> Duration {
    let settings = &context.settings.consumer;
    context.group_duration("consumer.session.timeout.ms", settings.session_range).unwrap_or(settings.session)
}

/// `consumer.heartbeat.interval.ms`.
pub(super) fn heartbeat_ms(context: DecisionContext<'_>) -> i32 {
    let settings = &context.settings.consumer;
    let value = context.group_duration("consumer.heartbeat.interval.ms", settings.heartbeat_range);
    i32::try_from(value.unwrap_or(settings.heartbeat).as_millis()).unwrap_or(i32::MAX)
}

/// `consumer.assignment.interval.ms`.
pub(super) fn assignment_interval_ms(context: DecisionContext<'_>) -> i64 {
    let settings = &context.settings.consumer;
    let value = context
        .group_duration("consumer.assignment.interval.ms", settings.assignment_interval_range)
        .or_else(|| context.broker_setting("group.consumer.assignment.interval.ms").map(Duration::from_millis))
        .unwrap_or(settings.assignment_interval);
    i64::try_from(value.as_millis()).unwrap_or(i64::MAX)
}
