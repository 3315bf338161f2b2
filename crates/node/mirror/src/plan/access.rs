//! Which ACLs and quotas are added, changed and removed. Those that were made here stay.

use ottla_client::admin::{Acl, QuotaEntity};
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
    /// Entries that were set here to another value than the source's.
    pub(crate) kept: Vec<String>,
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
        let list = if is_copy(name) || !ours.contains_key(name) { &mut changes.write } else { &mut changes.kept };
        list.push(name.clone());
    }
    for name in copied.keys().filter(|name| !source.contains_key(*name)) {
        let list = if is_copy(name) { &mut changes.remove } else { &mut changes.forget };
        list.push(name.clone());
    }
    changes
}

/// Returns the text that `acls.include` is matched against, such as `TOPIC;orders;READ;ALLOW;User:alice`.
pub(crate) fn acl_text(acl: &Acl) -> String {
    let permission = if acl.allows { "ALLOW" } else { "DENY" };
    let kind = constant(&format!("{:?}", acl.kind));
    let operation = constant(&format!("{:?}", acl.operation));
    format!("{kind};{};{operation};{permission};{}", acl.name, acl.principal)
}

/// Returns a name that no other ACL has.
pub(crate) fn acl_name(acl: &Acl) -> String {
    let Acl { allows, principal, host, operation, kind, name, pattern } = acl;
    serde_json::json!([*kind as i8, name, *pattern as i8, *operation as i8, allows, principal, host]).to_string()
}

/// Returns `CLUSTER_ACTION` for `ClusterAction`.
fn constant(name: &str) -> String {
    let mut constant = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !constant.is_empty() {
            constant.push('_');
        }
        constant.push(letter.to_ascii_uppercase());
    }
    constant
}

/// Returns the text that `quotas.include` is matched against, such as `client-id=app;user=alice`.
pub(crate) fn entity_text(entity: &QuotaEntity) -> String {
    let part = |(kind, name): (&String, &Option<String>)| format!("{kind}={}", name.as_deref().unwrap_or("<default>"));
    entity.iter().map(part).collect::<Vec<_>>().join(";")
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::admin::{Operation, ResourceKind};

    /// Reads entries such as `a1 b2`.
    fn entries(text: &str) -> BTreeMap<String, String> {
        text.split_whitespace().map(|entry| (entry[..1].to_owned(), entry[1..].to_owned())).collect()
    }

    fn plan(source: &str, ours: &str, copied: &str) -> [String; 4] {
        let copied = entries(copied).into_iter().map(|(name, value)| (name, vec![value])).collect();
        let Changes { write, remove, forget, kept } = changes(&entries(source), &entries(ours), &copied);
        [write, remove, forget, kept].map(|names| names.concat())
    }

    #[test]
    fn copies_follow_the_source() {
        assert_eq!(plan("a1 b2 c1", "b1 c1 d1", "b1 c1 d1"), ["ab", "d", "", ""]);
    }

    #[test]
    fn entries_that_were_made_or_changed_here_stay() {
        assert_eq!(plan("a1 b1", "a2 b3 c1 d2", "b1 d1"), ["", "", "d", "ab"]);
    }

    #[test]
    fn acl_is_matched_in_the_words_of_kafkas_tools() {
        let acl = Acl::deny("User:a").to(Operation::DescribeConfigs).on(ResourceKind::TransactionalId, "t");
        assert_eq!(acl_text(&acl), "TRANSACTIONAL_ID;t;DESCRIBE_CONFIGS;DENY;User:a");
        assert_ne!(acl_name(&acl), acl_name(&acl.clone().from("10.0.0.1")));
    }
}
