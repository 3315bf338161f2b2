//! Runtime setup of the group coordinators: their topic, settings and metadata updates.

mod commands;

use super::shards::Kind;
use ottla_coordinator::group::settings::{ConsumerSettings, Migration, OffsetSettings, Range};
use ottla_coordinator::group::{Command, GroupSettings, Groups};
use ottla_coordinator::runtime::RuntimeSettings;
use ottla_metadata::internal::{InternalTopic, OFFSETS};
use ottla_metadata::settings::config::groups::{ConsumerGroupsConfig, DurationRange};
use ottla_metadata::settings::{Layers, group_config};
use ottla_metadata::{BrokerConfig, ConfigResource, Image};
use ottla_wire::codec::{Codec, Compression};
use ottla_wire::ids::LeaderEpoch;
use std::sync::Arc;

impl Kind for Groups {
    type Settings = GroupSettings;

    fn topic() -> &'static InternalTopic {
        &OFFSETS
    }

    fn settings(config: &BrokerConfig) -> GroupSettings {
        let groups = &config.groups;
        GroupSettings {
            broker: config.node_id,
            classic_session: range(groups.classic_session),
            initial_rebalance_delay: groups.initial_rebalance_delay,
            is_initial_delay_given: config.given.contains_key("group.initial.rebalance.delay.ms"),
            classic_size_max: groups.classic_size_max,
            shares: config.shares.clone(),
            consumer: consumer(&groups.consumer),
            streams: groups.streams.clone(),
            offsets: OffsetSettings {
                metadata_bytes_max: groups.offsets.metadata_bytes_max,
                retention: groups.offsets.retention,
                check_interval: groups.offsets.check_interval,
            },
        }
    }

    fn runtime(config: &BrokerConfig) -> RuntimeSettings {
        let groups = &config.groups;
        RuntimeSettings {
            linger: groups.append_linger,
            commit_timeout: groups.offsets.commit_timeout,
            compression: Compression::of(Codec::from_id(groups.offsets.topic_codec).unwrap_or(Codec::None)),
        }
    }

    fn load_bytes(config: &BrokerConfig) -> usize {
        config.groups.offsets.load_bytes
    }

    fn news(image: &Arc<Image>) -> Command {
        Command::Image(image.clone())
    }

    fn is_news(_: &Command, _: &Command) -> bool {
        true
    }

    fn fresh(settings: &Arc<GroupSettings>, news: &Command, _: LeaderEpoch) -> Groups {
        let image = match news {
            Command::Image(image) => image.clone(),
            _ => Arc::default(),
        };
        Groups::new(settings.clone(), image)
    }
}

fn range(range: DurationRange) -> Range {
    Range { min: range.min, max: range.max }
}

/// Warns about groups whose settings are outside the broker's current bounds. The nearest bound applies instead.
pub(crate) fn warn_of_bounds<'a>(
    layers: &Layers<'_>,
    image: &Image,
    resources: impl Iterator<Item = &'a ConfigResource>,
) {
    for resource in resources.filter(|resource| resource.kind == ConfigResource::GROUP) {
        let Some(own) = image.configs(resource) else { continue };
        for group_config::Exceeding { name, value, holds } in group_config::exceeding(layers, own) {
            tracing::warn!(group = %resource.name, "{name}={value} is beyond the bounds of this broker: {holds} holds");
        }
    }
}

fn consumer(config: &ConsumerGroupsConfig) -> ConsumerSettings {
    ConsumerSettings {
        session: config.session,
        session_range: range(config.session_range),
        heartbeat: config.heartbeat,
        heartbeat_range: range(config.heartbeat_range),
        size_max: config.size_max,
        assignors: config.assignors.clone(),
        migration: match config.migration.as_str() {
            "disabled" => Migration::Disabled,
            "upgrade" => Migration::Upgrade,
            "downgrade" => Migration::Downgrade,
            _ => Migration::Bidirectional,
        },
        assignment_interval: config.assignment_interval,
        assignment_interval_range: range(config.assignment_interval_range),
        regex_refresh: config.regex_refresh,
    }
}
