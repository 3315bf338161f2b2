//! From options to access control lists: which resources, and who may do what with them.

use super::Bindings;
use super::arguments::{Arguments, Naming};
use super::binding::{Entry, Pattern};
use crate::failure::Failure;
use ottla_host::CollectTree;
use ottla_metadata::acl::{CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
use std::collections::BTreeSet;

/// The ACLs to add: each needs a resource and somebody to allow or deny something.
pub(super) fn to_add(arguments: &Arguments) -> Result<Bindings, Failure> {
    let naming = arguments.resource_pattern_type;
    if [Naming::Any, Naming::Match].contains(&naming) {
        let name = if naming == Naming::Any { "ANY" } else { "MATCH" };
        return Err(Failure::new(format!(
            "A '--resource-pattern-type' value of '{name}' is not valid when adding acls."
        )));
    }
    let bindings = bindings(arguments)?;
    if bindings.values().any(BTreeSet::is_empty) {
        let text = "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.";
        return Err(Failure::new(text));
    }
    Ok(bindings)
}

/// The ACLs that the options state, by resource. No entries mean all of the resource.
pub(super) fn bindings(arguments: &Arguments) -> Result<Bindings, Failure> {
    let patterns = patterns(arguments);
    if patterns.is_empty() {
        return Err(Failure::new(
            "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or \
             --delegation-token <Delegation Token ID>",
        ));
    }
    let mut bindings = Bindings::new();
    let mut add = |of: ResourceType, operations: &[Operation]| {
        let entries = entries(arguments, operations)?;
        for pattern in patterns.iter().filter(|pattern| pattern.resource_type == of.code()) {
            bindings.entry(pattern.clone()).or_default().extend(entries.iter().cloned());
        }
        Ok::<_, Failure>(())
    };
    if arguments.producer {
        add(ResourceType::Topic, &[Operation::Write, Operation::Describe, Operation::Create])?;
        add(ResourceType::TransactionalId, &[Operation::Write, Operation::Describe])?;
        if arguments.idempotent {
            add(ResourceType::Cluster, &[Operation::IdempotentWrite])?;
        }
    }
    if arguments.consumer {
        add(ResourceType::Topic, &[Operation::Read, Operation::Describe])?;
        add(ResourceType::Group, &[Operation::Read])?;
    }
    if !arguments.producer && !arguments.consumer {
        let operations: Vec<_> = arguments.operation.iter().map(|name| operation(name.trim())).collect();
        for resource_type in ResourceType::ALL {
            if patterns.iter().any(|pattern| pattern.resource_type == resource_type.code()) {
                add(*resource_type, &supported(*resource_type, &operations)?)?;
            }
        }
    }
    Ok(bindings)
}

/// The resources that the options name.
pub(super) fn patterns(arguments: &Arguments) -> BTreeSet<Pattern> {
    let pattern_type = arguments.resource_pattern_type.code();
    let named = [
        (ResourceType::Topic, &arguments.topic),
        (ResourceType::Group, &arguments.group),
        (ResourceType::TransactionalId, &arguments.transactional_id),
        (ResourceType::DelegationToken, &arguments.delegation_token),
        (ResourceType::User, &arguments.user_principal),
    ];
    let pattern =
        |of: ResourceType, name: &str| Pattern { resource_type: of.code(), name: name.trim().to_owned(), pattern_type };
    let mut patterns: BTreeSet<Pattern> =
        named.iter().flat_map(|(of, names)| names.iter().map(|name| pattern(*of, name))).collect_tree();
    // The cluster has one name, so that no other pattern than a literal one is about it.
    if pattern_type == PatternType::Literal.code() && (arguments.cluster || arguments.idempotent) {
        patterns.insert(pattern(ResourceType::Cluster, CLUSTER_NAME));
    }
    patterns
}

/// Checks that principals have a type and a name.
pub(super) fn principals(texts: &[String]) -> Result<BTreeSet<String>, Failure> {
    let principal = |text: &String| match text.trim() {
        text if text.contains(':') => Ok(text.to_owned()),
        text => Err(Failure::new(format!("expected a string in format principalType:principalName but got {text}"))),
    };
    texts.iter().map(principal).collect()
}

/// Returns who is allowed and denied `operations`, and from where.
fn entries(arguments: &Arguments, operations: &[Operation]) -> Result<BTreeSet<Entry>, Failure> {
    let mut entries = BTreeSet::new();
    for (permission, people, hosts) in [
        (Permission::Allow, &arguments.allow_principal, &arguments.allow_host),
        (Permission::Deny, &arguments.deny_principal, &arguments.deny_host),
    ] {
        let everywhere = [WILDCARD.to_owned()];
        let hosts = if hosts.is_empty() { &everywhere[..] } else { hosts };
        for principal in principals(people)? {
            for host in hosts {
                entries.extend(operations.iter().map(|operation| Entry {
                    principal: principal.clone(),
                    host: host.trim().to_owned(),
                    operation: operation.code(),
                    permission: permission.code(),
                }));
            }
        }
    }
    Ok(entries)
}

/// Returns the operation with this name in Kafka's tool, such as `DescribeConfigs`, in any case.
fn operation(name: &str) -> Option<Operation> {
    let is_named = |operation: &&Operation| operation.to_string().replace('_', "").eq_ignore_ascii_case(name);
    Operation::ALL.iter().find(is_named).copied()
}

/// Returns the operations, or all by default, if resources of this type have them.
fn supported(of: ResourceType, operations: &[Option<Operation>]) -> Result<Vec<Operation>, Failure> {
    if operations.is_empty() {
        return Ok(vec![Operation::All]);
    }
    let valid = |operation: &Operation| *operation == Operation::All || of.operations().contains(operation);
    let known: Option<Vec<Operation>> = operations.iter().map(|operation| operation.filter(valid)).collect();
    known.ok_or_else(|| {
        let names: Vec<String> =
            [Operation::All].iter().chain(of.operations()).map(|operation| operation.to_string()).collect();
        Failure::new(format!("ResourceType {of} only supports operations [{}]", names.join(", ")))
    })
}

#[cfg(test)]
mod tests;
