//! What the writers of a node report: as metrics, and as the metadata of the offsets of the group `ottla-lake-TOPIC`.

use crate::format::progress::Next;
use ottla_balance::table_report::{WriterReport, WriterState};
use ottla_host::Host;
use ottla_host::metric::{Collect, Metric, Scrape, Unit};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

const STATE: Metric = Metric::gauge(
    "ottla_lake_state",
    Unit::State,
    "State of a topic's table: 0 running, 1 starting, 2 waiting for a server, 3 stopped until a person acts",
)
.with_labels(&["topic", "writer"]);
const DELAY: Metric =
    Metric::gauge("ottla_lake_delay_seconds", Unit::Seconds, "Age of the oldest record that a table is known to lack")
        .with_labels(&["topic", "writer"]);
const ROWS: Metric = Metric::gauge("ottla_lake_rows", Unit::Count, "Rows of a topic's table").with_labels(&["topic"]);
const FILES: Metric = Metric::gauge("ottla_lake_files", Unit::Count, "Data files and delete files of a topic's table")
    .with_labels(&["topic"]);
const BYTES: Metric =
    Metric::gauge("ottla_lake_bytes", Unit::Bytes, "Size of the files of a topic's table").with_labels(&["topic"]);
const BAD: Metric = Metric::counter(
    "ottla_lake_bad_records_total",
    Unit::Records,
    "Records that could not become rows of a topic's table",
)
.with_labels(&["topic"]);
const LOST: Metric = Metric::counter(
    "ottla_lake_lost_offsets_total",
    Unit::Offsets,
    "Offsets that a topic has deleted before its table had them",
)
.with_labels(&["topic"]);

/// The status of one writer.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Status {
    pub(crate) report: WriterReport,
    /// Each partition that it reads, with the position up to which the table is complete.
    pub(crate) positions: BTreeMap<i32, Option<Next>>,
}

/// A topic and the number of one of its writers.
pub(crate) type Slot = (String, i32);

/// The statuses of a node's writers. It provides their metrics.
#[derive(Clone)]
pub struct Board {
    host: Host,
    /// A leaf lock.
    pub(crate) writers: Arc<Mutex<BTreeMap<Slot, watch::Receiver<Status>>>>,
}

impl Board {
    /// Returns a board without writers.
    #[must_use]
    pub fn new(host: &Host) -> Board {
        Board { host: host.clone(), writers: Arc::default() }
    }
}

impl Collect for Board {
    fn collect(&self, scrape: &mut Scrape<'_>) {
        let now_ms = self.host.clock.wall().0;
        for ((topic, writer), status) in &*self.writers.lock() {
            let status = &status.borrow().report;
            let labels = [topic.as_str(), &writer.to_string()];
            scrape.put(&STATE, &labels, f64::from(status.state as u8));
            if status.state != WriterState::Starting {
                scrape.put(
                    &DELAY,
                    &labels,
                    status.behind_since_ms.map_or(0, |since| (now_ms - since).max(0)) as f64 / 1000.0,
                );
            }
            let Some(contents) = status.contents.as_ref().filter(|_| *writer == 0) else { continue };
            scrape.put(&ROWS, &[topic], contents.rows as f64);
            scrape.put(&FILES, &[topic], contents.files as f64);
            scrape.put(&BYTES, &[topic], contents.bytes as f64);
            scrape.put(&BAD, &[topic], contents.bad_records as f64);
            scrape.put(&LOST, &[topic], contents.lost_offsets as f64);
        }
    }
}
