//! Reads the start of a statement as far as needed to know its kind and its tables.

use crate::changes::TableId;

/// The objects whose statements Debezium does not publish. Those of users can contain passwords.
const PRIVATE_OBJECTS: [&str; 7] = ["USER", "ROLE", "SERVER", "VIEW", "FUNCTION", "PROCEDURE", "TRIGGER"];
const OTHER_OBJECTS: [&str; 7] = ["TABLE", "TABLES", "INDEX", "DATABASE", "SCHEMA", "EVENT", "SEQUENCE"];

#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Statement {
    Truncate(TableId),
    Tables(Vec<(Effect, TableId)>),
    /// Other DDL, with the database that it names or runs in.
    Database(String),
    /// A change of rows that was not logged as rows, with its table if it surely has only one.
    Dml(Option<TableId>),
    Ignored,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Effect {
    Create,
    Alter,
    /// The table had this name before.
    Rename(TableId),
    Drop,
}

/// A word, a quoted text or a sign.
#[derive(Clone)]
struct Token {
    text: String,
    is_quoted: bool,
}

#[derive(Clone)]
struct Tokens<'a> {
    rest: &'a str,
    database: &'a str,
    /// Whether the server stores the names of tables in lower case.
    lowers: bool,
}

impl Statement {
    /// Reads a statement that ran in `database`.
    pub(crate) fn read(sql: &str, database: &str, lowers: bool) -> Statement {
        Tokens { rest: sql, database, lowers }.statement().unwrap_or(Statement::Ignored)
    }
}

impl Tokens<'_> {
    fn statement(&mut self) -> Option<Statement> {
        if self.take(&["SET", "STATEMENT"]) {
            self.skip_to(&["FOR"])?;
        }
        let verb = self.next()?.text.to_ascii_uppercase();
        let effect = match verb.as_str() {
            "TRUNCATE" => {
                self.take(&["TABLE"]);
                return Some(Statement::Truncate(self.table()?));
            }
            "INSERT" | "UPDATE" | "DELETE" | "REPLACE" | "LOAD" => {
                return Some(Statement::Dml(self.changed_table(&verb)));
            }
            // The server logs a query only if it calls a function that changes rows.
            "SELECT" | "DO" | "WITH" => return Some(Statement::Dml(None)),
            "RENAME" if self.take(&["TABLE"]) || self.take(&["TABLES"]) => return self.renames(),
            "CREATE" => Effect::Create,
            "ALTER" => Effect::Alter,
            "DROP" => Effect::Drop,
            _ => return None,
        };
        if self.take(&["TEMPORARY"]) {
            return None;
        }
        let object = self.skip_to(&[PRIVATE_OBJECTS, OTHER_OBJECTS].concat())?;
        let _ = self.take(&["IF", "EXISTS"]) || self.take(&["IF", "NOT", "EXISTS"]);
        match object {
            // If the server logs the rows of a new table, it logs its definition without the query.
            "TABLE" if effect == Effect::Create && self.clone().skip_to(&["SELECT"]).is_some() => {
                Some(Statement::Dml(self.table()))
            }
            "TABLE" | "TABLES" => self.tables(&effect),
            "INDEX" => {
                self.skip_to(&["ON"])?;
                Some(Statement::Tables(vec![(Effect::Alter, self.table()?)]))
            }
            "DATABASE" | "SCHEMA" => {
                let is_unnamed = ["DEFAULT", "CHARACTER", "CHARSET", "COLLATE"].iter().any(|word| self.take(&[word]));
                Some(Statement::Database(if is_unnamed { self.database.to_owned() } else { self.name()? }))
            }
            private if PRIVATE_OBJECTS.contains(&private) => None,
            _ => Some(Statement::Database(self.database.to_owned())),
        }
    }

    fn changed_table(&mut self, verb: &str) -> Option<TableId> {
        if verb == "LOAD" {
            self.skip_to(&["TABLE"])?;
        }
        let fillers = ["LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "QUICK", "IGNORE", "INTO"];
        while fillers.iter().any(|word| self.take(&[word])) {}
        if verb == "DELETE" && !self.take(&["FROM"]) {
            return None;
        }
        let table = self.table()?;
        let is_alone = match verb {
            "UPDATE" => self.take(&["SET"]),
            "DELETE" => self.next().is_none_or(|next| ["WHERE", "ORDER", "LIMIT"].iter().any(|word| next.is(word))),
            _ => true,
        };
        is_alone.then_some(table)
    }

    fn tables(&mut self, effect: &Effect) -> Option<Statement> {
        let mut tables = vec![(effect.clone(), self.table()?)];
        while *effect == Effect::Drop && self.take(&[","]) {
            tables.push((Effect::Drop, self.table()?));
        }
        while *effect == Effect::Alter && self.skip_to(&["RENAME"]).is_some() {
            if !["COLUMN", "INDEX", "KEY"].iter().any(|word| self.take(&[word])) {
                let _ = self.take(&["TO"]) || self.take(&["AS"]);
                tables = vec![(Effect::Rename(tables.pop()?.1), self.table()?)];
            }
        }
        Some(Statement::Tables(tables))
    }

    fn renames(&mut self) -> Option<Statement> {
        self.take(&["IF", "EXISTS"]);
        let mut tables = Vec::new();
        while tables.is_empty() || self.take(&[","]) {
            let old = self.table()?;
            self.skip_to(&["TO"])?;
            tables.push((Effect::Rename(old), self.table()?));
        }
        Some(Statement::Tables(tables))
    }

    fn table(&mut self) -> Option<TableId> {
        let first = self.name()?;
        Some(if self.take(&["."]) { TableId::new(first, self.name()?) } else { TableId::new(self.database, first) })
    }

    fn name(&mut self) -> Option<String> {
        self.next().map(|token| if self.lowers { token.text.to_lowercase() } else { token.text })
    }

    /// Consumes these words if they come next.
    fn take(&mut self, words: &[&str]) -> bool {
        let mut ahead = self.clone();
        let is_next = words.iter().all(|word| ahead.next().is_some_and(|token| token.is(word)));
        if is_next {
            *self = ahead;
        }
        is_next
    }

    /// Consumes all up to one of these words, and returns that word.
    fn skip_to<'w>(&mut self, words: &[&'w str]) -> Option<&'w str> {
        self.find_map(|token| words.iter().copied().find(|word| token.is(word)))
    }

    /// The server executes the contents of `/*!80000 … */`, so only the marks of such a comment are skipped.
    fn skip_comments(&mut self) {
        loop {
            let text = self.rest.trim_start();
            let behind = |end: &str| text.split_once(end).map_or("", |(_, rest)| rest);
            self.rest = if let Some(code) = text.strip_prefix("/*!").or_else(|| text.strip_prefix("/*M!")) {
                code.trim_start_matches(|digit: char| digit.is_ascii_digit())
            } else if text.starts_with("/*") || text.starts_with("*/") {
                behind("*/")
            } else if text.starts_with('#') || text.starts_with("--") {
                behind("\n")
            } else {
                self.rest = text;
                return;
            };
        }
    }

    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        let mut characters = self.rest[1..].chars();
        while let Some(character) = characters.next() {
            if character == quote && !characters.as_str().starts_with(quote) {
                break;
            }
            let escapes = character == quote || (character == '\\' && quote == '\'');
            text.extend(if escapes { characters.next() } else { Some(character) });
        }
        self.rest = characters.as_str();
        text
    }
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        self.skip_comments();
        let first = self.rest.chars().next()?;
        if matches!(first, '`' | '"' | '\'') {
            return Some(Token { text: self.quoted(first), is_quoted: true });
        }
        let ends_word =
            |character: char| character.is_ascii() && !character.is_ascii_alphanumeric() && !"_$".contains(character);
        let (text, rest) = self.rest.split_at(self.rest.find(ends_word).unwrap_or(self.rest.len()).max(1));
        self.rest = rest;
        Some(Token { text: text.to_owned(), is_quoted: false })
    }
}

