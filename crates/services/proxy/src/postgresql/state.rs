//! The variables and the transaction of a connection.
//!
//! No statement in a transaction changes anything, and each one reads the newest rows. So a transaction is only a state that clients expect.

use super::replies::{PgError, TOO_LARGE, UNSUPPORTED};
use ottla_sql::{PgCommand, SETTINGS, default_variables};
use std::collections::BTreeMap;
use std::sync::Arc;

const SAVEPOINTS_MAX: usize = 1000;
const TEXT_BYTES_MAX: usize = 256;
pub(super) const INCOMPLETE_RESULTS: &str = "ottla.incomplete_results";

/// The variables that a client gets at its start, in the spelling that it expects.
pub(super) const REPORTED: [&str; 10] = [
    "server_version",
    "server_encoding",
    "client_encoding",
    "application_name",
    "session_authorization",
    "DateStyle",
    "IntervalStyle",
    "TimeZone",
    "integer_datetimes",
    "standard_conforming_strings",
];

/// The variables that keep their value, each with the spellings of that value.
const FIXED: [(&str, &[&str]); 8] = [
    ("client_encoding", &["utf8", "utf-8", "unicode", "sql_ascii", "'utf-8'"]),
    ("datestyle", &["iso", "iso, mdy", "iso,mdy"]),
    ("intervalstyle", &["postgres"]),
    ("timezone", &["utc", "etc/utc", "gmt", "etc/gmt"]),
    ("search_path", &["public", "$user, public"]),
    ("standard_conforming_strings", &["on"]),
    ("transaction_isolation", &["read committed"]),
    ("default_transaction_isolation", &["read committed"]),
];
/// The variables that change nothing here.
const FREE: [&str; 3] = ["application_name", "client_min_messages", "extra_float_digits"];

pub(super) struct SessionState {
    /// With the settings of SQL that were set.
    pub(super) variables: Arc<BTreeMap<String, String>>,
    transaction: Option<TransactionBlock>,
}

#[derive(Default)]
struct TransactionBlock {
    savepoints: Vec<String>,
    has_failed: bool,
}

impl SessionState {
    pub(super) fn new(user: &str) -> SessionState {
        let mut variables = default_variables();
        variables.insert("session_authorization".to_owned(), user.to_owned());
        SessionState { variables: variables.into(), transaction: None }
    }

    /// Returns the letter of `ReadyForQuery`.
    pub(super) fn status(&self) -> u8 {
        self.transaction.as_ref().map_or(b'I', |open| if open.has_failed { b'E' } else { b'T' })
    }

    pub(super) fn is_in_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    pub(super) fn note_error(&mut self) {
        self.transaction.iter_mut().for_each(|open| open.has_failed = true);
    }

    /// After an error, a transaction takes only the commands that end it.
    pub(super) fn admit(&self, command: Option<&PgCommand>) -> Result<(), PgError> {
        let is_end = matches!(command, Some(PgCommand::Commit | PgCommand::Rollback | PgCommand::RollbackTo(_)));
        let refusal =
            || PgError::new("25P02", "current transaction is aborted, commands ignored until end of transaction block");
        (is_end || self.status() != b'E').then_some(()).ok_or_else(refusal)
    }

    pub(super) fn value(&self, name: &str) -> Result<&str, PgError> {
        let of_sql = || SETTINGS.iter().find(|row| row.name == name).and_then(|row| row.default.text());
        self.variables.get(name).map(String::as_str).or_else(of_sql).ok_or_else(|| unknown_variable(name))
    }

