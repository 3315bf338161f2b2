//! The families of servers whose table maps differ.

use super::{Damaged, Storage};

/// The server that has written a binlog file. After an upgrade, it differs from the one that sends the file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Release {
    /// Up to 8.0.21, which writes no sign for a YEAR.
    EarlyMySql,
    MySql,
    MariaDb,
}

impl Release {
    /// Reads a version such as `8.0.20-log`.
    pub(crate) fn of(version: &[u8]) -> Result<Release, Damaged> {
        let version = String::from_utf8_lossy(version);
        if version.contains("MariaDB") {
            return Ok(Release::MariaDb);
        }
        let numbers = version.split(|character: char| !character.is_ascii_digit()).take(3);
        match numbers.map(str::parse).collect::<Result<Vec<u32>, _>>().as_deref() {
            Ok(&[major, minor, patch]) if [major, minor, patch] < [8, 0, 22] => Ok(Release::EarlyMySql),
            Ok([_, _, _]) => Ok(Release::MySql),
            Ok(_) | Err(_) => Err(Damaged("its server's version cannot be read")),
        }
    }

    /// Returns whether a table map has a sign for such a column.
    pub(super) fn has_sign(self, storage: Storage) -> bool {
        matches!(storage, Storage::Integer(_) | Storage::Float | Storage::Double | Storage::Decimal { .. })
            || (storage == Storage::Year && self != Release::EarlyMySql)
    }

    /// Returns whether a table map lists such a column among those of text.
    pub(super) fn has_collation(self, storage: Storage) -> bool {
        matches!(storage, Storage::Char(_) | Storage::VarChar(_) | Storage::Blob { .. } | Storage::Vector { .. })
            || (matches!(storage, Storage::Geometry { .. }) && self == Release::MariaDb)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mysql_signs_a_year_from_8_0_22_on() {
        let of = |version: &str| Release::of(version.as_bytes()).ok();
        assert_eq!(["5.7.44-log", "8.0.3", "8.0.21-12\0\0"].map(of), [Some(Release::EarlyMySql); 3]);
        assert_eq!(["8.0.22", "8.1.0-commercial", "26.7.0"].map(of), [Some(Release::MySql); 3]);
        assert_eq!(["10.11.6-MariaDB-log", "8.0", ""].map(of), [Some(Release::MariaDb), None, None]);
    }
}
