//! Gathers what the explanation of a topic or a partition needs.

use super::observe::{growth, items, min_isr, placement, settings, size, value};
use super::ways::{FOLLOWER_RATE, FOLLOWER_REPLICAS, LEADER_RATE, LEADER_REPLICAS};
use crate::cluster::{Cluster, Owner};
use crate::error::Error;
use crate::explain::{Explanation, Holding, Overview, Replica, Sight, Verdict};
use crate::facts::{Facts, Partition};
use crate::words::counted;
use ottla_client::admin::Setting;
use ottla_client::{RequestError, TopicPartition};
use ottla_host::CollectTree;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;
use std::time::Duration;

/// Time between the two looks at the sizes of replicas.
const SAMPLE: Duration = Duration::from_secs(1);
/// Partitions of a topic that are explained one by one. Each takes a [`SAMPLE`].
const EXPLAINED_MAX: usize = 3;

/// Explains a partition such as `orders-3`, or a topic, in paragraphs. A name that fits both gets both explanations.
pub fn explain_name(cluster: &dyn Cluster, name: &str, verdict: &Verdict) -> Result<Vec<String>, Error> {
    let facts = placement(cluster)?;
    let place =
        name.rsplit_once('-').and_then(|(topic, number)| Some(TopicPartition::new(topic, number.parse().ok()?)));
    let mut paragraphs = Vec::new();
    if let Some(place) = place.as_ref().filter(|place| facts.partition(place).is_some()) {
        paragraphs.push(explain(cluster, place, verdict)?.to_string());
    }
    if let Some(Overview { sentence, troubled }) = Overview::of(name, &facts.partitions, verdict) {
        paragraphs.push(format!("The topic {sentence}"));
        for place in troubled.iter().take(EXPLAINED_MAX) {
            paragraphs.push(explain(cluster, place, verdict)?.to_string());
        }
        if let Some(next) = troubled.get(EXPLAINED_MAX) {
            let more = counted(troubled.len() - EXPLAINED_MAX, "more partition");
            paragraphs.push(format!("Not shown: {more}. `ottla explain {next}` explains the next one."));
        }
    }
    if paragraphs.is_empty() {
        return Err(place.map_or_else(|| Error::UnknownTopic(name.to_owned()), Error::UnknownPartition));
    }
    Ok(paragraphs)
}

/// Explains the state of a partition. Fails if it does not exist.
pub(crate) fn explain(cluster: &dyn Cluster, place: &TopicPartition, verdict: &Verdict) -> Result<Explanation, Error> {
    let fenced = || {
        cluster.brokers().map(|all| all.iter().filter(|it| it.is_fenced).map(|it| it.id).collect_tree::<BTreeSet<_>>())
    };
    let before = fenced()?;
    let explanation = explain_once(cluster, place, verdict)?;
    // A request to a silent broker waits until it is fenced. What was read before that is out of date.
    if fenced()? == before { Ok(explanation) } else { explain_once(cluster, place, verdict) }
}

fn explain_once(cluster: &dyn Cluster, place: &TopicPartition, verdict: &Verdict) -> Result<Explanation, Error> {
    let facts = placement(cluster)?;
    let partition = facts.partition(place).ok_or_else(|| Error::UnknownPartition(place.clone()))?;
    let topic = settings(cluster, Owner::Topic(place.topic.clone()))?;
    let min_isr = min_isr(&topic);
    let mut replicas = Vec::new();
    if !partition.is_whole() {
        let sent = partition.leader.map(|id| throttle(cluster, &topic, [LEADER_REPLICAS, LEADER_RATE], place, id));
        let sent = sent.transpose()?.flatten();
        for id in facts.serving().into_iter().filter(|id| partition.is_on(&[*id])) {
            let received = throttle(cluster, &topic, [FOLLOWER_REPLICAS, FOLLOWER_RATE], place, id)?;
            replicas
                .push((id, Replica { throttle: sent.into_iter().chain(received).min(), ..look(cluster, place, id)? }));
        }
        cluster.pause(SAMPLE)?;
        for (id, replica) in &mut replicas {
            let Replica { bytes, is_unknown, .. } = look(cluster, place, *id)?;
            replica.is_unknown = is_unknown;
            replica.is_full = verdict.full.contains(&(place.clone(), *id));
            replica.growth = growth([replica.bytes, bytes].map(Option::unwrap_or_default), SAMPLE);
            replica.bytes = bytes;
        }
    }
    let mut sight = Sight {
        facts: &facts,
        partition,
        min_isr,
        has_findings: verdict.has_findings,
        is_preferred_full: partition.replicas.first().is_some_and(|id| verdict.full.contains(&(place.clone(), *id))),
        replicas,
        eligible: Vec::new(),
        holdings: Vec::new(),
    };
    if partition.leader.is_none() {
        sight.eligible = cluster.eligible(place)?;
        sight.holdings = holdings(cluster, &facts, partition);
    }
    Ok(sight.explain())
}

/// Asks each replica what it holds, also those that a reassignment is about to remove.
fn holdings(cluster: &dyn Cluster, facts: &Facts, partition: &Partition) -> Vec<(BrokerId, Holding)> {
    let holding = |id: BrokerId| {
        if !facts.state(id).serves() {
            return Holding::Absent;
        }
        cluster
            .replica_log(&partition.place, id)
            .map_or_else(|error| Holding::Unknown(error.to_string()), Holding::Known)
    };
    let replicas = partition.moving.as_ref().map_or(&partition.replicas, |moving| &moving.replicas);
    replicas.iter().map(|id| (*id, holding(*id))).collect()
}

fn look(cluster: &dyn Cluster, place: &TopicPartition, id: BrokerId) -> Result<Replica, RequestError> {
    let dirs = cluster.log_dirs(id)?;
    let mut seen = Replica { is_unknown: dirs.is_empty(), ..Replica::default() };
    for dir in dirs {
        if dir.error.is_some() {
            seen.failed_dir = Some(dir.path);
        } else if let Some(replica) = dir.replicas.iter().find(|replica| replica.place == *place && !replica.is_future)
        {
            seen.bytes = Some(size(replica.bytes));
        }
    }
    Ok(seen)
}

/// Returns the rate of a broker, if the topic's list names its replica.
fn throttle(
    cluster: &dyn Cluster,
    topic: &[Setting],
    [list, rate]: [&str; 2],
    place: &TopicPartition,
    id: BrokerId,
) -> Result<Option<u64>, RequestError> {
    let names_it = |entry: &&str| match entry.split_once(':') {
        Some((partition, broker)) => partition.parse() == Ok(place.partition) && broker.parse() == Ok(id.0),
        None => *entry == "*",
    };
    if !items(topic, list).iter().any(names_it) {
        return Ok(None);
    }
    let rate = value(&settings(cluster, Owner::Broker(id))?, rate).and_then(|text| text.parse::<i64>().ok());
    Ok(rate.filter(|rate| *rate < i64::MAX).map(i64::unsigned_abs))
}
