//! The order in which a crew's members get their turns. A request with `acks=all` needs five turns in sequence, and would
//! otherwise wait five times for all connections that flood the broker.

use std::collections::VecDeque;

/// Turns of other members after which a member that never rests gets one.
const OVERTAKEN_MAX: u8 = 3;

/// Two queues. Members that rest between their requests overtake those that are always ready.
#[derive(Debug)]
pub(super) struct ReadyQueue<T> {
    rested: VecDeque<T>,
    restless: VecDeque<T>,
    overtaken: u8,
}

impl<T> ReadyQueue<T> {
    pub(super) fn new() -> ReadyQueue<T> {
        ReadyQueue { rested: VecDeque::new(), restless: VecDeque::new(), overtaken: 0 }
    }

    pub(super) fn push(&mut self, member: T) {
        self.rested.push_back(member);
    }

    pub(super) fn push_restless(&mut self, member: T) {
        self.restless.push_back(member);
    }

    pub(super) fn pop(&mut self) -> Option<T> {
        if !self.restless.is_empty() {
            if self.rested.is_empty() || self.overtaken == OVERTAKEN_MAX {
                self.overtaken = 0;
                return self.restless.pop_front();
            }
            self.overtaken += 1;
        }
        self.rested.pop_front()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rested.is_empty() && self.restless.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::ReadyQueue;

    #[test]
    fn rested_members_overtake_a_flood_but_do_not_starve_it() {
        let mut queue = ReadyQueue::new();
        "XYZ".chars().for_each(|member| queue.push_restless(member));
        "abcde".chars().for_each(|member| queue.push(member));
        assert_eq!(std::iter::from_fn(|| queue.pop()).collect::<String>(), "abcXdeYZ");
    }
}
