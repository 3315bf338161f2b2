//! Requests about many groups at once, each sent to the broker that coordinates them.

use crate::admin::ask::PASSING;
use crate::admin::{Admin, boxed, is_unsupported, item, missing, read};
use crate::cluster::{RequestError, Route};
use crate::connection::CallError;
use crate::pipeline::pipelined;
use ottla_messages::find_coordinator::FindCoordinatorRequest;
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;

/// Groups in one request. A coordinator serves nothing else of a partition while it writes the response.
const GROUPS_MAX: usize = 500;

/// The result for each group that a response mentions.
pub(super) type ByGroup<T> = Vec<(String, Result<T, RequestError>)>;

/// A question about groups. It must not matter if a coordinator is asked twice.
pub(super) trait Question: 'static {
    /// What the coordinator knows of a group.
    type Found: Clone + Send;

    /// Sends one request for groups that have the same coordinator.
    fn ask(
        admin: &Admin,
        route: &Route,
        groups: &[&str],
    ) -> impl Future<Output = Result<ByGroup<Self::Found>, RequestError>> + Send;
}

/// Returns a result for each group, in the same order. If a coordinator is gone, its successor is asked.
pub(super) async fn ask<Q: Question>(
    admin: &Admin,
    groups: &[&str],
) -> Result<Vec<Result<Q::Found, RequestError>>, RequestError> {
    let cluster = admin.cluster();
    let deadline = cluster.deadline();
    let (mut results, mut left, mut failures) = (BTreeMap::new(), groups.to_vec(), 0);
    left.sort_unstable();
    left.dedup();
    let has_repeats = left.len() < groups.len();
    while !left.is_empty() {
        let (routes, refused) = coordinators(admin, &left).await?;
        results.extend(refused.into_iter().map(|(group, error)| (group.to_owned(), Err(error))));
        let mut calls = Vec::new();
        for (route, groups) in &routes {
            calls.extend(groups.chunks(GROUPS_MAX).map(|some| boxed(ask_coordinator::<Q>(admin, route, some))));
        }
        results.extend(pipelined(calls).await.into_iter().flatten());
        left.retain(|&group| results.get(group).is_some_and(|result| result.as_ref().is_err_and(has_moved)));
        failures += 1;
        let pause = cluster.pause_after(failures);
        if left.is_empty() || cluster.now() + pause >= deadline {
            break;
        }
        left.iter().for_each(|&group| cluster.moved(&Route::Group(group.to_owned())));
        cluster.sleep(pause).await;
    }
    let mut take = |group: &str| if has_repeats { results.get(group).cloned() } else { results.remove(group) };
    Ok(groups.iter().map(|group| take(group).unwrap_or_else(|| Err(missing(format_args!("group {group}"))))).collect())
}

async fn ask_coordinator<Q: Question>(admin: &Admin, route: &Route, groups: &[&str]) -> ByGroup<Q::Found> {
    match Q::ask(admin, route, groups).await {
        Ok(found) => found,
        // During an upgrade to Kafka 3.0, a newer broker names an older one as the coordinator of several groups.
        Err(RequestError::NoAnswer(CallError::Encode(_))) if groups.len() > 1 => {
            let mut results = Vec::new();
            for group in groups {
                let found = Q::ask(admin, route, &[group]).await;
                results.extend(found.unwrap_or_else(|error| vec![((*group).to_owned(), Err(error))]));
            }
            results
        }
        Err(error) => groups.iter().map(|&group| (group.to_owned(), Err(error.clone()))).collect(),
    }
}

fn has_moved(error: &RequestError) -> bool {
    error.code().map_or(error.may_pass(), |code| PASSING.contains(&code) || code == ErrorCode::BROKER_NOT_AVAILABLE)
}

/// Returns the groups of each coordinator, and the groups for which none is named.
async fn coordinators<'a>(
    admin: &Admin,
    groups: &[&'a str],
) -> Result<(BTreeMap<Route, Vec<&'a str>>, Vec<(&'a str, RequestError)>), RequestError> {
    let (mut routes, mut refused) = (BTreeMap::<Route, Vec<&str>>::new(), Vec::new());
    for some in groups.chunks(GROUPS_MAX) {
        let coordinator_keys = some.iter().map(|&group| group.into()).collect();
        let request = FindCoordinatorRequest { coordinator_keys, ..FindCoordinatorRequest::default() };
        let reply = match admin.ask(&Route::Any, &request).await {
            // Kafka before 3.0 takes one group in a request.
            Err(error) if is_unsupported(&error) || matches!(error, RequestError::NoAnswer(CallError::Encode(_))) => {
                routes.extend(some.iter().map(|&group| (Route::Group(group.to_owned()), vec![group])));
                continue;
            }
            reply => reply?,
        };
        for found in &read(&reply)?.coordinators {
            let Ok(place) = some.binary_search(&found.key.as_ref()) else { continue };
            match item(format_args!("group {}", found.key), found.error_code, found.error_message.as_deref()) {
                Ok(()) => routes.entry(Route::Broker(BrokerId(found.node_id))).or_default().push(some[place]),
                Err(error) => refused.push((some[place], error)),
            }
        }
    }
    Ok((routes, refused))
}
