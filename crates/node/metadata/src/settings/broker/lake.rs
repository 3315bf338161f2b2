//! Settings that make a topic an Iceberg table. Each has its default under the same name in the node's file.

use crate::settings::Conversion::Same;
use crate::settings::describe::{Configs, Layers};
use crate::settings::topic::TopicSetting;
use ottla_host::CollectTree;
use ottla_host::setting::{Fault, Kind, Setting, Valid};

/// How the names of these settings begin.
pub const PREFIX: &str = "ottla.lake.";
/// The setting that turns a table on.
pub const ENABLE: &str = "ottla.lake.enable";
/// The setting with the name of a table.
pub const TABLE: &str = "ottla.lake.table";
/// The setting with the time for which retention waits for a table.
pub const HOLD: &str = "ottla.lake.hold.ms";
const COLUMN_TYPES: &str = "ottla.lake.column.types";
const PARTITION_BY: &str = "ottla.lake.partition.by";

/// Declares the rows of topics and of nodes. A table's name has no default on the node.
macro_rules! rows {
    ($($name:literal, $kind:ident, $default:literal, $valid:expr, $doc:literal;)+) => {
        pub(super) const ROWS: &[Setting] = &[$(Setting::new($name, Kind::$kind, $default).valid($valid).doc($doc),)+];

        /// The rows of topics.
        pub const TOPIC_ROWS: &[TopicSetting] = &[
            TopicSetting {
                setting: Setting::new(TABLE, Kind::String, "").doc(
                    "Name of the topic's table as `namespace.name`. If empty: `kafka.TOPIC` in lower case, with `_` for `.` and `-`.",
                ),
                synonyms: &[],
            },
            $(TopicSetting {
                setting: Setting::new($name, Kind::$kind, $default).valid($valid).doc($doc),
                synonyms: &[($name, Same)],
            },)+
        ];
    };
}

#[rustfmt::skip]
rows! {
    "ottla.lake.enable", Boolean, "false", Valid::Any, "Whether the records of a topic are also written to an Iceberg table. Turning it off keeps the table.";
    "ottla.lake.commit.interval.ms", Long, "10000", Valid::Between(10, 900_000), "Least time between two commits to a topic's table.";
    "ottla.lake.format", String, "auto", Valid::OneOf(&["auto", "registry", "json", "bytes"]), "How values become the columns of a table. `auto` takes the format that most of the first records have.";
    "ottla.lake.mode", String, "auto", Valid::OneOf(&["auto", "append", "upsert"]), "Whether a table has a row for each record or for each key. `auto` chooses `upsert` for a compacted topic and for Debezium's changes.";
    "ottla.lake.errors", String, "table", Valid::OneOf(&["table", "skip", "stop"]), "What happens to a record that cannot become a row: it goes to the table `NAME_errors`, is only counted, or stops the table.";
    "ottla.lake.partition.by", String, "", Valid::Any, "Partitions a table by Iceberg's transforms of its columns, such as `day(_kafka_timestamp), bucket(8, id), country`.";
    "ottla.lake.column.types", String, "", Valid::Any, "Fixes the types of fields in a table, such as `price:decimal(10,2), payload.repo:json`. The types are boolean, long, double, decimal, date, timestamptz, string and json.";
    "ottla.lake.column.case", String, "keep", Valid::OneOf(&["keep", "lower"]), "Whether the columns of a table keep the case of their fields' names. Amazon Athena needs `lower`.";
    "ottla.lake.hold.ms", Long, "259200000", Valid::AtLeast(0), "Longest time for which retention and compaction of a topic wait for its table, within twice `retention.bytes`. With 0 they do not wait.";
    "ottla.lake.retention.ms", Long, "-1", Valid::AtLeast(-1), "Age of its newest record at which a data file leaves its table; -1 keeps rows for ever.";
    "ottla.lake.snapshot.retention.ms", Long, "3600000", Valid::AtLeast(1000), "Time for which a replaced snapshot of a table and its files stay readable.";
    "ottla.lake.maintenance", Boolean, "true", Valid::Any, "Whether Ottla merges the files of a table, expires its snapshots and deletes its unused files.";
    "ottla.lake.writers", Int, "1", Valid::Between(1, 64), "Number of nodes that share the partitions of a topic whose table has a row for each record.";
}

/// Returns the value of each row for a topic.
#[must_use]
pub fn effective(layers: &Layers<'_>) -> Configs {
    let value = |row: &TopicSetting| (row.setting.name.to_owned(), layers.topic_value(row).unwrap_or_default());
    TOPIC_ROWS.iter().map(value).collect_tree()
}

/// Returns whether a topic has a table. The node's default leaves out the topics of the cluster and of the registry.
#[must_use]
pub fn has_table(topic: &str, layers: &Layers<'_>) -> bool {
    let enable = |configs: Option<&Configs>| configs?.get(ENABLE).map(|text| is_true(text));
    enable(layers.topic).unwrap_or_else(|| enable(layers.file) == Some(true) && !topic.starts_with('_'))
}

/// Returns the rows that DescribeConfigs shows. A topic without a table looks as it does in Kafka.
pub fn described<'a>(layers: &'a Layers<'_>) -> impl Iterator<Item = &'static TopicSetting> + 'a {
    let is_enabled =
        |row: &TopicSetting| row.setting.name == ENABLE && layers.topic_value(row).is_some_and(|text| is_true(&text));
    let has_table = TOPIC_ROWS.iter().any(is_enabled);
    TOPIC_ROWS.iter().filter(move |row| has_table || layers.topic.is_some_and(|own| own.contains_key(row.setting.name)))
}

