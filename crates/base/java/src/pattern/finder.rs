//! `Matcher.find` for patterns and texts from strangers. It backtracks as Java does, and counts every step.
//!
//! The library counts only its steps back. Its automata take the size of the pattern times the length of the text.

use super::SyntaxError;
use super::program::{Instruction, Letters, Program};
use super::translate::translate;
use fancy_regex::{Assertion, Expr, LookAround};

/// The most entries on the way back, of 16 bytes each. A round of a loop takes about three.
const TRAIL_MAX: usize = 1 << 22;
/// The value of a slot whose group has not matched.
const UNSET: usize = u32::MAX as usize;

/// A pattern whose searches draw on the caller's steps. A step is about the work for one character.
#[derive(Debug)]
pub struct Finder(Program);

/// A search has used up its steps or its memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OutOfSteps;

#[derive(Clone, Copy)]
struct Place {
    instruction: usize,
    at: usize,
}

/// What to do when a later instruction fails. The numbers are narrow, because a long text leaves millions.
enum Back {
    /// Continues at an instruction and a position, then at each earlier character down to `first`.
    Retry {
        instruction: u32,
        at: u32,
        first: u32,
    },
    Restore {
        slot: u32,
        value: u32,
    },
}

struct Run<'a> {
    instructions: &'a [Instruction],
    text: &'a str,
    slots: Vec<usize>,
    trail: Vec<Back>,
    steps: &'a mut usize,
}

impl Finder {
    /// Returns the steps that compiling a pattern counts as. The result has at most two bytes for each.
    #[must_use]
    pub fn steps_to_compile(java: &str) -> usize {
        let tables = java.matches(r"\p").count() + java.matches(r"\P").count();
        // The library sorts a class again after each member.
        java.len().saturating_mul(100 + java.len() / 256).saturating_add(tables.saturating_mul(4000))
    }

    /// Compiles a pattern.
    ///
    /// # Errors
    /// The pattern is invalid or not supported.
    pub fn new(java: &str) -> Result<Finder, SyntaxError> {
        // The library's tree has one node for `\z` and for `$`, which in Java also holds before a last line end.
        let translated = translate(java)?.replace(r"\z", "(?!(?s:.))");
        Program::of(&Expr::parse_tree(&translated).map_err(SyntaxError::of)?.expr).map(Finder)
    }

