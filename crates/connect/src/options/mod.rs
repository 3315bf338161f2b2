//! A worker's properties file, checked.

mod rows;

pub(crate) use rows::{GroupSettings, SESSION_TIMEOUT, StandaloneSettings, WorkerSettings};

use crate::Properties;
use crate::plugin::java::JavaSettings;
use crate::task::{ExactlyOnce, TaskDefaults};
use ottla_client::config::client;
use ottla_host::CollectTree;
use ottla_host::setting::{Fault, Setting, Settings, nearest};

/// All settings of workers that have a fixed name, apart from those of their connections.
pub const WORKER_SETTINGS: [&[Setting]; 5] =
    [WorkerSettings::ROWS, TaskDefaults::ROWS, GroupSettings::ROWS, StandaloneSettings::ROWS, JavaSettings::ROWS];

/// Settings with these prefixes are passed on to those who check them.
const PREFIXES: [&str; 15] = [
    "admin.",
    "config.providers",
    "config.storage.",
    "connector.client.config.override.",
    "consumer.",
    "header.converter.",
    "key.converter.",
    "listeners.https.",
    "metrics.context.",
    "offset.storage.",
    "ottla.console.login.",
    "ottla.console.oidc.",
    "producer.",
    "status.storage.",
    "value.converter.",
];

/// Whether a worker shares its work with others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// A member of a group that keeps configs, offsets and states in topics.
    Distributed,
    /// A single worker that keeps offsets in a file and all else in memory.
    Standalone,
}

pub(crate) struct Options {
    /// All values, with those of config providers filled in.
    pub(crate) values: Properties,
    pub(crate) worker: WorkerSettings,
    pub(crate) storage: Storage,
}

pub(crate) enum Storage {
    Topics(Box<GroupSettings>),
    File(StandaloneSettings),
}

impl Options {
    pub(crate) fn read(mode: Mode, values: Properties) -> Result<Options, Fault> {
        values.keys().filter(|name| !is_of_connection(name)).for_each(|name| warn_if_unknown(name));
        let storage = match mode {
            Mode::Distributed => Storage::Topics(Box::new(GroupSettings::read(&values)?.checked()?)),
            Mode::Standalone => Storage::File(StandaloneSettings::read(&values)?),
        };
        Ok(Options { worker: WorkerSettings::read(&values)?, storage, values })
    }

    /// Returns None for a standalone worker.
    pub(crate) fn group(&self) -> Option<&GroupSettings> {
        match &self.storage {
            Storage::Topics(group) => Some(group),
            Storage::File(_) => None,
        }
    }

    /// Returns whether source tasks write in transactions.
    pub(crate) fn exactly_once(&self) -> ExactlyOnce {
        match self.group().map(|group| group.exactly_once.as_deref()) {
            Some(None) => ExactlyOnce::IfAllowed,
            Some(Some(support)) if support.eq_ignore_ascii_case("enabled") => ExactlyOnce::Enabled,
            Some(Some(_)) | None => ExactlyOnce::Disabled,
        }
    }

    /// Returns the settings of the worker's own connections to brokers.
    pub(crate) fn connection(&self) -> impl Iterator<Item = (&String, &String)> {
        self.values.iter().filter(|(name, _)| is_of_connection(name))
    }

    /// Returns the settings that have a prefix, without that prefix.
    pub(crate) fn under(&self, prefix: &str) -> Properties {
        let values = self.values.iter();
        values.filter_map(|(name, value)| Some((name.strip_prefix(prefix)?.to_owned(), value.clone()))).collect_tree()
    }

    /// Returns the settings for HTTPS. As in Kafka, one setting with the prefix hides all that lack it.
    pub(crate) fn tls(&self, prefix: &str) -> Properties {
        Some(self.under(prefix)).filter(|values| !values.is_empty()).unwrap_or_else(|| self.values.clone())
    }
}

impl GroupSettings {
    fn checked(self) -> Result<GroupSettings, Fault> {
        let (config, offset, status) = (&self.config_topic, &self.offset_topic, &self.status_topic);
        let conflict = if config == offset || config == status || offset == status {
            "config.storage.topic, offset.storage.topic and status.storage.topic must name three different topics"
        } else if self.heartbeat_interval >= self.session_timeout {
            "heartbeat.interval.ms must be lower than session.timeout.ms"
        } else if !self.accepted_algorithms.contains(&self.signature_algorithm) {
            "inter.worker.verification.algorithms must contain the value of inter.worker.signature.algorithm"
        } else {
            return Ok(self);
        };
        Err(Fault(conflict.to_owned()))
    }
}

fn is_of_connection(name: &str) -> bool {
    let is_of_security = name.starts_with("ssl.") || name.starts_with("sasl.");
    let is_of_client = client::ROWS.iter().any(|row| row.name == name) && !name.starts_with("config.providers");
    is_of_security || (is_of_client && !name.starts_with("metric")) || name == "max.request.size"
}

fn warn_if_unknown(name: &str) {
    let known = WORKER_SETTINGS.into_iter().flatten().chain(client::ROWS).map(|row| row.name);
    match nearest(name, known) {
        Some(known) if known == name => {}
        Some(known) => tracing::warn!("the worker does not know the setting {name}. Did you mean {known}?"),
        None if PREFIXES.iter().any(|prefix| name.starts_with(prefix)) => {}
        None => tracing::warn!("the worker does not know the setting {name}, so it has no effect"),
    }
}
