//! What the console consumers share: how long they read, their settings, and how they print records.

mod deserializer;
mod format;
mod formatter;
mod schemas;

pub(super) use formatter::Formatter;

use crate::connection::{self, Bootstrap, Properties};
use crate::failure::{Failure, While};
use crate::{output, properties};
use ottla_host::CollectTree;
use std::collections::BTreeSet;
use std::io::{ErrorKind, Write};
use std::time::Duration;

/// The options of both console consumers.
#[derive(clap::Args, Debug)]
pub(super) struct Printing {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    /// The topic to read.
    #[arg(long)]
    pub(super) topic: Option<String>,
    /// Records to print before ending.
    #[arg(long, allow_negative_numbers = true)]
    max_messages: Option<i64>,
    /// Milliseconds without a record after which to end.
    #[arg(long, allow_negative_numbers = true)]
    timeout_ms: Option<i64>,
    /// A setting of the consumer, `max.poll.records=10`; may be repeated, and goes before --command-config.
    #[arg(long)]
    command_property: Vec<String>,
    /// The same under its old name.
    #[arg(long)]
    consumer_property: Vec<String>,
    /// The class of the formatter: Kafka's Default, Logging, NoOp, Offsets, GroupMetadata, TransactionLog and
    /// ShareGroupState formatters are there, and Confluent's for Avro, Protobuf and JSON Schema.
    #[arg(long, overrides_with = "formatter")]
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

impl Printing {
    /// Returns how many records to print. Negative means all, as in Kafka's tools.
    pub(super) fn wanted(&self) -> u64 {
        self.max_messages.and_then(|count| u64::try_from(count).ok()).unwrap_or(u64::MAX)
    }

    /// Returns how long to wait for a record. Negative means for ever.
    pub(super) fn patience(&self) -> Duration {
        self.timeout_ms.and_then(|ms| u64::try_from(ms).ok()).map_or(Duration::MAX, Duration::from_millis)
    }

    /// Returns the formatter with its properties.
    pub(super) fn formatter(&self) -> Result<Formatter, Failure> {
        let mut all = connection::properties(self.formatter_config.as_deref())?;
        let deserializers =
            [("key.deserializer", &self.key_deserializer), ("value.deserializer", &self.value_deserializer)];
        for (key, class) in deserializers {
            all.extend(class.iter().filter(|class| !class.is_empty()).map(|class| (key.to_owned(), class.clone())));
        }
        all.extend(properties::pairs(&self.formatter_property)?);
        if self.formatter.as_deref().is_some_and(|class| formatter::WITH_SCHEMAS.contains(&class)) {
            let with_schema = deserializer::WITH_SCHEMAS[0].to_owned();
            all.entry("key.deserializer".to_owned()).or_insert_with(|| with_schema.clone());
            all.insert("value.deserializer".to_owned(), with_schema);
        }
        let has_schemas = all.values().any(|class| deserializer::WITH_SCHEMAS.contains(&class.trim()));
        let schemas =
            has_schemas.then(|| schemas::Schemas::take(&mut all, &self.bootstrap.properties()?)).transpose()?;
        Formatter::new(self.formatter.as_deref(), &all, schemas).map_err(Failure::new)
    }

    /// Returns the consumer's settings, with `group` as group.id. The `older` name of --command-config may have given a `file`.
    pub(super) fn settings(
        &self,
        group: Option<&String>,
        older: &str,
        file: Option<&str>,
    ) -> Result<Properties, Failure> {
        let newer = self.bootstrap.command_config.as_deref();
        deprecated(&self.consumer_property, &self.command_property, "consumer-property", "command-property")?;
        deprecated(file.as_slice(), newer.as_slice(), older, "command-config")?;
        let mut settings = connection::properties(file.or(newer))?;
        let mut pairs = properties::pairs(&self.consumer_property)?;
        pairs.extend(properties::pairs(&self.command_property)?);
        let groups: BTreeSet<&String> =
            [group, settings.get("group.id"), pairs.get("group.id")].into_iter().flatten().collect_tree();
        if groups.len() > 1 {
            let groups: Vec<String> = groups.iter().map(|group| format!("'{group}'")).collect();
            return Err(Failure::new(format!(
                "The group ids provided in different places (directly using '--group', via '--consumer-property', or via \
                 '--{older}') do not match. Detected group ids: {}",
                groups.join(", ")
            )));
        }
        settings.extend(pairs);
        settings.extend(group.map(|group| ("group.id".to_owned(), group.clone())));
        Ok(settings)
    }
}

/// Writes to standard output. Returns false if the reader has closed it.
pub(super) fn show(bytes: &[u8]) -> Result<bool, Failure> {
    let mut screen = std::io::stdout().lock();
    match screen.write_all(bytes).and_then(|()| screen.flush()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => {
            output::note("Unable to write to standard out, closing consumer.");
            Ok(false)
        }
        shown => shown.during(|| "write to standard output".to_owned()).map(|()| true),
    }
}

/// Refuses an option under both its names, and tells of the name that is going.
fn deprecated<T>(old: &[T], new: &[T], old_name: &str, new_name: &str) -> Result<(), Failure> {
    if old.is_empty() {
        return Ok(());
    }
    if !new.is_empty() {
        let text = format!("Options --{old_name} and --{new_name} cannot be specified together.");
        return Err(Failure::new(text));
    }
    output::line(format_args!(
        "Option --{old_name} is deprecated and will be removed in a future version. Use --{new_name} instead."
    ));
    Ok(())
}
