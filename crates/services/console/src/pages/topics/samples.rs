//! These pages with fixed data.

use super::{change, lake, list, page, replication, welcome};
use crate::cluster::sample::{facts, view, view_of};
use crate::pages::gallery::Sample;
use crate::pages::heads::TopicHead;
use crate::pages::sections::settings;
use crate::parts::PageAddress;
use crate::visit::{Page, Rights};
use ottla_client::admin::{DocumentedSetting, Setting, SettingSource};

const COMMAND: &str = "ottla topics --bootstrap-server localhost:9092 --delete --topic orders";

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "welcome", url: "/", render: |place| welcome::render(place, Rights::ALL) },
    Sample { name: "topics", url: "/topics", render: |place| list::render(place, &view(), Rights::ALL) },
    Sample { name: "topic-partitions", url: "/topics/orders/partitions", render: page::sample_partitions },
    Sample { name: "topic-groups", url: "/topics/orders/groups", render: page::sample_groups },
    Sample { name: "tables", url: "/~tables", render: |place| lake::render_all(place, &view_of(facts("broker 1\ntopic orders\npartition\ntable orders stopped"))) },
    Sample { name: "topic-new", url: "/new-topic", render: |place| change::render_new(place, None) },
    Sample { name: "topic-grow", url: "/topics/orders/grow", render: |place| change::render_grow(place, &change::sample("")) },
    Sample { name: "topic-replication", url: "/topics/orders/replication?factor=3", render: replication::sample },
    Sample { name: "topic-delete", url: "/topics/orders/delete", render: |place| change::render_delete(place, &change::sample(COMMAND)) },
    Sample { name: "topic-settings", url: "/topics/orders/settings", render: topic_settings },
    Sample { name: "topic-setting", url: "/topics/orders/settings?name=retention.ms", render: topic_settings },
];

fn topic_settings(place: &PageAddress) -> Page {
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
    let data = settings::Data {
        owner: settings::Owner::Topic,
        name: "orders".to_owned(),
        may_alter: true,
        obstacle: None,
        settings,
    };
    TopicHead::sample().page(place, settings::render(place, &data).unwrap()).still()
}
