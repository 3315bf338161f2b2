//! What each replica of a partition without a leader holds, and what is lost if it becomes the leader.

use crate::words::counted;
use ottla_client::admin::{EpochSpan, ReplicaLogDescription};
use ottla_wire::ids::{BrokerId, LeaderEpoch};

/// What a broker holds of a partition.
#[derive(Clone, Debug)]
pub(crate) enum Holding {
    Known(ReplicaLogDescription),
    /// The broker does not run.
    Absent,
    /// The broker runs, and the request has failed with this text.
    Unknown(String),
}

/// The replicas of a partition, in the order of its assignment.
pub(super) struct Choices<'a>(pub(super) &'a [(BrokerId, Holding)]);

/// Records of one log that another lacks. Offsets are counted, so transaction markers and compacted records are among them.
#[derive(Clone, Copy)]
struct Loss {
    records: i64,
    /// False if only the lengths could be compared.
    is_exact: bool,
}

impl Choices<'_> {
    /// Returns a line for each replica.
    pub(super) fn lines(&self) -> Vec<String> {
        let line = |(id, holding): &(BrokerId, Holding)| match holding {
            Holding::Known(log) => format!("Broker {id} {}. As the leader it {}.", held(log), self.cost(*id, log)),
            Holding::Absent => format!("What broker {id} holds is unknown, because it does not run."),
            Holding::Unknown(why) => format!("What broker {id} holds is unknown: {why}."),
        };
        self.0.iter().map(line).collect()
    }

    /// Returns what the election of `command` would do, None if no replica runs.
    pub(super) fn advice(&self, command: &str) -> Option<String> {
        if let Some((id, _)) = self.0.iter().find(|(_, holding)| matches!(holding, Holding::Unknown(_))) {
            return Some(format!(
                "Hold no unclean election yet: broker {id} may win it, and what that would lose is unknown."
            ));
        }
        let (first, first_log) = self.known().next()?;
        if self.known().any(|(_, log)| log.epochs.is_err() || (log.start < log.end && newest_epoch(log).is_none())) {
            return Some(format!(
                "Without the leader epochs, it is unknown which broker wins an unclean election. If you accept that, run {command}."
            ));
        }
        let rank = |log: &ReplicaLogDescription| (newest_epoch(log), log.end);
        let (best, log) = self.known().reduce(|best, next| if rank(next.1) > rank(best.1) { next } else { best })?;
        let mut text = format!(
            "{command} elects broker {best}, which {}. Records that no running replica holds are then lost for good.",
            self.cost(best, log)
        );
        if rank(first_log) != rank(log) {
            text += &format!(
                " A controller of Apache Kafka elects broker {first} instead: there, first stop each replica that holds less than broker {best}."
            );
        }
        Some(text)
    }

    fn known(&self) -> impl Iterator<Item = (BrokerId, &ReplicaLogDescription)> {
        self.0.iter().filter_map(|(id, holding)| match holding {
            Holding::Known(log) => Some((*id, log)),
            Holding::Absent | Holding::Unknown(_) => None,
        })
    }

    /// Returns `loses 3 records that broker 2 holds`. Of several brokers, it names the one that loses most.
    fn cost(&self, leader: BrokerId, log: &ReplicaLogDescription) -> String {
        let others = self.known().filter(|(id, _)| *id != leader);
        let losses: Vec<(BrokerId, Loss)> = others.map(|(id, other)| (id, loss(log, other))).collect();
        let is_whole = self.known().count() == self.0.len();
        let is_exact = losses.iter().all(|(_, loss)| loss.is_exact);
        match losses.iter().rev().max_by_key(|(_, loss)| loss.records).filter(|(_, loss)| loss.records > 0) {
            Some((id, loss)) => {
                let records = counted(usize::try_from(loss.records).unwrap_or(usize::MAX), "record");
                let bound = if is_whole && is_exact { "" } else { "at least " };
                format!("loses {bound}{records} that broker {id} holds")
            }
            None if is_whole && is_exact => "loses no record that another replica holds".to_owned(),
            None => "loses an unknown number of records".to_owned(),
        }
    }
}

fn newest_epoch(log: &ReplicaLogDescription) -> Option<LeaderEpoch> {
    Some(log.epochs.as_ref().ok()?.first()?.epoch)
}

fn held(log: &ReplicaLogDescription) -> String {
    let end = log.end;
    match (&log.epochs, newest_epoch(log)) {
        _ if log.start == end => format!("holds no record: log end {end}"),
        (_, Some(epoch)) => format!("holds offsets from {} on: log end {end}, leader epoch {}", log.start, epoch.0),
        (Ok(_), None) => format!("holds offsets from {} on: log end {end}, leader epoch unknown", log.start),
        (Err(why), None) => format!("holds offsets from {} on: log end {end}, leader epoch unknown ({why})", log.start),
    }
}

/// Returns what `other` has to truncate if `leader` leads. Offsets below the start of either log are deleted, not lost.
fn loss(leader: &ReplicaLogDescription, other: &ReplicaLogDescription) -> Loss {
    let common = common_end(leader, other);
    let kept = common.unwrap_or(leader.end).max(leader.start).max(other.start);
    Loss { records: other.end.saturating_sub(kept).max(0), is_exact: common.is_some() }
}

/// Returns the offset below which two logs are the same, None if their epochs do not show it.
fn common_end(left: &ReplicaLogDescription, right: &ReplicaLogDescription) -> Option<i64> {
    if left.start == left.end || right.start == right.end {
        return Some(0);
    }
    let of_left = left.epochs.as_ref().ok()?;
    let of_right = right.epochs.as_ref().ok()?;
    let shared = |span: &EpochSpan| Some(of_right.iter().find(|other| other.epoch == span.epoch)?.end.min(span.end));
    let reaches = |spans: &[EpochSpan], start: i64| spans.last().is_some_and(|oldest| oldest.start <= start);
    of_left.iter().find_map(shared).or((reaches(of_left, left.start) && reaches(of_right, right.start)).then_some(0))
}

#[cfg(test)]
mod tests;
