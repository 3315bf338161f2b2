//! Rules that allow or deny operations to principals.

use crate::admin::boxed;
use crate::admin::{Admin, Create, Delete, List, item, missing, only, read};
use crate::cluster::{RequestError, Route};
use ottla_messages::create_acls::{AclCreation, CreateAclsRequest};
use ottla_messages::delete_acls::{DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest};
use ottla_messages::describe_acls::{AclDescription, DescribeAclsRequest, DescribeAclsResource};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The number of each kind that stands for any in a filter.
const ANY: i8 = 1;
/// The pattern number of a filter for all rules that hold for a name.
const MATCH: i8 = 2;
/// The permission numbers of requests.
const DENY: i8 = 2;
const ALLOW: i8 = 3;
/// Name of the cluster as a resource.
const CLUSTER: &str = "kafka-cluster";

/// Declares an enum by the numbers of requests.
macro_rules! numbered {
    ($(#[$doc:meta])* $name:ident { $($(#[$of:meta])* $variant:ident = $number:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
        pub enum $name {
            $($(#[$of])* $variant = $number,)*
            /// One that this client does not know.
            Unknown = 0,
        }

        impl $name {
            /// Returns the value that has this number in requests.
            #[must_use]
            pub fn of(number: i8) -> $name {
                match number {
                    $($number => $name::$variant,)*
                    _ => $name::Unknown,
                }
            }
        }
    };
}

numbered! {
    /// What a rule is about.
    ResourceKind {
        /// A topic.
        Topic = 2,
        /// A group.
        Group = 3,
        /// The cluster itself.
        Cluster = 4,
        /// A transactional id.
        TransactionalId = 5,
        /// A delegation token.
        DelegationToken = 6,
        /// A user.
        User = 7,
    }
}

numbered! {
    /// How the name of a rule is read.
    Pattern {
        /// As the name of one resource, or `*` for all.
        Literal = 3,
        /// As the beginning of names.
        Prefixed = 4,
    }
}

numbered! {
    /// What a rule allows or denies.
    Operation {
        /// Every operation.
        All = 2,
        /// Reading records, committing offsets.
        Read = 3,
        /// Writing records.
        Write = 4,
        /// Creating it.
        Create = 5,
        /// Deleting it.
        Delete = 6,
        /// Changing it.
        Alter = 7,
        /// Seeing it.
        Describe = 8,
        /// What brokers ask of each other.
        ClusterAction = 9,
        /// Seeing its settings.
        DescribeConfigs = 10,
        /// Changing its settings.
        AlterConfigs = 11,
        /// Writing as an idempotent producer.
        IdempotentWrite = 12,
        /// Creating delegation tokens.
        CreateTokens = 13,
        /// Seeing delegation tokens.
        DescribeTokens = 14,
        /// Two-phase commits (KIP-939).
        TwoPhaseCommit = 15,
    }
}

/// A rule.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Acl {
    /// Whether the rule allows. A rule that denies goes first.
    pub allows: bool,
    /// Who is meant: `User:alice`, or `User:*` for everyone.
    pub principal: String,
    /// Address that the rule is for, `*` for all.
    pub host: String,
    /// What is allowed or denied.
    pub operation: Operation,
    /// Kind of the resource.
    pub kind: ResourceKind,
    /// Its name, or the beginning of names.
    pub name: String,
    /// How the name is read.
    pub pattern: Pattern,
}

impl Acl {
    /// Allows a principal everything in the cluster's own rights, until the other calls say more.
    pub fn allow(principal: impl Into<String>) -> Acl {
        Acl {
            allows: true,
            principal: principal.into(),
            host: "*".to_owned(),
            operation: Operation::All,
            kind: ResourceKind::Cluster,
            name: CLUSTER.to_owned(),
            pattern: Pattern::Literal,
        }
    }

    /// Like [`Acl::allow`], but denies.
    pub fn deny(principal: impl Into<String>) -> Acl {
        Acl { allows: false, ..Acl::allow(principal) }
    }

    /// Restricts the rule to one operation.
    #[must_use]
    pub fn to(self, operation: Operation) -> Acl {
        Acl { operation, ..self }
    }

    /// Makes the rule be about one resource, or about all of a kind by the name `*`.
    #[must_use]
    pub fn on(self, kind: ResourceKind, name: impl Into<String>) -> Acl {
        Acl { kind, name: name.into(), pattern: Pattern::Literal, ..self }
    }

    /// Makes the rule be about all resources of a kind whose names begin so.
    #[must_use]
    pub fn on_prefix(self, kind: ResourceKind, prefix: impl Into<String>) -> Acl {
        Acl { kind, name: prefix.into(), pattern: Pattern::Prefixed, ..self }
    }

    /// Restricts the rule to connections from this address.
    #[must_use]
    pub fn from(self, host: impl Into<String>) -> Acl {
        Acl { host: host.into(), ..self }
    }
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.allows { "allow" } else { "deny" };
        write!(f, "rule to {verb} {:?} on {:?} {} to {}", self.operation, self.kind, self.name, self.principal)
    }
}

/// Rules that have something in common. Without a restriction, all of them.
#[derive(Clone, Default, Debug)]
pub struct AclFilter {
    principal: Option<String>,
    host: Option<String>,
    operation: Option<Operation>,
    kind: Option<ResourceKind>,
    name: Option<String>,
    /// The pattern's number, or [`MATCH`].
    pattern: Option<i8>,
    allows: Option<bool>,
}

impl AclFilter {
    /// All rules.
    #[must_use]
    pub fn all() -> AclFilter {
        AclFilter::default()
    }

    /// Exactly this rule.
    #[must_use]
    pub fn only(acl: Acl) -> AclFilter {
        AclFilter {
            principal: Some(acl.principal),
            host: Some(acl.host),
            operation: Some(acl.operation),
            kind: Some(acl.kind),
            name: Some(acl.name),
            pattern: Some(acl.pattern as i8),
            allows: Some(acl.allows),
        }
    }

    /// Only rules about this principal.
    #[must_use]
    pub fn principal(self, principal: impl Into<String>) -> AclFilter {
        AclFilter { principal: Some(principal.into()), ..self }
    }

    /// Only rules about this host.
    #[must_use]
    pub fn host(self, host: impl Into<String>) -> AclFilter {
        AclFilter { host: Some(host.into()), ..self }
    }

    /// Only rules about this operation.
    #[must_use]
    pub fn operation(self, operation: Operation) -> AclFilter {
        AclFilter { operation: Some(operation), ..self }
    }

    /// Only rules that allow, or only those that deny.
    #[must_use]
    pub fn allowing(self, allows: bool) -> AclFilter {
        AclFilter { allows: Some(allows), ..self }
    }

    /// Only rules about a kind of resource.
    #[must_use]
    pub fn kind(self, kind: ResourceKind) -> AclFilter {
        AclFilter { kind: Some(kind), ..self }
    }

    /// Only rules with this name of a resource, as a whole name or as a beginning.
    #[must_use]
    pub fn on(self, kind: ResourceKind, name: impl Into<String>) -> AclFilter {
        AclFilter { kind: Some(kind), name: Some(name.into()), ..self }
    }

    /// Selects rules with this name, of any kind unless one is chosen.
    pub fn named(self, name: impl Into<String>) -> AclFilter {
        AclFilter { name: Some(name.into()), ..self }
    }

    /// Only rules whose names are read in this way.
    #[must_use]
    pub fn read_as(self, pattern: Pattern) -> AclFilter {
        AclFilter { pattern: Some(pattern as i8), ..self }
    }

    /// Only rules that hold for a resource, also those for a beginning of its name and for `*`.
    #[must_use]
    pub fn holding_for(self, kind: ResourceKind, name: impl Into<String>) -> AclFilter {
        AclFilter { pattern: Some(MATCH), ..self.on(kind, name) }
    }

    fn permission(&self) -> i8 {
        self.allows.map_or(ANY, permission)
    }
}

fn permission(allows: bool) -> i8 {
    if allows { ALLOW } else { DENY }
}

impl List for AclFilter {
    type Found = Vec<Acl>;

    fn list(self, admin: &Admin) -> impl Future<Output = Result<Vec<Acl>, RequestError>> + Send {
        boxed(async move {
            let request = DescribeAclsRequest {
                resource_type_filter: self.kind.map_or(ANY, |kind| kind as i8),
                resource_name_filter: self.name.as_deref().map(Into::into),
                pattern_type_filter: self.pattern.unwrap_or(ANY),
                principal_filter: self.principal.as_deref().map(Into::into),
                host_filter: self.host.as_deref().map(Into::into),
                operation: self.operation.map_or(ANY, |operation| operation as i8),
                permission_type: self.permission(),
            };
            let reply = admin.ask(&Route::Any, &request).await?;
            let response = read(&reply)?;
            item("the list of rules", response.error_code, response.error_message.as_deref())?;
            let rules =
                response.resources.iter().flat_map(|resource| resource.acls.iter().map(|acl| rule(resource, acl)));
            Ok(rules.collect())
        })
    }
}

impl Create for Vec<Acl> {
    type Created = Vec<Result<(), RequestError>>;

    async fn create(self, admin: &Admin) -> Result<Self::Created, RequestError> {
        let creation = |acl: &'_ Acl| AclCreation {
            resource_type: acl.kind as i8,
            resource_name: acl.name.clone().into(),
            resource_pattern_type: acl.pattern as i8,
            principal: acl.principal.clone().into(),
            host: acl.host.clone().into(),
            operation: acl.operation as i8,
            permission_type: permission(acl.allows),
        };
        let request = CreateAclsRequest { creations: self.iter().map(creation).collect() };
        let reply = admin.ask(&Route::Controller, &request).await?;
        // Results have no names, but the order of the request.
        let response = read(&reply)?;
        let mut results = response.results.iter();
        let result = |acl: &Acl| {
            let result = results.next().ok_or_else(|| missing(acl))?;
            item(acl, result.error_code, result.error_message.as_deref())
        };
        Ok(self.iter().map(result).collect())
    }
}

