//! `ottla streams-application-reset`: sets a Streams application back, as `kafka-streams-application-reset` does.

mod places;

use crate::connection::{Bootstrap, Trouble};
use crate::failure::Failure;
use crate::output;
use ottla_client::admin::{Group, GroupDescription, Members, StreamsGroup, Topics};
use ottla_client::{Admin, At, Offsets, Partitions, Topic, TopicPartition, Wait};
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use places::Target;
use std::collections::BTreeMap;

/// Set a Streams application back, so that it reads its input again.
///
/// Moves the application's offsets for its input topics and deletes the topics that Streams made for it. Stop all instances
/// first, and delete their state directories (state.dir) afterwards: results are wrong otherwise. Begin with --dry-run.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// The application's application.id.
    #[arg(long)]
    application_id: String,
    /// Input topics, `orders,customers`: their offsets go to the first record unless another option says where.
    #[arg(long, value_delimiter = ',')]
    input_topics: Vec<String>,
    /// Deprecated: topics that the application writes and reads, whose offsets go to the end.
    #[arg(long, value_delimiter = ',')]
    intermediate_topics: Vec<String>,
    /// Delete only these of the topics that a dry run lists for deletion.
    #[arg(long, value_delimiter = ',')]
    internal_topics: Vec<String>,
    /// Where the offsets of input topics go.
    #[command(flatten)]
    target: Target,
    /// Remove members that are still in the group, such as those of stopped instances with a long session timeout.
    #[arg(long)]
    force: bool,
    /// Show what would be done.
    #[arg(long)]
    dry_run: bool,
    /// The former name of --command-config.
    #[arg(long, hide = true)]
    config_file: Option<String>,
}

/// Resets the application. A topic that does not exist is skipped, and the exit code is 1 then.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    reset(arguments).map_err(|failure| match failure.is_silent() {
        true => failure,
        false => Failure::new(format!("ERROR: {failure}")),
    })
}

fn reset(arguments: &Arguments) -> Result<(), Failure> {
    let properties = arguments.bootstrap.properties_or("config-file", arguments.config_file.as_deref())?;
    let admin = arguments.bootstrap.admin_with(&properties)?;
    require_stopped(&admin, arguments)?;
    let topics = admin.list(Topics::all().without_internal()).wait()?;
    let topics = topics.into_iter().map(|topic| (topic.name, topic.partitions.len())).collect_tree();
    if arguments.dry_run {
        output::line("----Dry run displays the actions which will be performed when running Streams Reset Tool----");
    }
    let all_found = move_offsets(&admin, arguments, &topics)?;
    delete_internal(&admin, arguments, &topics)?;
    if all_found { Ok(()) } else { Err(Failure::silent()) }
}

/// Refuses an application with members, or removes them with --force.
fn require_stopped(admin: &Admin, arguments: &Arguments) -> Result<(), Failure> {
    let id = &arguments.application_id;
    let group = match admin.describe(Group::named(id)).wait() {
        Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => return Ok(()),
        described => described.map_err(Trouble::from)?,
    };
    if group.members.is_empty() {
        return Ok(());
    }
    if !arguments.force {
        let members: Vec<&str> = group.members.iter().map(|member| member.id.as_str()).collect();
        return Err(Failure::new(format!(
            "java.lang.IllegalStateException: Consumer group '{id}' is still active and has following members: {}. Make sure to stop \
             all running application instances before running the reset tool. You can use option '--force' to remove active members \
             from the group.",
            list(&members)
        )));
    }
    output::line(format_args!("Force deleting all active members in the group: {id}"));
    remove(admin, &group)
}

fn remove(admin: &Admin, group: &GroupDescription) -> Result<(), Failure> {
    let members = group.members.iter().fold(Members::of(&group.name), Members::with);
    match admin.delete(members).wait() {
        // It has left in the meantime.
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_MEMBER_ID) => Ok(()),
        removed => removed.map_err(|error| Trouble::from(error).into()),
    }
}

