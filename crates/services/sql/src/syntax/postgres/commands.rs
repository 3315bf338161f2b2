//! Splits a script, and parses the statements that concern only a connection.

use crate::error::{Checked, ErrorClass, SqlError};
use crate::syntax::parser::SqlParser;
use crate::syntax::statement::{LISTS, each_statement};
use crate::syntax::tokens::{SqlToken, TokenKind};
use std::collections::BTreeSet;
use std::ops::Range;

/// The protocol counts parameters in 16 bits.
const PARAMETERS_MAX: usize = u16::MAX as usize;

/// One statement of a script.
#[derive(Clone, Debug)]
pub struct PgScriptPart {
    /// Its bytes in the script.
    pub range: Range<usize>,
    /// None for a statement that a session carries out.
    pub command: Option<PgCommand>,
    /// The highest number of its parameters.
    pub parameters: usize,
    /// The numbers of the parameters that count rows.
    pub row_counts: BTreeSet<usize>,
}

/// A statement that concerns only its connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PgCommand {
    /// `BEGIN`.
    Begin,
    /// `COMMIT`.
    Commit,
    /// `ROLLBACK`.
    Rollback,
    /// `SAVEPOINT name`.
    Savepoint(String),
    /// `RELEASE name`.
    Release(String),
    /// `ROLLBACK TO name`.
    RollbackTo(String),
    /// `SET name = value`. Without a value, the variable gets its first value again.
    Set(String, Option<String>),
    /// `SHOW name`.
    Show(String),
    /// `DEALLOCATE name`, or without a name `DEALLOCATE ALL`.
    Deallocate(Option<String>),
    /// `DISCARD ALL`.
    Discard,
}

/// Returns the statements of a script. It does not check those that are no [`PgCommand`].
pub fn split_postgres(script: &str) -> Result<Vec<PgScriptPart>, SqlError> {
    let mut parts = Vec::new();
    let split = each_statement(script, |tokens, span| {
        let mut part =
            PgScriptPart { range: span.start..span.end, command: None, parameters: 0, row_counts: BTreeSet::new() };
        tokens.array_windows().try_for_each(|three| part.note_parameter(three))?;
        part.command = SqlParser::new(script, tokens, &[]).whole_command()?;
        parts.push(part);
        Ok(())
    });
    split.map(|()| parts).map_err(|error| error.of_class(ErrorClass::Syntax))
}

impl PgScriptPart {
    fn note_parameter(&mut self, [before, sign, digits]: &[SqlToken<'_>; 3]) -> Checked<()> {
        let (TokenKind::Symbol("$"), TokenKind::Number(text)) = (&sign.kind, &digits.kind) else { return Ok(()) };
        let number = text.parse().ok().filter(|number| (1..=PARAMETERS_MAX).contains(number));
        let number =
            number.ok_or_else(|| digits.span.error(format!("a parameter has a number from 1 to {PARAMETERS_MAX}")))?;
        self.parameters = self.parameters.max(number);
        if matches!(before.kind, TokenKind::Word(word) if ["LIMIT", "OFFSET", "FIRST", "NEXT"].iter().any(|it| it.eq_ignore_ascii_case(word)))
        {
            self.row_counts.insert(number);
        }
        Ok(())
    }
}

impl SqlParser<'_> {
    fn whole_command(&mut self) -> Checked<Option<PgCommand>> {
        let command = self.command()?;
        if command.is_none() || *self.peek(0) == TokenKind::End {
            Ok(command)
        } else {
            Err(self.expected("the end of the statement"))
        }
    }

