//! Writes ACLs and quotas.

use crate::inventory::Limit;
use ottla_client::admin::{Acl, Quota};
use ottla_client::{Admin, RequestError};

/// The most ACLs in one request.
const ACLS_MAX: usize = 1_000;

/// Adds ACLs, and returns the errors of those that are refused.
///
/// # Errors
/// The cluster does not respond.
pub async fn acls(admin: &Admin, mut acls: Vec<Acl>) -> Result<Vec<RequestError>, RequestError> {
    // Rules that deny come first, so that nothing is allowed for a moment which the source denies.
    acls.sort_by_key(|acl| acl.allows);
    let mut refused = Vec::new();
    for some in acls.chunks(ACLS_MAX) {
        refused.extend(admin.create(some.to_vec()).await?.into_iter().filter_map(Result::err));
    }
    Ok(refused)
}

/// Sets one quota.
///
/// # Errors
/// The cluster refuses it, or does not respond.
pub async fn quota(admin: &Admin, limit: &Limit) -> Result<(), RequestError> {
    admin.alter(entity(limit).set(&limit.key, limit.value)).await
}

pub(crate) async fn remove_quota(admin: &Admin, limit: &Limit) -> Result<(), RequestError> {
    admin.alter(entity(limit).unset(&limit.key)).await
}

fn entity(limit: &Limit) -> Quota {
    limit.entity.iter().fold(Quota::default(), |quota, (kind, name)| quota.and(kind, name.as_deref()))
}
