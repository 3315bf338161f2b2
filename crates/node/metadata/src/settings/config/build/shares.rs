//! Share groups and the share coordinator.

use std::ops::RangeInclusive;
use std::time::Duration;

use ottla_host::setting::Fault;

use super::Given;
use super::groups::{codec, millis};
use crate::settings::config::shares::{ShareBounds, ShareCoordinatorConfig, ShareSettings, ShareStart, SharesConfig};
use crate::settings::describe::Configs;
use crate::settings::group::{Bounds, ROWS};

/// The default of `ottla.share.retry.backoff.max.ms`.
const RETRY_BACKOFF_MAX: Duration = Duration::from_secs(60);

impl Default for SharesConfig {
    fn default() -> SharesConfig {
        shares(&Given { given: &Configs::new() }).expect("the defaults lie within their bounds, as a test shows")
    }
}

pub(super) fn shares(read: &Given<'_>) -> Result<SharesConfig, Fault> {
    let (size, sessions) = ("group.share.max.size", "group.share.max.share.sessions");
    let bounds = ShareBounds {
        session: range(read, "share.session.timeout.ms")?,
        heartbeat: range(read, "share.heartbeat.interval.ms")?,
        assignment_interval: range(read, "share.assignment.interval.ms")?,
        lock_duration: range(read, "share.record.lock.duration.ms")?,
        delivery_limit: range(read, "share.delivery.count.limit")?,
        locks_max: range(read, "share.partition.max.record.locks")?,
    };
    let defaults = defaults(read);
    if defaults.heartbeat >= defaults.session {
        let text = "group.share.heartbeat.interval.ms must be less than group.share.session.timeout.ms";
        return Err(Fault(text.to_owned()));
    }
    if read.size(sessions) < read.size(size) {
        return Err(Fault(format!("{sessions} must be greater than or equal to {size}")));
    }
    Ok(SharesConfig {
        defaults,
        size_max: read.size(size),
        sessions_max: read.size(sessions),
        initialize_retry: millis(read, "group.share.initialize.retry.interval.ms"),
        creates_dead_letter_topics: read.flag("errors.deadletterqueue.auto.create.topics.enable"),
        dead_letter_prefix: read.text("errors.deadletterqueue.topic.name.prefix").unwrap_or_default(),
        coordinator: coordinator(read)?,
        bounds,
    })
}

/// Returns the broker's bounds of a group setting, if the broker's own value lies within them.
fn range(read: &Given<'_>, of_group: &str) -> Result<RangeInclusive<u64>, Fault> {
    let row = ROWS.iter().find(|row| row.setting.name == of_group);
    let Some((Some(name), Bounds::Between(min, max))) = row.map(|row| (row.synonym, row.bounds)) else {
        unreachable!("{of_group} is a row with a broker setting and two bounds");
    };
    for (greater, less) in [(max, min), (name, min)] {
        if read.unsigned(greater) < read.unsigned(less) {
            return Err(Fault(format!("{greater} must be greater than or equal to {less}")));
        }
    }
    if read.unsigned(name) > read.unsigned(max) {
        return Err(Fault(format!("{name} must be less than or equal to {max}")));
    }
    Ok(read.unsigned(min)..=read.unsigned(max))
}

fn defaults(read: &Given<'_>) -> ShareSettings {
    ShareSettings {
        session: millis(read, "group.share.session.timeout.ms"),
        heartbeat: millis(read, "group.share.heartbeat.interval.ms"),
        assignment_interval: millis(read, "group.share.assignment.interval.ms"),
        lock_duration: millis(read, "group.share.record.lock.duration.ms"),
        delivery_limit: i16::try_from(read.number("group.share.delivery.count.limit")).unwrap_or(i16::MAX),
        locks_max: read.size("group.share.partition.max.record.locks"),
        start: ShareStart::Latest,
        reads_committed: false,
        allows_renew: true,
        dead_letter_topic: None,
        copies_dead_letters: false,
        orders_by_key: false,
        retry_backoff: Duration::ZERO,
        retry_backoff_max: RETRY_BACKOFF_MAX,
        delay: None,
    }
}

