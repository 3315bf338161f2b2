//! `ottla verifiable-producer`: sends numbers and prints a line of JSON for each, as `kafka-verifiable-producer` does.

use super::events::print;
use super::pace::Pace;
use crate::clients::Stop;
use crate::clients::{Producer, Settings, Written};
use crate::connection::{Bootstrap, Trouble, exception, required};
use crate::failure::Failure;
use crate::when::now_ms;
use ottla_wire::batch::NewRecord;
use serde_json::json;
use std::time::Instant;

/// Send increasing numbers and print which were acknowledged, as lines of JSON.
#[derive(clap::Args, Debug)]
#[command(mut_arg("bootstrap_server", required))]
pub struct Arguments {
    /// The topic to send to.
    #[arg(long)]
    topic: String,
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// How many records to send; -1 for as many as there can be until a signal ends it.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    max_messages: i64,
    /// Records per second at most; -1 for no limit.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    throughput: i64,
    /// Replicas that must have a record before it counts: -1 for all, 1 or 0.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    acks: i16,
    /// The time of the first record, in ms since 1970.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    message_create_time: i64,
    /// A number before each value, `7.0`, `7.1` and so on.
    #[arg(long)]
    value_prefix: Option<i32>,
    /// How many keys are used in turn.
    #[arg(long)]
    repeating_keys: Option<u64>,
    /// The same under its old name.
    #[arg(long = "producer.config", hide = true)]
    producer_config: Option<String>,
}

/// The text of a record.
struct Sent {
    key: Option<String>,
    value: String,
}

/// Sends until the count or a signal ends it.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let settings = arguments.settings()?;
    let mut producer = Producer::start(settings)?;
    let stop = Stop::listen()?;
    print("startup_complete", json!({}));
    let (started, started_ms) = (Instant::now(), now_ms());
    let pace = Pace::new(arguments.throughput as f64);
    let limit = u64::try_from(arguments.max_messages).unwrap_or(u64::MAX);
    let (mut sent, mut acked) = (0, 0);
    let mut listener = |record: Sent, written: Result<Written, &Trouble>| {
        acked += u64::from(written.is_ok());
        told(&arguments.topic, &record, written);
    };
    while sent < limit && !stop.is_asked() {
        let record = Sent {
            key: arguments.repeating_keys.map(|keys| (sent % keys.max(1)).to_string()),
            value: arguments.value_prefix.map_or_else(|| sent.to_string(), |prefix| format!("{prefix}.{sent}")),
        };
        let timestamp = match arguments.message_create_time {
            -1 => now_ms(),
            first => first + now_ms() - started_ms,
        };
        let (key, value) = (record.key.clone(), record.value.clone());
        let (key, value) = (key.as_deref().map(str::as_bytes), Some(value.as_bytes()));
        producer.add(&NewRecord { timestamp, key, value, headers: &[] }, record, &mut listener)?;
        sent += 1;
        if producer.due().is_some_and(|due| due <= Instant::now()) {
            producer.poll(&mut listener);
        }
        pace.keep(sent);
    }
    producer.flush(&mut listener);
    print("shutdown_complete", json!({}));
    let throughput = acked as f64 / started.elapsed().as_secs_f64();
    let figures = json!({
        "sent": sent, "acked": acked, "target_throughput": arguments.throughput, "avg_throughput": throughput
    });
    print("tool_data", figures);
    Ok(())
}

/// Prints how a record ended.
fn told(topic: &str, record: &Sent, written: Result<Written, &Trouble>) {
    let (key, value) = (&record.key, &record.value);
    match written {
        Ok(Written { partition, offset, .. }) => {
            let data = json!({ "key": key, "value": value, "topic": topic, "partition": partition, "offset": offset });
            print("producer_send_success", data);
        }
        Err(trouble) => {
            let class = trouble.code().map_or_else(|| "java.io.IOException".to_owned(), exception);
            let data = json!({
                "key": key, "value": value, "topic": topic, "exception": format!("class {class}"),
                "message": trouble.text()
            });
            print("producer_send_error", data);
        }
    }
}

impl Arguments {
    fn settings(&self) -> Result<Settings, Failure> {
        let file = self.bootstrap.properties_or("producer.config", self.producer_config.as_deref())?;
        let fixed = [
            ("acks", self.acks.to_string()),
            // As in Kafka's tool: a record that was refused is told, not sent again.
            ("retries", "0".to_owned()),
            ("client.id", "verifiable-producer".to_owned()),
        ];
        let mut settings: std::collections::BTreeMap<String, String> =
            fixed.map(|(key, value)| (key.to_owned(), value)).into();
        settings.extend(file);
        self.bootstrap.add_servers(&mut settings)?;
        Settings::read(self.topic.clone(), settings)
    }
}
