//! The patterns of RE2/J, by which consumers subscribe to topics. They are matched in linear time.

#[cfg(test)]
mod tests;
mod text;
mod translate;

pub use regex::bytes::Regex;
pub use text::TextPattern;

use regex::bytes::RegexBuilder;
use translate::translate;

/// Bytes that a compiled pattern may take.
const COMPILED_BYTES_MAX: usize = 1 << 20;
/// Bytes of a pattern.
const PATTERN_BYTES_MAX: usize = 16 << 10;
/// Groups within groups.
const NESTING_MAX: u32 = 100;

/// Compiles the pattern so that it matches whole topic names.
///
/// # Errors
/// The pattern is invalid or too large. The text is RE2/J's.
pub fn compile(pattern: &str) -> Result<Regex, String> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(format!("it has more than {PATTERN_BYTES_MAX} bytes"));
    }
    let plain = translate(pattern)?;
    let mut builder = RegexBuilder::new(&format!(r"\A(?:{plain})\z"));
    builder.unicode(false).size_limit(COMPILED_BYTES_MAX).nest_limit(NESTING_MAX);
    builder.build().map_err(|error| reason(&error))
}

/// Returns the last line of the error, which has the reason. The other lines mark the position.
fn reason(error: &regex::Error) -> String {
    let text = error.to_string();
    let last = text.lines().last().unwrap_or_default();
    last.trim_start_matches("error:").trim().to_owned()
}
