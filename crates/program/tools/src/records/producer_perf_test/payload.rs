//! Keys and values of the records that are sent.

use crate::failure::{Failure, While};
use crate::output;
use crate::records::numbers::Numbers;
use ottla_java::pattern::{Search, TooManySteps};

/// Where values come from.
pub(super) enum Values {
    /// So many random letters.
    Letters(Vec<u8>),
    /// Any of the lines of a file.
    Lines(Vec<Vec<u8>>),
    /// The number of the record.
    Counted(Vec<u8>),
}

impl Values {
    /// Reads a file of values.
    pub(super) fn file(path: &str, delimiter: &str) -> Result<Values, Failure> {
        output::line(format_args!("Reading payloads from: {path}"));
        let delimiter =
            Search::new(delimiter).during(|| "read --payload-delimiter as a regular expression".to_owned())?;
        let file = std::fs::read(path).during(|| format!("read {path}"))?;
        let lines = split(&file, &delimiter).during(|| format!("split {path}"))?;
        if lines.is_empty() {
            return Err(Failure::new("File does not exist or empty file provided."));
        }
        output::line(format_args!("Number of records read: {}", lines.len()));
        Ok(Values::Lines(lines))
    }

    /// The value of record `index`.
    pub(super) fn next(&mut self, index: u64, numbers: &mut Numbers) -> &[u8] {
        match self {
            Values::Letters(letters) => {
                numbers.letters(letters);
                letters
            }
            Values::Lines(lines) => &lines[numbers.below(lines.len())],
            Values::Counted(text) => {
                *text = index.to_string().into_bytes();
                text
            }
        }
    }
}

/// Splits a file as Kafka's tool does: a delimiter at either end makes no value, and bytes that are no UTF-8 become U+FFFD.
fn split(file: &[u8], delimiter: &Search) -> Result<Vec<Vec<u8>>, TooManySteps> {
    let text = String::from_utf8_lossy(file);
    let mut parts = delimiter.split(&text)?.into_iter().peekable();
    parts.next_if_eq(&"");
    let mut values: Vec<Vec<u8>> = parts.map(Vec::from).collect();
    values.pop_if(|last| last.is_empty());
    Ok(values)
}

/// How keys are spread.
#[derive(clap::ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Keys {
    /// There are none.
    None,
    /// One after the other.
    Range,
    /// Any.
    Random,
}

impl Keys {
    /// The key of record `index` among `range` keys.
    pub(super) fn next(self, index: u64, range: u32, numbers: &mut Numbers) -> Option<Vec<u8>> {
        let key = match self {
            Keys::None => return None,
            Keys::Range => index % u64::from(range.max(1)),
            Keys::Random => numbers.below(range as usize) as u64,
        };
        Some(key.to_string().into_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::{Keys, Search, Values, split};
    use crate::records::numbers::Numbers;

    #[test]
    fn the_same_seed_gives_the_same_letters() {
        let letters = |seed| {
            let mut values = Values::Letters(vec![0; 20]);
            values.next(0, &mut Numbers::new(seed)).to_vec()
        };
        assert_eq!(letters(1), letters(1));
        assert_ne!(letters(1), letters(2));
        assert!(letters(1).iter().all(u8::is_ascii_uppercase));
    }

    #[test]
    fn payload_file_may_hold_any_bytes_and_its_delimiter_is_a_pattern() {
        let values = split(b"\ta\xff|\tb\r|", &Search::new(r"\t|\|").unwrap()).unwrap();
        assert_eq!(values, ["a\u{fffd}", "", "b\r"].map(str::as_bytes));
    }

    #[test]
    fn keys_go_round() {
        let numbers = &mut Numbers::new(0);
        assert_eq!(Keys::Range.next(7, 5, numbers), Some(b"2".to_vec()));
        assert_eq!(Keys::None.next(7, 5, numbers), None);
    }
}
