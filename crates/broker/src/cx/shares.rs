//! The share sessions and share partitions of this broker, as handlers see them.

use super::Cx;
pub(crate) use crate::shares::{Confirmation, Fetched, Member, Readable, ShareError};
use crate::shares::{Shares, Wait};
use std::time::Duration;

impl Cx {
    /// Returns the share sessions and share partitions.
    pub(crate) fn shares(&self) -> &Shares {
        &self.shares
    }

    /// Returns the wait of a share fetch, which also ends when the broker stops.
    pub(crate) fn share_wait(&self, time_max: Duration, bytes_min: usize) -> Wait<'_> {
        Wait { time_max, bytes_min, is_stopping: &self.stopping }
    }
}
