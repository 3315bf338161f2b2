//! The requests of a round about brokers and their log directories.

use super::RESPONSE_MAX;
use super::topics::{find, partition};
use crate::facts::{BrokerFacts, DiskFacts, Facts, Gap, TopicFacts, Unlisted};
use futures_util::future::join_all;
use ottla_client::admin::{Broker, Brokers, LogDir, LogDirs, Versions};
use ottla_client::{Admin, RequestError, Topic};
use ottla_host::{CollectTree, Host};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;

/// The unlisted topics of one broker that a round describes, to learn whether a right is missing.
const DESCRIBED_MAX: usize = 8;

/// Returns the registered brokers by id, each with its time to respond.
pub(super) async fn list(host: &Host, admin: &Admin) -> Result<Vec<BrokerFacts>, RequestError> {
    let mut listed = match admin.list(Brokers::all().with_fenced()).await {
        Ok(listed) => listed,
        // Kafka before 4.0 lists no fenced brokers.
        Err(_) => admin.list(Brokers::all()).await?,
    };
    listed.sort_by_key(|broker| broker.id);
    let responses: Vec<_> = listed.iter().map(|found| response_ms(host, admin, found)).collect();
    let responses = join_all(responses).await;
    let brokers = listed.into_iter().zip(responses).map(|(found, response)| BrokerFacts {
        id: found.id.0,
        address: format!("{}:{}", found.host, found.port),
        rack: found.rack,
        is_down: found.is_fenced,
        response_ms: response.clone().and_then(Result::ok),
        refusal: response.and_then(Result::err).filter(|error| !error.may_pass()).map(|error| error.to_string()),
        ..BrokerFacts::default()
    });
    Ok(brokers.collect())
}

/// Returns whether at least `count` brokers with a lower id respond.
pub async fn has_predecessors(host: &Host, admin: &Admin, id: BrokerId, count: usize) -> bool {
    let mut lower = admin.list(Brokers::all()).await.unwrap_or_default();
    lower.retain(|broker| broker.id < id);
    lower.sort_by_key(|broker| broker.id);
    let mut missing = count;
    for (at, broker) in lower.iter().enumerate() {
        if missing == 0 || missing > lower.len() - at {
            break;
        }
        missing -= usize::from(response_ms(host, admin, broker).await.is_some_and(|response| response.is_ok()));
    }
    missing == 0
}

/// Measures the second of two requests, because the first may have to connect and to log in.
async fn response_ms(host: &Host, admin: &Admin, broker: &Broker) -> Option<Result<f64, RequestError>> {
    if broker.is_fenced {
        return None;
    }
    let measure = async {
        admin.describe(Versions::of(broker.id)).await?;
        let since = host.clock.monotonic();
        admin.describe(Versions::of(broker.id)).await?;
        Ok((host.clock.monotonic() - since).as_secs_f64() * 1000.0)
    };
    host.within(RESPONSE_MAX, measure).await
}

/// Fills in the disks, adds the sizes of replicas to `topics`, and adds the brokers that only a list of replicas names.
pub(super) async fn fill(admin: &Admin, topics: &mut [TopicFacts], before: &Facts, facts: &mut Facts) {
    let mut brokers = std::mem::take(&mut facts.brokers);
    for broker in &mut brokers {
        if broker.response_ms.is_none() {
            continue;
        }
        let id = BrokerId(broker.id);
        let dirs = admin.describe(LogDirs::of([id])).await.ok().and_then(|mut dirs| dirs.remove(&id)?.ok());
        let dirs = dirs.unwrap_or_default();
        if let Some(found) = unlisted(admin, &unlisted_names(&dirs, topics), before.unlisted.get(&id.0)).await {
            facts.lacks(Gap::Names, found.is_refused);
            facts.unlisted.insert(id.0, found);
        }
        facts.lacks(Gap::Disks, dirs.is_empty());
        broker.disks = dirs.into_iter().map(|dir| disk(id, dir, topics)).collect();
        if !broker.disks.is_empty() && broker.disks.iter().all(DiskFacts::is_full) {
            mark_all_full(id, topics);
        }
    }
    for id in topics.iter().flat_map(|topic| &topic.partitions).flat_map(|partition| &partition.replicas) {
        if let Err(place) = brokers.binary_search_by_key(&id.0, |broker| broker.id) {
            brokers.insert(place, BrokerFacts { id: id.0, is_down: true, ..BrokerFacts::default() });
        }
    }
    facts.brokers = brokers;
}

/// No log directory lists a replica that could not be created for lack of space.
fn mark_all_full(broker: BrokerId, topics: &mut [TopicFacts]) {
    let partitions = topics.iter_mut().flat_map(|topic| &mut topic.partitions);
    for partition in partitions.filter(|it| it.replicas.contains(&broker) && !it.full.contains(&broker)) {
        partition.full.push(broker);
    }
}

/// Log directories also show the topics that the login may not describe.
fn unlisted_names(dirs: &[LogDir], topics: &[TopicFacts]) -> BTreeSet<String> {
    let held = dirs.iter().flat_map(|dir| &dir.replicas).map(|replica| &replica.place.topic);
    held.filter(|name| find(topics, name).is_none()).cloned().collect_tree()
}

async fn unlisted(admin: &Admin, names: &BTreeSet<String>, known: Option<&Unlisted>) -> Option<Unlisted> {
    let count = names.len();
    // Each refusal is a line in the broker's log.
    if let Some(known) = known.filter(|known| known.is_refused && names.contains(&known.example)) {
        return Some(Unlisted { count, ..known.clone() });
    }
    for name in names.iter().take(DESCRIBED_MAX) {
        let described = Box::pin(admin.describe(Topic::named(name))).await;
        if described.is_err_and(|error| error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED)) {
            return Some(Unlisted { example: name.clone(), count, is_refused: true });
        }
    }
    Some(Unlisted { example: names.first()?.clone(), count, is_refused: false })
}

fn disk(broker: BrokerId, dir: LogDir, topics: &mut [TopicFacts]) -> DiskFacts {
    let mut disk = DiskFacts {
        path: dir.path,
        has_failed: dir.error.is_some(),
        total_bytes: dir.total_bytes,
        free_bytes: dir.usable_bytes,
        ..DiskFacts::default()
    };
    for replica in &dir.replicas {
        disk.used_bytes = disk.used_bytes.saturating_add(replica.bytes);
        let Some(partition) = partition(topics, &replica.place) else { continue };
        partition.bytes = partition.bytes.max(Some(replica.bytes));
        partition.full.extend((disk.is_full() && !replica.is_future).then_some(broker));
        if partition.leader == Some(broker) && !replica.is_future {
            partition.leader_bytes = Some(replica.bytes);
        }
    }
    disk
}
