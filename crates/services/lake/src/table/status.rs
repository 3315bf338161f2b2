//! What the writers of a node report: as metrics, and as the metadata of the offsets of the group `ottla-lake-TOPIC`.

use crate::format::progress::Next;
use ottla_host::Host;
use ottla_host::metric::{Collect, Metric, Scrape, Unit};
use parking_lot::Mutex;
use serde::Serialize;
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

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum State {
    Running,
    Starting,
    Waiting,
    Stopped,
}

/// What a table has.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub(crate) struct Contents {
    pub(crate) location: String,
    pub(crate) format: Option<&'static str>,
    pub(crate) mode: Option<&'static str>,
    pub(crate) rows: i64,
    pub(crate) files: usize,
    pub(crate) bytes: i64,
    pub(crate) bad_records: u64,
    pub(crate) lost_offsets: u64,
    pub(crate) committed_ms: Option<i64>,
    /// Where queries differ from the topic, each with its remedy.
    pub(crate) differences: Vec<String>,
    /// The columns of `ottla.lake.partition.by` that no record has had.
    #[serde(skip)]
    pub(crate) absent_columns: Vec<String>,
}

/// The status of one writer.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub(crate) struct Status {
    pub(crate) table: String,
    pub(crate) node: String,
    pub(crate) state: State,
    /// Why it does not run, or what is wrong although it does.
    pub(crate) problem: Option<String>,
    /// The time of the oldest record that the table is known to lack, or that of the first failure.
    pub(crate) behind_since_ms: Option<i64>,
    /// None until the table has been loaded.
    pub(crate) contents: Option<Contents>,
    /// Each partition that it reads, with the position up to which the table is complete.
    #[serde(skip)]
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
            let status = status.borrow();
            let labels = [topic.as_str(), &writer.to_string()];
            scrape.put(&STATE, &labels, f64::from(status.state as u8));
            if status.state != State::Starting {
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
