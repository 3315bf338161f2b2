//! The least broker that compacts a log: appends, syncs, compacts, deletes old segments, and writes checkpoints.

use super::model::{Found, Record};
use crate::isolation;
use ottla_host::Host;
use ottla_host::disk::read_exact_at;
use ottla_log::compact::{CompactError, Compaction, Group, Limits, Plan};
use ottla_log::dir::boot::LastEnd;
use ottla_log::dir::checkpoint::{CLEANER, LOG_START, RECOVERY_POINT};
use ottla_log::log::{Opening, plan_retention};
use ottla_log::{Append, Appended, Log, LogConfig, LogDir, Origin, PartitionName};
use ottla_wire::batch::ValidBatch;
use ottla_wire::ids::{LeaderEpoch, Offset, PartitionIndex};
use std::io;
use std::path::Path;
use std::sync::Arc;

const DATA: &str = "/data";
pub(super) const DIR: &str = "/data/keys-0";

fn name() -> PartitionName {
    PartitionName { topic: "keys".into(), partition: PartitionIndex(0) }
}

/// One life of the broker.
pub(super) struct Server {
    pub(super) log: Log,
    pub(super) dir: Arc<LogDir>,
    host: Host,
}

impl Server {
    pub(super) fn open(host: &Host, config: &Arc<LogConfig>) -> io::Result<Server> {
        let dir = LogDir::open(host, Path::new(DATA), 8).map_err(io::Error::other)?;
        if config.journal {
            dir.start_journal(0)?;
        }
        let now = host.clock.wall();
        let log = match host.disk.stat(Path::new(DIR))? {
            Some(_) => Log::open(&dir, (&name(), "keys-0"), Opening::of(&dir, &name()), Arc::clone(config), now)
                .map_err(io::Error::other)?,
            None => Log::create(&dir, &name(), None, Arc::clone(config), now)?,
        };
        if dir.last_end() == LastEnd::Lost {
            dir.recovered()?;
        }
        let mut server = Server { log, dir, host: host.clone() };
        server.commit();
        Ok(server)
    }

    /// There is no other replica: what is written is committed.
    fn commit(&mut self) {
        self.log.watermark_moved(self.log.view().end());
    }

    pub(super) fn append(&mut self, bytes: &[u8], origin: Origin) -> Appended {
        let batch = ValidBatch::trusted(bytes).unwrap();
        let mut outcomes = Vec::new();
        self.log.append(LeaderEpoch(1), self.host.clock.wall(), [Append { batch, origin }], &mut outcomes);
        self.commit();
        outcomes.remove(0)
    }

    pub(super) fn sync(&mut self) -> io::Result<()> {
        if let Some(flush) = self.log.flush(true)? {
            self.dir.sync_now(&flush).map_err(io::Error::other)?;
            self.log.flushed(flush.through, self.host.clock.wall());
        }
        self.write_checkpoint(RECOVERY_POINT, self.log.recovery_point())
    }

    fn write_checkpoint(&self, file: &str, offset: Offset) -> io::Result<()> {
        self.dir.write_checkpoint(file, &[(name(), offset)].into())
    }

    pub(super) fn plan(&self) -> io::Result<Option<Plan>> {
        let view = self.log.view();
        self.log.plan_compaction(view.stable(view.end()), self.host.clock.wall())
    }

    pub(super) fn begin_compaction(&self, plan: Plan, keys: usize) -> Compaction {
        let limits = Limits { keys_bytes: 24 * keys, keys_load_ppm: 1_000_000, buffer_bytes: 1000 };
        self.log.begin_compaction(plan, self.log.view().end(), limits, self.host.clock.wall())
    }

    /// Puts compacted segments in the place of their originals.
    pub(super) fn swap(&mut self, group: &Group) -> io::Result<()> {
        let swapped = self.log.swap_in(group, self.host.clock.wall())?.expect("nobody else changes the segments");
        self.dir.sync_now(&swapped.flush).map_err(io::Error::other)?;
        swapped.doomed.remove(&*self.host.disk)
    }

    pub(super) fn compacted(&mut self, cleaned: Offset) -> io::Result<()> {
        self.log.set_cleaned(cleaned);
        self.write_checkpoint(CLEANER, cleaned)
    }

    /// Deletes old segments as `retention.ms` says.
    pub(super) fn delete_old(&mut self) -> io::Result<()> {
        let (now, view) = (self.host.clock.wall(), Arc::clone(self.log.view()));
        let plan = plan_retention(&self.log.segment_facts()?, self.log.config(), view.start(), view.end(), now);
        let doomed = self.log.apply_retention(&plan, now)?;
        doomed.remove(&*self.host.disk)?;
        self.write_checkpoint(LOG_START, view.start())
    }

    /// Reads the whole log in slices, as a consumer does.
    pub(super) fn read(&self, mut max_bytes: impl FnMut() -> u32) -> io::Result<Found> {
        let (view, mut found) = (self.log.view(), Found::default());
        let (mut at, end) = (view.start(), view.end());
        while at < end {
            let slice = view.read(at, end, max_bytes(), true).map_err(io::Error::other)?;
            let Some(file) = &slice.file else { break };
            let mut bytes = vec![0; slice.length as usize];
            read_exact_at(&**file, &mut bytes, slice.position)?;
            let aborted = view.aborted_transactions(slice.first_offset, slice.end_offset).map_err(io::Error::other)?;
            let aborted = aborted.iter().map(|one| (one.first_offset.0, one.producer_id.0)).collect();
            let next = isolation::show(&bytes, aborted, at.0, |record, is_committed| {
                let value = record.value.map(|value| u32::from_be_bytes(*value.first_chunk().unwrap()));
                let shown = Record { key: record.key.unwrap()[0], value };
                found.all.insert(record.offset.0, shown);
                if is_committed {
                    found.committed.insert(record.offset.0, shown);
                }
            });
            at = Offset(next);
        }
        Ok(found)
    }
}

/// A compaction fails with the disk alone.
pub(super) fn of_disk(error: CompactError) -> io::Error {
    match error {
        CompactError::Io(error) => error,
        CompactError::Damaged { .. } | CompactError::NoRoom(_) | CompactError::TooLarge { .. } => panic!("{error}"),
    }
}
