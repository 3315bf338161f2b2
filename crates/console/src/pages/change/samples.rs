//! These pages with fixed data.

use super::{groups, leaders, offsets, replicas, settings, topics, transactions};
use crate::pages::gallery::Sample;
use crate::pages::heads::{GroupHead, TopicHead};
use crate::parts::Place;
use crate::visit::Page;
use ottla_client::TopicPartition;
use ottla_client::admin::{
    DocumentedSetting, MemberDescription, PartitionDescription, ProducerState, Reassignment, Setting, SettingSource,
    TopicDescription, TransactionDescription,
};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch, ProducerId};
use std::time::Duration;

const COMMAND: &str = "ottla topics --bootstrap-server localhost:9092 --delete --topic orders";

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "topic-new", url: "/new-topic", render: topics::render_new },
    Sample { name: "topic-grow", url: "/topics/orders/grow", render: |place| topics::render_grow(place, &topics::sample("")) },
    Sample { name: "topic-delete", url: "/topics/orders/delete", render: |place| topics::render_delete(place, &topics::sample(COMMAND)) },
    Sample { name: "topic-settings", url: "/topics/orders/settings", render: topic_settings },
    Sample { name: "topic-setting", url: "/topics/orders/settings?name=retention.ms", render: topic_settings },
    Sample { name: "group-offsets", url: "/groups/billing/offsets?to=time&at=2026-12-23+01:00", render: |place| offsets::render(place, &offsets::sample()) },
    Sample { name: "group-members", url: "/groups/billing/members", render: members },
    Sample { name: "group-delete", url: "/groups/billing/delete", render: group_deletion },
    Sample { name: "leaders", url: "/leaders", render: elections },
    Sample { name: "replicas", url: "/replicas?topic=orders", render: moves },
    Sample { name: "transactions", url: "/transactions", render: all_transactions },
    Sample { name: "transaction", url: "/transactions/payments-1", render: one_transaction },
];

fn topic_settings(place: &Place) -> Page {
    let setting = |name: &str, value: &str, source, default: &str, doc: &str| DocumentedSetting {
        doc: doc.to_owned(),
        kind: None,
        setting: Setting {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            source,
            is_read_only: false,
            is_sensitive: false,
            synonyms: [(value, source), (default, SettingSource::Default)]
                .map(|(value, source)| (name.into(), Some(value.into()), source))
                .into(),
        },
    };
    let settings = vec![
        setting(
            "cleanup.policy",
            "delete",
            SettingSource::Default,
            "delete",
            "Whether old records are deleted, or <code>compact</code> keeps the last of each key.",
        ),
        setting(
            "min.insync.replicas",
            "2",
            SettingSource::File,
            "1",
            "Replicas that must have a record before acks=all is acknowledged.",
        ),
        setting(
            "retention.ms",
            "86400000",
            SettingSource::Topic,
            "604800000",
            "Age after which a segment is deleted. -1 keeps records for ever.",
        ),
        setting(
            "segment.bytes",
            "1073741824",
            SettingSource::Default,
            "1073741824",
            "Size at which a new segment begins.",
        ),
    ];
    let data = settings::Data { owner: settings::Owner::Topic, name: "orders".to_owned(), may_alter: true, settings };
    TopicHead::sample().page(place, settings::render(place, &data).unwrap()).still()
}

fn members(place: &Place) -> Page {
    let member = |number: i32| MemberDescription {
        id: format!("billing-{number}-5f0c9a7e"),
        instance: None,
        client: format!("billing-{number}"),
        host: format!("/10.0.4.1{number}"),
        assigned: [TopicPartition::new("orders", number)].into(),
        target: None,
        epoch: None,
        is_modern: None,
    };
    groups::render_remove(place, &groups::Removal { head: GroupHead::sample(), members: (1..4).map(member).collect() })
}

fn group_deletion(place: &Place) -> Page {
    let command = "ottla consumer-groups --bootstrap-server localhost:9092 --delete --group billing".to_owned();
    groups::render_delete(place, &groups::Deletion { head: GroupHead::sample(), members: 6, command })
}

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

fn elections(place: &Place) -> Page {
    let partitions = [("audit", partition(0, &[3, 2], &[])), ("orders", partition(1, &[2, 1, 3], &[1, 2]))];
    let partitions = partitions.map(|(topic, found)| (topic.to_owned(), found)).into();
    let command =
        "ottla leader-election --bootstrap-server localhost:9092 --election-type preferred --all-topic-partitions";
    leaders::render(place, &leaders::Data { may_alter: true, partitions, command: command.to_owned() })
}

fn moves(place: &Place) -> Page {
    let moving = Reassignment { replicas: brokers(&[3, 1, 2]), adding: brokers(&[3]), removing: brokers(&[2]) };
    let partitions = vec![partition(0, &[1, 2], &[1, 2]), partition(1, &[2, 3], &[2, 3]), partition(2, &[3, 1], &[1])];
    let topic = Some(TopicDescription { name: "orders".to_owned(), id: Uuid::ZERO, is_internal: false, partitions });
    let moves = [(TopicPartition::new("payments", 4), moving)].into();
    replicas::render(place, &replicas::Data { may_alter: true, brokers: brokers(&[1, 2, 3]), moves, topic })
}

fn open(place: &Place, number: i32, age_ms: i64) -> transactions::Open {
    let found = TransactionDescription {
        producer: ProducerId(4000 + i64::from(number)),
        producer_epoch: 12,
        state: "Ongoing".to_owned(),
        timeout: Duration::from_secs(60),
        started_ms: Some(place.now.0 - age_ms),
        partitions: (0..number * 3).map(|partition| TopicPartition::new("payments", partition)).collect(),
    };
    transactions::Open { id: format!("payments-{number}"), found }
}

fn all_transactions(place: &Place) -> Page {
    let producer = ProducerState {
        producer: ProducerId(3017),
        producer_epoch: 5,
        last_sequence: 40,
        last_timestamp_ms: place.now.0 - 7_800_000,
        coordinator_epoch: None,
        transaction_start: Some(8_112_040),
    };
    let (open, hanging) =
        (vec![open(place, 1, 48_000), open(place, 2, 300)], vec![(TopicPartition::new("orders", 7), producer)]);
    let timeout_max = Duration::from_secs(900);
    transactions::render(place, &transactions::Data { open, listed: 2, hanging, may_abort_hanging: true, timeout_max })
}

fn one_transaction(place: &Place) -> Page {
    let command =
        "ottla transactions --bootstrap-server localhost:9092 forceTerminateTransaction --transactionalId payments-1";
    transactions::render_terminate(place, &open(place, 1, 48_000), command)
}