    /// Returns whether a part of the text matches, and subtracts the work from `steps`.
    ///
    /// # Errors
    /// The steps did not suffice.
    pub fn finds(&self, text: &str, steps: &mut usize) -> Result<bool, OutOfSteps> {
        let Program { instructions, slots, .. } = &self.0;
        let mut run = Run { instructions, text, slots: vec![UNSET; *slots], trail: Vec::new(), steps };
        run.spend(if text.len() < UNSET { *slots } else { usize::MAX })?;
        let is_anchored = matches!(instructions[0], Instruction::Assert(Assertion::StartText));
        for at in (0..=if is_anchored { 0 } else { text.len() }).filter(|at| text.is_char_boundary(*at)) {
            if run.attempt(Place { instruction: 0, at }, None)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl Run<'_> {
    /// Returns the end of the first match from a place, which must be `end` if that is given.
    fn attempt(&mut self, mut place: Place, end: Option<usize>) -> Result<Option<usize>, OutOfSteps> {
        let base = self.trail.len();
        loop {
            self.spend(1)?;
            if matches!(self.instructions[place.instruction], Instruction::Done)
                && end.is_none_or(|end| end == place.at)
            {
                self.trail.truncate(base);
                return Ok(Some(place.at));
            }
            match self.step(place)?.or_else(|| self.back(base)) {
                Some(next) => place = next,
                None => return Ok(None),
            }
        }
    }

    /// Executes one instruction. Returns None if it fails.
    fn step(&mut self, Place { instruction, at }: Place) -> Result<Option<Place>, OutOfSteps> {
        let next = Place { instruction: instruction + 1, at };
        let to = |instruction| Place { instruction, at };
        match self.instructions[instruction] {
            Instruction::Take { ref letters, least, most } => return self.take(letters, least, most, next),
            Instruction::Assert(assertion) => return Ok(holds(assertion, self.text, at).then_some(next)),
            Instruction::OrElse(other) => self.retry_at(to(other)),
            Instruction::Jump(other) => return Ok(Some(to(other))),
            Instruction::Mark { slot } => self.set(slot, at),
            Instruction::Again { slot, ignores_case } => return self.again(slot, ignores_case, next),
            Instruction::Reset { slot } => self.set(slot, 0),
            Instruction::Loop { slot, least, most, is_greedy, exit } => {
                let rounds = self.slots[slot];
                if rounds >= most || (rounds >= least.max(1) && self.slots[slot + 1] == at) {
                    return Ok(Some(to(exit)));
                } else if rounds >= least && is_greedy {
                    self.retry_at(to(exit));
                } else if rounds >= least {
                    self.retry_at(next);
                    return Ok(Some(to(exit)));
                }
            }
            Instruction::Count { slot, up_to } => {
                if self.slots[slot] < up_to {
                    self.set(slot, self.slots[slot] + 1);
                }
                self.set(slot + 1, at);
            }
            Instruction::Inner { look, letters_max, exit } => {
                return Ok(self.inner(look, letters_max, next)?.map(|at| Place { instruction: exit, at }));
            }
            Instruction::Done => return Ok(None),
        }
        Ok(Some(next))
    }

    fn take(&mut self, letters: &Letters, least: usize, most: usize, next: Place) -> Result<Option<Place>, OutOfSteps> {
        let mut count = 0;
        let mut first = next.at;
        let mut at = next.at;
        for letter in self.text[at..].chars().take(most).take_while(|letter| letters.contains(*letter)) {
            count += 1;
            at += letter.len_utf8();
            first = if count <= least { at } else { first };
        }
        self.spend(count)?;
        self.retry_before(Place { at, ..next }, first);
        Ok((count >= least).then_some(Place { at, ..next }))
    }

    fn again(&mut self, slot: usize, ignores_case: bool, next: Place) -> Result<Option<Place>, OutOfSteps> {
        let Some(group) = self.text.get(self.slots[slot]..self.slots[slot + 1]) else { return Ok(None) };
        self.spend(group.len())?;
        let at = next.at + group.len();
        let is_same = |here: &str| here == group || (ignores_case && here.eq_ignore_ascii_case(group));
        Ok(self.text.get(next.at..at).is_some_and(is_same).then_some(Place { at, ..next }))
    }

    /// Returns the position in the text behind a look-around or an atomic group.
    fn inner(
        &mut self,
        look: Option<LookAround>,
        letters_max: usize,
        body: Place,
    ) -> Result<Option<usize>, OutOfSteps> {
        let is_met = match look {
            None => return self.attempt(body, None),
            Some(LookAround::LookAhead) => self.attempt(body, None)?.is_some(),
            Some(LookAround::LookAheadNeg) => self.attempt(body, None)?.is_none(),
            Some(LookAround::LookBehind) => self.ends_here(letters_max, body)?,
            Some(LookAround::LookBehindNeg) => !self.ends_here(letters_max, body)?,
        };
        Ok(is_met.then_some(body.at))
    }

    fn ends_here(&mut self, letters_max: usize, body: Place) -> Result<bool, OutOfSteps> {
        let earlier = self.text[..body.at].char_indices().rev().take(letters_max).map(|(at, _)| at);
        for at in [body.at].into_iter().chain(earlier) {
            if self.attempt(Place { at, ..body }, Some(body.at))?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the latest place above `base` that is still untried, with the slots as they were there.
    fn back(&mut self, base: usize) -> Option<Place> {
        while self.trail.len() > base {
            match self.trail.pop()? {
                Back::Restore { slot, value } => self.slots[slot as usize] = value as usize,
                Back::Retry { instruction, at, first } => {
                    let place = Place { instruction: instruction as usize, at: at as usize };
                    self.retry_before(place, first as usize);
                    return Some(place);
                }
            }
        }
        None
    }

    fn retry_at(&mut self, place: Place) {
        self.retry(place, place.at);
    }

    fn retry_before(&mut self, place: Place, first: usize) {
        if place.at > first {
            let at = self.text.floor_char_boundary(place.at - 1);
            self.retry(Place { at, ..place }, first);
        }
    }

    fn retry(&mut self, Place { instruction, at }: Place, first: usize) {
        self.trail.push(Back::Retry { instruction: instruction as u32, at: at as u32, first: first as u32 });
    }

    fn set(&mut self, slot: usize, value: usize) {
        let value = std::mem::replace(&mut self.slots[slot], value) as u32;
        self.trail.push(Back::Restore { slot: slot as u32, value });
    }

    fn spend(&mut self, steps: usize) -> Result<(), OutOfSteps> {
        *self.steps = self.steps.checked_sub(steps).ok_or(OutOfSteps)?;
        // An instruction adds up to two entries.
        if self.trail.len() + 2 > TRAIL_MAX { Err(OutOfSteps) } else { Ok(()) }
    }
}

fn holds(assertion: Assertion, text: &str, at: usize) -> bool {
    let (before, after) = text.split_at(at);
    let ends_line = |letter| matches!(letter, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}');
    let is_word = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let splits_line_end = || before.ends_with('\r') && after.starts_with('\n');
    match assertion {
        Assertion::StartText => before.is_empty(),
        Assertion::EndText | Assertion::EndTextIgnoreTrailingNewlines { .. } => {
            after.is_empty() || after == "\r\n" || (after.strip_prefix(ends_line) == Some("") && !splits_line_end())
        }
        Assertion::StartLine { .. } | Assertion::StartLineOniguruma { .. } => {
            !after.is_empty() && (before.is_empty() || before.ends_with(ends_line)) && !splits_line_end()
        }
        Assertion::EndLine { .. } => after.is_empty() || (after.starts_with(ends_line) && !splits_line_end()),
        Assertion::NotWordBoundary => before.ends_with(is_word) == after.starts_with(is_word),
        // Java has only one kind of word boundary.
        _ => before.ends_with(is_word) != after.starts_with(is_word),
    }
}
