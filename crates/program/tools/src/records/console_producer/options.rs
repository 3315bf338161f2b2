//! The options of `ottla console-producer`, as `kafka-console-producer` has them, and what they come to.

use crate::clients::Settings;
use crate::connection::{Bootstrap, renamed, set_option};
use crate::failure::Failure;
use crate::properties::{self, pairs};
use std::collections::BTreeMap;
use std::path::Path;

/// Send lines from standard input to a topic.
#[derive(clap::Args, Debug)]
#[command(mut_arg("bootstrap_server", |option| option.alias("broker-list")))]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// The topic to send to.
    #[arg(long)]
    topic: String,
    /// Send each line at once and wait for its acknowledgement.
    #[arg(long)]
    pub(super) sync: bool,
    /// none, gzip, snappy, lz4 or zstd; gzip if no codec is named.
    #[arg(long, num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// Bytes gathered for one batch; 16384 without it.
    #[arg(long, visible_alias = "max-partition-memory-bytes")]
    batch_size: Option<u64>,
    /// Milliseconds that a record may wait for its batch to fill; 5 without it.
    #[arg(long)]
    timeout: Option<u64>,
    /// Milliseconds until an unanswered request fails; 30000 without it.
    #[arg(long)]
    request_timeout_ms: Option<u64>,
    /// Replicas that must have a record before it counts: all, 1 or 0.
    #[arg(long, allow_hyphen_values = true)]
    request_required_acks: Option<String>,
    /// Times that records are sent again after an error that may pass; 10 without it.
    #[arg(long)]
    message_send_max_retries: Option<u64>,
    /// Milliseconds between two tries; 100 without it.
    #[arg(long)]
    retry_backoff_ms: Option<u64>,
    /// Accepted; one request is on its way at a time, so that there is no buffer to limit.
    #[arg(long)]
    max_memory_bytes: Option<u64>,
    /// Accepted; the leader of a partition is looked for when it has changed.
    #[arg(long)]
    metadata_expiry_ms: Option<u64>,
    /// Milliseconds to wait for a broker, for the topic and for room in the buffer; 60000 without it.
    #[arg(long)]
    max_block_ms: Option<u64>,
    /// Accepted; the system sizes the buffers of a connection.
    #[arg(long)]
    socket_buffer_size: Option<u64>,
    /// The class that reads lines; Kafka's own is there, and Confluent's for Avro, Protobuf and JSON Schema.
    #[arg(long, overrides_with = "line_reader")]
    line_reader: Option<String>,
    /// How a line is read, `parse.key=true`, `key.separator=:` and so on; may be repeated.
    #[arg(long, visible_alias = "property")]
    reader_property: Vec<String>,
    /// A file with properties of the reader; --reader-property goes before it.
    #[arg(long)]
    reader_config: Option<String>,
    /// A setting of the producer, `linger.ms=10`; may be repeated, and goes before --command-config.
    #[arg(long)]
    command_property: Vec<String>,
    /// The same under its old name.
    #[arg(long)]
    producer_property: Vec<String>,
    /// The same under its old name.
    #[arg(long = "producer.config")]
    producer_config: Option<String>,
}

/// The classes that read lines as it is done here.
const READERS: [&str; 2] =
    ["org.apache.kafka.tools.LineMessageReader", "kafka.tools.ConsoleProducer$LineMessageReader"];
impl Arguments {
    /// The topic to send to.
    pub(super) fn topic(&self) -> &str {
        &self.topic
    }

    /// Returns the language of the schemas, if the reader is one of Confluent's.
    pub(super) fn language(&self) -> Option<ottla_schema::Format> {
        let found = super::schemas::READERS.iter().find(|(class, _)| self.line_reader.as_deref() == Some(class));
        found.map(|(_, format)| *format)
    }

    /// The properties of the reader.
    pub(super) fn reader(&self) -> Result<BTreeMap<String, String>, Failure> {
        if let Some(class) =
            self.line_reader.as_deref().filter(|class| !READERS.contains(class) && self.language().is_none())
        {
            return Err(Failure::new(format!("the line reader {class} is not there; {} is", READERS[0])));
        }
        let mut all = match &self.reader_config {
            Some(file) => properties::read(Path::new(file))?,
            None => BTreeMap::new(),
        };
        all.extend(pairs(&self.reader_property)?);
        Ok(all)
    }

    /// Reads the settings. An option of its own goes before a setting, which goes before the file.
    pub(super) fn settings(&self) -> Result<Settings, Failure> {
        let given = (&self.command_property[..], &self.producer_property[..]);
        let names = ["command-property", "producer-property"];
        renamed(names, given.0.first().map(String::as_str), given.1.first().map(String::as_str))?;
        let mut settings = self.bootstrap.properties_or("producer.config", self.producer_config.as_deref())?;
        settings.extend(pairs(given.0)?);
        settings.extend(pairs(given.1)?);
        let number = |value: Option<u64>| value.map(|value| value.to_string());
        let options = [
            ("compression.type", self.compression_codec.clone()),
            ("batch.size", number(self.batch_size)),
            ("linger.ms", number(self.timeout)),
            ("request.timeout.ms", number(self.request_timeout_ms)),
            ("acks", self.request_required_acks.clone()),
            ("retry.backoff.ms", number(self.retry_backoff_ms)),
            ("max.block.ms", number(self.max_block_ms)),
        ];
        settings.extend(options.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))));
        settings.entry("client.id".to_owned()).or_insert_with(|| "console-producer".to_owned());
        set_option(&mut settings, "retries", self.message_send_max_retries, "10");
        // Lines keep their order.
        set_option(&mut settings, "max.in.flight.requests.per.connection", None::<u8>, "1");
        self.bootstrap.add_servers(&mut settings)?;
        Settings::read(self.topic.clone(), settings)
    }
}

#[cfg(test)]
mod tests {
    use super::Arguments;
    use clap::Parser;

    #[derive(Parser)]
    struct Typed {
        #[command(flatten)]
        arguments: Arguments,
    }

    fn typed(line: &str) -> Arguments {
        Typed::parse_from(format!("producer --topic a {line}").trim().split(' ')).arguments
    }

    #[test]
    fn an_option_goes_before_a_setting() {
        let line = "--producer-property linger.ms=7 --producer-property acks=1 --request-required-acks -1";
        let settings = format!("{:?}", typed(line).settings().unwrap());
        assert!(settings.contains(r#""linger.ms": "7""#) && settings.contains(r#""acks": "-1""#), "{settings}");
        assert!(typed("--command-property batch.size=x").settings().is_err());
        assert!(typed("--command-property a=1 --producer-property a=1").settings().is_err());
    }

    #[test]
    fn a_setting_goes_before_the_default_of_an_option() {
        let line = "--command-property compression.type=lz4 --command-property bootstrap.servers=staging:1";
        let settings = format!("{:?}", typed(line).settings().unwrap());
        assert!(settings.contains("lz4") && settings.contains("staging:1"), "{settings}");
    }

    #[test]
    fn a_line_reader_is_known_by_its_class() {
        assert!(typed("--line-reader org.apache.kafka.tools.LineMessageReader").reader().is_ok());
        assert!(typed("--line-reader com.example.Mine").reader().unwrap_err().to_string().contains("is not there"));
    }
}