    fn command(&mut self) -> Checked<Option<PgCommand>> {
        let is_listing = LISTS.iter().any(|(words, _)| self.sees(&format!("SHOW {words}")));
        Ok(Some(if self.takes("BEGIN") || self.takes("START TRANSACTION") {
            self.transaction_modes().map(|()| PgCommand::Begin)?
        } else if self.takes("COMMIT") || self.takes("END") {
            _ = self.takes("WORK") || self.takes("TRANSACTION");
            PgCommand::Commit
        } else if self.takes("ROLLBACK") || self.takes("ABORT") {
            _ = self.takes("WORK") || self.takes("TRANSACTION");
            let has_name = self.takes("TO SAVEPOINT") || self.takes("TO");
            if has_name { PgCommand::RollbackTo(self.plain_name()?) } else { PgCommand::Rollback }
        } else if self.takes("SAVEPOINT") {
            PgCommand::Savepoint(self.plain_name()?)
        } else if self.takes("RELEASE SAVEPOINT") || self.takes("RELEASE") {
            PgCommand::Release(self.plain_name()?)
        } else if self.takes("SET") {
            self.assignment()?
        } else if self.takes("RESET") || self.takes("UNSET") {
            PgCommand::Set(self.variable_name()?, None)
        } else if !is_listing && self.takes("SHOW") {
            PgCommand::Show(self.variable_name()?)
        } else if self.takes("DEALLOCATE PREPARE") || self.takes("DEALLOCATE") {
            PgCommand::Deallocate((!self.takes("ALL")).then(|| self.plain_name()).transpose()?)
        } else if self.takes("DISCARD ALL") {
            PgCommand::Discard
        } else {
            return Ok(None);
        }))
    }

    /// Each statement reads the newest rows, so stricter levels of isolation are refused.
    fn transaction_modes(&mut self) -> Checked<()> {
        let harmless = ["WORK", "TRANSACTION", ",", "READ ONLY", "READ WRITE", "NOT DEFERRABLE", "DEFERRABLE"];
        let levels = ["ISOLATION LEVEL READ COMMITTED", "ISOLATION LEVEL READ UNCOMMITTED"];
        while harmless.iter().chain(&levels).any(|words| self.takes(words)) {}
        if self.sees("ISOLATION LEVEL") {
            Err(self.span().unsupported("an isolation level above READ COMMITTED"))
        } else {
            Ok(())
        }
    }

    fn assignment(&mut self) -> Checked<PgCommand> {
        if self.takes("SESSION CHARACTERISTICS AS TRANSACTION") || self.takes("TRANSACTION") {
            return self.transaction_modes().map(|()| PgCommand::Set("transaction_isolation".to_owned(), None));
        } else if self.sees("LOCAL") {
            return Err(self.span().unsupported("SET LOCAL"));
        }
        self.takes("SESSION");
        let name = self.variable_name()?;
        _ = self.takes("=") || self.takes("TO");
        let value = (!self.takes("DEFAULT")).then(|| self.list(Self::variable_value)).transpose()?;
        Ok(PgCommand::Set(name, value.map(|parts| parts.join(", "))))
    }

    fn variable_name(&mut self) -> Checked<String> {
        let spelled = [
            ("TIME ZONE", "timezone"),
            ("TRANSACTION ISOLATION LEVEL", "transaction_isolation"),
            ("NAMES", "client_encoding"),
        ];
        match (self.choice(&spelled), self.peek(0)) {
            (Some(name), _) => Ok(name.to_owned()),
            (None, TokenKind::Text(_)) => self.text(),
            // A part of the name may be a reserved word, as in `select.stale.rows`.
            (None, _) => {
                let mut parts = vec![self.identifier()?.typed];
                while self.takes(".") {
                    parts.push(self.identifier()?.typed);
                }
                Ok(parts.join(".").to_ascii_lowercase())
            }
        }
    }

    fn variable_value(&mut self) -> Checked<String> {
        if matches!(self.peek(0), TokenKind::Text(_)) { self.text() } else { Ok(self.topic_like()?.typed) }
    }

    fn plain_name(&mut self) -> Checked<String> {
        self.identifier().map(|name| if name.is_quoted { name.typed } else { name.typed.to_ascii_lowercase() })
    }
}
