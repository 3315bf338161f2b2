//! The options of `ottla console-consumer`, and which of them go together, as `kafka-console-consumer` has them.

use super::formatter::Formatter;
use crate::failure::Failure;
use crate::properties;
use ottla_client::Start;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Print the records of topics.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// Brokers to connect to, `host:port,…`.
    #[arg(long, default_value = "localhost:9092")]
    pub(super) bootstrap_server: String,
    /// The topic to read.
    #[arg(long)]
    pub(super) topic: Option<String>,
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
    /// Records to print before ending.
    #[arg(long, allow_negative_numbers = true)]
    pub(super) max_messages: Option<i64>,
    /// Milliseconds without a record after which to end.
    #[arg(long, allow_negative_numbers = true)]
    pub(super) timeout_ms: Option<i64>,
    /// A setting of the consumer, `auto.offset.reset=earliest`; may be repeated.
    #[arg(long)]
    pub(super) command_property: Vec<String>,
    /// The same under its old name.
    #[arg(long)]
    pub(super) consumer_property: Vec<String>,
    /// A file with settings of the consumer; --command-property goes before it.
    #[arg(long)]
    pub(super) command_config: Option<String>,
    /// The same under its old name.
    #[arg(long = "consumer.config")]
    pub(super) consumer_config: Option<String>,
    #[command(flatten)]
    pub(super) formatting: Formatting,
    /// Pass over a record that its deserializer cannot read, instead of ending.
    #[arg(long)]
    pub(super) skip_message_on_error: bool,
    /// read_uncommitted or read_committed.
    #[arg(long)]
    pub(super) isolation_level: Option<String>,
}

// How a console consumer prints records. A doc comment here would replace the help text of the tool.
#[derive(clap::Args, Debug)]
pub(crate) struct Formatting {
    /// The class of the formatter: Kafka's Default, Logging, NoOp, Offsets, GroupMetadata, TransactionLog and
    /// ShareGroupState formatters are there.
    #[arg(long)]
    formatter: Option<String>,
    /// What is printed, `print.key=true`, `key.separator=:` and so on; may be repeated.
    #[arg(long, visible_alias = "property")]
    formatter_property: Vec<String>,
    /// A file with properties of the formatter; --formatter-property goes before it.
    #[arg(long)]
    formatter_config: Option<String>,
    /// The class that reads keys, such as org.apache.kafka.common.serialization.LongDeserializer.
    #[arg(long)]
    key_deserializer: Option<String>,
    /// The class that reads values.
    #[arg(long)]
    value_deserializer: Option<String>,
}

impl Formatting {
    /// Returns the formatter with its properties.
    pub(crate) fn formatter(&self) -> Result<Formatter, Failure> {
        let mut all = match &self.formatter_config {
            Some(file) => properties::read(Path::new(file))?,
            None => BTreeMap::new(),
        };
        let deserializers =
            [("key.deserializer", &self.key_deserializer), ("value.deserializer", &self.value_deserializer)];
        for (key, class) in deserializers {
            all.extend(class.iter().filter(|class| !class.is_empty()).map(|class| (key.to_owned(), class.clone())));
        }
        for text in &self.formatter_property {
            let (key, value) = properties::pair(text).map_err(|error| Failure::new(error.to_string()))?;
            all.insert(key, value);
        }
        Formatter::new(self.formatter.as_deref(), &all).map_err(Failure::new)
    }
}

impl Arguments {
    /// Checks that the options go together; the texts are those of Kafka's tool.
    pub(super) fn check(&self) -> Result<(), Failure> {
        if self.topic.is_some() == self.include.is_some() {
            return Err(Failure::new("Exactly one of the following arguments is required: [topic], [include]"));
        }
        if self.partition.is_none() && self.offset.is_some() {
            return Err(Failure::new("The partition is required when offset is specified."));
        }
        if self.partition.is_some() && self.topic.is_none() {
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

    /// Records to print; None for all. Negative means all, as in Kafka's tool.
    pub(super) fn max_messages(&self) -> Option<u64> {
        self.max_messages.and_then(|count| u64::try_from(count).ok())
    }

    /// How long to wait for a record; None for ever. Negative means for ever.
    pub(super) fn patience(&self) -> Option<Duration> {
        self.timeout_ms.and_then(|ms| u64::try_from(ms).ok()).map(Duration::from_millis)
    }
}