/// Returns whether the text of a boolean setting is true.
#[must_use]
pub fn is_true(text: &str) -> bool {
    text.trim().eq_ignore_ascii_case("true")
}

/// Checks the texts that have a syntax.
///
/// # Errors
/// The table's name, its partitioning or its types are malformed, or several writers would share keys.
pub fn check(layers: &Layers<'_>) -> Result<(), Fault> {
    let values = effective(layers);
    let value = |name: &str| values.get(name).map_or("", |text| text.trim());
    let wrong =
        |name: &str, rule: &str| Fault(format!("Invalid value {} for configuration {name}: {rule}", value(name)));
    if !value(TABLE).is_empty() && !is_table_name(value(TABLE)) {
        return Err(wrong(TABLE, "write namespace.name with lower-case letters, digits and _"));
    }
    if !is_partitioning(value(PARTITION_BY)) {
        let rule = "write a list of COLUMN, year(COLUMN), month(COLUMN), day(COLUMN), hour(COLUMN), bucket(N, COLUMN) or \
                    truncate(N, COLUMN)";
        return Err(wrong(PARTITION_BY, rule));
    }
    if !are_column_types(value(COLUMN_TYPES)) {
        let rule = "write a list of FIELD:TYPE with the types boolean, long, double, decimal(DIGITS,SCALE) of at most 38 \
                    digits, date, timestamptz, string and json";
        return Err(wrong(COLUMN_TYPES, rule));
    }
    if value("ottla.lake.mode") == "upsert" && value("ottla.lake.writers").parse() != Ok(1) {
        return Err(wrong("ottla.lake.writers", "a table with ottla.lake.mode=upsert has one writer"));
    }
    Ok(())
}

fn is_table_name(text: &str) -> bool {
    let is_letter = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    let is_part = |part: &str| (1..=248).contains(&part.len()) && part.bytes().all(is_letter);
    text.split_once('.').is_some_and(|(namespace, name)| is_part(namespace) && is_part(name))
}

fn are_column_types(text: &str) -> bool {
    let mut entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
    while let Some(entry) = entries.next() {
        let Some((_, kind)) = entry.rsplit_once(':').filter(|(field, _)| !field.is_empty()) else { return false };
        let is_type = match kind.trim().strip_prefix("decimal(") {
            Some(digits) => {
                let scale = entries.next().and_then(|end| end.strip_suffix(')')?.trim().parse::<u8>().ok());
                scale
                    .zip(digits.trim().parse().ok())
                    .is_some_and(|(scale, digits)| (scale.max(1)..=38).contains(&digits))
            }
            None => ["boolean", "long", "double", "date", "timestamptz", "string", "json"].contains(&kind.trim()),
        };
        if !is_type {
            return false;
        }
    }
    true
}

fn is_partitioning(text: &str) -> bool {
    let is_column = |name: &str| !name.trim().is_empty() && !name.contains(['(', ')', ',']);
    let mut rest = text.trim();
    while !rest.is_empty() {
        let end = rest.find([',', '(']).unwrap_or(rest.len());
        let Some((inside, after)) = rest[end..].strip_prefix('(').and_then(|inside| inside.split_once(')')) else {
            if !is_column(&rest[..end]) || rest[end..].starts_with('(') {
                return false;
            }
            rest = rest.get(end + 1..).unwrap_or_default().trim();
            continue;
        };
        let fits = match (rest[..end].trim(), inside.split_once(',')) {
            ("year" | "month" | "day" | "hour", None) => is_column(inside),
            ("bucket" | "truncate", Some((width, column))) => {
                width.trim().parse::<i32>().is_ok_and(|width| width > 0) && is_column(column)
            }
            _ => false,
        };
        match after.trim().strip_prefix(',') {
            Some(next) if fits => rest = next.trim(),
            Some(_) | None => return fits && after.trim().is_empty(),
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use crate::settings::Layers;
    use crate::settings::topic_config::check_overrides;

    fn accepts(name: &str, value: &str) -> bool {
        check_overrides(&Layers::default(), &[(format!("ottla.lake.{name}"), value.to_owned())].into()).is_ok()
    }

    #[test]
    fn table_name_cannot_leave_the_lake() {
        assert!(accepts("table", "shop.orders_2"));
        for wrong in ["orders", "a.b.c", "../a.b", "a/b.c", "A.b", ".b"] {
            assert!(!accepts("table", wrong), "{wrong}");
        }
    }

    #[test]
    fn column_types_are_a_list_of_fields_with_types() {
        assert!(accepts("column.types", "price: decimal(10, 2), dc:title:string,a.b:json"));
        for wrong in ["price", ":long", "a:number", "a:decimal(10)", "a:decimal(39,0)", "a:decimal(2,3)"] {
            assert!(!accepts("column.types", wrong), "{wrong}");
        }
    }

    #[test]
    fn partitioning_is_a_list_of_transforms() {
        for right in ["", "a.b", "day(_kafka_timestamp), bucket(8, id),country"] {
            assert!(accepts("partition.by", right), "{right}");
        }
        for wrong in ["week(a)", "day(a", "day()", "bucket(a)", "bucket(0, a)", "a,,b", "day(a) b"] {
            assert!(!accepts("partition.by", wrong), "{wrong}");
        }
    }
}
