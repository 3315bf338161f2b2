//! The audit topic while its brokers fail. The controller does not have the audit's settings.

use super::separate::Cluster;
use super::{DIR, SECOND};
use ottla_auth::audit::TOPIC;
use ottla_client::admin::Timings;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Sim};
use ottla_wire::ErrorCode;
use ottla_wire::batch::HEADER_SIZE;
use ottla_wire::codec::{Codec, decompress};

async fn start(sim: Sim) -> Cluster {
    let cluster = Cluster::start(sim, vec![("ottla.audit.enable", "true"), ("min.insync.replicas", "2")]).await;
    cluster.sim.sleep(10 * SECOND).await;
    cluster
}

/// Returns the text of the changes that broker 1 has stored.
fn changes(cluster: &Cluster) -> String {
    let path = format!("{DIR}/{TOPIC}-0/00000000000000000000.log");
    let log = cluster.broker(1).host().disk.read(path.as_ref(), 1 << 20).unwrap().unwrap();
    let mut text = String::new();
    let mut rest = &log[..];
    while let Some(length) = rest.get(8..12) {
        let batch = rest.split_off(..12 + u32::from_be_bytes(length.try_into().unwrap()) as usize).unwrap();
        let mut records = Vec::new();
        decompress(Codec::Gzip, &batch[HEADER_SIZE..], 1 << 20, &mut records).unwrap();
        text += &String::from_utf8_lossy(&records);
    }
    text
}

async fn is_stuck(cluster: &Cluster) -> bool {
    let configuration_keys = Some(vec![Timings::KEY.into()]);
    let own = DescribeConfigsResource {
        resource_type: ConfigResource::BROKER,
        resource_name: "1".into(),
        configuration_keys,
    };
    let reply = cluster.call(1, 4, &DescribeConfigsRequest { resources: vec![own], ..Default::default() }).await;
    reply.body().unwrap().results[0].configs[0].value.as_ref().unwrap().contains("audit-stuck")
}

#[test]
fn stuck_audit_topic_blocks_no_change_and_catches_up() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        assert_eq!(cluster.set(&ConfigResource::all_brokers(), "min.insync.replicas", "2").await, ErrorCode::NONE);
        [2, 3].into_iter().for_each(|id| cluster.broker(id).crash(Crash::Process));
        cluster.sim.sleep(40 * SECOND).await;
        let since = cluster.sim.now();
        assert_eq!(cluster.create_at_once("meanwhile", &[&[1]]).await, ErrorCode::NONE);
        assert!(cluster.sim.now().since(since) < SECOND);
        cluster.sim.sleep(40 * SECOND).await;
        assert!(is_stuck(&cluster).await && !changes(&cluster).contains("meanwhile"));
        cluster.broker(2).restart();
        cluster.start_broker(2);
        cluster.sim.sleep(30 * SECOND).await;
        assert!(!is_stuck(&cluster).await);
        assert_eq!(changes(&cluster).matches("meanwhile").count(), 1);
    });
}

#[test]
fn audit_topic_takes_only_settings_that_keep_its_events() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        let topic = ConfigResource { kind: ConfigResource::TOPIC, name: TOPIC.into() };
        for (name, value) in
            [("retention.ms", "1"), ("retention.bytes", "1"), ("cleanup.policy", "compact"), ("max.message.bytes", "1")]
        {
            assert_eq!(cluster.set(&topic, name, value).await, ErrorCode::TOPIC_AUTHORIZATION_FAILED, "{name}");
        }
        for (name, value) in [("retention.ms", "-1"), ("leader.replication.throttled.replicas", "0:1")] {
            assert_eq!(cluster.set(&topic, name, value).await, ErrorCode::NONE, "{name}");
        }
    });
}
