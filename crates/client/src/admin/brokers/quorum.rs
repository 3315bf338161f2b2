//! The quorum of controllers (KIP-595), and changes of its voters (KIP-853).

use crate::admin::{Admin, Create, Delete, Describe, item, missing, read};
use crate::cluster::{RequestError, Route};
use ottla_messages::add_raft_voter::{AddRaftVoterRequest, Listener};
use ottla_messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, ReplicaState, RequestPartitionData, RequestTopicData,
};
use ottla_messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_wire::Uuid;
use ottla_wire::ids::BrokerId;

/// The topic whose replicas are the quorum.
const TOPIC: &str = "__cluster_metadata";

/// The quorum of controllers.
#[derive(Clone, Copy, Default, Debug)]
pub struct Quorum;

/// The quorum as its leader knows it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumDescription {
    /// The active controller.
    pub leader: BrokerId,
    /// Its epoch.
    pub leader_epoch: i32,
    /// Metadata before this offset is committed.
    pub high_watermark: i64,
    /// Controllers with a vote.
    pub voters: Vec<QuorumReplica>,
    /// Nodes that read the metadata without a vote.
    pub observers: Vec<QuorumReplica>,
}

/// A node that has the metadata.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumReplica {
    /// Its `node.id`.
    pub id: BrokerId,
    /// Id of its metadata directory, None with clusters before 3.9.
    pub directory: Option<Uuid>,
    /// End of its log.
    pub end: i64,
    /// When the leader was last asked by it, in ms since 1970.
    pub fetched_ms: Option<i64>,
    /// When it last had all that the leader had, in ms since 1970.
    pub caught_up_ms: Option<i64>,
    /// Where others reach it, if the cluster tells.
    pub endpoints: Vec<Endpoint>,
}

/// An address of a controller.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    /// Name of the listener.
    pub listener: String,
    /// Host name or address.
    pub host: String,
    /// Port.
    pub port: u16,
}

/// A controller that is to have a vote, or to lose it.
#[derive(Clone, Debug)]
pub struct Voter {
    id: BrokerId,
    directory: Uuid,
    endpoints: Vec<Endpoint>,
}

impl Voter {
    /// The controller with this `node.id`, and with this id of its metadata directory.
    #[must_use]
    pub fn of(id: BrokerId, directory: Uuid) -> Voter {
        Voter { id, directory, endpoints: Vec::new() }
    }

    /// Names the addresses by which the other controllers reach a new voter.
    #[must_use]
    pub fn at(self, endpoints: impl IntoIterator<Item = Endpoint>) -> Voter {
        Voter { endpoints: endpoints.into_iter().collect(), ..self }
    }

    fn subject(&self) -> String {
        format!("voter {}", self.id)
    }
}

impl Describe for Quorum {
    type Description = QuorumDescription;

    async fn describe(self, admin: &Admin) -> Result<QuorumDescription, RequestError> {
        let topic = RequestTopicData { topic_name: TOPIC.into(), partitions: vec![RequestPartitionData::default()] };
        let reply = admin.ask(&Route::Controller, &DescribeQuorumRequest { topics: vec![topic] }).await?;
        let response = read(&reply)?;
        item("the quorum", response.error_code, response.error_message.as_deref())?;
        let partition = response.topics.first().and_then(|topic| topic.partitions.first());
        let partition = partition.ok_or_else(|| missing("the quorum"))?;
        item("the quorum", partition.error_code, partition.error_message.as_deref())?;
        let replicas = |replicas: &[ReplicaState]| replicas.iter().map(|state| replica(state, &response)).collect();
        Ok(QuorumDescription {
            leader: BrokerId(partition.leader_id),
            leader_epoch: partition.leader_epoch,
            high_watermark: partition.high_watermark,
            voters: replicas(&partition.current_voters),
            observers: replicas(&partition.observers),
        })
    }
}

fn replica(state: &ReplicaState, response: &DescribeQuorumResponse<'_>) -> QuorumReplica {
    let node = response.nodes.iter().find(|node| node.node_id == state.replica_id);
    let listeners = node.map(|node| node.listeners.as_slice()).unwrap_or_default();
    let endpoints = listeners.iter().map(|listener| Endpoint {
        listener: listener.name.to_string(),
        host: listener.host.to_string(),
        port: listener.port,
    });
    let time = |ms: i64| Some(ms).filter(|ms| *ms >= 0);
    QuorumReplica {
        id: BrokerId(state.replica_id),
        directory: Some(state.replica_directory_id).filter(|id| *id != Uuid::ZERO),
        end: state.log_end_offset,
        fetched_ms: time(state.last_fetch_timestamp),
        caught_up_ms: time(state.last_caught_up_timestamp),
        endpoints: endpoints.collect(),
    }
}

impl Create for Voter {
    type Created = ();

    /// Ends when the quorum has taken the voter in.
    async fn create(self, admin: &Admin) -> Result<(), RequestError> {
        let listener = |endpoint: &'_ Endpoint| Listener {
            name: endpoint.listener.clone().into(),
            host: endpoint.host.clone().into(),
            port: endpoint.port,
        };
        let request = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: admin.timeout_ms(),
            voter_id: self.id.0,
            voter_directory_id: self.directory,
            listeners: self.endpoints.iter().map(listener).collect(),
            ..AddRaftVoterRequest::default()
        };
        let reply = admin.ask(&Route::Controller, &request).await?;
        let response = read(&reply)?;
        item(self.subject(), response.error_code, response.error_message.as_deref())
    }
}

impl Delete for Voter {
    type Deleted = ();

    /// Takes the vote away. The controller goes on as an observer.
    async fn delete(self, admin: &Admin) -> Result<(), RequestError> {
        let (voter_id, voter_directory_id) = (self.id.0, self.directory);
        let request = RemoveRaftVoterRequest { cluster_id: None, voter_id, voter_directory_id };
        let reply = admin.ask(&Route::Controller, &request).await?;
        let response = read(&reply)?;
        item(self.subject(), response.error_code, response.error_message.as_deref())
    }
}
