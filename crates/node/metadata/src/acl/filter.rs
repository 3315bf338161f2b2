//! Which ACLs a request to describe or delete them means.

use super::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};

/// How the name of a filter is compared.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Pattern {
    /// Equal names, whatever the pattern.
    Any,
    /// Every pattern that stands for a resource of that name.
    Match,
    /// Equal names of patterns of this type.
    Only(PatternType),
}

/// A filter; parts that are None fit every ACL.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Filter {
    resource_type: Option<ResourceType>,
    pattern: Pattern,
    name: Option<String>,
    principal: Option<String>,
    host: Option<String>,
    operation: Option<Operation>,
    permission: Option<Permission>,
}

/// A filter has a number that this release does not know.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum FilterFault {
    /// For the resources.
    #[error("Unknown patternFilter.")]
    Pattern,
    /// For the entries.
    #[error("Unknown entryFilter.")]
    Entry,
}

impl Filter {
    /// Kafka's number for "any" in every part of a filter.
    pub const ANY: i8 = 1;
    /// Kafka's number of the pattern type that finds every ACL about a name.
    pub const MATCH: i8 = 2;

    /// Reads the numbers of resource type, pattern type, operation and permission, and the texts of name, principal and host.
    ///
    /// # Errors
    /// Which number is not known.
    pub fn new(
        [resource_type, pattern, operation, permission]: [i8; 4],
        [name, principal, host]: [Option<&str>; 3],
    ) -> Result<Filter, FilterFault> {
        Ok(Filter {
            resource_type: any_or(resource_type, ResourceType::from_code).ok_or(FilterFault::Pattern)?,
            pattern: match pattern {
                Filter::ANY => Pattern::Any,
                Filter::MATCH => Pattern::Match,
                code => Pattern::Only(PatternType::from_code(code).ok_or(FilterFault::Pattern)?),
            },
            name: name.map(str::to_owned),
            principal: principal.map(str::to_owned),
            host: host.map(str::to_owned),
            operation: any_or(operation, Operation::from_code).ok_or(FilterFault::Entry)?,
            permission: any_or(permission, Permission::from_code).ok_or(FilterFault::Entry)?,
        })
    }

    /// Whether an ACL is meant.
    #[must_use]
    pub fn matches(&self, acl: &Acl) -> bool {
        self.resource_type.is_none_or(|wanted| wanted == acl.resource_type)
            && self.operation.is_none_or(|wanted| wanted == acl.operation)
            && self.permission.is_none_or(|wanted| wanted == acl.permission)
            && self.principal.as_deref().is_none_or(|wanted| wanted == &*acl.principal)
            && self.host.as_deref().is_none_or(|wanted| wanted == &*acl.host)
            && self.matches_name(acl)
    }

    fn matches_name(&self, acl: &Acl) -> bool {
        let is_equal = self.name.as_deref().is_none_or(|wanted| wanted == &*acl.name);
        match self.pattern {
            Pattern::Any => is_equal,
            Pattern::Only(pattern) => pattern == acl.pattern_type && is_equal,
            Pattern::Match => match acl.pattern_type {
                PatternType::Literal => is_equal || &*acl.name == WILDCARD,
                PatternType::Prefixed => self.name.as_deref().is_none_or(|wanted| wanted.starts_with(&*acl.name)),
            },
        }
    }
}

/// Some(None) for "any", None for a number that is not known.
fn any_or<T>(code: i8, read: impl Fn(i8) -> Option<T>) -> Option<Option<T>> {
    if code == Filter::ANY { Some(None) } else { read(code).map(Some) }
}
