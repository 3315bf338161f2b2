//! Opening a log: builds the writer and its view from the files on disk.

pub(super) mod damage;
mod leftovers;
pub(super) mod load;

use super::Log;
use super::active::Active;
use super::gaps::GapEnds;
use super::replay::snapshots_among;
use crate::config::LogConfig;
use crate::dir::boot::LastEnd;
use crate::dir::checkpoint;
use crate::dir::entries::Entries;
use crate::dir::meta::parse_partition_metadata;
use crate::dir::names::{FileKind, LEADER_EPOCHS, PARTITION_METADATA, PartitionName};
use crate::dir::{LogDir, SMALL_FILE_MAX};
use crate::epochs::Epochs;
use crate::home::Home;
use crate::producers::Producers;
use crate::segment::{Segment, entry};
use crate::view::View;
use load::Check;
use ottla_host::WallClock;
use ottla_host::reserves::Shortage;
use ottla_wire::Uuid;
use ottla_wire::batch::MESSAGE_SIZE_MIN;
use ottla_wire::ids::Offset;
use std::io;
use std::sync::Arc;

/// Largest segment there can be: positions are 31 bits wide.
const SEGMENT_BYTES_MAX: u64 = i32::MAX as u64;

/// State of a log that is known before it is opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Opening {
    /// How the last use of the directory ended. This determines how much is checked.
    pub last_end: LastEnd,
    /// Recovery point: all records below it are synced; 0 if unknown.
    pub recovery_point: Offset,
    /// First readable offset. If the first segment begins above it, the log starts there, unless it is tiered.
    pub log_start: Offset,
    /// Whether other replicas can supply the end of the log, and this one must catch up before it can lead. A damaged end
    /// is then truncated even after a clean shutdown, so that the records are fetched again.
    pub can_refetch: bool,
}

/// Why a log could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Its files could not be read or written.
    #[error("open {partition}: {error}")]
    Io {
        /// The partition.
        partition: PartitionName,
        /// What went wrong.
        error: io::Error,
    },
    /// A segment is too large for 31-bit positions.
    #[error("open {partition}: segment {base} has {size} bytes, at most 2147483647 are possible")]
    TooLarge {
        /// The partition.
        partition: PartitionName,
        /// Base offset of the segment.
        base: Offset,
        /// Bytes of its file.
        size: u64,
    },
}

impl Opening {
    /// Returns the state of a log from the checkpoints of its log directory.
    #[must_use]
    pub fn of(dir: &LogDir, name: &PartitionName) -> Opening {
        Opening {
            last_end: dir.last_end(),
            recovery_point: dir.recovery_point(name).unwrap_or(Offset(0)),
            log_start: dir.log_start(name).unwrap_or(Offset(0)),
            can_refetch: false,
        }
    }
}

/// A segment file found on disk.
#[derive(Clone, Copy, Debug)]
struct Stored {
    base: i64,
    size: u64,
    /// Base offset of the next segment, or `i64::MAX` if there is none.
    next_base: i64,
    /// Set if the segment cannot contain a torn write: the offset after its records, or 0 if that is unknown.
    written_end: Option<i64>,
}

impl Log {
    /// Opens the log in the directory `dir_name`; see [`Opening::of`] for what to pass.
    pub fn open(
        dir: &Arc<LogDir>,
        (name, dir_name): (&PartitionName, &str),
        opening: Opening,
        config: Arc<LogConfig>,
        now: WallClock,
    ) -> Result<Log, OpenError> {
        let home = Home::new(Arc::clone(dir), name.clone(), dir_name);
        let failed = |error| OpenError::Io { partition: name.clone(), error };
        let names = leftovers::settle(&home).map_err(failed)?;
        let mut stored = stored_segments(&home, &names).map_err(failed)?;
        let marked = damage::protect(&home, &names, &mut stored, opening).map_err(failed)?;
        if let Some(large) = stored.iter().find(|stored| stored.size > SEGMENT_BYTES_MAX) {
            let Stored { base, size, .. } = *large;
            return Err(OpenError::TooLarge { partition: name.clone(), base: Offset(base), size });
        }
        let found = Found { stored, snapshots: snapshots_among(names.iter().map(String::as_str)) };
        let mut log = open_stored(home, found, opening, config, now).map_err(failed)?;
        log.marked.extend(marked);
        log.load_gaps(&names, opening.last_end).map_err(failed)?;
        log.check_epochs().map_err(failed)?;
        log.load_first_copy(&names, opening.last_end).map_err(failed)?;
        dir.note_opened(name);
        Ok(log)
    }
}

