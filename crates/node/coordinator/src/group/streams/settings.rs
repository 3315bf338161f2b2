//! A group's own settings, within the bounds that the broker sets.

use crate::group::DecisionContext;
use crate::group::settings::Range;
use ottla_messages::records::group::LastAssignmentConfig;
use ottla_metadata::settings::config::groups::DurationRange;
use std::time::Duration;

/// The settings that hold for one group.
pub(super) struct Settings {
    /// `streams.session.timeout.ms`.
    pub session: Duration,
    /// `streams.heartbeat.interval.ms`.
    pub heartbeat: Duration,
    /// `streams.initial.rebalance.delay.ms`.
    pub initial_delay: Duration,
    /// `streams.assignment.interval.ms`.
    pub assignment_interval: Duration,
    /// `streams.task.offset.interval.ms`.
    pub task_offset_interval: Duration,
    /// `streams.num.standby.replicas`.
    pub standbys: usize,
    /// `streams.num.warmup.replicas`.
    pub warmups: usize,
    /// `streams.acceptable.recovery.lag`.
    pub acceptable_lag: i64,
    /// `streams.rack.aware.assignment.tags`.
    pub tags: Vec<String>,
}

impl Settings {
    pub(super) fn of(context: DecisionContext<'_>) -> Settings {
        let broker = &context.settings.streams;
        let within = |name, DurationRange { min, max }| context.group_duration(name, Range { min, max });
        let at_least = |name, min| within(name, DurationRange { min, max: Duration::MAX });
        let at_most = |name, max: usize| context.group_setting(name).map(|count: usize| count.min(max));
        let dynamic_interval =
            || context.broker_setting("group.streams.assignment.interval.ms").map(Duration::from_millis);
        let tags = context.group_setting("streams.rack.aware.assignment.tags").map(|list: String| {
            list.split(',').map(str::trim).filter(|tag| !tag.is_empty()).map(str::to_owned).collect()
        });
        Settings {
            session: within("streams.session.timeout.ms", broker.session_range).unwrap_or(broker.session),
            heartbeat: within("streams.heartbeat.interval.ms", broker.heartbeat_range).unwrap_or(broker.heartbeat),
            initial_delay: at_least("streams.initial.rebalance.delay.ms", Duration::ZERO)
                .unwrap_or(broker.initial_delay),
            assignment_interval: within("streams.assignment.interval.ms", broker.assignment_interval_range)
                .or_else(dynamic_interval)
                .unwrap_or(broker.assignment_interval),
            task_offset_interval: at_least("streams.task.offset.interval.ms", broker.task_offset_interval_min)
                .unwrap_or(broker.task_offset_interval),
            standbys: at_most("streams.num.standby.replicas", broker.standbys_max).unwrap_or(broker.standbys),
            warmups: at_most("streams.num.warmup.replicas", broker.warmups_max).unwrap_or(broker.warmups),
            acceptable_lag: context.group_setting("streams.acceptable.recovery.lag").unwrap_or(broker.acceptable_lag),
            tags: tags.unwrap_or_else(|| broker.tags.clone()),
        }
    }

    /// Returns the settings that an assignment depends on, as the group's record lists them.
    pub(super) fn of_assignment(&self) -> Vec<LastAssignmentConfig<'static>> {
        let config = |key: &'static str, value: String| LastAssignmentConfig { key: key.into(), value: value.into() };
        let mut configs = vec![config("num.standby.replicas", self.standbys.to_string())];
        if !self.tags.is_empty() {
            configs.push(config("rack.aware.assignment.tags", self.tags.join(",")));
        }
        configs
    }
}
