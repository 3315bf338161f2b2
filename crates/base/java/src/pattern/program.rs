//! Compiles the library's syntax tree into the instructions that a `Finder` runs. Repetitions are never unrolled.

use super::SyntaxError;
use fancy_regex::{Assertion, Expr, LookAround};
use regex_syntax::hir::{Class, HirKind};

const LINE_ENDS: [(char, char); 4] = [('\n', '\n'), ('\r', '\r'), ('\u{85}', '\u{85}'), ('\u{2028}', '\u{2029}')];

/// A number in an instruction is the position of another instruction, unless it is named as a slot.
#[derive(Debug)]
pub(super) enum Instruction {
    /// Takes as many characters as it can.
    Take {
        letters: Letters,
        least: usize,
        most: usize,
    },
    Assert(Assertion),
    /// Goes on, and continues at the other instruction if that fails.
    OrElse(usize),
    Jump(usize),
    /// Notes the position in the text.
    Mark {
        slot: usize,
    },
    /// Takes the text of a group, whose bounds are in two slots.
    Again {
        slot: usize,
        ignores_case: bool,
    },
    /// Sets the counter of a loop to zero.
    Reset {
        slot: usize,
    },
    /// Goes on into the body of a loop, or leaves it. The slot counts the rounds, and the next has the start of the last.
    Loop {
        slot: usize,
        least: usize,
        most: usize,
        is_greedy: bool,
        exit: usize,
    },
    /// Begins a round. Rounds beyond `up_to` need no count.
    Count {
        slot: usize,
        up_to: usize,
    },
    /// Runs the following instructions up to their `Done`, and never returns into them. None is an atomic group.
    Inner {
        look: Option<LookAround>,
        letters_max: usize,
        exit: usize,
    },
    Done,
}

/// A set of characters.
#[derive(Debug)]
pub(super) struct Letters {
    /// Sorted, with both bounds included.
    ranges: Box<[(char, char)]>,
    is_negated: bool,
    ignores_case: bool,
}

/// The instructions of one pattern.
#[derive(Debug, Default)]
pub(super) struct Program {
    pub(super) instructions: Vec<Instruction>,
    pub(super) slots: usize,
    /// The first slot of each group.
    groups: Vec<usize>,
    /// Whether the pattern has a back reference. Nothing else needs the bounds of groups.
    needs_groups: bool,
}

impl Program {
    pub(super) fn of(pattern: &Expr) -> Result<Program, SyntaxError> {
        let needs_groups = pattern.has_descendant_or_self(|part| matches!(part, Expr::Backref { .. }));
        let mut program = Program { needs_groups, ..Program::default() };
        program.add(pattern)?;
        program.push(Instruction::Done);
        Ok(program)
    }

    /// Returns the most characters that the part takes, which bounds a look-behind.
    fn add(&mut self, part: &Expr) -> Result<usize, SyntaxError> {
        if let Some(letters) = Letters::of(part)? {
            self.push(Instruction::Take { letters, least: 1, most: 1 });
            return Ok(1);
        }
        match part {
            Expr::Empty => Ok(0),
            Expr::Assertion(assertion) => {
                self.push(Instruction::Assert(*assertion));
                Ok(0)
            }
            Expr::Concat(parts) => parts.iter().try_fold(0, |sum, part| Ok(self.add(part)?.saturating_add(sum))),
            Expr::Alt(parts) => self.alternatives(parts),
            Expr::Group(inner) if self.needs_groups => self.group(inner),
            Expr::Group(inner) => self.add(inner),
            Expr::Repeat { child, lo, hi, greedy } => self.repetition(child, *lo, *hi, *greedy),
            Expr::LookAround(inner, look) => self.inner(inner, Some(*look)).map(|_| 0),
            Expr::AtomicGroup(inner) => self.inner(inner, None),
            Expr::Backref { group, casei } => {
                let slot = self.groups.get(group.wrapping_sub(1));
                let slot = *slot.ok_or_else(|| SyntaxError(format!("the group {group} is used before its start")))?;
                self.push(Instruction::Again { slot, ignores_case: *casei });
                Ok(usize::MAX)
            }
            _ => Err(unsupported()),
        }
    }

