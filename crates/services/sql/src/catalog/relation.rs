//! A stream or a table, and the statement that declares it.

use super::captured::CapturedTable;
use crate::formats::{NameCase, PartEncoding, PartLayout, ProtobufNulls, RecordFormat};
use crate::syntax::tree::RelationKind;
use crate::syntax::{quoted_name, quoted_text};
use crate::types::SqlType;
use ottla_client::data::Part;

/// The names of what a record has beside its key, its value and its headers.
pub(crate) const PSEUDO_COLUMNS: [&str; 5] = ["ROWTIME", "ROWPARTITION", "ROWOFFSET", "WINDOWSTART", "WINDOWEND"];

/// A view stores its relations as JSON, so the names of these fields, and of all types within them, are a stored format.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct Relation {
    pub(crate) name: String,
    pub(crate) kind: RelationKind,
    pub(crate) is_read_only: bool,
    /// Whether it is the table of a materialized view. Its value has all columns, and its key repeats some, unless that is implicit.
    pub(crate) is_view: bool,
    pub(crate) topic: String,
    pub(crate) partitions: i32,
    pub(crate) key: PartLayout,
    pub(crate) value: PartLayout,
    pub(crate) headers: Vec<HeaderColumn>,
    /// The value columns that were declared as `JSON`. In plain JSON only some are, because a string loses its quotes.
    pub(crate) json_columns: Vec<String>,
    /// Whether `*` leaves the key out, and a result keeps it unasked. That holds for a topic that was not declared.
    pub(crate) is_key_implicit: bool,
    pub(crate) window: Option<KeyWindow>,
    pub(crate) time: Option<TimeColumn>,
    /// None as long as no join has needed to know it.
    pub(crate) partitioner: Option<Partitioner>,
    /// Whether an outer join writes some of its rows long after their time. Only a bare query is told that here.
    pub(crate) has_delayed_rows: bool,
    /// Only a topic with the change events of a database has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) captured: Option<Box<CapturedTable>>,
}

#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct HeaderColumn {
    pub(crate) name: String,
    /// None for a column with all headers.
    pub(crate) header: Option<String>,
}

/// The window that follows the key in its bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum KeyWindow {
    /// The bytes have its start.
    Fixed { size_ms: i64 },
    /// The bytes have its end, and then its start.
    Session,
}

/// The column that has the time of a row, instead of the timestamp of its record.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct TimeColumn {
    pub(crate) name: String,
    /// The pattern of a `STRING` column.
    pub(crate) pattern: Option<String>,
}

/// How producers choose the partition of a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum Partitioner {
    /// The default of Java's clients and of ours.
    Murmur2,
    /// The default of librdkafka.
    Crc32,
    Other,
}

impl Partitioner {
    pub(crate) const NAMES: [(&str, Partitioner); 3] =
        [("MURMUR2", Partitioner::Murmur2), ("CRC32", Partitioner::Crc32), ("OTHER", Partitioner::Other)];

    pub(crate) fn name(self) -> &'static str {
        Partitioner::NAMES.iter().find(|(_, own)| *own == self).map_or("", |(name, _)| name)
    }

    pub(crate) fn partition(self, key: &[u8], partitions: i32) -> Option<i32> {
        match self {
            Partitioner::Murmur2 => ottla_client::partition_of_key(key, partitions),
            Partitioner::Crc32 => {
                Some(crc_fast::crc32_iso_hdlc(key).checked_rem(partitions.cast_unsigned())?.cast_signed())
            }
            Partitioner::Other => None,
        }
    }
}

/// Returns the type of a column with all headers.
pub(crate) fn headers_type() -> SqlType {
    SqlType::array(SqlType::Struct(vec![("KEY".to_owned(), SqlType::String), ("VALUE".to_owned(), SqlType::Bytes)]))
}

impl HeaderColumn {
    pub(crate) fn of(&self) -> SqlType {
        if self.header.is_some() { SqlType::Bytes } else { headers_type() }
    }
}

impl Relation {
    /// Returns whether it stands for a topic that no statement has declared.
    pub(crate) fn is_undeclared(&self) -> bool {
        self.is_key_implicit && self.is_read_only && self.kind == RelationKind::Stream
    }

    /// Returns whether its columns are a guess from samples of plain JSON.
    pub(crate) fn is_inferred(&self) -> bool {
        self.is_undeclared() && self.value.encoding.format == RecordFormat::Json
    }

