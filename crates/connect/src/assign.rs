//! Which worker runs which connector and task.
//!
//! A job never goes from one worker to another in one round. The first round takes it away, and the next one finds it free.

use crate::store::Job;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A worker as its leader sees it.
pub(crate) struct Candidate {
    pub(crate) owned: BTreeSet<Job>,
    /// The generation in which it was assigned those jobs.
    pub(crate) generation: i32,
    /// The classes of connectors that it can run.
    pub(crate) classes: BTreeSet<String>,
}

pub(crate) struct Assignment {
    /// The jobs of each candidate, in the order of the candidates.
    pub(crate) shares: Vec<BTreeSet<Job>>,
    /// Whether a further round would move nothing.
    pub(crate) is_balanced: bool,
}

struct Round<'a> {
    workers: &'a [Candidate],
    jobs: &'a BTreeMap<Job, String>,
    owners: BTreeMap<&'a Job, usize>,
    /// Connectors and tasks of each worker. They are balanced apart.
    loads: Vec<[usize; 2]>,
}

/// Keeps what runs and places the other `jobs`, which are given with their classes. A round that places nothing takes one
/// task from an overloaded worker, so that at most one task is on its way.
pub(crate) fn assign(workers: &[Candidate], jobs: &BTreeMap<Job, String>) -> Assignment {
    let mut round = Round { workers, jobs, owners: BTreeMap::new(), loads: vec![[0; 2]; workers.len()] };
    let mut free = Vec::new();
    for job in jobs.keys() {
        let claims = (0..workers.len()).filter(|worker| workers[*worker].owned.contains(job));
        match claims.max_by_key(|worker| workers[*worker].generation) {
            Some(worker) => round.give(job, worker),
            None => free.push(job),
        }
    }
    for job in &free {
        if let Some(worker) = round.best_worker(job) {
            round.give(job, worker);
        }
    }
    let misplaced = [round.misplaced(0), round.misplaced(1)];
    let mut shares = vec![BTreeSet::new(); workers.len()];
    for (job, worker) in round.owners {
        if !free.is_empty() || !misplaced.contains(&Some(job)) {
            shares[worker].insert(job.clone());
        }
    }
    Assignment { shares, is_balanced: misplaced == [None, None] }
}

impl<'a> Round<'a> {
    fn give(&mut self, job: &'a Job, worker: usize) {
        self.owners.insert(job, worker);
        self.loads[worker][kind(job)] += 1;
    }

    /// Returns whether the worker lacks the class, and its load. If all workers lack it, one of them shows the job as FAILED.
    fn cost(&self, job: &Job, worker: usize) -> (bool, usize) {
        (!self.workers[worker].classes.contains(&self.jobs[job]), self.loads[worker][kind(job)])
    }

    fn best_worker(&self, job: &Job) -> Option<usize> {
        (0..self.workers.len()).min_by_key(|worker| self.cost(job, *worker))
    }

    /// Returns the job of this kind that gains most by a move.
    fn misplaced(&self, wanted: usize) -> Option<&'a Job> {
        let gains = |job: &Job, owner: usize| {
            let best = self.best_worker(job).map(|worker| self.cost(job, worker));
            best.is_some_and(|(lacks_class, load)| (lacks_class, load + 1) < self.cost(job, owner))
        };
        let movable = self.owners.iter().filter(|(job, owner)| kind(job) == wanted && gains(job, **owner));
        movable.min_by_key(|(job, owner)| Reverse(self.cost(job, **owner))).map(|(job, _)| *job)
    }
}

fn kind(job: &Job) -> usize {
    job.task.is_some().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    fn worker(owned: Range<u32>, class: &str) -> Candidate {
        Candidate { owned: tasks(owned).into_keys().collect(), generation: 1, classes: [class.to_owned()].into() }
    }

    fn tasks(numbers: Range<u32>) -> BTreeMap<Job, String> {
        numbers.map(|task| (Job::task("a", task), "A".to_owned())).collect()
    }

    /// Returns the loads after each round, and checks that no worker gains a job that another still has.
    fn rounds<const N: usize>(mut workers: [Candidate; N], count: u32) -> Vec<[usize; N]> {
        let mut loads = Vec::new();
        loop {
            let running: BTreeSet<Job> = workers.iter().flat_map(|worker| worker.owned.clone()).collect();
            let assignment = assign(&workers, &tasks(0..count));
            for (worker, share) in workers.iter_mut().zip(assignment.shares) {
                assert!(share.difference(&worker.owned).all(|job| !running.contains(job)));
                worker.owned = share;
            }
            loads.push(workers.each_ref().map(|worker| worker.owned.len()));
            if assignment.is_balanced {
                return loads;
            }
        }
    }

    #[test]
    fn tasks_of_a_lost_worker_are_placed_in_one_round() {
        assert_eq!(rounds([worker(0..2, "A"), worker(2..4, "A")], 7), [[4, 3]]);
    }

    #[test]
    fn tasks_move_to_a_new_worker_one_at_a_time() {
        let loads = rounds([worker(0..3, "A"), worker(3..6, "A"), worker(0..0, "A")], 6);
        assert_eq!(loads, [[2, 3, 0], [2, 3, 1], [2, 2, 1], [2, 2, 2]]);
    }

    #[test]
    fn tasks_go_to_workers_that_have_their_class() {
        assert_eq!(rounds([worker(0..1, "B"), worker(0..0, "A")], 4).last(), Some(&[0, 4]));
        assert_eq!(rounds([worker(0..0, "B"), worker(0..0, "B")], 4), [[2, 2]]);
    }

    #[test]
    fn newer_claim_wins_and_deleted_tasks_are_revoked() {
        assert_eq!(rounds([Candidate { generation: 2, ..worker(0..3, "A") }, worker(0..1, "A")], 1), [[1, 0]]);
    }
}
