//! Finds a transaction that has ended on the source and stays open here.
//!
//! Every transaction below the source's last stable offset has its marker below the source's high watermark. A broker reads the
//! two at different moments, so the high watermark is taken from the next response. Once that is committed here, our last stable
//! offset must have reached the source's.

use super::facts::{Log, SourceLog};
use ottla_wire::ids::Offset;

/// The comparison that is under way.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum MarkerWatch {
    #[default]
    Idle,
    Stable(Offset),
    Until {
        stable: Offset,
        watermark: Offset,
    },
    /// Ours was lower once. It follows our high watermark a moment later, so it is read again.
    Suspected(Offset),
}

impl MarkerWatch {
    /// Takes in a response. Returns the first offset of a transaction whose marker is missing.
    pub(super) fn heard(&mut self, source: &SourceLog, log: &Log) -> Option<Offset> {
        // The source may forget a transaction whose first records it has deleted, and end it later.
        let is_known_there = log.stable > source.start || source.start == Offset(0);
        *self = match *self {
            MarkerWatch::Suspected(first) if first == log.stable => return Some(first),
            MarkerWatch::Stable(stable) => MarkerWatch::Until { stable, watermark: source.watermark },
            waiting @ MarkerWatch::Until { watermark, .. } if log.watermark < watermark => waiting,
            MarkerWatch::Until { stable, .. } if log.stable < stable.min(log.watermark) && is_known_there => {
                MarkerWatch::Suspected(log.stable)
            }
            MarkerWatch::Idle | MarkerWatch::Until { .. } | MarkerWatch::Suspected(_) => {
                MarkerWatch::Stable(source.stable)
            }
        };
        None
    }
}
