//! Copies ACLs, quotas and the settings of groups. The journal knows which entries are copies, and only those are changed.

use super::round::{Round, trouble_here};
use crate::copy;
use crate::inventory::{Inventory, Part, WithoutAcl, acl_name};
use crate::plan::{access, settings};
use crate::status::Trouble;
use ottla_client::admin::{Acl, AclFilter};
use ottla_client::pipelined;
use ottla_host::CollectTree;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// The kinds of the journal's entries.
const ACL: &str = "acl";
const QUOTA: &str = "quota";
const GROUP_SETTING: &str = "group setting";

/// The entries of one kind in both clusters, by name.
struct Entries<V> {
    kind: &'static str,
    source: BTreeMap<String, V>,
    ours: BTreeMap<String, V>,
}

impl<V: PartialEq + Serialize + DeserializeOwned> Entries<V> {
    /// Returns the changes, after the journal has the values before and after each write.
    async fn begin(&self, round: &mut Round<'_>) -> Result<access::Changes, Trouble> {
        let copied: BTreeMap<String, Vec<V>> = round.journal.all(self.kind);
        let mut changes = access::changes(&self.source, &self.ours, &copied);
        if !round.rules.switched.is_empty() {
            // Applications run here already, so a finished copy that is missing was revoked on purpose.
            changes
                .write
                .retain(|name| self.ours.contains_key(name) || copied.get(name).is_none_or(|values| values.len() > 1));
        }
        for name in &changes.write {
            let after = &self.source[name];
            round.journal.remember(self.kind, name, &[self.ours.get(name).unwrap_or(after), after]);
        }
        changes.forget.iter().for_each(|name| round.journal.forget(self.kind, name));
        round.journal.flush().await?;
        Ok(changes)
    }

    /// Notes that an entry is as on the source.
    fn finish(&self, round: &mut Round<'_>, name: &str) {
        match self.source.get(name) {
            Some(value) => round.journal.remember(self.kind, name, &[value]),
            None => round.journal.forget(self.kind, name),
        }
    }
}

/// Adds the source's ACLs, and removes the copies of those that it has removed. Returns what was refused.
pub(super) async fn copy_acls(round: &mut Round<'_>, here: &Inventory) -> Result<Vec<Trouble>, Trouble> {
    // A source whose authorizer is turned off has not removed its ACLs.
    let is_known = round.source.has_seen(Part::Acls) && round.source.without_acl != WithoutAcl::NoAuthorizer;
    if !is_known || !here.has_seen(Part::Acls) || round.rules.acls.admits_nothing() {
        return Ok(Vec::new());
    }
    if !round.source.acls.is_empty()
        && (here.without_acl == WithoutAcl::NoAuthorizer || round.site.relies_on_missing_acls)
    {
        return Err(unprotected(round.source.acls.len()));
    }
    let all: BTreeMap<String, Acl> =
        round.source.acls.union(&here.acls).map(|acl| (acl_name(acl), acl.clone())).collect_tree();
    let names = |side: &Inventory| side.acls.iter().map(|acl| (acl_name(acl), ())).collect_tree();
    let entries = Entries { kind: ACL, source: names(&round.source), ours: names(here) };
    let changes = entries.begin(round).await?;
    let added = changes.write.iter().map(|name| all[name].clone()).collect();
    let refused = copy::acls(&round.here, added).await.map_err(|error| trouble_here(&error))?;
    changes.write.iter().filter(|_| refused.is_empty()).for_each(|name| entries.finish(round, name));
    let removals =
        pipelined(changes.remove.iter().map(|name| round.here.delete(AclFilter::only(all[name].clone())))).await;
    for (name, removal) in changes.remove.iter().zip(removals) {
        removal.map_err(|error| trouble_here(&error))?;
        entries.finish(round, name);
    }
    let cause = |error| format!("An ACL of the source is refused here: {error}.");
    Ok(refused.iter().map(|error| Trouble::new(cause(error), "Add it to the mirror's acls.exclude.")).collect())
}

