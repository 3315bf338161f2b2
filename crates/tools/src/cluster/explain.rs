//! `ottla explain`: why a partition is as it is, and what to do.

use super::moves::stoppable;
use crate::connection::Bootstrap;
use crate::failure::Failure;
use crate::output;
use ottla_client::TopicPartition;

/// Say why a partition is under-replicated, offline or moving, and what to do.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// The partition, such as orders-3.
    #[arg(value_name = "TOPIC-PARTITION", value_parser = parse)]
    place: TopicPartition,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Prints a sentence, what each replica holds if there is no leader, and a piece of advice.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let admin = arguments.bootstrap.admin()?;
    stoppable(admin, &|cluster| ottla_balance::explain(cluster, &arguments.place).map(output::line))
}

fn parse(text: &str) -> Result<TopicPartition, &'static str> {
    let place =
        text.rsplit_once('-').and_then(|(topic, number)| Some(TopicPartition::new(topic, number.parse().ok()?)));
    place.ok_or("name the topic and the number of the partition, such as orders-3")
}