/// Segments and snapshots found in a log's directory.
struct Found {
    /// Segments in ascending order.
    stored: Vec<Stored>,
    /// Offsets of the producer snapshots in ascending order.
    snapshots: Vec<i64>,
}

/// Returns a log that has no segments yet.
fn unloaded(home: Home, found: &Found, start: i64, config: Arc<LogConfig>, now: WallClock) -> io::Result<Log> {
    let epochs = read_epochs(&home)?;
    let topic_id = read_topic_id(&home)?;
    let first = found.stored.first().map_or(start, |first| first.base);
    let view = View::new(home, Vec::new(), epochs, start.max(first), start.max(first));
    if config.tiering.is_some() {
        // The checkpoint may be too low, but never too high. The leader raises the log start to the first remote record.
        view.set_tiered(true);
        view.set_start(start);
        view.set_tiered_end(if first > start { first } else { 0 });
    }
    Ok(Log {
        producer_count: view.log_dir().host().reserves.producers.add_log(),
        view: Arc::new(view),
        config,
        topic_id,
        active: None,
        producers: Producers::default(),
        last_guard: 0,
        snapshot: 0,
        has_snapshot: !found.snapshots.is_empty(),
        outdated: Vec::new(),
        recovery_point: 0,
        cleaned: None,
        gaps: GapEnds::at(Offset(0)),
        stored_gaps: None,
        first_copy: None,
        holds_deletions: false,
        marked: Vec::new(),
        awaited_checkpoints: None,
        last_flush: now,
        epochs_dirty: false,
        entries: Entries::default(),
        flushes: 0,
        flush_limit: i64::MAX,
        is_removed: false,
        is_closed: false,
        has_rolled: false,
    })
}

fn open_stored(home: Home, found: Found, opening: Opening, config: Arc<LogConfig>, now: WallClock) -> io::Result<Log> {
    let start = opening.log_start.0.max(0);
    let mut log = unloaded(home, &found, start, config, now)?;
    let Found { mut stored, mut snapshots } = found;
    if matches!(opening.last_end, LastEnd::Lost | LastEnd::SyncFailed) {
        log.drop_passed(&mut stored, now)?;
    }
    let checked_from = log.load_segments(&stored, opening, now)?;
    if opening.last_end == LastEnd::Clean && !opening.can_refetch && log.end() < opening.recovery_point.0 {
        tracing::warn!(
            partition = %log.view.name(), first_offset = log.end(), last_offset = opening.recovery_point.0 - 1,
            "records are missing since the clean shutdown, and their offsets may be used again; check the disk"
        );
    }
    if log.end() < start {
        let bytes = log.view.size();
        tracing::warn!(partition = %log.view.name(), end = log.end(), start, bytes, "log ends before its start, emptied");
        log.truncate_fully(Offset(start), now)?;
        log.take_checkpoints();
        return Ok(log);
    }
    // As in Kafka: a log closed without a snapshot has no producers.
    let has_producers = opening.last_end != LastEnd::Clean || !snapshots.is_empty();
    // Remove producer snapshots above the synced part of the log. A power loss can restore a snapshot that a truncation
    // had removed, and it describes records that no longer exist.
    let last_true = log.end().min(checked_from);
    for offset in snapshots.split_off(snapshots.partition_point(|offset| *offset <= last_true)) {
        log.home().disk().remove_file(&log.home().file_path(offset, FileKind::Snapshot))?;
    }
    if log.lacks_epochs()? {
        log.replay_epochs()?;
    }
    log.restore_memory(checked_from, has_producers.then_some(snapshots), now)?;
    let end = log.end();
    log.recovery_point = match opening.last_end {
        LastEnd::Clean => end,
        LastEnd::Killed | LastEnd::Lost | LastEnd::SyncFailed => opening.recovery_point.0.clamp(0, end),
    };
    if opening.last_end != LastEnd::Clean {
        log.entries.change();
    }
    log.take_checkpoints();
    log.sync_for_journal(opening.last_end, now)?;
    log.check();
    Ok(log)
}

