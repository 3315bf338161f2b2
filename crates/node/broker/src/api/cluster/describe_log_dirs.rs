//! DescribeLogDirs: the replicas and disk space of each log directory of this broker (KIP-113, KIP-827).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::storage::report::{DirReport, ReplicaReport};
use ottla_host::CollectTree;
use ottla_messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
    DescribeLogDirsTopic,
};
use ottla_metadata::acl::Resource;
use ottla_wire::ErrorCode;
use std::collections::BTreeSet;

/// Returns one result per directory, the failed ones included.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DescribeLogDirsRequest<'a>>,
) -> DescribeLogDirsResponse<'a> {
    if !call.may(cx, Resource::Cluster) {
        let error_code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED.code();
        return DescribeLogDirsResponse { error_code, ..DescribeLogDirsResponse::default() };
    }
    let topics = call.request.topics.as_ref();
    let asked: Option<BTreeSet<(&str, i32)>> = topics.map(|topics| {
        topics.iter().flat_map(|topic| topic.partitions.iter().map(|index| (&*topic.topic, *index))).collect_tree()
    });
    let is_asked = |topic: &str, index: i32| asked.as_ref().is_none_or(|asked| asked.contains(&(topic, index)));
    let reports = cx.partitions.storage.report_log_dirs(&cx.cluster.image_cell, is_asked).await;
    DescribeLogDirsResponse { results: reports.into_iter().map(shown).collect(), ..DescribeLogDirsResponse::default() }
}

fn shown<'a>(report: DirReport) -> DescribeLogDirsResult<'a> {
    let log_dir = report.path.into();
    let Some(content) = report.content else {
        let error_code = ErrorCode::KAFKA_STORAGE_ERROR.code();
        return DescribeLogDirsResult { error_code, log_dir, ..DescribeLogDirsResult::default() };
    };
    let topics = content.topics.into_iter().map(|(name, replicas)| DescribeLogDirsTopic {
        name: name.to_string().into(),
        partitions: replicas.iter().map(replica).collect(),
    });
    DescribeLogDirsResult {
        error_code: ErrorCode::NONE.code(),
        log_dir,
        topics: topics.collect(),
        total_bytes: content.space.map_or(-1, |space| bytes(space.file_system.total)),
        usable_bytes: content.space.map_or(-1, |space| bytes(space.usable)),
        is_cordoned: report.is_cordoned,
    }
}

fn replica(report: &ReplicaReport) -> DescribeLogDirsPartition {
    DescribeLogDirsPartition {
        partition_index: report.index,
        partition_size: bytes(report.size),
        offset_lag: report.lag,
        is_future_key: report.is_copy,
    }
}

fn bytes(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}
