//! What the pages of all actions share: the form that rights permit, the shell command, and results for many partitions.

use crate::parts::form::quoted;
use crate::parts::text::visible;
use crate::parts::{PageAddress, form};
use crate::visit::{PageContext, Problem};
use maud::{Html, html};
use ottla_client::admin::ByPartition;

/// The question before an action.
pub(crate) struct Question<'a> {
    pub(crate) title: &'a str,
    /// What will happen.
    pub(crate) consequence: Html,
    /// The right that the user lacks: `Delete on the topic`.
    pub(crate) lacks: Option<&'a str>,
    pub(crate) form: Html,
    /// Empty if the command depends on what is typed. It is then shown with the result.
    pub(crate) command: &'a str,
}

impl Question<'_> {
    pub(crate) fn render(&self, place: &PageAddress) -> Html {
        html! {
            section.action {
                h2 { (visible(self.title)) }
                (self.consequence)
                @if !place.may_change {
                    p.empty { "You cannot make changes in this console." }
                } @else if let Some(right) = self.lacks {
                    p.empty { "This requires the right " (right) ", which you do not have." }
                } @else {
                    (self.form)
                }
                @if !self.command.is_empty() { (form::shell(self.command)) }
            }
        }
    }
}

/// Returns the name of a right unless the user has it.
pub(crate) fn lacks(is_allowed: bool, right: &str) -> Option<&str> {
    (!is_allowed).then_some(right)
}

/// A call of one of Ottla's tools.
pub(crate) struct Command {
    tool: &'static str,
    words: Vec<String>,
    input: Option<String>,
}

impl Command {
    pub(crate) fn new(tool: &'static str, words: &[&str]) -> Command {
        Command { tool, words: words.iter().map(|word| (*word).to_owned()).collect(), input: None }
    }

    pub(crate) fn flag(mut self, name: &str) -> Command {
        self.words.push(name.to_owned());
        self
    }

    /// A value that begins with a dash is joined to its option, so that it is not read as another option.
    pub(crate) fn option(self, name: &str, value: &str) -> Command {
        if value.starts_with('-') { self.flag(&format!("{name}={value}")) } else { self.flag(name).flag(value) }
    }

    /// Adds an option that names a file, whose one line comes through a pipe.
    pub(crate) fn file(self, name: &str, line: String) -> Command {
        Command { input: Some(line), ..self.option(name, "/dev/stdin") }
    }

    pub(crate) fn text(&self, cx: &PageContext) -> String {
        let call = cx.shell(self.tool, &self.words.iter().map(String::as_str).collect::<Vec<_>>());
        match &self.input {
            Some(line) => format!("printf '%s\\n' {} | {call}", quoted(line)),
            None => call,
        }
    }
}

/// Fails unless each partition has succeeded. The text has the first refusal, and how many partitions did change.
pub(crate) fn all_done<T>(results: ByPartition<T>) -> Result<(), Problem> {
    let (all, done) = (results.len(), results.values().filter(|result| result.is_ok()).count());
    let Some(error) = results.into_values().find_map(Result::err) else { return Ok(()) };
    let mut problem = Problem::from(error);
    if done > 0 {
        problem.text += &format!(" The change was made in {done} of {all} partitions.");
    }
    Err(problem)
}
