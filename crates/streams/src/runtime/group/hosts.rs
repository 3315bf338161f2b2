//! Which instance has which task. The leader of a classic group tells it to all members with their assignments; in a streams group
//! the coordinator does.

use super::lags::ALL;
use crate::runtime::topics::TaskId;
use ottla_host::CollectTree;
use ottla_wire::DecodeError;
use ottla_wire::cursor::Cursor;
use ottla_wire::encoder::Encoder;
use parking_lot::RwLock;
use std::collections::{BTreeMap, BTreeSet};

/// Oldest version whose members read both messages. Version 2 has offsets behind the instances, which version 1 leaves unread, so
/// that members of both versions understand each other.
const VERSION: u8 = 1;
/// Last byte of a message if all instances have to stop.
const STOP: u8 = 1;
/// Bytes of a task at least.
const TASK_BYTES: usize = 2;
/// Bytes of an instance at least.
const INSTANCE_BYTES: usize = 4;

/// A process that runs tasks.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(in crate::runtime) struct Instance {
    pub(in crate::runtime) process: String,
    /// Its `application.server`; empty if it has none.
    pub(in crate::runtime) server: String,
    pub(in crate::runtime) tasks: BTreeSet<TaskId>,
    /// Tasks of others whose changelogs it follows.
    pub(in crate::runtime) standbys: BTreeSet<TaskId>,
    /// Up to where in their changelogs it has the state of tasks. A member says so when it joins, for all its `tasks`; the leader
    /// does not repeat it.
    pub(in crate::runtime) offsets: BTreeMap<TaskId, i64>,
    /// Whether it has failed, and all others have to stop.
    pub(in crate::runtime) is_stopping: bool,
}

fn write_tasks(tasks: &BTreeSet<TaskId>, out: &mut Encoder) {
    out.uvarint(u32::try_from(tasks.len()).expect("there are fewer tasks than partitions"));
    for task in tasks {
        out.uvarint(u32::try_from(task.group).expect("there are few sub-topologies"));
        out.varint(task.partition);
    }
}

fn read_tasks(from: &mut Cursor<'_>) -> Result<BTreeSet<TaskId>, DecodeError> {
    let count = from.uvarint()? as usize;
    from.spend(count, TASK_BYTES)?;
    (0..count).map(|_| Ok(TaskId { group: from.uvarint()? as usize, partition: from.varint()? })).collect()
}

impl Instance {
    fn write(&self, out: &mut Encoder) {
        for text in [&self.process, &self.server] {
            out.uvarint(u32::try_from(text.len()).expect("a name is shorter than 4 GiB"));
            out.raw(text.as_bytes());
        }
        write_tasks(&self.tasks, out);
        write_tasks(&self.standbys, out);
    }

    fn read(from: &mut Cursor<'_>) -> Result<Instance, DecodeError> {
        let mut text = || {
            let length = from.uvarint()? as usize;
            from.take(length, "name").map(|bytes| String::from_utf8_lossy(bytes).into_owned())
        };
        let (process, server) = (text()?, text()?);
        let (tasks, standbys) = (read_tasks(from)?, read_tasks(from)?);
        Ok(Instance { process, server, tasks, standbys, ..Instance::default() })
    }

    /// Returns what a member says about itself when it joins.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = message(std::slice::from_ref(self));
        for task in &self.tasks {
            out.varlong(self.offsets.get(task).copied().unwrap_or_default());
        }
        write_stop(self.is_stopping, &mut out);
        out.into_parts().0
    }

    /// Reads what a member says that runs `owned`. One that says nothing readable has no name. One of version 1 does not say up to
    /// where it has the state of its tasks: what it runs counts as complete, and the rest as little more than nothing.
    pub(super) fn decode(bytes: &[u8], owned: &BTreeSet<TaskId>) -> Instance {
        let Ok((mut instances, mut rest)) = read(bytes) else { return Instance::default() };
        let Some(mut instance) = instances.pop() else { return Instance::default() };
        let older = |task| if owned.contains(task) { ALL } else { 1 };
        instance.offsets =
            instance.tasks.iter().map(|task| (*task, rest.varlong().unwrap_or_else(|_| older(task)))).collect_tree();
        instance.is_stopping = read_stop(&mut rest);
        instance
    }
}

fn message(instances: &[Instance]) -> Encoder {
    let mut out = Encoder::new();
    out.raw(&[VERSION]);
    out.uvarint(u32::try_from(instances.len()).expect("a group has few members"));
    instances.iter().for_each(|instance| instance.write(&mut out));
    out
}

/// Returns the message of the leader.
pub(super) fn encode(instances: &[Instance]) -> Vec<u8> {
    let mut out = message(instances);
    write_stop(instances.iter().any(|instance| instance.is_stopping), &mut out);
    out.into_parts().0
}

fn decode(bytes: &[u8]) -> Vec<Instance> {
    let Ok((mut instances, mut rest)) = read(bytes) else { return Vec::new() };
    let is_stopping = read_stop(&mut rest);
    instances.iter_mut().for_each(|instance| instance.is_stopping = is_stopping);
    instances
}

/// Adds at the end of a message that all instances have to stop, if that is so.
fn write_stop(is_stopping: bool, out: &mut Encoder) {
    if is_stopping {
        out.raw(&[STOP]);
    }
}

fn read_stop(rest: &mut Cursor<'_>) -> bool {
    rest.take(1, "stop").is_ok_and(|byte| byte == [STOP])
}

