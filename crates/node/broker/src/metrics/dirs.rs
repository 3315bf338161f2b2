//! The state and the free space of the log directories.

use crate::api::context::RequestContext;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_log::dir::DirSpace;
use parking_lot::Mutex;
use std::time::Duration;

/// Time limit of a refresh, so that a stalled disk cannot block the scrape.
const REFRESH_TIME_MAX: Duration = Duration::from_secs(1);

const fn of_dir(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc).with_labels(&["logDirectory"])
}

const OFFLINE: Metric =
    Metric::gauge("kafka_log_logmanager_offlinelogdirectorycount", Unit::Count, "Log directories that have failed");
const IS_OFFLINE: Metric =
    of_dir("kafka_log_logmanager_logdirectoryoffline", Unit::State, "1 if the log directory has failed");
const FREE: Metric = of_dir("ottla_log_directory_free_bytes", Unit::Bytes, "Free space of the directory's file system");
const USABLE: Metric = of_dir(
    "ottla_log_directory_usable_bytes",
    Unit::Bytes,
    "Space that producers can still write; 0 while records are refused",
);
const BALLAST: Metric = of_dir(
    "ottla_log_directory_ballast_bytes",
    Unit::Bytes,
    "Space that the node holds for its own writes on a full disk",
);
const SIZE: Metric = of_dir("ottla_log_directory_size_bytes", Unit::Bytes, "Size of the directory's file system");

/// The space of the log directories at the last refresh.
#[derive(Default)]
pub(crate) struct Dirs {
    /// Lock order: a leaf.
    spaces: Mutex<Vec<(String, DirSpace)>>,
}

impl Dirs {
    /// Asks the file systems. On timeout, the previous values are kept.
    pub(crate) async fn refresh(&self, cx: &RequestContext) {
        let reports = cx.partitions.storage.report_log_dirs(&cx.cluster.image_cell, |_, _| false);
        let Some(reports) = cx.host.within(REFRESH_TIME_MAX, reports).await else { return };
        *self.spaces.lock() = reports.into_iter().filter_map(|dir| Some((dir.path, dir.content?.space?))).collect();
    }

    /// Exports the current state of the directories, and their space at the last refresh.
    pub(crate) fn collect(&self, cx: &RequestContext, scrape: &mut Scrape<'_>) {
        let (open, mut offline) = (cx.partitions.storage.dirs(), 0_u32);
        for configured in &cx.config.log_dirs {
            let has_failed = !open.iter().any(|dir| *dir.path() == **configured && !dir.is_offline());
            offline += u32::from(has_failed);
            let path = std::path::absolute(configured).unwrap_or_else(|_| configured.into());
            scrape.put(&IS_OFFLINE, &[&path.to_string_lossy()], f64::from(u8::from(has_failed)));
        }
        scrape.put(&OFFLINE, &[], f64::from(offline));
        for (path, space) in self.spaces.lock().iter() {
            scrape.put(&FREE, &[path], space.file_system.free as f64);
            scrape.put(&SIZE, &[path], space.file_system.total as f64);
            scrape.put(&USABLE, &[path], space.usable as f64);
            scrape.put(&BALLAST, &[path], space.ballast as f64);
        }
    }
}
