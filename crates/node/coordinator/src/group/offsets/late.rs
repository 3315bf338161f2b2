//! Delayed TxnOffsetCommits, told apart by their connections.
//!
//! Offsets have no sequence numbers. If all transactions of a producer have the same epoch, a delayed commit looks like one
//! of the transaction that is ongoing now, and would replace newer offsets:
//!
//! ```text
//!   connection 1:  offset 5 ──────────── delayed in the network ───────────────▶ replaces 9
//!   connection 2:       offset 5 ▶ done   End ▶ done   offset 9 ▶ done                        End ▶ commits 5
//! ```

use super::command::Transaction;
use crate::line::Line;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::collections::BTreeMap;

/// Limit of producers whose connections are tracked. A new producer evicts the lowest id, which is the oldest.
const PRODUCERS_MAX: usize = 50_000;

/// The connections that brought the commits of producers. The log does not have them, because they end with this broker.
#[derive(Clone, PartialEq, Debug, Default)]
pub(in crate::group) struct Connections {
    by_producer: BTreeMap<ProducerId, (ProducerEpoch, Line)>,
}

impl Connections {
    /// Returns whether a commit is late, so that it must not change anything.
    pub(in crate::group) fn is_late(&self, commit: &Transaction) -> bool {
        !planted::active(Bug::LateOffsets) && self.line(commit).is_late(commit.connection)
    }

    /// Returns whether the producer has used another connection before.
    pub(in crate::group) fn is_news(&self, commit: &Transaction) -> bool {
        self.line(commit).current != commit.connection
    }

    /// Remembers the connection of a commit, late or not.
    pub(in crate::group) fn note(&mut self, commit: &Transaction) {
        let mut line = self.line(commit);
        line.note(commit.connection);
        self.by_producer.insert(commit.producer_id, (commit.producer_epoch, line));
        if self.by_producer.len() > PRODUCERS_MAX {
            self.by_producer.pop_first();
        }
    }

    /// A producer with a new epoch may use connections of any age.
    fn line(&self, commit: &Transaction) -> Line {
        let known = self.by_producer.get(&commit.producer_id).filter(|(epoch, _)| *epoch == commit.producer_epoch);
        known.map_or_else(Line::default, |(_, line)| *line)
    }
}
