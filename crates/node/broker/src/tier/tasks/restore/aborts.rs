//! Aborts transactions whose records are remote and whose marker was lost with the disks.
//!
//! A segment is copied only after all transactions in it have ended. If one of them is open in a log, no coordinator will
//! end it again. It would hold up read-committed consumers and all further copies for ever.

use crate::partitions::markers::{self, TransactionEnd};
use crate::tier::tasks::work::{Next, Work};
use ottla_log::log::ProducerFacts;
use ottla_replica::Partition;
use std::time::Duration;

/// Time before a partition is examined again.
const WAIT: Duration = Duration::from_secs(1);

pub(in crate::tier::tasks) fn is_due(_: &Work, partition: &Partition) -> bool {
    let view = partition.view();
    view.is_tiered()
        && view.start() < view.local_start()
        && partition.leads().is_ok()
        && partition.stable() < view.local_start()
}

pub(in crate::tier::tasks) async fn abort_orphans(work: &Work, partition: &Partition) -> Next {
    let Some(remote) = work.tier.remote_log(partition) else { return Next::After(WAIT) };
    let newest = remote.segments().map(|segment| segment.max_timestamp).max();
    let view = partition.view();
    // A producer that has written since is in another transaction, whose marker ends both.
    let is_orphan = |producer: &ProducerFacts| {
        let is_remote = producer.open_transaction.is_some_and(|first| first < view.local_start());
        is_remote && Some(producer.last_timestamp) <= newest
    };
    let orphans = partition.when_free(|log| log.producers().filter(is_orphan).collect::<Vec<_>>()).await;
    for orphan in orphans {
        let end = TransactionEnd {
            producer_id: orphan.producer_id,
            producer_epoch: orphan.epoch,
            commit: false,
            coordinator_epoch: orphan.coordinator_epoch,
            transaction_version: 0,
        };
        let place = [(partition.topic().clone(), partition.index().0)];
        if markers::write(&work.host, work.storage.registry(), &end, &place).await.iter().all(Result::is_ok) {
            tracing::warn!(
                partition = %view.name(),
                producer = orphan.producer_id.0,
                "a transaction in remote records is aborted, because its end was lost with the local log"
            );
        }
    }
    Next::After(WAIT)
}
