//! The lag and the failures of the mirror partitions that this broker leads.

use crate::partitions::copies::Copies;
use ottla_host::Monotonic;
use ottla_host::metric::{Metric, Scrape, Unit};

const LAG_RECORDS: Metric = Metric::gauge(
    "ottla_mirror_lag_records",
    Unit::Records,
    "The source's high watermark minus the target's; absent until the source has responded, and while paused or failed",
)
.with_labels(&["mirror", "topic", "partition"]);
const LAG_SECONDS: Metric = Metric::gauge(
    "ottla_mirror_lag_seconds",
    Unit::Seconds,
    "Age of the source's newest response whose records the target has all committed; absent until there is one",
)
.with_labels(&["mirror", "topic", "partition"]);
const FAILED: Metric = Metric::gauge(
    "ottla_mirror_failed",
    Unit::Count,
    "1 if the mirror partition has failed and needs an operator, else 0",
)
.with_labels(&["mirror", "topic", "partition"]);
const LOST: Metric = Metric::counter(
    "ottla_mirror_lost_offsets_total",
    Unit::Records,
    "Offsets that the source has deleted before they were copied",
)
.with_labels(&["mirror", "topic", "partition"]);
const BYTES: Metric =
    Metric::counter("ottla_mirror_bytes_total", Unit::Bytes, "Bytes of batches from a mirror's source")
        .with_labels(&["mirror"]);

/// Exports the metrics of mirrors.
pub(crate) fn collect(copies: &Copies, now: Monotonic, scrape: &mut Scrape<'_>) {
    for copy in copies.all().iter().filter(|copy| copy.state.is_copy()) {
        let index = copy.partition.index().to_string();
        let labels = [&*copy.mirror, copy.partition.topic(), &index];
        let watermark = copy.partition.watermark();
        let follower = copy.follower.lock();
        if let Some(records) = follower.lag.records(watermark) {
            scrape.put(&LAG_RECORDS, &labels, records as f64);
        }
        if let Some(age) = follower.lag.age(now, watermark) {
            scrape.put(&LAG_SECONDS, &labels, age.as_secs_f64());
        }
        scrape.put(&FAILED, &labels, f64::from(u8::from(follower.failure().is_some())));
        scrape.put(&LOST, &labels, follower.lost_offsets as f64);
    }
    for (mirror, bytes) in copies.bytes() {
        scrape.put(&BYTES, &[&mirror], bytes as f64);
    }
}
