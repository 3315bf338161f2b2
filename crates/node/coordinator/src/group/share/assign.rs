//! The assignor `simple`: every partition gets equally many members, every member about equally many partitions.
//!
//! With more members than partitions, each partition is shared by as few members as give every member one. Members
//! keep what they have, as far as the balance allows.

use crate::group::consumer::Partitions;
use ottla_host::CollectTree;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

type Partition = (Uuid, i32);

/// A member as the assignor sees it.
pub(super) struct Subscriber {
    pub(super) topics: BTreeSet<Uuid>,
    pub(super) previous: Arc<Partitions>,
}

/// Assigns the `assignable` partitions of the subscribed topics. The result is in the order of `members`.
pub(super) fn assign(members: &[Subscriber], assignable: &Partitions) -> Vec<Partitions> {
    let topics: BTreeSet<Uuid> = members.iter().flat_map(|member| member.topics.iter().copied()).collect_tree();
    let is_homogeneous = members.iter().all(|member| member.topics.len() == topics.len());
    // Different subscriptions are balanced topic by topic, as in Kafka.
    let pools: Vec<Vec<Uuid>> = if is_homogeneous {
        vec![topics.into_iter().collect()]
    } else {
        topics.into_iter().map(|id| vec![id]).collect()
    };
    let mut assigned = vec![Partitions::default(); members.len()];
    for pool in pools {
        let takes_part = |at: &usize| pool.iter().all(|topic| members[*at].topics.contains(topic));
        let takers: Vec<usize> = (0..members.len()).filter(takes_part).collect();
        let previous: Vec<_> = takers.iter().map(|at| pairs(&members[*at].previous, &pool)).collect();
        for (at, partitions) in takers.into_iter().zip(balance(&pairs(assignable, &pool), &previous)) {
            let partitions: Vec<Partition> = partitions.into_iter().collect();
            for same in partitions.chunk_by(|left, right| left.0 == right.0) {
                assigned[at].add(same[0].0, same.iter().map(|(_, index)| *index));
            }
        }
    }
    assigned
}

fn pairs(partitions: &Partitions, topics: &[Uuid]) -> Vec<Partition> {
    topics.iter().flat_map(|topic| partitions.of(topic).iter().map(|index| (*topic, *index))).collect()
}

/// An assignment in the making.
struct Table {
    /// The number of members that each partition still needs.
    free: BTreeMap<Partition, usize>,
    held: Vec<BTreeSet<Partition>>,
}

/// Shares `partitions` among members who had `previous`. Each member gets `base` partitions, and some get one more.
fn balance(partitions: &[Partition], previous: &[Vec<Partition>]) -> Vec<BTreeSet<Partition>> {
    let count = previous.len();
    if partitions.is_empty() || count == 0 {
        return vec![BTreeSet::new(); count];
    }
    let sharing = count.div_ceil(partitions.len());
    let (base, mut extra) = (sharing * partitions.len() / count, sharing * partitions.len() % count);
    let free = partitions.iter().map(|partition| (*partition, sharing)).collect_tree();
    let mut table = Table { free, held: vec![BTreeSet::new(); count] };
    for (member, previous) in previous.iter().enumerate() {
        table.keep(member, previous, base);
    }
    for (member, previous) in previous.iter().enumerate() {
        if extra > 0 && table.keep(member, previous, base + 1) {
            extra -= 1;
        }
    }
    table.fill(base);
    table.fill(base + 1);
    debug_assert!(table.free.values().all(|free| *free == 0), "every partition has its members");
    table.held
}

impl Table {
    /// Lets a member keep previous partitions, up to `limit` in all. Returns whether it has reached the limit.
    fn keep(&mut self, member: usize, previous: &[Partition], limit: usize) -> bool {
        let held = &mut self.held[member];
        for partition in previous {
            if held.len() < limit
                && let Some(free) = self.free.get_mut(partition).filter(|free| **free > 0)
                && held.insert(*partition)
            {
                *free -= 1;
            }
        }
        held.len() == limit
    }

    /// Deals the free places in turn to the members that have fewer than `limit` partitions.
    fn fill(&mut self, limit: usize) {
        let mut needy: VecDeque<usize> = (0..self.held.len()).filter(|at| self.held[*at].len() < limit).collect();
        for (partition, free) in &mut self.free {
            while *free > 0
                && let Some(at) = needy.iter().position(|member| !self.held[*member].contains(partition))
                && let Some(member) = needy.remove(at)
            {
                self.held[member].insert(*partition);
                *free -= 1;
                if self.held[member].len() < limit {
                    needy.push_back(member);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Partition, balance};
    use ottla_wire::Uuid;
    use proptest::prelude::*;

    fn partitions(indexes: impl IntoIterator<Item = i32>) -> Vec<Partition> {
        indexes.into_iter().map(|index| (Uuid::ZERO, index)).collect()
    }

    fn balanced(count: i32, previous: &[Vec<Partition>]) -> Vec<Vec<Partition>> {
        balance(&partitions(0..count), previous).into_iter().map(Vec::from_iter).collect()
    }

    proptest! {
        #[test]
        fn any_previous_assignment_becomes_balanced_and_then_stays(
            count in 1..14_i32,
            previous in prop::collection::vec(prop::collection::vec(0..16_i32, 0..5).prop_map(partitions), 1..30),
        ) {
            let assigned = balanced(count, &previous);
            let sizes = || assigned.iter().map(Vec::len);
            prop_assert!(sizes().min() >= Some(1) && sizes().max() <= sizes().min().map(|min| min + 1));
            for partition in partitions(0..count) {
                let sharing = assigned.iter().filter(|held| held.contains(&partition)).count();
                prop_assert_eq!(sharing, previous.len().div_ceil(count as usize));
            }
            prop_assert_eq!(balanced(count, &assigned), assigned);
        }
    }

    #[test]
    fn forty_members_on_four_partitions_are_ten_for_each() {
        let assigned = balanced(4, &vec![Vec::new(); 40]);
        assert!(partitions(0..4).iter().all(|one| assigned.iter().filter(|held| **held == [*one]).count() == 10));
    }

    #[test]
    fn new_member_takes_only_its_share_from_the_others() {
        let mut before = balanced(12, &vec![Vec::new(); 3]);
        before.push(Vec::new());
        let after = balanced(12, &before);
        assert!((0..3).all(|at| after[at].len() == 3 && after[at].iter().all(|one| before[at].contains(one))));
    }
}
