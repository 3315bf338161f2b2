//! Connect's REST interface, as Ottla's and Java's workers serve it.

use super::service::{Call, Kind, Presence, Service, ServiceError, items, text};
use ottla_client::pipelined;
use ottla_health::facts::FlowFacts;
use ottla_health::jobs::{ConnectorFigures, offset_in_words};
use ottla_host::secrets::{Config, Secrets, is_secret_name};
use ottla_host::{CollectTree, Host};
use ottla_net::http::Method;
use serde_json::{Value, json};
use std::time::Duration;

pub(super) const KIND: Kind = Kind {
    title: "Connect",
    prefix: "ottla.console.connect.",
    probe: "/connector-plugins?runtime=builtin",
    server: ottla_health::facts::Server::Connect,
    has_own_codes: false,
};
/// The setting by which Ottla's workers run the Java original of a built-in connector, and its value.
pub(crate) const RUNTIME: &str = "connector.runtime";
pub(crate) const JAVA: &str = "java";
pub(crate) const CLASS: &str = "connector.class";
const FAILED: &str = "FAILED";
/// A page does without the figures of a worker that hangs.
const FIGURES_TIMEOUT: Duration = Duration::from_secs(3);

/// A connector with the states of its parts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Connector {
    pub(crate) name: String,
    /// `source`, `sink` or `unknown`.
    pub(crate) kind: String,
    /// The connector itself, then its tasks. Empty until a worker has started it.
    pub(crate) jobs: Vec<Job>,
    pub(crate) flow: FlowFacts,
    /// The consumer group that its worker reports.
    pub(crate) group: Option<String>,
}

/// The connector itself or one of its tasks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Job {
    pub(crate) task: Option<i64>,
    /// `RUNNING`, `PAUSED`, `FAILED`, …
    pub(crate) state: String,
    pub(crate) worker: String,
    /// It may repeat secrets of the config.
    pub(crate) trace: String,
}

/// A connector class that the workers have.
pub(crate) struct Plugin {
    pub(crate) class: String,
    pub(crate) kind: String,
    pub(crate) version: String,
    /// None if the workers have no Java classes beside their own, or only Java classes.
    pub(crate) side: Option<Side>,
}

/// Where one of Ottla's workers runs a connector.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    BuiltIn,
    Java,
}

/// A setting as a worker has validated it. It has no value, which may be the resolved reference to a secret.
#[derive(Clone, Default)]
pub(crate) struct Checked {
    pub(crate) name: String,
    pub(crate) group: String,
    pub(crate) doc: String,
    pub(crate) default: String,
    pub(crate) is_password: bool,
    /// Whether it has no default.
    pub(crate) is_required: bool,
    /// Whether the plugin calls it of high importance.
    pub(crate) is_important: bool,
    pub(crate) choices: Vec<String>,
    pub(crate) errors: Vec<String>,
    /// Why its name looks misspelled, although the worker takes it.
    pub(crate) warning: Option<String>,
}

impl Connector {
    fn read(name: &str, status: &Value) -> Connector {
        let job = |job: &Value| Job {
            task: job["id"].as_i64(),
            state: text(&job["state"]),
            worker: text(&job["worker_id"]),
            trace: text(&job["trace"]),
        };
        let jobs = status.get("connector").into_iter().chain(items(&status["tasks"]));
        let mut flow = FlowFacts::default();
        let jobs = jobs.inspect(|job| flow.add(job)).map(job).collect();
        let group = status["connector"]["consumer_group"].as_str().map(str::to_owned);
        Connector { name: name.to_owned(), kind: text(&status["type"]), jobs, flow, group }
    }

    /// Returns the state of the connector itself, in lower case.
    pub(crate) fn state(&self) -> String {
        self.jobs.first().map_or_else(|| "starting".to_owned(), |job| job.state.to_lowercase())
    }

    pub(crate) fn tasks(&self) -> impl Iterator<Item = &Job> {
        self.jobs.iter().filter(|job| job.task.is_some())
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.jobs.iter().any(Job::has_failed)
    }
}

impl Job {
    pub(crate) fn has_failed(&self) -> bool {
        self.state == FAILED
    }
}

/// The workers of one Connect cluster.
#[derive(Clone, Copy)]
pub(crate) struct Workers<'a> {
    pub(crate) host: &'a Host,
    pub(crate) service: &'a Service,
}

