//! Patterns that members subscribe by, in RE2's syntax: matched in linear time, within bounds.

use crate::group::Fault;
use ottla_host::CollectTree;
use ottla_java::re2::{Regex, compile};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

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
        seen.map(Arc::clone).collect_tree::<BTreeSet<_>>()
    };
    let found = patterns.into_iter().map(|pattern| {
        let topics = compile(&pattern).map_or_else(|_| BTreeSet::new(), |regex| matching(&regex));
        (pattern, topics)
    });
    found.collect_tree()
}
