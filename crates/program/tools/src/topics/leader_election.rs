//! `ottla leader-election`: has leaders elected, as `kafka-leader-election` does.

use super::partition_file;
use crate::connection::{Bootstrap, Trouble};
use crate::failure::Failure;
use crate::output;
use ottla_client::admin::{ByPartition, Election};
use ottla_client::{RequestError, TopicPartition, Wait};
use ottla_wire::error::ErrorCode;

/// Elect new leaders for partitions.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// The older name of --command-config.
    #[arg(long = "admin.config", hide = true)]
    admin_config: Option<String>,
    /// `preferred` elects the first replica where another one leads; `unclean` elects the best reachable replica where none leads.
    #[arg(long, ignore_case = true)]
    election_type: Option<Kind>,
    /// The topic of one partition.
    #[arg(long)]
    topic: Option<String>,
    /// The partition of --topic.
    #[arg(long)]
    partition: Option<i32>,
    /// A file with partitions, `{"partitions":[{"topic":"foo","partition":1}]}`.
    #[arg(long)]
    path_to_json_file: Option<String>,
    /// Every partition that can have an election.
    #[arg(long)]
    all_topic_partitions: bool,
}

/// Kinds of election.
#[derive(clap::ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Preferred,
    Unclean,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Kind::Preferred => "PREFERRED",
            Kind::Unclean => "UNCLEAN",
        }
    }
}

/// Prints which partitions have new leaders; ends with 1 if one could not be given any.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let (kind, partitions) = arguments.read()?;
    let admin = arguments
        .bootstrap
        .admin_with(&arguments.bootstrap.properties_or("admin.config", arguments.admin_config.as_deref())?)?;
    let election = match kind {
        Kind::Preferred => Election::preferred(),
        Kind::Unclean => Election::unclean(),
    };
    let election = match partitions {
        Some(partitions) => election.of(partitions),
        None => election,
    };
    print(kind, &admin.create(election).wait().map_err(Trouble::from)?)
}

impl Arguments {
    /// What to elect, and where; None for everywhere.
    fn read(&self) -> Result<(Kind, Option<Vec<TopicPartition>>), Failure> {
        let kind = self.election_type.ok_or_else(|| Failure::new("Missing required option(s): election-type"))?;
        let given = [self.topic.is_some(), self.all_topic_partitions, self.path_to_json_file.is_some()];
        if given.into_iter().filter(|given| *given).count() != 1 {
            return Err(Failure::new(
                "One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file",
            ));
        }
        let partitions = match (&self.topic, self.partition, &self.path_to_json_file) {
            (Some(_), None, _) => return Err(Failure::new("Missing required option(s): partition")),
            (None, Some(_), _) => return Err(Failure::new("Option partition is only allowed if topic is used")),
            (Some(topic), Some(partition), _) => Some(vec![TopicPartition::new(topic, partition)]),
            (None, None, Some(path)) => Some(read(&partition_file::text(path)?)?),
            (None, None, None) => None,
        };
        Ok((kind, partitions))
    }
}

/// The partitions that a file lists.
fn read(text: &str) -> Result<Vec<TopicPartition>, Failure> {
    let json = partition_file::parse(text)?;
    if json.get("partitions").is_none() {
        return Err(Failure::new("Replica election data is missing \"partitions\" field"));
    }
    let partitions = partition_file::list(&json, "partitions")?.iter().map(partition_file::partition);
    let partitions = partitions.collect::<Result<Vec<_>, _>>()?;
    let duplicates = partition_file::duplicates(&partitions);
    if duplicates.is_empty() {
        return Ok(partitions);
    }
    Err(Failure::new(format!("Replica election data contains duplicate partitions: [{}]", duplicates.join(", "))))
}

fn print(kind: Kind, elected: &ByPartition<()>) -> Result<(), Failure> {
    let kind = kind.name();
    let not_needed = |result: &Result<(), RequestError>| {
        result.as_ref().err().and_then(RequestError::code) == Some(ErrorCode::ELECTION_NOT_NEEDED)
    };
    let names = |chosen: &dyn Fn(&Result<(), RequestError>) -> bool| {
        let chosen = elected.iter().filter(|(_, result)| chosen(result));
        chosen.map(|(place, _)| place.to_string()).collect::<Vec<_>>().join(", ")
    };
    let succeeded = names(&|result| result.is_ok());
    if !succeeded.is_empty() {
        let text = format!("Successfully completed leader election ({kind}) for partitions {succeeded}");
        output::line(text);
    }
    let settled = names(&not_needed);
    if !settled.is_empty() {
        output::line(format_args!("Valid replica already elected for partitions {settled}"));
    }
    let mut failed = 0;
    for (place, result) in elected {
        let Err(error) = result else { continue };
        if !not_needed(result) {
            failed += 1;
            let trouble = Trouble::from(error.clone());
            output::line(format_args!("Error completing leader election ({kind}) for partition: {place}: {trouble}"));
        }
    }
    if failed > 0 { Err(Failure::new(format!("{failed} replica(s) could not be elected"))) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::read;
    use ottla_client::TopicPartition;

    #[test]
    fn a_file_lists_each_partition_once() {
        let partitions = read(r#"{"partitions":[{"topic":"a","partition":1}]}"#).unwrap();
        assert_eq!(partitions, [TopicPartition::new("a", 1)]);
        let twice = read(r#"{"partitions":[{"topic":"a","partition":1},{"topic":"a","partition":1}]}"#).unwrap_err();
        assert_eq!(twice.to_string(), "Replica election data contains duplicate partitions: [a-1]");
        assert_eq!(read("{}").unwrap_err().to_string(), "Replica election data is missing \"partitions\" field");
    }
}
