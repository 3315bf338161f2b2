//! One attempt at a point, as numbers: which partitions are copied how far, and what a break in a copy leads to.

use super::cut::{EndReads, TransactionWatch};
use super::survey::Survey;
use super::task::{Phase, Task};
use crate::archive::catalog::offsets_of;
use crate::format::role::Role;
use crate::format::state::{Base, Cursor, State, TopicCopy};
use crate::settings::RETENTION_MS;
use ottla_client::TopicPartition;
use ottla_client::admin::LeaderDoubt;
use ottla_mirror::inventory::{Inventory, Topic};
use ottla_mirror::status::listed;
use std::collections::BTreeMap;

/// Kafka Streams deletes the records of these topics as soon as it has processed them.
const PURGED: &str = "-repartition";

/// The copies for one survey.
pub(super) struct Attempt {
    pub(super) began_ms: i64,
    pub(super) inventory: Inventory,
    /// One for each partition of the inventory, in its order.
    pub(super) tasks: Vec<Task>,
    /// Something has happened that the order of the survey does not cover, so a further attempt makes a better point.
    pub(super) is_disturbed: bool,
    /// The partitions whose leaders may have successors with more records.
    pub(super) doubts: BTreeMap<TopicPartition, LeaderDoubt>,
    pub(super) reads: EndReads,
    /// The offsets that the source has deleted before they were copied.
    missed: Vec<String>,
}

impl Attempt {
    /// Plans the copies. The last point was current at `current_ms`.
    pub(super) fn plan(state: &mut State, survey: Survey, current_ms: i64) -> Attempt {
        let Survey { began_ms, inventory, leaders, reads, .. } = survey;
        state.copies.retain(|name, copy| inventory.topics.get(name).is_some_and(|topic| is_copy_of(copy, topic)));
        let mut tasks = Vec::new();
        for (name, topic) in &inventory.topics {
            for (index, partition) in topic.partitions.iter().enumerate() {
                let mut task = task(state, name, topic, index, began_ms);
                task.is_stale = is_stale(state, &task, topic, current_ms..began_ms);
                let first_end = reads.ends.get(&task.place()).and_then(|ends| ends.first());
                task.watch = first_end.map(|from| TransactionWatch { from: *from, parts: Vec::new() });
                match leaders.get(&task.place()).zip(partition.start.and(partition.end)) {
                    Some((led, target)) => {
                        task = Task { leader: led.leader.0, epoch: led.leader_epoch.0, target, ..task }
                    }
                    None => task.phase = Phase::Failed("no leader serves it".to_owned()),
                }
                tasks.push(task);
            }
        }
        let starts: Vec<i64> = inventory.partitions().map(|(_, partition)| partition.start.unwrap_or(0)).collect();
        let doubts = leaders.into_iter().filter_map(|(place, end)| Some((place, end.doubt?))).collect();
        let mut attempt =
            Attempt { began_ms, inventory, tasks, doubts, reads, is_disturbed: false, missed: Vec::new() };
        for (index, start) in starts.into_iter().enumerate() {
            if attempt.tasks[index].phase == Phase::Done {
                attempt.begin_at(index, start);
            }
        }
        attempt
    }

    /// Follows the source's log start, and lets the task go on.
    fn begin_at(&mut self, index: usize, start: i64) {
        let task = &mut self.tasks[index];
        let place = task.place();
        let cursor = &mut task.cursor;
        let deleted = cursor.start..start;
        if !deleted.is_empty() {
            // The group may have processed those records after its position was read, with output beyond the ends.
            let mut positions = self.inventory.groups.values().filter_map(|group| group.offsets.get(&place));
            self.is_disturbed |= positions.any(|position| deleted.contains(&position.offset));
            cursor.start = start;
        }
        if start > cursor.end {
            if cursor.base.is_some() && !task.topic.ends_with(PURGED) {
                self.missed.push(offsets_of(&place, &(cursor.end..start)));
            }
            *cursor = Cursor { end: start, last: None, ..*cursor };
        }
        task.target = task.target.max(start);
        task.begin();
    }

    /// Returns the partitions whose tasks need the source's log start to go on.
    pub(super) fn broken(&self) -> Vec<TopicPartition> {
        self.tasks.iter().filter(|task| task.is_broken()).map(Task::place).collect()
    }

