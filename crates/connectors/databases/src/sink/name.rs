//! The names of tables and columns.

use super::settings::{Class, Options};
use crate::connection::Dialect;
use ottla_connector::data::BadRecord;

/// PostgreSQL cuts names off behind so many bytes.
const NAME_BYTES_MAX: usize = 63;
pub(super) const SOURCE_FIELD: &str = "${source.";

/// The name of a table, behind that of its schema or database if it has one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct TableName(Vec<String>);

impl TableName {
    /// Reads a name whose parts are separated by dots and may be quoted. The dot in `${source.FIELD}` separates nothing.
    pub(super) fn parse(name: &str) -> TableName {
        let mut parts = vec![String::new()];
        let mut is_quoted = false;
        for (at, character) in name.char_indices() {
            match (character, parts.last_mut()) {
                ('"' | '`', _) => is_quoted = !is_quoted,
                ('.', _) if !is_quoted && !name[..=at].ends_with(SOURCE_FIELD) => parts.push(String::new()),
                (_, part) => part.into_iter().for_each(|part| part.push(character)),
            }
        }
        TableName(parts)
    }

    pub(super) fn of_topic(options: &Options, topic: &str) -> TableName {
        if let Some(table) = options.tables.iter().find_map(|pair| pair.strip_prefix(topic)?.strip_prefix(':')) {
            return TableName::parse(table.trim());
        }
        let topic = if options.class == Class::Debezium { topic.replace('.', "_") } else { topic.to_owned() };
        let name = options.name_format.replace("${topic}", &topic);
        if options.normalizes {
            return TableName(vec![name.replace(|it: char| !it.is_ascii_alphanumeric(), "_")]);
        }
        TableName::parse(&name)
    }

    /// Fills each `${source.FIELD}` in. The parts are separated already, so no dot or quote of a record has a meaning.
    pub(super) fn filled<'a>(self, field: impl Fn(&str) -> Option<&'a str>) -> Result<TableName, BadRecord> {
        let fill = |part: &String| {
            let mut pieces = part.split(SOURCE_FIELD);
            let mut filled = pieces.next().unwrap_or_default().to_owned();
            for piece in pieces {
                let (name, rest) = piece.split_once('}').unwrap_or((piece, ""));
                let lacks = || BadRecord(format!("the record lacks source.{name}, which names its table"));
                filled.extend([field(name).ok_or_else(lacks)?, rest]);
            }
            Ok(filled)
        };
        self.0.iter().map(fill).collect::<Result<_, _>>().map(TableName)
    }

    /// Returns MySQL's expressions for the name of the database and the name of the table.
    pub(super) fn mysql_literals(&self) -> [String; 2] {
        let mut parts = self.0.iter().rev().map(|part| Dialect::MySql.literal(part));
        let table = parts.next().unwrap_or_default();
        [parts.next().unwrap_or_else(|| "DATABASE()".to_owned()), table]
    }

    pub(super) fn sql(&self, dialect: Dialect, options: &Options) -> String {
        self.0.iter().map(|part| dialect.quote(&folded(dialect, options, part))).collect::<Vec<_>>().join(".")
    }
}

/// Returns a name as the server would store it. Names are always quoted, so that no record can inject SQL.
pub(super) fn folded(dialect: Dialect, options: &Options, name: &str) -> String {
    match dialect {
        Dialect::MySql => name.to_owned(),
        Dialect::Postgres => {
            let name = &name[..name.floor_char_boundary(NAME_BYTES_MAX)];
            if options.quotes { name.to_owned() } else { name.to_ascii_lowercase() }
        }
    }
}