/// Reads instances, and returns them with what is behind them. A message of another version has none.
fn read(bytes: &[u8]) -> Result<(Vec<Instance>, Cursor<'_>), DecodeError> {
    let Some((&VERSION, rest)) = bytes.split_first() else { return Ok((Vec::new(), Cursor::new(&[]))) };
    let mut from = Cursor::new(rest);
    let count = from.uvarint()? as usize;
    from.spend(count, INSTANCE_BYTES)?;
    let instances = (0..count).map(|_| Instance::read(&mut from)).collect::<Result<_, _>>()?;
    Ok((instances, from))
}

/// Tells the members of this process in a streams group apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::runtime) struct MemberKey(u64);

/// The instances as the last assignments have them. Its lock is a leaf.
#[derive(Default)]
pub(in crate::runtime) struct Hosts(RwLock<Known>);

#[derive(Default)]
struct Known {
    /// All members of a classic group, or the other processes of a streams group as far as they have endpoints.
    told: Vec<Instance>,
    /// The members of this process in a streams group.
    own: BTreeMap<MemberKey, Instance>,
    keys_given: u64,
    is_stopping: bool,
}

impl Known {
    fn instances(&self) -> impl Iterator<Item = &Instance> {
        self.own.values().chain(&self.told)
    }
}

impl Hosts {
    /// Takes in the message of the leader of a classic group.
    pub(super) fn learn(&self, bytes: &[u8]) {
        let mut known = self.0.write();
        known.told = decode(bytes);
        known.is_stopping = known.told.iter().any(|instance| instance.is_stopping);
    }

    /// Returns the key for a new member of a streams group.
    pub(in crate::runtime) fn new_member(&self) -> MemberKey {
        let mut known = self.0.write();
        known.keys_given += 1;
        MemberKey(known.keys_given)
    }

    pub(super) fn learn_member(&self, key: MemberKey, member: Instance) {
        self.0.write().own.insert(key, member);
    }

    pub(super) fn forget_member(&self, key: MemberKey) {
        self.0.write().own.remove(&key);
    }

    pub(super) fn learn_others(&self, others: Vec<Instance>) {
        self.0.write().told = others;
    }

    /// Notes that a streams group has to stop. Its coordinator tells the other processes, so none has to be waited for.
    pub(super) fn learn_stop(&self) {
        let mut known = self.0.write();
        (known.is_stopping, known.told) = (true, Vec::new());
    }

    /// Returns the tasks that a process follows. It may have several members.
    pub(in crate::runtime) fn standbys(&self, process: &str) -> BTreeSet<TaskId> {
        let known = self.0.read();
        let own = || known.instances().filter(|instance| instance.process == process);
        let runs = |task: &TaskId| own().any(|instance| instance.tasks.contains(task));
        own().flat_map(|instance| &instance.standbys).filter(|task| !runs(task)).copied().collect_tree()
    }

    /// Whether an instance has failed, and all have to stop.
    pub(in crate::runtime) fn is_stopping(&self) -> bool {
        self.0.read().is_stopping
    }

    /// Whether the group has members of other processes.
    pub(in crate::runtime) fn has_others(&self, process: &str) -> bool {
        self.0.read().instances().any(|instance| instance.process != process)
    }

    /// Returns how many members of the group a process has.
    pub(in crate::runtime) fn members(&self, process: &str) -> usize {
        self.0.read().instances().filter(|instance| instance.process == process).count()
    }

    /// Returns the process that has a task, and its `application.server`.
    pub(in crate::runtime) fn of(&self, task: TaskId) -> Option<(String, String)> {
        let known = self.0.read();
        let instance = known.instances().find(|instance| instance.tasks.contains(&task))?;
        Some((instance.process.clone(), instance.server.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::{BTreeSet, Hosts, Instance, TaskId, decode, encode};

    #[test]
    fn members_learn_who_has_a_task() {
        let task = |partition| TaskId { group: 1, partition };
        let instance = |name: &str, tasks: &[i32]| Instance {
            process: name.to_owned(),
            server: format!("{name}:80"),
            tasks: tasks.iter().map(|partition| task(*partition)).collect(),
            standbys: [task(1), task(2)].into(),
            ..Instance::default()
        };
        let instances = vec![instance("a", &[0, 2]), instance("b", &[1])];
        let bytes = encode(&instances);
        assert_eq!(decode(&bytes), instances);
        assert!((0..bytes.len()).all(|length| decode(&bytes[..length]).is_empty()));
        assert!(decode(&[1, 0xff, 0xff, 0xff, 0xff, 0x0f]).is_empty());
        let hosts = Hosts::default();
        hosts.learn(&bytes);
        assert_eq!(hosts.of(task(1)), Some(("b".to_owned(), "b:80".to_owned())));
        assert_eq!(hosts.of(task(3)), None);
        assert_eq!(hosts.standbys("a"), [task(1)].into());
        assert!(hosts.has_others("a") && !hosts.is_stopping());
        let failed = Instance { is_stopping: true, ..instances[1].clone() };
        assert!(Instance::decode(&failed.encode(), &BTreeSet::new()).is_stopping);
        hosts.learn(&encode(&[instances[0].clone(), failed]));
        assert!(hosts.is_stopping());
    }

    #[test]
    fn members_of_both_versions_understand_each_other() {
        let task = |partition| TaskId { group: 0, partition };
        let tasks = [task(0), task(1)].into();
        let offsets = [(task(0), 7), (task(1), i64::MAX)].into();
        let member = Instance { process: "a".to_owned(), tasks, offsets, ..Instance::default() };
        let bytes = member.encode();
        assert_eq!(Instance::decode(&bytes, &BTreeSet::new()), member);
        let older = encode(std::slice::from_ref(&member));
        assert!(bytes.starts_with(&older));
        assert_eq!(decode(&bytes)[0].tasks, member.tasks);
        let owned = [task(1)].into();
        assert_eq!(Instance::decode(&older, &owned).offsets, [(task(0), 1), (task(1), i64::MAX)].into());
    }
}
