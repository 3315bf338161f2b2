//! Fetches the names of collations, and the characters of legacy character sets, from the server.

use crate::connection::{hex, unhex};
use crate::mysql::server::{Link, ServerKind};
use crate::mysql::types::{Charset, CharsetTable};
use ottla_connector::{Done, Fault};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

type Bytes = &'static [RangeInclusive<u8>];

const LEAD: RangeInclusive<u8> = 0x81..=0xFE;
const DIGIT: RangeInclusive<u8> = 0x30..=0x39;
/// The starts and the ends of the sequences of one to four bytes that can be characters.
#[expect(clippy::single_range_in_vec_init, reason = "each range stands for one byte of a sequence")]
const SEQUENCES: [(Bytes, Bytes); 4] = [
    (&[], &[0..=0xFF]),
    (&[LEAD], &[0x40..=0xFE]),
    (&[0x8F..=0x8F, 0xA1..=0xFE], &[0xA1..=0xFE]),
    (&[0x81..=0x84, DIGIT], &[LEAD, DIGIT]),
];

#[derive(Default)]
pub(super) struct Charsets {
    /// The character set of each collation.
    names: BTreeMap<usize, String>,
    legacy: BTreeMap<String, Charset>,
}

impl Charsets {
    pub(super) async fn name(&mut self, link: &mut Link, collation: Option<usize>) -> Done<Option<String>> {
        let Some(collation) = collation else { return Ok(None) };
        // MariaDB lists the collations that it has added since 10.10 only in the second table.
        let count = if link.server.kind == ServerKind::MariaDb { 2 } else { 1 };
        for table in &["collations", "collation_character_set_applicability"][..count] {
            if !self.names.contains_key(&collation) {
                let rows = link.rows(&format!("SELECT id, character_set_name FROM information_schema.{table}")).await?;
                self.names.extend(rows.into_iter().filter_map(|[id, name]| Some((id.parse().ok()?, name))));
            }
        }
        let unknown =
            || Fault::Stuck(format!("the binlog has the collation {collation}, which the server does not list"));
        self.names.get(&collation).cloned().map(Some).ok_or_else(unknown)
    }

    pub(super) async fn get(&mut self, link: &mut Link, name: Option<&str>) -> Done<Charset> {
        let name = name.unwrap_or("binary");
        if let Some(known) = Charset::unicode(name).or_else(|| self.legacy.get(name).cloned()) {
            return Ok(known);
        }
        let charset = Charset::Table(CharsetTable::new(characters(link, name).await?).into());
        self.legacy.insert(name.to_owned(), charset.clone());
        Ok(charset)
    }
}

/// Lets the server convert each sequence that can be a character. Invalid ones become null, empty or a question mark.
async fn characters(link: &mut Link, name: &str) -> Done<Vec<(Vec<u8>, char)>> {
    let [bytes_max] = link
        .row(&format!("SELECT maxlen FROM information_schema.character_sets WHERE character_set_name = '{name}'"))
        .await?;
    let mut characters = Vec::new();
    for (starts, ends) in SEQUENCES.into_iter().take(bytes_max.parse()?) {
        let query = format!(
            "SELECT HEX(code), CONVERT(CONVERT(code USING {name}) USING utf8mb4) \
             FROM (SELECT CONCAT(starts.part, ends.part) AS code FROM ({}) AS starts, ({}) AS ends) AS codes",
            parts(starts),
            parts(ends)
        );
        for [code, text] in link.rows(&query).await? {
            if let (Some(bytes), Ok(character)) = (unhex(&code), text.parse::<char>())
                && (character != '?' || bytes == b"?")
            {
                characters.push((bytes, character));
            }
        }
    }
    Ok(characters)
}

/// Returns a query for all sequences that have a byte of each range.
fn parts(ranges: Bytes) -> String {
    let longer = |shorter: Vec<Vec<u8>>, range: &RangeInclusive<u8>| {
        shorter.iter().flat_map(|start| range.clone().map(move |byte| [start, &[byte][..]].concat())).collect()
    };
    let selects = ranges
        .iter()
        .fold(vec![Vec::new()], longer)
        .into_iter()
        .map(|part| format!("SELECT x'{}' AS part", hex(&part)));
    selects.collect::<Vec<_>>().join(" UNION ALL ")
}
