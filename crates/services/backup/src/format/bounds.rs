//! Checks the numbers of a state and of an index once, so that no later arithmetic overflows.

use super::pack::Extent;
use super::state::{Span, State};

/// No count, size or time of a backup comes near this.
const COUNT_MAX: u64 = 1 << 50;
const OFFSET_MAX: i64 = 1 << 62;
/// How an object outside these bounds is damaged.
pub(crate) const OUT_OF_BOUNDS: &str = "has a number that no writer stores";

impl State {
    pub(crate) fn is_in_bounds(&self) -> bool {
        let is_span = |span: &Span| [span.start, span.copied, span.end].iter().all(|it| (0..OFFSET_MAX).contains(it));
        let counts = [
            self.number,
            self.oldest,
            self.last_history.0,
            self.time_ms.unsigned_abs(),
            self.reviewed_ms.unsigned_abs(),
        ];
        let mut topics = self.point.iter().flat_map(|point| point.topics.values());
        counts.iter().all(|count| *count < COUNT_MAX)
            && self.packs.iter().all(|pack| pack.index_at <= pack.size && pack.size < COUNT_MAX)
            && topics.all(|topic| !topic.spans.is_empty() && topic.spans.iter().all(is_span))
    }
}

/// Returns whether the extents of an index follow each other, and each stands for some offsets.
pub(crate) fn are_in_bounds(extents: &[Extent]) -> bool {
    let is_extent = |it: &Extent| it.at < COUNT_MAX && (0..=it.stretch.end).contains(&it.stretch.from);
    extents.iter().all(is_extent) && extents.is_sorted_by(|one, next| one.bytes().end <= next.at)
}
