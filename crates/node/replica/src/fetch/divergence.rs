//! Compares a follower's log with its leader's by their leader epochs.

use super::{Found, Position};
use ottla_host::planted::{self, Bug};
use ottla_log::epochs::{EpochEnd, Epochs};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{LeaderEpoch, Offset};

/// Where the own log, which ends at `end`, parts from the leader's at the latest: the end of the epoch that the leader has
/// named, in the log where it ends first. If the own log lacks that epoch, the end of the one before it; the next fetch then
/// asks again (KIP-279).
#[must_use]
pub fn common_end(epochs: &Epochs, end: Offset, leader: EpochEnd) -> Offset {
    match epochs.end_of(leader.epoch, end) {
        _ if planted::active(Bug::BlindTruncation) => leader.end.min(end),
        Some(own) if own.epoch != leader.epoch => own.end.min(end),
        Some(own) => own.end.min(leader.end).min(end),
        None => leader.end.min(end),
    }
}

/// Returns where `epoch` ends among the records that a power loss leaves: those before `kept`, in a log that ends at `end`.
#[must_use]
pub fn kept_epoch_end(epochs: &Epochs, (kept, end): (Offset, Offset), epoch: LeaderEpoch) -> Option<EpochEnd> {
    if kept >= end {
        return epochs.end_of(epoch, end);
    }
    let mut kept_epochs = epochs.clone();
    kept_epochs.truncate_end(kept);
    kept_epochs.end_of(epoch, kept)
}

/// What a leader, whose log goes from `start` to `end`, finds for a follower that stands at `at`. Only a fetch that finds
/// records, or nothing new, tells how far the follower is.
#[must_use]
pub fn leader_finds(epochs: &Epochs, (start, end): (Offset, Offset), at: Position) -> Found {
    let last = at.last_epoch.map(|last| (last, epochs.end_of(last, end)));
    match last {
        // A log that begins anew anyway is not compared.
        _ if at.end < start => Found::Error(ErrorCode::OFFSET_OUT_OF_RANGE),
        Some((_, None)) => Found::Error(ErrorCode::OFFSET_OUT_OF_RANGE),
        Some((last, Some(own))) if own.epoch < last || own.end < at.end => Found::Diverging(own),
        Some(_) | None if at.end > end => Found::Error(ErrorCode::OFFSET_OUT_OF_RANGE),
        Some(_) | None => Found::Records,
    }
}

/// Like [`leader_finds`] for the leader of a mirror partition. It begins no epoch of its own, so a follower may have a newer one.
#[must_use]
pub fn mirror_finds(epochs: &Epochs, (start, end): (Offset, Offset), at: Position) -> Found {
    match epochs.latest() {
        None => leader_finds(epochs, (start, end), Position { last_epoch: None, ..at }),
        Some(latest) if at.end >= start && at.last_epoch > Some(latest.epoch) => {
            Found::Diverging(EpochEnd { epoch: latest.epoch, end })
        }
        Some(_) => leader_finds(epochs, (start, end), at),
    }
}
