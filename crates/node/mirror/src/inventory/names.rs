//! The texts by which filters, reports and the journal name ACLs and quotas.

use ottla_client::admin::{Acl, QuotaEntity};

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

    #[test]
    fn acl_is_matched_in_the_words_of_kafkas_tools() {
        let acl = Acl::deny("User:a").to(Operation::DescribeConfigs).on(ResourceKind::TransactionalId, "t");
        assert_eq!(acl_text(&acl), "TRANSACTIONAL_ID;t;DESCRIBE_CONFIGS;DENY;User:a");
        assert_ne!(acl_name(&acl), acl_name(&acl.clone().from("10.0.0.1")));
    }
}
