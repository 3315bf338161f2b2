//! Reads the texts that only PostgreSQL has for values.

use data_encoding::HEXLOWER_PERMISSIVE;

/// Returns the items of an array such as `{1,NULL,"a b"}`, or None if the text is no array with one dimension.
pub(crate) fn array_items(text: &str) -> Option<Vec<Option<String>>> {
    let mut rest = text.trim().strip_prefix('{')?.strip_suffix('}')?.trim();
    let mut items = Vec::new();
    while !rest.is_empty() {
        let (item, behind) = match rest.strip_prefix('"') {
            Some(quoted) => unquoted(quoted).map(|(item, behind)| (Some(item), behind))?,
            None => {
                let (item, behind) = rest.split_at(rest.find(',').unwrap_or(rest.len()));
                let item = Some(item.trim_end()).filter(|it| !it.is_empty() && !it.contains(['{', '}', '"', '\\']))?;
                ((!item.eq_ignore_ascii_case("NULL")).then(|| item.to_owned()), behind)
            }
        };
        items.push(item);
        rest = match behind.trim_start() {
            "" => "",
            behind => Some(behind.strip_prefix(',')?.trim_start()).filter(|next| !next.is_empty())?,
        };
    }
    Some(items)
}

/// Returns an item up to its closing quote, and what follows that.
fn unquoted(text: &str) -> Option<(String, &str)> {
    let mut item = String::new();
    let mut letters = text.chars();
    loop {
        match letters.next()? {
            '"' => return Some((item, letters.as_str())),
            '\\' => item.push(letters.next()?),
            letter => item.push(letter),
        }
    }
}

/// Returns the bytes of `\x00ff`, or of a text without a backslash.
pub(crate) fn bytea_of(text: &str) -> Option<Vec<u8>> {
    match text.strip_prefix("\\x") {
        Some(digits) => HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).ok(),
        None => (!text.contains('\\')).then(|| text.into()),
    }
}

/// Removes the offset from a date or a time. PostgreSQL ignores it for a type without a zone.
pub(crate) fn without_zone(text: &str) -> &str {
    let text = text.trim();
    let Some(start) = text.find([' ', 'T', ':']) else { return text };
    text[start..].find(['+', '-', 'Z']).map_or(text, |at| text[..start + at].trim_end())
}

/// Returns the parts of a name such as `public."Orders"`, or None if the text is no name.
pub(crate) fn name_parts(text: &str) -> Option<Vec<String>> {
    let is_letter = |letter: char| !letter.is_ascii() || letter.is_ascii_alphabetic() || letter == '_';
    let name = |part: &str| match part.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inner) => {
            (!inner.is_empty() && !inner.replace("\"\"", "").contains('"')).then(|| inner.replace("\"\"", "\""))
        }
        None => (part.starts_with(is_letter)
            && part.chars().all(|it| is_letter(it) || it.is_ascii_digit() || it == '$'))
        .then(|| part.to_ascii_lowercase()),
    };
    let mut is_quoted = false;
    let is_end = |letter| {
        is_quoted ^= letter == '"';
        letter == '.' && !is_quoted
    };
    text.split(is_end).map(str::trim_ascii).map(name).collect()
}

#[cfg(test)]
mod tests {
    use super::{array_items, without_zone};

    #[test]
    fn array_has_quoted_and_plain_items() {
        let items = [Some("1"), None, Some("NULL"), Some("a, \"b\"")].map(|item| item.map(str::to_owned));
        assert_eq!(array_items(r#"{1, null,"NULL" ,"a, \"b\""}"#), Some(items.into()));
        assert_eq!(array_items("{}"), Some(Vec::new()));
        for wrong in ["1", "{1,}", "{,}", "{{1},{2}}", r#"{"a"b}"#, r#"{"a}"#] {
            assert_eq!(array_items(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn offset_is_removed_but_no_part_of_a_date() {
        let texts = ["2026-01-02", "2026-01-02 -05", "2026-01-02T03:04Z", "03:04+02:00"];
        assert_eq!(texts.map(without_zone), ["2026-01-02", "2026-01-02", "2026-01-02T03:04", "03:04"]);
    }
}