    /// Returns it with the types that plain JSON has in the dialect `postgresql`. A nested field is the record's own JSON, which
    /// a type from samples could not reproduce. The rows of captured changes are read from their structs, so those stay.
    pub(crate) fn with_postgres_types(mut self, is_numeric: fn(&SqlType) -> bool) -> Relation {
        if self.is_inferred() {
            let has_changes = self.changed_fields().is_some();
            let is_plain_array = |of: &SqlType| matches!(of, SqlType::Array(it) if !it.is_nested() && !it.has_json());
            self.value.map_types(|of| {
                if of.is_nested() && !is_plain_array(of) && !has_changes {
                    return SqlType::Json { has_times: false };
                }
                of.with_leaves(&|it| if is_numeric(it) { SqlType::Numeric } else { it.clone() })
            });
        }
        self
    }

    pub(crate) fn value_position(&self, name: &str) -> Option<usize> {
        self.value.columns.iter().position(|(own, _)| own == name)
    }

    /// Returns the fields of `after`, if this is a topic without a declaration that has the change events of a database.
    pub(crate) fn changed_fields(&self) -> Option<&[(String, SqlType)]> {
        self.value_position("before").and(self.value_position("op")).filter(|_| self.is_undeclared())?;
        let SqlType::Struct(fields) = &self.value.columns[self.value_position("after")?].1 else { return None };
        Some(fields)
    }

    /// Returns the positions of the primary key among [`Relation::changed_fields`].
    pub(crate) fn primary_key(&self) -> Option<Vec<usize>> {
        let key = self.captured.as_ref()?.key.as_ref().filter(|key| key.is_in_rows)?;
        key.fields.iter().map(|name| self.changed_fields()?.iter().position(|(own, _)| own == name)).collect()
    }

    /// Returns the relation with a column for each field of its keys. Such a key stays the same when its schema changes,
    /// as from `INT` to `BIGINT`.
    pub(crate) fn with_captured_key(&self) -> Relation {
        let Some(key) = self.captured.as_ref().and_then(|table| table.key.as_ref()) else { return self.clone() };
        let column = |name: &String| {
            let fields = self.changed_fields().filter(|_| key.is_in_rows).unwrap_or_default();
            let of = fields.iter().find(|(own, _)| own == name).map_or(&SqlType::String, |(_, of)| of);
            (name.clone(), if *of == SqlType::Integer { SqlType::BigInt } else { of.clone() })
        };
        let encoding = PartEncoding { case: NameCase::Exact, ..PartEncoding::of(key.format) };
        Relation { key: PartLayout { encoding, columns: key.fields.iter().map(column).collect() }, ..self.clone() }
    }

    /// Returns the word by which messages call it.
    pub(crate) fn noun(&self) -> String {
        if self.is_view { "view".to_owned() } else { self.kind.to_string() }
    }

    /// Returns whether each column of the key is one of the value too.
    pub(crate) fn repeats_key(&self) -> bool {
        self.is_view && !self.is_key_implicit
    }

    /// Returns the position at which the key repeats a column of the value.
    pub(crate) fn repeated_key(&self, column: &str) -> Option<usize> {
        self.key.columns.iter().position(|(name, _)| self.repeats_key() && name == column)
    }

    /// Returns a view as a table that a stored query can read, and any other relation as it is.
    pub(crate) fn storable(&self) -> Relation {
        let mut table = Relation { is_view: false, ..self.clone() };
        if self.is_view {
            table.value.columns.retain(|(name, _)| self.repeated_key(name).is_none());
            table.key.map_types(SqlType::declarable);
            table.value.map_types(SqlType::storable);
        }
        table
    }

    /// Gives the Avro record of its key the name that ksqlDB gives it: `BIG_ORDERS` has `BigOrdersKey`.
    pub(crate) fn name_avro_key(&mut self) {
        let words = self.name.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        let name: String = words.map(|word| word[..1].to_uppercase() + &word[1..].to_lowercase()).collect();
        let start = if name.starts_with(|first: char| first.is_ascii_digit()) { "_" } else { "" };
        if self.key.encoding.format == RecordFormat::Avro {
            self.key.encoding.full_name.get_or_insert(format!("io.confluent.ksql.avro_schemas.{start}{name}Key"));
        }
    }

    pub(crate) fn part(&self, part: Part) -> &PartLayout {
        match part {
            Part::Key => &self.key,
            Part::Value => &self.value,
        }
    }

    pub(crate) fn part_mut(&mut self, part: Part) -> &mut PartLayout {
        match part {
            Part::Key => &mut self.key,
            Part::Value => &mut self.value,
        }
    }

