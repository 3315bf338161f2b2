//! The text of arrays, `hstore`, bytes, bits and money.

use ottla_connector::data::Decimal;
use ottla_java::hash;
use std::borrow::Cow;

/// An item of an array, or a value of an `hstore`. None is NULL.
type Item<'a> = Option<Cow<'a, str>>;

/// Returns the items of an array with one dimension.
pub(crate) fn array(text: &str, delimiter: char) -> Option<Vec<Item<'_>>> {
    // The bounds precede an array that does not begin at 1.
    let text = if text.starts_with('[') { text.split_once('=')?.1 } else { text };
    let mut rest = text.strip_prefix('{')?.strip_suffix('}')?;
    let mut items = Vec::new();
    while !rest.is_empty() {
        if rest.starts_with('{') {
            return None;
        }
        items.push(item(&mut rest, delimiter)?);
        rest = rest.strip_prefix(delimiter).unwrap_or(rest);
    }
    Some(items)
}

/// Returns the pairs of an `hstore` in the order of Java's `HashMap`, which shows in Debezium's JSON text.
pub(super) fn hstore(mut rest: &str) -> Option<Vec<(Cow<'_, str>, Item<'_>)>> {
    let mut pairs = Vec::new();
    while !rest.is_empty() {
        let key = item(&mut rest, ',')??;
        rest = rest.strip_prefix("=>")?;
        pairs.push((key, item(&mut rest, ',')?));
        rest = rest.strip_prefix(", ").unwrap_or(rest);
    }
    hash::sort_as_map(&mut pairs, hash::DEFAULT_CAPACITY, |(key, _)| key);
    Some(pairs)
}

/// Takes a text in quotes, or a word that ends at the delimiter.
fn item<'a>(rest: &mut &'a str, delimiter: char) -> Option<Item<'a>> {
    let Some(quoted) = rest.strip_prefix('"') else {
        let word;
        (word, *rest) = rest.split_at(rest.find(delimiter).unwrap_or(rest.len()));
        return Some((word != "NULL").then_some(word.into()));
    };
    let (mut text, mut letters) = (String::new(), quoted.chars());
    loop {
        match letters.next()? {
            '"' => break,
            '\\' => text.push(letters.next()?),
            letter => text.push(letter),
        }
    }
    *rest = letters.as_str();
    Some(Some(text.into()))
}

/// Returns the bits as a little-endian number without zeros at its end.
pub(super) fn bits(text: &str) -> Vec<u8> {
    let byte = |digits: &[u8]| digits.iter().fold(0, |byte, digit| byte << 1 | u8::from(*digit == b'1'));
    text.trim_start_matches('0').as_bytes().rchunks(8).map(byte).collect()
}

/// Returns the amount in the smallest unit of the currency. Symbols and separators depend on `lc_monetary`.
pub(super) fn money(text: &str) -> Option<i128> {
    let amount: u64 = text.replace(|letter: char| !letter.is_ascii_digit(), "").parse().ok()?;
    Some(if text.contains(['-', '(']) { -i128::from(amount) } else { amount.into() })
}

/// Changes the scale of a number. A half is rounded away from zero.
pub(super) fn rounded(unscaled: i128, from: u8, to: u8) -> Option<Decimal> {
    let factor = 10_i128.checked_pow(from.abs_diff(to).into())?;
    let unscaled =
        if to >= from { unscaled.checked_mul(factor)? } else { (unscaled + unscaled.signum() * factor / 2) / factor };
    Some(Decimal::new(unscaled, to.into()))
}
