//! All ACLs, and an index that finds those of a request without looking at the others.

use core::net::IpAddr;
use std::sync::Arc;

use ottla_messages::records::metadata::AccessControlEntryRecord;
use ottla_wire::Uuid;

use super::{
    Acl, HostPattern, Membership, Operation, PatternType, Permission, Principal, Resource, ResourceType, WILDCARD,
};
use crate::shared_map::SharedMap;

/// The principal of ACLs about everybody.
const EVERYBODY: &str = "User:*";

/// Who asks for a right, and from where.
#[derive(Clone, Copy, Debug)]
pub struct Asker<'a> {
    /// Whom the connection speaks for.
    pub principal: &'a Principal,
    /// Address of the client.
    pub host: IpAddr,
    /// Its groups, in one list for each source.
    pub groups: &'a [&'a [Membership]],
}

impl<'a> Asker<'a> {
    /// Returns its groups from all sources.
    pub fn memberships(&self) -> impl Iterator<Item = &'a Membership> + use<'a> {
        self.groups.iter().copied().flatten()
    }
}

/// What the ACLs say about a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Finding<'a> {
    /// This ACL denies it.
    Denied(&'a Acl),
    /// This ACL allows it, and none denies it.
    Allowed(&'a Acl),
    /// No ACL of the resource is about the caller and the operation.
    Unmentioned,
    /// The resource has no ACLs at all.
    NoAcls,
}

/// An ACL as checks read it.
#[derive(Clone, Debug, PartialEq)]
struct Rule {
    id: Uuid,
    host: HostPattern,
    operation: Operation,
    permission: Permission,
    acl: Arc<Acl>,
}

/// ACLs of one name, by principal.
type OfName = SharedMap<Arc<str>, Vec<Rule>>;

/// ACLs of one resource type.
#[derive(Clone, Debug, Default)]
struct OfType {
    literal: SharedMap<Arc<str>, OfName>,
    prefixed: SharedMap<Arc<str>, OfName>,
    /// The ACLs that allow something, by principal and id.
    allowances: SharedMap<(Arc<str>, Uuid), Arc<Acl>>,
}

/// A stored ACL.
#[derive(Clone, Debug, PartialEq)]
enum Stored {
    Known(Arc<Acl>),
    /// It has numbers of a later release: kept for that release, and without effect as in Kafka.
    Foreign(Arc<AccessControlEntryRecord<'static>>),
}

/// Every ACL. A copy costs a few counted pointers and does not see later changes.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    by_id: SharedMap<Uuid, Stored>,
    by_type: [OfType; ResourceType::ALL.len()],
}

impl PartialEq for Rules {
    fn eq(&self, other: &Rules) -> bool {
        self.by_id == other.by_id
    }
}

impl Rules {
    /// Returns the number of ACLs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether there is no ACL.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns every ACL with its id.
    pub fn iter(&self) -> impl Iterator<Item = (Uuid, &Arc<Acl>)> {
        self.by_id.iter().filter_map(|(id, stored)| match stored {
            Stored::Known(acl) => Some((*id, acl)),
            Stored::Foreign(_) => None,
        })
    }

    /// Returns every ACL as the record that states it.
    pub fn records(&self) -> impl Iterator<Item = AccessControlEntryRecord<'static>> {
        self.by_id.iter().map(|(id, stored)| match stored {
            Stored::Known(acl) => acl.to_record(*id),
            Stored::Foreign(record) => AccessControlEntryRecord::clone(record),
        })
    }

    /// Whether an ACL has this id.
    #[must_use]
    pub fn has_id(&self, id: Uuid) -> bool {
        self.by_id.get(&id).is_some()
    }

    /// Whether an ACL says exactly this already.
    #[must_use]
    pub fn contains(&self, acl: &Acl) -> bool {
        let rules = self.of_type(acl.resource_type).of_pattern(acl.pattern_type).get(&acl.name);
        let rules = rules.and_then(|names| names.get(&acl.principal));
        rules.is_some_and(|rules| rules.iter().any(|rule| *rule.acl == *acl))
    }

    /// Adds what a record states; it replaces an ACL with the same id.
    pub fn add(&mut self, record: &AccessControlEntryRecord<'_>) {
        self.remove(record.id);
        let Some(acl) = Acl::of_record(record) else {
            self.by_id.insert(record.id, Stored::Foreign(Arc::new(record.clone().into_owned())));
            return;
        };
        let acl = Arc::new(acl);
        self.by_id.insert(record.id, Stored::Known(acl.clone()));
        let of_type = &mut self.by_type[place(acl.resource_type)];
        if acl.permission == Permission::Allow {
            of_type.allowances.insert((acl.principal.clone(), record.id), acl.clone());
        }
        of_type.of_pattern_mut(acl.pattern_type).get_or_default(&acl.name).get_or_default(&acl.principal).push(Rule {
            id: record.id,
            host: HostPattern::new(&acl.host),
            operation: acl.operation,
            permission: acl.permission,
            acl,
        });
    }

    /// Removes the ACL with this id, if there is one.
    pub fn remove(&mut self, id: Uuid) {
        let Some(Stored::Known(acl)) = self.by_id.remove(&id) else { return };
        let of_type = &mut self.by_type[place(acl.resource_type)];
        of_type.allowances.remove(&(acl.principal.clone(), id));
        let patterns = of_type.of_pattern_mut(acl.pattern_type);
        let names = patterns.get_or_default(&acl.name);
        let rules = names.get_or_default(&acl.principal);
        rules.retain(|rule| rule.id != id);
        if rules.is_empty() {
            names.remove(&acl.principal);
        }
        // A resource without ACLs differs from one whose ACLs are about others.
        if names.is_empty() {
            patterns.remove(&acl.name);
        }
    }

    /// Returns what the ACLs say about `operation` on `resource`. A denial wins, whatever its pattern.
    #[must_use]
    pub fn find(&self, asker: &Asker<'_>, operation: Operation, resource: Resource<'_>) -> Finding<'_> {
        let (kind, name) = resource.parts();
        let mut finding = Finding::NoAcls;
        let every = self.of_type(kind).literal.get(WILDCARD).filter(|_| name != WILDCARD);
        let exact = self.of_type(kind).literal.get(name);
        for names in exact.into_iter().chain(every).chain(self.of_type(kind).prefixes_of(name)) {
            if finding == Finding::NoAcls {
                finding = Finding::Unmentioned;
            }
            // What is denied to everybody is denied to a caller who has an allowance, too.
            match decide(names, asker, operation) {
                Some(Finding::Denied(acl)) => return Finding::Denied(acl),
                Some(allowed) => finding = allowed,
                None => {}
            }
        }
        finding
    }

    /// Whether the ACLs with the very name of `resource` allow `operation`. Wildcards and prefixes do not count.
    #[must_use]
    pub fn allow_by_name(&self, asker: &Asker<'_>, operation: Operation, resource: Resource<'_>) -> bool {
        let (kind, name) = resource.parts();
        let names = self.of_type(kind).literal.get(name);
        matches!(names.and_then(|names| decide(names, asker, operation)), Some(Finding::Allowed(_)))
    }

    /// Whether there may be a resource of this kind on which `operation` is allowed (Authorizer.authorizeByResourceType).
    #[must_use]
    pub fn allow_some(&self, asker: &Asker<'_>, operation: Operation, kind: ResourceType) -> bool {
        let of_type = self.of_type(kind);
        let says = |names: &OfName, permission: Permission| {
            let applies = |rule: &Rule| {
                rule.permission == permission && rule.host.contains(asker.host) && is_same(rule.operation, operation)
            };
            of_caller(names, asker).any(applies)
        };
        let every = of_type.literal.get(WILDCARD);
        if every.is_some_and(|names| says(names, Permission::Deny)) {
            return false;
        }
        let is_open = |name: &str| !of_type.prefixes_of(name).any(|names| says(names, Permission::Deny));
        let allows = |acl: &Acl| {
            let names = of_type.of_pattern(acl.pattern_type).get(&acl.name);
            names.is_some_and(|names| says(names, Permission::Allow) && !says(names, Permission::Deny))
                && is_open(&acl.name)
        };
        let groups = asker.memberships().map(|membership| membership.group.as_str());
        let mut principals = [asker.principal.as_str(), EVERYBODY].into_iter().chain(groups);
        every.is_some_and(|names| says(names, Permission::Allow))
            || principals.any(|principal| of_type.allowances_of(principal).any(allows))
    }

    fn of_type(&self, kind: ResourceType) -> &OfType {
        &self.by_type[place(kind)]
    }
}

