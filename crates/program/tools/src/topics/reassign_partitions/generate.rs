//! A proposal where the replicas of topics could go.

use super::plan::{Assignment, Directories, format, repeated};
use super::{Ended, moves, state};
use crate::connection::Trouble;
use crate::failure::{Failure, While};
use crate::output;
use crate::topics::partition_file;
use ottla_client::admin::Brokers;
use ottla_client::{Admin, TopicPartition, Wait};
use ottla_host::real::Runtime;
use ottla_host::{Chance, CollectTree};
use ottla_metadata::controller::{Candidate, Placer};
use ottla_wire::error::ErrorCode;
use std::collections::BTreeSet;

/// The topics that a file lists.
pub(super) fn topics(text: &str) -> Result<Vec<String>, Failure> {
    let json = partition_file::parse(text)?;
    let listed = if json.get("topics").is_some() { partition_file::list(&json, "topics")? } else { &[] };
    let mut topics = Vec::new();
    for entry in listed {
        let topic = partition_file::string(entry, "topic")?.to_owned();
        if topics.contains(&topic) {
            let text = format!("List of topics to reassign contains duplicate entries: [{topic}]");
            return Err(Failure::new(text));
        }
        topics.push(topic);
    }
    Ok(topics)
}

/// The brokers of `0,1,2`.
pub(super) fn brokers(text: &str) -> Result<Vec<i32>, Failure> {
    let id = |text: &str| text.parse().map_err(|_| Failure::new(format!("For input string: \"{text}\"")));
    let brokers = text.split(',').map(id).collect::<Result<Vec<i32>, Failure>>()?;
    match repeated(&brokers)[..] {
        [] => Ok(brokers),
        ref twice => Err(Failure::new(format!("Broker list contains duplicate entries: {twice:?}"))),
    }
}

/// Prints where the replicas are and where they could go.
pub(super) fn run(admin: &Admin, topics: &[String], brokers: &[i32], by_rack: bool) -> Result<(), Ended> {
    let names: BTreeSet<&str> = topics.iter().map(String::as_str).collect_tree();
    let current = state::replicas(admin, &names)?;
    if let Some(topic) = names.iter().find(|topic| !current.keys().any(|place| place.topic == **topic)) {
        let text = format!("Topic {topic} not found.");
        return Err(Trouble::refused(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, Some(&text)).into());
    }
    let directories = moves::current(admin, &current)?;
    let candidates = candidates(admin, brokers, by_rack)?;
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    let proposed = propose(&current, &candidates, &*runtime.host().chance)?;
    output::line(format_args!("Current partition replica assignment\n{}\n", format(&current, &directories)));
    output::line(format_args!(
        "Proposed partition reassignment configuration\n{}",
        format(&proposed, &Directories::new())
    ));
    Ok(())
}

fn candidates(admin: &Admin, brokers: &[i32], by_rack: bool) -> Result<Vec<Candidate>, Trouble> {
    let nodes = admin.list(Brokers::all()).wait()?.into_iter().filter(|node| brokers.contains(&node.id.0));
    let candidates: Vec<Candidate> =
        nodes.map(|node| Candidate { id: node.id, rack: node.rack.filter(|_| by_rack), fenced: false }).collect();
    let without = candidates.iter().filter(|candidate| candidate.rack.is_none()).count();
    if by_rack && without != 0 && without != candidates.len() {
        return Err(Failure::new(
            "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica \
             assignment without rack information.",
        )
        .into());
    }
    Ok(candidates)
}

/// As many replicas as each topic's first partition has, spread as those of a new topic.
fn propose(current: &Assignment, candidates: &[Candidate], chance: &dyn Chance) -> Result<Assignment, Failure> {
    let mut proposed = Assignment::new();
    let topics: BTreeSet<&str> = current.keys().map(|place| place.topic.as_str()).collect_tree();
    for topic in topics {
        let partitions = current.iter().filter(|(place, _)| place.topic == topic);
        let replicas = partitions.clone().next().map_or(0, |(_, replicas)| replicas.len()) as i16;
        let mut placer = Placer::over(candidates.iter().cloned(), chance);
        placer.check(replicas).map_err(Failure::new)?;
        for (place, _) in partitions {
            let brokers = placer.place(replicas).into_iter().map(|broker| broker.0).collect();
            proposed.insert(TopicPartition::new(topic, place.partition), brokers);
        }
    }
    Ok(proposed)
}

#[cfg(test)]
mod tests {
    use super::{brokers, topics};

    #[test]
    fn topics_and_brokers_are_listed_once() {
        assert_eq!(topics(r#"{"topics":[{"topic":"a"},{"topic":"b"}],"version":1}"#).unwrap(), ["a", "b"]);
        assert!(topics(r#"{"topics":[{"topic":"a"},{"topic":"a"}]}"#).is_err());
        assert_eq!(brokers("0,1,2").unwrap(), [0, 1, 2]);
        assert_eq!(brokers("1,1").unwrap_err().to_string(), "Broker list contains duplicate entries: [1]");
        assert!(brokers("x").is_err());
    }
}
