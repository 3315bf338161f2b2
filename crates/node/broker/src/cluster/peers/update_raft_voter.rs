//! UpdateRaftVoter: a voter reports its endpoints and supported versions to the leader (KIP-853).

use super::{Edge, Lead, Unheard, directory};
use ottla_messages::update_raft_voter::{
    CurrentLeader, KRaftVersionFeature, Listener, UpdateRaftVoterRequest, UpdateRaftVoterResponse,
};
use ottla_raft::state::event::{Answer, Body, Request};
use ottla_raft::state::ids::{Endpoint, ReplicaKey, Voter};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, LeaderEpoch};

pub(super) fn ask<'a>(edge: &'a Edge, epoch: LeaderEpoch, voter: &'a Voter) -> UpdateRaftVoterRequest<'a> {
    let listener = |endpoint: &'a Endpoint| Listener {
        name: endpoint.listener.as_str().into(),
        host: endpoint.host.as_str().into(),
        port: endpoint.port,
    };
    UpdateRaftVoterRequest {
        cluster_id: Some(edge.cluster_id.as_str().into()),
        current_leader_epoch: epoch.0,
        voter_id: voter.key.id.0,
        voter_directory_id: directory(voter.key),
        listeners: voter.endpoints.iter().map(listener).collect(),
        kraft_version_feature: KRaftVersionFeature {
            min_supported_version: voter.kraft_versions.0,
            max_supported_version: voter.kraft_versions.1,
        },
    }
}

pub(super) fn heard(edge: &Edge, response: &UpdateRaftVoterResponse<'_>) -> Result<Answer, Unheard> {
    let CurrentLeader { leader_id, leader_epoch, host, port } = &response.current_leader;
    let lead = Lead { code: response.error_code, leader: *leader_id, epoch: *leader_epoch };
    let port = u16::try_from(*port).ok().filter(|_| !host.is_empty());
    lead.answer(port.map(|port| edge.endpoint(host, port)), Body::UpdateVoter)
}

/// Decodes a request from another replica.
pub(crate) fn asked(request: &UpdateRaftVoterRequest<'_>) -> Result<Request, ErrorCode> {
    let key = ReplicaKey::new(BrokerId(request.voter_id), request.voter_directory_id);
    if key.id.0 < 0 || key.directory.is_none() || request.listeners.is_empty() {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    let endpoint = |listener: &Listener<'_>| Endpoint {
        listener: listener.name.to_string(),
        host: listener.host.to_string(),
        port: listener.port,
    };
    let KRaftVersionFeature { min_supported_version, max_supported_version } = request.kraft_version_feature;
    let voter = Voter {
        key,
        endpoints: request.listeners.iter().map(endpoint).collect(),
        kraft_versions: (min_supported_version, max_supported_version),
    };
    Ok(Request::UpdateVoter { epoch: LeaderEpoch(request.current_leader_epoch), voter })
}

/// Builds the response to a request received on `listener`.
pub(crate) fn answer<'a>(answer: &Answer, listener: &str) -> UpdateRaftVoterResponse<'a> {
    let Lead { code, leader, epoch } = Lead::of(answer);
    let address = super::leader_address(answer, listener, true);
    let (host, port) = address.map_or(("", 0), |(_, host, port)| (host, port));
    UpdateRaftVoterResponse {
        throttle_time_ms: 0,
        error_code: code,
        current_leader: CurrentLeader {
            leader_id: leader,
            leader_epoch: epoch,
            host: host.to_owned().into(),
            port: port.into(),
        },
    }
}
