//! The walk over two schemas that all formats share. It needs no recursion, and ends on types that contain themselves.
//!
//! A format checks one pair of a reader's part and a writer's part at a time. Every pair counts as compatible until its
//! check finds something. Then the pairs that relied on it are checked again. A pair changes its state only once.

use super::rules::{Incompatibility, Policy, Rule};
use super::source::Format;
use foldhash::fast::FixedState;
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::fmt::Display;
use std::hash::Hash;

/// The most pairs that one comparison holds.
const PAIRS_MAX: usize = 500_000;
/// The most work of one comparison, in looks at a pair.
const STEPS_MAX: usize = 20_000_000;
/// The most reasons that a comparison returns.
const REASONS_MAX: usize = 100;
/// The most findings that a comparison keeps. Beyond them it keeps one for each pair, which suffices for the verdict.
const FINDINGS_MAX: usize = 100_000;

enum Finding {
    Broken { rule: Rule, steps: String, detail: String },
    Within { steps: String, pair: usize },
}

struct Pair<Part> {
    reader: Part,
    writer: Part,
    findings: Vec<Finding>,
    /// The pairs whose last check took this one as compatible.
    dependents: Vec<u32>,
    is_queued: bool,
}

/// The state of a comparison, to which the check of one pair reports.
pub(super) struct Comparison<Part> {
    policy: Policy,
    pairs: Vec<Pair<Part>>,
    positions: HashMap<(Part, Part), usize, FixedState>,
    queue: VecDeque<usize>,
    /// The pairs to check again when the queue is empty.
    postponed: BTreeSet<usize>,
    current: usize,
    findings: Vec<Finding>,
    findings_kept: usize,
    steps_left: usize,
    pairs_max: usize,
}

impl<Part: Copy + Eq + Hash> Comparison<Part> {
    /// Begins a comparison at the roots of two schemas.
    pub(super) fn new(reader: Part, writer: Part, policy: Policy) -> Self {
        let mut comparison = Comparison {
            policy,
            pairs: Vec::new(),
            positions: HashMap::default(),
            queue: VecDeque::new(),
            postponed: BTreeSet::new(),
            current: 0,
            findings: Vec::new(),
            findings_kept: 0,
            steps_left: STEPS_MAX,
            pairs_max: PAIRS_MAX,
        };
        comparison.position(reader, writer);
        comparison
    }

    /// Lowers the number of pairs, for a format whose schemas take much memory themselves.
    pub(super) fn with_pairs_max(self, pairs_max: usize) -> Self {
        Comparison { pairs_max, ..self }
    }

    /// Calls `check` with a reader's and a writer's part until no result changes, and returns the reasons.
    pub(super) fn run(mut self, format: Format, check: impl Fn(&mut Self, Part, Part)) -> Vec<Incompatibility> {
        while let Some(current) = self.queue.pop_front().or_else(|| self.postponed.pop_last()) {
            self.current = current;
            self.pairs[current].is_queued = false;
            let Pair { reader, writer, .. } = self.pairs[current];
            check(&mut self, reader, writer);
            if !self.spend(1) {
                return vec![Incompatibility::of_whole(format, Rule::SchemaTooComplex)];
            }
            if !self.findings.is_empty() {
                self.mark_incompatible(current);
            }
        }
        self.reasons(format)
    }

    /// Counts work, and returns whether the comparison may go on. A check calls it before a loop over two lists.
    pub(super) fn spend(&mut self, steps: usize) -> bool {
        self.steps_left = self.steps_left.saturating_sub(steps);
        self.steps_left > 0 && self.pairs.len() <= self.pairs_max
    }

    /// Returns the steps for work that counts itself. The comparison ends without a verdict at zero.
    pub(super) fn steps_left(&mut self) -> &mut usize {
        &mut self.steps_left
    }

    /// Returns the number of pairs that checks have asked about.
    pub(super) fn pair_count(&self) -> usize {
        self.pairs.len()
    }

    /// Checks the current pair again after all pairs that are known by then.
    pub(super) fn postpone(&mut self) {
        self.postponed.insert(self.current);
    }

