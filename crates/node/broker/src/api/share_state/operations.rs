//! What the five state APIs have in common: one operation per share partition, each with a result of its own.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::share_states::{Answer, Operation, ShareKey, StateError};
use crate::api::session::Stage;
use crate::coordinators::NOTICE;
use futures_util::future::join_all;
use ottla_metadata::acl::Resource;
use ottla_wire::{ErrorCode, Uuid};
use std::borrow::Cow;
use std::sync::Arc;

/// The most operations of one request that run concurrently. It bounds the memory that a request can claim.
const CONCURRENT_MAX: usize = 1000;

/// The partitions of a topic in a request, each with its operation.
pub(super) type Topic = (Uuid, Vec<(i32, Operation)>);

/// The result for one partition, in the fields that all five responses have.
pub(super) struct Applied {
    pub(super) partition: i32,
    pub(super) error_code: i16,
    pub(super) error_message: Option<Cow<'static, str>>,
    /// None after an error.
    pub(super) answer: Option<Answer>,
}

/// Applies the operations on this broker's coordinators. Returns the results in the order of the request.
pub(super) async fn apply<R>(
    cx: &RequestContext,
    call: &Call<'_, R>,
    group: &str,
    topics: Vec<Topic>,
) -> Vec<(Uuid, Vec<Applied>)> {
    // The writes of one group must not wait for the commit of another group's writes on the same connection.
    call.set_stage(Stage::Settled);
    let may = call.may(cx, Resource::Cluster);
    // Kafka sends no results for such a request.
    if may && (group.is_empty() || topics.iter().any(|(_, partitions)| partitions.is_empty())) {
        return Vec::new();
    }
    let group: Arc<str> = group.into();
    let sizes: Vec<_> = topics.iter().map(|(topic, partitions)| (*topic, partitions.len())).collect();
    let mut operations = Vec::new();
    for (topic, partitions) in topics {
        let key = |partition| ShareKey { group: group.clone(), topic, partition };
        operations.extend(partitions.into_iter().map(|(partition, operation)| (key(partition), operation)));
    }
    let mut results = if may { apply_all(cx, operations).await } else { denied(&operations) }.into_iter();
    sizes.into_iter().map(|(topic, size)| (topic, results.by_ref().take(size).collect())).collect()
}

async fn apply_all(cx: &RequestContext, operations: Vec<(ShareKey, Operation)>) -> Vec<Applied> {
    let mut results = Vec::with_capacity(operations.len());
    let mut operations = operations.into_iter();
    while operations.len() > 0 {
        let next: Vec<_> = operations.by_ref().take(CONCURRENT_MAX).map(|(key, one)| apply_one(cx, key, one)).collect();
        results.extend(join_all(next).await);
    }
    results
}

async fn apply_one(cx: &RequestContext, key: ShareKey, operation: Operation) -> Applied {
    if operation == NOTICE {
        cx.shares.discard(&key);
    }
    applied(key.partition, cx.coordinators.share_states.apply_here(key, operation).await)
}

fn denied(operations: &[(ShareKey, Operation)]) -> Vec<Applied> {
    let denied = |key: &ShareKey| applied(key.partition, Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED.into()));
    operations.iter().map(|(key, _)| denied(key)).collect()
}

fn applied(partition: i32, result: Result<Answer, StateError>) -> Applied {
    match result {
        Ok(answer) => Applied { partition, error_code: 0, error_message: None, answer: Some(answer) },
        Err(error) => {
            Applied { partition, error_code: error.code.code(), error_message: Some(error.message), answer: None }
        }
    }
}
