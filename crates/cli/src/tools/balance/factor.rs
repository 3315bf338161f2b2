//! The moves of `ottla topics --alter --replication-factor`.

use super::options::{SAMPLE_SECONDS, THROTTLE, report, stoppable};
use crate::failure::Failure;
use ottla_balance::Job;
use ottla_client::Admin;
use std::time::Duration;

/// Gives each partition of the topics `factor` replicas, and waits until they are in sync.
pub(in crate::tools) fn replicate(
    admin: &Admin,
    topics: &[String],
    factor: usize,
    throttle: Option<u64>,
) -> Result<(), Failure> {
    let rate = throttle.unwrap_or(THROTTLE);
    let sample = Duration::from_secs(SAMPLE_SECONDS);
    stoppable(admin.clone(), &|cluster| Job { cluster, rate, sample, report: &report }.replicate(topics, factor))
}
