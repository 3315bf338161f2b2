//! Reads the facts of a cluster.

use crate::cluster::{Cluster, Owner};
use crate::error::Error;
use crate::facts::{Broker, Facts, Partition, State, leader_ranks};
use ottla_client::admin::{LogDir, Setting};
use ottla_client::{RequestError, TopicPartition};
use ottla_wire::ids::BrokerId;
use std::time::Duration;

/// The broker's setting that turns the continuous balancer on.
pub const BALANCER_ENABLE: &str = "ottla.balancer.enable";
pub(super) const LEADER_RACKS: &str = "ottla.leader.racks";
pub(super) const CORDON: &str = "cordoned.log.dirs";
/// Topics whose settings one request asks for.
pub(super) const TOPICS_AT_ONCE: usize = 200;
/// A larger size is a broker's mistake. The bound keeps sums of sizes from overflowing.
const BYTES_MAX: i64 = 1 << 44;

/// Returns brokers and partitions, without sizes.
pub(super) fn placement(cluster: &dyn Cluster) -> Result<Facts, RequestError> {
    let mut facts = Facts::default();
    for broker in cluster.brokers()? {
        let state = if broker.is_fenced { State::Fenced } else { State::Open };
        insert(&mut facts, Broker { id: broker.id, rack: broker.rack, state, capacity: None });
    }
    let mut moving = cluster.moving()?;
    for topic in cluster.topics()? {
        for partition in topic.partitions {
            let place = TopicPartition::new(&topic.name, partition.partition);
            let (moving, mut replicas) = (moving.remove(&place), partition.replicas);
            if let Some(moving) = &moving {
                replicas = moving.replicas.iter().copied().filter(|id| !moving.removing.contains(id)).collect();
            }
            for id in &replicas {
                insert(&mut facts, Broker { id: *id, rack: None, state: State::Unregistered, capacity: None });
            }
            let (isr, leader) = (partition.isr, partition.leader);
            facts.partitions.push(Partition {
                place,
                replicas,
                isr,
                leader,
                moving,
                bytes: 0,
                traffic: 0,
                is_pinned: false,
                leader_ranks: None,
            });
        }
    }
    for broker in facts.brokers.iter_mut().filter(|broker| broker.state == State::Open) {
        if is_cordoned(cluster, broker.id)? {
            broker.state = State::Cordoned;
        }
    }
    Ok(facts)
}

/// Returns the facts with sizes, and with the traffic during `sample`.
pub(crate) fn measured(cluster: &dyn Cluster, sample: Duration) -> Result<Facts, Error> {
    let mut facts = placement(cluster)?;
    weigh(cluster, &mut facts)?;
    if sample.is_zero() {
        return Ok(with_pins(cluster, facts)?);
    }
    let mut later = sampled(cluster, &facts, sample)?;
    let has_shrunk = |now: &Partition| facts.partition(&now.place).is_some_and(|before| now.bytes < before.bytes);
    if later.partitions.iter().any(has_shrunk) {
        // Retention, also the local one of a tiered topic, has hidden some traffic. It runs only every few minutes.
        later = sampled(cluster, &later, sample)?;
    }
    Ok(with_pins(cluster, later)?)
}

/// Returns the facts after `sample`. A log that has become smaller meanwhile keeps the traffic that it has in `facts`.
fn sampled(cluster: &dyn Cluster, facts: &Facts, sample: Duration) -> Result<Facts, Error> {
    cluster.pause(sample)?;
    let mut later = placement(cluster)?;
    weigh(cluster, &mut later)?;
    for partition in &mut later.partitions {
        partition.traffic = match facts.partition(&partition.place) {
            Some(before) if partition.bytes < before.bytes => before.traffic,
            Some(before) => growth([before.bytes, partition.bytes], sample),
            None => 0,
        };
    }
    Ok(later)
}

/// Marks the partitions that take records now, and have fewer replicas than `min.insync.replicas`. Fills in the leader racks.
fn with_pins(cluster: &dyn Cluster, mut facts: Facts) -> Result<Facts, RequestError> {
    let mut topics: Vec<_> =
        facts.partitions.chunk_by_mut(|left, right| left.place.topic == right.place.topic).collect();
    for topics in topics.chunks_mut(TOPICS_AT_ONCE) {
        let owners: Vec<Owner> =
            topics.iter().map(|partitions| Owner::Topic(partitions[0].place.topic.clone())).collect();
        for (partitions, settings) in topics.iter_mut().zip(cluster.settings(&owners)?) {
            let least = min_isr(&settings);
            let ranks = leader_ranks(&facts.brokers, &items(&settings, LEADER_RACKS));
            for partition in partitions.iter_mut() {
                partition.is_pinned = partition.is_whole() && partition.replicas.len() < least;
                partition.leader_ranks.clone_from(&ranks);
            }
        }
    }
    Ok(facts)
}

