//! Share groups deleted, and their offsets deleted or moved.

use super::{Arguments, KIND, chosen};
use crate::connection::Trouble;
use crate::groups::deletion::Report;
use crate::groups::ended::{Ended, note_refusal, print_error, usage};
use crate::groups::listing::listed;
use crate::groups::reset::{self, Plan, plan};
use crate::groups::table::{self, Column, WIDE};
use ottla_client::admin::{Group, ShareGroup, ShareOffsets};
use ottla_client::{Admin, At, Partitions, Wait, pipelined};
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use std::collections::BTreeMap;

/// Deletes groups and says what became of each. DeleteGroups would also delete a consumer group, so the type is checked first.
pub(super) fn delete(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let known = listed(admin, KIND, &[])?;
    let mut report = Report::default();
    let delete = async |group: String| {
        let refused = |code, text: String| Err(Trouble::refused(code, Some(&text)));
        let result = match known.iter().find(|listing| listing.name == group).map(|listing| listing.state.as_str()) {
            None => refused(ErrorCode::GROUP_ID_NOT_FOUND, format!("Group '{group}' is not a share group.")),
            Some("Empty") => admin.delete(Group::named(&group)).await.map_err(Trouble::from),
            Some(_) => refused(ErrorCode::NON_EMPTY_GROUP, format!("Share group '{group}' is not EMPTY.")),
        };
        (group, result)
    };
    for (group, result) in pipelined(chosen(admin, arguments)?.into_iter().map(delete)).wait() {
        report.add(&group, result);
    }
    report.print("share", "");
    Ok(())
}

/// Deletes a group's state of topics and says what became of each.
pub(super) fn delete_offsets(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let offsets = ShareOffsets::of(arguments.options.only_group()?).topics(&arguments.topic);
    let results = match admin.delete(offsets).wait() {
        Ok(results) => results,
        Err(error) if error.code().is_none() => return Err(error.into()),
        Err(error) => arguments.topic.iter().map(|topic| (topic.clone(), Err(error.clone()))).collect_tree(),
    };
    if let Some(trouble) = results.values().find_map(|result| result.clone().err()).map(Trouble::from) {
        match trouble.code() {
            Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => note_refusal(),
            Some(
                ErrorCode::INVALID_GROUP_ID
                | ErrorCode::GROUP_ID_NOT_FOUND
                | ErrorCode::GROUP_AUTHORIZATION_FAILED
                | ErrorCode::NON_EMPTY_GROUP,
            ) => print_error(&trouble.text()),
            _ => print_error(&format!("Encounter some unknown error: {trouble}")),
        }
    }
    let rows = results.into_iter().map(|(topic, result)| match result {
        Ok(()) => [topic, "Successful".to_owned()],
        Err(error) => [topic, format!("Error: {}", Trouble::from(error).text())],
    });
    table::print_apart(&[Column::growing("TOPIC", WIDE), Column::last("STATUS")], &rows.collect::<Vec<_>>());
    Ok(())
}

/// Plans the new start offsets of a group, sets them with --execute, and prints them.
pub(super) fn reset_offsets(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let group = arguments.options.only_group()?;
    match admin.describe(ShareGroup::named(group)).wait() {
        Ok(found) if !found.members.is_empty() => return usage(format!("Share group '{group}' is not empty.")),
        Err(error) if error.code() != Some(ErrorCode::GROUP_ID_NOT_FOUND) => return usage(Trouble::from(error).text()),
        Ok(_) | Err(_) => {}
    }
    let offsets = async || admin.describe(ShareOffsets::of(group)).await.map_err(Ended::plain);
    let places: Partitions = match arguments.topic.is_empty() {
        true => offsets().wait()?.into_keys().collect_tree(),
        false => reset::of_topics(admin, &arguments.topic).wait()?,
    };
    plan::check(admin, &places).wait()?;
    let starts = async {
        Ok(offsets().await?.into_iter().filter_map(|(place, offset)| Some((place, offset.start?))).collect_tree())
    };
    let plan = plan::plan(admin, arguments.scenario()?, group, &places, starts).wait()?;
    if arguments.options.execute && !plan.is_empty() {
        let set = |offsets: ShareOffsets, (place, offset)| offsets.partition(place, At::Offset(offset));
        admin.alter(plan.clone().into_iter().fold(ShareOffsets::of(group), set)).wait().map_err(Ended::plain)?;
    }
    let plans: BTreeMap<String, Plan> = (!plan.is_empty()).then(|| (group.to_owned(), plan)).into_iter().collect_tree();
    arguments.options.print_plans(&plans);
    Ok(())
}
