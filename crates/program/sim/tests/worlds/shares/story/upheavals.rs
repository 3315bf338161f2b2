//! What takes a share partition's state away from under it: a log that loses its end, an operator, and the end of the last
//! session. Also a key with more records than the group has locks.

use super::{Message, Story};
use crate::shares::checker::Checker;
use crate::shares::leader::{Leader, loadable};
use ottla_share::{Departure, Effect, FetchLimits, Holder, Provenance, RecordLimit, StoredState};
use ottla_wire::ids::{LeaderEpoch, Offset};

impl Story<'_> {
    pub(super) fn upheave(&mut self) {
        if self.checker.start.is_some() && self.meets("lost log end", 3_000) {
            self.lose_log_end();
        }
        if self.meets("replaced state", 1_500) {
            self.replace_state();
        }
        if self.meets("last session ended", 20_000) {
            self.unload();
        }
    }

    /// Loads the state for a new leader as the broker does, and cuts it back if the log has lost records.
    pub(super) fn load(&mut self, epoch: i32, fresh_start: Offset) -> Leader {
        let reader = LeaderEpoch(self.coordinator.reader());
        let mut state = loadable(&self.coordinator.read(epoch).unwrap(), fresh_start, Provenance::FormerLeader);
        let end = self.log.end_of(state.newest_epoch(reader, LeaderEpoch(epoch)));
        if let Some(cut) = state.cut_back(end) {
            self.sim.meet("state cut back");
            self.coordinator.replace(cut.start().0);
            self.coordinator.read(epoch).unwrap();
            state = cut;
        }
        Leader::load(&self.context(), epoch, self.coordinator.state_epoch, state)
    }

    /// A leader that no member asks takes new records before the next one loads the state.
    fn lose_log_end(&mut self) {
        self.leaders.clear();
        // The writes of the lost leaders could still arrive, and would be read by the next load.
        self.messages.clear();
        let end = self.log.truncate(&mut self.random);
        self.checker.forget_from(end);
        self.members.iter_mut().for_each(|member| member.records.clear());
        let stored = self.coordinator.peek();
        if !stored.batches.is_empty() {
            let epoch = self.number() as i32;
            self.log.begin_epoch(epoch);
            (0..self.random.below(12)).for_each(|_| self.log.append(&mut self.random, self.wall.0));
        }
        self.elect();
        self.store_at_once();
    }

    /// The manual promises nothing for a second fault before a state that is cut back is written again.
    fn store_at_once(&mut self) {
        for (epoch, message) in std::mem::take(&mut self.messages).into_values() {
            let was_calm = std::mem::replace(&mut self.is_calm, true);
            self.receive(epoch, message);
            self.is_calm = was_calm;
        }
    }

    /// Sets new offsets, or deletes the group and creates it again. No write of the former state may be stored afterwards.
    fn replace_state(&mut self) {
        if self.random.coin() {
            self.coordinator.replace(-1);
        } else {
            self.coordinator.delete_and_create();
        }
        for (epoch, message) in self.messages.values() {
            if let Message::Write(write) | Message::LateWrite(write) = message {
                assert!(self.coordinator.write(*epoch, write).is_err(), "the old state is written over the new one");
            }
        }
        self.leaders.clear();
        self.checker = Checker::after(&self.checker);
        self.members.iter_mut().for_each(|member| member.records.clear());
        self.elect();
    }

    /// Closes all sessions. If the share partition is then idle, it is loaded again, and no record may wait anew.
    fn unload(&mut self) {
        let epoch = *self.leaders.keys().last().unwrap();
        for index in 0..self.members.len() {
            let member = self.members[index].clone();
            if member.leader == epoch {
                self.leave(&member, Departure::Closed);
                self.members[index].holder = Holder(self.number());
            }
        }
        let cx = self.context();
        let leader = self.leaders.get_mut(&epoch).unwrap();
        let is_awaited = self.messages.values().any(|(to, _)| *to == epoch);
        if !leader.machine.is_idle() || is_awaited {
            return;
        }
        self.sim.meet("unloaded share partition");
        let state = loadable(&self.coordinator.read(epoch).unwrap(), Offset(0), Provenance::ThisLeader);
        assert!(matches!(state, StoredState::Written { .. }), "an idle share partition has stored its start");
        leader.load_again(&cx, state);
        assert!(!leader.effects.iter().any(|effect| matches!(effect, Effect::SetTimer(_))), "a wait starts again");
        self.perform(epoch);
    }

    /// Appends many records of one key and one of another, of which a member must get the first of each.
    pub(super) fn check_hot_key(&mut self) {
        let first = self.log.end;
        (0..3 * self.settings.locks_max).for_each(|_| self.log.append_keyed(1));
        let other = self.log.end;
        self.log.append_keyed(2);
        let limits = FetchLimits { records: 8, mode: RecordLimit::Exact, bytes: 1000, at_least_one: true };
        let cx = self.context();
        let holder = Holder(self.number());
        let leader = self.leaders.values_mut().last().unwrap();
        assert_eq!(
            leader.fetch(&cx, holder, limits, &mut self.log),
            [(first, 1), (other, 1)],
            "a key holds up another"
        );
        let epoch = leader.epoch;
        for offset in [first, other] {
            self.checker.delivered(&cx, epoch, (offset, 1), (&self.log, &self.coordinator.peek()));
        }
        self.perform(epoch);
    }
}
