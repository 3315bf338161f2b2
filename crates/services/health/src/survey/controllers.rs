//! The requests of a round about the cluster as a whole: its quorum, its features, and the rights of the login.

use super::RESPONSE_MAX;
use crate::facts::{BrokerFacts, EligibleLeaders, Facts, Gap, QuorumFacts};
use futures_util::future::select_all;
use ottla_client::admin::{Authorized, FeatureLevels, Features, Operation};
use ottla_client::{CallError, Client, RequestError, Route};
use ottla_host::Host;
use ottla_messages::api::ApiKey;
use ottla_messages::describe_quorum::{DescribeQuorumRequest, ReplicaState, RequestPartitionData, RequestTopicData};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::Duration;

/// When each of the first brokers is asked for the quorum, unless one has responded by then.
const ATTEMPT_DELAYS: [Duration; 3] = [Duration::ZERO, Duration::from_secs(1), Duration::from_secs(2)];
/// A voter that has not fetched for this long does not keep up.
const VOTER_SILENCE_MS: i64 = 5000;
/// The level of `metadata.version` that eligible leader replicas need: 4.0-IV1.
const ELIGIBLE_LEADERS_SINCE: i16 = 23;

/// Fills in the quorum and the features, and notes what the login may not see.
pub(super) async fn fill(host: &Host, client: &Client, facts: &mut Facts) {
    let admin = client.admin();
    match host.within(RESPONSE_MAX, quorum_by_any(host, client, &facts.brokers)).await {
        Some(Ok(described)) => facts.quorum = Some(described),
        // A cluster with ZooKeeper has no quorum.
        Some(Err(RequestError::NoAnswer(CallError::Unsupported { .. }))) => {}
        Some(Err(error)) if error.may_pass() => {
            facts.quorum_fault = Some(format!("DescribeQuorum has failed: {error}"))
        }
        Some(Err(_)) => facts.lacks(Gap::Quorum, true),
        None => {
            facts.quorum_fault = Some(format!("DescribeQuorum got no response within {} s.", RESPONSE_MAX.as_secs()))
        }
    }
    let features = host.within(RESPONSE_MAX, admin.describe(Features)).await.and_then(Result::ok);
    facts.lacks(Gap::Features, features.is_none());
    facts.eligible_leaders = features.as_ref().map_or(EligibleLeaders::Unknown, eligible_leaders);
    let rights = host.within(RESPONSE_MAX, admin.describe(Authorized::cluster())).await.and_then(Result::ok);
    let may = |operation| rights.is_some_and(|rights| rights.allows(operation));
    // Without Describe on the cluster, brokers list only some groups, and nothing shows whether topics are missing.
    facts.lacks(Gap::Names, !may(Operation::Describe));
    facts.lacks(Gap::Timings, !may(Operation::DescribeConfigs));
}

/// Returns the first description of several brokers, because one may be cut off from a quorum that is well.
async fn quorum_by_any(host: &Host, client: &Client, brokers: &[BrokerFacts]) -> Result<QuorumFacts, RequestError> {
    let running = brokers.iter().filter(|broker| broker.response_ms.is_some());
    let mut attempts = Vec::new();
    for (delay, broker) in ATTEMPT_DELAYS.into_iter().zip(running) {
        let route = Route::Broker(BrokerId(broker.id));
        attempts.push(Box::pin(async move {
            host.sleep(delay).await;
            quorum(host, client, &route).await
        }));
    }
    if attempts.is_empty() {
        return quorum(host, client, &Route::Any).await;
    }
    loop {
        match select_all(attempts).await {
            (Err(error), _, others) if error.may_pass() && !others.is_empty() => attempts = others,
            (result, ..) => return result,
        }
    }
}

/// Uses a connection of its own. A broker without a controller holds the request, and with it all later ones of the connection.
async fn quorum(host: &Host, client: &Client, route: &Route) -> Result<QuorumFacts, RequestError> {
    let topic =
        RequestTopicData { topic_name: "__cluster_metadata".into(), partitions: vec![RequestPartitionData::default()] };
    let request = DescribeQuorumRequest { topics: vec![topic] };
    let connection = client.open(route).await?;
    let reply = connection.call(&request, None, host.clock.monotonic() + RESPONSE_MAX).await?;
    let unreadable = |error| RequestError::Unreadable { peer: "a broker".into(), api: ApiKey::DescribeQuorum, error };
    let response = reply.body().map_err(unreadable)?;
    let found = response.topics.first().and_then(|topic| topic.partitions.first()).filter(|_| response.error_code == 0);
    let Some(quorum) = found.filter(|quorum| quorum.error_code == 0) else {
        let code = ErrorCode::from_code(found.map_or(response.error_code, |quorum| quorum.error_code));
        return Err(RequestError::Refused { subject: "the quorum".to_owned(), code, message: None });
    };
    // Times are compared with that of the leader, whose clock has made them. Kafka before 3.3 reports only offsets.
    let now = quorum.current_voters.iter().map(|voter| voter.last_fetch_timestamp).max().filter(|now| *now >= 0);
    let keeps_up = |voter: &ReplicaState| match now {
        _ if voter.replica_id == quorum.leader_id => true,
        Some(now) => voter.last_fetch_timestamp > (now - VOTER_SILENCE_MS).max(-1),
        None => voter.log_end_offset >= quorum.high_watermark,
    };
    // The leader gives its present time as that of its own last fetch.
    let leader = quorum.current_voters.iter().find(|voter| voter.replica_id == quorum.leader_id);
    let leader_ms = leader.map(|leader| leader.last_fetch_timestamp).filter(|ms| *ms >= 0);
    Ok(QuorumFacts {
        clock_ahead_ms: leader_ms.map(|ms| ms.saturating_sub(host.clock.wall().0)),
        leader: quorum.leader_id,
        observers: quorum.observers.iter().map(|observer| observer.replica_id).collect(),
        running_observers: quorum.observers.iter().filter(|it| keeps_up(it)).map(|it| it.replica_id).collect(),
        voters: quorum.current_voters.iter().map(|voter| (voter.replica_id, keeps_up(voter))).collect(),
    })
}

fn eligible_leaders(features: &BTreeMap<String, FeatureLevels>) -> EligibleLeaders {
    let metadata = features.get("metadata.version").map_or(0, |levels| levels.finalized);
    match features.get("eligible.leader.replicas.version") {
        Some(levels) if levels.finalized > 0 => EligibleLeaders::On,
        Some(levels) if levels.max > 0 && metadata >= ELIGIBLE_LEADERS_SINCE => EligibleLeaders::Off,
        Some(levels) if levels.max > 0 => EligibleLeaders::Barred,
        Some(_) | None => EligibleLeaders::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::{EligibleLeaders, FeatureLevels, eligible_leaders};

    #[test]
    fn eligible_leaders_follow_from_both_features() {
        let of = |metadata, eligible: Option<i16>| {
            let levels = [("metadata.version", Some(metadata)), ("eligible.leader.replicas.version", eligible)];
            let known = levels.into_iter().filter_map(|(name, level)| {
                Some((name.to_owned(), FeatureLevels { finalized: level?, min: 0, max: 1 }))
            });
            eligible_leaders(&known.collect())
        };
        assert_eq!([of(23, Some(1)), of(23, Some(0))], [EligibleLeaders::On, EligibleLeaders::Off]);
        assert_eq!([of(22, Some(0)), of(21, None)], [EligibleLeaders::Barred, EligibleLeaders::Unknown]);
    }
}
