//! Whether a log directory has room for a write.
//!
//! A measurement of the free space grants an allowance, from which writes are paid without a system call. The write that
//! exceeds it measures again. A refusal therefore always rests on a fresh measurement, and ends as soon as there is space.

mod claim;
mod disk;
mod spares;

pub use claim::Claim;
pub(crate) use spares::Spares;

use super::LogDir;
use ottla_host::File;
use ottla_host::disk::{Space, write_all_at};
use ottla_host::reserves::Shortage;
use ottla_host::striped::Padded;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The part of the usable space that one measurement grants. Indexes and other directories take from the same space.
const ALLOWANCE_PART: u64 = 4;
/// An allowance of this size is not counted down, so that writers share no cache line. The periodic look comes in time.
const PLENTY: u64 = 2 << 30;
/// What a change of several files needs at most, if it must not stop halfway.
const HEADROOM_BYTES: u64 = 16 << 10;
const HEADROOM_DESCRIPTORS: usize = 6;

/// How long after a shortage space is freed in a hurry. The first freed bytes end the shortage, but not the danger.
const URGENCY: Duration = Duration::from_secs(60);
/// A smaller segment is not worth closing early.
const SMALL_SEGMENT_BYTES: u64 = 1 << 20;

/// The result of the last measurement.
#[derive(Debug, Default)]
pub(super) struct Room {
    is_scarce: AtomicBool,
    /// The monotonic time until which space is freed in a hurry, in nanoseconds.
    urgent_until: AtomicU64,
    /// See [`LogDir::copy_may_not_fit`]; 0 if the space is unknown.
    copy_bytes_max: AtomicU64,
    allowance: Padded<AtomicU64>,
}

/// The space of a log directory, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DirSpace {
    /// The figures of its file system.
    pub file_system: Space,
    /// What producers can still write. It is 0 exactly while their records are refused.
    pub usable: u64,
    /// The current size of the ballast.
    pub ballast: u64,
    /// What [`Claim::Copies`] can still write.
    for_copies: u64,
}

/// Returns what producers can write if the next write has `wanted` bytes. A rest that is too small for it counts as
/// nothing, unless the write is larger than the reserve.
fn usable(free: u64, reserve: u64, wanted: u64) -> u64 {
    let usable = free.saturating_sub(reserve);
    if usable < wanted.min(reserve) { 0 } else { usable }
}

impl LogDir {
    /// Returns whether the records of producers were refused at the last measurement or write.
    #[must_use]
    pub fn lacks_room(&self) -> bool {
        self.room.is_scarce.load(Ordering::Relaxed)
    }

    /// Returns whether the disk is full, or has just been, so that deletions and compactions should not wait.
    #[must_use]
    pub fn needs_room(&self) -> bool {
        self.lacks_room() || self.host.clock.monotonic().0 < self.room.urgent_until.load(Ordering::Relaxed)
    }

    pub(super) fn note_shortage(&self) {
        self.room.urgent_until.store((self.host.clock.monotonic() + URGENCY).0, Ordering::Relaxed);
    }

    /// Returns whether a segment is larger than the space that was usable at the last measurement.
    pub(crate) fn copy_may_not_fit(&self, segment_bytes: u64) -> bool {
        (1..segment_bytes).contains(&self.room.copy_bytes_max.load(Ordering::Relaxed))
    }

    /// Measures the free space. This may wait for the disk.
    pub fn measure_space(&self) -> io::Result<DirSpace> {
        self.measure_for(0)
    }

    /// Measures the free space, and replaces the spares that were given up. Call it every few seconds.
    pub fn keep_reserves(&self) -> io::Result<()> {
        let Space { free, total } = self.measure_space()?.file_system;
        let budget = self.host.reserves.disk(total);
        let grown = self.spares.grow_ballast(budget.ballast, free.saturating_sub(budget.reserve / 2));
        let inodes = if self.lacks_room() { Ok(()) } else { self.spares.hold_inodes() };
        self.spares.hold_descriptors().and(grown).and(inodes)
    }