impl Token {
    fn is(&self, word: &str) -> bool {
        !self.is_quoted && self.text.eq_ignore_ascii_case(word)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(sql: &str) -> String {
        let table = |(effect, id): &(Effect, TableId)| match effect {
            Effect::Rename(old) => format!("{old}>{id}"),
            effect => format!("{effect:?} {id}"),
        };
        match Statement::read(sql, "db", false) {
            Statement::Truncate(id) => format!("Truncate {id}"),
            Statement::Tables(tables) => tables.iter().map(table).collect::<Vec<_>>().join(", "),
            Statement::Dml(Some(id)) => format!("Dml {id}"),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn truncate_is_found_behind_comments_and_prefixes() {
        assert_eq!(read("/* app */ -- x\n truncate ä"), "Truncate db.ä");
        assert_eq!(read("SET STATEMENT a=1 FOR TRUNCATE TABLE `o``x` . \"table\""), "Truncate o`x.table");
        assert_eq!(read("/*!40000 TRUNCATE `table` */"), "Truncate db.table");
    }

    #[test]
    fn each_table_of_a_statement_is_listed() {
        assert_eq!(read("DROP TABLE IF EXISTS `a`,x.b /* generated by server */"), "Drop db.a, Drop x.b");
        assert_eq!(read("RENAME TABLE a TO old, new TO a"), "db.a>db.old, db.new>db.a");
        assert_eq!(read("CREATE OR REPLACE TABLE a (user int)"), "Create db.a");
        assert_eq!(read("CREATE UNIQUE INDEX `on` ON a (b)"), "Alter db.a");
    }

    #[test]
    fn only_renaming_the_table_changes_its_name() {
        assert_eq!(read(r"ALTER TABLE a COMMENT 'it\'s rename b', RENAME COLUMN c TO d"), "Alter db.a");
        assert_eq!(read("ALTER TABLE a RENAME INDEX i TO j, RENAME AS x.b"), "db.a>x.b");
    }

    #[test]
    fn change_names_its_table_only_if_it_has_no_other() {
        let single = [
            "INSERT IGNORE INTO a SELECT * FROM b",
            "update a set x = 1",
            "DELETE FROM a",
            "LOAD DATA INFILE 'table' INTO TABLE a",
        ];
        assert_eq!(single.map(read), ["Dml db.a"; 4]);
        assert_eq!(read("CREATE TABLE a (`select` int) AS SELECT 1"), "Dml db.a");
        assert_eq!(read("CREATE TABLE a (`select` int) COMMENT 'select'"), "Create db.a");
        let several = ["UPDATE a, b SET x = 1", "DELETE a FROM b a", "DELETE FROM a USING b a", "SELECT `db`.`f`()"];
        assert_eq!(several.map(read), ["Dml(None)"; 4]);
    }

    #[test]
    fn statements_with_passwords_are_ignored() {
        let statements =
            ["CREATE USER t IDENTIFIED BY 'x'", "SET PASSWORD = 'x'", "GRANT ALL ON TABLE a TO b", "CREATE SERVER s"];
        assert_eq!(statements.map(read), ["Ignored"; 4]);
    }
}
