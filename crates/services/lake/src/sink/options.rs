//! The checked settings of a sink.

use super::format::{Formats, View};
use super::names::Names;
use super::schemas::Compatibility;
use super::settings::S3SinkSettings;
use jiff::tz::TimeZone;
use ottla_connector::{Done, Fault, Properties};
use std::time::Duration;

/// Each open file takes memory that cannot be spilled.
const FILES_MAX: usize = 10_000;

pub(super) struct Options {
    pub(super) names: Names,
    pub(super) formats: Formats,
    pub(super) rotation: Rotation,
    pub(super) compatibility: Compatibility,
    pub(super) tombstones: Tombstones,
    /// The most bytes of rows that a task keeps in memory.
    pub(super) memory_bytes: usize,
    pub(super) part_bytes: usize,
    pub(super) first_pause: Duration,
}

/// When the files of a partition close.
pub(super) struct Rotation {
    pub(super) records: u64,
    pub(super) files: usize,
    pub(super) interval_ms: Option<i64>,
    pub(super) schedule_ms: Option<i64>,
    pub(super) follows_directory: bool,
    pub(super) zone: TimeZone,
}

/// What a record without a value does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tombstones {
    Fail,
    Ignore,
    /// It becomes a dead letter if `errors.tolerance` allows that.
    Report,
    Write,
}

impl Options {
    pub(super) fn new(settings: &S3SinkSettings, given: &Properties) -> Done<Options> {
        let is_endpoint =
            |name: &&String| (name.starts_with("s3.") || name.starts_with("aws.")) && name.contains("endpoint");
        if let Some(name) = given.keys().find(is_endpoint).filter(|_| settings.endpoint.is_none()) {
            return Err(Fault::Stuck(format!(
                "store.url is not set, so the records would go to Amazon; {name} has no effect, so rename or remove it"
            )));
        }
        let zone = super::time::zone(&settings.zone)?;
        let formats = Formats::new(settings, given)?;
        let names = Names::new(settings, zone.clone())?;
        formats.outputs.iter().try_for_each(|output| names.check(&output.extension))?;
        let has_dead_letters =
            given.get("errors.deadletterqueue.topic.name").is_some_and(|name| !name.trim().is_empty());
        let tombstones = match settings.tombstones.to_lowercase().as_str() {
            "ignore" if settings.reports_tombstones && has_dead_letters => Tombstones::Report,
            "ignore" => Tombstones::Ignore,
            "write" => Tombstones::Write,
            _ => Tombstones::Fail,
        };
        if tombstones == Tombstones::Write && formats.outputs.iter().all(|output| output.view != View::Key) {
            return Err(Fault::stuck("behavior.on.null.values=write needs store.kafka.keys=true"));
        }
        let rotation = Rotation {
            records: settings.flush_size,
            files: settings.files_max.try_into().unwrap_or(FILES_MAX),
            interval_ms: Some(settings.interval_ms).filter(|ms| *ms > 0),
            schedule_ms: Some(settings.schedule_ms).filter(|ms| *ms > 0),
            follows_directory: settings.follows_directory,
            zone,
        };
        Ok(Options {
            names,
            formats,
            rotation,
            compatibility: Compatibility::named(&settings.compatibility),
            tombstones,
            memory_bytes: settings.buffer_bytes,
            part_bytes: settings.part_bytes,
            first_pause: settings.first_pause,
        })
    }
}
