//! Runtime setup of the transaction coordinators: their topic, settings and metadata updates.

mod commands;
mod elsewhere;

use super::shards::Kind;
use ottla_coordinator::runtime::RuntimeSettings;
use ottla_coordinator::transaction::{Command, TransactionSettings, Transactions};
use ottla_metadata::internal::{InternalTopic, TRANSACTIONS};
use ottla_metadata::{BrokerConfig, Image};
use ottla_wire::codec::Compression;
use ottla_wire::ids::LeaderEpoch;
use std::sync::Arc;

/// The feature whose finalized level says how transactions are fenced (KIP-890).
const TRANSACTION_VERSION: &str = "transaction.version";

impl Kind for Transactions {
    type Settings = TransactionSettings;

    fn topic() -> &'static InternalTopic {
        &TRANSACTIONS
    }

    fn settings(config: &BrokerConfig) -> TransactionSettings {
        let config = &config.transactions;
        TransactionSettings {
            timeout_ms_max: config.timeout_ms_max,
            id_expiration: config.id_expiration,
            timeout_check_interval: config.timeout_check_interval,
            expiration_check_interval: config.expiration_check_interval,
        }
    }

    fn runtime(_: &BrokerConfig) -> RuntimeSettings {
        RuntimeSettings { compression: Compression::NONE, ..RuntimeSettings::default() }
    }

    fn load_bytes(config: &BrokerConfig) -> usize {
        config.transactions.load_bytes
    }

    fn news(image: &Arc<Image>) -> Command {
        Command::Version(image.feature(TRANSACTION_VERSION))
    }

    fn is_news(last: &Command, next: &Command) -> bool {
        last != next
    }

    fn fresh(settings: &Arc<TransactionSettings>, news: &Command, epoch: LeaderEpoch) -> Transactions {
        let level = match news {
            Command::Version(level) => *level,
            _ => 0,
        };
        Transactions::new(settings.clone(), epoch.0, level)
    }
}
