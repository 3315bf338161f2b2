//! Spreads the work of a connector over its tasks.
//!
//! A task's config names source partitions by a hash, because a partition may hold a value of a config provider.

use crate::{Done, Fault, Properties};
use ottla_host::CollectTree;
use serde_json::Value as Json;
use std::collections::BTreeMap;

const PARTITIONS: &str = "task.partitions";
/// Each task is a record in the config topic and a consumer.
const SINK_TASKS_MAX: usize = 10_000;
/// Each task repeats the config, and every worker holds all tasks in memory.
const SINK_TASKS_BYTES_MAX: usize = 64 << 20;

/// Returns the configs of a sink's tasks. They are equal, because the consumer group spreads the partitions.
pub(super) fn sink_tasks(base: Properties, tasks: usize) -> Done<Vec<Properties>> {
    if tasks > SINK_TASKS_MAX {
        return Err(Fault::Stuck(format!("tasks.max={tasks} is too large: a sink has at most {SINK_TASKS_MAX} tasks")));
    }
    let bytes: usize = base.iter().map(|(name, value)| size_of::<[String; 2]>() + name.len() + value.len()).sum();
    if bytes.saturating_mul(tasks) > SINK_TASKS_BYTES_MAX {
        return Err(Fault::Stuck(format!(
            "tasks.max={tasks} is too large: the configs of all tasks may have at most {SINK_TASKS_BYTES_MAX} bytes"
        )));
    }
    Ok(vec![base; tasks])
}

/// Returns the configs of a source's tasks. The order of the listing does not matter.
pub(super) fn spread(base: &Properties, listed: &[Json], tasks_max: usize) -> Vec<Properties> {
    let partitions = by_hash(listed);
    let tasks = tasks_max.min(partitions.len());
    let config = |task| {
        let hashes: Vec<&str> = partitions.keys().skip(task).step_by(tasks).map(String::as_str).collect();
        base.clone().into_iter().chain([(PARTITIONS.to_owned(), hashes.join(","))]).collect_tree()
    };
    (0..tasks).map(config).collect()
}

/// Returns the partitions of a task. If the configs name none, as Java's do, the first task reads all.
pub(super) fn select(id: u32, task: &Properties, listed: &[Json]) -> Done<Vec<Json>> {
    if let Some(other) = listed.iter().find(|partition| !partition.is_object()) {
        return Err(Fault::Stuck(format!("the connector lists the partition {other}, which must be a JSON object")));
    }
    let mut partitions = by_hash(listed);
    let Some(hashes) = task.get(PARTITIONS) else {
        return Ok(if id == 0 { partitions.into_values().cloned().collect() } else { Vec::new() });
    };
    let gone = || {
        Fault::Retry("the source no longer lists a partition of this task; its tasks are renewed each minute".into())
    };
    hashes.split(',').map(|hash| partitions.remove(hash).cloned().ok_or_else(gone)).collect()
}

fn by_hash(partitions: &[Json]) -> BTreeMap<String, &Json> {
    let hash = |mut partition: Json| {
        partition.sort_all_objects();
        format!("{:032x}", twox_hash::XxHash3_128::oneshot(partition.to_string().as_bytes()))
    };
    partitions.iter().map(|partition| (hash(partition.clone()), partition)).collect_tree()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_partition_has_one_task_whatever_the_order_of_the_listing() {
        let mut listed = [1, 2, 3, 4, 5, 5].map(|table| json!({"table": table}));
        let tasks = spread(&Properties::new(), &listed, 2);
        listed.reverse();
        assert_eq!(spread(&Properties::new(), &listed, 2), tasks);
        let [first, second] = [0, 1].map(|id| select(id, &tasks[id as usize], &listed).unwrap());
        assert_eq!((first.len(), second.len()), (3, 2));
        assert!(first.iter().all(|partition| !second.contains(partition)));
        assert_eq!(spread(&Properties::new(), &listed, 9).len(), 5);
    }

    #[test]
    fn large_config_is_not_copied_for_many_tasks() {
        let base = Properties::from([("topics".to_owned(), "t".repeat(1 << 20))]);
        assert_eq!([2, 100].map(|tasks| sink_tasks(base.clone(), tasks).is_ok()), [true, false]);
    }

    #[test]
    fn only_the_first_task_reads_with_configs_from_java() {
        assert_eq!([0, 1].map(|id| select(id, &Properties::new(), &[json!({})]).unwrap().len()), [1, 0]);
    }
}
