//! The coordinators of this broker: state machines backed by the records of an internal topic.

mod groups;
mod markers;
mod replica;
mod shards;
mod transactions;

pub(crate) use groups::warn_of_bounds;

use crate::brokers::Brokers;
use crate::markers::{TransactionEnd, Unmarked};
use crate::outgoing::Outgoing;
use crate::partitions::Registry;
use markers::MarkerWriter;
use ottla_coordinator::group::Groups;
use ottla_coordinator::transaction::Transactions;
use ottla_host::Host;
use ottla_metadata::internal::InternalTopic;
use ottla_metadata::{BrokerConfig, Image};
use shards::Shards;
use std::sync::Arc;

/// The coordinators of this broker, by what they coordinate.
pub(crate) struct Coordinators {
    pub(crate) groups: Arc<Shards<Groups>>,
    pub(crate) transactions: Shards<Transactions>,
    host: Host,
    markers: Arc<MarkerWriter>,
    /// Connections for requests that must not wait behind markers.
    brokers: Brokers,
}

impl Coordinators {
    pub(crate) fn new(
        host: &Host,
        config: &Arc<BrokerConfig>,
        outgoing: &Outgoing,
        registry: &Arc<Registry>,
    ) -> Coordinators {
        let groups = Arc::new(Shards::new(host.clone(), config, registry.clone()));
        let markers = MarkerWriter::new(host, config, outgoing, registry.clone(), groups.clone());
        Coordinators {
            groups,
            transactions: Shards::new(host.clone(), config, registry.clone()),
            host: host.clone(),
            markers: Arc::new(markers),
            brokers: Brokers::new(host, config, outgoing, "transactions"),
        }
    }

    /// Returns the connections to coordinators on other brokers.
    pub(crate) fn brokers(&self) -> &Brokers {
        &self.brokers
    }

    /// Applies a newer image, whose partitions are already open. Coordinators start and stop with this broker's
    /// leadership.
    pub(crate) fn apply(&self, image: &Arc<Image>) {
        self.markers.brokers.follow(image);
        self.brokers.follow(image);
        self.groups.apply(image);
        for shard in self.transactions.apply(image) {
            self.host.tasks.spawn("marker driver", Box::pin(markers::drive(self.markers.clone(), shard)));
        }
    }

    /// Ends a producer's transaction in partitions that this broker leads, given as topic and index; the outcomes are
    /// in their order.
    pub(crate) async fn write_markers(
        &self,
        end: &TransactionEnd,
        partitions: &[(Arc<str>, i32)],
    ) -> Vec<Result<(), Unmarked>> {
        self.markers.write_here(end, partitions).await
    }

    /// Waits a bounded time for every coordinator to commit its pending writes.
    pub(crate) async fn finish(&self) {
        tokio::join!(self.transactions.finish(), self.groups.finish());
    }
}

/// Returns the partition of `topic` that a group or transactional id belongs to; None while there is no such topic.
pub(crate) fn partition_of(image: &Image, topic: &InternalTopic, id: &str) -> Option<i32> {
    let partitions = image.topic(topic.name)?.partitions.len();
    spread(id, i32::try_from(partitions).ok()?)
}

/// Java's `String.hashCode` (of UTF-16 units), without sign, over the partitions.
fn spread(id: &str, partitions: i32) -> Option<i32> {
    let hash = id.encode_utf16().fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // The lowest number has no positive counterpart: Kafka takes zero.
    hash.checked_abs().unwrap_or(0).checked_rem(partitions)
}

#[cfg(test)]
mod tests {
    use super::spread;

    #[test]
    fn a_group_goes_where_kafka_looks_for_it() {
        // Values of Java's String.hashCode.
        for (group, hash) in [
            ("", 0),
            ("a", 97),
            ("ab", 3105),
            ("group", 98_629_247_i64),
            ("Ünicode", 931_549_700),
            ("😀-group", 1_198_440_043),
        ] {
            assert_eq!(i64::from(spread(group, i32::MAX).expect("partitions")), hash, "{group}");
        }
        assert_eq!(spread("polygenelubricants", 50), Some(0));
        assert_eq!(spread("group", 0), None);
    }
}
