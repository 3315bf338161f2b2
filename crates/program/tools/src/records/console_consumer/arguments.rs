//! The options of `ottla console-consumer`, and which of them go together, as `kafka-console-consumer` has them.

use crate::connection::Properties;
use crate::failure::Failure;
use crate::records::printing::Printing;
use ottla_client::Start;

/// Print the records of topics.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    pub(super) printing: Printing,
    /// Read all topics that this regular expression matches.
    #[arg(long)]
    pub(super) include: Option<String>,
    /// Read as a member of this group: partitions are shared with its other members, and what was read is remembered.
    #[arg(long)]
    pub(super) group: Option<String>,
    /// The one partition to read; all of them if left out.
    #[arg(long)]
    pub(super) partition: Option<i32>,
    /// Where to start in --partition: an offset, `earliest` or `latest`.
    #[arg(long, allow_negative_numbers = true)]
    pub(super) offset: Option<String>,
    /// Start at the earliest record instead of the next one to come, where the group has no offset.
    #[arg(long)]
    pub(super) from_beginning: bool,
    /// The old name of --command-config.
    #[arg(long = "consumer.config")]
    pub(super) consumer_config: Option<String>,
    /// Pass over a record that its deserializer cannot read, instead of ending.
    #[arg(long)]
    pub(super) skip_message_on_error: bool,
    /// read_uncommitted or read_committed.
    #[arg(long)]
    pub(super) isolation_level: Option<String>,
}

impl Arguments {
    /// Checks that the options go together; the texts are those of Kafka's tool.
    pub(super) fn check(&self) -> Result<(), Failure> {
        if self.printing.topic.is_some() == self.include.is_some() {
            return Err(Failure::new("Exactly one of the following arguments is required: [topic], [include]"));
        }
        if self.partition.is_none() && self.offset.is_some() {
            return Err(Failure::new("The partition is required when offset is specified."));
        }
        if self.partition.is_some() && self.printing.topic.is_none() {
            return Err(Failure::new("The topic is required when partition is specified."));
        }
        if self.partition.is_some() && self.from_beginning && self.offset.is_some() {
            return Err(Failure::new("Options from-beginning and offset cannot be specified together."));
        }
        Ok(())
    }

    /// The one partition of --partition, and where to start in it.
    pub(super) fn only(&self) -> Result<Option<(i32, Start)>, Failure> {
        let Some(partition) = self.partition else { return Ok(None) };
        let from = match self.offset.as_deref().map(str::to_ascii_lowercase).as_deref() {
            None if self.from_beginning => Start::Earliest,
            None | Some("latest") => Start::Latest,
            Some("earliest") => Start::Earliest,
            Some(text) => match text.parse() {
                Ok(offset) if offset >= 0 => Start::Offset(offset),
                Ok(_) | Err(_) => {
                    return Err(Failure::new(format!(
                        "The provided offset value '{text}' is incorrect. Valid values are 'earliest', 'latest', or a \
                         non-negative long."
                    )));
                }
            },
        };
        Ok(Some((partition, from)))
    }

    /// Returns the consumer's settings: from a file, from --command-property, and from options of their own.
    pub(super) fn settings(&self) -> Result<Properties, Failure> {
        let mut settings =
            self.printing.settings(self.group.as_ref(), "consumer.config", self.consumer_config.as_deref())?;
        if settings.contains_key("group.id") && self.partition.is_some() {
            return Err(Failure::new("Options group and partition cannot be specified together."));
        }
        if let Some(isolation) = &self.isolation_level {
            settings.insert("isolation.level".to_owned(), isolation.clone());
        }
        if self.from_beginning
            && let Some(reset) = settings.insert("auto.offset.reset".to_owned(), "earliest".to_owned())
            && reset != "earliest"
        {
            return Err(Failure::new(format!(
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset={reset}', please remove one option"
            )));
        }
        settings.entry("client.id".to_owned()).or_insert_with(|| "console-consumer".to_owned());
        Ok(settings)
    }
}
