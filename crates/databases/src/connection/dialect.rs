//! Names and texts in SQL.

use std::fmt::Write;

/// The SQL that a server speaks. MariaDB speaks MySQL's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Dialect {
    Postgres,
    MySql,
}

impl Dialect {
    /// Returns a name in quotes.
    pub(crate) fn quote(self, name: &str) -> String {
        match self {
            Dialect::Postgres => format!("\"{}\"", name.replace('"', "\"\"")),
            Dialect::MySql => format!("`{}`", name.replace('`', "``")),
        }
    }

    /// Returns a string literal that means the same whether or not the session takes backslashes as escapes.
    pub(crate) fn literal(self, text: &str) -> String {
        let doubled = text.replace('\'', "''");
        match self {
            _ if !text.contains('\\') => format!("'{doubled}'"),
            Dialect::Postgres => format!("E'{}'", doubled.replace('\\', "\\\\")),
            Dialect::MySql => text.bytes().fold("_utf8mb4 0x".to_owned(), |mut hex, byte| {
                let _ = write!(hex, "{byte:02x}");
                hex
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_backslashes_cannot_end_a_name_or_a_text() {
        assert_eq!(Dialect::Postgres.quote("a\"b"), r#""a""b""#);
        assert_eq!(Dialect::MySql.quote("a`b"), "`a``b`");
        assert_eq!(Dialect::MySql.literal("it's"), "'it''s'");
        assert_eq!(Dialect::Postgres.literal(r"\'"), r"E'\\'''");
        assert_eq!(Dialect::MySql.literal(r"\'"), "_utf8mb4 0x5c27");
    }
}
