//! The list of share or streams groups, the filters of --list, and the JSON that the tools for groups share.

use super::ended::Ended;
use super::options::Options;
use super::table::{self, Column, WIDE};
use crate::output::{self, json};
use ottla_client::admin::{Broker, GroupDescription, GroupListing};
use ottla_client::{Admin, Groups, RequestError, Wait};
use serde_json::json;

/// Prints the names of the groups of a `kind`, which may be in the `known` states; with --state as a table.
pub(super) fn print(admin: &Admin, options: &Options, kind: &str, known: &[&'static str]) -> Result<(), Ended> {
    let groups = listed(admin, kind, &states(options, known)?)?;
    groups.iter().for_each(report);
    if options.state.is_none() {
        groups.iter().for_each(|group| output::line(&group.name));
        return Ok(());
    }
    let rows: Vec<_> = groups.into_iter().map(|group| [group.name, group.state]).collect();
    table::print(&[Column::growing("GROUP", WIDE), Column::last("STATE")], &rows);
    Ok(())
}

/// Returns the groups of a `kind` in one of these states, or in any.
pub(super) fn listed(admin: &Admin, kind: &str, states: &[&str]) -> Result<Vec<GroupListing>, RequestError> {
    admin.list(states.iter().fold(Groups::all().of_kind(kind), |groups, state| groups.in_state(*state))).wait()
}

/// Returns the groups that --group names, or with --all-groups those of a `kind`.
pub(super) fn chosen(admin: &Admin, options: &Options, kind: &str) -> Result<Vec<String>, RequestError> {
    match options.all_groups {
        true => Ok(listed(admin, kind, &[])?.into_iter().map(|listing| listing.name).collect()),
        false => Ok(options.group.clone()),
    }
}

/// Returns the states that --state names.
pub(super) fn states(options: &Options, known: &[&'static str]) -> Result<Vec<&'static str>, Ended> {
    names(options.state.as_ref(), known, "Invalid state list", "Valid states are")
}

/// The known names in a comma-separated list, whatever their case.
pub(super) fn names(
    given: Option<&Option<String>>,
    known: &[&'static str],
    invalid: &str,
    valid: &str,
) -> Result<Vec<&'static str>, Ended> {
    let Some(Some(text)) = given else { return Ok(Vec::new()) };
    let mut names = Vec::new();
    for name in text.split(',').map(str::trim) {
        let bare: String = name.chars().filter(|letter| !['_', '-'].contains(letter)).collect();
        match known.iter().find(|known| known.eq_ignore_ascii_case(&bare)) {
            Some(known) => names.push(*known),
            None => return Err(Ended::Usage(format!("{invalid} '{text}'. {valid}: {}", known.join(", ")))),
        }
    }
    Ok(names)
}

/// Reports a group for `--json`.
pub(super) fn report(group: &GroupListing) {
    let GroupListing { name, kind, protocol, state, .. } = group;
    json::item(|| json!({ "group": name, "type": kind.to_lowercase(), "protocol": protocol, "state": state }));
}

/// Reports the members of a consumer or share group for `--json`.
pub(super) fn report_members(group: &GroupDescription) {
    for member in &group.members {
        json::item(|| {
            json!({
                "group": group.name,
                "consumer_id": member.id,
                "instance_id": member.instance,
                "host": member.host,
                "client_id": member.client,
                "epoch": member.epoch,
                "assignment": json::partitions(&member.assigned),
                "target_assignment": member.target.as_ref().map(json::partitions),
            })
        });
    }
}

/// Reports the state of a consumer or share group for `--json`.
pub(super) fn report_state(group: &GroupDescription, coordinator: &Broker) {
    json::item(|| {
        json!({
            "group": group.name,
            "state": group.state,
            "coordinator": coordinator.id.0,
            "assignor": group.assignor,
            "epoch": group.epochs.map(|(own, _)| own),
            "assignment_epoch": group.epochs.map(|(_, target)| target),
            "members": group.members.len(),
        })
    });
}

#[cfg(test)]
mod tests {
    use super::{Ended, names};

    #[test]
    fn states_are_known_in_any_case() {
        let given = Some(Some("stable, Empty".to_owned()));
        assert_eq!(names(given.as_ref(), &["Empty", "Stable"], "", "").ok(), Some(vec!["Stable", "Empty"]));
        let wrong = names(Some(&Some("bogus".to_owned())), &["A", "B"], "Invalid state list", "Valid states are");
        let Err(Ended::Usage(text)) = wrong else { panic!("a wrong state is refused") };
        assert_eq!(text, "Invalid state list 'bogus'. Valid states are: A, B");
    }
}
