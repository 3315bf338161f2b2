//! Which offset of a group is committed here.

use ottla_client::Committed;
use ottla_host::planted::{self, Bug};
use serde::{Deserialize, Serialize};

/// The offset with which an earlier round has left a partition: it was committed, or the group was ahead of it here.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Settled {
    pub(crate) offset: i64,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) metadata: String,
}

/// What the group has committed here.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Ours<'a> {
    /// The coordinator has not responded.
    Unknown,
    Absent,
    At(&'a Committed),
}

impl Settled {
    pub(crate) fn of(wanted: &Committed) -> Settled {
        Settled { offset: wanted.offset, metadata: wanted.metadata.clone() }
    }
}

/// Returns the source's offset, or our high watermark if that is lower. After a failover, new records get the offsets
/// from there on, and a higher offset would skip them.
#[must_use]
pub fn limited(source: &Committed, high_watermark: i64) -> Committed {
    if source.offset <= high_watermark || planted::active(Bug::UnlimitedOffsets) {
        return source.clone();
    }
    Committed { offset: high_watermark, leader_epoch: None, metadata: source.metadata.clone() }
}

/// Returns whether `wanted` has to be committed. A group that has read on here keeps its progress only while it rests
/// on the source. One that is at work there would skip after a failover what was read here.
pub(crate) fn is_due(wanted: &Committed, ours: Ours<'_>, settled: Option<&Settled>, high_watermark: i64) -> bool {
    let ours = match ours {
        Ours::Unknown => return settled != Some(&Settled::of(wanted)),
        Ours::Absent => return true,
        Ours::At(ours) => ours,
    };
    if ours.offset <= wanted.offset {
        return ours.offset < wanted.offset || ours.metadata != wanted.metadata;
    }
    // Without an earlier round, our offset is from before a failback and may count records that the source never got.
    settled.is_none_or(|settled| wanted.offset != settled.offset) || ours.offset > high_watermark
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(offset: i64) -> Committed {
        Committed { offset, leader_epoch: Some(3), metadata: String::new() }
    }

    fn due(wanted: i64, ours: Ours<'_>, settled: Option<i64>) -> bool {
        is_due(&at(wanted), ours, settled.map(|offset| Settled::of(&at(offset))).as_ref(), 100)
    }

    #[test]
    fn offset_is_limited_to_our_high_watermark() {
        assert_eq!(limited(&at(100), 100), at(100));
        assert_eq!(limited(&at(101), 100), Committed { leader_epoch: None, ..at(100) });
        let _planted = planted::plant(Bug::UnlimitedOffsets);
        assert_eq!(limited(&at(101), 100), at(101), "the check above catches the planted bug");
    }

    #[test]
    fn offset_is_lowered_only_if_it_has_moved_on_the_source() {
        assert!(!due(10, Ours::At(&at(50)), Some(10)));
        assert!(due(20, Ours::At(&at(50)), Some(10)));
        assert!(due(5, Ours::At(&at(50)), Some(10)));
    }

    #[test]
    fn offset_from_before_the_mirror_or_beyond_the_end_is_replaced() {
        assert!(due(20, Ours::At(&at(50)), None));
        assert!(due(20, Ours::At(&at(101)), Some(20)));
    }

    #[test]
    fn unchanged_offset_is_not_committed_again_unless_it_has_expired() {
        assert!(!due(20, Ours::At(&at(20)), Some(20)));
        assert!(due(20, Ours::Absent, Some(20)));
    }

    #[test]
    fn every_change_is_committed_if_our_offset_is_unknown() {
        assert_eq!([19, 20, 21].map(|wanted| due(wanted, Ours::Unknown, Some(20))), [true, false, true]);
    }
}
