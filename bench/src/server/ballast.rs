//! Keeps memory in use between runs, as it is on a server that has run for a while.
//!
//! A virtual machine returns memory to its host once it has been free for two seconds. Taking such a page again costs up to
//! thirty times as much, and the server that writes next pays for it. Linux hands out the pages that were freed last first.
//! So the ballast holds pages between runs, and frees them in small pieces just before a server needs them.

use std::fs::File;
use std::num::NonZeroU64;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use rustix::fs::Advice;

use super::process::bytes_of;
use crate::failure::{Doing, Result, said};
use crate::protocol::link::send_file;

/// Bytes that are taken or freed at once.
const PIECE: u64 = 16 << 20;
/// Freed memory that is kept ready during a run. It lasts for several times `LOOK_EVERY`.
const READY: u64 = 200 << 20;
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The cached pages of a file of holes. They need no disk, and the kernel can drop them if memory is short.
pub(crate) struct Ballast {
    holes: File,
    size: u64,
    /// The pages before this position are freed.
    freed: u64,
}

impl Ballast {
    /// Makes the file in `folder` and takes its pages, which can last several seconds for each gigabyte.
    pub(crate) fn new(folder: &Path, gigabytes: f64) -> Result<Ballast> {
        let holes = File::create_new(folder.join("ballast")).doing("create the ballast")?;
        let size = (gigabytes * 1e9) as u64 / PIECE * PIECE;
        holes.set_len(size).doing("extend the ballast")?;
        let mut ballast = Ballast { holes, size, freed: size };
        ballast.regrow()?;
        Ok(ballast)
    }

    /// Runs `work`, and frees as much memory as the machine takes meanwhile.
    pub(crate) fn lend<T>(&mut self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let level = free_bytes()? + READY;
        let is_done = AtomicBool::new(false);
        self.free_up_to(level)?;
        std::thread::scope(|scope| {
            let lender = scope.spawn(|| -> Result<()> {
                while !is_done.load(Relaxed) && self.freed < self.size {
                    std::thread::sleep(LOOK_EVERY);
                    self.free_up_to(level)?;
                }
                Ok(())
            });
            let result = work();
            is_done.store(true, Relaxed);
            lender.join().map_err(|_| said("the thread of the ballast panicked"))??;
            result
        })
    }

    /// Takes the freed pages again. That is cheap right after the files of a run were deleted.
    pub(crate) fn regrow(&mut self) -> Result<()> {
        let nowhere = File::options().write(true).open("/dev/null").doing("open /dev/null")?;
        send_file(&nowhere, &self.holes, 0, self.freed as usize)?;
        self.freed = 0;
        Ok(())
    }

    fn free_up_to(&mut self, level: u64) -> Result<()> {
        let lacking = level.saturating_sub(free_bytes()?) / PIECE * PIECE;
        if let Some(length) = NonZeroU64::new(lacking.min(self.size - self.freed)) {
            rustix::fs::fadvise(&self.holes, self.freed, Some(length), Advice::DontNeed).doing("free ballast")?;
            self.freed += length.get();
        }
        Ok(())
    }
}

fn free_bytes() -> Result<u64> {
    let facts = std::fs::read_to_string("/proc/meminfo").doing("read /proc/meminfo")?;
    bytes_of(&facts, "MemFree:").ok_or_else(|| said("/proc/meminfo names no MemFree"))
}
