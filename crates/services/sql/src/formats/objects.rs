//! Reads and writes the objects of plain JSON in a topic, whose members are nearly always the same.

use super::encoding::NameCase;
use super::json::{is_expected, read_json};
use crate::types::{Computed, SqlType};
use ottla_connector::data::Field;
use ottla_connector::data::json::split::{MemberLayout, ScannedValue, members};
use ottla_connector::data::json::{Format, in_field, string};
use ottla_connector::{Schema, Value};

/// After a record with another layout, so many further ones pass before the layout is replaced.
const MISSES_MAX: u32 = 16;

/// Gives the results of [`read_json`] for the records that have the layout of an earlier one.
#[derive(Default)]
pub(super) struct ObjectReader {
    /// With the position of the column that each member fills.
    known: Option<(MemberLayout, Vec<Option<usize>>)>,
    misses: u32,
    /// Whether the last record had the names of an earlier one, and in each column a value that [`is_expected`].
    pub(super) was_usual: bool,
}

/// The text before each value of an object.
pub(super) struct ObjectWriter(Vec<Vec<u8>>);

impl ObjectReader {
    /// Returns None for a record with another layout, and for a wrong one.
    #[inline(always)]
    pub(super) fn read(&mut self, json: &str, columns: &[(String, SqlType)], case: NameCase) -> Option<Vec<Value>> {
        let mut values: Vec<Value> = columns.iter().map(|_| Value::Null).collect();
        self.fill(&mut values, json, columns, case).then_some(values)
    }

    /// Writes the columns of a record into a row of nulls. Returns false where [`ObjectReader::read`] returns None.
    fn fill(&mut self, row: &mut [Value], json: &str, columns: &[(String, SqlType)], case: NameCase) -> bool {
        let mut is_usual = true;
        let filled = self.known.as_ref().and_then(|(layout, targets)| {
            layout.each_scanned(json, |at, value| {
                let Some(column) = targets[at] else { return Some(()) };
                let of = &columns[column].1;
                if !put_plain(value, of, &mut row[column]) {
                    is_usual &= is_expected(value.text, of);
                    row[column] = read_json(value.text, of, case).ok()?;
                }
                Some(())
            })
        });
        self.was_usual = is_usual && filled.is_some();
        if filled.is_none() {
            if self.misses == 0 {
                self.known = MemberLayout::of(json).zip(targets(json, columns, case));
            }
            self.misses = (self.misses + 1) % MISSES_MAX;
        }
        filled.is_some()
    }
}

/// Puts a plain text or a short integer in the place of a null, if the column expects it. These are most values of most topics.
#[inline(always)]
fn put_plain(ScannedValue { text, is_plain }: ScannedValue<'_>, of: &SqlType, null: &mut Value) -> bool {
    // An assignment would build the value on the stack first, while it drops the null.
    let mut put = |value| std::mem::forget(std::mem::replace(null, value));
    match (of, text.as_bytes()) {
        (SqlType::String | SqlType::TimeText, [b'"', ..]) if is_plain => {
            put(Value::String(text[1..text.len() - 1].to_owned()))
        }
        (SqlType::BigInt | SqlType::InferredInteger, _)
            if text.len() < 19
                && let Ok(number) = text.parse() =>
        {
            put(Value::Int64(number))
        }
        _ => return false,
    }
    true
}

/// Returns None unless each column has one member at most, and each member one column.
fn targets(json: &str, columns: &[(String, SqlType)], case: NameCase) -> Option<Vec<Option<usize>>> {
    let mut targets = Vec::new();
    for (name, _) in members(json)? {
        let mut fitting = (0..columns.len()).filter(|at| columns[*at].0 == name || case.admits(&name, &columns[*at].0));
        let target = fitting.next();
        if fitting.next().is_some() || target.is_some() && targets.contains(&target) {
            return None;
        }
        targets.push(target);
    }
    Some(targets)
}

impl ObjectWriter {
    pub(super) fn new(schema: &Schema) -> ObjectWriter {
        let opening = |(at, field): (usize, &Field)| {
            let mut text = vec![if at == 0 { b'{' } else { b',' }];
            string(&field.name, &mut text);
            text.push(b':');
            text
        };
        ObjectWriter(schema.fields().iter().enumerate().map(opening).collect())
    }

    /// The schema has a field at least, and there is a value for each.
    pub(super) fn write(&self, schema: &Schema, values: &[Value], out: &mut Vec<u8>) -> Computed<()> {
        for ((opening, field), value) in self.0.iter().zip(schema.fields()).zip(values) {
            out.extend_from_slice(opening);
            Format::PLAIN.write(Some(&field.schema), value, out).map_err(|why| in_field(&field.name, &why))?;
        }
        out.push(b'}');
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{NameCase::Capitals, ObjectReader, SqlType, Value, read_json};

    #[test]
    fn each_result_is_that_of_the_plain_reader_whatever_record_came_before() {
        let columns = vec![("ID".to_owned(), SqlType::BigInt), ("name".to_owned(), SqlType::String)];
        let records = [
            r#"{"id":1,"name":"a"}"#,
            r#"{"id":null,"name":{"id":2}}"#,
            r#"{"id": 3,"name":"b"}"#,
            r#"{"name":"c","id":4}"#,
            r#"{"ID":5,"id":6}"#,
            r#"{"id":7,"name":"d","name":"e"}"#,
            r#"{"id":"wrong","name":"f"}"#,
            r#"{"id":8,"name":"g"}}"#,
            "{}",
        ];
        let mut taken = 0;
        for (before, record) in records.iter().flat_map(|before| records.map(|record| (before, record))) {
            let mut reader = ObjectReader::default();
            reader.read(before, &columns, Capitals);
            let Some(values) = reader.read(record, &columns, Capitals) else { continue };
            assert_eq!(
                read_json(record, &SqlType::Struct(columns.clone()), Capitals),
                Ok(Value::Struct(values)),
                "{before} {record}"
            );
            taken += 1;
        }
        // The first two records follow three records with their layout, and three others follow only themselves.
        assert_eq!(taken, 2 * 3 + 3);
    }

    #[test]
    fn each_value_in_a_known_layout_is_that_of_the_plain_reader() {
        let numbers = "0 -0 -12 007 +5 1.0 1e3 999999999999999999 9223372036854775807 9223372036854775808 null true";
        let texts = [r#""""#, r#""12""#, r#""é""#, r#""a\"b""#, r#""\u00e9\n""#, "\"a\tb\"", r#""open"#];
        for of in [SqlType::BigInt, SqlType::InferredInteger, SqlType::String, SqlType::TimeText] {
            let columns = vec![("A".to_owned(), of)];
            for value in numbers.split(' ').chain(texts) {
                let mut reader = ObjectReader::default();
                reader.read(r#"{"a":null}"#, &columns, Capitals);
                let record = format!(r#"{{"a":{value}}}"#);
                let plain = read_json(&record, &SqlType::Struct(columns.clone()), Capitals).ok();
                assert_eq!(reader.read(&record, &columns, Capitals).map(Value::Struct), plain, "{record} {columns:?}");
            }
        }
    }
}
