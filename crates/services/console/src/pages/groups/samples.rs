//! These pages with fixed data.

use super::{change, dead_letters, delete_offsets, list, offsets, page};
use crate::cluster::facts::{GroupFacts, GroupKind};
use crate::cluster::sample::view;
use crate::pages::gallery::Sample;
use crate::pages::heads::GroupHead;
use crate::parts::PageAddress;
use crate::visit::{Page, Rights};
use ottla_client::TopicPartition;
use ottla_client::admin::{LeftOut, MemberDescription, Obstacle, SentBack};

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "groups", url: "/groups", render: |place| list::render(place, &view()) },
    Sample { name: "group", url: "/groups/billing", render: page::sample },
    Sample { name: "group-offsets", url: "/groups/billing/offsets?to=time&at=2026-12-23+01:00", render: |place| offsets::render(place, &offsets::sample()) },
    Sample { name: "group-delete-offsets", url: "/groups/billing/delete-offsets", render: offset_deletion },
    Sample { name: "group-members", url: "/groups/billing/members", render: members },
    Sample { name: "group-delete", url: "/groups/billing/delete", render: group_deletion },
    Sample { name: "group-dead-letters", url: "/groups/workers/dead-letters", render: letters },
];

fn members(place: &PageAddress) -> Page {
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
    change::render_remove(place, &change::Removal { head: GroupHead::sample(), members: (1..4).map(member).collect() })
}

fn offset_deletion(place: &PageAddress) -> Page {
    let data = delete_offsets::Data {
        head: GroupHead::sample(),
        free: vec!["orders.v1".into()],
        in_use: vec!["orders".into()],
        members: 6,
    };
    delete_offsets::render(place, &data)
}

fn group_deletion(place: &PageAddress) -> Page {
    let command = "ottla consumer-groups --bootstrap-server localhost:9092 --delete --group billing".to_owned();
    change::render_delete(place, &change::Deletion { head: GroupHead::sample(), members: 6, command })
}

fn letters(place: &PageAddress) -> Page {
    let group = GroupFacts {
        name: "workers".into(),
        kind: GroupKind::Share,
        state: "stable".into(),
        members: Some(4),
        ..GroupFacts::default()
    };
    let gone = LeftOut {
        letter: "dlq.jobs-0@3".into(),
        place: TopicPartition::new("jobs", 2),
        offset: 10_417,
        why: Obstacle::Gone,
    };
    let sent = vec![SentBack { topic: "jobs".into(), records: 212, other_readers: vec!["audit".into()] }];
    let data = dead_letters::Data {
        head: GroupHead::of(&group, Rights::ALL),
        topic: Some("dlq.jobs".into()),
        preview: Ok(dead_letters::Report { sent, not_sent: vec![gone], not_sent_count: 1 }),
        command: "ottla share-groups --bootstrap-server localhost:9092 --redrive --execute --group workers".into(),
    };
    dead_letters::render(place, &data)
}
