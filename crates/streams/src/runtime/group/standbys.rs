//! Which instances follow the changelogs of tasks that others run.

use super::hosts::Instance;
use crate::runtime::topics::TaskId;
use ottla_host::CollectTree;
use std::collections::BTreeSet;

/// Chooses so many standbys for each task: instances whose process has some of its state, then those that follow the fewest tasks.
pub(super) fn choose(
    instances: &mut [Instance],
    has_state: &dyn Fn(&str, TaskId) -> bool,
    tasks: &[TaskId],
    replicas: usize,
) {
    for task in tasks {
        let owner = instances.iter().find(|instance| instance.tasks.contains(task));
        let mut taken: BTreeSet<String> = owner.map(|owner| owner.process.clone()).into_iter().collect_tree();
        for _ in 0..replicas {
            let free = instances.iter().enumerate().filter(|(_, instance)| !taken.contains(&instance.process));
            let next = free.min_by_key(|(_, instance)| (!has_state(&instance.process, *task), instance.standbys.len()));
            let Some(member) = next.map(|(member, _)| member) else { break };
            taken.insert(instances[member].process.clone());
            instances[member].standbys.insert(*task);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Instance, TaskId, choose};

    fn task(partition: i32) -> TaskId {
        TaskId { group: 0, partition }
    }

    fn instance(process: &str, tasks: &[i32]) -> Instance {
        let tasks = tasks.iter().map(|partition| task(*partition)).collect();
        Instance { process: process.to_owned(), tasks, ..Instance::default() }
    }

    fn standbys(instance: &Instance) -> Vec<i32> {
        instance.standbys.iter().map(|task| task.partition).collect()
    }

    #[test]
    fn another_process_follows_each_task() {
        let mut instances = [instance("a", &[0]), instance("a", &[1]), instance("b", &[2]), instance("c", &[])];
        let none = |_: &str, _| false;
        choose(&mut instances, &none, &[task(0), task(1), task(2)], 1);
        assert!(standbys(&instances[0]).iter().chain(&standbys(&instances[1])).all(|partition| *partition == 2));
        assert_eq!(instances.iter().map(|instance| instance.standbys.len()).sum::<usize>(), 3);
        let mut alone = [instance("a", &[0])];
        choose(&mut alone, &none, &[task(0)], 2);
        assert!(alone[0].standbys.is_empty());
    }

    #[test]
    fn a_standby_stays_where_the_state_is() {
        let mut instances = [instance("a", &[0, 1]), instance("b", &[]), instance("c", &[])];
        choose(&mut instances, &|process, _| process == "c", &[task(0), task(1)], 1);
        assert_eq!(standbys(&instances[2]), [0, 1]);
    }
}
