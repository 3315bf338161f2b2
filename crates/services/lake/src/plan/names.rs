//! The names of the files that Ottla writes. Each has a hash of its table's UUID, because several tables can share a folder:
//! a table that is renamed in a catalog keeps its own, and the next table of that name gets it too.
//!
//! Some stores take only manifests whose names have the form of Iceberg's library. Ours have it, with a UUID of version 8
//! that begins with [`MARK`], and with the time in place of a number. If its fourth group begins with 9, its last group is the hash.

use twox_hash::XxHash3_64;

const PREFIX: &str = "ottla-";
/// The first group of the UUID in the name of a manifest or a manifest list.
const MARK: &str = "0771a000";
const TIME_DIGITS: usize = 13;
const TABLE_DIGITS: usize = 12;

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Rows,
    Deletes,
    Manifest,
    ManifestList,
}

/// For which table a file was written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Ownership {
    Own,
    /// Ottla has written it, but its name has no table. Only a snapshot shows whose it is.
    Unmarked,
    /// It is that of another table or of another program.
    Foreign,
}

struct Parsed<'a> {
    time: &'a str,
    table: Option<&'a str>,
}

/// Returns a name in the table's folder. The names of data files sort by their time.
pub(crate) fn name(kind: Kind, table_uuid: &str, now_ms: i64, random: u128) -> String {
    let time = format!("{:0TIME_DIGITS$}", now_ms.max(0));
    let hex = format!("{random:032x}");
    let table = hash(table_uuid);
    let uuid = || format!("{MARK}-{}-8{}-9{}-{table}", &hex[22..26], &hex[26..29], &hex[29..]);
    match kind {
        Kind::Rows => format!("data/{PREFIX}{time}-{table}-{hex}.parquet"),
        Kind::Deletes => format!("data/{PREFIX}{time}-{table}-{hex}-deletes.parquet"),
        Kind::Manifest => format!("metadata/{}-m{time}.avro", uuid()),
        Kind::ManifestList => format!("metadata/snap-{time}-0-{}.avro", uuid()),
    }
}

/// Returns when a file was written, or None if its name is not one of ours.
pub(crate) fn written_ms(path: &str) -> Option<i64> {
    parse(path)?.time.parse().ok()
}

pub(crate) fn ownership(path: &str, table_uuid: &str) -> Ownership {
    match parse(path).map(|parsed| parsed.table) {
        Some(Some(table)) if table == hash(table_uuid) => Ownership::Own,
        Some(None) => Ownership::Unmarked,
        Some(Some(_)) | None => Ownership::Foreign,
    }
}

fn hash(table_uuid: &str) -> String {
    format!("{:0TABLE_DIGITS$x}", XxHash3_64::oneshot(table_uuid.as_bytes()) >> (64 - 4 * TABLE_DIGITS))
}

fn parse(path: &str) -> Option<Parsed<'_>> {
    let name = path.rsplit('/').next()?;
    let parsed = match name.strip_suffix(".avro") {
        Some(stem) => parse_manifest(stem),
        None => parse_data(name.strip_suffix(".parquet")?),
    };
    parsed.filter(|Parsed { time, .. }| time.len() == TIME_DIGITS && time.bytes().all(|byte| byte.is_ascii_digit()))
}

fn parse_data(stem: &str) -> Option<Parsed<'_>> {
    let (time, rest) = stem.strip_suffix("-deletes").unwrap_or(stem).strip_prefix(PREFIX)?.split_once('-')?;
    match rest.split_once('-') {
        Some((table, random)) => is_hex(random, 32).then_some(Parsed { time, table: Some(table) }),
        None => is_hex(rest, 32).then_some(Parsed { time, table: None }),
    }
}

fn parse_manifest(stem: &str) -> Option<Parsed<'_>> {
    match stem.strip_prefix("snap-") {
        Some(rest) => rest.split_once("-0-").and_then(|(time, uuid)| parse_uuid(uuid, time)),
        None => stem.split_once("-m").and_then(|(uuid, time)| parse_uuid(uuid, time)),
    }
}

fn parse_uuid<'a>(uuid: &'a str, time: &'a str) -> Option<Parsed<'a>> {
    let [MARK, second, version, variant, last] = uuid.split('-').collect::<Vec<_>>()[..] else { return None };
    let is_uuid = [second, version, variant].iter().all(|group| is_hex(group, 4)) && is_hex(last, TABLE_DIGITS);
    (is_uuid && version.starts_with('8')).then_some(Parsed { time, table: variant.starts_with('9').then_some(last) })
}

fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::{Kind, MARK, Ownership, name, ownership, written_ms};

    #[test]
    fn only_our_exact_names_have_a_time() {
        for kind in [Kind::Rows, Kind::Deletes, Kind::Manifest, Kind::ManifestList] {
            let ours = name(kind, "a", 5, 7);
            assert_eq!(["a", "b"].map(|table| ownership(&ours, table)), [Ownership::Own, Ownership::Foreign]);
            assert_eq!(written_ms(&ours), Some(5), "{ours}");
            for foreign in [format!("{ours}.bak"), ours.replace('/', "/copy-of-"), ours.replace("0000000000005", "5")] {
                assert_eq!(written_ms(&foreign), None, "{foreign}");
            }
        }
        assert_eq!(written_ms("data/ottla-5-a.parquet"), None);
        for unmarked in
            [format!("ottla-{:013}-{:032}.parquet", 5, 7), format!("{MARK}-0000-8000-8000-{:012}-m{:013}.avro", 7, 5)]
        {
            assert_eq!(ownership(&unmarked, "a"), Ownership::Unmarked, "{unmarked}");
        }
        let of_the_library = format!("metadata/snap-1700000000000-0-{MARK}-0000-4000-8000-000000000007.avro");
        assert_eq!(written_ms(&of_the_library), None);
    }
}
