//! `ottla transactions list`.

use super::arguments::List;
use super::failed;
use crate::failure::Failure;
use crate::output;
use ottla_client::admin::Transactions;
use ottla_client::{Admin, Wait};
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
        .map(|one| [one.id, one.coordinator.to_string(), one.producer.to_string(), one.state])
        .collect();
    output::table(&["TransactionalId", "Coordinator", "ProducerId", "TransactionState"], &rows);
    Ok(())
}
