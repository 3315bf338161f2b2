//! The lines of Kafka's log for which Testcontainers and scripts wait.

use super::topics::{self, Wanted};
use super::variables::Settings;
use crate::when;
use ottla_broker::Broker;
use ottla_wire::ids::BrokerId;
use std::io::Write;
use std::time::{Duration, Instant};

/// How long topics wait for further brokers.
const CREATION_MAX: Duration = Duration::from_secs(600);
const CREATION_PAUSE: Duration = Duration::from_millis(500);

/// Prints the lines, after a first attempt to create the topics. Returns at once.
pub(super) fn announce(node: &Broker, id: BrokerId, topics: &[Wanted], expects_zookeeper: bool) {
    let client = node.own_client_settings();
    let lines = lines(id, client.is_some(), expects_zookeeper);
    let Some(client) = client.filter(|_| !topics.is_empty()) else { return print(&lines) };
    let (topics, later) = (topics.to_vec(), lines.clone());
    // The thread ends with the process at the latest.
    let thread = std::thread::Builder::new().name("create-topics".to_owned());
    if let Err(error) = thread.spawn(move || create_and_print(&client, topics, &later)) {
        tracing::error!(%error, "the topics of KAFKA_CREATE_TOPICS are not created: no thread can be started");
        print(&lines);
    }
}

fn create_and_print(client: &Settings, topics: Vec<Wanted>, lines: &[String]) {
    let since = Instant::now();
    let mut missing = topics::create(client, topics);
    print(lines);
    for (topic, reason) in &missing {
        tracing::warn!(topic = topic.name, reason, "topic cannot be created yet, and is tried for {CREATION_MAX:?}");
    }
    while !missing.is_empty() && since.elapsed() < CREATION_MAX {
        // The pause grows, so that a topic which can never be created causes few requests.
        std::thread::sleep(CREATION_PAUSE.max(since.elapsed() / 4));
        missing = topics::create(client, missing.into_iter().map(|(topic, _)| topic).collect());
    }
    for (topic, reason) in &missing {
        tracing::error!(topic = topic.name, reason, "topic was not created: change KAFKA_CREATE_TOPICS");
    }
}

/// Returns the messages, each with its logger.
fn lines(id: BrokerId, is_broker: bool, expects_zookeeper: bool) -> Vec<String> {
    let mut lines = Vec::new();
    if is_broker {
        lines.push(format!(
            "[BrokerLifecycleManager id={id}] The broker has been unfenced. Transitioning from RECOVERY to RUNNING. \
             (org.apache.kafka.server.BrokerLifecycleManager)"
        ));
    }
    lines.push(format!("[KafkaRaftServer nodeId={id}] Kafka Server started (kafka.server.KafkaRaftServer)"));
    if is_broker && expects_zookeeper {
        lines.push(format!("[KafkaServer id={id}] started (kafka.server.KafkaServer)"));
    }
    lines
}

/// Prints in Kafka's layout at every log level, because programs wait for these lines.
fn print(lines: &[String]) {
    let now = when::formatted(when::now_ms(), "yyyy-MM-dd HH:mm:ss,SSS");
    let text: String = lines.iter().map(|line| format!("[{now}] INFO {line}\n")).collect();
    // A node serves even if its output is closed.
    drop(std::io::stdout().write_all(text.as_bytes()));
}
