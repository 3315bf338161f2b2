//! "What may alice do with orders, and why?", decided by the same evaluation of ACLs that brokers use.

use super::rule;
use ottla_client::admin::{Acl, Operation, Pattern, ResourceKind};
use ottla_messages::records::metadata::AccessControlEntryRecord;
use ottla_metadata::acl::{self, Asker, CLUSTER_NAME, Finding, Permission, Principal, Resource, Rules, WILDCARD};
use ottla_wire::Uuid;
use std::net::{IpAddr, Ipv4Addr};

/// A user, a resource, and maybe the address that the user connects from.
pub(super) struct Question {
    pub(super) principal: String,
    pub(super) kind: ResourceKind,
    pub(super) name: String,
    pub(super) host: Option<IpAddr>,
}

/// Why an operation is allowed or not.
#[derive(PartialEq, Debug)]
pub(super) enum Reason {
    /// This rule allows or denies it.
    Rule(Acl),
    /// The resource has rules, but none for this user and operation.
    Unmentioned,
    /// The resource has no rules, so `allow.everyone.if.no.acl.found` decides.
    NoRules,
}

impl Question {
    /// Reads the parameters of a URL. Returns None until the user and the resource are named.
    ///
    /// # Errors
    /// The address is none.
    pub(super) fn parse<'a>(parameter: &dyn Fn(&str) -> &'a str) -> Result<Option<Question>, &'static str> {
        let (user, kind, host) = (parameter("user").trim(), rule::kind(parameter("kind")), parameter("host").trim());
        let name = if kind == ResourceKind::Cluster { CLUSTER_NAME } else { parameter("name").trim() };
        let host = (!host.is_empty()).then(|| host.parse()).transpose();
        let host =
            host.map_err(|_| "Brokers know clients by their IP address, such as 10.0.4.17, and not by a host name.")?;
        let question = Question { principal: rule::principal(user), kind, name: name.to_owned(), host };
        Ok((!user.is_empty() && !name.is_empty()).then_some(question))
    }

    /// Returns the rule that would allow exactly this operation.
    pub(super) fn allowance(&self, operation: Operation) -> Acl {
        Acl::allow(&self.principal).to(operation).on(self.kind, &self.name)
    }

    /// Returns the reason for each operation of the resource.
    pub(super) fn answer(&self, acls: &[Acl]) -> Vec<(Operation, Reason)> {
        let mut rules = Rules::default();
        for (number, acl) in acls.iter().filter(|acl| self.is_about(acl)).enumerate() {
            rules.add(&record(number, acl));
        }
        let principal = Principal::parse(&self.principal).unwrap_or(Principal::ANONYMOUS);
        let asker =
            Asker { principal: &principal, host: self.host.unwrap_or(Ipv4Addr::UNSPECIFIED.into()), groups: &[] };
        let reason = |operation: &acl::Operation| match rules.find(&asker, *operation, self.resource()) {
            Finding::Allowed(acl) | Finding::Denied(acl) => Reason::Rule(of_metadata(acl)),
            Finding::Unmentioned => Reason::Unmentioned,
            Finding::NoAcls => Reason::NoRules,
        };
        rule::operations(self.kind).iter().map(|one| (Operation::of(one.code()), reason(one))).collect()
    }

    /// Returns whether the answer would depend on an address, which the question does not name.
    pub(super) fn lacks_address(&self, acls: &[Acl]) -> bool {
        let is_for_user = |acl: &Acl| acl.principal == self.principal || acl.principal == "User:*";
        self.host.is_none() && acls.iter().any(|acl| acl.host != WILDCARD && is_for_user(acl) && self.is_about(acl))
    }

    fn is_about(&self, acl: &Acl) -> bool {
        acl.kind == self.kind
            && match acl.pattern {
                Pattern::Prefixed => self.name.starts_with(&acl.name),
                Pattern::Literal | Pattern::Unknown => acl.name == self.name || acl.name == WILDCARD,
            }
    }

    fn resource(&self) -> Resource<'_> {
        match self.kind {
            ResourceKind::Topic | ResourceKind::Unknown => Resource::Topic(&self.name),
            ResourceKind::Group => Resource::Group(&self.name),
            ResourceKind::Cluster => Resource::Cluster,
            ResourceKind::TransactionalId => Resource::TransactionalId(&self.name),
            ResourceKind::DelegationToken => Resource::DelegationToken(&self.name),
            ResourceKind::User => Resource::User(&self.name),
        }
    }
}

