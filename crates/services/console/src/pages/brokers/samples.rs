//! These pages with fixed data.

use super::{leaders, list, page, replicas};
use crate::cluster::sample::view;
use crate::pages::gallery::Sample;
use crate::parts::PageAddress;
use crate::visit::{Page, Rights};
use ottla_client::TopicPartition;
use ottla_client::admin::{PartitionDescription, Reassignment, TopicDescription};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch};

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "brokers", url: "/brokers", render: |place| list::render(place, &view(), Rights::ALL) },
    Sample { name: "broker", url: "/brokers/1", render: page::sample },
    Sample { name: "leaders", url: "/leaders", render: elections },
    Sample { name: "replicas", url: "/replicas?topic=orders", render: moves },
];

fn brokers(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

fn partition(partition: i32, replicas: &[i32], isr: &[i32]) -> PartitionDescription {
    PartitionDescription {
        partition,
        leader: isr.first().copied().map(BrokerId),
        leader_epoch: LeaderEpoch(4),
        replicas: brokers(replicas),
        isr: brokers(isr),
        offline: Vec::new(),
        eligible: None,
        last_eligible: None,
    }
}

fn elections(place: &PageAddress) -> Page {
    let partitions = [("audit", partition(0, &[3, 2], &[])), ("orders", partition(1, &[2, 1, 3], &[1, 2]))];
    let partitions = partitions.map(|(topic, found)| (topic.to_owned(), found)).into();
    let command =
        "ottla leader-election --bootstrap-server localhost:9092 --election-type preferred --all-topic-partitions";
    leaders::render(
        place,
        &leaders::Data {
            may_alter: true,
            partitions,
            running: brokers(&[1, 2]),
            obstacle: None,
            command: command.to_owned(),
        },
    )
}

fn moves(place: &PageAddress) -> Page {
    let moving = Reassignment { replicas: brokers(&[3, 1, 2]), adding: brokers(&[3]), removing: brokers(&[2]) };
    let partitions = vec![partition(0, &[1, 2], &[1, 2]), partition(1, &[2, 3], &[2, 3]), partition(2, &[3, 1], &[1])];
    let topic = Some(TopicDescription { name: "orders".to_owned(), id: Uuid::ZERO, is_internal: false, partitions });
    let moves = [(TopicPartition::new("payments", 4), moving)].into();
    replicas::render(place, &replicas::Data { may_alter: true, brokers: brokers(&[1, 2, 3]), moves, topic })
}
