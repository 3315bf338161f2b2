//! Reads the groups of an inventory, with their offsets and settings.

use super::facts::{Group, Inventory, Part};
use super::scope::{PROBE, Scope};
use crate::query::{self, Settings};
use ottla_client::admin::{AclFilter, ConfigKind, ConfigResources};
use ottla_client::{Admin, Offsets, RequestError, pipelined};
use ottla_host::CollectTree;
use ottla_wire::ErrorCode;
use std::collections::BTreeSet;

pub(super) async fn read_offsets(admin: &Admin, scope: Scope<'_>, inventory: &mut Inventory) {
    let listed = query::groups(admin, &scope.rules.groups).await;
    let listed = listed.inspect_err(|error| inventory.miss(Part::Offsets, None, error));
    for query::Group { name, kind, has_members, offsets } in listed.unwrap_or_default() {
        let offsets =
            offsets.inspect_err(|error| inventory.miss(Part::Offsets, Some(&name), error)).unwrap_or_default();
        inventory.groups.insert(name, Group { kind, has_members, offsets, settings: Settings::default() });
    }
}

/// Reads the settings, and looks for hidden groups.
pub(super) async fn read_details(
    admin: &Admin,
    scope: Scope<'_>,
    inventory: &mut Inventory,
) -> Result<(), RequestError> {
    if scope.rules.groups.admits_nothing() {
        return Ok(());
    }
    if may_hide_groups(admin).await {
        inventory.miss(Part::Groups, None, &"the login may describe neither the cluster nor every group");
        let groups = &scope.rules.groups;
        let named =
            Vec::from_iter(groups.include.texts().iter().filter(|name| !groups.admits(PROBE) && groups.admits(name)));
        let found = pipelined(named.iter().map(|name| admin.describe(Offsets::of(*name)))).await;
        for (name, found) in named.into_iter().zip(found) {
            if let Err(error) = query::or_none(found) {
                inventory.miss(Part::Offsets, Some(name), &error);
            }
        }
    }
    // Kafka lists the groups with settings from 4.1 on. Classic groups have none that apply to them.
    let configured = admin.list(ConfigResources::of(ConfigKind::Group)).await.ok();
    let newer = inventory.groups.iter().filter(|(_, group)| !["", "classic"].contains(&group.kind.as_str()));
    let names: BTreeSet<&String> = newer.map(|(name, _)| name).chain(configured.iter().flatten()).collect_tree();
    let names: Vec<&str> =
        names.into_iter().map(String::as_str).filter(|name| scope.rules.groups.admits(name)).collect();
    for (name, settings) in query::settings(admin, ConfigKind::Group, &names).await? {
        match settings {
            Ok(mut settings) => {
                let group = inventory.groups.entry(name).or_default();
                settings.effective.retain(|key, _| key.split('.').next() == Some(&group.kind));
                group.settings = settings;
            }
            Err(_) if configured.as_ref().is_some_and(|all| !all.contains(&name)) => {}
            // Before Kafka 4.0, groups have no settings.
            Err(error) if error.code() == Some(ErrorCode::INVALID_REQUEST) => {}
            Err(error) => inventory.miss(Part::GroupSettings, Some(&name), &error),
        }
    }
    Ok(())
}

/// ListGroups is complete for a login with Describe on the cluster, which DescribeAcls needs too, or on every group.
async fn may_hide_groups(admin: &Admin) -> bool {
    let of_cluster = admin.list(AclFilter::all().named(PROBE)).await.err().and_then(|error| error.code());
    of_cluster == Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED)
        && query::or_none(admin.describe(Offsets::of(PROBE)).await).is_err()
}
