//! Groups deleted, and their members or offsets.

use super::rows::{WIDE, line, width};
use super::{Arguments, Ended, chosen, print_error};
use crate::connection::Trouble;
use crate::output;
use ottla_client::admin::{Group, Members};
use ottla_client::{Admin, Offsets, Partitions, RequestError, Topic, TopicPartition, Wait};
use ottla_wire::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

/// The partition of a topic of which nothing is known.
const UNKNOWN: i32 = -1;

/// Deletes groups and says what became of each.
pub(super) fn groups(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let (mut deleted, mut failed) = (Vec::new(), Vec::new());
    for group in chosen(admin, arguments)?.into_iter().collect::<BTreeSet<_>>() {
        match admin.delete(Group::named(&group)).wait() {
            Ok(()) => deleted.push(format!("'{group}'")),
            Err(error) => {
                let trouble = Trouble::from(error);
                failed.push(format!("* Group '{group}' could not be deleted due to: {trouble}"));
            }
        }
    }
    let deleted = deleted.join(", ");
    if failed.is_empty() {
        output::line(format_args!("Deletion of requested consumer groups ({deleted}) was successful."));
        return Ok(());
    }
    print_error("Deletion of some consumer groups failed:");
    output::line(failed.join("\n"));
    if !deleted.is_empty() {
        output::line(format_args!("\nThese consumer groups were deleted successfully: {deleted}"));
    }
    Ok(())
}

/// Removes members from a group. Kafka's tool lacks this option, so a failure ends with 1.
pub(super) fn members(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let [name] = arguments.group.as_slice() else {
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

/// Deletes a group's offsets of topics and says what became of each partition.
pub(super) fn offsets(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let [group] = arguments.group.as_slice() else {
        return Err(Ended::Usage("Found multiple arguments for option group, but you asked for only one".to_owned()));
    };
    offsets_of(admin, group, &arguments.topic)
}

/// Deletes the offsets in `orders` or `orders:0,1`, and prints what has become of each partition.
pub(crate) fn offsets_of(admin: &Admin, group: &str, topics: &[String]) -> Result<(), Ended> {
    let mut results: BTreeMap<TopicPartition, Option<String>> = BTreeMap::new();
    let places = places(admin, topics, &mut results)?;
    let first = match admin.delete(Offsets::of(group).partitions(places.iter().cloned())).wait() {
        Ok(deleted) => {
            let first = deleted.values().find_map(|result| result.as_ref().err()?.code());
            let text = |result: Result<(), RequestError>| result.err().map(|error| Trouble::from(error).to_string());
            results.extend(deleted.into_iter().map(|(place, result)| (place, text(result))));
            first
        }
        Err(error) => match Trouble::from(error) {
            Trouble::Broken(failure) => return Err(failure.into()),
            trouble => {
                results.extend(places.into_iter().map(|place| (place, Some(trouble.to_string()))));
                trouble.code()
            }
        },
    };
    say(group, first);
    print_table(&results);
    Ok(())
}

/// The partitions that --topic names; topics that do not exist are in `results` afterwards.
fn places(
    admin: &Admin,
    topics: &[String],
    results: &mut BTreeMap<TopicPartition, Option<String>>,
) -> Result<Partitions, Ended> {
    let mut places = Partitions::new();
    for topic in topics {
        if topic.contains(':') {
            places.extend(super::reset::named(topic)?);
            continue;
        }
        match admin.describe(Topic::named(topic)).wait() {
            Ok(found) => {
                let partitions = found.partitions.iter();
                places.extend(partitions.map(|partition| TopicPartition::new(topic, partition.partition)));
            }
            Err(error) if error.code().is_some() => {
                let text = Trouble::from(error).to_string();
                results.insert(TopicPartition::new(topic, UNKNOWN), Some(text));
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(places)
}

fn say(group: &str, first: Option<ErrorCode>) {
    match first {
        None => output::line(format_args!("Request succeeded for deleting offsets from group {group}.")),
        Some(
            error @ (ErrorCode::INVALID_GROUP_ID
            | ErrorCode::GROUP_ID_NOT_FOUND
            | ErrorCode::GROUP_AUTHORIZATION_FAILED
            | ErrorCode::NON_EMPTY_GROUP),
        ) => print_error(error.text()),
        Some(
            ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC
            | ErrorCode::TOPIC_AUTHORIZATION_FAILED
            | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        ) => print_error("Encountered some partition-level error, see the follow-up details."),
        Some(error) => print_error(&format!("Encountered some unknown error: {error}")),
    }
}

fn print_table(results: &BTreeMap<TopicPartition, Option<String>>) {
    let topic = width(WIDE, results.keys().map(|place| place.topic.as_str()));
    let print = |topic_name: &str, partition: &str, status: &str| {
        let cells = [topic_name.to_owned(), partition.to_owned(), format!("{status:WIDE$}")];
        output::text(format_args!("\n{}", line(&[topic, 10], &cells)));
    };
    print("TOPIC", "PARTITION", "STATUS");
    for (place, error) in results {
        let partition = if place.partition < 0 { "-".to_owned() } else { place.partition.to_string() };
        let status = error.as_ref().map_or_else(|| "Successful".to_owned(), |error| format!("Error: {error}"));
        print(&place.topic, &partition, &status);
    }
    output::line("");
}