impl Workers<'_> {
    async fn get(self, pattern: &str, names: &[&str]) -> Result<Value, ServiceError> {
        self.service.send(self.host, &Call::get(pattern, names)).await
    }

    pub(crate) async fn connectors(self) -> Result<Vec<Connector>, ServiceError> {
        if self.service.presence() == Presence::Unused {
            return Ok(Vec::new());
        }
        let all = self.get("/connectors?expand=status", &[]).await?;
        Ok(all.as_object().into_iter().flatten().map(|(name, parts)| Connector::read(name, &parts["status"])).collect())
    }

    /// A connector without a status has no jobs, whether it is new or does not exist.
    pub(crate) async fn connector(self, name: &str) -> Result<Connector, ServiceError> {
        match self.get("/connectors/*/status", &[name]).await {
            Err(ServiceError::Missing(_)) => Ok(Connector::read(name, &Value::Null)),
            status => Ok(Connector::read(name, &status?)),
        }
    }

    /// Returns None unless the workers have the figures of all tasks. Apache's workers have none.
    pub(crate) async fn figures(self, connector: &Connector) -> Option<ConnectorFigures> {
        let reading = async {
            let flows = pipelined(connector.jobs.iter().filter_map(|job| job.task).map(|task| async move {
                self.get("/connectors/*/tasks/*/flow", &[&connector.name, &task.to_string()]).await.ok()
            }));
            let tasks: Vec<Value> = flows.await.into_iter().collect::<Option<_>>()?;
            ConnectorFigures::of_tasks(&tasks)
        };
        self.host.within(FIGURES_TIMEOUT, Box::pin(reading)).await?
    }

    /// Returns the config with its secrets.
    pub(crate) async fn config(self, name: &str) -> Result<Config, ServiceError> {
        let config = self.get("/connectors/*/config", &[name]).await?;
        Ok(config.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), text(value))).collect_tree())
    }

    /// Returns the secrets of a config. Where the workers cannot describe a class, names and values alone decide.
    pub(crate) async fn secrets(self, config: &Config) -> Result<Secrets, ServiceError> {
        let mut declared = Vec::new();
        for (name, class) in config {
            let Some(prefix) = prefix_of_plugin(name) else { continue };
            let runtime = if prefix.is_empty() { RUNTIME.to_owned() } else { format!("{prefix}runtime") };
            let is_in_java =
                [RUNTIME, &runtime].iter().any(|name| config.get(*name).is_some_and(|it| it.trim() == JAVA));
            let route =
                if is_in_java { "/connector-plugins/*/config?runtime=java" } else { "/connector-plugins/*/config" };
            let definitions = match self.get(route, &[class]).await {
                Err(ServiceError::Missing(_) | ServiceError::Refused(_)) => Value::Null,
                definitions => definitions?,
            };
            let passwords = items(&definitions).filter(|definition| definition["type"] == "PASSWORD");
            declared.extend(passwords.map(|definition| format!("{prefix}{}", text(&definition["name"]))));
        }
        Ok(Secrets::of(config, &declared))
    }

    /// Returns each partition of the source, or of Kafka, with its offset, both as text.
    pub(crate) async fn offsets(self, name: &str) -> Result<Vec<(String, String)>, ServiceError> {
        let offsets = self.get("/connectors/*/offsets", &[name]).await?;
        Ok(items(&offsets["offsets"]).map(offset_in_words).collect())
    }

    pub(crate) async fn topics(self, name: &str) -> Result<Vec<String>, ServiceError> {
        Ok(items(&self.get("/connectors/*/topics", &[name]).await?[name]["topics"]).map(text).collect())
    }

    /// Apache's workers ignore `runtime`, and mark no plugin with it.
    pub(crate) async fn plugins(self) -> Result<Vec<Plugin>, ServiceError> {
        let built_in = self.get("/connector-plugins?runtime=builtin", &[]).await?;
        let of_java = self.get("/connector-plugins?runtime=java", &[]).await?;
        let of_java: Vec<&Value> = items(&of_java).filter(|plugin| plugin["runtime"] == JAVA).collect();
        let plugin = |plugin: &Value| Plugin {
            class: text(&plugin["class"]),
            kind: text(&plugin["type"]),
            version: text(&plugin["version"]),
            side: of_java.first().map(|_| if plugin["runtime"] == JAVA { Side::Java } else { Side::BuiltIn }),
        };
        let mut plugins: Vec<Plugin> = items(&built_in).chain(of_java.iter().copied()).map(plugin).collect();
        plugins.sort_by(|one, other| (&one.kind, &one.class).cmp(&(&other.kind, &other.class)));
        Ok(plugins)
    }

    /// Returns the settings that a form for this config has.
    pub(crate) async fn validate(self, config: &Config) -> Result<Vec<Checked>, ServiceError> {
        let class = config.get(CLASS).map_or("", String::as_str);
        let call = Call::new(Method::PUT, "/connector-plugins/*/config/validate", &[class]).with(json!(config));
        let validated = self.service.send(self.host, &call).await?;
        let is_shown = |row: &&Value| row["value"]["visible"] != false || items(&row["value"]["errors"]).count() > 0;
        Ok(items(&validated["configs"]).filter(is_shown).map(checked).collect())
    }
}

fn checked(row: &Value) -> Checked {
    let (definition, value) = (&row["definition"], &row["value"]);
    let name = text(&value["name"]);
    let mut choices: Vec<String> = items(&value["recommended_values"]).map(text).collect();
    if choices.is_empty() && definition["type"] == "BOOLEAN" {
        choices = vec!["true".to_owned(), "false".to_owned()];
    }
    Checked {
        group: text(&definition["group"]),
        doc: text(&definition["documentation"]),
        default: text(&definition["default_value"]),
        is_password: definition["type"] == "PASSWORD" || is_secret_name(&name),
        is_required: definition["required"] == true,
        is_important: definition["importance"] == "HIGH",
        choices,
        errors: items(&value["errors"]).map(text).collect(),
        warning: None,
        name,
    }
}

/// Returns the prefix of a plugin's own settings, if `setting` names the class of a plugin.
fn prefix_of_plugin(setting: &str) -> Option<String> {
    match setting.split('.').collect::<Vec<_>>()[..] {
        ["connector", "class"] => Some(String::new()),
        ["key" | "value" | "header", "converter"] => Some(format!("{setting}.")),
        [kind @ ("transforms" | "predicates"), alias, "type"] => Some(format!("{kind}.{alias}.")),
        _ => None,
    }
}
