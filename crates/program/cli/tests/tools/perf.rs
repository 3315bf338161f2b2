//! Performance and verifiable tools, and what console tools do with settings, deserializers and formatters.

use super::process::Server;
use super::{said, tool};
use std::io::Write;
use std::process::Stdio;

#[test]
fn as_many_records_are_read_as_were_sent() {
    let server = Server::start_with(&["group.initial.rebalance.delay.ms=0"]);
    said(&server, "topics", &["--create", "--topic", "perf", "--partitions", "3"]);
    let arguments = ["--topic", "perf", "--num-records", "5000", "--record-size", "100", "--throughput", "-1"];
    let sent = said(&server, "producer-perf-test", &arguments);
    assert!(sent.lines().last().unwrap().starts_with("5000 records sent, "), "{sent}");
    let read = said(&server, "consumer-perf-test", &["--topic", "perf", "--num-records", "5000"]);
    let figures: Vec<&str> = read.lines().last().unwrap().split(", ").collect();
    assert_eq!((figures.len(), figures[4]), (10, "5000"), "{read}");
    let latency = ["--topic", "perf", "--num-records", "20", "--producer-acks", "all", "--record-size", "10"];
    let latency = said(&server, "e2e-latency", &latency);
    assert!(latency.contains("Avg latency: ") && latency.contains("Percentiles: 50th = "), "{latency}");
    assert!(server.stop(), "it stops cleanly");
}

/// The events of a name, in their order.
fn events(output: &str, name: &str) -> Vec<serde_json::Value> {
    let events = output.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    events.filter(|event| event["name"] == name).collect()
}

#[test]
fn a_verifiable_consumer_commits_what_a_verifiable_producer_had_acknowledged() {
    let server = Server::start_with(&["group.initial.rebalance.delay.ms=0"]);
    said(&server, "topics", &["--create", "--topic", "numbers", "--partitions", "1"]);
    let produced = said(&server, "verifiable-producer", &["--topic", "numbers", "--max-messages", "300"]);
    let offsets: Vec<i64> =
        events(&produced, "producer_send_success").iter().filter_map(|event| event["offset"].as_i64()).collect();
    assert_eq!(offsets, (0..300).collect::<Vec<i64>>());
    assert_eq!(events(&produced, "tool_data")[0]["acked"], 300);
    let arguments = ["--topic", "numbers", "--group-id", "readers", "--max-messages", "300"];
    let consumed = said(&server, "verifiable-consumer", &arguments);
    let committed = events(&consumed, "offsets_committed");
    assert_eq!(committed.last().unwrap()["offsets"][0]["offset"], 300, "{consumed}");
    for name in ["partitions_assigned", "partitions_revoked", "shutdown_complete"] {
        assert_eq!(events(&consumed, name).len(), 1, "{name} in {consumed}");
    }
    let table = said(&server, "consumer-groups", &["--describe", "--group", "readers"]);
    assert!(table.lines().any(|line| line.split_whitespace().nth(3) == Some("300")), "{table}");
}

#[test]
fn console_tools_take_kafkas_classes_and_settings() {
    let server = Server::start_with(&[]);
    said(&server, "topics", &["--create", "--topic", "counts", "--partitions", "1"]);
    let arguments = [
        ["--topic", "counts"],
        ["--producer-property", "linger.ms=0"],
        ["--line-reader", "org.apache.kafka.tools.LineMessageReader"],
        ["--request-required-acks", "1"],
    ];
    let mut child = tool(&server, "console-producer", &arguments.concat()).stdin(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(b"eight by\nfour\n").unwrap();
    assert!(child.wait().unwrap().success());
    let read = |extra: &[&str]| {
        let arguments = ["--topic", "counts", "--from-beginning", "--max-messages", "2", "--partition", "0"];
        let deserializer = ["--value-deserializer", "org.apache.kafka.common.serialization.LongDeserializer"];
        tool(&server, "console-consumer", &[&arguments[..], &deserializer, extra].concat()).output().unwrap()
    };
    let refused = read(&[]);
    let number = format!("{}\n", i64::from_be_bytes(*b"eight by"));
    assert_eq!(String::from_utf8(refused.stdout).unwrap(), number, "the first can be read as a number");
    assert_eq!(refused.status.code(), Some(1));
    assert!(String::from_utf8(refused.stderr).unwrap().contains("LongDeserializer is not 8"));
    let skipped = read(&["--skip-message-on-error"]);
    assert_eq!((skipped.status.code(), String::from_utf8(skipped.stdout).unwrap()), (Some(0), number));
}

#[test]
fn producer_perf_test_commits_transactions() {
    let server = Server::start_with(&["transaction.state.log.num.partitions=1"]);
    let run = |name, line: &str| said(&server, name, &line.split(' ').collect::<Vec<_>>());
    for how in ["--transaction-duration-ms 1", "--transactional-id flag", "--command-property transactional.id=setting"]
    {
        let sent =
            run("producer-perf-test", &format!("--topic a --num-records 10 --record-size 5 --throughput 100 {how}"));
        assert!(sent.lines().last().unwrap().starts_with("10 records sent, "), "{sent}");
    }
    let committed = "--topic a --from-beginning --isolation-level read_committed --max-messages 30 --timeout-ms 60000";
    assert_eq!(run("console-consumer", committed).lines().count(), 30);
    let listed = run("transactions", "list");
    assert!(["performance-producer-", "flag", "setting"].iter().all(|id| listed.contains(id)), "{listed}");
}