/// Moves the offsets of input and intermediate topics, and returns whether all these topics exist.
fn move_offsets(admin: &Admin, arguments: &Arguments, topics: &BTreeMap<String, usize>) -> Result<bool, Failure> {
    let Arguments { input_topics: inputs, intermediate_topics: intermediates, application_id: id, .. } = arguments;
    if !intermediates.is_empty() {
        output::line("WARN: `--intermediate-topics` is deprecated and will be removed in a future release");
    }
    if inputs.is_empty() && intermediates.is_empty() {
        output::line("No input or intermediate topics specified. Skipping seek.");
        return Ok(true);
    }
    if !inputs.is_empty() {
        output::line(format_args!("Reset-offsets for input topics {}", list(inputs)));
    }
    if !intermediates.is_empty() {
        output::line(format_args!("Seek-to-end for intermediate topics {}", list(intermediates)));
    }
    let (inputs, no_input_missing) = partitions("input", inputs, topics);
    let (mut intermediates, no_intermediate_missing) = partitions("intermediate", intermediates, topics);
    let all_found = no_input_missing && no_intermediate_missing;
    intermediates.retain(|place| !inputs.contains(place));
    if inputs.is_empty() && intermediates.is_empty() {
        return Ok(all_found);
    }
    let mut plan = arguments.target.plan(admin, id, &inputs)?;
    if !inputs.is_empty() {
        output::line(format_args!("Following input topics offsets will be reset to (for consumer group {id})"));
        for (TopicPartition { topic, partition }, offset) in &plan {
            output::line(format_args!("Topic: {topic} Partition: {partition} Offset: {offset}"));
        }
    }
    if !intermediates.is_empty() {
        output::line(format_args!(
            "Following intermediate topics offsets will be reset to end (for consumer group {id})"
        ));
        intermediates.iter().for_each(|place| output::line(format_args!("Topic: {}", place.topic)));
        plan.extend(places::known(admin, &intermediates, At::Latest)?);
    }
    if !arguments.dry_run {
        let offsets = plan
            .into_iter()
            .fold(Offsets::of(id), |offsets, (place, offset)| offsets.partition(place, At::Offset(offset)));
        admin.alter(offsets).wait().map_err(Trouble::from)?;
    }
    output::line("Done.");
    Ok(all_found)
}

/// The partitions of those topics that exist, and whether all do.
fn partitions(kind: &str, names: &[String], topics: &BTreeMap<String, usize>) -> (Partitions, bool) {
    let (mut places, mut missing) = (Partitions::new(), Vec::new());
    for name in names {
        match topics.get(name).and_then(|count| i32::try_from(*count).ok()) {
            Some(count) => places.extend((0..count).map(|partition| TopicPartition::new(name.as_str(), partition))),
            None => missing.push(name),
        }
    }
    if !missing.is_empty() {
        output::line(format_args!("Following {kind} topics are not found, skipping them"));
        missing.iter().for_each(|name| output::line(format_args!("Topic: {name}")));
    }
    (places, missing.is_empty())
}

/// Deletes the topics that Streams made for the application.
fn delete_internal(admin: &Admin, arguments: &Arguments, topics: &BTreeMap<String, usize>) -> Result<(), Failure> {
    let is_named =
        |topic: &String| arguments.input_topics.contains(topic) || arguments.intermediate_topics.contains(topic);
    let application = StreamsGroup::named(&arguments.application_id);
    let found = topics.keys().filter(|topic| application.names_internal(topic) && !is_named(topic));
    let found: Vec<&String> = found.collect();
    let chosen: Vec<&String> = if arguments.internal_topics.is_empty() {
        output::line(format_args!("Deleting inferred internal topics {}", list(&found)));
        found
    } else {
        if let Some(foreign) = arguments.internal_topics.iter().find(|topic| !found.contains(topic)) {
            return Err(Failure::new(format!(
                "--internal-topics names {foreign}, which is no internal topic of the application. Do a dry run without \
                 --internal-topics to see those that can be deleted."
            )));
        }
        output::line(format_args!("Deleting specified internal topics {}", list(&arguments.internal_topics)));
        arguments.internal_topics.iter().collect()
    };
    if !arguments.dry_run && !chosen.is_empty() {
        delete(admin, &chosen)?;
    }
    output::line("Done.");
    Ok(())
}

fn delete(admin: &Admin, topics: &[&String]) -> Result<(), Failure> {
    let results = admin.delete(topics.iter().map(|topic| Topic::named(topic.as_str())).collect::<Vec<_>>()).wait()?;
    let mut is_whole = true;
    for (topic, result) in topics.iter().zip(results) {
        if let Err(error) = result {
            output::note(format_args!("ERROR: deleting topic {topic}: {}", Trouble::from(error)));
            is_whole = false;
        }
    }
    if is_whole { Ok(()) } else { Err(Failure::new("Encountered an error deleting one or more topics")) }
}

/// Names as Java prints a list.
fn list(names: &[impl AsRef<str>]) -> String {
    let names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
    format!("[{}]", names.join(", "))
}
