//! Where replicas are to be: the file that says it, and the same form for what is proposed or was there before.

use crate::failure::Failure;
use crate::topics::partition_file;
pub(super) use ottla_balance::Assignment;
use ottla_client::TopicPartition;
use ottla_host::CollectTree;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;

/// The name of "whichever log directory".
const ANY: &str = "any";

/// One replica; sorted by broker first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Replica {
    pub(super) broker: i32,
    pub(super) place: TopicPartition,
}

impl fmt::Display for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.place, self.broker)
    }
}

/// The log directory of replicas.
pub(super) type Directories = BTreeMap<Replica, String>;

/// What a file asks for.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// Partitions in the order of the file, perhaps more than once.
    listed: Vec<(TopicPartition, Vec<i32>)>,
    /// Replicas that have to be in a certain directory.
    pub(super) directories: Directories,
}

impl Plan {
    /// Reads the text of a file.
    pub(super) fn parse(text: &str) -> Result<Plan, Failure> {
        let json = partition_file::parse(text)?;
        let mut plan = Plan::default();
        if json.get("partitions").is_none() {
            return Ok(plan);
        }
        for entry in partition_file::list(&json, "partitions")? {
            plan.add(entry)?;
        }
        Ok(plan)
    }

    fn add(&mut self, entry: &Value) -> Result<(), Failure> {
        let place = partition_file::partition(entry)?;
        let replicas = entry.get("replicas").ok_or_else(|| Failure::new("No such field exists: `replicas`"))?;
        let replicas: Vec<i32> = serde_json::from_value(replicas.clone())
            .map_err(|_| Failure::new(format!("Expected `Integer` values, received {replicas}")))?;
        let directories: Vec<String> = match entry.get("log_dirs") {
            None => Vec::new(),
            Some(dirs) => serde_json::from_value(dirs.clone())
                .map_err(|_| Failure::new(format!("Expected `String` values, received {dirs}")))?,
        };
        if entry.get("log_dirs").is_some() && directories.len() != replicas.len() {
            return Err(Failure::new(format!(
                "Size of replicas list {replicas:?} is different from size of log dirs list [{}] for partition {place}",
                directories.join(", ")
            )));
        }
        for (broker, directory) in replicas.iter().zip(directories).filter(|(_, directory)| directory != ANY) {
            self.directories.insert(Replica { broker: *broker, place: place.clone() }, directory);
        }
        self.listed.push((place, replicas));
        Ok(())
    }

    /// Refuses a plan that cannot be carried out.
    pub(super) fn check(&self) -> Result<(), Failure> {
        if self.listed.is_empty() {
            return Err(Failure::new("Partition reassignment list cannot be empty"));
        }
        if self.listed.iter().any(|(_, replicas)| replicas.is_empty()) {
            return Err(Failure::new("Partition replica list cannot be empty"));
        }
        let partitions: Vec<TopicPartition> = self.listed.iter().map(|(place, _)| place.clone()).collect();
        let duplicates = partition_file::duplicates(&partitions);
        if !duplicates.is_empty() {
            let text = "Partition reassignment contains duplicate topic partitions";
            return Err(Failure::new(format!("{text}: {}", duplicates.join(","))));
        }
        let twice = self.listed.iter().filter_map(|(place, replicas)| {
            let twice = repeated(replicas);
            (!twice.is_empty()).then(|| format!("{place} contains multiple entries for {}", list(&twice)))
        });
        let twice: Vec<String> = twice.collect();
        if twice.is_empty() {
            return Ok(());
        }
        let text = "Partition replica lists may not contain duplicate entries";
        Err(Failure::new(format!("{text}: {}", twice.join(". "))))
    }

    /// The replicas of each partition; of those listed twice the last ones.
    pub(super) fn assignment(&self) -> Assignment {
        self.listed.iter().cloned().collect_tree()
    }
}

/// The brokers that are listed more than once.
pub(super) fn repeated(brokers: &[i32]) -> Vec<i32> {
    let mut sorted = brokers.to_vec();
    sorted.sort_unstable();
    let mut twice: Vec<i32> = sorted.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect();
    twice.dedup();
    twice
}

/// Brokers with commas.
pub(super) fn list<'a>(brokers: impl IntoIterator<Item = &'a i32>) -> String {
    brokers.into_iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

/// An assignment in the form of a file.
pub(super) fn format(assignment: &Assignment, directories: &Directories) -> Value {
    let entry = |(place, replicas): (&TopicPartition, &Vec<i32>)| {
        let directory = |broker: &i32| {
            let replica = Replica { broker: *broker, place: place.clone() };
            directories.get(&replica).map_or(ANY, String::as_str)
        };
        let directories: Vec<&str> = replicas.iter().map(directory).collect();
        json!({ "topic": place.topic, "partition": place.partition, "replicas": replicas, "log_dirs": directories })
    };
    json!({ "version": 1, "partitions": assignment.iter().map(entry).collect::<Vec<_>>() })
}

#[cfg(test)]
mod tests {
    use super::{Plan, format};

    const FILE: &str =
        r#"{"version":1,"partitions":[{"topic":"a","partition":0,"replicas":[1,2],"log_dirs":["any","/d"]}]}"#;

    #[test]
    fn a_plan_has_the_form_of_its_file() {
        let plan = Plan::parse(FILE).unwrap();
        plan.check().unwrap();
        assert_eq!(plan.directories.keys().map(ToString::to_string).collect::<Vec<_>>(), ["a-0-2"]);
        assert_eq!(format(&plan.assignment(), &plan.directories).to_string(), FILE);
    }

    #[test]
    fn a_plan_that_contradicts_itself_is_refused() {
        let refused = |partitions: &str| {
            let plan = Plan::parse(&format!(r#"{{"partitions":[{partitions}]}}"#));
            plan.and_then(|plan| plan.check()).unwrap_err().to_string()
        };
        let one = r#"{"topic":"a","partition":0,"replicas":[1]}"#;
        assert_eq!(refused(""), "Partition reassignment list cannot be empty");
        assert_eq!(refused(&format!("{one},{one}")), "Partition reassignment contains duplicate topic partitions: a-0");
        assert_eq!(refused(r#"{"topic":"a","partition":0,"replicas":[]}"#), "Partition replica list cannot be empty");
        let twice = refused(r#"{"topic":"a","partition":0,"replicas":[1,2,1]}"#);
        assert!(twice.ends_with("duplicate entries: a-0 contains multiple entries for 1"), "{twice}");
        let sizes = refused(r#"{"topic":"a","partition":0,"replicas":[1,2],"log_dirs":["any"]}"#);
        assert!(sizes.starts_with("Size of replicas list [1, 2] is different from size of log dirs list [any]"));
    }
}
