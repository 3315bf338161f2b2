//! Groups deleted, or some of their members.

use super::{Arguments, chosen};
use crate::connection::Trouble;
use crate::groups::deletion::Report;
use crate::groups::ended::Ended;
use crate::output;
use ottla_client::admin::{Group, Members};
use ottla_client::{Admin, RequestError, Wait, pipelined};
use ottla_host::CollectTree;
use std::collections::BTreeSet;

/// Deletes groups and says what became of each.
pub(super) fn groups(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let mut report = Report::default();
    let groups: BTreeSet<String> = chosen(admin, arguments)?.into_iter().collect_tree();
    for (group, result) in
        groups.iter().zip(pipelined(groups.iter().map(|group| admin.delete(Group::named(group)))).wait())
    {
        report.add(group, result.map_err(Trouble::from));
    }
    report.print("consumer", "");
    Ok(())
}

/// Removes members from a group. Kafka's tool lacks this option, so a failure ends with 1.
pub(super) fn members(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let [name] = arguments.options.group.as_slice() else {
        return Err(Ended::Usage("Option [remove-member] takes one [group]".to_owned()));
    };
    let refused = |error: RequestError| Ended::Usage(error.to_string());
    let group = admin.describe(Group::named(name)).wait().map_err(refused)?;
    let mut members = Members::of(name);
    for id in &arguments.remove_member {
        let member = group.members.iter().find(|member| member.id == *id || member.instance.as_ref() == Some(id));
        let unknown = || format!("The group {name} has no member {id}; --describe --members lists its members.");
        members = members.with(member.ok_or_else(|| Ended::Usage(unknown()))?);
    }
    admin.delete(members).wait().map_err(refused)?;
    output::line(format_args!("Removed from the group {name}: {}", arguments.remove_member.join(", ")));
    Ok(())
}
