//! The patterns of one JSON Schema. Each is compiled at its first use, and kept for later values.

use ottla_java::pattern::{Finder, OutOfSteps, SyntaxError};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

/// The most compiled patterns that are kept, in the steps of compiling them. That is a few megabytes.
const KEPT_STEPS_MAX: usize = 10_000_000;
/// What a search counts as before its first character.
const SEARCH_STEPS: usize = 4;

/// Why it is unknown whether a pattern matches.
pub(crate) enum PatternError {
    Invalid(SyntaxError),
    OutOfSteps,
}

#[derive(Debug, Default)]
pub(crate) struct Patterns(Mutex<Kept>);

#[derive(Debug, Default)]
struct Kept {
    finders: HashMap<String, Result<Arc<Finder>, SyntaxError>>,
    steps: usize,
}

impl Patterns {
    /// Returns whether a pattern matches a part of a text, and subtracts the work from `steps`.
    pub(crate) fn finds(&self, pattern: &str, text: &str, steps: &mut usize) -> Result<bool, PatternError> {
        spend(steps, SEARCH_STEPS + pattern.len() / 16)?;
        let kept = self.0.lock().finders.get(pattern).cloned();
        let finder = match kept {
            Some(finder) => finder,
            None => {
                let cost = Finder::steps_to_compile(pattern);
                spend(steps, cost)?;
                let finder = Finder::new(pattern).map(Arc::new);
                let mut kept = self.0.lock();
                kept.steps += cost;
                kept.finders.insert(pattern.to_owned(), finder.clone());
                finder
            }
        };
        finder.map_err(PatternError::Invalid)?.finds(text, steps).map_err(|OutOfSteps| PatternError::OutOfSteps)
    }

    /// Drops the patterns if they are too many to keep. A check calls it at its end.
    pub(crate) fn trim(&self) {
        let mut kept = self.0.lock();
        if kept.steps > KEPT_STEPS_MAX {
            *kept = Kept::default();
        }
    }
}

fn spend(steps: &mut usize, cost: usize) -> Result<(), PatternError> {
    *steps = steps.checked_sub(cost).ok_or(PatternError::OutOfSteps)?;
    Ok(())
}
