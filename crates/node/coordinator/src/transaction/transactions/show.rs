//! DescribeTransactions and ListTransactions.

use super::Transactions;
use crate::machine::Now;
use crate::transaction::Fault;
use crate::transaction::command::{Answer, Description, Filter, Listing};
use crate::transaction::state::Transaction;
use std::sync::Arc;

impl Transactions {
    pub(super) fn describe(&self, id: &str) -> Result<Answer, Fault> {
        if id.is_empty() {
            return Err(Fault::InvalidRequest);
        }
        let known = self.transactions.get(id).ok_or(Fault::TransactionalIdNotFound)?;
        Ok(Answer::Described(Description {
            state: known.state.name(),
            timeout_ms: known.timeout_ms,
            start_ms: known.start_ms,
            producer: known.producer,
            partitions: known.partitions.clone(),
        }))
    }

    pub(super) fn list(&self, filter: &Filter, now: Now) -> Answer {
        let is_listed = |known: &Transaction| {
            let has_state = filter.states.is_empty() || filter.states.contains(known.state.name());
            let has_id = filter.producer_ids.is_empty() || filter.producer_ids.contains(&known.producer.id.0);
            // As in Kafka, an id without a transaction has the start -1 and passes.
            let is_old = filter.duration_ms < 0 || now.wall.0.saturating_sub(known.start_ms) > filter.duration_ms;
            has_state && has_id && is_old
        };
        let listed = self.transactions.iter().filter(|(_, known)| is_listed(known));
        let listing = |(id, known): (&Arc<str>, &Transaction)| Listing {
            transactional_id: Arc::clone(id),
            producer_id: known.producer.id,
            state: known.state.name(),
        };
        Answer::Listed(listed.map(listing).collect())
    }
}
