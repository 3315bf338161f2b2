//! The shell of `ottla sql`, with a history and with completion.

use super::Script;
use super::printer::ResultPrinter;
use crate::common::profiles::settings_folder;
use crate::failure::{Failure, While};
use crate::output;
use ottla_sql::{SqlSession, is_complete, parse};
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::FileHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{CompletionType, Config, Context, Editor, Helper};
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;

const GREETING: &str = "End a statement with a semicolon. Tab completes a name, Ctrl-C ends a query, and Ctrl-D leaves.
Try SHOW TOPICS; or SELECT * FROM a topic LIMIT 5; or SHOW FUNCTIONS;";
const KEYWORDS: &str = "ADVANCE AND AS BETWEEN BY CASE CAST CHANGES CREATE DELETE DESCRIBE DROP ELSE EMIT END EXPLAIN FINAL FROM \
    FULL FUNCTIONS GRACE GROUP HAVING HOPPING INSERT INTO JOIN KAFKA_TOPIC KEY KEY_FORMAT LEFT LIKE LIMIT NOT NULL PARTITION \
    PARTITIONS PAUSE PERIOD PRIMARY PROPERTIES QUERIES REPLACE RESUME ROWTIME SELECT SESSION SET SHOW SIZE STREAM STREAMS TABLE \
    TABLES TERMINATE THEN TOPIC TOPICS TUMBLING VALUES VALUE_FORMAT WHEN WHERE WINDOW WINDOWEND WINDOWSTART WITH WITHIN";
const HISTORY_MAX: usize = 1000;

/// The words that Tab completes.
struct SqlWords(Vec<String>);

pub(super) fn run(session: &mut SqlSession, printer: &mut ResultPrinter) -> Result<(), Failure> {
    let doing = || "use the terminal".to_owned();
    let config = Config::builder().max_history_size(HISTORY_MAX).during(doing)?.completion_type(CompletionType::List);
    let mut editor = Editor::<SqlWords, FileHistory>::with_config(config.build()).during(doing)?;
    // A shell also works without a history, as in a container without a home.
    let folder = settings_folder().ok().filter(|it| DirBuilder::new().recursive(true).mode(0o700).create(it).is_ok());
    let history = folder.map(|folder| folder.join("sql-history"));
    history.iter().for_each(|file| drop(editor.load_history(file)));
    output::note(GREETING);
    editor.set_helper(Some(SqlWords::of(session)));
    loop {
        let text = match editor.readline("sql> ") {
            Err(ReadlineError::Interrupted) => continue,
            Err(ReadlineError::Eof) => return Ok(()),
            text => text.during(doing)?,
        };
        match shell_command(&text).as_deref() {
            Some("help") => output::note(GREETING),
            Some(_) => return Ok(()),
            None => {
                drop(editor.add_history_entry(&text));
                history.iter().for_each(|file| drop(editor.append_history(file)));
                if carry_out(&Script { origin: String::new(), text }, session, printer) {
                    editor.set_helper(Some(SqlWords::of(session)));
                }
            }
        }
    }
}

/// Returns whether the statements may have changed the names.
fn carry_out(script: &Script, session: &mut SqlSession, printer: &mut ResultPrinter) -> bool {
    printer.interrupt.clear();
    let statements = parse(&script.text).map_err(|error| script.failure(&error));
    let changes_names = statements.iter().flatten().any(ottla_sql::Statement::changes_cluster);
    let ran = statements.and_then(|statements| script.run(&statements, session, printer));
    ran.as_ref().err().into_iter().for_each(output::note);
    changes_names && ran.is_ok()
}

/// Returns a command of the shell itself, which needs no semicolon.
fn shell_command(text: &str) -> Option<String> {
    Some(text.trim().trim_end_matches(';').to_lowercase())
        .filter(|word| ["help", "exit", "quit"].contains(&word.as_str()))
}

impl SqlWords {
    fn of(session: &SqlSession) -> SqlWords {
        let mut words = session.words();
        words.extend(KEYWORDS.split(' ').map(str::to_owned));
        words.retain(|word| word.chars().all(is_of_word));
        words.sort();
        words.dedup();
        SqlWords(words)
    }

    /// Returns where the word before the cursor begins, and the words that begin like it.
    fn matching(&self, before: &str) -> (usize, Vec<String>) {
        let start = before.trim_end_matches(is_of_word).len();
        let begun = before[start..].to_lowercase();
        (
            start,
            self.0
                .iter()
                .filter(|word| !begun.is_empty() && word.to_lowercase().starts_with(&begun))
                .cloned()
                .collect(),
        )
    }
}

fn is_of_word(letter: char) -> bool {
    letter.is_alphanumeric() || "_.-".contains(letter)
}

impl Completer for SqlWords {
    type Candidate = String;

    fn complete(&self, line: &str, cursor: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<String>)> {
        Ok(self.matching(&line[..cursor]))
    }
}

impl Validator for SqlWords {
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        let is_ended = is_complete(context.input()) || shell_command(context.input()).is_some();
        Ok(if is_ended { ValidationResult::Valid(None) } else { ValidationResult::Incomplete })
    }
}

impl Hinter for SqlWords {
    type Hint = String;
}

impl Highlighter for SqlWords {}

impl Helper for SqlWords {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completion_takes_the_last_word_in_any_case() {
        let words = SqlWords(["SELECT", "shop.emails", "shop.orders"].map(str::to_owned).into());

        assert_eq!(words.matching("sel"), (0, vec!["SELECT".to_owned()]));
        assert_eq!(words.matching("SELECT größe FROM SHOP.o"), (20, vec!["shop.orders".to_owned()]));
        assert_eq!(words.matching("SELECT ").1, Vec::<String>::new());
    }
}
