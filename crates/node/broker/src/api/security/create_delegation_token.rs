//! CreateDelegationToken: a short-lived credential for a client that must not know the password (KIP-48, KIP-373).

use super::token_requests::{NO_TIME, REQUESTERS, are_allowed};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::security::random_id::fresh_uuid_text;
use ottla_auth::identity::groups::as_renewer;
use ottla_messages::create_delegation_token::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use ottla_messages::records::metadata::DelegationTokenRecord;
use ottla_metadata::acl::{Principal, Resource};
use ottla_metadata::controller::{Answer, Command, NewToken, Refusal};
use ottla_wire::ErrorCode;
use ottla_wire::sasl::token::TokenHmac;

/// Returns the token and its HMAC, by which clients log in.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, CreateDelegationTokenRequest<'a>>,
) -> CreateDelegationTokenResponse<'a> {
    let requester = call.peer.identity.principal.clone();
    let owner = owner(&call.request).unwrap_or_else(|| requester.clone());
    let told = call.version.can(REQUESTERS).then_some(&requester);
    let response = CreateDelegationTokenResponse {
        principal_type: owner.kind().to_owned().into(),
        principal_name: owner.name().to_owned().into(),
        token_requester_principal_type: told.map_or("", Principal::kind).to_owned().into(),
        token_requester_principal_name: told.map_or("", Principal::name).to_owned().into(),
        ..CreateDelegationTokenResponse::default()
    };
    match create(cx, &call, (owner, requester)).await {
        Ok((token, hmac)) => CreateDelegationTokenResponse {
            issue_timestamp_ms: token.issue_timestamp,
            expiry_timestamp_ms: token.expiration_timestamp,
            max_timestamp_ms: token.max_timestamp,
            hmac: hmac.reveal().to_vec().into(),
            token_id: token.token_id,
            ..response
        },
        Err(refusal) => CreateDelegationTokenResponse {
            error_code: refusal.code.code(),
            issue_timestamp_ms: NO_TIME,
            expiry_timestamp_ms: NO_TIME,
            max_timestamp_ms: NO_TIME,
            ..response
        },
    }
}

/// Returns the token's owner, if the request names one in place of the requester.
fn owner(request: &CreateDelegationTokenRequest<'_>) -> Option<Principal> {
    let name = request.owner_principal_name.as_deref().filter(|name| !name.is_empty())?;
    Some(Principal::new(request.owner_principal_type.as_deref().unwrap_or("User"), name))
}

async fn create(
    cx: &RequestContext,
    call: &Call<'_, CreateDelegationTokenRequest<'_>>,
    (owner, requester): (Principal, Principal),
) -> Result<(DelegationTokenRecord<'static>, TokenHmac), Refusal> {
    if !are_allowed(call) {
        return Err(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED.into());
    }
    if owner != requester && !call.may(cx, Resource::User(owner.as_str())) {
        return Err(ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED.into());
    }
    let renewers = call.request.renewers.iter();
    let mut renewers: Vec<_> =
        renewers.map(|renewer| Principal::new(&renewer.principal_type, &renewer.principal_name)).collect();
    let groups = cx.access.groups_of(call.peer);
    if owner == requester && !groups.is_empty() {
        // The denials of the owner's groups hold for the token too.
        let nonce = fresh_uuid_text(&cx.host);
        renewers.extend(groups.iter().filter_map(|one| Principal::parse(&as_renewer(one.group.name(), &nonce))));
    }
    let lifetime_ms = call.request.max_lifetime_ms;
    let wanted = NewToken { owner, requester, renewers, lifetime_ms, now: cx.host.clock.wall() };
    let answer = cx.cluster.control.submit(&Command::CreateToken(wanted)).await?;
    match (answer, &cx.config.tokens.key) {
        (Answer::Token(token), Some(key)) => {
            let hmac = key.sign(&token.token_id);
            Ok((*token, hmac))
        }
        _ => Err(ErrorCode::UNKNOWN_SERVER_ERROR.into()),
    }
}
