//! `ottla migrate`: copies another cluster into this one, and switches to it. All of its state is in the two clusters, so
//! that it can be interrupted and repeated.

mod announce;
mod compare;
mod copy;
mod fence;
mod job;
mod sample;
mod switch;
mod waits;

use super::file;
use super::target::{Target, selection};
use crate::connection::{Bootstrap, Properties, set_nodes};
use crate::failure::Failure;
use crate::units;
use copy::Given;
use job::Job;
use ottla_metadata::mirror::BOOTSTRAP_SERVERS;
use ottla_mirror::settings::{FILE_TOPICS, TOPICS_INCLUDE};
use std::time::Duration;

/// Copy the topics, offsets, ACLs, quotas and schemas of another cluster into this one. It ends with "Safe to switch", or
/// names the obstacles. Then --switch makes the topics writable here without loss. Both can be interrupted and repeated.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// Brokers of the cluster to copy, `host:port,…`.
    #[arg(long)]
    from: String,
    /// A properties file with client settings for that cluster, and with settings of the mirror.
    #[arg(long, value_name = "FILE")]
    from_config: Option<String>,
    /// Regular expressions of the topics to move, separated by commas; without it, topics.include of --from-config, or else all.
    #[arg(long)]
    topics: Option<String>,
    /// Name of the mirror; that which copies this source already, or `source`.
    #[arg(long)]
    mirror: Option<String>,
    /// Print each difference between the two clusters, and change nothing. It needs no mirror.
    #[arg(long, conflicts_with_all = ["switch", "abort"])]
    compare: bool,
    /// Wait until the source is quiet, close its topics, and make them writable in the target cluster.
    #[arg(long)]
    switch: bool,
    /// Undo a switch that has not ended: open the source's topics again, and go on to copy.
    #[arg(long, conflicts_with_all = ["force", "no_fence", "yes"])]
    abort: bool,
    /// With --switch, close the source although it still has producers or members of groups.
    #[arg(long, requires = "switch")]
    force: bool,
    /// With --switch, change nothing on the source. Records that it gets later are not copied.
    #[arg(long, requires = "switch")]
    no_fence: bool,
    /// With --switch, do not ask on a terminal.
    #[arg(long, requires = "switch")]
    yes: bool,
    /// Stop waiting after this time, such as 90s or 10min; a request in flight gets up to 20 s more. The command can then be repeated.
    #[arg(long, value_parser = units::seconds)]
    timeout: Option<Duration>,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Copies, compares, switches or aborts.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let mut settings = arguments.from_config.as_deref().map_or(Ok(Properties::new()), file::read)?;
    let selected = selection(arguments.topics.as_ref().or(settings.get(TOPICS_INCLUDE)).map(String::as_str))?;
    ottla_client::check_bootstrap(&arguments.from).map_err(|error| Failure::new(format!("--from: {error}")))?;
    set_nodes(&mut settings, BOOTSTRAP_SERVERS, &arguments.from);
    let target = Target::connect(&arguments.bootstrap)?;
    let job = &mut Job::open(target, &settings, arguments.mirror.as_deref(), selected, arguments.timeout)?;
    if job.has_mirror && arguments.topics.is_none() && arguments.from_config.is_none() {
        job.selected = selection(job.target.mirror(&job.name)?.get(FILE_TOPICS))?;
    }
    if arguments.compare {
        compare::run(job, arguments.from_config.as_ref().map(|_| settings))
    } else if arguments.abort {
        switch::abort(job)
    } else if arguments.switch {
        let Arguments { force, no_fence, yes, .. } = *arguments;
        switch::run(job, switch::Options { is_forced: force, has_fence: !no_fence, is_confirmed: yes })
    } else {
        let given = if arguments.from_config.is_some() { Given::File } else { Given::Address };
        copy::run(job, given(file::for_brokers(settings)))
    }
}
