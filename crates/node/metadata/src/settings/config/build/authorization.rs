//! Who decides about rights.

use ottla_host::setting::Fault;

use super::Given;
use crate::acl::Authorizer;

/// The class whose place [`Authorizer`] takes.
const STANDARD: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

pub(super) fn authorizer(read: &Given<'_>) -> Result<Option<Authorizer>, Fault> {
    let Some(class) = read.text("authorizer.class.name") else { return Ok(None) };
    if class != STANDARD {
        return Err(Fault(format!(
            "authorizer.class.name={class} cannot be loaded, as it is a Java class: use {STANDARD}, which is built in"
        )));
    }
    let super_users = read.text("super.users").unwrap_or_default();
    let authorizer = Authorizer::new(&super_users, read.flag("allow.everyone.if.no.acl.found"));
    authorizer.map(Some).map_err(|fault| Fault(format!("super.users: {fault}")))
}