impl Log {
    /// Returns whether the leader epochs must be rebuilt, because none covers the log start. A power loss can leave an
    /// empty file, because its replacement is not synced at once. The file can also match a higher log start whose
    /// checkpoint was lost. But the first epoch rightly starts later in a log that begins with a gap, or in format 0 or 1.
    /// Batches tell nothing about remote records, so in a tiered log only the local start has to be covered.
    fn lacks_epochs(&self) -> io::Result<bool> {
        if self.view.epoch_of(self.view.first_replayable()).is_some() {
            return Ok(false);
        }
        Ok(self.view.latest_epoch().is_none() || !self.knows_first_epoch()?)
    }

    /// Syncs the recovered records if the log has a journal. They count as journalled, so they must be synced before
    /// readers see them.
    fn sync_for_journal(&mut self, last_end: LastEnd, now: WallClock) -> io::Result<()> {
        if self.journal().is_some()
            && last_end != LastEnd::Clean
            && let Some(flush) = self.flush(true)?
        {
            self.home().log_dir().sync_now(&flush).map_err(io::Error::other)?;
            self.flushed(flush.through, now);
        }
        self.view.all_journalled();
        Ok(())
    }

    /// Removes an empty last segment if the batches of the previous segment extend past its base offset. Such a segment
    /// was created on a full disk and removed again, and a power loss has undone the removal. Otherwise the empty
    /// segment stays, because it preserves the log end.
    fn drop_passed(&self, stored: &mut Vec<Stored>, now: WallClock) -> io::Result<()> {
        let [.., before, last] = stored.as_slice() else { return Ok(()) };
        if last.size > 0 {
            return Ok(());
        }
        let before = Stored { next_base: i64::MAX, ..*before };
        let loaded = self.load_segment(before, Check::Tail, now)?;
        if loaded.active.segment.end() > last.base {
            self.drop_stored(std::slice::from_ref(last))?;
            stored.truncate(stored.len() - 2);
            stored.push(Stored { written_end: None, ..before });
        }
        Ok(())
    }

    /// Loads all segments and checks as much as the last end requires. Returns the base offset of the first segment
    /// that may hold unsynced records, or `i64::MAX` if there is none.
    fn load_segments(&mut self, stored: &[Stored], opening: Opening, now: WallClock) -> io::Result<i64> {
        let unsynced = match opening.last_end {
            LastEnd::Clean | LastEnd::Killed => i64::MAX,
            LastEnd::Lost | LastEnd::SyncFailed => {
                let floor = stored.partition_point(|stored| stored.base <= opening.recovery_point.0);
                stored.get(floor.saturating_sub(1)).map_or(i64::MAX, |stored| stored.base)
            }
        };
        let mut segments: Vec<Arc<Segment>> = Vec::with_capacity(stored.len());
        let mut last: Option<Active> = None;
        let count = stored.len();
        for at in 0..count {
            let here = stored[at];
            let is_last = at + 1 == count;
            // After a power loss, the end of every segment is checked, because its indexes may be incomplete.
            let is_trusted = matches!(opening.last_end, LastEnd::Clean | LastEnd::Killed);
            if !is_last && is_trusted && self.has_index(here)? {
                segments.push(Arc::new(Segment::closed(here.base, here.size, here.next_base)));
                continue;
            }
            if !is_trusted && here.base > opening.recovery_point.0 && self.is_behind_gap(&segments, here) {
                let previous = segments.pop().expect("a gap has a segment before it");
                tracing::warn!(partition = %self.view.name(), end = previous.end(), base = here.base, "log truncated at a gap");
                self.drop_stored(&stored[at..])?;
                last = Some(self.reload_segment(previous.base(), previous.size(), now)?);
                break;
            }
            if here.base >= unsynced {
                load::drop_aborted(here.base, self.home())?;
            }
            let check = self.check_of(here, opening, unsynced)?;
            let load::Loaded { mut active, is_damaged, kept_end } = self.load_segment(here, check, now)?;
            if let Some(end) = kept_end {
                self.marked.push(Offset(here.base));
                segments.push(Arc::new(damage::keep(self.home(), here, active, end)?));
                last = is_last.then(|| self.reload_segment(end, 0, now)).transpose()?;
                continue;
            }
            // After the last valid batch there may be records of a truncation that was not synced. They are no damage
            // if the next segment begins where the valid batches end.
            let is_whole = !is_damaged || active.segment.end() == here.next_base;
            if !is_last && is_whole {
                active.seal(self.home())?;
                segments.push(Arc::clone(&active.segment));
                continue;
            }
            if !is_last {
                self.drop_stored(&stored[at + 1..])?;
            }
            last = Some(active);
            break;
        }
        if let Some(active) = last {
            if unsynced < i64::MAX || active.segment.end() < opening.recovery_point.0 {
                active.segment.truncate_aborted(self.home(), active.segment.end())?;
            }
            self.install(&segments, active);
            self.entries.promise().done();
        }
        Ok(unsynced)
    }

