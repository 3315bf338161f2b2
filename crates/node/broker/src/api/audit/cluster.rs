//! The changes of features, nodes and voters.

use super::change::{Change, Exchange, combined, listed, outcome};
use ottla_messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use ottla_messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};
use ottla_messages::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use ottla_messages::unregister_controller::{UnregisterControllerRequest, UnregisterControllerResponse};
use ottla_messages::update_features::{UpdateFeaturesRequest, UpdateFeaturesResponse};
use ottla_metadata::acl::CLUSTER_NAME;

pub(super) fn update_features(
    _: &Exchange<'_>,
    request: &UpdateFeaturesRequest<'_>,
    response: &UpdateFeaturesResponse<'_>,
) -> Vec<Change> {
    let levels = request.feature_updates.iter().map(|one| format!("{}={}", one.feature, one.max_version_level));
    let outcome = match &response.results[..] {
        results @ [_, ..] if response.error_code == 0 => {
            combined(results.iter().map(|one| outcome(one.error_code, one.error_message.as_deref())))
        }
        _ => outcome(response.error_code, response.error_message.as_deref()),
    };
    vec![Change::new("cluster", CLUSTER_NAME, listed(levels), outcome).quiet_if(request.validate_only)]
}

pub(super) fn unregister_broker(
    _: &Exchange<'_>,
    request: &UnregisterBrokerRequest,
    response: &UnregisterBrokerResponse<'_>,
) -> Vec<Change> {
    let outcome = outcome(response.error_code, response.error_message.as_deref());
    vec![Change::new("broker", request.broker_id, String::new(), outcome)]
}

pub(super) fn unregister_controller(
    _: &Exchange<'_>,
    request: &UnregisterControllerRequest,
    response: &UnregisterControllerResponse<'_>,
) -> Vec<Change> {
    let outcome = outcome(response.error_code, response.error_message.as_deref());
    vec![Change::new("controller", request.controller_id, String::new(), outcome)]
}

pub(super) fn add_raft_voter(
    _: &Exchange<'_>,
    request: &AddRaftVoterRequest<'_>,
    response: &AddRaftVoterResponse<'_>,
) -> Vec<Change> {
    let outcome = outcome(response.error_code, response.error_message.as_deref());
    let addresses = request.listeners.iter().map(|one| format!("{}:{}", one.host, one.port));
    vec![Change::new("controller", request.voter_id, listed(addresses), outcome)]
}

pub(super) fn remove_raft_voter(
    _: &Exchange<'_>,
    request: &RemoveRaftVoterRequest<'_>,
    response: &RemoveRaftVoterResponse<'_>,
) -> Vec<Change> {
    let outcome = outcome(response.error_code, response.error_message.as_deref());
    vec![Change::new("controller", request.voter_id, format!("directory {}", request.voter_directory_id), outcome)]
}
