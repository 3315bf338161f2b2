use super::config::{self, Configs, TargetState};
use super::offsets::SourceOffsets;
use super::status::{JobState, Statuses};
use super::{Entry, Image, Job, Stamp, offsets_file};
use serde_json::json;

const CONNECTOR: &str = r#"connector-a-1 {"properties":{"file":"x","unset":null}}"#;
const CHANGED: &str = r#"connector-a-1 {"properties":{"file":"y"}}"#;
const TASK: &str = r#"task-a-1-0 {"properties":{"file":"x","task.class":"T"}}"#;
const COMMIT: &str = r#"commit-a-1 {"tasks":1}"#;
const FENCING: &str = r#"tasks-fencing-a-1 {"task-count":3}"#;

/// Reads `key value`, or `key` as a tombstone.
fn entry(line: &str) -> Entry {
    match line.split_once(' ') {
        Some((key, value)) => Entry { key: key.into(), value: Some(value.into()) },
        None => Entry::tombstone(line),
    }
}

fn image<T: Image>(lines: &[&str]) -> T {
    let mut image = T::default();
    for (offset, line) in (0..).zip(lines) {
        image.apply(&entry(line), Stamp { timestamp: 0, offset }).unwrap();
    }
    image
}

/// Returns the number of tasks and whether they may run.
fn tasks(lines: &[&str]) -> (u32, bool) {
    let tasks = &image::<Configs>(lines).connectors["a-1"].tasks;
    (tasks.count(), tasks.is_current)
}

#[test]
fn tasks_count_only_as_a_complete_committed_set() {
    assert_eq!(tasks(&[CONNECTOR, TASK]), (0, false));
    assert_eq!(tasks(&[CONNECTOR, TASK, COMMIT]), (1, true));
    assert_eq!(tasks(&[CONNECTOR, TASK, r#"commit-a-1 {"tasks":4000000000}"#]), (0, false));
}

#[test]
fn tasks_do_not_run_with_a_config_that_they_were_not_made_for() {
    assert_eq!(tasks(&[CONNECTOR, TASK, COMMIT, CONNECTOR]), (1, true));
    assert_eq!(tasks(&[CONNECTOR, TASK, COMMIT, CHANGED]), (1, false));
    assert_eq!(tasks(&[CONNECTOR, TASK, COMMIT, "connector-a-1", CONNECTOR]), (0, false));
}

#[test]
fn compaction_does_not_change_which_tasks_run() {
    assert_eq!(tasks(&[TASK, COMMIT, CONNECTOR]), (1, true));
    assert_eq!(tasks(&[TASK, COMMIT, CHANGED]), (0, false));
}

#[test]
fn producers_of_a_deleted_connector_are_still_to_be_fenced() {
    assert!(image::<Configs>(&[CONNECTOR, TASK, COMMIT, FENCING]).is_fenced("a-1"));
    let configs: Configs = image(&[CONNECTOR, TASK, COMMIT, FENCING, "connector-a-1", CONNECTOR, TASK, COMMIT]);
    assert_eq!((configs.is_fenced("a-1"), configs.producers("a-1")), (false, 3));
}

#[test]
fn stopped_is_paused_for_older_workers() {
    let stopped = r#"target-state-a {"state":"PAUSED","state.v2":"STOPPED"}"#;
    assert_eq!(config::target_entry("a", TargetState::Stopped), entry(stopped));
    assert_eq!(image::<Configs>(&[stopped]).target("a"), TargetState::Stopped);
    assert_eq!(image::<Configs>(&[r#"target-state-a {"state":"PAUSED"}"#]).target("a"), TargetState::Paused);
}

#[test]
fn malformed_records_change_nothing() {
    let mut configs: Configs = image(&[CONNECTOR, TASK, COMMIT]);
    for line in
        ["connector-a-1 {", "connector-a-1 []", r#"commit-a-1 {"tasks":-1}"#, "task-a {}", "session-key", "x {}"]
    {
        assert_eq!(configs.apply(&entry(line), Stamp::default()), None, "{line}");
    }
    assert!(configs.has(&Job::task("a-1", 0)));
}

#[test]
fn status_of_an_older_worker_has_no_version() {
    let task = r#"status-task-a-1-2 {"state":"FAILED","trace":"t","worker_id":"w:1","generation":3}"#;
    let statuses: Statuses = image(&[task, "status-topic-t:connector-a:b {}"]);
    assert_eq!(statuses.jobs[&Job::task("a-1", 2)].state, JobState::Failed);
    assert_eq!(statuses.topic_tombstones("a:b"), [entry("status-topic-t:connector-a:b")]);
}

#[test]
fn newest_spelling_of_a_partition_counts_and_a_write_deletes_the_other() {
    let offsets: SourceOffsets = image(&[r#"["c",{"a":1,"b":2}] {"at":1}"#, r#"["c",{"b":2,"a":1}] {"at":2}"#]);
    let partition = json!({"a": 1, "b": 2});
    assert_eq!(offsets.get("c", &partition), Some(json!({"at": 2})));
    let written = [r#"["c",{"a":1,"b":2}] {"at":3}"#, r#"["c",{"b":2,"a":1}]"#].map(entry);
    assert_eq!(offsets.entries("c", &partition, Some(&json!({"at": 3}))), written);
}

#[test]
fn offsets_file_is_read_whole_or_not_at_all() {
    let offsets: SourceOffsets = image(&[r#"["c",{"a":1}] {"at":1}"#, r#"["c",{"a":2}] {"at":2}"#]);
    let bytes = offsets_file::encode(&offsets);
    assert_eq!(offsets_file::decode(&bytes).unwrap().all("c"), offsets.all("c"));
    assert!((1..bytes.len()).all(|end| offsets_file::decode(&bytes[..end]).is_none()));
}
