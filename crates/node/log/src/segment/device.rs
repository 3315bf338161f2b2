//! Reads a file from the device and bypasses the page cache, because after a failed sync the page cache may mark lost
//! pages as clean.

use ottla_host::File;
use ottla_host::disk::{read_exact_at, write_all_at};
use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;
use std::sync::Arc;

/// Positions and lengths of reads must be multiples of this number of bytes.
const UNIT: u64 = 4096;

/// Bytes compared at once.
const COMPARED: usize = 256 << 10;

/// A file opened as `Durable`, which can be read at any position. Writes are refused.
#[derive(Debug)]
pub(crate) struct FromDevice(pub(crate) Arc<dyn File>);

impl FromDevice {
    /// Copies the content of the device into the page cache up to `end`; `memory` is the same file, opened through the
    /// page cache. The page cache may still contain data that the device has lost. The device may still contain
    /// truncated data, whose batches begin at other positions.
    pub(crate) fn correct(&self, memory: &dyn File, end: u64) -> io::Result<()> {
        let length = usize::try_from(end).unwrap_or(COMPARED).min(COMPARED);
        let (mut true_bytes, mut held) = (vec![0; length], vec![0; length]);
        let mut at = 0;
        while at < end {
            let count = usize::try_from(end - at).unwrap_or(length).min(length);
            read_exact_at(self, &mut true_bytes[..count], at)?;
            read_exact_at(memory, &mut held[..count], at)?;
            if true_bytes[..count] != held[..count] {
                write_all_at(memory, &true_bytes[..count], at)?;
            }
            at += count as u64;
        }
        Ok(())
    }
}

impl File for FromDevice {
    fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        let from = at / UNIT * UNIT;
        let skipped = (at - from) as usize;
        let length = (skipped + buffer.len()).next_multiple_of(UNIT as usize);
        let mut bytes = vec![0; length + UNIT as usize];
        let start = bytes.as_ptr().align_offset(UNIT as usize);
        let read = self.0.read_at(&mut bytes[start..start + length], from)?;
        let found = read.saturating_sub(skipped).min(buffer.len());
        buffer[..found].copy_from_slice(&bytes[start + skipped..start + skipped + found]);
        Ok(found)
    }

    fn write_at(&self, _: &[IoSlice<'_>], _: u64) -> io::Result<usize> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn reserve(&self, _: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync()
    }

    fn start_writeback(&self, _: u64, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn read_ahead(&self, _: u64, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn is_cached(&self, _: u64, _: u64) -> bool {
        false
    }

    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        None
    }
}
