//! `ottla tier`: what tiered topics have on the disks and in the store, and whether their copies keep up.

mod report;
mod survey;

use crate::connection::{Bootstrap, limit_waits, timeout};
use crate::failure::Failure;
use crate::output::json;
use crate::{output, units};
use ottla_balance::tiering::REMEDY;
use ottla_client::config::client::DEFAULT_API_TIMEOUT_MS;
use report::Partition;
use std::time::{Duration, Instant};
use survey::Survey;

/// Time after which a broker counts as silent, unless the properties name another.
const TIMEOUT_MS: &str = "10000";

/// The options of `ottla tier`.
#[derive(clap::Args, Debug)]
pub struct TierArguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Print the partitions of this topic.
    #[arg(long)]
    topic: Option<String>,
    /// How long to measure the growth of the disks if copies lag, such as 30s or 2min.
    #[arg(long, default_value = "5", value_parser = units::measuring_time)]
    seconds: Duration,
}

/// Prints the tiered topics, or the partitions of one, and what follows if their copies lag.
pub fn print_tiers(arguments: &TierArguments) -> Result<(), Failure> {
    let mut properties = arguments.bootstrap.properties()?;
    limit_waits(&mut properties, TIMEOUT_MS);
    let client = arguments.bootstrap.client(&properties, timeout(&properties, &DEFAULT_API_TIMEOUT_MS))?;
    let survey = Survey::read(&client, arguments.topic.as_deref())?;
    if survey.partitions.is_empty() {
        output::line("No topic that this user may describe has remote.storage.enable=true.");
    } else if arguments.topic.is_some() {
        output::table(&report::PARTITION_COLUMNS, &report::by_partition(&survey.partitions, survey.at));
    } else {
        output::table(&report::TOPIC_COLUMNS, &report::by_topic(&survey.partitions, survey.at));
    }
    survey.partitions.iter().for_each(|partition| json::item(|| report::as_json(partition)));
    for gap in &survey.gaps {
        output::note(gap);
    }
    let lagging: Vec<&Partition> = survey.partitions.iter().filter(|partition| partition.standing.lags).collect();
    if !lagging.is_empty() && !json::is_wanted() {
        output::line(format_args!("\n{}", report::lag(&lagging)));
        print_disks(&client, &survey, &lagging, arguments.seconds);
        output::line(REMEDY);
    }
    Ok(())
}

/// Measures how fast the disks with lagging partitions fill.
fn print_disks(client: &ottla_client::Client, survey: &Survey, lagging: &[&Partition], time: Duration) {
    let mut brokers: Vec<_> = lagging.iter().flat_map(|partition| &partition.replicas).copied().collect();
    brokers.sort_unstable();
    brokers.dedup();
    let look = || survey::disks(&client.admin(), brokers.iter().copied().filter(|id| survey.responding.contains(id)));
    let before = look();
    let begun = Instant::now();
    std::thread::sleep(time);
    let after = look();
    let time = begun.elapsed();
    for broker in &brokers {
        let Some((Ok(before), Ok(after))) = before.get(broker).zip(after.get(broker)) else {
            output::line(format_args!("  Broker {broker} does not report its disks."));
            continue;
        };
        let has_lag = |place| lagging.iter().any(|partition| partition.place == place);
        for dir in after.iter().filter(|dir| dir.replicas.iter().any(|replica| has_lag(replica.place.clone()))) {
            output::line(format_args!("  {}", report::forecast(*broker, before, dir, time)));
        }
    }
}
