//! How `balance`, `drain`, `explain` and `topics --alter --replication-factor` run the planner.

use crate::clients::Stop;
use crate::connection::Bootstrap;
use crate::failure::Failure;
use ottla_balance::{Error, Job, Remote};
use ottla_client::Admin;
use std::io::Write;
use std::time::Duration;

/// Bytes a second that each broker sends, and receives, for moves without `--throttle`.
const THROTTLE: u64 = 52_428_800;
/// How long traffic is measured without `--sample-seconds`.
const SAMPLE_SECONDS: u64 = 5;

#[derive(clap::Args, Debug)]
pub(super) struct Pace {
    /// Bytes a second that each broker sends, and receives, for the moves.
    #[arg(long, default_value_t = THROTTLE, value_parser = clap::value_parser!(u64).range(1..))]
    throttle: u64,
    /// How long traffic is measured before the plan; 0 leaves it out of account.
    #[arg(long, default_value_t = SAMPLE_SECONDS, value_parser = clap::value_parser!(u64).range(..=3600))]
    sample_seconds: u64,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl Pace {
    /// Connects and runs `work`. Ctrl-C ends its next pause.
    pub(super) fn run(&self, work: &dyn Fn(&Job<'_>, &Admin) -> Result<(), Error>) -> Result<(), Failure> {
        let (rate, sample) = (self.throttle, Duration::from_secs(self.sample_seconds));
        stoppable(self.bootstrap.admin()?, &|cluster| {
            work(&Job { cluster, rate, sample, report: &report }, &cluster.admin)
        })
    }
}

/// Runs `work`. Ctrl-C ends its next pause.
pub(super) fn stoppable(admin: Admin, work: &dyn Fn(&Remote<'_>) -> Result<(), Error>) -> Result<(), Failure> {
    let stop = Stop::listen()?;
    let remote = Remote { admin, is_stopped_within: &|time| stop.is_asked_within(time) };
    work(&remote).map_err(Failure::of)
}

/// Prints a line. A closed output must not end the process on the spot: it stops the command, which then lifts its throttles.
fn report(line: &str) {
    drop(writeln!(std::io::stdout(), "{line}"));
}

/// Gives each partition of the topics `factor` replicas, and waits until they are in sync.
pub(crate) fn replicate(admin: &Admin, topics: &[String], factor: usize, throttle: Option<u64>) -> Result<(), Failure> {
    let rate = throttle.unwrap_or(THROTTLE);
    let sample = Duration::from_secs(SAMPLE_SECONDS);
    stoppable(admin.clone(), &|cluster| Job { cluster, rate, sample, report: &report }.replicate(topics, factor))
}
