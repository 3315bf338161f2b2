//! Which files are written again as one.

use std::ops::Range;

/// So many files of one size class become one.
const FAN_IN: usize = 8;
/// The most bytes of a merged file. A file with half of them is left alone.
const FILE_BYTES_MAX: i64 = 128 << 20;
/// A file with deleted rows is rewritten at this age, so that their bytes leave the store.
const DELETED_AGE_MS: i64 = 7 * 24 * 3_600_000;
/// More delete files than these in a partition become one.
pub(crate) const DELETE_FILES_MAX: usize = 8;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate {
    pub(crate) rows: i64,
    pub(crate) deleted: i64,
    pub(crate) bytes: i64,
    pub(crate) age_ms: i64,
}

impl Candidate {
    fn class(&self) -> u32 {
        (self.rows - self.deleted).max(1).ilog(FAN_IN as i64)
    }

    fn is_full(&self) -> bool {
        self.bytes >= FILE_BYTES_MAX / 2
    }

    fn is_worn(&self) -> bool {
        self.deleted > 0 && (self.deleted * 10 >= self.rows * 3 || self.age_ms >= DELETED_AGE_MS)
    }
}

/// Returns the neighbours that are merged, among the files of one partition from the oldest on. Each range is one new file.
///
/// The files up to the last one of the largest class count as that class. At most seven files of each class therefore
/// remain, however the sizes of commits vary.
pub(crate) fn groups(files: &[Candidate]) -> Vec<Range<usize>> {
    let mut groups = Vec::new();
    let mut start = 0;
    while start < files.len() {
        let open = files[start..].iter().take_while(|file| !file.is_full());
        let end = start + 1 + open.enumerate().max_by_key(|(_, file)| file.class()).map_or(0, |(last, _)| last);
        while let Some(length) = first_group(&files[start..end]) {
            groups.push(start..start + length);
            start += length;
        }
        groups.extend((start..end).filter(|at| files[*at].is_worn()).map(|at| at..at + 1));
        start = end;
    }
    groups
}

fn first_group(files: &[Candidate]) -> Option<usize> {
    let mut bytes = 0;
    let fitting = files.iter().take(FAN_IN).take_while(|file| {
        bytes += file.bytes;
        bytes <= FILE_BYTES_MAX
    });
    let length = fitting.count();
    (length == FAN_IN || (length > 1 && length < files.len())).then_some(length)
}

#[cfg(test)]
mod tests {
    use super::{Candidate, groups};

    fn file(rows: i64) -> Candidate {
        Candidate { rows, deleted: 0, bytes: rows * 100, age_ms: 0 }
    }

    #[test]
    fn few_files_remain_however_the_sizes_of_commits_vary() {
        let mut files = Vec::new();
        for commit in 0..10_000 {
            files.push(file([1, 90, 3, 1, 20][commit % 5]));
            while let Some(group) = groups(&files).pop() {
                let rows = files[group.clone()].iter().map(|file| file.rows).sum();
                files.splice(group, [file(rows)]);
            }
            assert!(files.len() <= 40, "{} files after {commit} commits", files.len());
        }
    }

    #[test]
    fn full_file_is_rewritten_only_for_its_deleted_rows() {
        let full = file(1_000_000);
        assert!(groups(&[full; 9]).is_empty());
        assert_eq!(
            groups(&[full, Candidate { deleted: 300_000, ..full }, Candidate { deleted: 1, ..full }]),
            vec![1..2; 1]
        );
        assert_eq!(groups(&[file(500_000); 5]), [0..2, 2..4]);
    }
}
