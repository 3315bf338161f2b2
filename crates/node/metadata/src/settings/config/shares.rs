//! The settings of share groups (KIP-932): those of the broker, and those that hold for one group (KIP-1240).

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use crate::settings::describe::Configs;

/// The broker's settings for all share groups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SharesConfig {
    /// The settings of a group that has none of its own.
    pub defaults: ShareSettings,
    /// `group.share.max.size`.
    pub size_max: usize,
    /// `group.share.max.share.sessions`.
    pub sessions_max: usize,
    /// `group.share.initialize.retry.interval.ms`.
    pub initialize_retry: Duration,
    /// `errors.deadletterqueue.auto.create.topics.enable`.
    pub creates_dead_letter_topics: bool,
    /// `errors.deadletterqueue.topic.name.prefix`; an empty prefix allows every name.
    pub dead_letter_prefix: String,
    /// The coordinators of `__share_group_state`.
    pub coordinator: ShareCoordinatorConfig,
    pub(super) bounds: ShareBounds,
}

/// The ranges that the broker allows for the settings of a group, in the units of those settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ShareBounds {
    pub(super) session: RangeInclusive<u64>,
    pub(super) heartbeat: RangeInclusive<u64>,
    pub(super) assignment_interval: RangeInclusive<u64>,
    pub(super) lock_duration: RangeInclusive<u64>,
    pub(super) delivery_limit: RangeInclusive<u64>,
    pub(super) locks_max: RangeInclusive<u64>,
}

/// The settings of the share coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareCoordinatorConfig {
    /// `share.coordinator.snapshot.update.records.per.snapshot`.
    pub updates_per_snapshot: usize,
    /// `share.coordinator.load.buffer.size`.
    pub load_bytes: usize,
    /// `share.coordinator.state.topic.compression.codec`: number of the codec of batches, 0 for none.
    pub topic_codec: u8,
    /// `share.coordinator.append.linger.ms`; None for -1, as long as commands wait.
    pub append_linger: Option<Duration>,
    /// `share.coordinator.write.timeout.ms`.
    pub write_timeout: Duration,
    /// `share.coordinator.state.topic.prune.interval.ms`.
    pub prune_interval: Duration,
    /// `share.coordinator.cold.partition.snapshot.interval.ms`.
    pub cold_snapshot_interval: Duration,
}

/// Where a share group starts in a partition that it has no state for (`share.auto.offset.reset`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ShareStart {
    /// At the start of the log.
    Earliest,
    /// At the end of the log.
    Latest,
    /// At the first record that is at most this old.
    Ago(Duration),
}

/// The settings that hold for one share group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareSettings {
    /// `share.session.timeout.ms`.
    pub session: Duration,
    /// `share.heartbeat.interval.ms`.
    pub heartbeat: Duration,
    /// `share.assignment.interval.ms`.
    pub assignment_interval: Duration,
    /// `share.record.lock.duration.ms`.
    pub lock_duration: Duration,
    /// `share.delivery.count.limit`.
    pub delivery_limit: i16,
    /// `share.partition.max.record.locks`.
    pub locks_max: usize,
    /// `share.auto.offset.reset`.
    pub start: ShareStart,
    /// `share.isolation.level` is `read_committed`.
    pub reads_committed: bool,
    /// `share.renew.acknowledge.enable`.
    pub allows_renew: bool,
    /// `errors.deadletterqueue.topic.name`, unless it is blank.
    pub dead_letter_topic: Option<Arc<str>>,
    /// `errors.deadletterqueue.copy.record.enable`.
    pub copies_dead_letters: bool,
    /// `ottla.share.ordering` is `key`.
    pub orders_by_key: bool,
    /// `ottla.share.retry.backoff.ms`; zero if records are available again at once.
    pub retry_backoff: Duration,
    /// `ottla.share.retry.backoff.max.ms`.
    pub retry_backoff_max: Duration,
    /// `ottla.share.delay.ms`; None if timestamps have no effect on delivery.
    pub delay: Option<Duration>,
}

impl SharesConfig {
    /// Returns the settings of a group that has `own` stored. A number outside the broker's bounds is capped, because the
    /// bounds may have changed since it was stored. A value that cannot be read leaves the default in place.
    #[must_use]
    pub fn of_group(&self, own: Option<&Configs>) -> ShareSettings {
        let mut settings = self.defaults.clone();
        for (name, text) in own.into_iter().flatten() {
            settings.set(name, text.trim(), &self.bounds);
        }
        settings
    }
}

impl ShareSettings {
    /// Returns whether the group uses a setting that Apache Kafka lacks.
    #[must_use]
    pub fn has_additions(&self) -> bool {
        self.orders_by_key || !self.retry_backoff.is_zero() || self.delay.is_some()
    }

    /// Returns None, without a change, for the settings of other groups and for values that cannot be read.
    fn set(&mut self, name: &str, text: &str, bounds: &ShareBounds) -> Option<()> {
        let number = || text.parse::<u64>().ok();
        let capped = |range: &RangeInclusive<u64>| Some(number()?.max(*range.start()).min(*range.end()));
        let flag = || text.to_ascii_lowercase().parse::<bool>().ok();
        let millis = Duration::from_millis;
        match name {
            "share.session.timeout.ms" => self.session = millis(capped(&bounds.session)?),
            "share.heartbeat.interval.ms" => self.heartbeat = millis(capped(&bounds.heartbeat)?),
            "share.assignment.interval.ms" => self.assignment_interval = millis(capped(&bounds.assignment_interval)?),
            "share.record.lock.duration.ms" => self.lock_duration = millis(capped(&bounds.lock_duration)?),
            "share.delivery.count.limit" => self.delivery_limit = capped(&bounds.delivery_limit)?.try_into().ok()?,
            "share.partition.max.record.locks" => self.locks_max = capped(&bounds.locks_max)?.try_into().ok()?,
            "share.auto.offset.reset" => self.start = ShareStart::parse(text)?,
            "share.isolation.level" => self.reads_committed = text.eq_ignore_ascii_case("read_committed"),
            "share.renew.acknowledge.enable" => self.allows_renew = flag()?,
            "errors.deadletterqueue.topic.name" => self.dead_letter_topic = (!text.is_empty()).then(|| text.into()),
            "errors.deadletterqueue.copy.record.enable" => self.copies_dead_letters = flag()?,
            "ottla.share.ordering" => self.orders_by_key = text.eq_ignore_ascii_case("key"),
            "ottla.share.retry.backoff.ms" => self.retry_backoff = millis(number()?),
            "ottla.share.retry.backoff.max.ms" => self.retry_backoff_max = millis(number()?),
            "ottla.share.delay.ms" => self.delay = number().map(millis),
            _ => return None,
        }
        Some(())
    }
}

impl ShareStart {
    /// Reads a value of `share.auto.offset.reset`.
    pub(in crate::settings) fn parse(text: &str) -> Option<ShareStart> {
        match text {
            "earliest" => Some(ShareStart::Earliest),
            "latest" => Some(ShareStart::Latest),
            _ => ottla_java::duration::parse(text.strip_prefix("by_duration:")?).map(ShareStart::Ago),
        }
    }
}
