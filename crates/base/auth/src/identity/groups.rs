//! A person's groups in a delegation token that stands for the person's login.

/// Begins a renewer of a delegation token that names a group of the token's owner.
const RENEWER_PREFIX: &str = "User:member-of:";

/// Returns the renewer by which a delegation token carries a group. Kafka's record has no other place for it.
///
/// A renewer may read the token's secret. With a random `nonce`, which has no `#`, no user can choose this name.
#[must_use]
pub fn as_renewer(group: &str, nonce: &str) -> String {
    format!("{RENEWER_PREFIX}{group}#{nonce}")
}

/// Returns the group that a renewer stands for.
#[must_use]
pub fn of_renewer(renewer: &str) -> Option<&str> {
    Some(renewer.strip_prefix(RENEWER_PREFIX)?.rsplit_once('#')?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renewer_carries_any_name() {
        assert_eq!(of_renewer(&as_renewer("/c#: a", "nonce")), Some("/c#: a"));
        assert_eq!(of_renewer("User:a#b"), None);
    }
}
