//! AlterUserScramCredentials: passwords of users are set and deleted, as salted hashes (KIP-554).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
    ScramCredentialUpsertion,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command, CredentialChange, Refusal};
use ottla_wire::ErrorCode;
use ottla_wire::sasl::scram::{Credential, ScramMechanism};
use std::collections::BTreeSet;

/// Returns one result per user.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, AlterUserScramCredentialsRequest<'a>>,
) -> AlterUserScramCredentialsResponse<'a> {
    let changes = changes(&call.request);
    let outcomes = if call.may(cx, Resource::Cluster) {
        match cx.cluster.control.submit(&Command::AlterCredentials(changes.clone())).await {
            Ok(Answer::Users(outcomes)) => outcomes,
            Ok(_) => Vec::new(),
            Err(refusal) => refused(changes, &refusal),
        }
    } else {
        let refusal = Refusal::new(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed.");
        refused(changes, &refusal)
    };
    let result = |(user, outcome): (String, Result<(), Refusal>)| {
        let (error_code, message) = match outcome {
            Ok(()) => (ErrorCode::NONE, None),
            Err(Refusal { code, message }) => (code, Some(message.unwrap_or_else(|| code.text().to_owned()))),
        };
        AlterUserScramCredentialsResult {
            user: user.into(),
            error_code: error_code.code(),
            error_message: message.map(Into::into),
        }
    };
    AlterUserScramCredentialsResponse {
        results: outcomes.into_iter().map(result).collect(),
        ..AlterUserScramCredentialsResponse::default()
    }
}

/// Derives the stored credentials from the salted passwords, so that no later code sees them.
fn changes(request: &AlterUserScramCredentialsRequest<'_>) -> Vec<CredentialChange> {
    let deletions = request.deletions.iter().map(|deletion| CredentialChange {
        user: deletion.name.clone().into_owned(),
        mechanism: ScramMechanism::of_number(deletion.mechanism),
        credential: None,
    });
    let set = |upsertion: &ScramCredentialUpsertion<'_>| {
        let mechanism = ScramMechanism::of_number(upsertion.mechanism);
        let credential = mechanism.map(|mechanism| {
            let ScramCredentialUpsertion { salted_password, salt, iterations, .. } = upsertion;
            Credential::of_salted(mechanism, salted_password, salt, *iterations)
        });
        CredentialChange { user: upsertion.name.clone().into_owned(), mechanism, credential }
    };
    deletions.chain(request.upsertions.iter().map(set)).collect()
}

fn refused(changes: Vec<CredentialChange>, refusal: &Refusal) -> Vec<(String, Result<(), Refusal>)> {
    let users: BTreeSet<String> = changes.into_iter().map(|change| change.user).collect();
    users.into_iter().map(|user| (user, Err(refusal.clone()))).collect()
}
