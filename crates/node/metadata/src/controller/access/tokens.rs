//! Delegation tokens are made, renewed and ended (KIP-48).

use ottla_host::WallClock;
use ottla_messages::records::metadata::{DelegationTokenRecord, MetadataRecord, RemoveDelegationTokenRecord};
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;
use ottla_wire::sasl::token::{TokenHmac, TokenKey};

use crate::acl::Principal;
use crate::controller::{Answer, Decision, Moment, Refusal};
use crate::image::Image;
use crate::settings::config::TokensConfig;

/// Most expired tokens that are removed at once.
const REMOVED_MAX: usize = 1_000;

/// A delegation token to make.
#[derive(Clone, PartialEq, Debug)]
pub struct NewToken {
    /// Whom it speaks for.
    pub owner: Principal,
    /// Who asks for it.
    pub requester: Principal,
    /// Who may renew and end it besides the owner.
    pub renewers: Vec<Principal>,
    /// Milliseconds that it lives at most; the configured time if that is shorter, or if this is not positive.
    pub lifetime_ms: i64,
    /// When it is made.
    pub now: WallClock,
}

/// A delegation token whose end is moved.
#[derive(Clone, PartialEq, Debug)]
pub struct TokenChange {
    /// The token's HMAC.
    pub hmac: TokenHmac,
    /// Who asks for it.
    pub requester: Principal,
    /// When it shall end.
    pub end: TokenEnd,
    /// When the change is made.
    pub now: WallClock,
}

/// When a delegation token shall end, in milliseconds from now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TokenEnd {
    /// It is renewed for so long; for the configured time if that is shorter, or if this is not positive.
    Renewed(i64),
    /// It ends after this time, at once if that is negative.
    After(i64),
}

/// Makes a token, and removes those that have expired.
pub(in crate::controller) fn create(
    config: &TokensConfig,
    image: &Image,
    wanted: &NewToken,
    moment: Moment<'_>,
) -> Result<Decision, Refusal> {
    check_enabled(config, image)?;
    if wanted.renewers.iter().any(|renewer| renewer.kind() != "User") {
        return Err(ErrorCode::INVALID_PRINCIPAL_TYPE.into());
    }
    let now = wanted.now.0;
    let max_timestamp = now.saturating_add(shorter(config.lifetime_ms_max, wanted.lifetime_ms));
    let mut bytes = [0; 16];
    moment.chance.fill("delegation token", &mut bytes);
    let record = DelegationTokenRecord {
        owner: wanted.owner.to_string().into(),
        requester: wanted.requester.to_string().into(),
        renewers: wanted.renewers.iter().map(|renewer| renewer.to_string().into()).collect(),
        issue_timestamp: now,
        max_timestamp,
        expiration_timestamp: max_timestamp.min(now.saturating_add(config.renewal_ms_max)),
        token_id: Uuid::from_chance(bytes).to_string().into(),
    };
    let expired = image.tokens().filter(|token| has_expired(token, wanted.now)).take(REMOVED_MAX);
    let mut records: Vec<_> = expired.map(removal).collect();
    records.push(MetadataRecord::DelegationToken(record.clone()));
    Ok(Decision { records, answer: Answer::Token(Box::new(record)) })
}

/// Moves the end of a token.
pub(in crate::controller) fn change(
    config: &TokensConfig,
    image: &Image,
    wanted: &TokenChange,
) -> Result<Decision, Refusal> {
    let key = check_enabled(config, image)?;
    let found = image.tokens().find(|token| key.sign(&token.token_id) == wanted.hmac);
    let token = found.ok_or(ErrorCode::DELEGATION_TOKEN_NOT_FOUND)?;
    let requester = wanted.requester.as_str();
    let is_allowed = token.owner == requester || token.renewers.iter().any(|renewer| renewer == requester);
    let now = wanted.now.0;
    let end = match wanted.end {
        _ if !is_allowed => return Err(ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH.into()),
        TokenEnd::After(period) if period < 0 => {
            return Ok(Decision { records: vec![removal(token)], answer: Answer::TokenEnd(now) });
        }
        _ if has_expired(token, wanted.now) => return Err(ErrorCode::DELEGATION_TOKEN_EXPIRED.into()),
        TokenEnd::Renewed(period) => now.saturating_add(shorter(config.renewal_ms_max, period)),
        TokenEnd::After(period) => now.saturating_add(period),
    };
    let expiration_timestamp = end.min(token.max_timestamp);
    let record = DelegationTokenRecord { expiration_timestamp, ..token.clone() };
    let records = vec![MetadataRecord::DelegationToken(record)];
    Ok(Decision { records, answer: Answer::TokenEnd(expiration_timestamp) })
}

/// Whether a token counts no more.
#[must_use]
pub fn has_expired(token: &DelegationTokenRecord<'_>, now: WallClock) -> bool {
    token.expiration_timestamp.min(token.max_timestamp) < now.0
}

fn check_enabled<'a>(config: &'a TokensConfig, image: &Image) -> Result<&'a TokenKey, Refusal> {
    let key = config.key.as_ref().ok_or(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED)?;
    if image.metadata_version().has_tokens() { Ok(key) } else { Err(ErrorCode::UNSUPPORTED_VERSION.into()) }
}

/// The wanted time if it is positive and shorter than the longest.
fn shorter(longest: i64, wanted: i64) -> i64 {
    if wanted > 0 { wanted.min(longest) } else { longest }
}

fn removal(token: &DelegationTokenRecord<'_>) -> MetadataRecord<'static> {
    let token_id = token.token_id.to_string().into();
    MetadataRecord::RemoveDelegationToken(RemoveDelegationTokenRecord { token_id })
}

#[cfg(test)]
mod tests;
