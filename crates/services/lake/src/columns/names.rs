//! The names of columns, and the columns that every table has.
//!
//! A column's source is the name of the field that fills it. The source of one of our own columns begins with a byte that
//! UTF-8 lacks, so no field of a record can reach it.

use crate::format::fields::{Binding, Field, Primitive, Type};

pub(crate) const PARTITION: &[u8] = b"\xff_kafka_partition";
pub(crate) const OFFSET: &[u8] = b"\xff_kafka_offset";
pub(crate) const TIMESTAMP: &[u8] = b"\xff_kafka_timestamp";
pub(crate) const KEY: &[u8] = b"\xff_kafka_key";
pub(crate) const HEADERS: &[u8] = b"\xff_kafka_headers";
/// The name of the record type or message of a value with a schema of the registry.
pub(crate) const TYPE: &[u8] = b"\xff_kafka_type";
pub(super) const REST: &[u8] = b"\xff_kafka_rest";
/// The column of a value that has no fields.
pub(crate) const VALUE: &[u8] = b"value";
/// The column of an errors table that says what is wrong.
pub(crate) const REASON: &[u8] = b"reason";

const OWN: u8 = 0xff;
const OWN_PREFIX: &str = "_kafka_";
/// The doc of a column whose name differs from its source begins with this.
const DOC_PREFIX: &str = "Kafka field: ";
/// Iceberg's metadata columns.
const RESERVED: [&str; 7] =
    ["_file", "_pos", "_deleted", "_spec_id", "_partition", "_row_id", "_last_updated_sequence_number"];

/// Returns the name of the column of one of the constants above.
pub(crate) fn column_of(source: &[u8]) -> &str {
    str::from_utf8(source.strip_prefix(&[OWN]).unwrap_or(source)).unwrap_or_default()
}

/// Returns the columns of a new table.
pub(crate) fn kafka_fields() -> Vec<Field> {
    let leaf = |id, name: &[u8], primitive| Field::new(id, column_of(name), Type::Primitive(primitive));
    let header = Type::Struct(vec![leaf(7, b"name", Primitive::String), leaf(8, VALUE, Primitive::Binary)]);
    vec![
        leaf(1, PARTITION, Primitive::Int),
        leaf(2, OFFSET, Primitive::Long),
        leaf(3, TIMESTAMP, Primitive::TimestampTz),
        leaf(4, KEY, Primitive::Binary),
        Field::new(5, column_of(HEADERS), Type::List(Field::new(6, "element", header).into())),
    ]
}

pub(super) fn is_own(source: &[u8]) -> bool {
    source.first() == Some(&OWN)
}

/// Returns the source of a column in a struct at this depth. Without a binding, its comment or its name shows it.
pub(super) fn source_of(field: &Field, depth: usize) -> Vec<u8> {
    let bound = field.binding.names.first().map(String::as_str);
    match bound.or_else(|| field.doc.as_deref()?.strip_prefix(DOC_PREFIX)) {
        Some(source) => source.as_bytes().to_vec(),
        None if depth == 0 && field.name.starts_with(OWN_PREFIX) => [&[OWN], field.name.as_bytes()].concat(),
        None => field.name.as_bytes().to_vec(),
    }
}

/// Returns a new column whose name no reader confuses with one in `taken`. A `suffix` tells it from its siblings.
pub(super) fn new_field(source: &[u8], suffix: &str, depth: usize, taken: &[&str], kind: Type) -> Field {
    let text = column_of(source);
    // Java's library joins nested names with dots, and refuses a schema in which two of them are then equal.
    let plain = if text.is_empty() { "_".to_owned() } else { text.replace(|c: char| c == '.' || c.is_control(), "_") };
    let fold = |name: &str| name.to_uppercase().to_lowercase();
    let is_reserved = fold(&plain).starts_with(OWN_PREFIX) || RESERVED.contains(&fold(&plain).as_str());
    let prefix = if depth == 0 && is_reserved && !is_own(source) { "value" } else { "" };
    let wanted = format!("{prefix}{plain}{suffix}");
    let taken: Vec<String> = taken.iter().map(|name| fold(name)).collect();
    let mut name = wanted.clone();
    let mut number = 1;
    while taken.contains(&fold(&name)) {
        number += 1;
        name = format!("{wanted}_{number}");
    }
    let binding = Binding { names: Vec::from_iter((!is_own(source)).then(|| text.to_owned())), ..Binding::default() };
    Field { id: 0, doc: (name != text).then(|| format!("{DOC_PREFIX}{text}")), name, kind, binding }
}

/// Returns what follows the name of a sibling column, such as `__list_double`.
pub(super) fn suffix(kind: &Type) -> String {
    match kind {
        Type::Primitive(Primitive::Decimal { scale, .. }) => format!("__decimal_{scale}"),
        Type::Primitive(primitive) => format!("__{primitive}"),
        Type::Struct(_) => "__struct".to_owned(),
        Type::List(element) => format!("__list{}", &suffix(&element.kind)[1..]),
        Type::Map { value, .. } => format!("__map{}", &suffix(&value.kind)[1..]),
    }
}
