//! Writes the first snapshot. The stream is closed meanwhile, because servers end a connection that is not read.

use super::first::{First, Job, Message, StreamStart};
use super::{ChangeReader, POLL_WAIT, start};
use crate::changes::database::{Database, Position, Stream};
use crate::changes::snapshot::{FirstProgress, Piece};
use ottla_connector::{Done, Room};
use std::time::Duration;

pub(super) struct Beginning {
    /// The progress behind the written rows.
    progress: FirstProgress,
    start: StreamStart,
    /// None while the stream announces its tables.
    task: Option<First>,
    is_complete: bool,
}

impl Beginning {
    pub(super) fn new(progress: FirstProgress, start: StreamStart) -> Beginning {
        Beginning { progress, start, task: None, is_complete: false }
    }

    pub(super) fn progress(&self) -> &FirstProgress {
        &self.progress
    }
}

impl<D: Database> ChangeReader<D> {
    /// Does the work of one poll during the first snapshot.
    pub(super) async fn begin(&mut self, room: &mut Room) -> Done {
        if !self.announce(room).await? {
            return Ok(());
        }
        let Some(mut beginning) = self.beginning.take() else { return Ok(()) };
        let mut task = beginning.task.take().unwrap_or_else(|| self.spawn(&beginning));
        let deadline = self.now() + POLL_WAIT;
        while !beginning.is_complete && !room.is_full() && self.now() < deadline {
            let wait = if room.is_empty() { POLL_WAIT } else { Duration::ZERO };
            let Some(message) = task.next(wait).await? else { break };
            self.follow(message, &mut beginning, room);
        }
        if !beginning.is_complete {
            self.beginning = Some(Beginning { task: Some(task), ..beginning });
        } else if beginning.start != StreamStart::None {
            self.stream = Some(start::reopen(&*self.database, &self.offset).await?);
            self.session().await?;
        }
        Ok(())
    }

    /// Writes the records with which a new stream describes its tables, and then closes it. Returns true if it is closed.
    async fn announce(&mut self, room: &mut Room) -> Done<bool> {
        while let Some(stream) = self.stream.as_mut() {
            if stream.position() > Position::default() {
                stream.save(&mut self.offset);
                self.stream = None;
            } else if room.is_full() {
                return Ok(false);
            } else {
                let Some(event) = stream.next(POLL_WAIT).await? else { return Ok(false) };
                self.handle(event, room);
            }
        }
        Ok(true)
    }

    fn spawn(&self, beginning: &Beginning) -> First {
        let job = Job {
            database: self.database.clone(),
            common: self.common.clone(),
            offset: self.offset.clone(),
            cut: self.cut.clone(),
            start: beginning.start,
        };
        First::spawn(job, beginning.progress.clone())
    }

    fn follow(&mut self, message: Message, beginning: &mut Beginning, room: &mut Room) {
        match message {
            Message::Start(fields, cut) => {
                self.offset.extend(fields);
                self.cut = cut;
            }
            Message::Piece(piece) => {
                let Piece { reads, notices, progress } = *piece;
                reads.into_iter().for_each(|reads| self.emitter.reads(reads, self.host.clock.wall().0, room));
                self.notices.extend(notices);
                match progress {
                    Some(progress) => beginning.progress = progress,
                    None => beginning.is_complete = true,
                }
            }
            Message::GiveUp(request) => {
                self.copier.add(*request);
                beginning.is_complete = true;
            }
            Message::Activity(_) => {}
        }
    }
}
