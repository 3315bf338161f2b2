//! Foreign text, with the characters made visible that could hide or reorder what a person reads.

use maud::{Markup, html};

/// Renders text of one line. Control, invisible and direction characters appear as `U+202E`.
pub(crate) fn visible(text: &str) -> Markup {
    marked(text, is_hidden)
}

/// Like [`visible`], but keeps line breaks and tabs.
pub(crate) fn lines(text: &str) -> Markup {
    marked(text, |letter| is_hidden(letter) && !matches!(letter, '\n' | '\t'))
}

/// Like [`visible`], for a title or an attribute.
pub(crate) fn plain(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for letter in text.chars() {
        if is_hidden(letter) { plain.push_str(&code(letter)) } else { plain.push(letter) }
    }
    plain
}

fn marked(text: &str, needs_mark: fn(char) -> bool) -> Markup {
    html! {
        @for run in text.split_inclusive(needs_mark) {
            @if let Some(last) = run.chars().next_back().filter(|last| needs_mark(*last)) {
                (run[..run.len() - last.len_utf8()]) span.ctl { (code(last)) }
            } @else { (run) }
        }
    }
}

fn code(letter: char) -> String {
    format!("U+{:04X}", u32::from(letter))
}

/// Returns whether a character is a control, has no glyph, or changes the direction of the text.
pub(crate) fn is_hidden(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}')
        || matches!(letter, '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}')
        || matches!(letter, '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}')
        || matches!(letter, '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e0fff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_and_hidden_characters_stay_text() {
        let mark = |code| format!("<span class=\"ctl\">U+{code}</span>");
        assert_eq!(visible("<b>\u{202e}ü\n").0, format!("&lt;b&gt;{}ü{}", mark("202E"), mark("000A")));
        assert_eq!(lines("a\n\0").0, format!("a\n{}", mark("0000")));
        assert_eq!(plain("a\u{200b}b"), "aU+200Bb");
    }
}
