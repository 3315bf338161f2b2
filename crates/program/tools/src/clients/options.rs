//! A consumer's settings by Kafka's names.

use crate::failure::Failure;
use crate::output;
use crate::when::duration;
use ottla_client::config::{self, client, consumer};
use ottla_client::group::Strategy;
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// What the settings come to.
#[derive(Debug)]
pub(crate) struct Options {
    /// All settings, for the client.
    pub(crate) settings: BTreeMap<String, String>,
    /// `group.id`; None to read all partitions alone.
    pub(super) group: Option<String>,
    /// `max.poll.interval.ms`.
    pub(super) poll_interval: Duration,
    /// How long to wait for brokers that are not up yet.
    pub(crate) connect_timeout: Duration,
}

/// Settings of the classic group protocol alone.
const CLASSIC_ONLY: &[&str] = &["partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"];
/// Settings of the protocol of KIP-848 alone.
const MODERN_ONLY: &[&str] = &["group.remote.assignor"];

impl Options {
    /// Checks all settings, and names those that do nothing here.
    pub(crate) fn read(settings: &BTreeMap<String, String>) -> Result<Options, Failure> {
        let mut translated = config::Given::default();
        settings.iter().for_each(|(name, value)| translated.set(name, value));
        let given = Given {
            settings: translated.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect_tree(),
        };
        match given.text("isolation.level", "read_uncommitted").as_str() {
            "read_committed" | "read_uncommitted" => {}
            other => {
                let text = format!("--isolation-level must be read_committed or read_uncommitted, not {other:?}");
                return Err(Failure::new(text));
            }
        }
        given.reset()?;
        for key in ["fetch.max.bytes", "max.partition.fetch.bytes"] {
            given.number(key, 0)?;
        }
        for key in ["auto.commit.interval.ms", "metadata.max.age.ms"] {
            given.millis(key, 0)?;
        }
        let is_modern = given.group()?;
        given.warn();
        let poll_interval = given.millis("max.poll.interval.ms", 300_000)?;
        let group = Some(given.text("group.id", "")).filter(|group| !group.is_empty());
        let mut settings = given.settings;
        let protocol = if is_modern { "consumer" } else { "classic" };
        settings.insert("group.protocol".to_owned(), protocol.to_owned());
        // A tool prints what an answer has brought in one go, and only then are those records read.
        settings.entry("max.poll.records".to_owned()).or_insert_with(|| i32::MAX.to_string());
        Ok(Options { settings, group, poll_interval, connect_timeout: Duration::MAX })
    }
}

/// Settings by name.
struct Given {
    settings: BTreeMap<String, String>,
}

impl Given {
    fn text(&self, key: &str, default: &str) -> String {
        self.settings.get(key).cloned().unwrap_or_else(|| default.to_owned())
    }

    fn number(&self, key: &str, default: i32) -> Result<i32, Failure> {
        let Some(text) = self.settings.get(key) else { return Ok(default) };
        text.trim().parse().map_err(|_| Failure::new(format!("{key}={text} is no number")))
    }

    fn millis(&self, key: &str, default: i32) -> Result<Duration, Failure> {
        let ms = self.number(key, default)?;
        let ms = u64::try_from(ms).map_err(|_| Failure::new(format!("{key}={ms} is negative")))?;
        Ok(Duration::from_millis(ms))
    }

    fn reset(&self) -> Result<(), Failure> {
        let text = self.text("auto.offset.reset", "latest");
        let is_known = ["earliest", "latest", "none"].contains(&text.as_str());
        if is_known || text.strip_prefix("by_duration:").is_some_and(|text| duration(text).is_ok()) {
            return Ok(());
        }
        Err(Failure::new(format!(
            "auto.offset.reset must be earliest, latest, none or by_duration:PnDTnHnMnS, not {text:?}"
        )))
    }

    /// Checks what concerns the group. Returns whether it has the protocol of KIP-848.
    fn group(&self) -> Result<bool, Failure> {
        let is_modern = match self.text("group.protocol", "classic").to_ascii_lowercase().as_str() {
            "classic" => false,
            "consumer" => true,
            other => return Err(Failure::new(format!("group.protocol must be classic or consumer, not {other:?}"))),
        };
        let session_timeout = self.millis("session.timeout.ms", 45_000)?;
        let heartbeat_interval = self.millis("heartbeat.interval.ms", 3000)?;
        self.assignors()?;
        self.refuse_of_the_other_protocol(is_modern)?;
        if heartbeat_interval >= session_timeout {
            return Err(Failure::new(format!(
                "heartbeat.interval.ms={} must be lower than session.timeout.ms={}: the coordinator would end the session first",
                heartbeat_interval.as_millis(),
                session_timeout.as_millis()
            )));
        }
        Ok(is_modern)
    }

    fn assignors(&self) -> Result<(), Failure> {
        let Some(strategy) = self.settings.get("partition.assignment.strategy") else { return Ok(()) };
        let there = || Strategy::classes().join(", ");
        match Strategy::parse(strategy) {
            Ok(assignors) if assignors.is_empty() => {
                Err(Failure::new(format!("partition.assignment.strategy names no class; there are {}", there())))
            }
            Ok(_) => Ok(()),
            Err(class) => Err(Failure::new(format!(
                "partition.assignment.strategy: the class {class} is not there; there are {}. \
                 group.protocol=consumer lets the broker share the partitions.",
                there()
            ))),
        }
    }

    /// Refuses settings that only the other group protocol has, as Kafka's consumer does.
    fn refuse_of_the_other_protocol(&self, modern: bool) -> Result<(), Failure> {
        let (protocol, others) = if modern { ("CONSUMER", CLASSIC_ONLY) } else { ("CLASSIC", MODERN_ONLY) };
        match others.iter().find(|key| self.settings.contains_key(**key)) {
            None => Ok(()),
            Some(key) => Err(Failure::new(format!("{key} cannot be set when group.protocol={protocol}"))),
        }
    }

    /// Names what was given and not understood.
    fn warn(&self) {
        let rows = client::ROWS.iter().chain(consumer::ROWS);
        let known: BTreeSet<&str> = rows.map(|row| row.name).collect_tree();
        for key in
            self.settings.keys().filter(|key| !known.contains(key.as_str()) && !super::settings::is_for_server(key))
        {
            output::note(format_args!("WARN The setting {key} does nothing here."));
        }
    }
}
