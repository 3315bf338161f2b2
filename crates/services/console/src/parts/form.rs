//! Forms: fields with their labels, the confirmation by name, and the shell command that does the same.

use super::text::{lines, visible};
use maud::{Html, html};

/// The name of the field that [`confirm`] renders.
pub(crate) const CONFIRM: &str = "confirm";

/// An input with its label, before its type is chosen.
#[derive(Clone, Copy)]
pub(crate) struct Field<'a> {
    name: &'a str,
    label: &'a str,
    value: &'a str,
    hint: &'a str,
    placeholder: Option<&'a str>,
    is_required: bool,
}

/// The button that sends a form.
#[derive(Clone, Copy)]
pub(crate) enum Submit<'a> {
    Go(&'a str),
    /// For what cannot be undone.
    Danger(&'a str),
}

impl<'a> Field<'a> {
    pub(crate) fn new(name: &'a str, label: &'a str) -> Field<'a> {
        Field { name, label, value: "", hint: "", placeholder: None, is_required: false }
    }

    pub(crate) fn value(self, value: &'a str) -> Field<'a> {
        Field { value, ..self }
    }

    /// Sets the sentence below the input.
    pub(crate) fn hint(self, hint: &'a str) -> Field<'a> {
        Field { hint, ..self }
    }

    pub(crate) fn placeholder(self, placeholder: &'a str) -> Field<'a> {
        Field { placeholder: Some(placeholder), ..self }
    }

    pub(crate) fn required(self) -> Field<'a> {
        Field { is_required: true, ..self }
    }

    pub(crate) fn text(self) -> Html {
        self.input("text")
    }

    pub(crate) fn number(self) -> Html {
        self.input("number")
    }

    pub(crate) fn password(self) -> Html {
        self.input("password")
    }

    pub(crate) fn area(self) -> Html {
        // A browser drops one line break at the start of the element.
        self.labelled(&html! { textarea name=(self.name) rows="6" placeholder=[self.placeholder] required[self.is_required] spellcheck="false" { "\n" (self.value) } })
    }

    /// Renders a choice of values with their labels.
    pub(crate) fn select(self, options: &[(&str, &str)]) -> Html {
        self.labelled(&html! { select name=(self.name) { (choices(options, self.value)) } })
    }

    /// Renders a check box, which sends `true`.
    pub(crate) fn check(self, is_on: bool) -> Html {
        html! {
            label.check { input type="checkbox" name=(self.name) value="true" checked[is_on]; " " (self.label) @if !self.hint.is_empty() { " " small { (self.hint) } } }
        }
    }

    fn input(self, kind: &str) -> Html {
        self.labelled(&html! { input type=(kind) name=(self.name) value=(self.value) placeholder=[self.placeholder] required[self.is_required] spellcheck="false"; })
    }

    fn labelled(self, input: &Html) -> Html {
        html! { label.field { span { (self.label) } (input) @if !self.hint.is_empty() { small { (self.hint) } } } }
    }
}

/// Renders the options of a `select`: values with their labels.
pub(crate) fn choices(options: &[(&str, &str)], chosen: &str) -> Html {
    html! { @for (value, label) in options { option value=(value) selected[*value == chosen] { (label) } } }
}

pub(crate) fn hidden(name: &str, value: &str) -> Html {
    html! { input type="hidden" name=(name) value=(value); }
}

/// Renders the field in which a person repeats the name of what a dangerous action changes.
pub(crate) fn confirm(name: &str) -> Html {
    html! {
        label.field { span { "Type " b { (visible(name)) } " to confirm" } input type="text" name=(CONFIRM) autocomplete="off" spellcheck="false" required[!name.is_empty()]; }
    }
}

/// Renders a form that is sent to an action.
#[expect(clippy::needless_pass_by_value, reason = "callers pass the result of html!")]
pub(crate) fn post(action: impl AsRef<str>, fields: Html, submit: Submit<'_>) -> Html {
    html! {
        form.fields method="post" action=(action.as_ref()) {
            (fields)
            div { @match submit { Submit::Go(label) => button.go { (label) }, Submit::Danger(label) => button.danger { (label) } } }
        }
    }
}

/// Renders the command that does the same as a page or an action.
pub(crate) fn shell(command: impl AsRef<str>) -> Html {
    html! { details.shell { summary { "Shell command" } pre { (lines(command.as_ref())) } (super::copy::previous("the command")) } }
}

/// Returns a word as a POSIX shell needs it.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.,:/=@+%".contains(&byte);
    if !word.is_empty() && word.bytes().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn shell_reads_a_quoted_word_as_it_was() {
        assert_eq!(["a.b:1", "", "it's $x"].map(super::quoted), ["a.b:1", "''", r"'it'\''s $x'"]);
    }
}
