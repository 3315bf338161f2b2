//! Copies of the records that a truncation removes.
//!
//! Each copy is a plain file in the log directory itself, where Apache Kafka looks only for directories and for files
//! that it knows. It has the format of a segment. Its name begins with an offset and ends with `.log`, as `dump-log`
//! demands: `OFFSET.TOPIC-PARTITION.MILLISECONDS.removed-KIND.log`.

pub use crate::dir::losses::Loss;

use crate::dir::LogDir;
use crate::dir::losses::CopyLedger;
use crate::segment::Segment;
use crate::view::View;
use ottla_host::disk::{Open, read_exact_at, write_all_at};
use ottla_host::{File, WallClock};
use ottla_wire::ids::Offset;
use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Days after which a copy is deleted.
pub const DAYS_KEPT: i64 = 7;
/// Most bytes of one copy. The replica waits until they are written.
const FILE_BYTES_MAX: u64 = if cfg!(test) { 16 << 10 } else { 256 << 20 };
/// Most bytes of all copies in a log directory.
const DIR_BYTES_MAX: u64 = 4 * FILE_BYTES_MAX;
/// Most copies in a log directory.
const FILES_MAX: usize = if cfg!(test) { 8 } else { 10_000 };
/// Time for which a listing of the copies is used. A returning leader writes thousands, and an operator may delete some.
const LEDGER_AGE_MAX: Duration = Duration::from_secs(10);
/// Bytes that are copied at once.
const CHUNK_BYTES: u64 = 256 << 10;
/// Most bytes of the topic in a file name, which may have 255 in all.
const TOPIC_BYTES_MAX: usize = 160;

/// What the replica knows about the records that it removes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// Some are below its high watermark, and the leader has never had them.
    Committed,
    /// All are above its high watermark, or may be superseded. They may be committed all the same: a follower learns that one
    /// fetch later, and after a crash the high watermark is that of the last checkpoint. Such a copy makes room for a newer one.
    Unconfirmed,
}

impl Standing {
    fn suffix(self) -> &'static str {
        match self {
            Standing::Committed => ".removed-committed.log",
            Standing::Unconfirmed => ".removed-unconfirmed.log",
        }
    }
}

/// A copy that was written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Kept {
    /// The file.
    pub path: PathBuf,
    /// The records from this offset on did not fit. It is the log end if all did.
    pub end: Offset,
}

