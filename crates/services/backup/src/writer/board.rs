//! The present report of this process's writer, for its metrics and for the command line.

use crate::status::Report;
use ottla_host::Host;
use ottla_host::metric::{Collect, Metric, Scrape, Unit};
use parking_lot::Mutex;
use std::sync::Arc;

const AGE: Metric = Metric::gauge(
    "ottla_backup_age_seconds",
    Unit::Seconds,
    "Time since the backup last had everything; absent until its first point",
);
const BYTES: Metric =
    Metric::gauge("ottla_backup_bytes", Unit::Bytes, "Size of the records in the backup, for all its points");
const COPIED: Metric =
    Metric::counter("ottla_backup_copied_bytes_total", Unit::Bytes, "Bytes that this broker has copied to the backup");

/// Clones show the same writer.
#[derive(Clone)]
pub struct Board {
    host: Host,
    pub(super) report: Arc<Mutex<Report>>,
}

impl Board {
    /// Returns the board of a writer that has not started.
    #[must_use]
    pub fn new(host: &Host) -> Board {
        Board { host: host.clone(), report: Arc::default() }
    }

    /// Returns the present report.
    #[must_use]
    pub fn report(&self) -> Report {
        self.report.lock().clone()
    }
}

impl Collect for Board {
    fn collect(&self, scrape: &mut Scrape<'_>) {
        let report = self.report.lock();
        scrape.put(&COPIED, &[], report.copied_bytes as f64);
        if let Some(summary) = &report.summary {
            scrape.put(&AGE, &[], (self.host.clock.wall().0 - summary.current_ms).max(0) as f64 / 1000.0);
            scrape.put(&BYTES, &[], summary.bytes as f64);
        }
    }
}
