//! Markers of transactions in the partitions that this broker leads: written for its own coordinators and for those of
//! other brokers (WriteTxnMarkers).

use crate::partitions::Registry;
use ottla_host::Host;
pub(crate) use ottla_replica::TransactionEnd;
use ottla_replica::{AppendError, Partition, Written};
use ottla_wire::ErrorCode;
use std::sync::Arc;
use std::time::Duration;

/// Maximum time that markers may take to be committed, as Kafka's `request.timeout.ms`.
const COMMIT_MAX: Duration = Duration::from_secs(30);

/// Why a partition has no committed marker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Unmarked {
    /// This broker has no open log of the partition.
    NotHere(ErrorCode),
    /// The partition refuses the marker, or has lost it before it was committed.
    Refused(AppendError),
    /// The group coordinator, which writes the markers of its partition, refuses it.
    Group(ErrorCode),
    /// The marker is in the log, but was not committed in time.
    TimedOut,
    /// Another broker leads the partition and returned this error.
    Elsewhere(ErrorCode),
}

/// Ends a producer's transaction in partitions, given as topic and index, and waits until every marker is committed.
/// The outcomes are in the order of `partitions`.
pub(crate) async fn write(
    host: &Host,
    registry: &Registry,
    end: &TransactionEnd,
    partitions: &[(Arc<str>, i32)],
) -> Vec<Result<(), Unmarked>> {
    let mut appended = Vec::with_capacity(partitions.len());
    for (topic, index) in partitions {
        appended.push(append(registry, end, topic, *index).await);
    }
    // Everything is appended before anything is waited for, so that the waits for replication and journal overlap.
    let deadline = host.clock.monotonic() + COMMIT_MAX;
    let mut outcomes = Vec::with_capacity(partitions.len());
    for appended in appended {
        outcomes.push(match appended {
            Ok((partition, written)) => tokio::select! {
                biased;
                committed = partition.committed(&written) => committed.map_err(|why| Unmarked::Refused(why.into())),
                () = host.tasks.sleep_until(deadline) => Err(Unmarked::TimedOut),
            },
            Err(why) => Err(why),
        });
    }
    outcomes
}

async fn append(
    registry: &Registry,
    end: &TransactionEnd,
    topic: &str,
    index: i32,
) -> Result<(Arc<Partition>, Written), Unmarked> {
    let hosted = registry.by_name(topic).ok_or(Unmarked::NotHere(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))?;
    let partition = hosted.find(index).map_err(Unmarked::NotHere)?;
    let written = partition.append_end(end, hosted.min_insync).await.map_err(Unmarked::Refused)?;
    Ok((partition.clone(), written))
}
