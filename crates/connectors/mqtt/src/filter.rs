//! Compares topic filters. A server may send a message once for each filter that matches it.

/// Leaves out each filter whose messages another one has too.
pub(crate) fn widest(filters: &[String]) -> Vec<String> {
    let is_needless = |at: usize, filter: &str| {
        let wins =
            |(other_at, other): (usize, &String)| if other == filter { other_at < at } else { covers(other, filter) };
        filters.iter().enumerate().any(wins)
    };
    filters
        .iter()
        .enumerate()
        .filter(|(at, filter)| !is_needless(*at, filter))
        .map(|(_, filter)| filter.clone())
        .collect()
}

/// Returns two filters that match one topic.
pub(crate) fn overlap(filters: &[String]) -> Option<[&str; 2]> {
    filters.iter().enumerate().find_map(|(at, one)| {
        let other = filters[at + 1..].iter().find(|other| compare(unshared(one), unshared(other), Narrow::Any))?;
        Some([one.as_str(), other])
    })
}

pub(crate) fn matches(filter: &str, topic: &str) -> bool {
    covers(unshared(filter), topic)
}

pub(crate) fn is_shared(filter: &str) -> bool {
    unshared(filter) != filter
}

fn unshared(filter: &str) -> &str {
    let of_group = filter.strip_prefix("$share/").and_then(|rest| Some(rest.split_once('/')?.1));
    of_group.or(filter.strip_prefix("$queue/")).unwrap_or(filter)
}

fn covers(wide: &str, narrow: &str) -> bool {
    compare(wide, narrow, Narrow::Every)
}

/// The topics of the second filter that the first must match.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Narrow {
    Any,
    Every,
}

fn compare(one: &str, other: &str, needed: Narrow) -> bool {
    // A wildcard at the begin matches no topic of the server's own.
    if one.starts_with('$') != other.starts_with('$') {
        return false;
    }
    let mut ones = one.split('/');
    let mut others = other.split('/');
    loop {
        match (ones.next(), others.next()) {
            (Some("#"), _) | (None, None) => return true,
            (_, Some("#")) => return needed == Narrow::Any,
            (Some(one), Some(other)) if one == other || one == "+" || other == "+" && needed == Narrow::Any => {}
            _ => return false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filters(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn covered_and_repeated_filters_are_left_out() {
        assert_eq!(widest(&filters("o/a o/+ o/# o p/+ p/+ p/a/b")), filters("o/# p/+ p/a/b"));
        assert_eq!(widest(&filters("# $SYS/# $share/g/a")), filters("# $SYS/# $share/g/a"));
    }

    #[test]
    fn filters_overlap_if_a_topic_matches_both() {
        assert_eq!(overlap(&filters("a/+ c/d +/b")), Some(["a/+", "+/b"]));
        assert_eq!(overlap(&filters("a/+ a/b/c b/#")), None);
        assert!(matches("$share/g/a/+", "a/b") && !matches("a/+", "a/b/c"));
    }
}
