//! The works whose costs are compared.

use std::time::{Duration, Instant};

use ottla_client::admin::{Configs, Records};
use ottla_client::{Topic, TopicPartition, Wait};
use ottla_wire::ids::BrokerId;

use super::cluster::{AgedCluster, COMPACTED_EVERY, READY_WITHIN, acl, all_done, portions, topic_name};
use crate::failure::{Failure, Result, said};
use crate::protocol::topics;

/// One change. It gets the number of its repetition.
type SingleChange = fn(&mut AgedCluster, usize) -> Result<()>;
type WholeWork = fn(&mut AgedCluster) -> Result<()>;

pub(super) const SINGLE: &[(&str, SingleChange)] = &[
    ("create a topic", |cluster, turn| {
        cluster.admin.create(extra_topic(turn).partitions(1)).wait().map(drop).map_err(said)
    }),
    ("delete a topic", |cluster, turn| cluster.admin.delete(extra_topic(turn)).wait().map_err(said)),
    ("change a topic's setting", |cluster, turn| {
        alter(cluster, Configs::topic(topic_name(1)).set("retention.ms", 86_400_000 + turn))
    }),
    ("set a throttle", |cluster, turn| {
        alter(cluster, Configs::broker(BrokerId(1)).set("leader.replication.throttled.rate", 1_000_000 + turn))
    }),
    ("add a user", |cluster, turn| cluster.add_users(cluster.size + turn..cluster.size + turn + 1)),
    ("add an ACL", |cluster, turn| cluster.admin.create(acl(cluster.size + turn)).wait().map_err(said)),
    ("start a producer", |cluster, _| topics::new_producer(&mut cluster.client).map(drop)),
    ("commit an offset", |cluster, turn| cluster.commit(turn % cluster.size)),
    ("write and delete records", |cluster, _| {
        cluster.write(&topic_name(1))?;
        let deleted = cluster.admin.delete(Records::all_of(TopicPartition::new(topic_name(1), 0))).wait();
        all_done(deleted.map(|by_partition| by_partition.into_values().collect()))
    }),
];

pub(super) const WHOLE: &[(&str, WholeWork)] = &[
    ("idle for 10 s", |_| {
        std::thread::sleep(Duration::from_secs(10));
        Ok(())
    }),
    ("change a default of all topics", |cluster| {
        alter(cluster, Configs::all_brokers().set("log.retention.ms", 86_400_000))
    }),
    ("compact all compacted topics", compact),
    ("start, and write to all topics", |cluster| cluster.server.stop().and_then(|()| cluster.start())),
    ("delete all topics", |cluster| {
        let named =
            |numbers: std::ops::Range<usize>| numbers.map(|one| Topic::named(topic_name(one))).collect::<Vec<_>>();
        portions(cluster.size).try_for_each(|some| all_done(cluster.admin.delete(named(some)).wait()))
    }),
];

fn extra_topic(number: usize) -> Topic {
    Topic::named(format!("aged.extra.v{number}"))
}

fn alter(cluster: &AgedCluster, configs: Configs) -> Result<()> {
    cluster.admin.alter(configs).wait().map_err(said)
}

/// Ends the lag of all compacted topics, and waits until the checkpoint of compaction has them all.
fn compact(cluster: &mut AgedCluster) -> Result<()> {
    for some in portions(cluster.size) {
        let compacted = some.filter(|number| number.is_multiple_of(COMPACTED_EVERY));
        let changes = compacted.map(|number| Configs::topic(topic_name(number)).set("min.compaction.lag.ms", 0));
        all_done(cluster.admin.alter(changes.collect::<Vec<_>>()).wait())?;
    }
    // A new setting of the cleaner ends its pause.
    alter(cluster, Configs::all_brokers().set("log.cleaner.backoff.ms", 14_000))?;
    let checkpoint = cluster.server.data().join("cleaner-offset-checkpoint");
    let deadline = Instant::now() + READY_WITHIN;
    while Instant::now() < deadline {
        let text = std::fs::read_to_string(&checkpoint).unwrap_or_default();
        if text.lines().filter(|line| line.starts_with("aged.")).count() >= cluster.size.div_ceil(COMPACTED_EVERY) {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Err(Failure::Said(format!("{} still lacks compacted topics after {READY_WITHIN:?}", checkpoint.display())))
}
