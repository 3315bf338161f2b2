//! The pages of files that this process has mapped: its program and libraries.

use crate::real::syscall;
use std::fs;
use std::io;
use std::ops::Range;

/// Unmaps the unchanged pages of the program and its libraries. Linux maps each again when it is used.
///
/// A start runs through much code once, and Linux maps 64 KiB around every instruction. Those pages stay in the page cache,
/// but no longer count as resident, and Linux can drop them without a search for their mappings.
///
/// # Errors
/// `/proc` is not mounted, or the pages are locked in memory.
pub fn unmap_program_pages() -> io::Result<()> {
    let maps = fs::read_to_string("/proc/self/smaps")?;
    unchanged_files(&maps).into_iter().try_for_each(syscall::unmap_pages)
}

/// Returns the read-only mappings of files that have no page of their own. A page that was changed before it became
/// read-only, by a relocation or a debugger, is anonymous or in swap.
fn unchanged_files(smaps: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut candidate = None;
    for line in smaps.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            ["Anonymous:" | "Swap:", size, "kB"] if size != "0" => candidate = None,
            // The last line of a mapping.
            ["VmFlags:", ..] => found.extend(candidate.take()),
            [range, "r--p" | "r-xp", _, _, inode, ..] if inode != "0" => candidate = addresses(range),
            _ => {}
        }
    }
    found
}

fn addresses(range: &str) -> Option<Range<usize>> {
    let (start, end) = range.split_once('-')?;
    Some(usize::from_str_radix(start, 16).ok()?..usize::from_str_radix(end, 16).ok()?)
}

#[cfg(test)]
mod tests {
    use super::unchanged_files;

    #[test]
    fn only_read_only_files_without_own_pages_are_unmapped() {
        let mapping = |head: &str, anonymous: u32, swap: u32| {
            format!("{head}\nRss: 64 kB\nAnonymous: {anonymous} kB\nSwap: {swap} kB\nVmFlags: rd mr mw me\n")
        };
        let smaps = [
            mapping("1000-2000 r--p 00000000 fe:00 17 /opt/my programs/ottla", 0, 0),
            mapping("2000-3000 r-xp 00001000 fe:00 17 /opt/my programs/ottla", 0, 0),
            mapping("3000-4000 r--p 00002000 fe:00 17 /opt/my programs/ottla", 4, 0),
            mapping("4000-5000 r--p 00003000 fe:00 17 /opt/my programs/ottla", 0, 4),
            mapping("5000-6000 rw-p 00004000 fe:00 17 /opt/my programs/ottla", 0, 0),
            mapping("6000-7000 r-xp 00000000 00:00 0 [vdso]", 0, 0),
        ];
        assert_eq!(unchanged_files(&smaps.concat()), [0x1000..0x2000, 0x2000..0x3000]);
    }
}
