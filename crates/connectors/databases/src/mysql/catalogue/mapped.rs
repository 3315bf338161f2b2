//! Joins a table of the binlog with the catalogue, which may be newer.
//!
//! Names, order, types, nullability and the primary key come from the binlog. The catalogue adds defaults, comments,
//! display widths and MariaDB's own types, but only to columns that have kept their name and type.

use crate::mysql::image::{MappedColumn, Storage, TableMap};
use crate::mysql::types::{Charset, ColumnDefinition, Family, TableDefinition};

const SIZES: [&str; 5] = ["", "tiny", "", "medium", "long"];
const GEOMETRIES: [&str; 8] =
    ["geometry", "point", "linestring", "polygon", "multipoint", "multilinestring", "multipolygon", "geomcollection"];
/// MariaDB logs a hidden column for each UNIQUE key that is a hash.
const HIDDEN: &str = "DB_ROW_HASH_";

/// Returns all that the binlog says about a column.
pub(super) fn column(mapped: &MappedColumn, charset_name: Option<String>, charset: &Charset) -> ColumnDefinition {
    let charset_name = charset_name.filter(|name| name != "binary");
    let text_or = |text: &'static str, binary| if charset_name.is_some() { text } else { binary };
    let fraction = |name: &str, digits: u8| if digits > 0 { format!("{name}({digits})") } else { name.to_owned() };
    let column_type = match mapped.storage {
        Storage::Integer(length) => {
            ["tinyint", "smallint", "mediumint", "int"].get(usize::from(length) - 1).unwrap_or(&"bigint").to_string()
        }
        Storage::Year => "year".into(),
        Storage::Float => "float".into(),
        Storage::Double => "double".into(),
        Storage::Decimal { precision, scale } => format!("decimal({precision},{scale})"),
        Storage::Bit { bits } => format!("bit({bits})"),
        Storage::Date => "date".into(),
        Storage::Time { digits } => fraction("time", digits),
        Storage::DateTime { digits } => fraction("datetime", digits),
        Storage::Timestamp { digits } => fraction("timestamp", digits),
        Storage::Enum(_) => "enum".into(),
        Storage::Set(_) => "set".into(),
        Storage::Char(length) if charset_name.is_none() => format!("binary({length})"),
        Storage::Char(_) => "char".into(),
        Storage::VarChar(_) => text_or("varchar", "varbinary").into(),
        Storage::Blob { prefix } => [SIZES[usize::from(prefix)], text_or("text", "blob")].concat(),
        Storage::Json { .. } => "json".into(),
        Storage::Geometry { .. } => GEOMETRIES.get(mapped.geometry).unwrap_or(&"geometry").to_string(),
        Storage::Vector { .. } => "vector".into(),
    };
    ColumnDefinition {
        name: mapped.name.clone(),
        is_unsigned: mapped.is_unsigned,
        is_nullable: mapped.is_nullable,
        members: mapped.members.iter().map(|member| charset.decode(member)).collect(),
        charset: charset_name,
        ..ColumnDefinition::of_type(&column_type)
    }
}

pub(super) fn completed(
    mut table: TableDefinition,
    map: &TableMap,
    present: Option<&TableDefinition>,
) -> TableDefinition {
    let known = |name: &str| present?.columns.iter().find(|column| column.name == name);
    while table.columns.pop_if(|last| last.name.starts_with(HIDDEN) && known(&last.name).is_none()).is_some() {}
    for (column, mapped) in table.columns.iter_mut().zip(&map.columns) {
        if let Some(known) = known(&column.name).filter(|known| fits(known, mapped.storage) && is_alike(known, column))
        {
            let ColumnDefinition { is_nullable, members, charset, .. } = std::mem::take(column);
            *column = ColumnDefinition { is_nullable, members, charset, ..known.clone() };
        }
    }
    table.key.retain(|index| *index < table.columns.len());
    table
}

/// Returns whether the catalogue can stand in for a map without names, from before `binlog_row_metadata=FULL`.
pub(super) fn has_layout(present: &TableDefinition, map: &TableMap) -> bool {
    let mut pairs = present.columns.iter().zip(&map.columns);
    present.columns.len() == map.columns.len() && pairs.all(|(column, mapped)| fits(column, mapped.storage))
}

/// Returns whether a column is stored in this way.
fn fits(column: &ColumnDefinition, storage: Storage) -> bool {
    let family = column.family();
    match storage {
        Storage::Integer(length) => family == Family::Integer(length),
        Storage::Year => family == Family::Year,
        Storage::Float => family == Family::Float,
        Storage::Double => family == Family::Double,
        Storage::Decimal { precision, scale } => {
            (family, column.length, column.scale) == (Family::Decimal, Some(precision.into()), Some(scale.into()))
        }
        Storage::Bit { bits } => (family, column.length) == (Family::Bit, Some(bits.into())),
        Storage::Date => family == Family::Date,
        Storage::Time { digits } => (family, column.digits()) == (Family::Time, digits),
        Storage::DateTime { digits } => (family, column.digits()) == (Family::DateTime, digits),
        Storage::Timestamp { digits } => (family, column.digits()) == (Family::Timestamp, digits),
        Storage::Enum(_) => family == Family::Enum,
        Storage::Set(_) => family == Family::Set,
        Storage::Char(length) if column.data_type == "binary" => column.length == Some(length.into()),
        Storage::Char(_) => matches!(family, Family::Text | Family::Uuid | Family::Inet),
        Storage::VarChar(_) | Storage::Blob { .. } => matches!(family, Family::Text | Family::Binary | Family::Vector),
        Storage::Json { .. } => family == Family::Json,
        Storage::Geometry { .. } => matches!(family, Family::Point | Family::Geometry),
        Storage::Vector { .. } => family == Family::Vector,
    }
}

/// Returns whether two columns with the same storage also give it the same meaning.
fn is_alike(known: &ColumnDefinition, mapped: &ColumnDefinition) -> bool {
    match known.family() {
        Family::Integer(_) => known.is_unsigned == mapped.is_unsigned,
        Family::Uuid | Family::Inet | Family::Vector => mapped.charset.is_none(),
        family => family == mapped.family(),
    }
}