    /// Returns how much of a segment is checked. Segments from the base offset `unsynced` on may not be synced.
    fn check_of(&self, stored: Stored, opening: Opening, unsynced: i64) -> io::Result<Check> {
        Ok(match opening.last_end {
            _ if !self.is_closed_well(stored, opening)? => Check::All { from_device: false },
            _ if stored.base >= unsynced => Check::All { from_device: opening.last_end == LastEnd::SyncFailed },
            LastEnd::Clean => Check::Nothing,
            LastEnd::Killed | LastEnd::Lost | LastEnd::SyncFailed => Check::Tail,
        })
    }

    /// Returns whether records are missing before a segment that was not fully synced, because their file or its end
    /// was lost. Only compaction leaves gaps on purpose, and never above the recovery point of the checkpoint. Apache
    /// Kafka compacts segments above it too, so gaps in its compacted logs stay.
    fn is_behind_gap(&self, before: &[Arc<Segment>], here: Stored) -> bool {
        let is_own = !self.config.compact || self.home().log_dir().was_ours();
        is_own && before.last().is_some_and(|previous| previous.end() != here.base)
    }

    /// Returns whether the indexes of a closed segment are intact. A segment that ends at the recovery point may have
    /// been closed after the last sync, and a power loss can damage the index entries written then.
    fn is_closed_well(&self, stored: Stored, opening: Opening) -> io::Result<bool> {
        let is_lost = matches!(opening.last_end, LastEnd::Lost | LastEnd::SyncFailed);
        if !is_lost || stored.next_base != opening.recovery_point.0 {
            return Ok(true);
        }
        let read = |kind| self.home().disk().read(&self.home().file_path(stored.base, kind), SEGMENT_BYTES_MAX);
        let offsets = read(FileKind::OffsetIndex)?.unwrap_or_default();
        let times = read(FileKind::TimeIndex)?.unwrap_or_default();
        Ok(entry::offsets_rise(&offsets) && entry::times_rise(&times))
    }

    fn has_index(&self, stored: Stored) -> io::Result<bool> {
        let stat = self.home().disk().stat(&self.home().file_path(stored.base, FileKind::OffsetIndex))?;
        Ok(stat.is_some_and(|stat| stat.len % 8 == 0 && stat.len / 8 <= stored.size / MESSAGE_SIZE_MIN as u64 + 1))
    }

    /// Removes segments, the last one first, and syncs the directory. Without the sync, a power loss could restore a
    /// removed segment after the records that were appended in its place.
    fn drop_stored(&self, stored: &[Stored]) -> io::Result<()> {
        for segment in stored.iter().rev() {
            if segment.size > 0 {
                tracing::warn!(
                    partition = %self.view.name(), first_offset = segment.base, bytes = segment.size,
                    "segment removed, because records before it are lost"
                );
            }
            for kind in FileKind::ALL {
                self.home().disk().remove_file(&self.home().file_path(segment.base, kind))?;
            }
        }
        self.home().disk().sync_dir(&self.home().path())
    }