fn unprotected(count: usize) -> Trouble {
    Trouble::new(
        format!("The source's {count} ACLs are not copied, because this cluster has no authorizer or no super users."),
        "Set authorizer.class.name, and name the brokers' own login in super.users, or set acls.exclude=.* in the \
         mirror's settings.",
    )
}

/// Sets the source's quotas, and removes the copies of those that it has removed. Returns what was refused.
pub(super) async fn copy_quotas(round: &mut Round<'_>, here: &Inventory) -> Result<Vec<Trouble>, Trouble> {
    let mut refused = Vec::new();
    if !round.source.has_seen(Part::Quotas) || !here.has_seen(Part::Quotas) || round.rules.quotas.admits_nothing() {
        return Ok(refused);
    }
    let values = |side: &Inventory| side.quotas.iter().map(|(name, limit)| (name.clone(), limit.value)).collect_tree();
    let entries = Entries { kind: QUOTA, source: values(&round.source), ours: values(here) };
    let changes = entries.begin(round).await?;
    let writes = pipelined(changes.write.iter().map(|name| copy::quota(&round.here, &round.source.quotas[name]))).await;
    for (name, write) in changes.write.iter().zip(writes) {
        match write {
            Ok(()) => entries.finish(round, name),
            Err(error) => {
                let cause = format!("A quota of the source is refused here: {error}.");
                refused.push(Trouble::new(cause, "Add it to the mirror's quotas.exclude."));
            }
        }
    }
    let removals =
        pipelined(changes.remove.iter().map(|name| copy::remove_quota(&round.here, &here.quotas[name]))).await;
    for (name, removal) in changes.remove.iter().zip(removals) {
        removal.map_err(|error| trouble_here(&error))?;
        entries.finish(round, name);
    }
    Ok(refused)
}

/// Sets the settings of the source's groups, and removes the copies of those that it has removed. Returns what was refused.
pub(super) async fn copy_group_settings(round: &mut Round<'_>, here: &Inventory) -> Result<Vec<Trouble>, Trouble> {
    let entries = Entries { kind: GROUP_SETTING, source: group_settings(&round.source), ours: group_settings(here) };
    let changes = entries.begin(round).await?;
    let is_listed = round.source.has_seen(Part::Groups) && round.source.has_seen(Part::Offsets);
    let mut by_group: BTreeMap<&str, settings::Changes> = BTreeMap::new();
    for name in changes.write.iter().chain(changes.remove.iter().filter(|_| is_listed)) {
        let Some((key, group)) = name.split_once(' ') else { continue };
        let of_group = by_group.entry(group).or_default();
        match entries.source.get(name) {
            Some(value) => drop(of_group.set.insert(key.to_owned(), value.clone())),
            None => of_group.unset.push(key.to_owned()),
        }
    }
    by_group.retain(|group, _| [&round.source, here].iter().all(|side| side.has_seen_of(Part::GroupSettings, group)));
    let mut refused = Vec::new();
    let writes =
        pipelined(by_group.iter().map(|(group, changes)| copy::group_settings(&round.here, group, changes))).await;
    for ((group, changes), write) in by_group.into_iter().zip(writes) {
        match write {
            Ok(()) => changes
                .set
                .keys()
                .chain(&changes.unset)
                .for_each(|key| entries.finish(round, &format!("{key} {group}"))),
            Err(error) => {
                let cause = format!("The settings of a group are refused here: {error}.");
                refused.push(Trouble::new(cause, "Remove that cause, or give the group another value here."));
            }
        }
    }
    Ok(refused)
}

/// Returns the values by names such as `share.isolation.level workers`.
fn group_settings(side: &Inventory) -> BTreeMap<String, String> {
    let mut values = BTreeMap::new();
    for (name, group) in &side.groups {
        let known = group.settings.overrides.iter().filter(|(key, _)| settings::is_group_setting(key));
        values.extend(known.map(|(key, value)| (format!("{key} {name}"), value.clone())));
    }
    values
}
