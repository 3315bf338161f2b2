//! Administrative tools as a user types them, by their own names and by those of Kafka's scripts.

use super::process::Server;
use super::{said, tool};
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

#[test]
fn a_setting_is_altered_and_shown_with_its_source() {
    let server = Server::start_with(&[]);
    said(&server, "topics", &["--create", "--topic", "orders", "--partitions", "1"]);
    let altered = said(&server, "configs", &["--alter", "--topic", "orders", "--add-config", "retention.ms=5000"]);
    assert_eq!(altered, "Completed updating config for topic orders.\n");
    let shown = said(&server, "configs", &["--describe", "--entity-type", "topics", "--entity-name", "orders"]);
    let setting = "  retention.ms=5000 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=5000";
    assert!(shown.starts_with("Dynamic configs for topic orders are:\n"), "{shown}");
    assert!(shown.contains(setting), "{shown}");
    said(&server, "configs", &["--alter", "--topic", "orders", "--delete-config", "retention.ms"]);
    let shown = said(&server, "configs", &["--describe", "--topic", "orders"]);
    assert_eq!(shown, "Dynamic configs for topic orders are:\n");
}

#[test]
fn topics_refuses_to_alter_settings_and_names_the_command_that_does() {
    let server = Server::start_with(&[]);
    let arguments = ["--alter", "--topic", "orders", "--config", "retention.ms=5000"];
    let done = tool(&server, "topics", &arguments).output().unwrap();
    assert_eq!(done.status.code(), Some(1));
    let refusal = String::from_utf8(done.stderr).unwrap();
    let command = refusal.lines().last().unwrap();
    said(&server, "topics", &["--create", "--topic", "orders", "--partitions", "1"]);
    let mut words = command.split(' ');
    assert_eq!(words.next(), Some("ottla"));
    let done = Command::new(env!("CARGO_BIN_EXE_ottla")).args(words).stdin(Stdio::null()).output().unwrap();
    assert_eq!(String::from_utf8(done.stdout).unwrap(), "Completed updating config for topic orders.\n");
}

#[test]
fn a_link_with_the_name_of_a_script_is_that_tool() {
    let server = Server::start_with(&[]);
    let folder = tempfile::tempdir().unwrap();
    let link = folder.path().join("kafka-cluster.sh");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_ottla"), &link).unwrap();
    let address = server.address.to_string();
    let done = Command::new(link).args(["cluster-id", "--bootstrap-server", &address]).output().unwrap();
    let id = String::from_utf8(done.stdout).unwrap();
    assert!(id.starts_with("Cluster ID: "), "{id}");
    assert_eq!(said(&server, "cluster", &["cluster-id"]), id);
}

#[test]
fn skipped_partition_fails_get_offsets_except_under_the_name_of_the_script() {
    let ottla = env!("CARGO_BIN_EXE_ottla");
    // The cluster ends with its input.
    let mut cluster =
        Command::new(ottla).arg("--temporary").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let fault = r#"{"command": "fail", "api": "ListOffsets", "error": "CORRUPT_MESSAGE", "times": null}"#;
    writeln!(cluster.stdin.as_ref().unwrap(), "{fault}").unwrap();
    let mut replies = BufReader::new(cluster.stdout.take().unwrap()).lines().map(Result::unwrap);
    let addresses: serde_json::Value = serde_json::from_str(&replies.next().unwrap()).unwrap();
    assert!(replies.next().unwrap().starts_with(r#"{"fault""#));
    let arguments = ["--bootstrap-server", addresses["bootstrap_servers"].as_str().unwrap(), "--topic", "orders"];
    assert!(Command::new(ottla).args(["topics", "--create"]).args(arguments).output().unwrap().status.success());
    let own = Command::new(ottla).arg("get-offsets").args(arguments).output().unwrap();
    assert!(String::from_utf8_lossy(&own.stderr).starts_with("Skip getting offsets for topic-partition orders-0"));
    let folder = tempfile::tempdir().unwrap();
    let link = folder.path().join("kafka-get-offsets.sh");
    std::os::unix::fs::symlink(ottla, &link).unwrap();
    let script = Command::new(link).args(arguments).output().unwrap();
    assert_eq!([own.status.code(), script.status.code()], [Some(1), Some(0)]);
    cluster.wait().unwrap();
}

#[test]
fn records_are_deleted_below_the_offset_of_a_file() {
    let server = Server::start_with(&[]);
    said(&server, "topics", &["--create", "--topic", "orders", "--partitions", "1"]);
    super::order(&server, 0..5);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("offsets.json");
    std::fs::write(&file, r#"{"partitions":[{"topic":"orders","partition":0,"offset":3}],"version":1}"#).unwrap();
    let deleted = said(&server, "delete-records", &["--offset-json-file", file.to_str().unwrap()]);
    assert_eq!(deleted.lines().last(), Some("partition: orders-0\tlow_watermark: 3"));
    let missing = r#"{"partitions":[{"topic":"nobody","partition":0,"offset":3}],"version":1}"#;
    std::fs::write(&file, missing).unwrap();
    let deleted = said(&server, "delete-records", &["--offset-json-file", file.to_str().unwrap()]);
    assert!(deleted.contains("partition: nobody-0\terror: org.apache.kafka.common.errors.Unknown"), "{deleted}");
}
