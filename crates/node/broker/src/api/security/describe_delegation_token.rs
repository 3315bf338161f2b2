//! DescribeDelegationToken: the tokens that the client owns, may renew, or has the right to see (KIP-48, KIP-373).

use super::token_requests::{REQUESTERS, are_allowed};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::describe_delegation_token::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, DescribedDelegationToken,
    DescribedDelegationTokenRenewer,
};
use ottla_messages::records::metadata::DelegationTokenRecord;
use ottla_metadata::acl::{Operation, Principal, Resource};
use ottla_metadata::controller::has_expired;
use ottla_wire::sasl::token::TokenKey;
use ottla_wire::{ApiVersion, ErrorCode};

/// Returns the tokens of the named owners, or of all if none are named.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DescribeDelegationTokenRequest<'a>>,
) -> DescribeDelegationTokenResponse<'a> {
    let refused = |code: ErrorCode| DescribeDelegationTokenResponse { error_code: code.code(), ..Default::default() };
    if !are_allowed(&call) {
        let own = Resource::User(call.peer.identity.principal.as_str());
        cx.access.audit_denial(call.peer, Operation::Describe, own, "this login may not see tokens".to_owned());
        return refused(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    }
    let Some(key) = &cx.config.tokens.key else { return refused(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED) };
    let owners = call.request.owners.as_ref().map(|owners| {
        let owners = owners.iter().map(|owner| Principal::new(&owner.principal_type, &owner.principal_name));
        owners.collect::<Vec<_>>()
    });
    let image = cx.cluster.image();
    let tokens = image.tokens().filter(|token| !has_expired(token, cx.host.clock.wall()));
    let tokens = tokens.filter(|token| is_shown(cx, &call, (token, owners.as_deref())));
    DescribeDelegationTokenResponse {
        tokens: tokens.map(|token| described(token, key, call.version)).collect(),
        ..DescribeDelegationTokenResponse::default()
    }
}

fn is_shown(
    cx: &RequestContext,
    call: &Call<'_, DescribeDelegationTokenRequest<'_>>,
    (token, owners): (&DelegationTokenRecord<'_>, Option<&[Principal]>),
) -> bool {
    let is_of = |principal: &Principal| {
        let principal = principal.as_str();
        token.owner == principal || token.renewers.iter().any(|renewer| renewer == principal)
    };
    if owners.is_some_and(|owners| !owners.iter().any(is_of)) {
        return false;
    }
    is_of(&call.peer.identity.principal)
        || cx.access.shows(call.peer, Operation::Describe, Resource::DelegationToken(&token.token_id))
        || call.sees(cx, Resource::User(&token.owner))
}

fn described<'a>(
    token: &DelegationTokenRecord<'_>,
    key: &TokenKey,
    version: ApiVersion,
) -> DescribedDelegationToken<'a> {
    let principal = |text: &str| Principal::parse(text).unwrap_or(Principal::ANONYMOUS);
    let owner = principal(&token.owner);
    let requester = version.can(REQUESTERS).then(|| principal(&token.requester));
    let renewer = |renewer: Principal| DescribedDelegationTokenRenewer {
        principal_type: renewer.kind().to_owned().into(),
        principal_name: renewer.name().to_owned().into(),
    };
    DescribedDelegationToken {
        principal_type: owner.kind().to_owned().into(),
        principal_name: owner.name().to_owned().into(),
        token_requester_principal_type: requester.as_ref().map_or("", Principal::kind).to_owned().into(),
        token_requester_principal_name: requester.as_ref().map_or("", Principal::name).to_owned().into(),
        issue_timestamp: token.issue_timestamp,
        expiry_timestamp: token.expiration_timestamp,
        max_timestamp: token.max_timestamp,
        token_id: token.token_id.to_string().into(),
        hmac: key.sign(&token.token_id).reveal().to_vec().into(),
        renewers: token.renewers.iter().map(|text| renewer(principal(text))).collect(),
    }
}
