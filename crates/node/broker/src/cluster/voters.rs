//! Adding and removing voters of the metadata quorum on request (KIP-853).

mod joining;

pub(crate) use joining::Joining;

use super::Control;
use crate::peers::outgoing::Toward;
use ottla_client::{CallError, Connection, Identity, OpenError};
use ottla_host::Host;
use ottla_messages::add_raft_voter::AddRaftVoterRequest;
use ottla_messages::api_versions::ApiVersionsRequest;
use ottla_messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_metadata::BrokerConfig;
use ottla_metadata::controller::Refusal;
use ottla_metadata::features::KRAFT_VERSION;
use ottla_raft::ChangeError;
use ottla_raft::state::change::{ChangeRefusal, VoterChange};
use ottla_raft::state::ids::{Endpoint, ReplicaKey, Voter};
use ottla_wire::ids::{BrokerId, Uuid};
use ottla_wire::{DecodeError, ErrorCode};
use std::time::Duration;

/// Timeout for querying a new voter's supported versions, Kafka's `controller.quorum.request.timeout.ms`.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Why a prospective voter could not be queried.
#[derive(Debug, thiserror::Error)]
enum Unreached {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("its answer cannot be read: {0}")]
    Decode(#[from] DecodeError),
}

/// Adds a replica that already fetches the metadata log to the voter set.
pub(crate) async fn add(
    (host, control): (&Host, &Control),
    config: &BrokerConfig,
    request: &AddRaftVoterRequest<'_>,
) -> Result<(), Refusal> {
    check_cluster(control, request.cluster_id.as_deref())?;
    let key = key(request.voter_id, request.voter_directory_id)?;
    let endpoints: Vec<Endpoint> = request
        .listeners
        .iter()
        .map(|one| Endpoint { listener: one.name.to_string(), host: one.host.to_string(), port: one.port })
        .collect();
    let listener = &config.quorum.listener;
    let Some(main) = endpoints.iter().find(|endpoint| endpoint.listener == *listener) else {
        let text = format!("Add voter request didn't include the endpoint for the default listener {listener}");
        return Err(Refusal::new(ErrorCode::INVALID_REQUEST, text));
    };
    let kraft_versions = kraft_versions(host, main, &control.outgoing().identity(Toward::Controllers, "raft"))
        .await
        .map_err(|error| {
            let text = format!("the new voter {} cannot be reached: {error}", key.id);
            Refusal::new(ErrorCode::REQUEST_TIMED_OUT, text)
        })?;
    let level = control.kraft_version();
    if !(kraft_versions.0..=kraft_versions.1).contains(&level) {
        let text = format!("the new voter {} does not support kraft.version {level}", key.id);
        return Err(Refusal::new(ErrorCode::INVALID_REQUEST, text));
    }
    let change = VoterChange::Add(Voter { key, endpoints, kraft_versions });
    submit(control, change, request.ack_when_committed).await
}

/// Removes a replica from the voter set.
pub(crate) async fn remove(control: &Control, request: &RemoveRaftVoterRequest<'_>) -> Result<(), Refusal> {
    check_cluster(control, request.cluster_id.as_deref())?;
    let key = key(request.voter_id, request.voter_directory_id)?;
    submit(control, VoterChange::Remove(key), true).await
}

/// Raises `kraft.version` to 1, so that records define the voters instead of `controller.quorum.voters`. With
/// `is_trial`, only validates the change.
pub(crate) async fn record(control: &Control, is_trial: bool) -> Result<(), Refusal> {
    let quorum = control.quorum().ok_or_else(|| Refusal::from(ErrorCode::NOT_CONTROLLER))?;
    let outcome = if is_trial {
        quorum.judge_voters(VoterChange::Record).await.map_err(ChangeError::from)
    } else {
        quorum.change_voters(VoterChange::Record, true).await
    };
    outcome.map_err(|error| {
        let code = match code_of(&error) {
            ErrorCode::NOT_LEADER_OR_FOLLOWER => ErrorCode::NOT_CONTROLLER,
            code => code,
        };
        Refusal::new(code, format!("{KRAFT_VERSION} cannot be raised: {error}"))
    })
}

fn check_cluster(control: &Control, given: Option<&str>) -> Result<(), Refusal> {
    let own = control.cluster_id();
    match given.filter(|given| *given != own) {
        Some(given) => {
            let text = format!("The given id \"{given}\" doesn't match the cluster id \"{own}\"");
            Err(Refusal::new(ErrorCode::INCONSISTENT_CLUSTER_ID, text))
        }
        None => Ok(()),
    }
}

fn key(id: i32, directory: Uuid) -> Result<ReplicaKey, Refusal> {
    if id < 0 || directory.is_zero() {
        return Err(Refusal::new(ErrorCode::INVALID_REQUEST, "the request names no voter with its directory id"));
    }
    Ok(ReplicaKey::new(BrokerId(id), directory))
}

async fn submit(control: &Control, change: VoterChange, until_committed: bool) -> Result<(), Refusal> {
    let quorum = control.quorum().ok_or_else(|| Refusal::from(ErrorCode::NOT_LEADER_OR_FOLLOWER))?;
    quorum
        .change_voters(change, until_committed)
        .await
        .map_err(|error| Refusal::new(code_of(&error), error.to_string()))
}

fn code_of(error: &ChangeError) -> ErrorCode {
    match error {
        ChangeError::Refused(ChangeRefusal::NotLeader) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        ChangeError::Refused(ChangeRefusal::Static) => ErrorCode::UNSUPPORTED_VERSION,
        ChangeError::Refused(ChangeRefusal::NotReady | ChangeRefusal::Pending(_) | ChangeRefusal::Lagging(_))
        | ChangeError::Uncommitted(_) => ErrorCode::REQUEST_TIMED_OUT,
        ChangeError::Refused(ChangeRefusal::Duplicate(_)) => ErrorCode::DUPLICATE_VOTER,
        ChangeError::Refused(ChangeRefusal::Unknown(_)) => ErrorCode::VOTER_NOT_FOUND,
        ChangeError::Refused(ChangeRefusal::Silent(_) | ChangeRefusal::Outdated(_)) => {
            ErrorCode::INVALID_UPDATE_VERSION
        }
        ChangeError::Refused(ChangeRefusal::Last(_)) => ErrorCode::INVALID_REQUEST,
    }
}

/// Returns the range of `kraft.version` that a node supports. A node that reports none supports only 0.
async fn kraft_versions(host: &Host, at: &Endpoint, own: &Identity) -> Result<(i16, i16), Unreached> {
    let deadline = host.clock.monotonic() + TIMEOUT;
    let connection = Connection::open(host, (&at.host, at.port), own, deadline).await?;
    let request = ApiVersionsRequest {
        client_software_name: "ottla".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..ApiVersionsRequest::default()
    };
    let reply = connection.call(&request, None, deadline).await?;
    let response = reply.body()?;
    let found = response.supported_features.iter().find(|feature| feature.name == KRAFT_VERSION);
    Ok(found.map_or((0, 0), |feature| (feature.min_version, feature.max_version)))
}