fn coordinator(read: &Given<'_>) -> Result<ShareCoordinatorConfig, Fault> {
    let linger = read.number("share.coordinator.append.linger.ms");
    Ok(ShareCoordinatorConfig {
        updates_per_snapshot: read.size("share.coordinator.snapshot.update.records.per.snapshot"),
        load_bytes: read.size("share.coordinator.load.buffer.size"),
        topic_codec: codec(read, "share.coordinator.state.topic.compression.codec")?,
        append_linger: u64::try_from(linger).ok().map(Duration::from_millis),
        write_timeout: millis(read, "share.coordinator.write.timeout.ms"),
        prune_interval: millis(read, "share.coordinator.state.topic.prune.interval.ms"),
        cold_snapshot_interval: millis(read, "share.coordinator.cold.partition.snapshot.interval.ms"),
    })
}

#[cfg(test)]
mod tests {
    use ottla_host::setting::Effect;

    use super::*;

    fn configs(text: &str) -> Configs {
        let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    fn broker(text: &str) -> Result<SharesConfig, Fault> {
        shares(&Given { given: &configs(text) })
    }

    #[test]
    fn defaults_of_the_rows_are_the_defaults_of_the_view() {
        let rows = ROWS.iter().filter_map(|row| Some((row.setting.name, row.setting.default.text()?)));
        let own: Configs = rows.map(|(name, text)| (name.to_owned(), text.to_owned())).collect();
        let config = SharesConfig::default();
        assert_eq!(config.of_group(Some(&own)), config.defaults);
        assert!(!config.defaults.has_additions());
    }

    #[test]
    fn every_honoured_row_changes_the_view() {
        let own = configs(
            "share.session.timeout.ms=50000 share.heartbeat.interval.ms=6000 share.assignment.interval.ms=0
             share.record.lock.duration.ms=15000 share.delivery.count.limit=2 share.partition.max.record.locks=100
             share.auto.offset.reset=by_duration:PT1H share.isolation.level=read_committed
             share.renew.acknowledge.enable=FALSE errors.deadletterqueue.topic.name=dlq.a ottla.share.ordering=key
             errors.deadletterqueue.copy.record.enable=true ottla.share.retry.backoff.ms=5
             ottla.share.retry.backoff.max.ms=7 ottla.share.delay.ms=0",
        );
        let config = SharesConfig::default();
        let is_ours = |name: &str| name.contains("share.") || name.starts_with("errors.");
        for row in ROWS.iter().filter(|row| is_ours(row.setting.name) && row.setting.effect == Effect::Honoured) {
            let one = Configs::from([(row.setting.name.to_owned(), own[row.setting.name].clone())]);
            assert_ne!(config.of_group(Some(&one)), config.defaults, "{}", row.setting.name);
        }
        assert_eq!(config.of_group(Some(&own)).start, ShareStart::Ago(Duration::from_hours(1)));
    }

    #[test]
    fn stored_values_are_capped_by_changed_bounds() {
        let config = broker("group.share.max.delivery.count.limit=6 group.share.min.record.lock.duration.ms=20000");
        let own = configs("share.delivery.count.limit=10 share.record.lock.duration.ms=15000");
        let settings = config.expect("the bounds are valid").of_group(Some(&own));
        assert_eq!((settings.delivery_limit, settings.lock_duration), (6, Duration::from_secs(20)));
    }

    #[test]
    fn broker_values_lie_within_their_bounds() {
        let fault = |text| broker(text).expect_err("the values contradict each other").0;
        assert_eq!(
            fault("group.share.record.lock.duration.ms=2000"),
            "group.share.record.lock.duration.ms must be greater than or equal to group.share.min.record.lock.duration.ms"
        );
        assert_eq!(
            fault("group.share.max.share.sessions=199"),
            "group.share.max.share.sessions must be greater than or equal to group.share.max.size"
        );
    }
}
