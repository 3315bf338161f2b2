//! `ottla transactions list`.

use super::arguments::List;
use super::failed;
use crate::failure::Failure;
use crate::output::{self, json};
use ottla_client::admin::{TransactionListing, Transactions};
use ottla_client::{Admin, Wait};
use serde_json::{Value, json};
use std::time::Duration;

pub(super) fn run(admin: &Admin, list: &List) -> Result<(), Failure> {
    let mut chosen = Transactions::all();
    if let Some(ms) = list.duration_filter.and_then(|ms| u64::try_from(ms).ok()) {
        chosen = chosen.older_than(Duration::from_millis(ms));
    }
    if let Some(pattern) = &list.transactional_id_pattern {
        chosen = chosen.matching(pattern);
    }
    let listed = admin.list(chosen).wait();
    let rows: Vec<_> = listed
        .map_err(|error| failed("Failed to list transactions", &error.into()))?
        .into_iter()
        .inspect(|one| json::item(|| as_json(one)))
        .map(|one| [one.id, one.coordinator.to_string(), one.producer.to_string(), one.state])
        .collect();
    output::table(&["TransactionalId", "Coordinator", "ProducerId", "TransactionState"], &rows);
    Ok(())
}

fn as_json(one: &TransactionListing) -> Value {
    json!({
        "transactional_id": one.id,
        "coordinator": one.coordinator.0,
        "producer_id": one.producer.0,
        "state": one.state,
    })
}
