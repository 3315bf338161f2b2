//! Readers that stop early, as `head` does, and wrong input: a tool ends with an exit code and a text, never by a panic.

use super::process::Server;
use super::{order, said, tool};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

/// What a tool says on standard error and its exit code, when nobody reads the rest of its output after the first line.
fn cut_short(mut command: Command) -> (Option<i32>, String) {
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut first = String::new();
    BufReader::with_capacity(1, child.stdout.take().unwrap()).read_line(&mut first).unwrap();
    let done = child.wait_with_output().unwrap();
    (done.status.code(), String::from_utf8(done.stderr).unwrap())
}

#[test]
fn a_reader_that_stops_early_ends_a_tool_well() {
    let server = Server::start_with(&[]);
    for number in 0..4 {
        said(&server, "topics", &["--create", "--topic", &format!("topic-{number}"), "--partitions", "100"]);
    }
    let (code, complaints) = cut_short(tool(&server, "topics", &["--describe"]));
    assert_eq!((code, complaints.as_str()), (Some(0), ""));
}

#[test]
fn a_verdict_keeps_its_exit_code_without_a_reader() {
    let server = Server::start_with(&[]);
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let status = tool(&server, "health", &["--connect-status-topic", "missing"]).stdout(writer).status().unwrap();
    assert!(!status.success());
}

#[test]
fn a_consumer_whose_reader_stops_early_leaves_its_group_and_commits_nothing_that_was_not_shown() {
    let server = Server::start_with(&["group.initial.rebalance.delay.ms=0"]);
    said(&server, "topics", &["--create", "--topic", "orders", "--partitions", "1"]);
    order(&server, 0..20_000);
    let arguments = ["--topic", "orders", "--group", "billing", "--from-beginning"];
    let (code, complaints) = cut_short(tool(&server, "console-consumer", &arguments));
    assert_eq!(code, Some(0), "{complaints}");
    let members = said(&server, "consumer-groups", &["--describe", "--group", "billing", "--members"]);
    assert!(!members.contains("console-consumer-"), "it has left: {members}");
    let table = said(&server, "consumer-groups", &["--describe", "--group", "billing"]);
    let committed = table.lines().find_map(|line| line.strip_prefix("billing")?.split_whitespace().nth(2));
    assert!(
        [None, Some("0")].contains(&committed),
        "the records that came with the first line were not shown: {table}"
    );
}

#[test]
fn a_consumer_ends_with_its_reader_although_no_further_record_comes() {
    let server = Server::start_with(&[]);
    said(&server, "topics", &["--create", "--topic", "orders", "--partitions", "1"]);
    order(&server, 0..2);
    let (code, complaints) = cut_short(tool(&server, "console-consumer", &["--topic", "orders", "--from-beginning"]));
    assert_eq!(code, Some(0), "{complaints}");
}

#[test]
fn a_link_named_after_a_script_without_a_tool_starts_no_broker() {
    let dir = tempfile::tempdir().unwrap();
    let link = dir.path().join("kafka-no-such-tool.sh");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_ottla"), &link).unwrap();
    let done = Command::new(&link).current_dir(&dir).output().unwrap();
    assert_eq!(done.status.code(), Some(1));
    let said = String::from_utf8(done.stderr).unwrap();
    assert!(said.starts_with("kafka-no-such-tool.sh is a link to ottla"), "{said}");
    assert_eq!(std::fs::read_dir(&dir).unwrap().count(), 1, "no data directory was made");
}

#[test]
fn the_stop_script_ends_the_broker_that_it_names() {
    // No other broker of this user has the number, so that none but the test's own can be meant.
    let (own, other) = (1_000_000_000 + std::process::id(), 1_500_000_000 + std::process::id());
    let server = Server::start_with(&[&format!("node.id={own}")]);
    let stop = |id: u32| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        assert!(command.args(["server-stop", &format!("--node-id={id}")]).status().unwrap().success());
    };
    stop(other);
    said(&server, "topics", &["--list"]);
    stop(own);
    assert!(server.ends(), "it stops cleanly");
}

#[test]
fn wrong_input_is_named() {
    let said = |arguments: &[&str]| {
        let done = Command::new(env!("CARGO_BIN_EXE_ottla")).args(arguments).output().unwrap();
        assert_eq!(done.status.code(), Some(1));
        String::from_utf8(done.stderr).unwrap()
    };
    let address = said(&["topics", "--list", "--bootstrap-server", "localhost"]);
    assert!(address.contains("\"localhost\" is not of the form host:port"), "{address}");
    let file = said(&["dump-log", "--files", "/no/such/file.log"]);
    assert!(file.contains("/no/such/file.log: No such file"), "{file}");
}
