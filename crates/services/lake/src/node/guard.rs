//! Keeps a stale copy of the cluster from changing its tables. To the lake it would look like a truncated topic.

use super::Member;
use crate::LakeConfig;
use crate::catalog::Catalog;
use crate::catalog::rest::owner::TokenProperty;
use crate::error::TableError;
use crate::store::LOCATION;
use ottla_client::Client;
use ottla_guard::{GroupLedger, Guard};
use ottla_host::Host;
use ottla_net::http::escape;

const PURPOSE: &str = "the lake";
/// The lake's user has rights on the groups with this prefix.
const GROUPS: &str = "ottla-lake";

/// Starts the guard of the tables that the member's group writes. It ends with the lake's threads.
pub(super) fn start(
    host: &Host,
    config: &LakeConfig,
    member: &Member,
    client: &Client,
    catalog: &mut Catalog,
    cluster_id: &str,
) -> Result<Guard, TableError> {
    let is_usual = member.group.split('.').next() == Some(GROUPS);
    let name = if is_usual { member.group.clone() } else { format!("{GROUPS}.{}", member.group) };
    let ledger = Box::new(GroupLedger::new(client, &name));
    let namespace = config.rows.namespace.clone();
    let guard = match catalog {
        Catalog::Path(catalog) => {
            let object = catalog.lake.token_object(&format!(".owners/{cluster_id}.{namespace}.{}", escape(&name)));
            let object = object.ok_or_else(|| TableError::Refused(format!("{LOCATION} is too long")))?;
            let guard = Guard::new(host, PURPOSE, object, ledger, member.place.clone());
            catalog.lake = catalog.lake.guarded(&guard);
            guard
        }
        Catalog::Rest(catalog) => {
            let property =
                TokenProperty { catalog: catalog.clone(), namespace, name: format!("ottla.owner.{cluster_id}.{name}") };
            Guard::new(host, PURPOSE, property, ledger, member.place.clone())
        }
    };
    host.tasks.spawn("lake guard", Box::pin(guard.clone().run()));
    Ok(guard)
}
