//! Finds what is copied, but works only with a file or a service of the brokers.

use super::difference::Difference;
use crate::inventory::Inventory;
use crate::kind::Kind;
use crate::settings::Rules;

const SCHEMA_CHECKS: [&str; 2] = ["confluent.key.schema.validation", "confluent.value.schema.validation"];

/// What a broker has beside the metadata. No client can read it, so the broker that runs the comparison stands for all.
#[derive(Clone, Default, Debug)]
pub struct BrokerServices {
    /// Whether a file or a claim of its tokens names the members of groups.
    pub knows_members: bool,
    /// Why it cannot check a schema now.
    pub schema_trouble: Option<String>,
    /// Whether its settings name a registry. Otherwise it can use only that of its own process.
    pub names_registry: bool,
}

impl BrokerServices {
    /// Returns the ACLs and the topic settings of a cluster that would fail on such brokers.
    pub(crate) fn missing(&self, here: &Inventory, rules: &Rules) -> Vec<Difference> {
        let groups = here.acls.iter().filter(|acl| !self.knows_members && acl.principal.starts_with("Group:"));
        let unknown =
            groups.map(|acl| Difference { kind: Kind::UnknownMembers, item: acl.principal.clone(), topic: None });
        let mut found: Vec<Difference> = unknown.collect();
        let is_uncopied = !self.names_registry && rules.registries.is_none();
        let uncopied = is_uncopied.then_some("the brokers' own registry gets no schemas from the source");
        let Some(why) = self.schema_trouble.as_deref().or(uncopied) else { return found };
        for (name, topic) in &here.topics {
            let value = |key: &str| topic.settings.as_ref()?.effective.get(key);
            for key in
                SCHEMA_CHECKS.iter().filter(|key| value(key).is_some_and(|it| it.trim().eq_ignore_ascii_case("true")))
            {
                let item = format!("{key} ({why})");
                found.push(Difference { kind: Kind::SchemaCheck, item, topic: Some(name.clone()) });
            }
        }
        found
    }
}
