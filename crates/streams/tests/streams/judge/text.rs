//! Bytes as words of a line: `-` is null, `0x00ff` are bytes, and all else is text, in quotes where it has to be.

use data_encoding::HEXLOWER_PERMISSIVE;

/// Splits a line at spaces outside of quotes.
pub(crate) fn tokens(line: &str) -> Vec<String> {
    let mut tokens = vec![String::new()];
    let mut quoted = false;
    for letter in line.chars() {
        quoted ^= letter == '"';
        let last = tokens.last_mut().expect("there is always a word");
        match letter.is_whitespace() && !quoted {
            false => last.push(letter),
            true if last.is_empty() => {}
            true => tokens.push(String::new()),
        }
    }
    tokens.retain(|token| !token.is_empty());
    tokens
}

/// Returns the text of a word.
pub(crate) fn unquoted(token: &str) -> &str {
    token.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(token)
}

/// Returns the bytes that a word stands for.
pub(crate) fn bytes(token: &str) -> Option<Vec<u8>> {
    if token == "-" {
        return None;
    }
    let Some(digits) = token.strip_prefix("0x") else { return Some(unquoted(token).as_bytes().to_vec()) };
    Some(HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).expect("bytes have two digits each"))
}

/// Returns the word for bytes.
pub(crate) fn token(bytes: Option<&[u8]>) -> String {
    let Some(bytes) = bytes else { return "-".to_owned() };
    let plain = |byte: &u8| byte.is_ascii_graphic() && !b"\"=@".contains(byte);
    let printable = |byte: &u8| (b' '..=b'~').contains(byte) && *byte != b'"';
    let text = String::from_utf8_lossy(bytes);
    if !bytes.is_empty() && bytes.iter().all(plain) && text != "-" && !text.starts_with("0x") {
        return text.into_owned();
    }
    if bytes.iter().all(printable) {
        return format!("\"{text}\"");
    }
    format!("0x{}", HEXLOWER_PERMISSIVE.encode(bytes))
}
