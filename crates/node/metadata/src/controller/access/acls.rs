//! ACLs are added and removed (KIP-140, KIP-290).

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_messages::records::metadata::{MetadataRecord, RemoveAccessControlEntryRecord};
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;

use crate::acl::{
    Acl, CLUSTER_NAME, Filter, FilterFault, HostPattern, Operation, PatternType, Permission, ResourceType, Rules,
    WILDCARD,
};
use crate::controller::{Answer, Decision, Moment, RECORDS_PER_COMMAND_MAX, Refusal};
use crate::image::Image;

/// An ACL as a request has it: its numbers may mean nothing, and its texts may be anything.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewAcl {
    /// Kafka's number of the resource type.
    pub resource_type: i8,
    /// Kafka's number of the pattern type.
    pub pattern_type: i8,
    /// Name of the resources.
    pub name: String,
    /// Whom it is about.
    pub principal: String,
    /// Where they are.
    pub host: String,
    /// Kafka's number of the operation.
    pub operation: i8,
    /// Kafka's number of the permission.
    pub permission: i8,
}

/// Adds ACLs. One that exists already counts as added.
pub(in crate::controller) fn create(image: &Image, wanted: &[NewAcl], moment: Moment<'_>) -> Decision {
    let mut records = Vec::new();
    let mut fresh = BTreeSet::new();
    let has_networks = image.metadata_version().has_acl_networks();
    let mut create_one = |wanted: &NewAcl| {
        let acl = wanted.check(has_networks)?;
        if !image.acls().contains(&acl) && fresh.insert(acl.clone()) {
            records.push(MetadataRecord::AccessControlEntry(acl.to_record(fresh_id(image.acls(), moment))));
        }
        Ok(())
    };
    let outcomes = wanted.iter().map(&mut create_one).collect();
    Decision { records, answer: Answer::CreatedAcls(outcomes) }
}

/// Removes the ACLs that the filters mean.
///
/// # Errors
/// They are too many for one command.
pub(in crate::controller) fn delete(
    image: &Image,
    filters: &[Result<Filter, FilterFault>],
) -> Result<Decision, Refusal> {
    let mut removed = BTreeSet::new();
    let mut outcomes = Vec::with_capacity(filters.len());
    for filter in filters {
        let filter = match filter {
            Ok(filter) => filter,
            Err(fault) => {
                outcomes.push(Err(invalid(fault.to_string())));
                continue;
            }
        };
        let found: Vec<(Uuid, &Arc<Acl>)> = image.acls().iter().filter(|(_, acl)| filter.matches(acl)).collect();
        removed.extend(found.iter().map(|(id, _)| *id));
        if removed.len() > RECORDS_PER_COMMAND_MAX {
            let text = format!("Cannot remove more than {RECORDS_PER_COMMAND_MAX} acls in a single delete operation.");
            return Err(invalid(text));
        }
        outcomes.push(Ok(found.into_iter().map(|(_, acl)| acl.clone()).collect()));
    }
    let record = |id| MetadataRecord::RemoveAccessControlEntry(RemoveAccessControlEntryRecord { id });
    Ok(Decision { records: removed.into_iter().map(record).collect(), answer: Answer::DeletedAcls(outcomes) })
}

fn fresh_id(acls: &Rules, moment: Moment<'_>) -> Uuid {
    loop {
        let mut bytes = [0; 16];
        moment.chance.fill("acl id", &mut bytes);
        let id = Uuid::from_chance(bytes);
        if !acls.has_id(id) {
            return id;
        }
    }
}

fn invalid(text: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::INVALID_REQUEST, text)
}

impl NewAcl {
    /// Checks it as Kafka does, in the same order.
    fn check(&self, has_networks: bool) -> Result<Acl, Refusal> {
        if self.resource_type == ResourceType::Cluster.code() && self.name != CLUSTER_NAME {
            return Err(invalid(format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}")));
        }
        if self.name.is_empty() {
            return Err(invalid("Invalid empty resource name"));
        }
        let wrong = |what: &str, code: i8| invalid(format!("Invalid {what} {}", name_of_no_value(code)));
        let resource_type = ResourceType::from_code(self.resource_type);
        let resource_type = resource_type.ok_or_else(|| wrong("resourceType", self.resource_type))?;
        let pattern_type = PatternType::from_code(self.pattern_type);
        let pattern_type = pattern_type.ok_or_else(|| wrong("patternType", self.pattern_type))?;
        let operation = Operation::from_code(self.operation).ok_or_else(|| wrong("operation", self.operation))?;
        let permission =
            Permission::from_code(self.permission).ok_or_else(|| wrong("permissionType", self.permission))?;
        if !self.principal.contains(':') {
            return Err(invalid(format!(
                "Could not parse principal from `{}` (no colon is present separating the principal type from the principal \
                 name)",
                self.principal
            )));
        }
        check_host(&self.host, has_networks)?;
        Ok(Acl {
            resource_type,
            pattern_type,
            name: self.name.as_str().into(),
            principal: self.principal.as_str().into(),
            host: self.host.as_str().into(),
            operation,
            permission,
        })
    }
}

/// Returns Kafka's name of a number that only filters can have.
fn name_of_no_value(code: i8) -> &'static str {
    match code {
        Filter::ANY => "ANY",
        Filter::MATCH => "MATCH",
        _ => "UNKNOWN",
    }
}

fn check_host(host: &str, has_networks: bool) -> Result<(), Refusal> {
    if host.is_empty() {
        return Err(invalid("Host pattern cannot be null or empty"));
    }
    if host == WILDCARD || !host.contains('/') {
        return Ok(());
    }
    if !has_networks {
        let text = "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.";
        return Err(Refusal::new(ErrorCode::UNSUPPORTED_VERSION, text));
    }
    HostPattern::network(host).map_err(|text| invalid(format!("Invalid CIDR notation '{host}': {text}")))?;
    Ok(())
}
