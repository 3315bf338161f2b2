//! The state of the cluster: the ISRs of the partitions that this broker leads, the brokers, and the metadata quorum.

use crate::api::context::RequestContext;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_metadata::image::NO_LEADER;
use ottla_raft::QuorumStatus;

const fn count(name: &'static str, doc: &'static str) -> Metric {
    Metric::gauge(name, Unit::Count, doc)
}

const fn of_partition(name: &'static str, doc: &'static str) -> Metric {
    Metric::gauge(name, Unit::Count, doc).with_labels(&["topic", "partition"])
}

const fn total(name: &'static str, doc: &'static str) -> Metric {
    Metric::counter(name, Unit::Count, doc)
}

/// States of an ISR, each as a flag of a partition and as a count of partitions.
const STATES: [(Metric, Metric); 3] = [
    (
        of_partition("kafka_cluster_partition_underreplicated", "1 if a replica is not in sync"),
        count(
            "kafka_server_replicamanager_underreplicatedpartitions",
            "Partitions led here with fewer replicas in sync than their replication factor",
        ),
    ),
    (
        of_partition("kafka_cluster_partition_underminisr", "1 if fewer replicas are in sync than min.insync.replicas"),
        count(
            "kafka_server_replicamanager_underminisrpartitioncount",
            "Partitions led here with fewer replicas in sync than min.insync.replicas; they refuse acks=all",
        ),
    ),
    (
        of_partition("kafka_cluster_partition_atminisr", "1 if exactly min.insync.replicas are in sync"),
        count(
            "kafka_server_replicamanager_atminisrpartitioncount",
            "Partitions led here with exactly min.insync.replicas in sync",
        ),
    ),
];
const REPLICAS: Metric = of_partition("kafka_cluster_partition_replicascount", "Replicas of the partition");
const IN_SYNC: Metric = of_partition("kafka_cluster_partition_insyncreplicascount", "Replicas in sync");
const UNSTABLE: Metric = of_partition(
    "kafka_cluster_partition_laststableoffsetlag",
    "Committed offsets that open transactions hide from readers of read_committed",
);
const REASSIGNING: Metric =
    count("kafka_server_replicamanager_reassigningpartitions", "Partitions led here that are being reassigned");
const TOPICS: Metric = count("kafka_controller_kafkacontroller_globaltopiccount", "Topics of the cluster");
const PARTITIONS: Metric = count("kafka_controller_kafkacontroller_globalpartitioncount", "Partitions of the cluster");
const WITHOUT_LEADER: Metric =
    count("kafka_controller_kafkacontroller_offlinepartitionscount", "Partitions without a leader");
const IMBALANCE: Metric = count(
    "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
    "Partitions that their first replica does not lead",
);
const ACTIVE: Metric = count("kafka_controller_kafkacontroller_activebrokercount", "Brokers that are not fenced");
const FENCED: Metric =
    count("kafka_controller_kafkacontroller_fencedbrokercount", "Brokers that are registered but do not serve");
const LEAVING: Metric = count(
    "kafka_controller_kafkacontroller_controlledshutdownbrokercount",
    "Brokers that hand over their partitions before a stop",
);
const IS_ACTIVE: Metric = count("kafka_controller_kafkacontroller_activecontrollercount", "1 on the active controller");
const UNCLEAN: Metric = total(
    "kafka_controller_controllerstats_uncleanleaderelections_total",
    "Leaders that this controller has elected although they may lack committed records",
);
const DECISIONS: Metric = Metric::summary(
    "kafka_controller_controllereventmanager_eventqueueprocessingtimems",
    Unit::Millis,
    "Time that this controller takes to decide a command",
);
const ROLE: Metric = Metric::gauge(
    "kafka_server_raftmetrics_current_state",
    Unit::State,
    "1, with this node's role in the metadata quorum",
)
.with_labels(&["current_state"]);
const LEADER: Metric = count("kafka_server_raftmetrics_current_leader", "Leader of the metadata quorum, -1 for none");
const VOTE: Metric =
    count("kafka_server_raftmetrics_current_vote", "Id of the node that this node voted for, -1 for none");
const EPOCH: Metric = count("kafka_server_raftmetrics_current_epoch", "Epoch of the metadata quorum");
const VOTERS: Metric = count("kafka_server_raftmetrics_number_of_voters", "Voters of the metadata quorum");
const WATERMARK: Metric =
    count("kafka_server_raftmetrics_high_watermark", "Offset before which metadata is committed, -1 if unknown");
const END: Metric = count("kafka_server_raftmetrics_log_end_offset", "End of this node's metadata log");
const REQUESTS: Metric =
    total("kafka_server_raftchannelmetrics_request_total", "Requests to other nodes of the metadata quorum");
const RESPONSES: Metric =
    total("kafka_server_raftchannelmetrics_response_total", "Responses from other nodes of the metadata quorum");
