//! How tasks begin again at the last commit, because a closure has panicked, brokers were unavailable, or another try may succeed.
//!
//! With exactly once, the transaction is aborted, and with it what the other tasks of the worker have done since the last commit: all of
//! them begin again. With at least once, the others go on, and the task repeats what it has done since then, without the
//! results of the record at which it has failed.

use super::{Ending, Monotonic, PAUSE, PAUSE_MAX, Worker};
use crate::runtime::StreamsError;
use crate::{Cause, ProcessError};
use std::collections::BTreeMap;
use std::time::Duration;

/// Panics of one partition's records within so much time after which there is no use in another try.
const PANICS_MAX: u32 = 5;
const PANICS_WITHIN: Duration = Duration::from_secs(3600);

/// Where closures have panicked.
#[derive(Default)]
pub(super) struct Panics(BTreeMap<(String, i32), Panicked>);

struct Panicked {
    offset: i64,
    count: u32,
    since: Monotonic,
}

impl Panics {
    /// Takes in a panic. Returns whether the task should have another try: not at the same record, and not for ever, because a result
    /// that waits for a commit may have another cause each time.
    fn may_try_again(&mut self, error: &ProcessError, now: Monotonic) -> bool {
        let fresh = Panicked { offset: error.offset, count: 1, since: now };
        match self.0.get_mut(&(error.topic.clone(), error.partition)) {
            Some(known) if now < known.since + PANICS_WITHIN => {
                let is_same = std::mem::replace(&mut known.offset, error.offset) == error.offset;
                known.count += 1;
                !is_same && known.count < PANICS_MAX
            }
            Some(known) => {
                *known = fresh;
                true
            }
            None => {
                self.0.insert((error.topic.clone(), error.partition), fresh);
                true
            }
        }
    }
}

impl Worker {
    /// Runs tasks until the application stops, those that cannot go on from their last commit.
    pub(super) async fn run_on(&mut self) -> Result<(), StreamsError> {
        loop {
            match self.run().await {
                Err(StreamsError::Unfinished(error)) if !self.shared.ends(self.number) => {
                    if let Err(error) = self.begin_task_again(error).await {
                        self.outlast(error).await?;
                    }
                }
                Err(error) if !self.shared.ends(self.number) => self.outlast(error).await?,
                ended => return ended,
            }
        }
    }

    /// Prepares the next attempt after an outage. Returns any other error.
    ///
    /// No record is lost: if a result may be missing, all tasks begin again at the committed positions. With at least once, a failed
    /// commit of positions is only repeated, because all results before them are written.
    async fn outlast(&mut self, error: StreamsError) -> Result<(), StreamsError> {
        let may_lack_results = self.shared.options.is_exactly_once || matches!(error, StreamsError::Send(_));
        self.outage.endure(error).await?;
        self.consumer.progress();
        if !may_lack_results {
            return Ok(());
        }
        self.begin_again();
        let shared = self.shared.clone();
        shared.control.standing.note(self.number, false);
        while let Some(Err(error)) = shared.unless_ended(self.number, self.writer.reset()).await {
            self.outage.endure(error).await?;
        }
        Ok(())
    }

    /// Forgets earlier failures after a commit, unless it was empty while records wait.
    pub(super) fn note_progress(&mut self) {
        let is_drained = |place| self.consumer.lag(place) == Some(0) && self.engine.waiting(place) == 0;
        if !self.engine.offsets(false).is_empty() {
            self.voids = 0;
            self.outage.end();
        } else if self.outage.has_begun() && self.runs_all() && self.assigned.iter().all(is_drained) {
            self.outage.end();
        }
    }

    async fn begin_task_again(&mut self, error: Box<ProcessError>) -> Result<(), StreamsError> {
        let now = self.shared.host.clock.monotonic();
        if matches!(error.cause, Cause::Panic(_)) && !self.panics.may_try_again(&error, now) {
            return Err(StreamsError::Process(error));
        }
        tracing::warn!(%error, "the task begins again at the last commit");
        let task = self.shared.common.shape.task_of(&error.topic, error.partition);
        match (self.writer.abort().await?, task) {
            (Ending::Done | Ending::Moved, Some(task)) => {
                self.stop_answering();
                self.engine.close(task);
                self.voids = self.voids.saturating_add(1);
                self.open_at = Some(now + PAUSE.saturating_mul(self.voids).min(PAUSE_MAX));
            }
            (Ending::Void, _) | (_, None) => self.begin_again(),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{Cause, Duration, Monotonic, PANICS_WITHIN, Panics, ProcessError};

    #[test]
    fn a_record_has_two_tries_and_a_partition_a_few_more() {
        let mut panics = Panics::default();
        let mut panic = |offset, second| {
            let (operator, topic, cause) = (String::new(), "lines".to_owned(), Cause::Panic(String::new()));
            let error = ProcessError { operator, topic, partition: 0, offset, cause };
            panics.may_try_again(&error, Monotonic::default() + Duration::from_secs(second))
        };
        assert!(panic(5, 0) && panic(6, 1));
        assert!(!panic(6, 2));
        assert!(panic(7, 3));
        assert!(!panic(8, 4));
        assert!(panic(8, PANICS_WITHIN.as_secs()));
    }
}
