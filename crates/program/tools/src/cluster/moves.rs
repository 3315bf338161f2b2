//! How `balance`, `drain` and `topics --alter --replication-factor` run the planner.

use crate::clients::Stop;
use crate::connection::Bootstrap;
use crate::failure::Failure;
use crate::output::progress::{Amount, Progress};
use crate::units;
use ottla_balance::words::bytes;
use ottla_balance::{Copied, Error, Job, Remote};
use ottla_client::Admin;
use std::time::Duration;

/// Bytes a second that each broker sends, and receives, for moves without `--throttle`.
pub(crate) const THROTTLE: &str = "50MiB";
/// How long traffic is measured for a change of the replication factor.
const SAMPLE: Duration = Duration::from_secs(5);
/// What a second Ctrl-C leaves behind.
const ABANDONED: &str = "Stopped at once. Moves that have begun go on in the cluster, with their throttles. \
    `ottla reassign-partitions --list` shows them, and `ottla balance --cancel` cancels them.";

#[derive(clap::Args, Debug)]
pub(super) struct Pace {
    /// Bytes a second that each broker sends, and receives, for the moves, such as 50MB.
    #[arg(long, default_value = THROTTLE, value_parser = units::rate)]
    throttle: u64,
    /// How long traffic is measured before the plan, such as 30s or 2min; 0 leaves it out of account.
    #[arg(long, default_value = "5", value_parser = units::measuring_time)]
    sample_seconds: Duration,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl Pace {
    /// Connects and runs `work`. Ctrl-C ends its next pause.
    pub(super) fn run(&self, work: &dyn Fn(&Job<'_>, &Admin) -> Result<(), Error>) -> Result<(), Failure> {
        run(self.bootstrap.admin()?, self.throttle, self.sample_seconds, work)
    }
}

/// Gives each partition of the topics `factor` replicas, and waits until they are in sync.
pub(crate) fn replicate(admin: &Admin, topics: &[String], factor: usize, rate: u64) -> Result<(), Failure> {
    run(admin.clone(), rate, SAMPLE, &|job, _| job.replicate(topics, factor))
}

fn run(
    admin: Admin,
    rate: u64,
    sample: Duration,
    work: &dyn Fn(&Job<'_>, &Admin) -> Result<(), Error>,
) -> Result<(), Failure> {
    let stop = Stop::listen_with_last_words(ABANDONED)?;
    let cluster = &Remote { admin, is_stopped_within: &|time| stop.is_asked_within(time) };
    let shown = Progress::new(|Amount { done, total }| format!("{} of {} copied", bytes(done), bytes(total)));
    let progress = &|copied: Copied| shown.show(Amount { done: copied.bytes, total: copied.total_bytes });
    let job = Job { cluster, rate, sample, report: &|line| shown.line(line), progress };
    let result = work(&job, &cluster.admin);
    if matches!(result, Err(Error::Stopped)) {
        job.show_what_goes_on();
    }
    result.map_err(Failure::of)
}
