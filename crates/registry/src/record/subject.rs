//! Subjects with their contexts: `orders` is in the default context `.`, and `:.test:orders` is in `.test`.

pub(crate) const DEFAULT_CONTEXT: &str = ".";
/// The scope whose config and mode hold for all contexts that have none.
pub(crate) const GLOBAL_SCOPE: &str = ":.__GLOBAL:";
/// Stands for all contexts in a prefix.
pub(crate) const ANY_CONTEXT: &str = ":*:";

/// Returns the context and the name within it.
pub(crate) fn split(subject: &str) -> (&str, &str) {
    match subject.strip_prefix(':').filter(|rest| rest.starts_with('.')) {
        Some(rest) => rest.split_once(':').unwrap_or((rest, "")),
        None => (DEFAULT_CONTEXT, subject),
    }
}

pub(crate) fn join(context: &str, name: &str) -> String {
    if context == DEFAULT_CONTEXT { name.to_owned() } else { format!(":{context}:{name}") }
}

pub(crate) fn context(subject: &str) -> &str {
    split(subject).0
}

/// Returns the one spelling under which a subject is stored.
pub(crate) fn normalize(subject: &str) -> String {
    within(DEFAULT_CONTEXT, subject.trim_start_matches(":.:"))
}

/// Puts a subject into a context, unless it names one itself.
pub(crate) fn within(context: &str, subject: &str) -> String {
    let (own, name) = split(subject);
    join(if subject.starts_with(":.") { own } else { context }, name)
}

/// Returns whether a scope is this subject or a context around it.
pub(crate) fn is_in(subject: &str, scope: &str) -> bool {
    subject == scope || scope == GLOBAL_SCOPE || split(scope) == (context(subject), "")
}

/// Returns whether a subject matches the query parameter `subjectPrefix`.
pub(crate) fn has_prefix(subject: &str, prefix: &str) -> bool {
    let (context, name) = split(subject);
    let (wanted, start) = prefix.strip_prefix(ANY_CONTEXT).map_or_else(|| split(prefix), |start| (context, start));
    context == wanted && name.starts_with(start)
}

/// Returns whether a scope may get a config or a mode.
pub(crate) fn is_valid(scope: &str) -> bool {
    !scope.contains(char::is_control) && !["__GLOBAL", "__EMPTY"].contains(&split(scope).1) && normalize(scope) == scope
}
