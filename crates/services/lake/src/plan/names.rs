//! The names of the files that Ottla writes. No file with another form of name is ever deleted.
//!
//! Some stores take only manifests whose names have the form of Iceberg's library. Ours have it, with a UUID of version 8
//! that begins with [`MARK`], and with the time in place of a number.

const PREFIX: &str = "ottla-";
/// The first group of the UUID in the name of a manifest or a manifest list.
const MARK: &str = "0771a000";
const TIME_DIGITS: usize = 13;

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Rows,
    Deletes,
    Manifest,
    ManifestList,
}

/// Returns a name in the table's folder. The names of data files sort by their time.
pub(crate) fn name(kind: Kind, now_ms: i64, random: u128) -> String {
    let time = format!("{:0TIME_DIGITS$}", now_ms.max(0));
    let hex = format!("{random:032x}");
    let uuid = || format!("{MARK}-{}-8{}-8{}-{}", &hex[10..14], &hex[14..17], &hex[17..20], &hex[20..]);
    match kind {
        Kind::Rows => format!("data/{PREFIX}{time}-{hex}.parquet"),
        Kind::Deletes => format!("data/{PREFIX}{time}-{hex}-deletes.parquet"),
        Kind::Manifest => format!("metadata/{}-m{time}.avro", uuid()),
        Kind::ManifestList => format!("metadata/snap-{time}-0-{}.avro", uuid()),
    }
}

/// Returns when a file was written, or None if its name is not one of ours.
pub(crate) fn written_ms(path: &str) -> Option<i64> {
    let name = path.rsplit('/').next()?;
    let time = match name.strip_suffix(".avro") {
        Some(stem) => time_of_manifest(stem),
        None => time_of_data(name.strip_suffix(".parquet")?),
    };
    time.filter(|time| time.len() == TIME_DIGITS && time.bytes().all(|byte| byte.is_ascii_digit()))?.parse().ok()
}

fn time_of_data(stem: &str) -> Option<&str> {
    let (time, random) = stem.strip_suffix("-deletes").unwrap_or(stem).strip_prefix(PREFIX)?.split_once('-')?;
    is_hex(random, 32).then_some(time)
}

fn time_of_manifest(stem: &str) -> Option<&str> {
    match stem.strip_prefix("snap-") {
        Some(rest) => rest.split_once("-0-").filter(|(_, uuid)| is_marked(uuid)).map(|(time, _)| time),
        None => stem.split_once("-m").filter(|(uuid, _)| is_marked(uuid)).map(|(_, time)| time),
    }
}

fn is_marked(uuid: &str) -> bool {
    let [MARK, second, version, variant, last] = uuid.split('-').collect::<Vec<_>>()[..] else { return false };
    [second, version, variant].iter().all(|group| is_hex(group, 4)) && version.starts_with('8') && is_hex(last, 12)
}

fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::{Kind, MARK, name, written_ms};

    #[test]
    fn only_our_exact_names_have_a_time() {
        for kind in [Kind::Rows, Kind::Deletes, Kind::Manifest, Kind::ManifestList] {
            let ours = name(kind, 5, 7);
            assert_eq!(written_ms(&ours), Some(5), "{ours}");
            for foreign in [format!("{ours}.bak"), ours.replace('/', "/copy-of-"), ours.replace("0000000000005", "5")] {
                assert_eq!(written_ms(&foreign), None, "{foreign}");
            }
        }
        assert_eq!(written_ms("data/ottla-5-a.parquet"), None);
        let of_the_library = format!("metadata/snap-1700000000000-0-{MARK}-0000-4000-8000-000000000007.avro");
        assert_eq!(written_ms(&of_the_library), None);
    }
}