const BYTES_OUT: Metric =
    total("kafka_server_raftchannelmetrics_outgoing_byte_total", "Bytes in the bodies of answered quorum requests");
const BYTES_IN: Metric = total("kafka_server_raftchannelmetrics_incoming_byte_total", "Bytes of quorum responses");

/// Exports the state of the cluster as this node knows it.
pub(super) fn collect(cx: &RequestContext, scrape: &mut Scrape<'_>) {
    collect_led(cx, scrape);
    collect_image(cx, scrape);
    collect_quorum(cx, &cx.cluster.control.quorum().map(|quorum| quorum.status()).unwrap_or_default(), scrape);
}

/// Only its leader has series of a partition, where Kafka's followers report zeros.
fn collect_led(cx: &RequestContext, scrape: &mut Scrape<'_>) {
    let (image, own) = (cx.cluster.image(), cx.config.node_id);
    let (mut counts, mut reassigning) = ([0_u32; STATES.len()], 0_u32);
    cx.partitions.storage.registry().each(|topic, partition| {
        let Some(fact) = image.partition(&topic.name, partition.index()).filter(|fact| fact.leader == own) else {
            return;
        };
        let (replicas, in_sync) = (fact.replicas.as_slice().len(), fact.isr.as_slice().len());
        let least = topic.min_insync.min(replicas);
        let index = partition.index().to_string();
        let labels = [&*topic.name, &index];
        for (at, holds) in [fact.is_under_replicated(), in_sync < least, in_sync == least].into_iter().enumerate() {
            counts[at] += u32::from(holds);
            scrape.put(&STATES[at].0, &labels, f64::from(u8::from(holds)));
        }
        reassigning += u32::from(!fact.adding().is_empty() || !fact.removing().is_empty());
        scrape.put(&REPLICAS, &labels, replicas as f64);
        scrape.put(&IN_SYNC, &labels, in_sync as f64);
        scrape.put(&UNSTABLE, &labels, (partition.watermark().0 - partition.stable().0).max(0) as f64);
    });
    for ((_, metric), count) in STATES.iter().zip(counts) {
        scrape.put(metric, &[], f64::from(count));
    }
    scrape.put(&REASSIGNING, &[], f64::from(reassigning));
}

fn collect_image(cx: &RequestContext, scrape: &mut Scrape<'_>) {
    let image = cx.cluster.image();
    let (mut without_leader, mut imbalance) = (0_u32, 0_u32);
    for partition in image.topics().flat_map(|topic| topic.partitions.values()) {
        without_leader += u32::from(partition.leader == NO_LEADER);
        imbalance += u32::from(partition.replicas.as_slice().first() != Some(&partition.leader));
    }
    scrape.put(&TOPICS, &[], image.topic_count() as f64);
    scrape.put(&PARTITIONS, &[], image.partition_count() as f64);
    scrape.put(&WITHOUT_LEADER, &[], f64::from(without_leader));
    scrape.put(&IMBALANCE, &[], f64::from(imbalance));
    let serving = || image.brokers().filter(|broker| !broker.fenced);
    scrape.put(&ACTIVE, &[], serving().count() as f64);
    scrape.put(&FENCED, &[], (image.brokers().count() - serving().count()) as f64);
    scrape.put(&LEAVING, &[], serving().filter(|broker| broker.in_controlled_shutdown).count() as f64);
}

fn collect_quorum(cx: &RequestContext, status: &QuorumStatus, scrape: &mut Scrape<'_>) {
    scrape.put(&IS_ACTIVE, &[], f64::from(u8::from(status.leader == Some(cx.config.node_id))));
    scrape.put(&ROLE, &[status.role], 1.0);
    scrape.put(&LEADER, &[], status.leader.map_or(-1, |id| id.0).into());
    scrape.put(&VOTE, &[], status.voted.map_or(-1, |id| id.0).into());
    scrape.put(&EPOCH, &[], status.epoch.0.into());
    scrape.put(&VOTERS, &[], status.voters.len() as f64);
    scrape.put(&WATERMARK, &[], status.high_watermark.map_or(-1, |offset| offset.0) as f64);
    scrape.put(&END, &[], status.end.0 as f64);
    let meters = &cx.cluster.control.meters;
    scrape.put(&UNCLEAN, &[], meters.unclean_elections.get() as f64);
    scrape.put_summary(&DECISIONS, &[], &meters.decisions, 1000.0);
    scrape.put(&REQUESTS, &[], meters.requests.get() as f64);
    scrape.put(&RESPONSES, &[], meters.responses.get() as f64);
    scrape.put(&BYTES_OUT, &[], meters.request_bytes.get() as f64);
    scrape.put(&BYTES_IN, &[], meters.response_bytes.get() as f64);
}
