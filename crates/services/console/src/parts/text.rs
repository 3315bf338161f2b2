//! Foreign text, with the characters made visible that could hide or reorder what a person reads.

use maud::{Html, html};
pub(crate) use ottla_search::display::is_hidden;
use ottla_search::display::with_codes;

/// Renders text of one line. Control, invisible and direction characters appear as `U+202E`.
pub(crate) fn visible(text: &str) -> Html {
    marked(text, is_hidden)
}

/// Like [`visible`], but keeps line breaks and tabs.
pub(crate) fn lines(text: &str) -> Html {
    marked(text, |letter| is_hidden(letter) && !matches!(letter, '\n' | '\t'))
}

/// Like [`visible`], for a title or an attribute.
pub(crate) fn plain(text: &str) -> String {
    with_codes(text)
}

/// Returns the documentation of a setting without the HTML tags that Kafka's has. `<topic>` in a sentence is no such tag.
pub(crate) fn without_tags(doc: &str) -> String {
    const INLINE: [&str; 7] = ["a", "b", "code", "em", "i", "strong", "tt"];
    const BLOCKS: [&str; 6] = ["br", "li", "ol", "p", "pre", "ul"];
    let mut parts = doc.split('<');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let name = part.trim_start_matches('/').split([' ', '/', '>']).next().unwrap_or_default();
        match part.split_once('>') {
            Some((_, rest)) if INLINE.contains(&name) => text += rest,
            Some((_, rest)) if BLOCKS.contains(&name) => text.extend([" ", rest]),
            Some(_) | None => text.extend(["<", part]),
        }
    }
    text.split_whitespace().collect::<Vec<_>>().join(" ").replace("&lt;", "<").replace("&gt;", ">")
}

fn marked(text: &str, needs_mark: fn(char) -> bool) -> Html {
    html! {
        @for run in text.split_inclusive(needs_mark) {
            @if let Some(last) = run.chars().next_back().filter(|last| needs_mark(*last)) {
                (run[..run.len() - last.len_utf8()]) span.ctl { (with_codes(&last.to_string())) }
            } @else { (run) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_and_hidden_characters_stay_text() {
        let mark = |code| format!("<span class=\"ctl\">U+{code}</span>");
        assert_eq!(visible("<b>\u{202e}ü\n").into_string(), format!("&lt;b&gt;{}ü{}", mark("202E"), mark("000A")));
        assert_eq!(lines("a\n\0").into_string(), format!("a\n{}", mark("0000")));
        assert_eq!(plain("a\u{200b}b"), "aU+200Bb");
    }

    #[test]
    fn documentation_loses_only_its_tags() {
        assert_eq!(without_tags("<code>a</code>.<br/>\n<a href=\"x\">b</a> <topic> 1 < 2"), "a. b <topic> 1 < 2");
    }
}
