//! Replays committed metadata records into an image. The image is used by the controller while this node leads, for
//! snapshots, and by the broker when it is ready.

mod clocks;

use super::control::Control;
use super::news::Newsstand;
use super::{Following, MetadataError, Progress, refuse_unknown};
use clocks::Clocks;
use ottla_host::{Host, WallClock};
use ottla_messages::records::metadata::MetadataRecord;
use ottla_metadata::features::METADATA_VERSION;
use ottla_metadata::{Delta, Image};
use ottla_raft::state::event::Leadership;
use ottla_raft::{Committed, Feed, Quorum, VersionedRecord};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::sync::Arc;
use tokio::sync::watch;

/// A task that reads the feed of the quorum for as long as the node runs. It waits for nothing else.
struct Reader {
    control: Arc<Control>,
    broker: Arc<Newsstand>,
    quorum: Quorum,
    node: BrokerId,
    image: Image,
    /// Offset of the last record in `image`.
    last: Offset,
    /// Bootstrap records written when the directory was formatted.
    bootstrap: Vec<VersionedRecord>,
    progress: watch::Sender<Progress>,
    host: Host,
    clocks: Clocks,
}

/// Starts the reader, which passes images to the broker through the `Newsstand`.
pub(super) fn read(
    host: &Host,
    (control, node): (&Arc<Control>, BrokerId),
    broker: Arc<Newsstand>,
    (quorum, feed): (Quorum, Feed),
) -> Following {
    let (sender, progress) = watch::channel(Progress::Loading);
    let reader = Reader {
        control: control.clone(),
        broker,
        quorum,
        node,
        image: Image::default(),
        last: Offset(-1),
        bootstrap: Vec::new(),
        progress: sender,
        host: host.clone(),
        clocks: Clocks::default(),
    };
    host.tasks.spawn_control("metadata reader", Box::pin(reader.run(feed)));
    Following { progress }
}

impl Reader {
    async fn run(mut self, mut feed: Feed) {
        while let Some(item) = feed.next().await {
            if let Err(error) = self.take(item).await {
                return self.end(&error.to_string());
            }
        }
        self.end("it has stopped");
    }

    fn end(&self, reason: &str) {
        let reason: Arc<str> = reason.into();
        self.control.stop_leading();
        self.broker.end(&reason);
        self.progress.send_replace(Progress::Failed(reason));
    }

    async fn take(&mut self, item: Committed) -> Result<(), MetadataError> {
        if let Committed::Leadership(Leadership { leader: Some(leader), epoch }) = &item
            && self.quorum.status().voters.len() > 1
        {
            tracing::info!(epoch = epoch.0, "node {leader} is the active controller");
        }
        match item {
            Committed::Bootstrap(records) => self.bootstrap = records,
            Committed::Snapshot { id, records, .. } => {
                let former = std::mem::take(&mut self.image);
                self.apply(&records, id.offset.plus(-1))?;
                self.tell(Delta::between(&former, &self.image));
            }
            Committed::Batch { last, epoch, timestamp_ms, records, .. } => {
                self.compare_clocks(epoch, timestamp_ms);
                let delta = self.apply(&records, last)?;
                self.tell(delta);
            }
            Committed::Leadership(leadership) if leadership.leader == Some(self.node) => {
                self.begin_leading(leadership.epoch)?;
            }
            Committed::Leadership(leadership) => {
                self.control.stop_leading();
                self.progress.send_if_modified(|progress| {
                    let is_news = *progress == Progress::Loading && leadership.leader.is_some();
                    if is_news {
                        *progress = Progress::Led;
                    }
                    is_news
                });
            }
            Committed::SnapshotDue { id, last_timestamp_ms } => {
                let records = versioned(&self.image, self.image.to_records());
                self.quorum.write_snapshot(id, last_timestamp_ms, records).await;
            }
        }
        Ok(())
    }

    fn compare_clocks(&mut self, epoch: LeaderEpoch, appended_ms: i64) {
        let status = self.quorum.status();
        // A batch of an earlier epoch may be this node's own, or have waited for a majority for long.
        if status.epoch == epoch && status.leader.is_some_and(|leader| leader != self.node) {
            self.host.note_controller_time(WallClock(appended_ms));
        }
        let clock = &self.host.clock;
        if let Some(ahead_ms) = self.clocks.note(clock.monotonic(), clock.wall(), appended_ms) {
            let (seconds, direction) =
                (ahead_ms.unsigned_abs() / 1000, if ahead_ms > 0 { "ahead of" } else { "behind" });
            tracing::warn!(
                "the clock of this machine is {seconds} s {direction} that of the active controller: records get wrong \
                 timestamps and are deleted too early or too late. Have both machines set their clocks by NTP"
            );
        }
    }

    fn apply(&mut self, records: &[VersionedRecord], last: Offset) -> Result<Delta, MetadataError> {
        let delta = self.image.apply(records.iter().map(|one| &one.record));
        self.last = last;
        delta.map_err(|fault| MetadataError::Fault { offset: last, fault })
    }

    fn tell(&self, delta: Delta) {
        self.control.has_committed(self.last);
        self.broker.put(&self.image, delta, self.last);
    }

    fn begin_leading(&mut self, epoch: LeaderEpoch) -> Result<(), MetadataError> {
        refuse_unknown(&self.image)?;
        let is_new = !self.image.features().contains_key(METADATA_VERSION);
        let bootstrap = if is_new { self.first_records()? } else { Vec::new() };
        self.control.lead(&self.image, (epoch, self.last.plus(1)), bootstrap);
        self.progress.send_replace(Progress::Led);
        Ok(())
    }

    /// Returns the records that a new cluster begins with.
    fn first_records(&self) -> Result<Vec<VersionedRecord>, MetadataError> {
        let mut image = self.image.clone();
        let applied = image.apply(self.bootstrap.iter().map(|one| &one.record));
        applied.map_err(|fault| MetadataError::Fault { offset: self.last, fault })?;
        let settings = versioned(&image, self.control.rules().first_settings(&image).into_iter());
        Ok([self.bootstrap.clone(), settings].concat())
    }
}

/// Records in the versions that the image's `metadata.version` dictates.
fn versioned(image: &Image, records: impl Iterator<Item = MetadataRecord<'static>>) -> Vec<VersionedRecord> {
    let version = image.metadata_version();
    records.map(|record| VersionedRecord { version: version.record_version(&record), record }).collect()
}
