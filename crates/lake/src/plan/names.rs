//! The names of the files that Ottla writes. No file with another form of name is ever deleted.

const PREFIX: &str = "ottla-";

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Rows,
    Deletes,
    Manifest,
    ManifestList,
}

const KINDS: [(&str, &str); 4] =
    [("data", ".parquet"), ("data", "-deletes.parquet"), ("metadata", "-manifest.avro"), ("metadata", "-list.avro")];

/// Returns a name in the table's folder. Names sort by their time.
pub(crate) fn name(kind: Kind, now_ms: i64, random: u128) -> String {
    let (folder, ending) = KINDS[kind as usize];
    format!("{folder}/{PREFIX}{:013}-{random:032x}{ending}", now_ms.max(0))
}

/// Returns when a file was written, or None if its name is not one of ours.
pub(crate) fn written_ms(path: &str) -> Option<i64> {
    let (time, rest) = path.rsplit('/').next()?.strip_prefix(PREFIX)?.split_once('-')?;
    let (random, ending) = rest.split_at_checked(32)?;
    let is_ours =
        random.bytes().all(|byte| byte.is_ascii_hexdigit()) && KINDS.iter().any(|(_, known)| *known == ending);
    time.parse().ok().filter(|_| is_ours && time.len() == 13)
}

#[cfg(test)]
mod tests {
    use super::{Kind, name, written_ms};

    #[test]
    fn only_our_exact_names_have_a_time() {
        let ours = name(Kind::Deletes, 5, 7);
        assert_eq!(written_ms(&ours), Some(5));
        for foreign in
            [format!("{ours}.bak"), ours.replace("ottla", "copy-of-ottla"), "data/ottla-5-a.parquet".to_owned()]
        {
            assert_eq!(written_ms(&foreign), None, "{foreign}");
        }
    }
}