pub(super) fn min_isr(topic: &[Setting]) -> usize {
    value(topic, "min.insync.replicas").and_then(|text| text.parse().ok()).unwrap_or(1)
}

/// Returns bytes a second. A log that retention has shortened meanwhile counts as idle.
pub(super) fn growth([before, after]: [u64; 2], time: Duration) -> u64 {
    (after.saturating_sub(before) as f64 / time.as_secs_f64()) as u64
}

pub(super) fn size(bytes: i64) -> u64 {
    bytes.clamp(0, BYTES_MAX).unsigned_abs()
}

/// Returns the text that holds for a setting.
pub(super) fn value<'a>(settings: &'a [Setting], name: &str) -> Option<&'a str> {
    let setting = settings.iter().find(|setting| setting.name == name)?;
    setting.value.as_deref().or_else(|| setting.synonyms.first()?.1.as_deref())
}

/// Returns the items of a list.
pub(super) fn items<'a>(settings: &'a [Setting], name: &str) -> Vec<&'a str> {
    value(settings, name).unwrap_or_default().split(',').map(str::trim).filter(|item| !item.is_empty()).collect()
}

pub(super) fn settings(cluster: &dyn Cluster, owner: Owner) -> Result<Vec<Setting>, RequestError> {
    Ok(cluster.settings(&[owner])?.pop().unwrap_or_default())
}

/// Returns the broker that runs the continuous balancer: of the serving brokers that have it on, the lowest.
pub(super) fn balancing_broker(cluster: &dyn Cluster) -> Result<Option<BrokerId>, RequestError> {
    let mut serving: Vec<BrokerId> = cluster.brokers()?.iter().filter(|it| !it.is_fenced).map(|it| it.id).collect();
    serving.sort_unstable();
    for id in serving {
        if value(&settings(cluster, Owner::Broker(id))?, BALANCER_ENABLE) == Some("true") {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

fn insert(facts: &mut Facts, broker: Broker) {
    if let Err(at) = facts.brokers.binary_search_by_key(&broker.id, |other| other.id) {
        facts.brokers.insert(at, broker);
    }
}

fn is_cordoned(cluster: &dyn Cluster, id: BrokerId) -> Result<bool, RequestError> {
    let settings = settings(cluster, Owner::Broker(id))?;
    // Kafka before 4.3 stores the setting without knowing it, and hides its value.
    if settings.iter().any(|setting| setting.name == CORDON && setting.is_sensitive) {
        return Ok(true);
    }
    Ok(match items(&settings, CORDON).as_slice() {
        [] => false,
        ["*"] => true,
        paths => cluster.log_dirs(id)?.iter().all(|dir| paths.iter().any(|path| is_at(dir, path))),
    })
}

fn is_at(dir: &LogDir, path: &str) -> bool {
    dir.path.trim_end_matches('/') == path.trim_end_matches('/')
}

/// Fills in the sizes of partitions and the room of brokers.
fn weigh(cluster: &dyn Cluster, facts: &mut Facts) -> Result<(), RequestError> {
    for at in 0..facts.brokers.len() {
        if !facts.brokers[at].state.serves() {
            continue;
        }
        let dirs = cluster.log_dirs(facts.brokers[at].id)?;
        let working = || dirs.iter().filter(|dir| dir.error.is_none());
        let own = if dirs.len() > 1 { settings(cluster, Owner::Broker(facts.brokers[at].id))? } else { Vec::new() };
        let open = working().filter(|dir| !items(&own, CORDON).iter().any(|path| is_at(dir, path)));
        let free: Option<u64> = open.map(|dir| dir.usable_bytes.map(|free| free.clamp(0, 1 << 52) as u64)).sum();
        let mut held = 0;
        for replica in working().flat_map(|dir| &dir.replicas) {
            let Some(part) = facts.partition_at(&replica.place) else {
                facts.hidden.push((facts.brokers[at].id, replica.place.clone()));
                continue;
            };
            held += size(replica.bytes);
            facts.partitions[part].bytes = facts.partitions[part].bytes.max(size(replica.bytes));
        }
        // A broker that has just left the cluster shows no directory.
        facts.brokers[at].capacity = free.filter(|_| !dirs.is_empty()).map(|free| free + held);
    }
    Ok(())
}
