//! A manifest: files of one kind and one partition spec, with their metrics.

use super::avro::{self, Datum, Malformed, write_optional};
use super::fields::Primitive;
use super::manifest_list::ManifestFile;
use super::partition::{Literal, Partition, Partitioning};
use ottla_schema::avro::{write_bytes, write_long};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Content {
    Rows = 0,
    PositionDeletes = 1,
    /// Only other programs write them.
    EqualityDeletes = 2,
}

/// What the snapshot of an entry has done with its file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Status {
    Existing = 0,
    Added = 1,
    Deleted = 2,
}

/// A data file or a delete file.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct DataFile {
    pub(crate) content: Content,
    pub(crate) path: String,
    pub(crate) partition: Partition,
    pub(crate) rows: i64,
    pub(crate) bytes: i64,
    pub(crate) columns: Vec<ColumnMetrics>,
}

#[derive(Clone, PartialEq, Default, Debug)]
pub(crate) struct ColumnMetrics {
    pub(crate) id: i32,
    pub(crate) bytes: Option<i64>,
    pub(crate) values: Option<i64>,
    pub(crate) nulls: Option<i64>,
    pub(crate) lower: Option<Vec<u8>>,
    pub(crate) upper: Option<Vec<u8>>,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Entry {
    pub(crate) status: Status,
    pub(crate) snapshot: i64,
    /// The age of the rows. A delete file applies to data files whose number is not higher than its own.
    pub(crate) sequence: i64,
    /// The sequence number of the snapshot that has added the file.
    pub(crate) file_sequence: i64,
    pub(crate) file: Arc<DataFile>,
}

/// Returns a manifest of entries that all are data files or all are position deletes.
pub(crate) fn encode(entries: &[Entry], table_schema: &Json, partitioning: &Partitioning) -> Vec<u8> {
    let mut records = Vec::new();
    entries.iter().for_each(|entry| write_entry(entry, &mut records));
    let has_rows = entries.iter().all(|entry| entry.file.content == Content::Rows);
    let properties = [
        ("schema", table_schema.to_string()),
        ("schema-id", table_schema["schema-id"].to_string()),
        ("partition-spec", json!(partitioning.spec.fields).to_string()),
        ("partition-spec-id", partitioning.spec.spec_id.to_string()),
        ("format-version", "2".to_owned()),
        ("content", if has_rows { "data" } else { "deletes" }.to_owned()),
    ];
    avro::container(&entry_schema(partitioning), &properties, entries.len(), &records)
}

fn entry_schema(partitioning: &Partitioning) -> String {
    let optional = |id: i32, name: &str, kind: &str| {
        format!(r#"{{"name":"{name}","type":["null",{kind}],"default":null,"field-id":{id}}}"#)
    };
    let map = |id, name, key: i32, kind| {
        let value = key + 1;
        let fields = format!(
            r#"[{{"name":"key","type":"int","field-id":{key}}},{{"name":"value","type":"{kind}","field-id":{value}}}]"#
        );
        let items = format!(r#"{{"type":"record","name":"k{key}_v{value}","fields":{fields}}}"#);
        optional(id, name, &format!(r#"{{"type":"array","logicalType":"map","items":{items}}}"#))
    };
    let partition = partitioning.spec.fields.iter().zip(&partitioning.sources).map(|(field, source)| {
        optional(field.field_id, &field.avro_name(), avro_type(source.transform.result(source.primitive)))
    });
    let partition = partition.collect::<Vec<_>>().join(",");
    let long = r#""long""#;
    let numbers = [
        optional(1, "snapshot_id", long),
        optional(3, "sequence_number", long),
        optional(4, "file_sequence_number", long),
    ];
    let metrics = [
        map(108, "column_sizes", 117, "long"),
        map(109, "value_counts", 119, "long"),
        map(110, "null_value_counts", 121, "long"),
        map(125, "lower_bounds", 126, "bytes"),
        map(128, "upper_bounds", 129, "bytes"),
    ];
    format!(
        r#"{{"type":"record","name":"manifest_entry","fields":[{{"name":"status","type":"int","field-id":0}},{},
{{"name":"data_file","field-id":2,"type":{{"type":"record","name":"r2","fields":[
{{"name":"content","type":"int","field-id":134}},{{"name":"file_path","type":"string","field-id":100}},
{{"name":"file_format","type":"string","field-id":101}},
{{"name":"partition","field-id":102,"type":{{"type":"record","name":"r102","fields":[{partition}]}}}},
{{"name":"record_count","type":"long","field-id":103}},{{"name":"file_size_in_bytes","type":"long","field-id":104}},
{}]}}}}]}}"#,
        numbers.join(","),
        metrics.join(",")
    )
}

/// Returns the Avro type of a partition value.
fn avro_type(primitive: Primitive) -> &'static str {
    match primitive {
        Primitive::Boolean => r#""boolean""#,
        Primitive::Int => r#""int""#,
        Primitive::Date => r#"{"type":"int","logicalType":"date"}"#,
        Primitive::Timestamp => r#"{"type":"long","logicalType":"timestamp-micros","adjust-to-utc":false}"#,
        Primitive::TimestampTz => r#"{"type":"long","logicalType":"timestamp-micros","adjust-to-utc":true}"#,
        Primitive::String => r#""string""#,
        Primitive::Long => r#""long""#,
        Primitive::Binary | Primitive::Uuid | Primitive::Decimal { .. } | Primitive::Float | Primitive::Double => {
            r#""bytes""#
        }
    }
}

fn write_entry(entry: &Entry, out: &mut Vec<u8>) {
    let file = &entry.file;
    write_long(entry.status as i64, out);
    for number in [entry.snapshot, entry.sequence, entry.file_sequence] {
        write_optional(Some(number), out);
    }
    write_long(file.content as i64, out);
    write_bytes(file.path.as_bytes(), out);
    write_bytes(b"PARQUET", out);
    for value in &file.partition.values {
        write_long((*value != Literal::Null).into(), out);
        match value {
            Literal::Null => {}
            Literal::Flag(flag) => out.push((*flag).into()),
            Literal::Whole(whole) => write_long(*whole, out),
            Literal::Bytes(bytes) => write_bytes(bytes, out),
        }
    }
    write_long(file.rows, out);
    write_long(file.bytes, out);
    write_map(file, |column| column.bytes, write_long, out);
    write_map(file, |column| column.values, write_long, out);
    write_map(file, |column| column.nulls, write_long, out);
    write_map(file, |column| column.lower.as_deref(), write_bytes, out);
    write_map(file, |column| column.upper.as_deref(), write_bytes, out);
}

fn write_map<'a, T>(
    file: &'a DataFile,
    get: impl Fn(&'a ColumnMetrics) -> Option<T>,
    write: fn(T, &mut Vec<u8>),
    out: &mut Vec<u8>,
) {
    let entries: Vec<_> = file.columns.iter().filter_map(|column| Some((column.id, get(column)?))).collect();
    write_long(1, out);
    if !entries.is_empty() {
        write_long(entries.len() as i64, out);
    }
    for (id, value) in entries {
        write_long(id.into(), out);
        write(value, out);
    }
    write_long(0, out);
}

/// Reads the entries of a manifest. Those without numbers have the manifest's.
pub(crate) fn decode(bytes: &[u8], manifest: &ManifestFile) -> Result<Vec<Entry>, Malformed> {
    avro::read(bytes, |entry| {
        let status =
            [Status::Existing, Status::Added, Status::Deleted].get(usize::try_from(entry.get("status").whole()?).ok()?);
        Some(Entry {
            status: *status?,
            snapshot: entry.get("snapshot_id").whole().unwrap_or(manifest.snapshot),
            sequence: entry.get("sequence_number").whole().unwrap_or(manifest.sequence),
            file_sequence: entry.get("file_sequence_number").whole().unwrap_or(manifest.sequence),
            file: read_file(entry.get("data_file"), manifest.spec)?.into(),
        })
    })
}

fn read_file(file: &Datum<'_>, spec: i32) -> Option<DataFile> {
    let mut columns = BTreeMap::<i32, ColumnMetrics>::new();
    for name in ["column_sizes", "value_counts", "null_value_counts", "lower_bounds", "upper_bounds"] {
        for pair in file.get(name).items() {
            let id = pair.get("key").whole()?.try_into().ok()?;
            let column = columns.entry(id).or_insert(ColumnMetrics { id, ..ColumnMetrics::default() });
            match name {
                "column_sizes" => column.bytes = pair.get("value").whole(),
                "value_counts" => column.values = pair.get("value").whole(),
                "null_value_counts" => column.nulls = pair.get("value").whole(),
                "lower_bounds" => column.lower = pair.get("value").bytes(),
                _ => column.upper = pair.get("value").bytes(),
            }
        }
    }
    let literal = |(_, value): &(&str, Datum<'_>)| match value {
        Datum::Flag(flag) => Literal::Flag(*flag),
        Datum::Whole(whole) => Literal::Whole(*whole),
        Datum::Bytes(bytes) => Literal::Bytes(bytes.to_vec()),
        Datum::Null | Datum::List(_) | Datum::Record(_) => Literal::Null,
    };
    let contents = [Content::Rows, Content::PositionDeletes, Content::EqualityDeletes];
    Some(DataFile {
        content: *contents.get(usize::try_from(file.get("content").whole().unwrap_or(0)).ok()?)?,
        path: file.get("file_path").text()?,
        partition: Partition { spec, values: file.get("partition").fields().iter().map(literal).collect() },
        rows: file.get("record_count").whole().filter(|rows| *rows >= 0)?,
        bytes: file.get("file_size_in_bytes").whole().filter(|bytes| *bytes >= 0)?,
        columns: columns.into_values().collect(),
    })
}
