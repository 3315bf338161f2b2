//! The `messages` of a registry's compatibility check, as sentences for people.
//!
//! Confluent's registry writes them like JSON, but without escapes. Ottla's registry writes the same.

/// Returns a sentence for each message, without the repeated text of the old schema. A message in another form stays as it is.
pub fn reasons_in_words<'a>(messages: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    messages.into_iter().filter(|message| !message.starts_with("{oldSchema:")).map(in_words).collect()
}

fn in_words(message: &str) -> String {
    let Some(members) = message.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) else {
        return message.to_owned();
    };
    let unquoted = |text: &str| {
        let text = text.trim();
        let inner = ['\'', '"'].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
        inner.unwrap_or(text).to_owned()
    };
    if let Some((_, rest)) = members.split_once(", description:").filter(|_| members.starts_with("errorType:")) {
        let (text, detail) = rest.rsplit_once(", additionalInfo:").unwrap_or((rest, ""));
        let text = unquoted(text);
        let text = text.trim_end_matches('.');
        return match unquoted(detail) {
            detail if detail.is_empty() => format!("{text}."),
            detail => format!("{text} ({detail})."),
        };
    }
    if let Some(version) = members.strip_prefix("oldSchemaVersion:") {
        return format!("The old schema is version {}.", version.trim());
    }
    match members.split_once("compatibility:") {
        Some((_, level)) => format!("The subject's compatibility is {}.", unquoted(level)),
        None => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn messages_become_sentences_and_unknown_ones_stay() {
        let messages = [
            "{errorType:'TYPE_MISMATCH', description:'The type (path '/a') differs', additionalInfo:'string, long'}",
            "{errorType:\"FIELD_KIND_CHANGED\", description:\"The kind at '#/a' has changed.\"}",
            "{oldSchemaVersion: 2}",
            "{oldSchema: '{\"type\":\"long\"}'}",
            "{validateFields: 'false', compatibility: 'FULL'}",
            "{other}",
        ];
        let sentences = [
            "The type (path '/a') differs (string, long).",
            "The kind at '#/a' has changed.",
            "The old schema is version 2.",
            "The subject's compatibility is FULL.",
            "{other}",
        ];
        assert_eq!(super::reasons_in_words(messages), sentences);
    }
}
