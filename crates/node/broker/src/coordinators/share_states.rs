//! Runtime setup of the share coordinators: their topic, settings and metadata updates.

mod client;
pub(crate) mod metrics;
mod prune;
mod remote;
mod requests;

pub(crate) use client::{NOTICE, StateClient};
pub(super) use prune::prune;

use super::shards::Kind;
use ottla_coordinator::runtime::RuntimeSettings;
use ottla_coordinator::share::{Command, ShareStates};
use ottla_metadata::internal::{InternalTopic, SHARES};
use ottla_metadata::{BrokerConfig, Image};
use ottla_wire::codec::{Codec, Compression};
use ottla_wire::ids::LeaderEpoch;
use std::sync::Arc;

impl Kind for ShareStates {
    /// The updates between two snapshots.
    type Settings = usize;

    fn topic() -> &'static InternalTopic {
        &SHARES
    }

    fn settings(config: &BrokerConfig) -> usize {
        config.shares.coordinator.updates_per_snapshot
    }

    fn runtime(config: &BrokerConfig) -> RuntimeSettings {
        let config = &config.shares.coordinator;
        RuntimeSettings {
            linger: config.append_linger,
            commit_timeout: config.write_timeout,
            compression: Compression::of(Codec::from_id(config.topic_codec).unwrap_or(Codec::None)),
        }
    }

    fn load_bytes(config: &BrokerConfig) -> usize {
        config.shares.coordinator.load_bytes
    }

    fn news(image: &Arc<Image>) -> Command {
        Command::Image(image.clone())
    }

    fn is_news(_: &Command, _: &Command) -> bool {
        true
    }

    fn fresh(updates_per_snapshot: &Arc<usize>, news: &Command, _: LeaderEpoch) -> ShareStates {
        let image = match news {
            Command::Image(image) => image.clone(),
            Command::Apply(..) | Command::Checkpoint(_) | Command::Sweep => Arc::default(),
        };
        ShareStates::new(**updates_per_snapshot, image)
    }
}
