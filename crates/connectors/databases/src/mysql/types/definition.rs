//! Tables and columns as the catalogue or the binlog defines them.

use crate::changes::TableId;

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct TableDefinition {
    pub(crate) id: TableId,
    pub(crate) columns: Vec<ColumnDefinition>,
    /// The columns of the primary key, or else of the first unique key without a nullable column.
    pub(crate) key: Vec<usize>,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct ColumnDefinition {
    pub(crate) name: String,
    /// The name of the type in lower case, such as `varchar`.
    pub(crate) data_type: String,
    /// The first number in the parentheses behind the type.
    pub(crate) length: Option<u32>,
    pub(crate) scale: Option<i32>,
    pub(crate) is_unsigned: bool,
    pub(crate) is_zerofill: bool,
    pub(crate) is_nullable: bool,
    /// Whether the server sets the value by `AUTO_INCREMENT` or `ON UPDATE`.
    pub(crate) is_automatic: bool,
    /// The members of an ENUM or SET.
    pub(crate) members: Vec<String>,
    pub(crate) charset: Option<String>,
    /// A constant default without quotes. As in Debezium, the start of 1970 stands for the current time.
    pub(crate) default: Option<String>,
    pub(crate) comment: Option<String>,
}

/// The types that are converted in the same way.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Family {
    /// The number is the length in bytes.
    Integer(u8),
    Year,
    Float,
    Double,
    Decimal,
    Bit,
    Date,
    Time,
    DateTime,
    Timestamp,
    Enum,
    Set,
    Text,
    Binary,
    Json,
    Point,
    Geometry,
    Vector,
    Uuid,
    Inet,
    Unknown,
}

impl ColumnDefinition {
    /// Reads a `COLUMN_TYPE` of the catalogue, such as `decimal(10,2) unsigned` or `enum('a','b')`.
    pub(crate) fn of_type(column_type: &str) -> ColumnDefinition {
        let (data_type, rest) = column_type.split_at(column_type.find(['(', ' ']).unwrap_or(column_type.len()));
        let (arguments, flags) = rest.strip_prefix('(').and_then(|rest| rest.rsplit_once(')')).unwrap_or(("", rest));
        let mut column = ColumnDefinition {
            data_type: data_type.to_ascii_lowercase(),
            is_unsigned: flags.contains("unsigned"),
            is_zerofill: flags.contains("zerofill"),
            ..ColumnDefinition::default()
        };
        if arguments.starts_with('\'') {
            column.members = ColumnDefinition::strings(arguments);
        } else {
            let (length, scale) = arguments.split_once(',').unwrap_or((arguments, ""));
            (column.length, column.scale) = (length.parse().ok(), scale.parse().ok());
        }
        column
    }

    /// Returns the contents of the quoted strings in a text of the catalogue.
    pub(crate) fn strings(text: &str) -> Vec<String> {
        let mut strings = Vec::new();
        let mut characters = text.chars().peekable();
        while characters.any(|character| character == '\'') {
            let mut string = String::new();
            while let Some(character) = characters.next() {
                string.extend(match character {
                    '\'' if characters.next_if_eq(&'\'').is_none() => break,
                    '\\' => characters.next().map(unescaped),
                    plain => Some(plain),
                });
            }
            strings.push(string);
        }
        strings
    }

    pub(crate) fn family(&self) -> Family {
        match self.data_type.as_str() {
            "tinyint" => Family::Integer(1),
            "smallint" => Family::Integer(2),
            "mediumint" => Family::Integer(3),
            "int" => Family::Integer(4),
            "bigint" => Family::Integer(8),
            "year" => Family::Year,
            "float" => Family::Float,
            "double" => Family::Double,
            "decimal" => Family::Decimal,
            "bit" => Family::Bit,
            "date" => Family::Date,
            "time" => Family::Time,
            "datetime" => Family::DateTime,
            "timestamp" => Family::Timestamp,
            "enum" => Family::Enum,
            "set" => Family::Set,
            "char" | "varchar" | "tinytext" | "text" | "mediumtext" | "longtext" => Family::Text,
            "binary" | "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob" => Family::Binary,
            "json" => Family::Json,
            "point" => Family::Point,
            "geometry" | "linestring" | "polygon" | "multipoint" | "multilinestring" | "multipolygon" => {
                Family::Geometry
            }
            "geomcollection" | "geometrycollection" => Family::Geometry,
            "vector" => Family::Vector,
            "uuid" => Family::Uuid,
            "inet4" | "inet6" => Family::Inet,
            _ => Family::Unknown,
        }
    }

    /// Returns the number of digits behind the seconds.
    pub(crate) fn digits(&self) -> u8 {
        self.length.map_or(0, |digits| digits.min(6) as u8)
    }

    /// Returns Debezium's name of the type, such as `INT UNSIGNED`.
    pub(crate) fn type_name(&self) -> String {
        let flags = [(self.is_unsigned, " UNSIGNED"), (self.is_zerofill, " ZEROFILL")];
        flags
            .iter()
            .filter(|(is_set, _)| *is_set)
            .fold(self.data_type.to_ascii_uppercase(), |name, (_, flag)| name + flag)
    }

    /// Returns the length that Debezium reports. A SET counts its members and the commas between them.
    pub(crate) fn reported_length(&self) -> Option<u32> {
        match self.data_type.as_str() {
            "enum" => Some(1),
            "set" => Some((self.members.len() as u32 * 2).saturating_sub(1)),
            _ => self.length,
        }
    }
}

fn unescaped(character: char) -> char {
    match character {
        'n' => '\n',
        'r' => '\r',
        '0' => '\0',
        'Z' => '\x1A',
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::ColumnDefinition;

    #[test]
    fn type_has_length_scale_and_flags() {
        let column = ColumnDefinition::of_type("decimal(10,2) unsigned zerofill");
        assert_eq!(
            (column.length, column.scale, column.type_name()),
            (Some(10), Some(2), "DECIMAL UNSIGNED ZEROFILL".into())
        );
    }

    #[test]
    fn members_may_contain_quotes_commas_and_parentheses() {
        let column = ColumnDefinition::of_type(r"enum('it''s','a,b) unsigned','','c\\d')");
        assert_eq!(column.members, ["it's", "a,b) unsigned", "", r"c\d"]);
        assert!(!column.is_unsigned);
    }
}
