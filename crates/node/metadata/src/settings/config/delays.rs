//! The delays that the operator allows groups, by patterns of their names (`ottla.health.group.delays`).

use ottla_host::setting::Fault;

/// The name of the setting.
pub const GROUP_DELAYS: &str = "ottla.health.group.delays";

/// Patterns with their delays in ms, in the order of the setting.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct GroupDelays(Vec<(String, i64)>);

impl GroupDelays {
    /// Parses a list such as `billing-*:60000,*:900000`.
    ///
    /// # Errors
    /// An entry lacks its pattern or its number.
    pub fn parse(text: &str) -> Result<GroupDelays, Fault> {
        let mut delays = Vec::new();
        for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
            let parts = entry.rsplit_once(':').and_then(|(pattern, ms)| Some((pattern, ms.parse::<i64>().ok()?)));
            let (pattern, ms) = parts.filter(|(pattern, ms)| !pattern.is_empty() && *ms >= -1).ok_or_else(|| {
                Fault(format!(
                    "Invalid value {entry} for configuration {GROUP_DELAYS}: write a pattern and a delay in ms, as in billing-*:60000"
                ))
            })?;
            delays.push((pattern.to_owned(), ms));
        }
        Ok(GroupDelays(delays))
    }

    /// Returns the delay of the first pattern that matches a group, unless that delay is -1.
    #[must_use]
    pub fn of(&self, group: &str) -> Option<i64> {
        self.0.iter().find(|(pattern, _)| matches(pattern, group)).map(|(_, ms)| *ms).filter(|ms| *ms >= 0)
    }
}

/// Each `*` stands for any text.
fn matches(pattern: &str, name: &str) -> bool {
    let Some((first, later)) = pattern.split_once('*') else { return pattern == name };
    let (middle, last) = later.rsplit_once('*').unwrap_or(("", later));
    let inner = name.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    inner.and_then(|inner| middle.split('*').try_fold(inner, |rest, part| Some(rest.split_once(part)?.1))).is_some()
}

#[cfg(test)]
mod tests {
    use super::GroupDelays;

    #[test]
    fn first_pattern_that_matches_decides() {
        let delays = GroupDelays::parse("a:b:1, test-*:-1, *-eu-*-job:2, ab*ba:3, *:4").unwrap();
        let found = ["a:b", "test-eu-1-job", "x-eu-1-job", "aba", "abba"].map(|group| delays.of(group));
        assert_eq!(found, [Some(1), None, Some(2), Some(4), Some(3)]);
    }

    #[test]
    fn entry_without_a_pattern_or_a_delay_is_refused() {
        assert!(["billing", ":5", "a:5min", "a:-2"].iter().all(|text| GroupDelays::parse(text).is_err()));
    }
}
