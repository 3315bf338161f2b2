//! Digests of names, keys and rows. Offsets store them, so they are the same in every process.

use crate::changes::database::Row;
use crate::changes::table::{Column, Table, TableId};
use ottla_connector::Value;
use sha2::{Digest, Sha256};

pub(super) fn of_name(table: &TableId) -> u64 {
    let mut hasher = Sha256::new();
    [&table.namespace, &table.name].into_iter().for_each(|name| add_bytes(&mut hasher, b's', name.as_bytes()));
    finish(hasher) as u64
}

/// Returns a digest that is equal for the values of a row in a query and in the log.
pub(super) fn of_values<'a>(values: impl Iterator<Item = (&'a Column, &'a Value)>) -> u128 {
    let mut hasher = Sha256::new();
    for (column, value) in values {
        // MySQL's queries and its binlog write these two types differently.
        match (value.as_str(), column.schema.as_ref().and_then(|schema| schema.name.as_deref())) {
            (Some(text), Some("io.debezium.time.ZonedTimestamp")) => {
                let short = if text.contains('.') { text.trim_end_matches(['Z', '0']) } else { text };
                add_bytes(&mut hasher, b's', short.trim_end_matches(['Z', '.']).as_bytes());
            }
            (Some(text), Some("io.debezium.data.Json")) => {
                add_bytes(&mut hasher, b's', text.replace(' ', "").as_bytes())
            }
            _ => add(&mut hasher, value),
        }
    }
    finish(hasher)
}

/// Returns a sum of the keys, or else of the whole rows, that does not depend on their order.
pub(super) fn checksum(table: &Table, rows: &[Row]) -> u64 {
    let of_row = |row: &Row| {
        let mut hasher = Sha256::new();
        let values = row.iter().enumerate().filter(|(at, _)| table.key.is_empty() || table.key.contains(at));
        values.for_each(|(_, value)| add(&mut hasher, value));
        finish(hasher) as u64
    };
    rows.iter().map(of_row).fold(0, u64::wrapping_add)
}

/// An integer keeps its digest if its column is widened.
fn add(hasher: &mut Sha256, value: &Value) {
    match (value, value.as_i64()) {
        (_, Some(number)) => add_bytes(hasher, b'i', &number.to_be_bytes()),
        (Value::Null, _) => hasher.update(b"0"),
        (Value::String(text), _) => add_bytes(hasher, b's', text.as_bytes()),
        (Value::Bytes(bytes), _) => add_bytes(hasher, b'b', bytes),
        (other, _) => add_bytes(hasher, b'o', format!("{other:?}").as_bytes()),
    }
}

fn add_bytes(hasher: &mut Sha256, tag: u8, bytes: &[u8]) {
    hasher.update([tag]);
    hasher.update((bytes.len() as u32).to_be_bytes());
    hasher.update(bytes);
}

fn finish(hasher: Sha256) -> u128 {
    u128::from_be_bytes(*hasher.finalize().first_chunk().expect("SHA-256 has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::semantic;
    use ottla_connector::data::Type;

    fn digest(kind: &str, text: &str) -> u128 {
        let schema = Some(semantic(Type::String, &format!("io.debezium.{kind}")));
        let column =
            Column { name: "a".into(), schema, type_name: String::new(), length: None, scale: None, comment: None };
        of_values([(&column, &Value::String(text.into()))].into_iter())
    }

    #[test]
    fn spellings_of_a_query_and_of_the_binlog_have_one_digest() {
        let time = |seconds: &str| digest("time.ZonedTimestamp", &format!("2020-01-01T00:00:{seconds}Z"));
        assert_eq!([time("10.500"), time("10.000")], [time("10.5"), time("10")]);
        assert_ne!(time("10"), time("01"));
        assert_eq!(digest("data.Json", r#"{"a": 1}"#), digest("data.Json", r#"{"a":1}"#));
    }
}
