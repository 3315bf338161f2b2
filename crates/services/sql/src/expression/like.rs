//! `LIKE`, in time proportional to the text times the pattern.

#[derive(Clone, Copy, PartialEq)]
enum LikeSymbol {
    Letter(char),
    /// `_`.
    AnyLetter,
    /// `%`.
    AnyText,
}

pub(super) fn matches(text: &str, pattern: &str, escape: Option<char>) -> bool {
    let (mut text, mut pattern) = (text, pattern);
    // Only the last `%` ever has to take more letters. This is the pattern behind it, and the text that it has left.
    let mut retry: Option<(&str, &str)> = None;
    loop {
        let mut letters = text.chars();
        match (first_symbol(pattern, escape), letters.next()) {
            (None, None) => return true,
            (Some((LikeSymbol::AnyText, rest)), _) => retry = Some((rest, text)),
            (Some((symbol, rest)), Some(letter))
                if [LikeSymbol::AnyLetter, LikeSymbol::Letter(letter)].contains(&symbol) =>
            {
                (pattern, text) = (rest, letters.as_str());
                continue;
            }
            _ => {
                let Some((rest, left)) = retry.filter(|(_, left)| !left.is_empty()) else { return false };
                retry = Some((rest, &left[left.ceil_char_boundary(1)..]));
            }
        }
        (pattern, text) = retry.unwrap_or_default();
    }
}

fn first_symbol(pattern: &str, escape: Option<char>) -> Option<(LikeSymbol, &str)> {
    let mut letters = pattern.chars();
    let symbol = match letters.next()? {
        letter if Some(letter) == escape => LikeSymbol::Letter(letters.next().unwrap_or(letter)),
        '_' => LikeSymbol::AnyLetter,
        '%' => LikeSymbol::AnyText,
        letter => LikeSymbol::Letter(letter),
    };
    Some((symbol, letters.as_str()))
}