    /// Restores producer state and leader epochs from the newest producer snapshot and a replay of the batches after
    /// it. `snapshots` is None if the log is known to have no producers.
    fn restore_memory(&mut self, checked_from: i64, snapshots: Option<Vec<i64>>, now: WallClock) -> io::Result<()> {
        // Unsynced segments are replayed completely, so that transaction indexes and leader epochs are complete. The
        // file of leader epochs may be older than a truncation, so its entries for these segments are replaced by those
        // in the batch headers.
        let limit = self.end().min(checked_from);
        self.update_epochs(|epochs| epochs.truncate_end(Offset(limit)));
        let start = self.view.start();
        self.update_epochs(|epochs| epochs.truncate_start(start));
        // Remove stale entries from the file now, because a new leader epoch may start below them. Missing entries can
        // wait: if the process dies, the next start finds them in the batches again.
        if let Err(error) = self.write_epochs()
            && (Shortage::of(&error).is_none()
                || self.home().disk().stat(&self.home().path().join(LEADER_EPOCHS))?.is_some())
        {
            return Err(error);
        }
        if self.active.is_none() {
            self.forget_producers();
            return Ok(());
        }
        let Some(snapshots) = snapshots else {
            self.snapshot = self.view.local_start().0;
            return Ok(());
        };
        let from = self.load_snapshot(snapshots, limit, now)?;
        self.replay(from)?;
        self.update_epochs(|epochs| epochs.truncate_start(start));
        Ok(())
    }
}

fn stored_segments(home: &Home, names: &[String]) -> io::Result<Vec<Stored>> {
    let mut stored = Vec::new();
    for name in names {
        if let Some((base, FileKind::Log)) = FileKind::parse(name)
            && let Some(stat) = home.disk().stat(&home.path().join(name))?
        {
            stored.push(Stored { base, size: stat.len, next_base: i64::MAX, written_end: None });
        }
    }
    stored.sort_unstable_by_key(|stored| stored.base);
    drop_unused(home, &mut stored)?;
    for at in 1..stored.len() {
        stored[at - 1].next_base = stored[at].base;
    }
    Ok(stored)
}

/// Removes empty segments from the middle of a log. They were created on a full disk, and the previous segment stayed
/// active, so its batches may extend past their base offsets.
fn drop_unused(home: &Home, stored: &mut Vec<Stored>) -> io::Result<()> {
    let middle = 1..stored.len().saturating_sub(1);
    for segment in stored.get(middle.clone()).unwrap_or_default().iter().filter(|segment| segment.size == 0) {
        for kind in [FileKind::Log, FileKind::OffsetIndex, FileKind::TimeIndex, FileKind::TransactionIndex] {
            home.disk().remove_file(&home.file_path(segment.base, kind))?;
        }
    }
    let mut at = 0;
    stored.retain(|segment| {
        at += 1;
        segment.size > 0 || !middle.contains(&(at - 1))
    });
    Ok(())
}

fn read_epochs(home: &Home) -> io::Result<Epochs> {
    let path = home.path().join(LEADER_EPOCHS);
    let Some(bytes) = home.disk().read(&path, checkpoint::CHECKPOINT_BYTES_MAX)? else { return Ok(Epochs::default()) };
    match checkpoint::read_epochs(&String::from_utf8_lossy(&bytes)) {
        Ok(entries) => Ok(Epochs::from_entries(entries)),
        Err(error) => {
            tracing::warn!(file = %path.display(), %error, "leader epochs unreadable, taken from the batches");
            Ok(Epochs::default())
        }
    }
}

fn read_topic_id(home: &Home) -> io::Result<Option<Uuid>> {
    let bytes = home.disk().read(&home.path().join(PARTITION_METADATA), SMALL_FILE_MAX)?;
    Ok(bytes.and_then(|bytes| parse_partition_metadata(&String::from_utf8_lossy(&bytes))))
}
