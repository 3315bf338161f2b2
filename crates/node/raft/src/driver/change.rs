//! Changing the voters of the quorum while it runs (KIP-853).

use super::task::{Failure, Task};
use super::write::Waiting;
use super::{AppendError, Command, Quorum};
use crate::records::{Batch, ControlRecord, control_batch};
use crate::state::change::{ChangeRefusal, VoterChange};
use crate::state::event::Event;
use crate::state::ids::{KraftVersion, VoterSet};
use ottla_wire::ids::Offset;
use std::collections::VecDeque;
use tokio::sync::oneshot;

/// Ends when a change is committed; None if nothing had to change.
pub(super) type Changed = Option<oneshot::Receiver<Result<Offset, AppendError>>>;

/// Why the voters were not changed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ChangeError {
    /// The leader refuses the change.
    #[error(transparent)]
    Refused(#[from] ChangeRefusal),
    /// It was written, and may or may not be committed.
    #[error("the voter change may or may not take effect: {0}")]
    Uncommitted(#[from] AppendError),
}

impl Quorum {
    /// Changes the voters, if this node leads. With `until_committed` this ends only when the change is committed, else as
    /// soon as it counts.
    ///
    /// # Errors
    /// Why the voters stay as they are, or that this is not known.
    pub async fn change_voters(&self, change: VoterChange, until_committed: bool) -> Result<(), ChangeError> {
        let stopped = || ChangeError::Refused(ChangeRefusal::NotLeader);
        let (done, changed) = oneshot::channel();
        self.commands.send(Command::ChangeVoters { change, done }).await.map_err(|_| stopped())?;
        match changed.await.map_err(|_| stopped())?? {
            Some(committed) if until_committed => {
                let stopped = Err(AppendError::Unavailable("it has stopped"));
                committed.await.unwrap_or(stopped)?;
                Ok(())
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Says whether this node would make a change now, and makes none.
    ///
    /// # Errors
    /// Why not.
    pub async fn judge_voters(&self, change: VoterChange) -> Result<(), ChangeRefusal> {
        let (done, judged) = oneshot::channel();
        let command = Command::JudgeVoters { change, done };
        self.commands.send(command).await.map_err(|_| ChangeRefusal::NotLeader)?;
        judged.await.unwrap_or(Err(ChangeRefusal::NotLeader))
    }
}

impl Task {
    pub(super) async fn change_voters(
        &mut self,
        change: &VoterChange,
        done: oneshot::Sender<Result<Changed, ChangeRefusal>>,
    ) -> Result<(), Failure> {
        let changed = match self.state.changed_voters(self.host.clock.monotonic(), change) {
            Ok(Some(voters)) => {
                let (sender, committed) = oneshot::channel();
                let offset = self.log.end();
                self.waiting.push_back(Waiting::new(self.state.epoch(), offset, sender));
                let mut events = VecDeque::new();
                self.append_voters(&voters, &mut events)?;
                while let Some(event) = events.pop_front() {
                    self.handle(event).await?;
                }
                Ok(Some(committed))
            }
            Ok(None) => Ok(None),
            Err(refusal) => Err(refusal),
        };
        // Whoever asked may have gone.
        let _ = done.send(changed);
        Ok(())
    }

    /// Writes the record that sets the voters. They count as soon as it is written. The first one that replaces the settings
    /// comes in one batch with the `kraft.version` that such records need.
    pub(super) fn append_voters(&mut self, voters: &VoterSet, events: &mut VecDeque<Event>) -> Result<(), Failure> {
        let (offset, epoch, now) = (self.log.end(), self.state.epoch(), self.host.clock.wall());
        let is_raised = !self.kraft.last().has_dynamic_voters();
        let version = is_raised.then_some(ControlRecord::KraftVersion(KraftVersion::DYNAMIC));
        let records: Vec<_> = version.into_iter().chain([ControlRecord::Voters(voters.clone())]).collect();
        let batch = control_batch(offset, epoch, now.0, &records).map_err(|error| format!("voters: {error}"))?;
        let appended = self.log.append(epoch, now, std::slice::from_ref(&batch));
        let end = appended.map_err(|error| format!("append to the metadata log: {error}"))?;
        self.publisher.keep(Batch::read(&batch).map_err(|error| format!("a batch just built: {error}"))?);
        self.unflushed = true;
        if is_raised {
            self.kraft.add(offset, KraftVersion::DYNAMIC);
        }
        let offset = end.plus(-1);
        tracing::info!(%offset, voters = ?voters.ids().collect::<Vec<_>>(), "voters of the metadata quorum changed");
        events.push_back(Event::Written { end });
        events.push_back(Event::VotersWritten { offset, voters: voters.clone() });
        Ok(())
    }
}