    pub(crate) fn map_types(&mut self, new_type: impl Fn(&SqlType) -> SqlType) {
        self.key.map_types(&new_type);
        self.value.map_types(&new_type);
    }

    /// Returns the columns of the key, and then those of the value.
    pub(crate) fn columns(&self) -> impl Iterator<Item = &(String, SqlType)> + Clone {
        self.key.columns.iter().chain(&self.value.columns)
    }

    /// Returns each column with its type and with the words that say where it is.
    pub(crate) fn described_columns(&self) -> Vec<(&str, SqlType, String)> {
        let key = if self.kind == RelationKind::Table { "PRIMARY KEY" } else { "KEY" };
        let keys = self.key.columns.iter().filter(|_| !self.repeats_key());
        let keys = keys.map(|(name, of)| (name.as_str(), of.clone(), key.to_owned()));
        let role = |name| if self.repeated_key(name).is_some() { key.to_owned() } else { String::new() };
        let values = self.value.columns.iter().map(|(name, of)| (name.as_str(), of.clone(), role(name)));
        let place = |it: &HeaderColumn| {
            it.header.as_ref().map_or("HEADERS".into(), |it| format!("HEADER({})", quoted_text(it)))
        };
        keys.chain(values).chain(self.headers.iter().map(|it| (it.name.as_str(), it.of(), place(it)))).collect()
    }

    /// Returns a statement that declares exactly this relation, whatever the settings and the registry have later.
    pub(crate) fn definition(&self) -> String {
        let column = |(name, of, place): (&str, SqlType, String)| {
            let of = if self.json_columns.iter().any(|own| own == name) { "JSON".to_owned() } else { of.to_string() };
            format!("{} {of} {place}", quoted_name(name))
        };
        let columns: Vec<String> =
            self.described_columns().into_iter().map(|it| column(it).trim_end().to_owned()).collect();
        let mut options =
            vec![format!("KAFKA_TOPIC={}", quoted_text(&self.topic)), format!("PARTITIONS={}", self.partitions)];
        options.extend(encoding_options("KEY", &self.key.encoding));
        options.extend(encoding_options("VALUE", &self.value.encoding));
        // Without the spaces, Connect would take `KEY=…` for a secret.
        let wrapped_key = self.key.encoding.is_wrapped && self.key.columns.len() == 1;
        options.extend(wrapped_key.then(|| "WRAP_SINGLE_KEY = true".to_owned()));
        options.extend((!self.value.encoding.is_wrapped).then(|| "WRAP_SINGLE_VALUE=false".to_owned()));
        options.extend(self.is_key_implicit.then(|| "IMPLICIT_KEY = true".to_owned()));
        options.extend(self.window.map(|window| match window {
            KeyWindow::Fixed { size_ms } => format!("WINDOW_TYPE='HOPPING', WINDOW_SIZE='{size_ms} MILLISECONDS'"),
            KeyWindow::Session => "WINDOW_TYPE='SESSION'".to_owned(),
        }));
        if let Some(TimeColumn { name, pattern }) = &self.time {
            options.push(format!("TIMESTAMP={}", quoted_text(&quoted_name(name))));
            options.extend(pattern.as_ref().map(|pattern| format!("TIMESTAMP_FORMAT={}", quoted_text(pattern))));
        }
        options.extend(self.partitioner.map(|partitioner| format!("PARTITIONER='{}'", partitioner.name())));
        let kind = format!("{}{}", if self.is_read_only { "source " } else { "" }, self.kind).to_uppercase();
        format!("CREATE {kind} {} ({}) WITH ({})", quoted_name(&self.name), columns.join(", "), options.join(", "))
    }
}

fn encoding_options(part: &str, encoding: &PartEncoding) -> impl Iterator<Item = String> {
    let nulls = encoding.nulls.map(|nulls| match nulls {
        ProtobufNulls::Optional => "OPTIONAL",
        ProtobufNulls::Wrapper => "WRAPPER",
    });
    let options = [
        ("FORMAT", Some(quoted_text(encoding.format.name()))),
        ("DELIMITER", (encoding.delimiter != ',').then(|| quoted_text(&encoding.delimiter.to_string()))),
        ("SCHEMA_ID", encoding.schema_id.map(|id| id.to_string())),
        ("SCHEMA_FULL_NAME", encoding.full_name.as_deref().map(quoted_text)),
        ("PROTOBUF_NULLABLE_REPRESENTATION", nulls.map(quoted_text)),
    ];
    options.into_iter().filter_map(move |(name, value)| Some(format!("{part}_{name}={}", value?)))
}
