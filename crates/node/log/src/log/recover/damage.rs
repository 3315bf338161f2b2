//! Damage found after a clean shutdown, or in a closed segment below the recovery point. No write was torn there, so the bytes
//! were acknowledged records and are kept.
//!
//! The damaged segment is closed as it is, and the log continues at its former end, so no offset is used twice. An
//! empty file `BASE.damaged-SIZE` marks the segment. Without it, a start after a crash would take the damage for a torn
//! write and truncate the log there. The mark applies only while the segment has that size.
//!
//! A follower that can fetch the records again truncates new damage in its last segment; see [`Opening::can_refetch`].

use super::{Opening, Stored};
use crate::dir::boot::LastEnd;
use crate::dir::names::FileKind;
use crate::home::Home;
use crate::log::active::Active;
use crate::segment::Segment;
use ottla_host::disk::Open;
use ottla_wire::ids::Offset;
use std::io;

const MARK: &str = ".damaged-";

/// Returns the name of the mark for the segment at `base` with `size` bytes.
pub(in crate::log) fn mark_name(base: i64, size: u64) -> String {
    format!("{base:020}{MARK}{size}")
}

/// Sets `written_end` of the segments that cannot contain a torn write. Removes marks that no longer apply, and returns
/// the base offsets of the marked segments.
pub(super) fn protect(
    home: &Home,
    names: &[String],
    stored: &mut [Stored],
    opening: Opening,
) -> io::Result<Vec<Offset>> {
    let mut marked = Vec::new();
    let mut marks: Vec<&String> = names.iter().filter(|name| name.contains(MARK)).collect();
    for segment in stored {
        let is_marked = marks.extract_if(.., |name| **name == mark_name(segment.base, segment.size)).count() > 0;
        marked.extend(is_marked.then_some(Offset(segment.base)));
        let is_last = segment.next_base == i64::MAX;
        let is_refetched = is_last && opening.can_refetch;
        // A truncated log accepts no appends until its lowered recovery point is durable, so that point is never too high.
        let was_synced = segment.next_base <= opening.recovery_point.0;
        if is_marked || was_synced || (opening.last_end == LastEnd::Clean && !is_refetched) {
            segment.written_end = Some(if is_last { opening.recovery_point.0 } else { segment.next_base });
        }
    }
    for name in marks {
        home.disk().remove_file(&home.path().join(name))?;
    }
    Ok(marked)
}

/// Marks a damaged segment and returns it as a closed one that ends at `end`. `valid` is its part before the damage.
/// If it is the last segment, this creates the file of the next one. Fails if `end` cannot be the end of the segment.
pub(super) fn keep(home: &Home, stored: Stored, mut valid: Active, end: i64) -> io::Result<Segment> {
    let (offset, position) = (valid.segment.end(), valid.segment.size());
    let (path, bytes) = (home.file_path(stored.base, FileKind::Log), stored.size - position);
    home.disk().open(&home.path().join(mark_name(stored.base, stored.size)), Open::Create)?;
    home.disk().sync_dir(&home.path())?;
    if end <= offset {
        let text = format!(
            "{} is damaged at byte {position} (offset {offset}) after a clean shutdown, and its last offset is \
             unknown; restore the file, or truncate it to {position} bytes to give up the {bytes} bytes from there on",
            path.display()
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    valid.seal(home)?;
    if stored.next_base == i64::MAX {
        home.disk().open(&home.file_path(end, FileKind::Log), Open::Create)?;
        home.disk().sync_dir(&home.path())?;
    }
    tracing::error!(
        file = %path.display(), position, bytes, first_offset = offset, last_offset = end - 1,
        "damaged segment kept; consumers cannot read these offsets. Check the disk. Unless another replica has them, \
         restore the file, or truncate it at this position to give them up"
    );
    Ok(Segment::closed(stored.base, stored.size, end))
}
