//! Log compaction: of each key only the newest record stays (Kafka's log cleaner).
//!
//! A compaction reads the dirty part of a log and notes the newest offset of each key. Then it copies all segments up to the
//! end of that part without what is superseded, and the log puts the copies in the place of the originals, group by group:
//!
//! ```text
//! 0.log 50.log 90.log  →  0.log.cleaned  →  0.log.swap  →  0.log        the originals become *.deleted
//! ```
//! First and last offset of a batch never change, so that offsets and sequence numbers stay what they are.

mod filter;
mod holes;
mod intact;
mod keys;
mod output;
pub(crate) mod plan;
mod repair;
mod source;
mod transactions;
mod work;

pub(crate) use filter::LastOfProducer;
pub(crate) use output::{CleanedSegment, OutputChain, aside, remove_leftovers};
pub use plan::{LogSpan, Plan, SegmentSpan, plan};
pub use repair::{Repair, RepairScope, RepairStep};
pub(crate) use work::Subject;
pub use work::{Compaction, Group, Limits, Progress, Stats, inflated_bytes_max};

use ottla_wire::ids::Offset;
use std::io;

/// Why a log cannot be compacted. What it holds stays as it is.
#[derive(Debug, thiserror::Error)]
pub enum CompactError {
    /// The disk failed, or is full.
    #[error("compact the log: {0}")]
    Io(#[from] io::Error),
    /// Bytes are no batches; they would be again the next time.
    #[error("segment {segment} is damaged at byte {position}: {what}")]
    Damaged {
        /// Base offset of the segment.
        segment: Offset,
        /// Where in its file.
        position: u64,
        /// What is wrong.
        what: String,
    },
    /// Not even the keys of one batch fit.
    #[error(
        "the keys of the batch at offset {0} do not fit; increase log.cleaner.dedupe.buffer.size or decrease \
         log.cleaner.threads"
    )]
    NoRoom(Offset),
    /// A batch is intact, but too large for the memory.
    #[error(
        "the batch at offset {offset} has more than {limit} bytes after decompression; compaction takes batches of up to \
         1/16 of the memory, and 64 MiB at most"
    )]
    TooLarge {
        /// Where the batch is.
        offset: Offset,
        /// Bytes allowed.
        limit: usize,
    },
}
