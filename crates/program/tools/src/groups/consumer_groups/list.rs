//! The list of groups, and its filters.

use super::{Arguments, CONSUMERS};
use crate::groups::ended::Ended;
use crate::groups::listing::{names, report, states};
use crate::groups::table::{self, Column, WIDE, width};
use crate::output;
use ottla_client::admin::GroupListing;
use ottla_client::{Admin, Groups, RequestError, Wait};
use ottla_java::re2;

/// The states a consumer group may be in.
const STATES: [&str; 7] =
    ["Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Assigning", "Reconciling"];
/// The types a consumer group may have.
const TYPES: [&str; 2] = ["Consumer", "Classic"];

/// Prints the groups' names; with --state or --type as a table.
pub(super) fn list(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let states = states(&arguments.options, &STATES)?;
    let types = names(arguments.kind.as_ref(), &TYPES, "Invalid types list", "Valid types are")?;
    let listed = consumers(admin, &states, &types)?;
    listed.iter().for_each(report);
    if arguments.options.state.is_none() && arguments.kind.is_none() {
        for listing in listed {
            output::line(listing.name);
        }
        return Ok(());
    }
    let columns = [
        Column::fixed("GROUP", width(WIDE, listed.iter().map(|listing| listing.name.as_str())) + 10),
        Column::fixed("TYPE", 20).only_if(arguments.kind.is_some()),
        Column::fixed("STATE", 20).only_if(arguments.options.state.is_some()),
    ];
    let rows = listed.iter().map(|listing| [listing.name.clone(), kind(listing).to_owned(), listing.state.clone()]);
    table::print(&columns, &rows.collect::<Vec<_>>());
    Ok(())
}

/// The consumer groups in one of these states and of one of these types, or all: classic ones, those of KIP-848, and those that
/// only hold offsets.
pub(super) fn consumers(
    admin: &Admin,
    states: &[&'static str],
    types: &[&'static str],
) -> Result<Vec<GroupListing>, RequestError> {
    let types = if types.is_empty() { &TYPES[..] } else { types };
    let groups = states.iter().fold(Groups::all(), |groups, state| groups.in_state(*state));
    let groups = types.iter().fold(groups, |groups, kind| groups.of_kind(*kind));
    let mut listed = admin.list(groups).wait()?;
    listed.retain(|group| group.protocol.is_empty() || group.protocol == CONSUMERS);
    Ok(listed)
}

/// The type in Kafka's spelling.
fn kind(listing: &GroupListing) -> &str {
    TYPES.into_iter().find(|known| known.eq_ignore_ascii_case(&listing.kind)).unwrap_or(&listing.kind)
}

/// Says whether a regular expression can be subscribed to.
pub(super) fn validate(regex: &str) {
    match re2::compile(regex) {
        Ok(_) => output::line(format_args!("The regular expression `{regex}` is valid.")),
        Err(error) => output::line(format_args!("The regular expression `{regex}` is invalid: {error}.")),
    }
}
