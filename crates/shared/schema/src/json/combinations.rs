//! Compares two `allOf`, `anyOf` or `oneOf`. Each member of the shorter list needs a partner of its own in the other.

use super::part::{Combination, Member, Part};
use crate::comparison::Comparison;
use crate::rules::Rule;
use std::collections::{BTreeMap, VecDeque};

type Out<'a> = Comparison<Part<'a>>;

/// What a member counts as in each comparison of its list.
const MEMBER_STEPS: usize = 2;

/// A bipartite matching of readers with writers whose data they read. It compares only the pairs that it needs.
struct Matching<'m, 'a> {
    read: &'m [Member<'a>],
    written: &'m [Member<'a>],
    writer_of: Vec<Option<usize>>,
    reader_of: Vec<Option<usize>>,
    /// All readers for a writer, once they were needed.
    readers_of: Vec<Option<Vec<usize>>>,
}

pub(super) fn compare<'a>(out: &mut Out<'a>, reader: &Combination<'a>, writer: &Combination<'a>) {
    let Combination { keyword: reads, members: read } = reader;
    let Combination { keyword: writes, members: written } = writer;
    let is_wider = *reads == "anyOf"
        || (written.len() == 1 && (read.len() == 1 || *reads == "oneOf"))
        || (read.len() == 1 && *writes == "allOf");
    if reads != writes && !is_wider {
        return out.report(Rule::CombinedTypeChanged, "");
    }
    if *reads == "allOf" && read.len() > written.len() {
        out.report(Rule::ProductTypeExtended, "");
    }
    if *writes != "allOf" && read.len() < written.len() {
        out.report(Rule::SumTypeNarrowed, "");
    }
    out.spend(MEMBER_STEPS * (read.len() + written.len()));
    let mut matching = Matching {
        read,
        written,
        writer_of: vec![None; read.len()],
        reader_of: vec![None; written.len()],
        readers_of: vec![None; written.len()],
    };
    matching.guess(out);
    matching.complete(out);
}

impl<'a> Matching<'_, 'a> {
    /// Pairs the members that look alike, and then the others in their order. Most changes need no more.
    fn guess(&mut self, out: &mut Out<'a>) {
        let mut alike = BTreeMap::<u64, VecDeque<usize>>::new();
        for (reader, member) in self.read.iter().enumerate() {
            alike.entry(member.likeness).or_default().push_back(reader);
        }
        for (writer, member) in self.written.iter().enumerate() {
            if let Some(reader) = alike.get_mut(&member.likeness).and_then(VecDeque::pop_front) {
                self.try_pair(out, reader, writer);
            }
        }
        for (reader, writer) in free(&self.writer_of).into_iter().zip(free(&self.reader_of)) {
            self.try_pair(out, reader, writer);
        }
    }

    fn try_pair(&mut self, out: &mut Out<'a>, reader: usize, writer: usize) {
        if out.reads(self.read[reader].part, self.written[writer].part) {
            self.writer_of[reader] = Some(writer);
            self.reader_of[writer] = Some(reader);
        }
    }

    /// Looks for a reader for each writer that has none, until it is clear whether enough have one.
    fn complete(&mut self, out: &mut Out<'a>) {
        let writers = free(&self.reader_of);
        let mut spare = self.written.len().saturating_sub(self.read.len());
        let mut missing = writers.len() - spare;
        let mut unsettled = 0;
        for (done, writer) in writers.into_iter().enumerate() {
            if missing == 0 || !out.spend(self.read.len()) {
                return;
            }
            let pairs = out.pair_count();
            if self.augment(out, writer) {
                missing -= 1;
            } else if spare == 0 {
                return out.report(Rule::CombinedTypeSubschemasChanged, "");
            } else {
                spare -= 1;
            }
            // New pairs count as compatible until they are checked, and one writer without a reader may settle all.
            unsettled += usize::from(out.pair_count() > pairs);
            if 2 * unsettled > done + 1 {
                return out.postpone();
            }
        }
    }

    /// Finds a reader for a writer by an augmenting path, on which other writers change their readers.
    fn augment(&mut self, out: &mut Out<'a>, start: usize) -> bool {
        let mut reached_from = vec![None; self.read.len()];
        let mut open = VecDeque::from([start]);
        let mut free = None;
        while let (None, Some(writer)) = (free, open.pop_front()) {
            let reads = |reader: &usize| out.reads(self.read[*reader].part, self.written[writer].part);
            let readers = self.readers_of[writer].get_or_insert_with(|| (0..self.read.len()).filter(reads).collect());
            if !out.spend(readers.len()) {
                return false;
            }
            for &reader in &*readers {
                if reached_from[reader].is_none() {
                    reached_from[reader] = Some(writer);
                    open.extend(self.writer_of[reader]);
                    free = free.or(self.writer_of[reader].is_none().then_some(reader));
                }
            }
        }
        while let Some((reader, writer)) = free.and_then(|reader| Some((reader, reached_from[reader]?))) {
            self.writer_of[reader] = Some(writer);
            free = self.reader_of[writer].replace(reader);
        }
        self.reader_of[start].is_some()
    }
}

/// Returns the members that have no partner.
fn free(partners: &[Option<usize>]) -> Vec<usize> {
    (0..partners.len()).filter(|at| partners[*at].is_none()).collect()
}
