//! What answers mean for positions: the group's offset, an offset of the log, the end of an epoch, another topic of the same name.

use super::loss::LossKind;
use super::trail::LackedEpoch;
use super::{Fault, Phase, Positions, Reading};
use crate::consume::{Position, Start};
use crate::group::Partitions;
use crate::partition::TopicPartition;
use ottla_host::CollectTree;
use ottla_host::planted::{Bug, active};
use ottla_wire::ids::Uuid;
use std::collections::BTreeSet;

impl Positions {
    /// Takes in which topics the names stand for, by the metadata of version `image`. A position means nothing in a topic that was
    /// created again: its partitions begin at the first record.
    pub(in crate::consume) fn identify(&mut self, image: u64, id: impl Fn(&str) -> Option<Uuid>) {
        // Tasks may look at older metadata for a moment. What was learned since then stays.
        if image < self.image || image == self.image && !self.has_news {
            return;
        }
        (self.image, self.has_news) = (image, false);
        let read: BTreeSet<&str> = self.partitions.keys().map(|place| place.topic.as_str()).collect_tree();
        let replaced = self.topics.learn(&read, id);
        let of_replaced =
            |place: &&TopicPartition| replaced.contains_key(place.topic.as_str()) && !active(Bug::KeptPosition);
        let renewed: Partitions = self.partitions.keys().filter(of_replaced).cloned().collect_tree();
        for (topic, vanished_at) in &replaced {
            for (partition, consumed_to) in vanished_at {
                self.losses.report(&TopicPartition::new(*topic, *partition), LossKind::Recreated, *consumed_to, 0);
            }
        }
        for place in &renewed {
            let Some(reading) = self.partitions.get(place) else { continue };
            // While the group is asked, its offset decides: another member may have read the new topic.
            let start = if reading.phase == Phase::Committed { Start::Committed } else { Start::Earliest };
            let consumed_to = reading.finished.handed().offset;
            if consumed_to > 0 {
                self.losses.report(place, LossKind::Recreated, consumed_to, 0);
            }
            self.seek(place, start);
        }
    }

    /// The metadata lacks these partitions, which are about to be removed. If their topic comes back as another one, that is a loss.
    pub(in crate::consume) fn vanish(&mut self, places: &Partitions) {
        for place in places {
            let consumed_to = self.partitions.get(place).map(|reading| reading.finished.handed().offset);
            consumed_to
                .into_iter()
                .filter(|offset| *offset > 0)
                .for_each(|offset| self.topics.note_vanished(place, offset));
        }
    }

    /// The group has committed this offset, or none.
    pub(in crate::consume) fn committed(
        &mut self,
        place: &TopicPartition,
        version: u64,
        offset: Option<Position>,
    ) -> Result<(), Fault> {
        // All records of a topic that was created again are news.
        let reset = if self.topics.is_new(&place.topic) { Some(Start::Earliest) } else { self.reset_of(place) };
        let Some(reading) = self.current(place, version) else { return Ok(()) };
        match offset {
            Some(position) => reading.begin(position),
            None => match reset.ok_or(Fault::NoOffset)? {
                Start::Offset(offset) => reading.begin(Position::at(offset)),
                start => reading.phase = Phase::Find(start),
            },
        }
        Ok(())
    }

    /// There is no such offset: another one is looked for.
    pub(in crate::consume) fn find(&mut self, place: &TopicPartition, version: u64, start: Start) {
        if let Some(reading) = self.current(place, version) {
            reading.phase = Phase::Find(start);
        }
    }

    /// An offset of the log was found.
    pub(in crate::consume) fn found(&mut self, place: &TopicPartition, version: u64, position: Position) {
        let Some(reading) = self.current(place, version) else { return };
        let refused = reading.refused_in.map(|_| reading.finished.handed().offset);
        reading.begin(position);
        if let Some(consumed_to) = refused.filter(|offset| *offset != position.offset) {
            let kind = if position.offset < consumed_to { LossKind::Truncated } else { LossKind::Skipped };
            self.losses.report(place, kind, consumed_to, position.offset);
        }
    }

    /// Goes on at a position, whose epoch the leader has to confirm. Returns whether the partition is read at all.
    pub(in crate::consume) fn seek_to(&mut self, place: &TopicPartition, position: Position) -> bool {
        self.seek(place, Start::Offset(position.offset));
        self.partitions.get_mut(place).map(|reading| reading.begin(position)).is_some()
    }