    /// Lets the broken tasks go on behind a gap, or in a new history.
    pub(super) fn mend(&mut self, state: &mut State, start_of: &dyn Fn(&TopicPartition) -> Option<i64>) {
        let mut truncated = Vec::new();
        for index in 0..self.tasks.len() {
            let task = &mut self.tasks[index];
            if !task.is_broken() {
                continue;
            }
            if let Some(doubt) = self.doubts.get(&task.place()) {
                task.phase = Phase::Failed(format!("its log does not continue the copy, and {doubt}"));
                continue;
            }
            let is_gap = |start: &i64| task.phase == Phase::OutOfRange && *start > task.cursor.end;
            let Some(start) = start_of(&task.place()).filter(|start| is_gap(start) || !task.is_renewed) else {
                task.phase = Phase::Failed("its log has changed during the copy".to_owned());
                continue;
            };
            if !is_gap(&start) {
                truncated.extend((task.phase != Phase::MissedTombstones).then(|| task.place()));
                task.cursor = state.new_cursor();
                task.watch.iter_mut().for_each(|watch| watch.parts.clear());
                task.is_stale = false;
                task.is_renewed = true;
                self.is_disturbed = true;
            }
            self.begin_at(index, start);
        }
        if !truncated.is_empty() {
            state.record(
                self.began_ms,
                format!("The cluster has lost records of {}. Only earlier points have them.", listed(truncated)),
            );
        }
    }

    /// Takes the cursors into the state, which has the packs of their batches.
    pub(super) fn store(&mut self, state: &mut State) {
        for tasks in self.tasks.chunk_by_mut(|one, other| one.topic == other.topic) {
            for task in tasks.iter_mut().filter(|task| task.phase == Phase::Done) {
                task.cursor.base.get_or_insert(Base { bytes: task.cursor.bytes, time_ms: self.began_ms });
                self.is_disturbed |= task.is_raised;
            }
            let copy =
                TopicCopy { id: tasks[0].topic_id.clone(), cursors: tasks.iter().map(|task| task.cursor).collect() };
            let role = copy.role();
            let former = state.copies.insert(tasks[0].topic.clone(), copy);
            self.is_disturbed |= role != former.map_or(Role::Records, |former| former.role());
        }
        if !self.missed.is_empty() {
            let missed = listed(std::mem::take(&mut self.missed));
            state.record(
                self.began_ms,
                format!("No point has {missed}, which the cluster deleted before they were copied."),
            );
        }
    }

    /// Returns the offsets that the open tasks have yet to copy.
    pub(super) fn offsets_left(&self) -> u64 {
        self.tasks
            .iter()
            .filter(|task| task.is_open())
            .map(|task| (task.target - task.cursor.end).max(0).unsigned_abs())
            .sum()
    }
}

fn is_copy_of(copy: &TopicCopy, topic: &Topic) -> bool {
    copy.id == topic.id.to_string()
}

fn setting<'a>(topic: &'a Topic, name: &str) -> Option<&'a String> {
    topic.settings.as_ref()?.effective.get(name)
}

/// Returns a task with the cursor of a partition. A compacted one gets a new base once its copy has doubled, but at most
/// twice within the retention, because the former base stays for that long.
fn task(state: &mut State, name: &str, topic: &Topic, index: usize, now_ms: i64) -> Task {
    let is_compacted = setting(topic, "cleanup.policy").is_some_and(|policy| policy.contains("compact"));
    let retention_ms = state.kept_ms().unwrap_or(RETENTION_MS);
    let is_worn = |cursor: &Cursor| {
        is_compacted
            && cursor.base.is_some_and(|base| cursor.bytes > 2 * base.bytes && now_ms - base.time_ms > retention_ms / 2)
    };
    let cursor = match state.copies.get(name).and_then(|copy| copy.cursors.get(index)).copied() {
        Some(cursor) if !is_worn(&cursor) => cursor,
        former => Cursor { role: former.and_then(|former| former.role), ..state.new_cursor() },
    };
    Task {
        topic: name.to_owned(),
        topic_id: topic.id.to_string(),
        partition: index as i32,
        is_compacted,
        cursor,
        ..Task::default()
    }
}

/// Returns since when the partition of a task was behind in the last point.
fn behind_since_ms(state: &State, task: &Task) -> Option<i64> {
    state.point.as_ref()?.topics.get(&task.topic)?.spans.get(task.partition as usize)?.behind_since_ms
}

/// `pause` is the time since the last point was current.
fn is_stale(state: &State, task: &Task, topic: &Topic, pause: std::ops::Range<i64>) -> bool {
    let current_ms = behind_since_ms(state, task).unwrap_or(pause.start);
    let current_ms = current_ms.max(task.cursor.base.map_or(0, |base| base.time_ms));
    let kept_ms = setting(topic, "delete.retention.ms").and_then(|text| text.parse::<i64>().ok());
    task.is_compacted && task.cursor.last.is_some() && kept_ms.is_some_and(|kept| pause.end - current_ms > kept)
}
