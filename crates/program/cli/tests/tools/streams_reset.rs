//! A Streams application is set back: its offsets move, its own topics go, and those of others stay.

use super::process::Server;
use super::{consume, order, read, said, tool, until_members};
use rustix::process::Signal;
use std::sync::mpsc::channel;

/// Exit code, standard output and standard error of the tool for the application `billing`.
fn reset(server: &Server, arguments: &[&str]) -> (Option<i32>, String, String) {
    let mut command = tool(server, "streams-application-reset", &["--application-id", "billing"]);
    let done = command.args(arguments).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (done.status.code(), text(done.stdout), text(done.stderr))
}

/// What the group `billing` has committed for the four partitions of `orders`.
fn committed(server: &Server) -> Vec<u32> {
    let table = said(server, "consumer-groups", &["--describe", "--group", "billing"]);
    let rows = table.lines().filter_map(|line| line.strip_prefix("billing")?.split_whitespace().nth(2)?.parse().ok());
    rows.collect()
}

#[test]
fn an_application_reads_its_input_again_without_its_former_topics() {
    let server = Server::start_with(&["group.initial.rebalance.delay.ms=0"]);
    for topic in ["orders", "billing-sums-changelog", "billing-sums", "other-sums-changelog"] {
        said(&server, "topics", &["--create", "--topic", topic, "--partitions", "4"]);
    }
    order(&server, 0..40);
    let (sender, lines) = channel();
    let mut consumer = consume(&server, "group.protocol=classic", 1, sender);
    until_members(&server, 1);
    read(&lines, 40);

    let (code, _, error) = reset(&server, &["--input-topics", "orders"]);
    assert_eq!(code, Some(1));
    assert!(error.contains("'billing' is still active") && error.contains("--force"), "{error}");
    assert!(consumer.ends_by(Signal::INT));
    assert_eq!(committed(&server).iter().sum::<u32>(), 40);

    let (code, plan, _) = reset(&server, &["--input-topics", "orders", "--dry-run"]);
    assert_eq!(code, Some(0));
    assert!(plan.contains("Topic: orders Partition: 3 Offset: 0"), "{plan}");
    assert!(plan.contains("Deleting inferred internal topics [billing-sums-changelog]"), "{plan}");
    assert_eq!(committed(&server).iter().sum::<u32>(), 40, "a dry run moves nothing");

    let (code, _, _) = reset(&server, &["--input-topics", "orders"]);
    assert_eq!((code, committed(&server)), (Some(0), vec![0; 4]));
    let left = said(&server, "topics", &["--list", "--exclude-internal"]);
    assert_eq!(left.lines().collect::<Vec<_>>(), ["billing-sums", "orders", "other-sums-changelog"]);

    let (code, _, _) = reset(&server, &["--input-topics", "orders", "--to-offset", "1000000"]);
    assert_eq!((code, committed(&server).iter().sum::<u32>()), (Some(0), 40), "no offset lies behind the end");
}

#[test]
fn what_a_reset_cannot_do_is_named() {
    let server = Server::start_with(&[]);
    let (code, output, _) = reset(&server, &["--input-topics", "no-such-topic"]);
    assert_eq!(code, Some(1));
    assert!(output.contains("Following input topics are not found, skipping them\nTopic: no-such-topic\n"), "{output}");
    let (code, _, error) = reset(&server, &["--internal-topics", "orders"]);
    assert_eq!(code, Some(1));
    assert!(error.contains("orders, which is no internal topic of the application"), "{error}");
    let (code, _, error) = reset(&server, &["--to-latest", "--to-earliest"]);
    assert_eq!(code, Some(1));
    assert!(error.contains("--to-earliest"), "{error}");
}

#[test]
fn members_that_are_left_over_can_be_removed() {
    let server = Server::start_with(&["group.initial.rebalance.delay.ms=0"]);
    said(&server, "topics", &["--create", "--topic", "orders", "--partitions", "4"]);
    let (sender, lines) = channel();
    let mut consumer = consume(&server, "session.timeout.ms=300000", 1, sender);
    until_members(&server, 1);
    assert!(!consumer.ends_by(Signal::KILL));
    drop(lines);
    let (code, output, error) = reset(&server, &["--input-topics", "orders", "--force"]);
    assert_eq!((code, error.as_str()), (Some(0), ""), "{output}");
    assert!(output.contains("Force deleting all active members in the group: billing"), "{output}");
}
