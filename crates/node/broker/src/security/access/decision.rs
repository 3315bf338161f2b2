//! A decision of the authorizer, in the words of `kafka.authorizer.logger`.

use ottla_messages::api::ApiKey;
use ottla_metadata::acl::{Acl, Asker, Operation, Resource, ResourceType, Verdict};
use std::fmt;

pub(super) const LOGGER: &str = "kafka.authorizer.logger";

/// Its text is Kafka's line, which the rules of log collectors match.
pub(super) struct Decision<'a> {
    pub(super) asker: Asker<'a>,
    pub(super) api: Option<ApiKey>,
    pub(super) operation: Operation,
    pub(super) resource: Resource<'a>,
    pub(super) verdict: Verdict<'a>,
}

impl Decision<'_> {
    /// Returns the reason of a denial, for the audit.
    pub(super) fn reason(&self) -> String {
        match self.verdict {
            Verdict::Denied(Acl { resource_type, pattern_type, name, principal, host, operation, .. }) => {
                format!("an ACL on {pattern_type} {resource_type} {name} denies {operation} to {principal} from {host}")
            }
            Verdict::SuperUser | Verdict::Allowed(_) | Verdict::Default(_) => {
                format!("no ACL allows {}", self.operation)
            }
        }
    }
}

impl fmt::Display for Decision<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, name) = self.resource.parts();
        // Names come from clients, so escapes keep them on their line.
        write!(
            f,
            "Principal = {} is {} operation = {} from host = {} on resource = {}:LITERAL:{:.1000} for request = {} \
             with resourceRefCount = 1 based on rule {}",
            self.asker.principal.as_str().escape_debug(),
            if self.verdict.allows() { "Allowed" } else { "Denied" },
            self.operation,
            self.asker.host,
            type_name(kind),
            name.escape_debug().to_string(),
            self.api.map_or("Unknown", |api| api.info().name),
            rule(self.verdict).escape_debug()
        )
    }
}

fn rule(verdict: Verdict<'_>) -> String {
    match verdict {
        Verdict::SuperUser => "SuperUser".to_owned(),
        Verdict::Default(true) => "DefaultAllow".to_owned(),
        Verdict::Default(false) => "DefaultDeny".to_owned(),
        Verdict::Allowed(acl) | Verdict::Denied(acl) => {
            let Acl { resource_type, pattern_type, name, principal, host, operation, permission } = acl;
            format!(
                "MatchingAcl(acl=StandardAcl[resourceType={resource_type}, resourceName={name}, patternType={pattern_type}, \
                 principal={principal}, host={host}, operation={operation}, permissionType={permission}])"
            )
        }
    }
}

fn type_name(kind: ResourceType) -> &'static str {
    match kind {
        ResourceType::Topic => "Topic",
        ResourceType::Group => "Group",
        ResourceType::Cluster => "Cluster",
        ResourceType::TransactionalId => "TransactionalId",
        ResourceType::DelegationToken => "DelegationToken",
        ResourceType::User => "User",
    }
}
