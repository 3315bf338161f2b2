//! State on disk counts only for the changelog from which it was made.

use super::{copy, word_counts};
use crate::{Running, Streams};
use ottla_client::{Client, NewRecord, Wait};
use ottla_testing::Node;
use std::path::Path;
use std::sync::atomic::Ordering;
use tempfile::TempDir;

const BROKER: &[(&str, &str)] = &[
    ("group.initial.rebalance.delay.ms", "0"),
    ("offsets.topic.num.partitions", "1"),
    ("offsets.topic.replication.factor", "1"),
];

/// Says words to an instance with a state directory. Returns the count of "a", and how many records the instance has restored.
fn run(node: &Node, state: &Path, words: &str) -> (Option<i64>, u64) {
    let address = node.address.to_string();
    let host = node.runtime.as_ref().unwrap().host();
    let client = Client::config().host(host).set("bootstrap.servers", &address).connect().wait().unwrap();
    let producer = client.producer().start().wait().unwrap();
    producer.send(NewRecord::to("word-counts").value(0i64)).wait().unwrap();
    let last = format!("last-{}", producer.send(NewRecord::to("lines").value(words)).wait().unwrap().offset.unwrap());
    producer.send(NewRecord::to("lines").value(last.as_str())).wait().unwrap();
    let streams = Streams::new("app", word_counts()).bootstrap(&address).set("commit.interval.ms", 10);
    let running: Running = streams.set("state.dir", state.display()).start().unwrap();
    let counts = running.store::<String, i64>("counts").unwrap();
    super::wait_until(&Some(1), || counts.get(&last));
    let found = (counts.committed(), running.shared.restored.load(Ordering::Relaxed));
    super::wait_until(&Some(1), || found.0.get(&last));
    let count = found.0.get(&"a".to_owned()).unwrap();
    running.close().unwrap();
    (count, found.1)
}

#[test]
fn state_is_kept_through_a_change_of_leader() {
    let state = TempDir::new().unwrap();
    let mut node = Node::start(BROKER);
    for count in 1..4 {
        assert_eq!(run(&node, state.path(), "a"), (Some(count), 0));
        node = Node::start_in(node.stop(), BROKER);
    }
}

#[test]
fn state_is_dropped_if_its_changelog_was_truncated_and_has_grown_again() {
    let [stale, other, backup] = [(); 3].map(|()| TempDir::new().unwrap());
    let node = Node::start(BROKER);
    run(&node, stale.path(), "a");
    copy(node.dir.path(), backup.path());
    assert_eq!(run(&node, stale.path(), "a a a").0, Some(4));
    drop(node);
    let node = Node::start_in(backup, BROKER);
    run(&node, other.path(), "b c d e f g");
    assert_eq!(run(&node, stale.path(), "a").0, Some(2));
}

#[test]
fn state_is_dropped_if_a_copy_of_the_brokers_has_other_changes_in_the_same_epoch() {
    for words in ["b c d e f g h", "b b b b b b b", "b c d"] {
        let [stale, other, backup] = [(); 3].map(|()| TempDir::new().unwrap());
        let node = Node::start(BROKER);
        run(&node, stale.path(), "a");
        let disks = node.stop();
        copy(disks.path(), backup.path());
        assert_eq!(run(&Node::start_in(disks, BROKER), stale.path(), "a a a").0, Some(4));
        let node = Node::start_in(backup, BROKER);
        (0..2).for_each(|_| _ = run(&node, other.path(), words));
        assert_eq!(run(&node, stale.path(), "a").0, Some(2), "{words}");
    }
}
