//! Patterns that members subscribe by, in RE2's syntax: matched in linear time, within bounds.

use super::re2;
use crate::group::Fault;
use regex::bytes::{Regex, RegexBuilder};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Bytes that a compiled pattern may take.
const COMPILED_BYTES_MAX: usize = 1 << 20;
/// Bytes of a pattern.
const PATTERN_BYTES_MAX: usize = 16 << 10;
/// Groups within groups.
const NESTING_MAX: u32 = 100;

/// Compiles the pattern so that it matches whole names.
fn compile(pattern: &str) -> Result<Regex, String> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(format!("it has more than {PATTERN_BYTES_MAX} bytes"));
    }
    let plain = re2::translate(pattern)?;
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

/// Whether the pattern can be used.
///
/// # Errors
/// INVALID_REGULAR_EXPRESSION with Kafka's text.
pub fn check(pattern: &Arc<str>) -> Result<(), Fault> {
    match compile(pattern) {
        Ok(_) => Ok(()),
        Err(reason) => Err(Fault::InvalidRegex { pattern: Arc::clone(pattern), reason }),
    }
}

/// Returns the visible topics that each pattern matches; an invalid pattern matches none. Patterns are compiled one at
/// a time, because each member may have its own and each can need much memory.
pub fn resolve<'t>(
    patterns: impl IntoIterator<Item = Arc<str>>,
    topics: impl Iterator<Item = &'t Arc<str>>,
    may_see: impl Fn(&str) -> bool,
) -> BTreeMap<Arc<str>, BTreeSet<Arc<str>>> {
    let mut topics: Vec<(&Arc<str>, Option<bool>)> = topics.map(|topic| (topic, None)).collect();
    let mut matching = |regex: &Regex| {
        let matched = topics.iter_mut().filter(|(topic, _)| regex.is_match(topic.as_bytes()));
        let seen =
            matched.filter_map(|(topic, is_seen)| is_seen.get_or_insert_with(|| may_see(topic)).then_some(*topic));
        seen.map(Arc::clone).collect::<BTreeSet<_>>()
    };
    let found = patterns.into_iter().map(|pattern| {
        let topics = compile(&pattern).map_or_else(|_| BTreeSet::new(), |regex| matching(&regex));
        (pattern, topics)
    });
    found.collect()
}
