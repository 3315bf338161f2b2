//! Access control lists: who may do what with which resource, as Kafka's StandardAuthorizer decides it (KIP-290, KIP-801).

mod authorizer;
mod filter;
mod groups;
mod host;
mod principal;
mod rules;

use std::fmt;
use std::sync::Arc;

use ottla_messages::records::metadata::AccessControlEntryRecord;
use ottla_wire::Uuid;

pub use authorizer::{Authorizer, SuperUsersFault, Verdict};
pub use filter::{Filter, FilterFault};
pub use groups::{Members, MembersFault, Membership};
pub use host::HostPattern;
pub use principal::Principal;
pub use rules::{Asker, Finding, Rules};

/// The name or host that stands for any.
pub const WILDCARD: &str = "*";
/// The only name that the cluster has as a resource.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// Declares an enum whose values Kafka knows by a number and a name.
macro_rules! numbered {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $code:literal $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Hash)]
        #[repr(i8)]
        pub enum $name {
            $($(#[$variant_doc])* $variant = $code,)*
        }

        impl $name {
            /// Every value, by number.
            pub const ALL: &[$name] = &[$($name::$variant,)*];

            /// Returns the value with Kafka's number `code`.
            #[must_use]
            pub fn from_code(code: i8) -> Option<$name> {
                match code {
                    $($code => Some($name::$variant),)*
                    _ => None,
                }
            }

            /// Returns Kafka's number.
            #[must_use]
            pub fn code(self) -> i8 {
                self as i8
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self {
                    $($name::$variant => $text,)*
                })
            }
        }
    };
}

numbered! {
    /// Kind of a resource.
    ResourceType {
        /// Topics.
        Topic = 2 "TOPIC",
        /// Groups of every kind.
        Group = 3 "GROUP",
        /// The cluster, named [`CLUSTER_NAME`].
        Cluster = 4 "CLUSTER",
        /// Transactional ids.
        TransactionalId = 5 "TRANSACTIONAL_ID",
        /// Delegation tokens by id.
        DelegationToken = 6 "DELEGATION_TOKEN",
        /// Principals whose tokens are created or described (KIP-373).
        User = 7 "USER",
    }
}

impl ResourceType {
    /// Returns the operations that resources of this type have.
    #[must_use]
    pub fn operations(self) -> &'static [Operation] {
        use Operation::{
            Alter, AlterConfigs, ClusterAction, Create, CreateTokens, Delete, Describe, DescribeConfigs,
            DescribeTokens, IdempotentWrite, Read, TwoPhaseCommit, Write,
        };
        match self {
            ResourceType::Topic => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Cluster => {
                &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite]
            }
            ResourceType::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
        }
    }
}

numbered! {
    /// How an ACL's name stands for resources.
    PatternType {
        /// Exactly this name; `*` for every name.
        Literal = 3 "LITERAL",
        /// Every name that begins so.
        Prefixed = 4 "PREFIXED",
    }
}

numbered! {
    /// What is done with a resource.
    Operation {
        /// Every operation; only ACLs say it.
        All = 2 "ALL",
        /// Read records, join groups.
        Read = 3 "READ",
        /// Append records.
        Write = 4 "WRITE",
        /// Create topics.
        Create = 5 "CREATE",
        /// Delete topics, records, groups.
        Delete = 6 "DELETE",
        /// Change partitions, quotas, ACLs.
        Alter = 7 "ALTER",
        /// Look at the resource.
        Describe = 8 "DESCRIBE",
        /// What only brokers and controllers do.
        ClusterAction = 9 "CLUSTER_ACTION",
        /// Look at settings.
        DescribeConfigs = 10 "DESCRIBE_CONFIGS",
        /// Change settings.
        AlterConfigs = 11 "ALTER_CONFIGS",
        /// Produce with a producer id but without a transaction.
        IdempotentWrite = 12 "IDEMPOTENT_WRITE",
        /// Create delegation tokens for another user.
        CreateTokens = 13 "CREATE_TOKENS",
        /// Look at delegation tokens of another user.
        DescribeTokens = 14 "DESCRIBE_TOKENS",
        /// Prepare a transaction that another system decides (KIP-939).
        TwoPhaseCommit = 15 "TWO_PHASE_COMMIT",
    }
}

numbered! {
    /// What an ACL does.
    Permission {
        /// Refuses, whatever other ACLs allow.
        Deny = 2 "DENY",
        /// Allows.
        Allow = 3 "ALLOW",
    }
}

/// One access control entry.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Hash)]
pub struct Acl {
    /// Kind of the resources.
    pub resource_type: ResourceType,
    /// How the name stands for them.
    pub pattern_type: PatternType,
    /// The name.
    pub name: Arc<str>,
    /// Whom it is about, as `User:name`; `User:*` for everybody.
    pub principal: Arc<str>,
    /// Address or network of the client; `*` for any.
    pub host: Arc<str>,
    /// The operation.
    pub operation: Operation,
    /// Whether it allows or denies.
    pub permission: Permission,
}

impl Acl {
    /// Reads a record; None if it has a number that this release does not know.
    #[must_use]
    pub fn of_record(record: &AccessControlEntryRecord<'_>) -> Option<Acl> {
        Some(Acl {
            resource_type: ResourceType::from_code(record.resource_type)?,
            pattern_type: PatternType::from_code(record.pattern_type)?,
            name: record.resource_name.as_ref().into(),
            principal: record.principal.as_ref().into(),
            host: record.host.as_ref().into(),
            operation: Operation::from_code(record.operation)?,
            permission: Permission::from_code(record.permission_type)?,
        })
    }

    /// Returns the record that states it under `id`.
    #[must_use]
    pub fn to_record(&self, id: Uuid) -> AccessControlEntryRecord<'static> {
        AccessControlEntryRecord {
            id,
            resource_type: self.resource_type.code(),
            resource_name: self.name.to_string().into(),
            pattern_type: self.pattern_type.code(),
            principal: self.principal.to_string().into(),
            host: self.host.to_string().into(),
            operation: self.operation.code(),
            permission_type: self.permission.code(),
        }
    }
}

/// The resource that a request names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Resource<'a> {
    /// A topic by name.
    Topic(&'a str),
    /// A group by id.
    Group(&'a str),
    /// A transactional id.
    TransactionalId(&'a str),
    /// The cluster.
    Cluster,
    /// A delegation token by id.
    DelegationToken(&'a str),
    /// A principal, as `User:name`.
    User(&'a str),
}

impl<'a> Resource<'a> {
    /// Returns kind and name as ACLs have them.
    #[must_use]
    pub fn parts(self) -> (ResourceType, &'a str) {
        match self {
            Resource::Topic(name) => (ResourceType::Topic, name),
            Resource::Group(name) => (ResourceType::Group, name),
            Resource::TransactionalId(name) => (ResourceType::TransactionalId, name),
            Resource::Cluster => (ResourceType::Cluster, CLUSTER_NAME),
            Resource::DelegationToken(name) => (ResourceType::DelegationToken, name),
            Resource::User(name) => (ResourceType::User, name),
        }
    }
}

#[cfg(test)]
mod tests;
