//! `ottla transactions abort`: ends a transaction that hangs in one partition.

use super::describe::known;
use super::{arguments, failed};
use crate::failure::Failure;
use ottla_client::admin::{HangingTransaction, Producers};
use ottla_client::{Admin, TopicPartition, Wait};
use ottla_wire::ids::ProducerId;

const UNIDENTIFIED: &str = "The transaction to abort must be identified either with --start-offset (for brokers on 3.0 \
                            or above) or with --producer-id, --producer-epoch, and --coordinator-epoch (for older \
                            brokers)";

pub(super) fn run(admin: &Admin, options: &arguments::Abort) -> Result<(), Failure> {
    let place = TopicPartition::new(options.topic.as_str(), options.partition);
    let hanging = match (options.start_offset, options.producer_id) {
        (Some(start), _) => found_at(admin, place, start)?,
        (None, Some(producer)) => {
            let missing = |option: &str| Failure::new(format!("Missing required argument {option}"));
            let coordinator_epoch = options.coordinator_epoch;
            HangingTransaction {
                place,
                producer: ProducerId(producer),
                producer_epoch: options.producer_epoch.ok_or_else(|| missing("--producer-epoch"))?,
                // A producer whose first transaction hangs has had no marker: 0 is below any epoch of a coordinator.
                coordinator_epoch: coordinator_epoch.ok_or_else(|| missing("--coordinator-epoch"))?.max(0),
            }
        }
        (None, None) => return Err(Failure::new(UNIDENTIFIED)),
    };
    let text = format!("Failed to abort transaction {}", shown(&hanging));
    admin.delete(hanging).wait().map_err(|error| failed(&text, &error.into()))
}

/// The transaction that begins at `start`.
fn found_at(admin: &Admin, place: TopicPartition, start: i64) -> Result<HangingTransaction, Failure> {
    let found = known(admin, Producers::of([place.clone()]));
    let found = found
        .map_err(|trouble| failed(&format!("Failed to validate producer state for partition {place}"), &trouble))?;
    let Some((_, producer)) = found.into_iter().find(|(_, producer)| producer.transaction_start == Some(start)) else {
        let text = format!("Could not find any open transactions starting at offset {start} on partition {place}");
        return Err(Failure::new(text));
    };
    Ok(HangingTransaction::of(place, &producer))
}

/// As Kafka's clients write it.
fn shown(hanging: &HangingTransaction) -> String {
    let HangingTransaction { place, producer, producer_epoch, coordinator_epoch } = hanging;
    format!(
        "AbortTransactionSpec(topicPartition={place}, producerId={producer}, producerEpoch={producer_epoch}, \
         coordinatorEpoch={coordinator_epoch})"
    )
}
