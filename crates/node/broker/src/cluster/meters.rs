//! Counters of this node's controller, and of its requests to other nodes of the metadata quorum.

use ottla_host::metric::{Counter, Histogram};
use ottla_messages::records::metadata::MetadataRecord;
use std::time::Duration;

/// The recovery state that only an unclean election gives to a partition.
const RECOVERING: i8 = 1;

/// Counters since the start.
#[derive(Default)]
pub(crate) struct Meters {
    pub(crate) unclean_elections: Counter,
    /// Microseconds that the controller has taken to decide a command.
    pub(crate) decisions: Histogram,
    pub(crate) commits: Counter,
    pub(crate) commit_micros: Counter,
    pub(crate) requests: Counter,
    pub(crate) request_bytes: Counter,
    pub(crate) responses: Counter,
    pub(crate) response_bytes: Counter,
}

impl Meters {
    /// Counts a decision of the controller.
    pub(super) fn decided(&self, records: &[MetadataRecord<'_>], took: Duration) {
        let is_unclean = |record: &&MetadataRecord<'_>| {
            let MetadataRecord::PartitionChange(change) = record else { return false };
            change.leader_recovery_state == RECOVERING && change.leader >= 0
        };
        self.unclean_elections.add(records.iter().filter(is_unclean).count() as u64);
        self.decisions.record(micros(took));
    }

    /// Counts the commit of a decision.
    pub(super) fn committed(&self, took: Duration) {
        self.commits.add(1);
        self.commit_micros.add(micros(took));
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