    /// Carries a command out, and returns its tag.
    pub(super) fn apply(&mut self, command: &PgCommand) -> Result<&'static str, PgError> {
        Ok(match command {
            PgCommand::Begin => {
                self.transaction.get_or_insert_default();
                "BEGIN"
            }
            PgCommand::Commit | PgCommand::Rollback => {
                let has_failed = self.transaction.take().is_some_and(|open| open.has_failed);
                if has_failed || *command == PgCommand::Rollback { "ROLLBACK" } else { "COMMIT" }
            }
            PgCommand::Savepoint(name) => self.open()?.add(name).map(|()| "SAVEPOINT")?,
            PgCommand::Release(name) => self.open()?.remove_from(name).map(|()| "RELEASE")?,
            PgCommand::RollbackTo(name) => {
                let open = self.open()?;
                open.remove_from(name).and_then(|()| open.add(name))?;
                open.has_failed = false;
                "ROLLBACK"
            }
            PgCommand::Set(name, value) => self.set(name, value.as_deref()).map(|()| "SET")?,
            PgCommand::Show(_) => "SHOW",
            PgCommand::Deallocate(name) => name.as_ref().map_or("DEALLOCATE ALL", |_| "DEALLOCATE"),
            PgCommand::Discard => {
                self.variables = SessionState::new(self.value("session_authorization")?).variables;
                "DISCARD ALL"
            }
        })
    }

    fn open(&mut self) -> Result<&mut TransactionBlock, PgError> {
        self.transaction.as_mut().ok_or_else(|| PgError::new("25P01", "savepoints exist only in transaction blocks"))
    }

    pub(super) fn set(&mut self, name: &str, value: Option<&str>) -> Result<(), PgError> {
        let wrong = |why: &dyn std::fmt::Display| PgError::new("22023", why);
        if let Some((_, spellings)) = FIXED.iter().find(|(own, _)| *own == name) {
            let is_same = value.is_none_or(|value| spellings.iter().any(|it| it.eq_ignore_ascii_case(value)));
            return is_same
                .then_some(())
                .ok_or_else(|| PgError::new(UNSUPPORTED, format!("{name} is always {}", spellings[0])));
        }
        match (SETTINGS.iter().find(|row| row.name == name), value) {
            (_, Some(value)) if value.len() > TEXT_BYTES_MAX => {
                return Err(wrong(&format!("a value has at most {TEXT_BYTES_MAX} bytes")));
            }
            (Some(row), Some(value)) => drop(row.check(value).map_err(|why| wrong(&why))?),
            (Some(_), None) => {}
            (None, None | Some("error" | "warning")) if name == INCOMPLETE_RESULTS => {}
            (None, _) if name == INCOMPLETE_RESULTS => return Err(wrong(&format!("{name} is error or warning"))),
            (None, _) if FREE.contains(&name) => {}
            (None, _) => return Err(unknown_variable(name)),
        }
        let variables = Arc::make_mut(&mut self.variables);
        match value.map(str::to_owned).or_else(|| default_variables().remove(name)) {
            Some(value) => variables.insert(name.to_owned(), value),
            None => variables.remove(name),
        };
        Ok(())
    }
}

fn unknown_variable(name: &str) -> PgError {
    PgError::new("42704", format!("the variable {name:.100} is not supported"))
}

impl TransactionBlock {
    fn add(&mut self, name: &str) -> Result<(), PgError> {
        if self.savepoints.len() == SAVEPOINTS_MAX || name.len() > TEXT_BYTES_MAX {
            return Err(PgError::new(
                TOO_LARGE,
                format!("a transaction has at most {SAVEPOINTS_MAX} savepoints, with names of {TEXT_BYTES_MAX} bytes"),
            ));
        }
        self.savepoints.push(name.to_owned());
        Ok(())
    }

    fn remove_from(&mut self, name: &str) -> Result<(), PgError> {
        let at = self.savepoints.iter().rposition(|own| own == name);
        self.savepoints
            .truncate(at.ok_or_else(|| PgError::new("3B001", format!("there is no savepoint {name:.100}")))?);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::SessionState;

    /// Returns the tag or the SQLSTATE of each statement. One that is no command fails.
    fn outcomes(script: &str) -> String {
        let mut state = SessionState::new("ada");
        let outcome = |part: ottla_sql::PgScriptPart| {
            let applied = state
                .admit(part.command.as_ref())
                .and_then(|()| part.command.map_or(Ok("fails"), |it| state.apply(&it)));
            if !matches!(applied, Ok(tag) if tag != "fails") {
                state.note_error();
            }
            applied.unwrap_or_else(|error| error.sqlstate)
        };
        Vec::from_iter(ottla_sql::split_postgres(script).unwrap().into_iter().map(outcome)).join(" ")
    }

    #[test]
    fn failed_transaction_takes_only_its_end_or_a_savepoint() {
        assert_eq!(outcomes("BEGIN; x; SHOW timezone; COMMIT; SHOW timezone"), "BEGIN fails 25P02 ROLLBACK SHOW");
        assert_eq!(
            outcomes("BEGIN; SAVEPOINT a; x; ROLLBACK TO a; RELEASE a; COMMIT"),
            "BEGIN SAVEPOINT fails ROLLBACK RELEASE COMMIT"
        );
        assert_eq!(outcomes("SAVEPOINT a; BEGIN; RELEASE a"), "25P01 BEGIN 3B001");
    }

    #[test]
    fn variable_that_would_change_results_keeps_its_value() {
        assert_eq!(outcomes("SET TIME ZONE 'UTC'; SET TIME ZONE 'Asia/Tokyo'; SET work_mem = 1"), "SET 0A000 42704");
        assert_eq!(outcomes("SET select.stale.rows = fail; SET 'select.stale.rows' = 'maybe'"), "SET 22023");
    }
}
