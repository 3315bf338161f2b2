//! Where the chunks of some histories are, and in which order they are read.

use super::folder::{Archive, REQUESTS_MAX};
use super::packs::{OpenPack, READ_BYTES};
use crate::error::BackupError;
use crate::format::pack::{Extent, History, Pack};
use crate::format::state::Span;
use futures_util::{StreamExt, stream};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Unwanted bytes between two chunks that cost less than another request.
const SKIPPED_MAX: u64 = 256 << 10;

/// The indexes of packs, by history.
#[derive(Default)]
pub(crate) struct Catalog {
    pub(crate) packs: Vec<OpenPack>,
    /// In the order of their offsets.
    pub(crate) pieces: BTreeMap<History, Vec<Piece>>,
    /// Why the other packs have no index.
    pub(crate) damage: Vec<BackupError>,
    /// Why a pack cannot be opened with these settings, as for want of its key pair. Such a pack is not damaged.
    pub(crate) locked: Option<BackupError>,
}

/// A chunk in the store.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Piece {
    /// An index into [`Catalog::packs`].
    pub(crate) pack: usize,
    pub(crate) extent: Extent,
}

/// The chunks of one request.
pub(crate) struct Read {
    pub(crate) pack: usize,
    pub(crate) extents: Vec<Extent>,
}

impl Catalog {
    /// Reads the indexes of those packs that may hold the wanted histories.
    pub(crate) async fn load(
        archive: &Archive,
        packs: &[Pack],
        wanted: &BTreeSet<History>,
    ) -> Result<Catalog, BackupError> {
        let mut catalog = Catalog::default();
        let packs: Vec<Pack> = packs.iter().filter(|pack| pack.may_hold(wanted)).cloned().collect();
        let mut indexes =
            stream::iter(packs).map(|pack| async move { archive.index(&pack).await }).buffered(REQUESTS_MAX);
        while let Some(index) = indexes.next().await {
            match index {
                Ok(index) => {
                    let extents = index.extents.into_iter().filter(|extent| wanted.contains(&extent.stretch.history));
                    extents.for_each(|extent| catalog.add(Piece { pack: catalog.packs.len(), extent }));
                    catalog.packs.push(index.pack);
                }
                Err(error @ BackupError::Damaged { .. }) => catalog.damage.push(error),
                Err(error @ BackupError::Refused(_)) => catalog.locked = Some(error),
                Err(error) => return Err(error),
            }
        }
        Ok(catalog)
    }

    /// Fails if a span lacks records that a locked pack may hold.
    pub(crate) fn require_keys<'s>(&self, mut spans: impl Iterator<Item = &'s Span>) -> Result<(), BackupError> {
        self.locked.clone().filter(|_| spans.any(|span| !self.holes(span).is_empty())).map_or(Ok(()), Err)
    }

    pub(crate) fn add(&mut self, piece: Piece) {
        let pieces = self.pieces.entry(piece.extent.stretch.history).or_default();
        pieces.insert(pieces.partition_point(|other| other.extent.stretch.from < piece.extent.stretch.from), piece);
    }

    /// Returns the pieces that have offsets of a span.
    pub(crate) fn of(&self, span: &Span) -> &[Piece] {
        let all = self.pieces.get(&span.history).filter(|_| span.start < span.copied).map_or(&[][..], Vec::as_slice);
        let rest = &all[all.partition_point(|piece| piece.extent.stretch.end <= span.start)..];
        &rest[..rest.partition_point(|piece| piece.extent.stretch.from < span.copied)]
    }

    pub(crate) fn bytes(&self, span: &Span) -> u64 {
        self.of(span).iter().map(|piece| u64::from(piece.extent.size)).sum()
    }

    /// Returns the offsets of a span that no piece has.
    pub(crate) fn holes(&self, span: &Span) -> Vec<Range<i64>> {
        let mut holes = Vec::new();
        let mut covered = span.start;
        for piece in self.of(span) {
            holes.push(covered..piece.extent.stretch.from);
            covered = piece.extent.stretch.end;
        }
        holes.push(covered..span.copied);
        holes.retain(|hole| !hole.is_empty());
        holes
    }

    /// Returns reads that bring the chunks of each span in their order. It sweeps over the packs, again and again, and
    /// takes each chunk that is the next one of its span. So partitions that share a pack share its requests.
    pub(crate) fn reads(&self, spans: &[Span]) -> Vec<Read> {
        let position = |pieces: &[Piece]| pieces.first().map(|piece| (piece.pack, piece.extent.at));
        let mut next = BTreeMap::new();
        next.extend(spans.iter().map(|span| self.of(span)).filter_map(|pieces| Some((position(pieces)?, pieces))));
        let mut reads: Vec<Read> = Vec::new();
        let mut reached = (0, 0);
        while let Some((&at, &pieces)) = next.range(reached..).next().or(next.first_key_value()) {
            next.remove(&at);
            next.extend(position(&pieces[1..]).map(|at| (at, &pieces[1..])));
            reached = at;
            let Piece { pack, extent } = pieces[0];
            match reads.last_mut().filter(|read| read.pack == pack && read.can_take(&extent)) {
                Some(read) => read.extents.push(extent),
                None => reads.push(Read { pack, extents: vec![extent] }),
            }
        }
        reads
    }
}

impl Read {
    fn can_take(&self, extent: &Extent) -> bool {
        let end = self.extents.last().map_or(0, |last| last.bytes().end);
        extent.at.checked_sub(end).is_some_and(|gap| gap <= SKIPPED_MAX) && extent.at - self.extents[0].at < READ_BYTES
    }
}

/// Names offsets of a partition.
pub(crate) fn offsets_of(place: impl std::fmt::Display, offsets: &Range<i64>) -> String {
    format!("the offsets {} to {} of {place}", offsets.start, offsets.end - 1)
}

#[cfg(test)]
mod tests {
    use super::{Catalog, Piece};
    use crate::format::pack::{Extent, History, Stretch};
    use crate::format::state::Span;

    /// Each pack has words of three digits: history, first offset and end.
    fn catalog(packs: &[&str]) -> Catalog {
        let mut catalog = Catalog::default();
        for (pack, words) in packs.iter().enumerate() {
            for (at, word) in (0..).zip(words.split(' ')) {
                let digit = |place: usize| word.as_bytes()[place] - b'0';
                let stretch = Stretch {
                    history: History(digit(0).into()),
                    from: digit(1).into(),
                    end: digit(2).into(),
                    oldest_ms: 0,
                };
                catalog.add(Piece { pack, extent: Extent { stretch, at, size: 1, crc: 0 } });
            }
        }
        catalog
    }

    fn span(history: u64) -> Span {
        Span { history: History(history), start: 1, copied: 8, end: 9, epoch: 0, behind_since_ms: None }
    }

    #[test]
    fn partitions_share_their_reads_and_keep_their_order_after_a_merge() {
        let reads = catalog(&["124 224", "102 149 202 249"]).reads(&[span(1), span(2)]);
        let firsts: Vec<Vec<i64>> =
            reads.iter().map(|read| read.extents.iter().map(|it| it.stretch.from).collect()).collect();
        assert_eq!(firsts, [[0, 0], [2, 2], [4, 4]]);
    }

    #[test]
    fn holes_lie_between_the_start_and_the_last_batch() {
        assert_eq!(catalog(&["123 156"]).holes(&span(1)), [1..2, 3..5, 6..8]);
        assert_eq!(catalog(&["104 149"]).holes(&span(1)), []);
    }
}