impl Create for Acl {
    type Created = ();

    async fn create(self, admin: &Admin) -> Result<(), RequestError> {
        only(vec![self].create(admin).await?)
    }
}

impl Delete for Vec<AclFilter> {
    /// The rules that each filter has deleted.
    type Deleted = Vec<Result<Vec<Acl>, RequestError>>;

    async fn delete(self, admin: &Admin) -> Result<Self::Deleted, RequestError> {
        let filters = self.iter().map(|filter| DeleteAclsFilter {
            resource_type_filter: filter.kind.map_or(ANY, |kind| kind as i8),
            resource_name_filter: filter.name.as_deref().map(Into::into),
            pattern_type_filter: filter.pattern.unwrap_or(ANY),
            principal_filter: filter.principal.as_deref().map(Into::into),
            host_filter: filter.host.as_deref().map(Into::into),
            operation: filter.operation.map_or(ANY, |operation| operation as i8),
            permission_type: filter.permission(),
        });
        let request = DeleteAclsRequest { filters: filters.collect() };
        let reply = admin.ask(&Route::Controller, &request).await?;
        let results = read(&reply)?.filter_results;
        Ok((0..self.len()).map(|index| deleted(results.get(index))).collect())
    }
}

impl Delete for AclFilter {
    /// The rules that were deleted.
    type Deleted = Vec<Acl>;

