//! These pages with fixed data.

use super::list;
use super::running::Course;
use crate::pages::gallery::Sample;
use crate::parts::PageAddress;
use crate::visit::Page;
use serde_json::json;

pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "backups", url: "/~backups", render: with_deleted_topic },
    Sample { name: "backups-none", url: "/~backups", render: |place| list::render(place, &[], place.now, None) },
];

fn with_deleted_topic(place: &PageAddress) -> Page {
    let ago = |seconds: i64| place.now.0 - seconds * 1000;
    let deleted =
        json!({ "name": "orders", "last_point_ms": ago(310), "missed_ms": ago(300), "id": "", "last_state": 7 });
    let summary = json!({
        "oldest_ms": ago(90_000), "newest_ms": ago(3), "current_ms": ago(4), "retention_ms": 604_800_000, "bytes": 412_000_000,
        "topics": 14, "deleted": [deleted],
    });
    let report =
        json!({ "writer": "broker-1", "location": "s3://shop/backups", "time_ms": ago(1), "summary": summary });
    let course =
        Course { topic: "invoices".into(), done_bytes: 4_000_000, total_bytes: 9_000_000, ..Course::default() };
    list::render(place, &[serde_json::from_value(report).unwrap()], place.now, Some(&course))
}
