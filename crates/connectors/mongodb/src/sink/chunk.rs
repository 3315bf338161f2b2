//! The writes of the first records of a batch, which are stored together.

use super::options::Options;
use super::shape::{Namespace, Write};
use ottla_connector::Record;

/// A chunk takes no further record at this size.
const BYTES: usize = 4 << 20;
/// Each command takes a round trip, and the server limits the time of a transaction.
pub(super) const COMMANDS_MAX: usize = 100;

pub(super) struct Step {
    /// The index of its record.
    pub(super) at: usize,
    pub(super) namespace: Namespace,
    pub(super) write: Write,
}

#[derive(Default)]
pub(super) struct Chunk {
    pub(super) steps: Vec<Step>,
    /// The index of each record that cannot become a write, and the reason.
    pub(super) bad: Vec<(usize, String)>,
    /// The number of its records, which include those without a write.
    pub(super) count: usize,
}

impl Chunk {
    /// Takes at most `count_max` records, whose steps form at most `runs_max` of [`runs`].
    pub(super) fn of(options: &Options, records: &[(i64, Record)], count_max: usize, runs_max: usize) -> Chunk {
        let mut chunk = Chunk::default();
        let mut bytes = 0;
        let mut commands = 0;
        for (at, (offset, record)) in records.iter().take(count_max).enumerate() {
            match options.of(&record.topic).shape.write(*offset, record) {
                Ok(Some((namespace, write))) => {
                    bytes += write.statement.as_bytes().len();
                    let step = Step { at, namespace, write };
                    commands += usize::from(chunk.steps.last().is_none_or(|last| !last.goes_with(&step)));
                    if bytes > BYTES && !chunk.steps.is_empty() || commands > runs_max {
                        break;
                    }
                    chunk.steps.push(step);
                }
                Ok(None) => {}
                Err(why) => chunk.bad.push((at, why.0)),
            }
            chunk.count += 1;
        }
        chunk
    }

    /// Keeps only the first records.
    pub(super) fn truncate(&mut self, count: usize) {
        self.steps.retain(|step| step.at < count);
        self.bad.retain(|(at, _)| *at < count);
        self.count = count;
    }
}

/// Splits steps into those that can be sent in one command.
pub(super) fn runs(steps: &[Step]) -> impl Iterator<Item = &[Step]> {
    steps.chunk_by(Step::goes_with)
}

impl Step {
    pub(super) fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    pub(super) fn write(&self) -> &Write {
        &self.write
    }

    fn goes_with(&self, other: &Step) -> bool {
        self.write.verb == other.write.verb && self.namespace == other.namespace
    }
}
