//! Adds this controller to the voter set automatically (`controller.quorum.auto.join.enable`, KIP-853).
//!
//! An entry with the node's former directory id is removed first. Its log is gone, so it would count as a voter that
//! never responds.

use super::super::Control;
use super::super::channel::ActiveController;
use ottla_host::Host;
use ottla_messages::add_raft_voter::{AddRaftVoterRequest, Listener};
use ottla_messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_metadata::image::NodeEndpoint;
use ottla_raft::state::ids::ReplicaKey;
use ottla_wire::{ErrorCode, Uuid};
use std::sync::Arc;
use std::time::Duration;

/// How long the active controller may take to commit a change.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// The controller that joins.
pub(crate) struct Joining {
    pub(crate) host: Host,
    pub(crate) control: Arc<Control>,
    pub(crate) controller: ActiveController,
    pub(crate) key: ReplicaKey,
    pub(crate) endpoints: Vec<NodeEndpoint>,
    /// Time between two attempts.
    pub(crate) interval: Duration,
}

/// The next change to the voter set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    /// The node is a voter under another directory id.
    Remove(ReplicaKey),
    Add,
}

impl Joining {
    /// Keeps this controller in the voter set while the node runs.
    pub(crate) async fn run(self) {
        loop {
            self.host.tasks.sleep_until(self.host.clock.monotonic() + self.interval).await;
            let Some(step) = self.next() else { continue };
            match self.make(step).await {
                Ok(()) => match step {
                    Step::Remove(_) => tracing::info!("the vote that this node had with a former directory is removed"),
                    Step::Add => tracing::info!("this controller has a vote"),
                },
                Err(error) => tracing::info!(error, "this controller has no vote yet; it is tried again"),
            }
        }
    }

    fn next(&self) -> Option<Step> {
        let status = self.control.quorum()?.status();
        if status.leader.is_none() || !status.kraft_version.has_dynamic_voters() || status.voters.contains(&self.key) {
            return None;
        }
        let former = status.voters.get(self.key.id).map(|voter| voter.key);
        Some(former.map_or(Step::Add, Step::Remove))
    }

    async fn make(&self, step: Step) -> Result<(), String> {
        let deadline = self.host.clock.monotonic() + ANSWER_MAX;
        let cluster_id = Some(self.control.cluster_id().into());
        let directory = |key: &ReplicaKey| key.directory.unwrap_or(Uuid::ZERO);
        let (code, text) = match step {
            Step::Remove(key) => {
                let request =
                    RemoveRaftVoterRequest { cluster_id, voter_id: key.id.0, voter_directory_id: directory(&key) };
                let reply = self.controller.call(&request, deadline).await.map_err(|error| error.to_string())?;
                let response = reply.body().map_err(|error| error.to_string())?;
                (response.error_code, response.error_message.map(|text| text.into_owned()))
            }
            Step::Add => {
                let listener = |one: &NodeEndpoint| Listener {
                    name: one.listener.clone().into(),
                    host: one.host.clone().into(),
                    port: one.port,
                };
                let request = AddRaftVoterRequest {
                    cluster_id,
                    timeout_ms: i32::try_from(ANSWER_MAX.as_millis()).unwrap_or(i32::MAX),
                    voter_id: self.key.id.0,
                    voter_directory_id: directory(&self.key),
                    listeners: self.endpoints.iter().map(listener).collect(),
                    ack_when_committed: true,
                };
                let reply = self.controller.call(&request, deadline).await.map_err(|error| error.to_string())?;
                let response = reply.body().map_err(|error| error.to_string())?;
                (response.error_code, response.error_message.map(|text| text.into_owned()))
            }
        };
        match ErrorCode::from_code(code) {
            ErrorCode::NONE => Ok(()),
            code => Err(text.unwrap_or_else(|| code.to_string())),
        }
    }
}
