//! Open transactions that no coordinator will end (KIP-664).

use super::transactions::{ProducerState, Transaction, Transactions};
use super::{Admin, List};
use crate::cluster::RequestError;
use crate::partition::TopicPartition;
use crate::pipeline::pipelined;
use ottla_wire::ErrorCode;
use std::time::Duration;

/// Those transactions of some producers that hang.
#[derive(Clone, Debug)]
pub struct HangingTransactions {
    producers: Vec<(TopicPartition, ProducerState)>,
    timeout: Duration,
}

impl HangingTransactions {
    /// Searches among producers as [`Producers`](super::Producers) describes them. A transaction counts if its last batch is
    /// older than `timeout`, the brokers' `transaction.max.timeout.ms`: a younger one may have ended since it was described.
    #[must_use]
    pub fn among(producers: Vec<(TopicPartition, ProducerState)>, timeout: Duration) -> HangingTransactions {
        HangingTransactions { producers, timeout }
    }
}

impl List for HangingTransactions {
    type Found = Vec<(TopicPartition, ProducerState)>;

    async fn list(self, admin: &Admin) -> Result<Self::Found, RequestError> {
        let timeout_ms = i64::try_from(self.timeout.as_millis()).unwrap_or(i64::MAX);
        let before_ms = admin.cluster().host().clock.wall().0.saturating_sub(timeout_ms);
        let mut open = self.producers;
        open.retain(|(_, producer)| producer.transaction_start.is_some() && producer.last_timestamp_ms < before_ms);
        if open.is_empty() {
            return Ok(open);
        }
        let listed = open.iter().fold(Transactions::all(), |listed, (_, open)| listed.of_producer(open.producer));
        let listed = admin.list(listed).await?;
        let described = pipelined(listed.iter().map(|listing| admin.describe(Transaction::of(&listing.id)))).await;
        for (listing, described) in listed.iter().zip(described) {
            match described {
                // The coordinator still writes markers to these partitions.
                Ok(known) => {
                    open.retain(|(place, open)| open.producer != listing.producer || !known.partitions.contains(place));
                }
                Err(error) if error.code() == Some(ErrorCode::TRANSACTIONAL_ID_NOT_FOUND) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(open)
    }
}
