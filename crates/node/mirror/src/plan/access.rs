//! Which ACLs, quotas and group settings are added, changed and removed. Those that were made here stay.

use std::collections::BTreeMap;

/// The changes that make our entries follow the source's, by the names of the entries.
#[derive(PartialEq, Eq, Default, Debug)]
pub(crate) struct Changes {
    /// Entries that get the source's value.
    pub(crate) write: Vec<String>,
    /// Copies whose original is gone.
    pub(crate) remove: Vec<String>,
    /// Entries that are no copies any more.
    pub(crate) forget: Vec<String>,
}

/// Compares entries. `copied` has the values that earlier rounds have written, or were about to replace.
pub(crate) fn changes<V: PartialEq>(
    source: &BTreeMap<String, V>,
    ours: &BTreeMap<String, V>,
    copied: &BTreeMap<String, Vec<V>>,
) -> Changes {
    let is_copy = |name: &String| ours.get(name).zip(copied.get(name)).is_some_and(|(own, all)| all.contains(own));
    let mut changes = Changes::default();
    for (name, _) in source.iter().filter(|(name, value)| ours.get(*name) != Some(value)) {
        if is_copy(name) || !ours.contains_key(name) {
            changes.write.push(name.clone());
        }
    }
    for name in copied.keys().filter(|name| !source.contains_key(*name)) {
        let list = if is_copy(name) { &mut changes.remove } else { &mut changes.forget };
        list.push(name.clone());
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads entries such as `a1 b2`.
    fn entries(text: &str) -> BTreeMap<String, String> {
        text.split_whitespace().map(|entry| (entry[..1].to_owned(), entry[1..].to_owned())).collect()
    }

    fn plan(source: &str, ours: &str, copied: &str) -> [String; 3] {
        let copied = entries(copied).into_iter().map(|(name, value)| (name, vec![value])).collect();
        let Changes { write, remove, forget } = changes(&entries(source), &entries(ours), &copied);
        [write, remove, forget].map(|names| names.concat())
    }

    #[test]
    fn copies_follow_the_source() {
        assert_eq!(plan("a1 b2 c1", "b1 c1 d1", "b1 c1 d1"), ["ab", "d", ""]);
    }

    #[test]
    fn entries_that_were_made_or_changed_here_stay() {
        assert_eq!(plan("a1 b1", "a2 b3 c1 d2", "b1 d1"), ["", "", "d"]);
    }
}