impl OfType {
    fn of_pattern(&self, pattern: PatternType) -> &SharedMap<Arc<str>, OfName> {
        match pattern {
            PatternType::Literal => &self.literal,
            PatternType::Prefixed => &self.prefixed,
        }
    }

    fn of_pattern_mut(&mut self, pattern: PatternType) -> &mut SharedMap<Arc<str>, OfName> {
        match pattern {
            PatternType::Literal => &mut self.literal,
            PatternType::Prefixed => &mut self.prefixed,
        }
    }

    fn allowances_of<'a>(&'a self, principal: &'a str) -> impl Iterator<Item = &'a Acl> {
        let onward = self.allowances.after(move |(other, _)| **other < *principal);
        onward.take_while(move |((other, _), _)| **other == *principal).map(|(_, acl)| &**acl)
    }

    /// Returns the ACLs of every prefix of `name`, the longest first.
    ///
    /// The greatest key up to a bound is either a prefix of the name, or shares a shorter beginning with it. No prefix longer
    /// than that beginning can exist then, so the beginning is the next bound.
    fn prefixes_of<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a OfName> {
        let mut bound = Some(name.as_bytes());
        std::iter::from_fn(move || {
            loop {
                let upto = bound?;
                let (prefix, names) = self.prefixed.last_of(|key| key.as_bytes() <= upto)?;
                let shared = prefix.bytes().zip(upto).take_while(|(one, other)| one == *other).count();
                if shared == prefix.len() {
                    bound = shared.checked_sub(1).map(|shorter| &upto[..shorter]);
                    return Some(names);
                }
                bound = Some(&upto[..shared]);
            }
        })
    }
}

