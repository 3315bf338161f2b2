//! Deletes the superseded records of `__share_group_state`, which is not compacted.

use ottla_coordinator::runtime::Shard;
use ottla_coordinator::share::{Answer, Command, ShareStates, StateError};
use ottla_host::Host;
use ottla_metadata::internal::SHARES;
use ottla_replica::Partition;
use ottla_wire::ErrorCode;
use ottla_wire::ids::Offset;
use std::sync::Arc;
use std::time::Duration;

/// A checkpoint whose snapshots are committed.
#[derive(Clone, Copy)]
struct Checkpoint {
    /// The log end before the first snapshot. All records below it are superseded.
    from: Offset,
    /// The log end after the last snapshot.
    to: Offset,
}

/// Prunes the partition of one share coordinator every `interval`, until the coordinator is gone.
///
/// A round deletes the records below the checkpoint of the round before. By then the kernel has written the snapshots
/// to the disk, so a power loss cannot take both them and the older records.
pub(in crate::coordinators) async fn prune(
    host: Host,
    (shard, partition): (Shard<ShareStates>, Arc<Partition>),
    interval: Duration,
) {
    let mut last: Option<Checkpoint> = None;
    loop {
        tokio::select! {
            biased;
            () = shard.closed() => return,
            () = host.tasks.sleep_until(host.clock.monotonic() + interval) => {}
        }
        if let Some(last) = last.filter(|last| last.from > partition.view().start()) {
            partition.when_free(|log| log.raise_start(last.from)).await;
            partition.ring();
        }
        let from = partition.view().end();
        if from == last.map_or(partition.view().start(), |last| last.to) {
            continue;
        }
        match write_snapshots(&shard).await {
            Ok(()) => last = Some(Checkpoint { from, to: partition.view().end() }),
            Err(error) if error.code == ErrorCode::UNKNOWN_SERVER_ERROR => tracing::warn!(
                partition = partition.index().0,
                %error,
                "{} grows, because a snapshot cannot be written; raise max.message.bytes of the topic",
                SHARES.name
            ),
            // The coordinator is loading, has moved, or lacks replicas.
            Err(_) => {}
        }
    }
}

async fn write_snapshots(shard: &Shard<ShareStates>) -> Result<(), StateError> {
    let mut after = None;
    while let Answer::Checkpointed(Some(next)) = shard.ask(Command::Checkpoint(after)).await? {
        after = Some(next);
    }
    Ok(())
}
