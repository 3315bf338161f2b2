//! `ottla log-dirs`: what is in the log directories of brokers, as `kafka-log-dirs` prints it.

use crate::connection::{Bootstrap, Trouble, exception};
use crate::failure::Failure;
use crate::output::{self, json};
use ottla_client::Wait;
use ottla_client::admin::{Brokers, LogDir, LogDirs};
use ottla_wire::ids::BrokerId;
use serde_json::{Value, json};

/// Print the size of each replica in the log directories of brokers.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Describe the log directories.
    #[arg(long)]
    describe: bool,
    /// Only these topics, `topic1,topic2`.
    #[arg(long, value_delimiter = ',')]
    topic_list: Vec<String>,
    /// Only these brokers, `0,1,2`.
    #[arg(long, value_delimiter = ',')]
    broker_list: Vec<String>,
}

/// Prints two lines and the directories as JSON.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    if !arguments.describe {
        return Err(Failure::new("Missing required argument \"[describe]\""));
    }
    let admin = arguments.bootstrap.admin()?;
    let present = admin.list(Brokers::all()).wait().map_err(Trouble::from)?;
    let present: Vec<i32> = present.iter().map(|broker| broker.id.0).collect();
    let brokers = chosen(&arguments.broker_list, &present)?;
    output::line("Querying brokers for log directories information");
    let found = admin.describe(LogDirs::of(brokers.iter().copied().map(BrokerId))).wait().map_err(Trouble::from)?;
    let mut described = Vec::new();
    for broker in &brokers {
        let dirs = found[&BrokerId(*broker)].clone().map_err(Trouble::from)?;
        let dirs: Vec<Value> = dirs.iter().map(|dir| directory(dir, &arguments.topic_list)).collect();
        described.push(json!({ "broker": broker, "logDirs": dirs }));
    }
    output::line(format_args!("Received log directory information from brokers {}", list(&brokers)));
    let document = json!({ "brokers": described, "version": 1 });
    output::line(&document);
    json::whole(|| document);
    Ok(())
}

/// The brokers that were asked for, or all; an error if one of them is not in the cluster.
fn chosen(asked: &[String], present: &[i32]) -> Result<Vec<i32>, Failure> {
    let mut brokers = Vec::new();
    for text in asked.iter().filter(|text| !text.is_empty()) {
        let id: i32 = text.parse().map_err(|_| Failure::new(format!("For input string: \"{text}\"")))?;
        brokers.push(id);
    }
    let missing: Vec<i32> = brokers.iter().copied().filter(|id| !present.contains(id)).collect();
    if !missing.is_empty() {
        let (missing, present) = (list(&missing), list(present));
        return Err(Failure::new(format!(
            "ERROR: The given brokers do not exist from --broker-list: {missing}. Current existent brokers: {present}"
        )));
    }
    if brokers.is_empty() { Ok(present.to_vec()) } else { Ok(brokers) }
}

fn list(brokers: &[i32]) -> String {
    brokers.iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

fn directory(dir: &LogDir, topics: &[String]) -> Value {
    let wanted: Vec<&String> = topics.iter().filter(|wanted| !wanted.is_empty()).collect();
    let chosen = dir.replicas.iter().filter(|replica| wanted.is_empty() || wanted.contains(&&replica.place.topic));
    let replicas = chosen.map(|replica| {
        json!({
            "partition": replica.place.to_string(),
            "size": replica.bytes,
            "offsetLag": replica.offset_lag,
            "isFuture": replica.is_future,
        })
    });
    json!({
        "partitions": replicas.collect::<Vec<_>>(),
        "error": dir.error.map(exception),
        "logDir": dir.path,
    })
}

#[cfg(test)]
mod tests {
    use super::{chosen, directory};
    use ottla_client::TopicPartition;
    use ottla_client::admin::{LogDir, ReplicaSize};

    #[test]
    fn a_broker_that_is_not_there_is_named() {
        let asked = ["1", "5"].map(str::to_owned);
        let error = chosen(&asked, &[1, 2]).unwrap_err().to_string();
        assert!(error.ends_with("--broker-list: 5. Current existent brokers: 1,2"), "{error}");
        assert_eq!(chosen(&[], &[1, 2]).unwrap(), [1, 2]);
    }

    #[test]
    fn a_directory_lists_the_replicas_of_the_chosen_topics() {
        let replica = |topic: &str| ReplicaSize {
            place: TopicPartition::new(topic, 0),
            bytes: 5,
            offset_lag: 0,
            is_future: false,
        };
        let replicas = vec![replica("a"), replica("b")];
        let path = "/data".to_owned();
        let dir = LogDir { path, error: None, total_bytes: None, usable_bytes: None, replicas };
        assert_eq!(
            directory(&dir, &["b".to_owned()]).to_string(),
            r#"{"partitions":[{"partition":"b-0","size":5,"offsetLag":0,"isFuture":false}],"error":null,"logDir":"/data"}"#
        );
    }
}