    /// The leader of `epoch` has said where its log ends for the epoch of the position: None if it does not know that epoch.
    pub(in crate::consume) fn checked(
        &mut self,
        place: &TopicPartition,
        version: u64,
        epoch: i32,
        end: Option<Position>,
    ) -> Result<(), Fault> {
        let (reset, fresh) = (self.reset_of(place), self.next_version());
        let Some(reading) = self.partitions.get_mut(place).filter(|reading| reading.version == version) else {
            return Ok(());
        };
        let has_diverged = reading.lacked.take() == Some(LackedEpoch::Diverged);
        let Some(end) = end else {
            reading.refused_in = Some(epoch);
            return Ok(());
        };
        let common = reading.trail.common_end(reading.next.offset, end);
        let handed = reading.finished.handed();
        if common.offset < handed.offset && end.offset >= handed.offset && !has_diverged {
            reading.lacked = Some(LackedEpoch::Probing { from: common.offset, before: end.leader_epoch });
            (reading.next, reading.version, reading.replica) = (handed, fresh, None);
        } else if common.offset < handed.offset {
            self.losses.report(place, LossKind::Truncated, handed.offset, common.offset);
            reset.ok_or(Fault::OutOfRange(reading.next.offset))?;
            let trail = reading.trail.back_to(common);
            reading.version = fresh;
            reading.begin(common);
            reading.trail = trail;
        } else if common.offset < reading.next.offset {
            // The application has only records that both logs have. What it has not finished stays unfinished.
            (reading.next, reading.version) = (handed, fresh);
        }
        reading.checked = epoch;
        Ok(())
    }

    /// The log of a broker in leader epoch `epoch` does not continue at `from`. `end` is where the last epoch that was read ends
    /// there, if the broker tells. A follower may only lag behind, so the leader is asked next.
    pub(in crate::consume) fn refused(
        &mut self,
        place: &TopicPartition,
        version: u64,
        from: i64,
        epoch: i32,
        end: Option<Position>,
    ) -> Result<(), Fault> {
        let reading = self.current(place, version).filter(|reading| reading.fetch_position().offset == from);
        let Some(reading) = reading.and_then(|reading| reading.replica.take().is_none().then_some(reading)) else {
            return Ok(());
        };
        if reading.is_probing() {
            reading.end_probe(None);
            return Ok(());
        }
        self.checked(place, version, epoch, end)
    }

    /// The first batch of a fetch is damaged. If it should have shown whether the log has diverged, that counts as so.
    pub(in crate::consume) fn unreadable(&mut self, place: &TopicPartition, version: u64) {
        if let Some(reading) = self.current(place, version) {
            reading.end_probe(None);
        }
    }

    /// No successor of the leader of `epoch` is known. If that leader lacks the position, `auto.offset.reset` decides.
    pub(in crate::consume) fn reset(&mut self, place: &TopicPartition, version: u64, epoch: i32) -> Result<(), Fault> {
        let (reset, fresh) = (self.reset_of(place), self.next_version());
        let Some(reading) = self.current(place, version).filter(|reading| reading.is_refused(epoch)) else {
            return Ok(());
        };
        let Some(start) = reset else {
            reading.refused_in = None;
            return Err(Fault::OutOfRange(reading.next.offset));
        };
        (reading.phase, reading.version) = (Phase::Find(start), fresh);
        Ok(())
    }

    /// Returns the epoch of the last batch that was fetched from a partition.
    pub(in crate::consume) fn last_fetched_epoch(&self, place: &TopicPartition) -> Option<i32> {
        let reading = self.partitions.get(place).filter(|reading| reading.lacked.is_none())?;
        reading.trail.last_read(reading.next.offset)
    }

    /// Returns an offset with the epoch of the record before it, if that was read.
    pub(in crate::consume) fn position_at(&self, place: &TopicPartition, offset: i64) -> Position {
        let reading = self.partitions.get(place).filter(|reading| offset <= reading.next.offset);
        reading.map_or(Position::at(offset), |reading| reading.trail.position(offset))
    }

    /// Returns whether this leader continues all that the application has got, or the application can take the loss.
    pub(in crate::consume) fn is_settled(&self, place: &TopicPartition, leader_epoch: Option<i32>) -> bool {
        let is_settled = |reading: &Reading| reading.is_checked(leader_epoch) && reading.lacked.is_none();
        !self.losses.is_pending(place) && self.partitions.get(place).is_some_and(is_settled)
    }
}
