//! The settings of the authorizer, and its decision.

use std::collections::BTreeSet;

use super::rules::{Asker, Finding, Rules};
use super::{Acl, Operation, Resource, ResourceType};

/// Settings of Kafka's StandardAuthorizer.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Authorizer {
    /// `super.users`: principals who may do everything.
    pub super_users: BTreeSet<String>,
    /// `allow.everyone.if.no.acl.found`: what holds for a resource without ACLs.
    pub allows_without_acls: bool,
}

/// A decision and its reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict<'a> {
    /// The caller is a super user.
    SuperUser,
    /// An ACL allows it.
    Allowed(&'a Acl),
    /// An ACL denies it.
    Denied(&'a Acl),
    /// No ACL decides; whether that allows it.
    Default(bool),
}

impl Verdict<'_> {
    /// Whether the operation may be done.
    #[must_use]
    pub fn allows(&self) -> bool {
        match self {
            Verdict::SuperUser | Verdict::Allowed(_) => true,
            Verdict::Denied(_) => false,
            Verdict::Default(allows) => *allows,
        }
    }
}

/// An entry of `super.users` that is no principal.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("expected a string in format principalType:principalName but got {0}")]
pub struct SuperUsersFault(pub String);

impl Authorizer {
    /// Reads the texts of the settings: principals behind each other with `;` between them.
    ///
    /// # Errors
    /// An entry without a colon.
    pub fn new(super_users: &str, allows_without_acls: bool) -> Result<Authorizer, SuperUsersFault> {
        let users = super_users.split(';').map(str::trim).filter(|user| !user.is_empty());
        let users = users.map(|user| match user.contains(':') {
            true => Ok(user.to_owned()),
            false => Err(SuperUsersFault(user.to_owned())),
        });
        Ok(Authorizer { super_users: users.collect::<Result<_, _>>()?, allows_without_acls })
    }

    /// Whether the caller may do everything, whatever the ACLs say.
    #[must_use]
    pub fn is_super(&self, asker: &Asker<'_>) -> bool {
        self.super_users.contains(asker.principal.as_str())
            || asker.memberships().any(|one| one.is_proven && self.super_users.contains(one.group.as_str()))
    }

    /// Decides whether the caller may do `operation` with `resource`.
    #[must_use]
    pub fn decide<'a>(
        &self,
        rules: &'a Rules,
        asker: &Asker<'_>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Verdict<'a> {
        if self.is_super(asker) {
            return Verdict::SuperUser;
        }
        match rules.find(asker, operation, resource) {
            Finding::Denied(acl) => Verdict::Denied(acl),
            Finding::Allowed(acl) => Verdict::Allowed(acl),
            Finding::Unmentioned => Verdict::Default(false),
            Finding::NoAcls => Verdict::Default(self.allows_without_acls),
        }
    }

    /// Whether the caller may do `operation` with some resource of this kind that exists or could be made.
    #[must_use]
    pub fn allows_some(&self, rules: &Rules, asker: &Asker<'_>, operation: Operation, kind: ResourceType) -> bool {
        // Kafka tries a name that nobody uses, so that super users and the default count.
        let probe = match kind {
            ResourceType::Topic => Resource::Topic("hardcode"),
            ResourceType::Group => Resource::Group("hardcode"),
            ResourceType::Cluster => Resource::Cluster,
            ResourceType::TransactionalId => Resource::TransactionalId("hardcode"),
            ResourceType::DelegationToken => Resource::DelegationToken("hardcode"),
            ResourceType::User => Resource::User("hardcode"),
        };
        self.decide(rules, asker, operation, probe).allows() || rules.allow_some(asker, operation, kind)
    }
}
