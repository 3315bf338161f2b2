//! Notices that MongoDB has lost writes, by a rollback or the restore of a backup.
//!
//! The group's offset alone cannot show that: transaction markers, filters and the original connector move it too.
//! So its metadata name the offset that MongoDB has last confirmed.

use crate::server::Setback;
use ottla_connector::{Wait, begin_notice};
use std::sync::Arc;

pub(super) struct Receipt {
    /// Begins the text. It names the target, because another target has other offsets.
    prefix: String,
    confirmed: Option<i64>,
    notice: Option<Wait>,
}

impl Receipt {
    pub(super) fn new(target: &str) -> Receipt {
        Receipt { prefix: format!("MongoDB {target:.500} is at "), confirmed: None, notice: None }
    }

    /// Takes the metadata of the group's offset.
    pub(super) fn read(&mut self, text: Option<&str>) {
        self.confirmed = text.and_then(|text| text.strip_prefix(&self.prefix)?.parse().ok());
    }

    pub(super) fn text(&self) -> Option<Arc<str>> {
        self.confirmed.map(|next| format!("{}{next}", self.prefix).into())
    }

    pub(super) fn confirm(&mut self, next: i64) {
        self.confirmed = Some(next);
    }

    /// Compares the offset in MongoDB before the record at `first` is written. Without one, the database was dropped or
    /// replaced, which an operator has meant, so the task goes on.
    pub(super) fn check(&mut self, stored: Option<i64>, first: i64) -> Result<(), Setback> {
        let Some(expected) = self.confirmed.map(|confirmed| confirmed.min(first)) else { return Ok(()) };
        match stored {
            Some(stored) if stored < expected => Err(Setback::Stuck(format!(
                "MongoDB has lost the records from offset {stored} to {}, perhaps by a rollback or a restore. Stop the \
                 connector and alter the partition's offset: to {stored} to write them again, or to {first} to go on without them",
                expected - 1
            ))),
            None if self.notice.is_none() => {
                self.notice = Some(begin_notice(
                    "The task goes on, but MongoDB no longer has its offsets, and may lack the earlier records. To write \
                     them again, stop the connector and delete its offsets.",
                ));
                Ok(())
            }
            Some(_) | None => Ok(()),
        }
    }
}
