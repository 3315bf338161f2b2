//! Connect and the schema registry.

use serde_json::Value;

/// A server beside the brokers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Server {
    /// The workers of Connect.
    Connect,
    /// The schema registry.
    Registry,
}

/// The cluster's Connect.
#[derive(Clone, Default, Debug)]
pub struct ConnectFacts {
    /// The connectors that have a status.
    pub connectors: Vec<ConnectorFacts>,
    /// Whether a worker or a status topic has listed the connectors.
    pub is_listed: bool,
    /// The connectors of a built-in worker that has given its port to another process.
    pub stopped: Vec<String>,
    /// Whether no worker is in a group. The states are then those that the last workers have left.
    pub lacks_workers: bool,
    /// Why the connectors could not be listed.
    pub fault: Option<String>,
    /// Whether the workers were too slow for this round.
    pub is_late: bool,
}

/// The states of a connector under Connect's names, such as `RUNNING`. Traces are left out, because they may repeat secrets.
#[derive(Clone, Default, Debug)]
pub struct ConnectorFacts {
    /// Its name.
    pub name: String,
    /// The consumer group with which it reads, if it is a sink or a query.
    pub group: String,
    /// The state of the connector instance, or an empty text without one.
    pub state: String,
    /// The state of each task.
    pub tasks: Vec<String>,
    /// What a task of a stored query waits for.
    pub wait_note: Option<String>,
    /// What it and its tasks report.
    pub flow: FlowFacts,
    /// Where its worker listens. Only the status topic of Ottla's workers has that.
    pub worker_url: Option<String>,
}

/// Why the records of a connector do not arrive, although it has not failed. Only Ottla's workers report it, without secrets.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct FlowFacts {
    /// The recent records of the tasks that skip many.
    pub read: i64,
    /// Those of them that were skipped or became dead letters.
    pub skipped: i64,
    /// Why one of them was skipped.
    pub skip_reason: Option<String>,
    /// What it or a task has long been waiting for.
    pub blocker: Option<String>,
    /// Why its target lacks rows, although it keeps up.
    pub omission: Option<String>,
}

impl FlowFacts {
    /// Adds the status of the connector or of a task, from the status topic or from a worker's response.
    pub fn add(&mut self, status: &Value) {
        let skips = &status["skips"];
        let text = |value: &Value| value.as_str().map(str::to_owned);
        self.read = self.read.saturating_add(skips["read"].as_i64().unwrap_or(0));
        self.skipped = self.skipped.saturating_add(skips["skipped"].as_i64().unwrap_or(0));
        self.skip_reason = self.skip_reason.take().or_else(|| text(&skips["reason"]));
        self.blocker = self.blocker.take().or_else(|| text(&status["blocker"]));
        self.omission = self.omission.take().or_else(|| text(&status["omission"]));
    }
}
