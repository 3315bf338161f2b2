//! What the tools print when they delete groups, and the deletion of committed offsets.

use super::ended::{Ended, note_refusal, print_error};
use super::reset::{named, whole};
use super::table::{self, Column, WIDE, cell};
use crate::connection::Trouble;
use crate::output;
use ottla_client::{Admin, Offsets, Partitions, RequestError, TopicPartition, Wait};
use ottla_wire::error::ErrorCode;
use std::collections::BTreeMap;
use std::fmt::Display;

/// The partition of a topic of which nothing is known.
const UNKNOWN: i32 = -1;

/// What has become of the groups that were to be deleted.
#[derive(Default)]
pub(super) struct Report {
    deleted: Vec<String>,
    failed: Vec<String>,
}

impl Report {
    pub(super) fn add(&mut self, group: &str, result: Result<(), impl Display>) {
        match result {
            Ok(()) => self.deleted.push(format!("'{group}'")),
            Err(why) => self.failed.push(format!("* Group '{group}' could not be deleted due to: {why}")),
        }
    }

    /// Returns the deleted groups as `'a', 'b'`.
    pub(super) fn deleted(&self) -> String {
        self.deleted.join(", ")
    }

    /// Prints the report on groups of a `kind`. Kafka's tools differ in the `end` of the last line.
    pub(super) fn print(&self, kind: &str, end: &str) {
        let deleted = self.deleted();
        if self.failed.is_empty() {
            return output::line(format_args!("Deletion of requested {kind} groups ({deleted}) was successful."));
        }
        print_error(&format!("Deletion of some {kind} groups failed:"));
        output::line(self.failed.join("\n"));
        if !deleted.is_empty() {
            output::line(format_args!("\nThese {kind} groups were deleted successfully: {deleted}{end}"));
        }
    }
}

/// Deletes the offsets in `orders` or `orders:0,1`, and prints what has become of each partition.
pub(super) fn offsets_of(admin: &Admin, group: &str, topics: &[String]) -> Result<(), Ended> {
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
    if results.values().any(Option::is_some) {
        note_refusal();
    }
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
            places.extend(named(topic)?);
            continue;
        }
        match whole(admin, topic).wait() {
            Ok(partitions) => places.extend(partitions),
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
    let columns = [Column::growing("TOPIC", WIDE), Column::fixed("PARTITION", 10), Column::fixed("STATUS", WIDE)];
    let rows = results.iter().map(|(place, error)| {
        let status = error.as_ref().map_or_else(|| "Successful".to_owned(), |error| format!("Error: {error}"));
        [place.topic.clone(), cell((place.partition >= 0).then_some(place.partition)), status]
    });
    table::print_apart(&columns, &rows.collect::<Vec<_>>());
}
