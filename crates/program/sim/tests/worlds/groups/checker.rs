//! What must hold of committed offsets, whoever owns their partitions.

use ottla_coordinator::group::Record;
use ottla_coordinator::group::streams::Role;
use ottla_messages::records::group::StreamsGroupCurrentMemberAssignmentValue as Current;
use ottla_wire::batch::{Batches, ValidBatch};
use std::collections::BTreeMap;

/// What was promised, and who may commit what.
#[derive(Default)]
pub(super) struct Checker {
    /// The highest offset that somebody was told is committed, by partition.
    told: BTreeMap<i32, i64>,
    /// What the members own as far as they know.
    pub(super) owned: BTreeMap<(u32, i32), ()>,
    pub(super) acknowledgements: u64,
    pub(super) failures: u64,
    pub(super) handovers: u64,
}

impl Checker {
    /// An offset is committed, as somebody was told.
    pub(super) fn told(&mut self, partition: i32, offset: i64) {
        let told = self.told.entry(partition).or_insert(-1);
        *told = offset.max(*told);
    }

    /// What a fetch that begins now must answer at least.
    pub(super) fn floor(&self, partition: i32) -> i64 {
        self.told.get(&partition).copied().unwrap_or(-1)
    }

    /// A fetch that began when `floor` was the least is answered.
    pub(super) fn fetched(&mut self, partition: i32, offset: i64, floor: i64) {
        assert!(offset >= floor, "partition {partition}: offset {floor} was committed, {offset} is fetched");
        self.told(partition, offset);
    }

    /// Looks through the whole log: a partition that has passed to another owner does not come back under the same
    /// lease, and its offset never goes back.
    pub(super) fn check_log(&mut self, log: &[u8]) {
        let mut last: BTreeMap<i32, (String, i64)> = BTreeMap::new();
        let mut past: BTreeMap<i32, Vec<String>> = BTreeMap::new();
        let mut handovers = 0;
        each_commit(log, |partition, offset, lease| {
            let (owner, before) = last.entry(partition).or_insert_with(|| (lease.to_owned(), -1));
            assert!(
                offset >= *before,
                "partition {partition}: {lease} moves the offset back from {before} to {offset}"
            );
            if owner != lease {
                let past = past.entry(partition).or_default();
                assert!(!past.iter().any(|one| one == lease), "partition {partition}: both {owner} and {lease} commit");
                past.push(std::mem::replace(owner, lease.to_owned()));
                handovers += 1;
            }
            *before = offset;
        });
        check_tasks(log);
        self.handovers = self.handovers.max(handovers);
        for (partition, told) in &self.told {
            let logged = last.get(partition).map_or(-1, |(_, offset)| *offset);
            assert!(logged >= *told, "partition {partition}: offset {told} was committed, the log ends with {logged}");
        }
    }
}

/// A member of a streams group gets a task only when no other runs it, and no other of its process has it in any role.
fn check_tasks(log: &[u8]) {
    let mut processes: BTreeMap<String, String> = BTreeMap::new();
    let mut held: BTreeMap<String, Vec<(i32, Role)>> = BTreeMap::new();
    each_record(log, |record| match record {
        Record::StreamsMember(key, Some(value)) => {
            drop(processes.insert(key.member_id.into(), value.process_id.into()))
        }
        Record::StreamsMemberCurrent(key, None) => drop(held.remove(&*key.member_id)),
        Record::StreamsMemberCurrent(key, Some(value)) => {
            let (member, own) = (key.member_id.into_owned(), tasks(&value));
            for (other, theirs) in held.iter().filter(|(other, _)| **other != member) {
                let is_sibling = processes[other] == processes[&member];
                let clashes = |(task, role): &&(i32, Role)| {
                    theirs
                        .iter()
                        .any(|(same, their)| same == task && (is_sibling || [*role, *their] == [Role::Active; 2]))
                };
                assert_eq!(own.iter().find(clashes), None, "{member} has a task that {other} has not released");
            }
            held.insert(member, own);
        }
        _ => {}
    });
}

/// Returns the tasks that a member has or may still run.
fn tasks(value: &Current<'_>) -> Vec<(i32, Role)> {
    let lists = [
        [&value.active_tasks, &value.active_tasks_pending_revocation],
        [&value.standby_tasks, &value.standby_tasks_pending_revocation],
        [&value.warmup_tasks, &value.warmup_tasks_pending_revocation],
    ];
    let mut tasks = Vec::new();
    for (role, lists) in Role::ALL.into_iter().zip(lists) {
        tasks.extend(lists.into_iter().flatten().flat_map(|list| &list.partitions).map(|task| (*task, role)));
    }
    tasks
}

fn each_commit(log: &[u8], mut visit: impl FnMut(i32, i64, &str)) {
    each_record(log, |record| {
        if let Record::Offset(key, Some(value)) = record {
            visit(key.partition, value.offset, &value.metadata);
        }
    });
}

fn each_record(log: &[u8], mut visit: impl FnMut(Record<'_>)) {
    for (_, batch) in Batches::new(log).map(|found| found.unwrap()) {
        let batch = ValidBatch::trusted(batch).unwrap();
        for record in batch.records(&mut Vec::new(), 1 << 20).unwrap() {
            let record = record.unwrap();
            Record::decode(record.key.unwrap(), record.value).unwrap().into_iter().for_each(&mut visit);
        }
    }
}