    fn alternatives(&mut self, parts: &[Expr]) -> Result<usize, SyntaxError> {
        let Some((last, others)) = parts.split_last() else { return Ok(0) };
        let mut letters_max = 0;
        let mut jumps = Vec::new();
        for part in others {
            let fork = self.push(Instruction::Done);
            letters_max = letters_max.max(self.add(part)?);
            jumps.push(self.push(Instruction::Done));
            self.instructions[fork] = Instruction::OrElse(self.instructions.len());
        }
        letters_max = letters_max.max(self.add(last)?);
        for jump in jumps {
            self.instructions[jump] = Instruction::Jump(self.instructions.len());
        }
        Ok(letters_max)
    }

    fn group(&mut self, inner: &Expr) -> Result<usize, SyntaxError> {
        let slot = self.two_slots();
        self.groups.push(slot);
        self.push(Instruction::Mark { slot });
        let letters_max = self.add(inner)?;
        self.push(Instruction::Mark { slot: slot + 1 });
        Ok(letters_max)
    }

    fn repetition(&mut self, body: &Expr, least: usize, most: usize, is_greedy: bool) -> Result<usize, SyntaxError> {
        if is_greedy && let Some(letters) = Letters::of(body)? {
            self.push(Instruction::Take { letters, least, most });
            return Ok(most);
        }
        let slot = self.two_slots();
        self.push(Instruction::Reset { slot });
        let head = self.push(Instruction::Done);
        self.push(Instruction::Count { slot, up_to: if most == usize::MAX { least.max(1) } else { most } });
        let letters_max = self.add(body)?;
        let exit = self.push(Instruction::Jump(head)) + 1;
        self.instructions[head] = Instruction::Loop { slot, least, most, is_greedy, exit };
        Ok(letters_max.saturating_mul(most))
    }

    fn inner(&mut self, inner: &Expr, look: Option<LookAround>) -> Result<usize, SyntaxError> {
        let head = self.push(Instruction::Done);
        let letters_max = self.add(inner)?;
        let exit = self.push(Instruction::Done) + 1;
        self.instructions[head] = Instruction::Inner { look, letters_max, exit };
        Ok(letters_max)
    }

    fn two_slots(&mut self) -> usize {
        self.slots += 2;
        self.slots - 2
    }

    fn push(&mut self, instruction: Instruction) -> usize {
        self.instructions.push(instruction);
        self.instructions.len() - 1
    }
}

impl Letters {
    /// Returns None unless the part takes exactly one character.
    fn of(part: &Expr) -> Result<Option<Letters>, SyntaxError> {
        Ok(Some(match part {
            Expr::Any { newline, .. } => {
                let ranges = if *newline { Box::default() } else { LINE_ENDS.into() };
                Letters { ranges, is_negated: true, ignores_case: false }
            }
            // The parser makes a literal of each character.
            Expr::Literal { val, casei } => Letters { ranges: single(val), is_negated: false, ignores_case: *casei },
            Expr::Delegate { inner, casei } => {
                let is_negated = inner.starts_with("[^");
                let ranges = match regex_syntax::parse(inner).map_err(|_| unsupported())?.into_kind() {
                    HirKind::Class(Class::Unicode(mut class)) => {
                        if is_negated {
                            class.negate();
                        }
                        class.iter().map(|range| (range.start(), range.end())).collect()
                    }
                    HirKind::Literal(letter) if !is_negated => single(&String::from_utf8_lossy(&letter.0)),
                    _ if is_negated => [('\0', char::MAX)].into(),
                    _ => Box::default(),
                };
                Letters { ranges, is_negated, ignores_case: *casei }
            }
            _ => return Ok(None),
        }))
    }

    /// As in Java, only letters of ASCII have another case.
    pub(super) fn contains(&self, letter: char) -> bool {
        let has = |letter| {
            self.ranges
                .get(self.ranges.partition_point(|range| range.1 < letter))
                .is_some_and(|range| range.0 <= letter)
        };
        let is_listed = match self.ignores_case {
            true => has(letter.to_ascii_lowercase()) || has(letter.to_ascii_uppercase()),
            false => has(letter),
        };
        is_listed != self.is_negated
    }
}

fn single(letter: &str) -> Box<[(char, char)]> {
    letter.chars().map(|letter| (letter, letter)).collect()
}

fn unsupported() -> SyntaxError {
    SyntaxError("a class or a construct is invalid or not supported".to_owned())
}
