//! Names and texts in SQL.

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
        let mut literal = String::new();
        self.push_text(&mut literal, text);
        literal
    }

    /// Appends the [`Dialect::literal`] of a text.
    pub(crate) fn push_text(self, sql: &mut String, text: &str) {
        if !text.bytes().any(|byte| byte == b'\'' || byte == b'\\') {
            return sql.extend(["'", text, "'"]);
        }
        let doubled = text.replace('\'', "''");
        match self {
            _ if !text.contains('\\') => sql.extend(["'", &doubled, "'"]),
            Dialect::Postgres => sql.extend(["E'", &doubled.replace('\\', "\\\\"), "'"]),
            Dialect::MySql => {
                sql.push_str("_utf8mb4 0x");
                sql.push_str(&hex(text.as_bytes()));
            }
        }
    }

    /// Appends a literal of bytes.
    pub(crate) fn push_bytes(self, sql: &mut String, bytes: &[u8]) {
        sql.push_str(if self == Dialect::Postgres { r"E'\\x" } else { "x'" });
        sql.push_str(&hex(bytes));
        sql.push('\'');
    }
}

/// Returns two small hexadecimal digits for each byte.
pub(crate) fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}

/// Returns the bytes of pairs of hexadecimal digits in any case.
pub(crate) fn unhex(digits: impl AsRef<[u8]>) -> Option<Vec<u8>> {
    data_encoding::HEXLOWER_PERMISSIVE.decode(digits.as_ref()).ok()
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
