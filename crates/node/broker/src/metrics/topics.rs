//! Brokers, topics and partitions by kafka_exporter's names.
//!
//! Only the leader reports a partition, or the first replica if there is no leader, so that sums over brokers are
//! correct.

use crate::api::context::RequestContext;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_metadata::Image;
use ottla_metadata::image::{NO_LEADER, Partition};
use ottla_wire::ids::{BrokerId, PartitionIndex};

const fn of_partition(name: &'static str, doc: &'static str) -> Metric {
    Metric::gauge(name, Unit::Count, doc).with_labels(&["topic", "partition"])
}

const BROKERS: Metric = Metric::gauge("kafka_brokers", Unit::Count, "Brokers that serve");
const BROKER: Metric = Metric::gauge("kafka_broker_info", Unit::Count, "1, with the id and address of this broker")
    .with_labels(&["id", "address"]);
const PARTITIONS: Metric =
    Metric::gauge("kafka_topic_partitions", Unit::Count, "Partitions of the topic").with_labels(&["topic"]);
const LEADER: Metric = of_partition("kafka_topic_partition_leader", "Id of the leader, -1 for none");
const IS_PREFERRED: Metric =
    of_partition("kafka_topic_partition_leader_is_preferred", "1 if the first replica leads the partition");
const REPLICAS: Metric = of_partition("kafka_topic_partition_replicas", "Replicas of the partition");
const IN_SYNC: Metric = of_partition("kafka_topic_partition_in_sync_replica", "Replicas in sync");
const UNDER_REPLICATED: Metric =
    of_partition("kafka_topic_partition_under_replicated_partition", "1 if a replica is not in sync");

/// Exports this broker's share of the cluster metrics.
pub(super) fn collect(cx: &RequestContext, scrape: &mut Scrape<'_>) {
    let (image, own) = (cx.cluster.image(), cx.config.node_id);
    scrape.put(&BROKERS, &[], image.brokers().filter(|broker| !broker.fenced).count() as f64);
    collect_self(cx, &image, scrape);
    for topic in image.topics() {
        if topic.partitions.get(&PartitionIndex(0)).is_some_and(|first| teller(first) == Some(own)) {
            scrape.put(&PARTITIONS, &[&topic.name], topic.partitions.len() as f64);
        }
        for (index, partition) in topic.partitions.iter().filter(|(_, partition)| teller(partition) == Some(own)) {
            let index = index.0.to_string();
            let labels = [&*topic.name, &index];
            let (replicas, in_sync) = (partition.replicas.as_slice(), partition.isr.as_slice().len());
            let flag = |holds: bool| f64::from(u8::from(holds));
            scrape.put(&LEADER, &labels, f64::from(partition.leader.0));
            scrape.put(&IS_PREFERRED, &labels, flag(replicas.first() == Some(&partition.leader)));
            scrape.put(&REPLICAS, &labels, replicas.len() as f64);
            scrape.put(&IN_SYNC, &labels, in_sync as f64);
            scrape.put(&UNDER_REPLICATED, &labels, flag(in_sync < replicas.len()));
        }
    }
}

fn collect_self(cx: &RequestContext, image: &Image, scrape: &mut Scrape<'_>) {
    let config = &cx.config;
    let Some(broker) = image.broker(config.node_id) else { return };
    let Some(endpoint) = broker.endpoint(&config.inter_broker_listener) else { return };
    let address = format!("{}:{}", endpoint.host, endpoint.port);
    scrape.put(&BROKER, &[&config.node_id.to_string(), &address], 1.0);
}

/// Returns the broker that reports a partition.
fn teller(partition: &Partition) -> Option<BrokerId> {
    Some(partition.leader).filter(|leader| *leader != NO_LEADER).or(partition.replicas.as_slice().first().copied())
}