fn record(number: usize, acl: &Acl) -> AccessControlEntryRecord<'_> {
    AccessControlEntryRecord {
        id: Uuid((number as u128).to_be_bytes()),
        resource_type: acl.kind as i8,
        resource_name: acl.name.as_str().into(),
        pattern_type: acl.pattern as i8,
        principal: acl.principal.as_str().into(),
        host: acl.host.as_str().into(),
        operation: acl.operation as i8,
        permission_type: if acl.allows { Permission::Allow } else { Permission::Deny }.code(),
    }
}

fn of_metadata(acl: &acl::Acl) -> Acl {
    Acl {
        allows: acl.permission == Permission::Allow,
        principal: acl.principal.to_string(),
        host: acl.host.to_string(),
        operation: Operation::of(acl.operation.code()),
        kind: ResourceKind::of(acl.resource_type.code()),
        name: acl.name.to_string(),
        pattern: Pattern::of(acl.pattern_type.code()),
    }
}

/// Returns what an operation on a kind of resource means for a user.
pub(super) fn meaning(kind: ResourceKind, operation: Operation) -> &'static str {
    match (kind, operation) {
        (ResourceKind::Topic, Operation::Read) => "consume records",
        (ResourceKind::Topic, Operation::Write) => "produce records",
        (ResourceKind::Topic, Operation::Create) => "create it",
        (ResourceKind::Topic, Operation::Delete) => "delete it or its records",
        (ResourceKind::Topic, Operation::Alter) => "add partitions",
        (ResourceKind::Group, Operation::Read) => "join it and commit offsets",
        (ResourceKind::Group, Operation::Delete) => "delete it or its offsets",
        (ResourceKind::Cluster, Operation::Create) => "create any topic",
        (ResourceKind::Cluster, Operation::Alter) => "change rules and users, move replicas",
        (ResourceKind::Cluster, Operation::Describe) => "see rules, users, disks and all groups",
        (ResourceKind::TransactionalId, Operation::Write) => "run transactions",
        (_, Operation::Describe) => "see it",
        (_, Operation::DescribeConfigs) => "see its settings",
        (_, Operation::AlterConfigs) => "change its settings",
        (_, Operation::ClusterAction) => "act as a broker",
        (_, Operation::IdempotentWrite) => "get a producer id",
        (_, Operation::TwoPhaseCommit) => "prepare transactions",
        (_, Operation::CreateTokens) => "create tokens for this user",
        (_, Operation::DescribeTokens) => "see this user's tokens",
        (_, _) => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(acls: &[Acl], name: &str, host: &str, operation: Operation) -> String {
        let question = Question {
            principal: rule::principal("alice"),
            kind: ResourceKind::Topic,
            name: name.to_owned(),
            host: host.parse().ok(),
        };
        match question.answer(acls).into_iter().find(|(one, _)| *one == operation).unwrap().1 {
            Reason::Rule(acl) => rule::clause(&acl),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn answer_names_the_rule_that_decides() {
        let acls = [
            Acl::allow("User:alice").to(Operation::Read).on_prefix(ResourceKind::Topic, "ord"),
            Acl::deny("User:*").to(Operation::Read).on(ResourceKind::Topic, "orders").from("10.0.0.1"),
            Acl::allow("User:alice").on(ResourceKind::Group, "*"),
        ];
        let allowed = "allows alice Read on topics that begin with ord";
        assert_eq!(answer(&acls, "orders", "", Operation::Read), allowed);
        assert_eq!(answer(&acls, "orders", "10.0.0.1", Operation::Describe), allowed);
        let denied = "denies everybody Read on topic orders from 10.0.0.1";
        assert_eq!(answer(&acls, "orders", "10.0.0.1", Operation::Read), denied);
        assert_eq!(answer(&acls, "orders", "", Operation::Write), "Unmentioned");
        assert_eq!(answer(&acls, "payments", "", Operation::Read), "NoRules");
    }

    #[test]
    fn name_without_a_type_is_a_user() {
        let principals = ["alice", "User:alice", "Group:ops", "CN=a:b", "spiffe://a"].map(rule::principal);
        assert_eq!(principals, ["User:alice", "User:alice", "Group:ops", "User:CN=a:b", "User:spiffe://a"]);
    }
}
