//! Segments that this broker did not write as they are: in old message formats, or damaged.

use super::process::Server;
use super::{order, said};
use std::path::Path;
use std::process::Command;

/// A segment and its dump, both from Apache Kafka's classes; `Segment.java` there lists the records.
const LEGACY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../base/wire/tests/data/legacy");
const SEGMENT: &str = "00000000000000000000.log";

/// Writes `count` orders, changes their segment while the broker is stopped, and starts the broker again.
fn with_changed_segment(count: u32, change: impl FnOnce(&mut Vec<u8>)) -> Server {
    let server = Server::start_with(&[]);
    said(&server, "topics", &["--create", "--topic", "orders", "--partitions", "1", "--config", "retention.ms=-1"]);
    (0..count).for_each(|number| order(&server, number..number + 1));
    server.restart_after(|data| {
        let path = data.join("orders-0").join(SEGMENT);
        let mut bytes = std::fs::read(&path).unwrap_or_default();
        change(&mut bytes);
        std::fs::write(path, bytes).unwrap();
    })
}

fn consumed(server: &Server, from: &str, count: &str) -> String {
    let arguments = ["--topic", "orders", "--partition", "0", "--offset", from, "--max-messages", count];
    said(server, "console-consumer", &[&arguments[..], &["--timeout-ms", "60000"]].concat())
}

#[test]
fn dump_log_prints_old_messages_as_kafka_does() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    let done = command.current_dir(LEGACY).args(["dump-log", "--files", SEGMENT, "--print-data-log"]).output().unwrap();
    let expected = std::fs::read_to_string(Path::new(LEGACY).join("dump-4.3.txt")).unwrap();
    assert_eq!(String::from_utf8(done.stdout).unwrap(), expected);
}

#[test]
fn consumer_reads_from_inside_an_old_wrapper_into_new_batches() {
    let server = with_changed_segment(0, |bytes| *bytes = std::fs::read(Path::new(LEGACY).join(SEGMENT)).unwrap());
    order(&server, 0..1);
    let old: String = (4..28).chain([30]).map(|offset| format!("v{offset}\n")).collect();
    assert_eq!(consumed(&server, "4", "27"), old + "null\norder 0\n");
    assert_eq!(said(&server, "get-offsets", &["--topic", "orders", "--time", "1500000000019"]), "orders:0:19\n");
}

#[test]
fn kept_damage_is_logged_with_offsets_and_bytes() {
    let server = with_changed_segment(3, |bytes| bytes[76 + 16] = b'X');
    order(&server, 3..4);
    assert_eq!(consumed(&server, "3", "1"), "order 3\n");
    assert!(server.log().contains("position=76 bytes=152 first_offset=1 last_offset=2"), "{}", server.log());
}

#[test]
fn truncation_is_logged_with_offset_and_bytes() {
    let server = with_changed_segment(1, |bytes| bytes.extend([0; 9]));
    assert_eq!(consumed(&server, "0", "1"), "order 0\n");
    assert!(server.log().contains("first_offset=1 position=76 bytes=9"), "{}", server.log());
}
