//! Where the partitions end that a worker has written since its last commit.

use super::Offsets;
use crate::runtime::topics::integrity::TopicLedger;
use ottla_client::{Delivery, TopicPartition};
use ottla_host::CollectTree;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Default)]
pub(in crate::runtime) struct Ends {
    /// The newest record of each partition, by topic.
    newest: BTreeMap<Arc<str>, BTreeMap<i32, Delivery>>,
    /// None if the topics are not verified, or no task has opened since the last abort.
    pub(in crate::runtime) ledger: Option<TopicLedger>,
}

impl Ends {
    pub(super) fn note(&mut self, topic: &Arc<str>, delivery: Delivery) {
        let partitions = match self.newest.get_mut(topic) {
            Some(known) => known,
            None => self.newest.entry(topic.clone()).or_default(),
        };
        partitions.insert(delivery.partition(), delivery);
    }

    fn written(&self) -> Offsets {
        let receipts = self.newest.values().flat_map(BTreeMap::values).filter_map(|delivery| delivery.peek()?.ok());
        receipts.filter_map(|it| Some((TopicPartition::new(&*it.topic, it.partition), it.offset? + 1))).collect_tree()
    }

    /// Returns the ledger with all records that are written.
    pub(super) fn account(&mut self) -> Option<&mut TopicLedger> {
        let written = self.written();
        let ledger = self.ledger.as_mut()?;
        written.iter().for_each(|(place, end)| ledger.wrote(&place.topic, place.partition, *end));
        Some(ledger)
    }

    /// Returns the offsets behind the records, after their commit.
    pub(in crate::runtime) fn take(&mut self) -> Offsets {
        self.ledger.iter_mut().for_each(TopicLedger::committed);
        let written = self.written();
        self.newest.clear();
        written
    }
}
