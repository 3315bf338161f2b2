//! Settings of groups and offsets as plain numbers, with Kafka's defaults.

use ottla_metadata::Image;
use ottla_metadata::settings::config::groups::StreamsGroupsConfig;
use ottla_metadata::settings::config::shares::SharesConfig;
use ottla_wire::ids::BrokerId;
use std::time::Duration;

/// The bounds of a duration that clients or group settings may choose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Range {
    /// Least value.
    pub min: Duration,
    /// Greatest value.
    pub max: Duration,
}

/// Settings of the group coordinator, with the names and units of the broker settings.
#[derive(Clone, PartialEq, Debug)]
pub struct GroupSettings {
    /// This broker. Its dynamic settings are read from the image.
    pub broker: BrokerId,
    /// `group.min.session.timeout.ms` and `group.max.session.timeout.ms`.
    pub classic_session: Range,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay: Duration,
    /// Whether the configuration gives `group.initial.rebalance.delay.ms`. The default does not hold while the cluster has
    /// one broker.
    pub is_initial_delay_given: bool,
    /// `group.max.size`.
    pub classic_size_max: usize,
    /// Settings of share groups.
    pub shares: SharesConfig,
    /// Settings of KIP-848 groups.
    pub consumer: ConsumerSettings,
    /// Settings of streams groups.
    pub streams: StreamsGroupsConfig,
    /// Settings of offsets.
    pub offsets: OffsetSettings,
}

impl GroupSettings {
    /// Returns how long the first members of a classic group wait for others. The delay saves rebalances when many members
    /// start at once. In a cluster of one broker a rebalance is cheap, and three seconds until the first record are not.
    #[must_use]
    pub fn initial_delay(&self, image: &Image) -> Duration {
        let is_single = image.brokers().take(2).count() == 1;
        if is_single && !self.is_initial_delay_given { Duration::ZERO } else { self.initial_rebalance_delay }
    }
}

/// Settings of KIP-848 groups; a group's own settings change some of them within the bounds.
#[derive(Clone, PartialEq, Debug)]
pub struct ConsumerSettings {
    /// `group.consumer.session.timeout.ms`.
    pub session: Duration,
    /// Its bounds.
    pub session_range: Range,
    /// `group.consumer.heartbeat.interval.ms`.
    pub heartbeat: Duration,
    /// Its bounds.
    pub heartbeat_range: Range,
    /// `group.consumer.max.size`.
    pub size_max: usize,
    /// `group.consumer.assignors`, the default first: `uniform`, `range`.
    pub assignors: Vec<String>,
    /// `group.consumer.migration.policy`.
    pub migration: Migration,
    /// `group.consumer.assignment.interval.ms`.
    pub assignment_interval: Duration,
    /// Its bounds.
    pub assignment_interval_range: Range,
    /// `group.consumer.regex.refresh.interval.ms`.
    pub regex_refresh: Duration,
}

/// `group.consumer.migration.policy`: which way a group may change its protocol while it has members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Migration {
    /// `disabled`.
    Disabled,
    /// `upgrade`: from classic to consumer.
    Upgrade,
    /// `downgrade`: from consumer to classic.
    Downgrade,
    /// `bidirectional`.
    Bidirectional,
}

/// Settings of offsets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OffsetSettings {
    /// `offset.metadata.max.bytes`.
    pub metadata_bytes_max: usize,
    /// `offsets.retention.minutes`.
    pub retention: Duration,
    /// `offsets.retention.check.interval.ms`.
    pub check_interval: Duration,
}

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

impl Default for GroupSettings {
    fn default() -> GroupSettings {
        GroupSettings {
            broker: BrokerId(0),
            classic_session: Range { min: seconds(6), max: seconds(1800) },
            initial_rebalance_delay: seconds(3),
            is_initial_delay_given: false,
            classic_size_max: i32::MAX as usize,
            shares: SharesConfig::default(),
            consumer: ConsumerSettings::default(),
            streams: StreamsGroupsConfig::default(),
            offsets: OffsetSettings {
                metadata_bytes_max: 4096,
                retention: seconds(7 * 24 * 3600),
                check_interval: seconds(600),
            },
        }
    }
}

impl Default for ConsumerSettings {
    fn default() -> ConsumerSettings {
        ConsumerSettings {
            session: seconds(45),
            session_range: Range { min: seconds(45), max: seconds(60) },
            heartbeat: seconds(5),
            heartbeat_range: Range { min: seconds(5), max: seconds(15) },
            size_max: i32::MAX as usize,
            assignors: vec!["uniform".to_owned(), "range".to_owned()],
            migration: Migration::Bidirectional,
            assignment_interval: seconds(1),
            assignment_interval_range: Range { min: seconds(0), max: seconds(15) },
            regex_refresh: seconds(600),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::GroupSettings;
    use ottla_messages::records::metadata::{MetadataRecord, RegisterBrokerRecord};
    use ottla_metadata::Image;
    use std::time::Duration;

    fn cluster(brokers: i32) -> Image {
        let mut image = Image::default();
        let register = |broker_id| {
            MetadataRecord::RegisterBroker(RegisterBrokerRecord { broker_id, ..RegisterBrokerRecord::default() })
        };
        let records: Vec<_> = (1..=brokers).map(register).collect();
        image.apply(&records).expect("brokers register");
        image
    }

    #[test]
    fn first_member_waits_for_others_unless_the_broker_is_the_only_one() {
        let settings = GroupSettings::default();
        assert_eq!(settings.initial_delay(&cluster(1)), Duration::ZERO);
        assert_eq!(settings.initial_delay(&cluster(2)), Duration::from_secs(3));
        let given = GroupSettings { is_initial_delay_given: true, ..settings };
        assert_eq!(given.initial_delay(&cluster(1)), Duration::from_secs(3));
    }
}