    /// Checks that `bytes` may be written under `claim`, and counts them.
    ///
    /// # Errors
    /// ENOSPC if the space is kept for higher claims.
    pub fn admit(&self, claim: Claim, bytes: u64) -> io::Result<()> {
        let pay = |left: u64| left.checked_sub(bytes);
        if claim >= Claim::Coordination
            || self.room.allowance.load(Ordering::Relaxed) >= PLENTY
            || self.room.allowance.try_update(Ordering::Relaxed, Ordering::Relaxed, pay).is_ok()
        {
            return Ok(());
        }
        // If the file system has no figures, the write itself finds out.
        let Some(space) = self.measure_for(bytes).ok().filter(|space| space.file_system.total > 0) else {
            return Ok(());
        };
        let left = if claim == Claim::Records { space.usable } else { space.for_copies };
        if bytes <= left { Ok(()) } else { Err(Shortage::Space.into()) }
    }

    fn measure_for(&self, bytes: u64) -> io::Result<DirSpace> {
        let file_system = self.disk().space(&self.path)?;
        let budget = self.host.reserves.disk(file_system.total);
        let ballast = self.spares.ballast_bytes()?;
        let free = file_system.free.saturating_sub(budget.ballast.saturating_sub(ballast));
        // After a refusal, twice the reserve has to be free, so that a disk at the limit does not change its state all the time.
        let shown = usable(free, budget.reserve, if self.lacks_room() { budget.reserve } else { bytes });
        let usable = if shown > 0 && self.spares.still_refuses(shown.min(budget.reserve)) { 0 } else { shown };
        let has_figures = file_system.total > 0;
        let allowance = if has_figures { usable.saturating_sub(bytes) / ALLOWANCE_PART } else { PLENTY };
        self.room.allowance.store(allowance, Ordering::Relaxed);
        let is_scarce = has_figures && usable == 0;
        if has_figures {
            self.room.copy_bytes_max.store(shown.max(SMALL_SEGMENT_BYTES), Ordering::Relaxed);
        }
        if is_scarce {
            self.note_shortage();
        }
        let dir = self.path.display();
        match (self.room.is_scarce.swap(is_scarce, Ordering::Relaxed), is_scarce) {
            (false, true) if shown > 0 => tracing::warn!(
                %dir, free = file_system.free,
                "the disk takes no new files although it has free space: records are refused; check its inodes and quotas"
            ),
            (false, true) => tracing::warn!(
                %dir, free = file_system.free,
                "the disk is nearly full: records are refused, and replicas in sync on other brokers take over; free some space"
            ),
            (true, false) => tracing::info!(%dir, free = file_system.free, "the disk has room again"),
            (false, false) | (true, true) => {}
        }
        Ok(DirSpace { file_system, usable, ballast, for_copies: free.saturating_sub(budget.reserve / 2) })
    }

    /// Notes that the disk has refused an append.
    pub(crate) fn has_no_room(&self) {
        self.spares.note_refusal();
        self.room.allowance.store(0, Ordering::Relaxed);
        self.room.is_scarce.store(true, Ordering::Relaxed);
    }

    /// Writes all of `bytes` to a file of this directory, and gives up as much ballast for them as `claim` may.
    pub fn write_all_at(&self, claim: Claim, file: &dyn File, bytes: &[u8], at: u64) -> io::Result<()> {
        self.spares.retry(claim, || write_all_at(file, bytes, at))
    }

    /// Checks that a truncation will find space and descriptors. One that failed halfway would take the directory offline.
    pub fn check_headroom(&self, claim: Claim) -> io::Result<()> {
        self.check_spares(claim)?;
        let open_all =
            || (0..HEADROOM_DESCRIPTORS).map(|_| self.spares.any_descriptor()).collect::<io::Result<Vec<_>>>();
        only_shortage(self.spares.retry(Claim::Records, open_all).map(drop))
    }

    /// Checks that the spares suffice to write one small file. Unless something is short, this takes no system call.
    pub(crate) fn check_spares(&self, claim: Claim) -> io::Result<()> {
        if self.lacks_room() && self.disk().space(&self.path)?.free + self.spares.ballast_for(claim)? < HEADROOM_BYTES {
            return Err(Shortage::Space.into());
        }
        only_shortage(self.spares.retry(Claim::Records, || self.spares.hold_descriptors()))
    }
}

/// Drops other errors of a probe, such as the missing file of a directory that is not formatted.
fn only_shortage(probed: io::Result<()>) -> io::Result<()> {
    probed.or_else(|error| if Shortage::of(&error).is_some() { Err(error) } else { Ok(()) })
}
