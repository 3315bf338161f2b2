//! The options of `ottla produce`.

use crate::terminal::endpoints::Endpoints;
use crate::terminal::schema_file::SchemaFiles;
use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use ottla_search::display::Format;
use ottla_search::export::OwnedHeader;
use ottla_search::sheet::{DotMeaning, Locale};
use std::path::PathBuf;

/// Write a file or standard input to a topic, encoded with the topic's schema. A file is checked before any of it is sent.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// The topic to write.
    pub(super) topic: String,
    /// The file to send; standard input without it.
    #[arg(long)]
    pub(super) file: Option<PathBuf>,
    /// What the input has; without it, the file's extension and the first line decide.
    #[arg(long, value_enum)]
    pub(super) format: Option<Shape>,
    /// The field or column that becomes the key, such as id or customer.id.
    #[arg(long, value_name = "FIELD")]
    pub(super) key: Option<String>,
    /// This text as the key of every record.
    #[arg(long, value_name = "TEXT", conflicts_with = "key", allow_hyphen_values = true)]
    pub(super) literal_key: Option<String>,
    /// Write one record with this value, and read no input.
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["file", "format", "from_line"], allow_hyphen_values = true)]
    pub(super) literal_value: Option<String>,
    /// Write one record without a value, which deletes --literal-key from a compacted topic.
    #[arg(long, requires = "literal_key", conflicts_with_all = ["file", "format", "from_line", "literal_value"])]
    pub(super) tombstone: bool,
    /// A header for every record; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = header)]
    pub(super) header: Vec<OwnedHeader>,
    /// Write every record to this partition.
    #[arg(long)]
    pub(super) partition: Option<i32>,
    /// The subject whose latest schema encodes the values; TOPIC-value without it.
    #[arg(long, conflicts_with_all = ["value_format", "schema"])]
    pub(super) subject: Option<String>,
    #[command(flatten)]
    pub(super) schemas: SchemaFiles,
    /// Write keys without a schema, as json, text, int, long, double, msgpack or bytes (from hexadecimal).
    #[arg(long, value_name = "FORMAT", value_parser = Format::named)]
    pub(super) key_format: Option<Format>,
    /// Write values without a schema, in one of these formats.
    #[arg(long, value_name = "FORMAT", value_parser = Format::named)]
    pub(super) value_format: Option<Format>,
    /// Write although the schema's data contract has rules, which Ottla cannot run. A field that a rule masks stays in the clear.
    #[arg(long)]
    pub(super) skip_rules: bool,
    /// Check the input, and send nothing.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Leave out the records before this line, or this item of a list, to continue a run that was interrupted.
    #[arg(long, value_name = "LINE", default_value_t = 1)]
    pub(super) from_line: u64,
    /// The encoding of the input, such as windows-1250 or shift_jis. UTF-8 and UTF-16 are detected.
    #[arg(long, value_parser = encoding)]
    pub(super) encoding: Option<&'static Encoding>,
    /// CSV: the character between cells; without it, the comma, semicolon, tab or bar between the names.
    #[arg(long, value_parser = delimiter)]
    pub(super) delimiter: Option<char>,
    /// CSV: the line with the names of the columns.
    #[arg(long, value_name = "LINE")]
    pub(super) names_line: Option<u64>,
    /// CSV: the names of the columns, for a file that has none.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', conflicts_with = "names_line")]
    pub(super) columns: Vec<String>,
    /// CSV: the decimal mark, for numbers such as 1,234.
    #[arg(long, value_name = "MARK", value_parser = [".", ","])]
    pub(super) decimal: Option<String>,
    /// CSV: the form of the dates that the schema expects, such as %m/%d/%Y.
    #[arg(long, value_name = "PATTERN")]
    pub(super) date_format: Option<String>,
    /// CSV: the zone of timestamps that have none, such as UTC or Europe/Paris.
    #[arg(long, value_name = "ZONE", value_parser = |name: &str| ottla_java::zone::named(name).ok_or("use a name such as Europe/Paris"))]
    pub(super) time_zone: Option<TimeZone>,
    /// CSV: columns that stay text without a schema, even if they have only numbers.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub(super) text_columns: Vec<String>,
    /// CSV: a dot in the name of a column is part of that name, and makes no inner object unless the schema has one.
    #[arg(long)]
    pub(super) flat_names: bool,
    /// CSV: columns to leave out.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub(super) skip_columns: Vec<String>,
    #[command(flatten)]
    pub(super) endpoints: Endpoints,
}

/// What the input has.
#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
pub(super) enum Shape {
    /// A value in each line.
    Lines,
    /// A value of JSON in each line or indented, or a record as `ottla consume` prints it.
    Json,
    /// One list of JSON, with a value in each item.
    List,
    /// A line of names, and a value in each row.
    Csv,
    /// A record in each line, such as {"key": "a", "value": 1}.
    Records,
}

impl Arguments {
    /// Returns whether the options have the only record.
    pub(super) fn has_record(&self) -> bool {
        self.tombstone || self.literal_value.is_some()
    }

    /// Returns how a file with this delimiter spells its cells.
    pub(super) fn locale(&self, delimiter: char) -> Locale {
        let decimal = self.decimal.as_ref().and_then(|mark| mark.parse().ok());
        Locale {
            delimiter,
            decimal,
            date_format: self.date_format.clone(),
            zone: self.time_zone.clone(),
            dots: if self.flat_names { DotMeaning::Letter } else { DotMeaning::Guessed },
            ..Locale::default()
        }
    }
}

fn header(text: &str) -> Result<OwnedHeader, crate::properties::NoPair> {
    crate::properties::pair(text).map(|(name, value)| OwnedHeader { name: name.into(), value: Some(value.into()) })
}

fn encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    Encoding::for_label_no_replacement(name.as_bytes()).ok_or("no encoding has this name")
}

fn delimiter(text: &str) -> Result<char, &'static str> {
    let letter = if matches!(text, "tab" | "\\t") { Some('\t') } else { text.parse().ok() };
    letter.filter(|letter| !matches!(letter, '"' | ' ')).ok_or("give tab, or one character that is no quote or space")
}