    async fn delete(self, admin: &Admin) -> Result<Vec<Acl>, RequestError> {
        only(vec![self].delete(admin).await?)
    }
}

fn deleted(result: Option<&DeleteAclsFilterResult<'_>>) -> Result<Vec<Acl>, RequestError> {
    let subject = "rules to delete";
    let result = result.ok_or_else(|| missing(subject))?;
    item(subject, result.error_code, result.error_message.as_deref())?;
    let mut deleted = Vec::new();
    for acl in &result.matching_acls {
        let rule = matching(acl);
        item(&rule, acl.error_code, acl.error_message.as_deref())?;
        deleted.push(rule);
    }
    Ok(deleted)
}

fn rule(resource: &DescribeAclsResource<'_>, acl: &AclDescription<'_>) -> Acl {
    Acl {
        allows: acl.permission_type == ALLOW,
        principal: acl.principal.to_string(),
        host: acl.host.to_string(),
        operation: Operation::of(acl.operation),
        kind: ResourceKind::of(resource.resource_type),
        name: resource.resource_name.to_string(),
        pattern: Pattern::of(resource.pattern_type),
    }
}

fn matching(acl: &DeleteAclsMatchingAcl<'_>) -> Acl {
    Acl {
        allows: acl.permission_type == ALLOW,
        principal: acl.principal.to_string(),
        host: acl.host.to_string(),
        operation: Operation::of(acl.operation),
        kind: ResourceKind::of(acl.resource_type),
        name: acl.resource_name.to_string(),
        pattern: Pattern::of(acl.pattern_type),
    }
}
