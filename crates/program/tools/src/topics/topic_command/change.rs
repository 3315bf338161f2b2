//! Creating, altering and deleting topics.

use super::Arguments;
use crate::cluster::moves;
use crate::connection::Trouble;
use crate::failure::{Failure, While};
use crate::output;
use crate::properties;
use ottla_client::admin::TopicDescription;
use ottla_client::{Admin, RequestError, Topic, Wait};
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;

/// Creates the topic.
pub(super) fn create(admin: &Admin, arguments: &Arguments) -> Result<(), Failure> {
    let name = arguments.topic.as_deref().ok_or_else(|| Failure::new("--create needs --topic"))?;
    check(arguments)?;
    if name.contains(['.', '_']) {
        output::line("WARNING: metric names cannot tell '.' from '_' in topic names; use one of them only.");
    }
    let mut topic = placed(Topic::named(name), arguments)?;
    if let Some(count) = arguments.partitions {
        topic = topic.partitions(count);
    }
    if let Some(count) = arguments.replication_factor {
        topic = topic.replicas(count);
    }
    for text in &arguments.config {
        let (name, value) = properties::pair(text).map_err(|error| Failure::new(format!("--config: {error}")))?;
        topic = topic.set(&name, value.trim());
    }
    match admin.create(topic).wait() {
        Err(error) if error.code() == Some(ErrorCode::TOPIC_ALREADY_EXISTS) && arguments.if_not_exists => return Ok(()),
        created => created.map_err(refused)?,
    };
    output::line(format_args!("Created topic {name}."));
    Ok(())
}

fn check(arguments: &Arguments) -> Result<(), Failure> {
    if arguments.replication_factor.is_some_and(|factor| factor < 1) {
        return Err(Failure::new("The replication factor must be between 1 and 32767 inclusive"));
    }
    if arguments.partitions.is_some_and(|count| count < 1) {
        return Err(Failure::new("The partitions must be greater than 0"));
    }
    Ok(())
}

/// Places the new partitions of a topic as --replica-assignment says.
fn placed(topic: Topic, arguments: &Arguments) -> Result<Topic, Failure> {
    let partitions = arguments.replica_assignment.as_deref().map_or_else(|| Ok(Vec::new()), assignment)?;
    Ok(partitions.into_iter().fold(topic, |topic, brokers| topic.placed(brokers.into_iter().map(BrokerId))))
}

/// Reads `1:2,2:3`: brokers of partition 0, of partition 1, and so on.
fn assignment(text: &str) -> Result<Vec<Vec<i32>>, Failure> {
    let partition =
        |part: &str| part.split(':').map(|broker| broker.trim().parse::<i32>()).collect::<Result<Vec<_>, _>>();
    let partitions = text.split(',').map(partition).collect::<Result<Vec<_>, _>>();
    partitions.during(|| format!("read {text:?} as broker ids by partition, such as 1:2,2:3"))
}

/// Changes the replication factor first, because new partitions get that of the present ones.
pub(super) fn alter(admin: &Admin, arguments: &Arguments, topics: &[TopicDescription]) -> Result<(), Failure> {
    if arguments.partitions.is_none() && arguments.replication_factor.is_none() {
        return Err(Failure::new("--alter needs --partitions or --replication-factor"));
    }
    if let Some(factor) = arguments.replication_factor {
        check(arguments)?;
        if arguments.replica_assignment.is_some() && arguments.partitions.is_none() {
            return Err(Failure::new(
                "--replica-assignment places only new partitions; `ottla reassign-partitions` places others",
            ));
        }
        let factor = usize::from(factor.unsigned_abs());
        let has_it = |topic: &&TopicDescription| topic.partitions.iter().all(|it| it.replicas.len() == factor);
        // Adding partitions to topics that have the factor needs no rights on the cluster.
        let due = topics.iter().filter(|topic| arguments.partitions.is_none() || !has_it(topic));
        let names: Vec<String> = due.map(|topic| topic.name.clone()).collect();
        if !names.is_empty() {
            moves::replicate(admin, &names, factor, arguments.throttle)?;
        }
    }
    arguments.partitions.map_or(Ok(()), |count| grow(admin, arguments, topics, count))
}

/// Raises the number of partitions.
fn grow(admin: &Admin, arguments: &Arguments, topics: &[TopicDescription], count: i32) -> Result<(), Failure> {
    let grown = |topic: &TopicDescription| placed(Topic::named(&topic.name).partitions(count), arguments);
    let wanted = topics.iter().map(grown).collect::<Result<Vec<Topic>, Failure>>()?;
    report("Added partitions to", topics, admin.alter(wanted).wait()?)
}

/// Deletes the topics.
pub(super) fn delete(admin: &Admin, topics: &[TopicDescription]) -> Result<(), Failure> {
    let named: Vec<Topic> = topics.iter().map(|topic| Topic::named(&topic.name)).collect();
    let results = admin.delete(named).wait().inspect_err(|_| {
        topics.iter().for_each(|topic| output::note(format_args!("Topic {} may have been deleted.", topic.name)));
    })?;
    report("Deleted", topics, results)
}

/// Names each topic with its result, and returns the first failure. Standard output stays empty, as that of Kafka's tool.
fn report(done: &str, topics: &[TopicDescription], results: Vec<Result<(), RequestError>>) -> Result<(), Failure> {
    for (topic, result) in topics.iter().zip(&results) {
        match result {
            Ok(()) => output::note(format_args!("{done} topic {}.", topic.name)),
            Err(error) if topics.len() > 1 => output::note(format_args!("Failed for topic {}: {error}", topic.name)),
            Err(_) => {}
        }
    }
    results.into_iter().try_for_each(|result| result.map_err(refused))
}

/// The broker's own words, or those of the error with its name.
fn refused(error: RequestError) -> Failure {
    if let RequestError::Refused { code, message: None, .. } = &error {
        return Failure::new(format!("{} ({code})", code.text()));
    }
    Failure::new(Trouble::from(error).text())
}

#[cfg(test)]
mod tests {
    use super::assignment;

    #[test]
    fn an_assignment_lists_partitions_by_comma_and_brokers_by_colon() {
        assert_eq!(assignment("1:2,2:3").unwrap(), [[1, 2], [2, 3]]);
        assert!(assignment("1:x").is_err());
    }
}