/// Place of a resource type in [`Rules::by_type`].
fn place(kind: ResourceType) -> usize {
    match kind {
        ResourceType::Topic => 0,
        ResourceType::Group => 1,
        ResourceType::Cluster => 2,
        ResourceType::TransactionalId => 3,
        ResourceType::DelegationToken => 4,
        ResourceType::User => 5,
    }
}

/// Returns the rules about the caller, about everybody, and about the caller's groups.
fn of_caller<'a>(names: &'a OfName, asker: &Asker<'_>) -> impl Iterator<Item = &'a Rule> {
    let own = names.get(asker.principal.as_str()).filter(|_| asker.principal.as_str() != EVERYBODY);
    let of_groups = asker.memberships().flat_map(|membership| {
        let rules = names.get(membership.group.as_str()).into_iter().flatten();
        rules.filter(|rule| membership.is_proven || rule.permission == Permission::Deny)
    });
    own.into_iter().chain(names.get(EVERYBODY)).flatten().chain(of_groups)
}

/// Returns a denial if one applies, else the last allowance that applies.
fn decide<'a>(names: &'a OfName, asker: &Asker<'_>, operation: Operation) -> Option<Finding<'a>> {
    let mut allowed = None;
    for rule in of_caller(names, asker).filter(|rule| rule.host.contains(asker.host)) {
        match rule.permission {
            Permission::Deny if is_same(rule.operation, operation) => return Some(Finding::Denied(&rule.acl)),
            Permission::Allow if implies(rule.operation, operation) => allowed = Some(Finding::Allowed(&rule.acl)),
            Permission::Deny | Permission::Allow => {}
        }
    }
    allowed
}

fn is_same(rule: Operation, wanted: Operation) -> bool {
    rule == Operation::All || rule == wanted
}

/// Whether a rule that allows `rule` allows `wanted`. A denial implies nothing.
fn implies(rule: Operation, wanted: Operation) -> bool {
    is_same(rule, wanted)
        || match wanted {
            Operation::Describe => {
                matches!(rule, Operation::Read | Operation::Write | Operation::Delete | Operation::Alter)
            }
            Operation::DescribeConfigs => rule == Operation::AlterConfigs,
            _ => false,
        }
}
