//! Keeps a stale copy of the cluster from changing its tables. To the lake it would look like a truncated topic.

use super::Member;
use crate::LakeConfig;
use crate::store::Folder;
use ottla_client::Client;
use ottla_guard::{GroupLedger, Guard};
use ottla_host::Host;
use ottla_net::http::escape;

/// The lake's user has rights on the groups with this prefix.
const GROUPS: &str = "ottla-lake";

/// Starts the guard of the tables that the member's group writes. It ends with the lake's threads.
pub(super) fn start(
    host: &Host,
    config: &LakeConfig,
    member: &Member,
    client: &Client,
    lake: &Folder,
    cluster_id: &str,
) -> Option<Guard> {
    let is_usual = member.group.split('.').next() == Some(GROUPS);
    let name = if is_usual { member.group.clone() } else { format!("{GROUPS}.{}", member.group) };
    let object = lake.token_object(&format!(".owners/{cluster_id}.{}.{}", config.rows.namespace, escape(&name)))?;
    let guard = Guard::new(host, "the lake", object, Box::new(GroupLedger::new(client, &name)), member.place.clone());
    host.tasks.spawn("lake guard", Box::pin(guard.clone().run()));
    Some(guard)
}
