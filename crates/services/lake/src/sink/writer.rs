//! The writer of one partition: it announces each closed cut, and then uploads it.

use super::cuts::Cutter;
use super::spool::{Memory, Spill};
use super::upload::Uploads;
use ottla_connector::{Batch, Done, Fault, Writer, host};
use ottla_host::BoxFuture;
use std::sync::Arc;
use std::time::Duration;

/// `put` returns after this time and leaves its upload for the next call, so that the task can stop or rebalance.
const TURN: Duration = Duration::from_millis(500);

pub(super) struct PartitionWriter {
    cutter: Cutter,
    memory: Arc<Memory>,
    spill: Spill,
    uploads: Arc<Uploads>,
    /// The upload of the oldest closed cut. It begins at the call that follows the announcement.
    upload: Option<BoxFuture<'static, Done>>,
    /// It is returned when the cuts before its record are uploaded.
    fault: Option<Fault>,
}

impl PartitionWriter {
    pub(super) fn new(cutter: Cutter, memory: Arc<Memory>, uploads: Arc<Uploads>) -> PartitionWriter {
        PartitionWriter { cutter, memory, spill: Spill::default(), uploads, upload: None, fault: None }
    }

    /// Does the work of `put` at a time of the wall clock.
    pub(super) async fn step(&mut self, batch: &mut Batch, now: i64) -> Done<i64> {
        if let Some(upload) = &mut self.upload {
            if host().within(TURN, upload).await.transpose()?.is_some() {
                self.upload = None;
                self.cutter.closed.pop_front();
                self.spill = Spill::default();
            }
        } else if let Some(fault) = &self.fault {
            return Err(fault.clone());
        } else {
            self.take(batch, now)?;
            self.limit_memory().await?;
        }
        if let Some(cut) = self.cutter.closed.front_mut() {
            batch.announce(&cut.bounds.to_string());
            self.upload.get_or_insert_with(|| self.uploads.clone().of(cut));
        }
        Ok(self.cutter.safe())
    }

    fn take(&mut self, batch: &mut Batch, now: i64) -> Done {
        match self.cutter.take(batch, now) {
            Err(fault) if !self.cutter.closed.is_empty() => {
                self.fault = Some(fault);
                batch.rejected.get_mut().retain(|_, _| batch.may_reject);
                Ok(())
            }
            result => result,
        }
    }

    async fn limit_memory(&mut self) -> Done {
        if !self.memory.is_exceeded() {
            return Ok(());
        }
        self.spill.take(&host(), self.cutter.spools()).await.map_err(|error| {
            Fault::Retry(format!(
                "cannot write a temporary file in {}: {error}; make room there, or set TMPDIR for the worker",
                std::env::temp_dir().display()
            ))
        })
    }
}

impl Writer for PartitionWriter {
    async fn put(&mut self, batch: &mut Batch) -> Done<i64> {
        self.step(batch, host().clock.wall().0).await
    }
}
