//! WriteTxnMarkers: the ends of transactions for partitions that this broker leads (KIP-98). Coordinators of other brokers
//! send it, and so does `kafka-transactions abort` for a transaction that hangs (KIP-664).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::records::outcome;
use crate::api::session::Stage;
use crate::partitions::markers::{TransactionEnd, Unmarked};
use futures_util::future::join_all;
use ottla_messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::sync::Arc;

/// Maximum transactions of one request that are ended concurrently. It bounds the memory that a request can claim.
const CONCURRENT_MAX: usize = 10_000;

/// Appends the markers of all transactions without waiting for each other's commits. Each partition has an error code of its own.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, WriteTxnMarkersRequest<'a>>,
) -> WriteTxnMarkersResponse<'a> {
    // A transaction must not wait for the markers of another one sent earlier on the same connection.
    call.set_stage(Stage::Settled);
    let may = cx.access.shows(call.peer, Operation::Alter, Resource::Cluster) || call.may(cx, Resource::Cluster);
    let mut response = WriteTxnMarkersResponse::default();
    for markers in call.request.markers.chunks(CONCURRENT_MAX) {
        let codes = match may {
            true => join_all(markers.iter().map(|marker| write(cx, marker))).await,
            false => markers.iter().map(denied).collect(),
        };
        response.markers.extend(markers.iter().zip(codes).map(|(marker, codes)| result(marker, codes)));
    }
    response
}

fn denied(marker: &WritableTxnMarker<'_>) -> Vec<ErrorCode> {
    let partitions = marker.topics.iter().flat_map(|topic| &topic.partition_indexes);
    partitions.map(|_| ErrorCode::CLUSTER_AUTHORIZATION_FAILED).collect()
}

/// Writes the markers of one transaction; the codes are in the order of its partitions.
async fn write(cx: &RequestContext, marker: &WritableTxnMarker<'_>) -> Vec<ErrorCode> {
    let end = TransactionEnd {
        producer_id: ProducerId(marker.producer_id),
        producer_epoch: ProducerEpoch(marker.producer_epoch),
        commit: marker.transaction_result,
        coordinator_epoch: marker.coordinator_epoch,
        transaction_version: marker.transaction_version.into(),
    };
    let topics = marker.topics.iter().map(|topic| (Arc::<str>::from(&*topic.name), &topic.partition_indexes));
    let partitions: Vec<_> =
        topics.flat_map(|(name, indexes)| indexes.iter().map(move |index| (name.clone(), *index))).collect();
    let outcomes = cx.coordinators.write_markers(&end, &partitions).await;
    let code = |outcome: Result<(), Unmarked>| match outcome {
        Ok(()) => ErrorCode::NONE,
        Err(Unmarked::NotHere(code) | Unmarked::Group(code) | Unmarked::Elsewhere(code)) => code,
        Err(Unmarked::Refused(error)) => outcome::append(error),
        Err(Unmarked::TimedOut) => ErrorCode::REQUEST_TIMED_OUT,
    };
    outcomes.into_iter().map(code).collect()
}

fn result<'a>(marker: &WritableTxnMarker<'a>, codes: Vec<ErrorCode>) -> WritableTxnMarkerResult<'a> {
    let mut codes = codes.into_iter();
    let topics = marker.topics.iter().map(|topic| {
        let partitions = topic.partition_indexes.iter().zip(codes.by_ref());
        let partition = |(index, code): (&i32, ErrorCode)| WritableTxnMarkerPartitionResult {
            partition_index: *index,
            error_code: code.code(),
        };
        WritableTxnMarkerTopicResult { name: topic.name.clone(), partitions: partitions.map(partition).collect() }
    });
    WritableTxnMarkerResult { producer_id: marker.producer_id, topics: topics.collect() }
}
