//! Settings of client quotas.

use std::time::Duration;

/// The time over which a rate is taken, as in `quota.window.num` and `quota.window.size.seconds`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Windows {
    /// Number of samples.
    pub count: u32,
    /// Length of each.
    pub length: Duration,
}
