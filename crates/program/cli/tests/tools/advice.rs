//! Tools that give advice, for a user who may not see everything.

use super::process::Server;
use super::{said, tool};

const OPEN: [&str; 2] = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
];

fn run(server: &Server, line: &str) -> String {
    let words: Vec<&str> = line.split(' ').collect();
    said(server, words[0], &words[1..])
}

/// Returns all that a tool prints which ends with 1.
#[track_caller]
fn refusal(server: &Server, line: &str) -> String {
    let words: Vec<&str> = line.split(' ').collect();
    let done = tool(server, words[0], &words[1..]).output().unwrap();
    let text = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
    assert_eq!(done.status.code(), Some(1), "{text}");
    text
}

/// Returns a broker with the only replica of `orders`, on which the user has these rights and no other.
fn server_with(rights: &str) -> Server {
    let server = Server::start_with(&OPEN);
    run(&server, "topics --create --topic orders --partitions 1");
    run(&server, &format!("acls --add --allow-principal User:ANONYMOUS --topic orders --operation {rights}"));
    server
}

#[test]
fn no_tool_takes_a_hidden_topic_for_none() {
    let server = server_with("Create");
    let text = refusal(&server, "safe-to-stop 1");
    assert!(text.contains("such as orders, cannot be checked: the user lacks Describe on the topic"), "{text}");
    assert!(text.contains("it is unknown whether broker 1 may be stopped"), "{text}");
    assert!(run(&server, "balance --sample-seconds 0").contains("It is unknown whether the cluster is balanced."));
    assert!(run(&server, "balance --cancel").contains("Other topics may still have some."));
    assert!(refusal(&server, "drain 1 --dry-run --sample-seconds 0").contains("still has orders-0"));
    assert!(refusal(&server, "explain orders-0").contains("that this user may describe"));
}

#[test]
fn no_tool_takes_hidden_settings_for_defaults() {
    let server = server_with("Describe");
    assert!(refusal(&server, "safe-to-stop 1").contains("min.insync.replicas of orders cannot be checked"));
    refusal(&server, "topics --describe --under-min-isr-partitions");
    assert!(run(&server, "topics --describe").contains("Topic: orders"));
}

#[test]
fn safe_to_stop_needs_a_node_that_exists_and_the_right_to_see_it() {
    let server = Server::start_with(&OPEN);
    assert_eq!(run(&server, "safe-to-stop 1"), "broker 1 may be stopped\n");
    assert!(refusal(&server, "safe-to-stop 2").contains("the cluster has no node 2"));
    run(&server, "acls --add --allow-principal User:ANONYMOUS --cluster --operation ClusterAction");
    let text = refusal(&server, "safe-to-stop 1");
    assert!(text.contains("the quorum cannot be checked: the user lacks Describe on the cluster"), "{text}");
}

#[test]
fn replication_factor_is_checked_before_anything_changes() {
    let server = Server::start_with(&[]);
    run(&server, "topics --create --topic orders --partitions 1");
    assert!(refusal(&server, "topics --alter --topic orders --replication-factor 0").contains("between 1 and"));
    assert!(refusal(&server, "topics --alter --topic orders --replication-factor 2").contains("Add a broker first"));
    assert!(run(&server, "topics --alter --topic orders --replication-factor 1").ends_with("has 1 replica.\n"));
}
