//! The commands that a test sends to its temporary cluster, each as a line of JSON.

use super::cluster::Cluster;
use crate::failure::{Failure, While};
use ottla_messages::api::API_TABLE;
use ottla_testing::temporary::{Place, Trick};
use ottla_testing::{ErrorCode, Fault};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;

/// A command without `node` concerns all nodes.
#[derive(Deserialize)]
#[serde(tag = "command", rename_all = "snake_case", deny_unknown_fields)]
enum Command {
    Fail {
        api: String,
        error: String,
        topic: Option<String>,
        partition: Option<i32>,
        #[serde(default = "once")]
        times: Times,
    },
    Delay {
        api: String,
        ms: i32,
        #[serde(default = "once")]
        times: Times,
    },
    LoseAnswer {
        api: String,
        #[serde(default = "once")]
        times: Times,
    },
    Disconnect {
        api: String,
        #[serde(default = "once")]
        times: Times,
    },
    Met {
        fault: usize,
    },
    End {
        fault: usize,
    },
    Stop {
        node: Option<i32>,
    },
    Start {
        node: Option<i32>,
    },
    Restart {
        node: Option<i32>,
    },
}

/// The requests that meet a fault; None for all until the fault is ended.
type Times = Option<i32>;

/// The faults that have been planned. A test refers to one by its index.
#[derive(Default)]
pub(super) struct Controls(Vec<Fault>);

impl Controls {
    /// Runs a command to its end, and returns the reply.
    pub(super) async fn run(&mut self, cluster: &mut Cluster, line: &[u8]) -> Result<Value, Failure> {
        match serde_json::from_slice(line).during(|| "read the command".to_owned())? {
            Command::Fail { api, error, topic, partition, times } => {
                return self.plan(cluster, &api, refusal(&error, topic, partition)?, times);
            }
            Command::Delay { api, ms, times } => {
                let ms = u64::try_from(ms).map_err(|_| Failure::new("a delay cannot be negative"))?;
                return self.plan(cluster, &api, Trick::Delay(Duration::from_millis(ms)), times);
            }
            Command::LoseAnswer { api, times } => return self.plan(cluster, &api, Trick::Lose, times),
            Command::Disconnect { api, times } => return self.plan(cluster, &api, Trick::Disconnect, times),
            Command::Met { fault } => return Ok(json!({"met": self.fault(fault)?.met()})),
            Command::End { fault } => self.fault(fault)?.end(),
            Command::Stop { node } => cluster.stop(node).await?,
            Command::Start { node } => cluster.start(node).await?,
            Command::Restart { node } => {
                cluster.stop(node).await?;
                cluster.start(node).await?;
            }
        }
        Ok(json!({}))
    }

    fn plan(&mut self, cluster: &Cluster, api: &str, trick: Trick, times: Times) -> Result<Value, Failure> {
        let times = times.map_or(Some(usize::MAX), |times| usize::try_from(times).ok()).filter(|times| *times > 0);
        let times = times.ok_or_else(|| Failure::new("times has to be at least 1"))?;
        let key = API_TABLE.iter().map(|row| row.key).find(|key| key.name().eq_ignore_ascii_case(api));
        let key = key.ok_or_else(|| {
            Failure::new(format!("{api:?} is no API of Kafka, such as Produce, Fetch or OffsetCommit"))
        })?;
        let scope = if matches!(trick, Trick::RefusePartition(..)) { " for one topic" } else { "" };
        let fault = cluster.faults.plan(key, trick);
        let fault = fault
            .ok_or_else(|| Failure::new(format!("{key} cannot fail{scope}; the other faults work for every API")))?;
        fault.times(times);
        self.0.push(fault);
        Ok(json!({"fault": self.0.len() - 1}))
    }

    fn fault(&self, index: usize) -> Result<&Fault, Failure> {
        self.0.get(index).ok_or_else(|| Failure::new(format!("there is no fault {index}")))
    }
}

fn once() -> Times {
    Some(1)
}

fn refusal(error: &str, topic: Option<String>, partition: Option<i32>) -> Result<Trick, Failure> {
    // NONE would acknowledge a record that the broker has never seen.
    let code = ErrorCode::from_name(error).filter(|code| code.is_error());
    let code =
        code.ok_or_else(|| Failure::new(format!("{error:?} is no error of Kafka, such as NOT_LEADER_OR_FOLLOWER")))?;
    match (topic, partition) {
        (None, None) => Ok(Trick::Refuse(code)),
        (Some(topic), partition) => Ok(Trick::RefusePartition(code, Place { topic, partition })),
        (None, Some(_)) => Err(Failure::new("a partition needs its topic")),
    }
}