    /// Returns whether `reader` reads the data of `writer`, as far as is known.
    pub(super) fn reads(&mut self, reader: Part, writer: Part) -> bool {
        self.incompatible(reader, writer).is_none()
    }

    /// Like [`Self::reads`], and the findings of that pair count for the current one, below `steps`.
    pub(super) fn require(&mut self, reader: Part, writer: Part, steps: impl Display) -> bool {
        let incompatible = self.incompatible(reader, writer);
        if let Some(pair) = incompatible {
            self.note(&steps, |steps| Finding::Within { steps, pair });
        }
        incompatible.is_none()
    }

    /// Notes that the current pair breaks a rule.
    pub(super) fn report(&mut self, rule: Rule, steps: impl Display) {
        self.report_with(rule, steps, String::new());
    }

    /// Like [`Self::report`], with the `additionalInfo` of Avro.
    pub(super) fn report_with(&mut self, rule: Rule, steps: impl Display, detail: String) {
        if rule.holds_under(self.policy) {
            self.spend(detail.len() / 2);
            self.note(&steps, |steps| Finding::Broken { rule, steps, detail });
        }
    }

    /// Counts the bytes of a finding as steps, which bounds the memory for all of them.
    fn note(&mut self, steps: &dyn Display, finding: impl FnOnce(String) -> Finding) {
        if self.findings.len() < self.findings_max() && self.spend(1) {
            let steps = steps.to_string();
            self.spend(steps.len() / 2);
            self.findings.push(finding(steps));
        }
    }

    fn findings_max(&self) -> usize {
        if self.findings_kept < FINDINGS_MAX || self.current == 0 { REASONS_MAX } else { 1 }
    }

    fn incompatible(&mut self, reader: Part, writer: Part) -> Option<usize> {
        if !self.spend(1) {
            return None;
        }
        let position = self.position(reader, writer);
        let pair = &mut self.pairs[position];
        if !pair.findings.is_empty() {
            return Some(position);
        }
        let current = self.current as u32;
        if pair.dependents.last() != Some(&current) {
            pair.dependents.push(current);
        }
        None
    }

    fn position(&mut self, reader: Part, writer: Part) -> usize {
        *self.positions.entry((reader, writer)).or_insert_with(|| {
            self.queue.push_back(self.pairs.len());
            self.pairs.push(Pair { reader, writer, findings: Vec::new(), dependents: Vec::new(), is_queued: true });
            self.pairs.len() - 1
        })
    }

    fn mark_incompatible(&mut self, position: usize) {
        let mut findings = std::mem::take(&mut self.findings);
        // A full list may lack findings, and lead only in a circle. The first list of a pair always leads to a rule.
        if self.pairs[position].findings.is_empty() || findings.len() < self.findings_max() {
            findings.shrink_to_fit();
            self.findings_kept = self.findings_kept + findings.len() - self.pairs[position].findings.len();
            self.pairs[position].findings = findings;
        }
        for dependent in std::mem::take(&mut self.pairs[position].dependents).into_iter().map(|at| at as usize) {
            if !std::mem::replace(&mut self.pairs[dependent].is_queued, true) {
                self.queue.push_back(dependent);
            }
        }
    }

    /// Follows the findings from the roots. A pair that occurs at several paths is reported at the first.
    fn reasons(&self, format: Format) -> Vec<Incompatibility> {
        let mut reasons = Vec::new();
        let mut seen = BTreeSet::from([0]);
        let mut open = vec![("", self.pairs[0].findings.iter())];
        while reasons.len() < REASONS_MAX
            && let Some((_, findings)) = open.last_mut()
        {
            match findings.next() {
                None => drop(open.pop()),
                Some(Finding::Within { steps, pair }) => {
                    open.extend(seen.insert(*pair).then(|| (steps.as_str(), self.pairs[*pair].findings.iter())));
                }
                Some(Finding::Broken { rule, steps, detail }) => {
                    let all = open.iter().map(|(steps, _)| *steps).chain([steps.as_str()]);
                    let steps = all.filter(|steps| !steps.is_empty()).collect::<Vec<_>>().join("/");
                    reasons.push(Incompatibility { format, rule: *rule, steps, detail: detail.clone() });
                }
            }
        }
        reasons
    }
}