/// Why no copy was written.
#[derive(Debug, thiserror::Error)]
pub enum KeepError {
    /// The bounds or the disk leave no room for the first batch.
    #[error("there is no room: free some space, or delete files named *.removed-committed.log in the log directory")]
    NoRoom,
    /// The disk has failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A copy in a log directory.
struct StoredCopy {
    path: PathBuf,
    standing: Standing,
    written: WallClock,
    bytes: u64,
}

/// Copies the batches from the one with the offset `from` to the log end into a new file, and syncs it. If not all fit,
/// the first ones are copied. Returns None if there are no such batches. The caller holds the log's writer.
///
/// # Errors
/// Returns why there is no copy.
pub fn keep(view: &View, from: Offset, standing: Standing, now: WallClock) -> Result<Option<Kept>, KeepError> {
    let mut wanted = 0;
    for segment in view.segments().iter().filter(|segment| segment.end() > from.0) {
        wanted += segment.size() - segment.position_or_end(view.home(), from.0)?;
    }
    if wanted == 0 {
        return Ok(None);
    }
    let kept = create_copy(view, from, standing, now, wanted);
    if standing == Standing::Committed {
        view.log_dir().losses.set(Some(Loss { at: now, copy: kept.as_ref().ok().map(|kept| kept.path.clone()) }));
    }
    kept.map(Some)
}

/// Returns the latest loss whose copy the operator has not taken away. It does not wait for the disk.
#[must_use]
pub fn latest_loss(dir: &LogDir) -> Option<Loss> {
    dir.losses.latest()
}

/// Updates [`latest_loss`]. It lists the directory only at the first call, and when the latest copy is gone.
///
/// # Errors
/// Returns the error of the disk.
pub fn review_losses(dir: &LogDir) -> io::Result<()> {
    let is_current = match latest_loss(dir) {
        Some(Loss { copy: Some(path), .. }) => dir.disk().stat(&path)?.is_some(),
        Some(Loss { copy: None, .. }) => true,
        None => dir.losses.is_listed.load(Ordering::Relaxed),
    };
    if !is_current {
        let latest = copies(dir)?.into_iter().rfind(|copy| copy.standing == Standing::Committed);
        dir.losses.set(latest.map(|copy| Loss { at: copy.written, copy: Some(copy.path) }));
        dir.losses.is_listed.store(true, Ordering::Relaxed);
    }
    Ok(())
}

fn create_copy(view: &View, from: Offset, standing: Standing, now: WallClock, wanted: u64) -> Result<Kept, KeepError> {
    let dir = view.log_dir();
    let mut ledger = dir.losses.ledger();
    let current = ledger.take().filter(|known| dir.host().clock.monotonic().since(known.listed_at) < LEDGER_AGE_MAX);
    let ledger = ledger.insert(current.map_or_else(|| list_ledger(dir), Ok)?);
    let room = make_room(dir, ledger, wanted.min(FILE_BYTES_MAX))?;
    let path = dir.path().join(file_name(view, from.max(view.local_start()), standing, now));
    let file = dir.disk().open(&path, Open::CreateNew)?;
    match write_copy(view, from, &*file, room) {
        Ok(end) => {
            enter(ledger, StoredCopy { path: path.clone(), standing, written: now, bytes: file.len().unwrap_or(room) });
            Ok(Kept { path, end })
        }
        Err(error) => {
            dir.disk().remove_file(&path)?;
            Err(error)
        }
    }
}

fn list_ledger(dir: &LogDir) -> io::Result<CopyLedger> {
    let listed_at = dir.host().clock.monotonic();
    let mut ledger = CopyLedger { listed_at, count: 0, bytes: 0, unconfirmed: VecDeque::new() };
    copies(dir)?.into_iter().for_each(|copy| enter(&mut ledger, copy));
    Ok(ledger)
}

fn enter(ledger: &mut CopyLedger, copy: StoredCopy) {
    ledger.count += 1;
    ledger.bytes += copy.bytes;
    if copy.standing == Standing::Unconfirmed {
        ledger.unconfirmed.push_back((copy.path, copy.bytes));
    }
}

/// Deletes the copies that are older than [`DAYS_KEPT`].
///
/// # Errors
/// Returns the error of the disk.
pub fn expire(dir: &LogDir, now: WallClock) -> io::Result<()> {
    let written_min = dir.host().expiry_time_at(now).0.saturating_sub(DAYS_KEPT * 86_400_000);
    for copy in copies(dir)?.iter().filter(|copy| copy.written.0 < written_min) {
        *dir.losses.ledger() = None;
        dir.disk().remove_file(&copy.path)?;
        tracing::info!(file = %copy.path.display(), "copy of removed records deleted after {DAYS_KEPT} days");
    }
    Ok(())
}

fn file_name(view: &View, from: Offset, standing: Standing, now: WallClock) -> String {
    let name = view.name();
    let topic = name.topic.get(..TOPIC_BYTES_MAX).unwrap_or(&name.topic);
    format!("{:020}.{topic}-{}.{}{}", from.0, name.partition, now.0, standing.suffix())
}

/// Returns the copies in a log directory, the oldest first.
fn copies(dir: &LogDir) -> io::Result<Vec<StoredCopy>> {
    let mut copies = Vec::new();
    for entry in dir.disk().list(dir.path())?.iter().filter(|entry| !entry.is_dir) {
        for standing in [Standing::Committed, Standing::Unconfirmed] {
            let Some(stem) = entry.name.strip_suffix(standing.suffix()) else { continue };
            let Some(written) = stem.rsplit('.').next().and_then(|digits| digits.parse().ok()) else { continue };
            let path = dir.path().join(&entry.name);
            let bytes = dir.disk().stat(&path)?.map_or(0, |stat| stat.len);
            copies.push(StoredCopy { path, standing, written: WallClock(written), bytes });
        }
    }
    copies.sort_by_key(|copy| copy.written.0);
    Ok(copies)
}

/// Deletes the oldest unconfirmed copies until `wanted` bytes fit. Returns how many of them may be written.
fn make_room(dir: &LogDir, ledger: &mut CopyLedger, wanted: u64) -> Result<u64, KeepError> {
    while ledger.count >= FILES_MAX || ledger.bytes + wanted > DIR_BYTES_MAX {
        let Some((path, bytes)) = ledger.unconfirmed.pop_front() else { break };
        match dir.disk().remove_file(&path) {
            Ok(()) => {
                tracing::info!(file = %path.display(), "copy of removed records deleted to make room for a newer one")
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error.into()),
        }
        ledger.count -= 1;
        ledger.bytes -= bytes;
    }
    if ledger.count >= FILES_MAX {
        return Err(KeepError::NoRoom);
    }
    let free = dir.disk().space(dir.path())?.free;
    Ok(wanted.min(DIR_BYTES_MAX.saturating_sub(ledger.bytes)).min(free / 2))
}

/// Writes whole batches of at most `room` bytes. Returns the offset of the first record that is not in the file.
fn write_copy(view: &View, from: Offset, file: &dyn File, room: u64) -> Result<Offset, KeepError> {
    let mut written = 0;
    let mut end = view.end();
    for segment in view.segments().iter().filter(|segment| segment.end() > from.0) {
        let start = segment.position_or_end(view.home(), from.0)?;
        let limit = start + (room - written);
        if segment.size() <= limit {
            written += copy_bytes(view, segment, start..segment.size(), file, written)?;
            continue;
        }
        let whole = segment.whole_batches(view.home(), start, limit, segment.size())?;
        end = Offset(segment.base());
        if let Some(whole) = whole.filter(|whole| whole.last > start) {
            written += copy_bytes(view, segment, start..whole.last, file, written)?;
            end = Offset(whole.next_offset.min(segment.end()));
        }
        break;
    }
    if written == 0 {
        return Err(KeepError::NoRoom);
    }
    // The truncation may reach the device at any time after this.
    file.sync()?;
    view.log_dir().disk().sync_dir(view.log_dir().path())?;
    Ok(end)
}

/// Copies `bytes` of a segment to the position `at` of `target`. Returns their number.
fn copy_bytes(view: &View, segment: &Segment, bytes: Range<u64>, target: &dyn File, at: u64) -> io::Result<u64> {
    let mut buffer = Vec::new();
    for position in bytes.clone().step_by(CHUNK_BYTES as usize) {
        buffer.resize((bytes.end - position).min(CHUNK_BYTES) as usize, 0);
        read_exact_at(&*segment.log_file(view.home())?, &mut buffer, position)?;
        write_all_at(target, &buffer, at + (position - bytes.start))?;
    }
    Ok(bytes.end - bytes.start)
}
