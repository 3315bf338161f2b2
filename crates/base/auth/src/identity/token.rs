//! Validates the signature and claims of JSON Web Tokens (RFC 7519).

use super::keys::KeySet;
use crate::sasl::server::Bearer;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ottla_host::WallClock;
use serde_json::{Map, Value};
use std::fmt::Display;

/// Requirements for a valid token.
#[derive(Debug)]
pub struct Expected {
    /// Whether the token is signed.
    pub signature: Signature,
    /// Accepted audiences, of which the token must name one; empty accepts any.
    pub audiences: Vec<String>,
    /// Required issuer; None accepts any.
    pub issuer: Option<String>,
    /// Allowed clock skew between this machine and the provider.
    pub skew_ms: i64,
    /// Claim with the name of the user.
    pub subject: String,
}

/// Whether tokens are signed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Signature {
    /// Tokens must be signed with a key of the provider.
    Needed,
    /// Tokens are unsigned, so any client can create one.
    Absent,
}

/// A token whose signature, expiry, issuer and audience are as expected.
pub struct Verified {
    /// Its payload, a JSON object.
    pub claims: Map<String, Value>,
    /// When it expires, in milliseconds since the epoch.
    pub expires_ms: i64,
}

/// Returns a token's bearer, or why the token is invalid.
pub fn check(token: &str, keys: &KeySet, expected: &Expected, now: WallClock) -> Result<Bearer, String> {
    let Verified { claims, expires_ms } = verify(token, keys, expected, now)?;
    if time(&claims, "nbf")?.is_some_and(|begin| now.0.saturating_add(expected.skew_ms) < begin) {
        return Err(wrong(&claims, "nbf", format_args!("a time before {}", now.0 / 1000)));
    }
    if expected.signature == Signature::Needed && time(&claims, "iat")?.is_none() {
        return Err(wrong(&claims, "iat", "a time"));
    }
    let user = claims.get(&expected.subject).and_then(Value::as_str).map(str::trim).filter(|user| !user.is_empty());
    let user = user.ok_or_else(|| wrong(&claims, &expected.subject, "a user name"))?;
    Ok(Bearer { user: user.to_owned(), expires_ms })
}

/// Like [`check`], but ignores the subject and the claims `nbf` and `iat`, as Strimzi's handler does.
pub fn verify(token: &str, keys: &KeySet, expected: &Expected, now: WallClock) -> Result<Verified, String> {
    let parts: Vec<&str> = token.split('.').collect();
    let [header, claims, signature] = parts[..] else { return Err("it does not have three parts".to_owned()) };
    let named = object(header, "header")?;
    let text = |name: &str| named.get(name).and_then(Value::as_str);
    let algorithm = text("alg").ok_or("its header names no algorithm")?;
    if named.contains_key("crit") {
        return Err("its header demands extensions".to_owned());
    }
    match expected.signature {
        Signature::Needed => {
            let proof = BASE64_URL_SAFE_NO_PAD.decode(signature).map_err(|_| "its signature is no base64")?;
            let signed = &token[..header.len() + 1 + claims.len()];
            keys.verify((algorithm, text("kid")), signed.as_bytes(), &proof)?;
        }
        Signature::Absent if algorithm == "none" && signature.is_empty() => {}
        Signature::Absent => return Err("it is signed, and only unsigned tokens are expected here".to_owned()),
    }
    let claims = object(claims, "payload")?;
    Ok(Verified { expires_ms: check_claims(&claims, expected, now)?, claims })
}

/// Returns the signing key id from a token's header.
pub fn key_id(token: &str) -> Option<String> {
    let header = object(token.split('.').next()?, "header").ok()?;
    header.get("kid")?.as_str().map(str::to_owned)
}

/// Returns the claims of a token without any check. They count only after [`check`] or a broker has accepted the token.
pub fn unchecked_claims(token: &str) -> Option<Map<String, Value>> {
    object(token.split('.').nth(1)?, "payload").ok()
}

fn object(part: &str, what: &str) -> Result<Map<String, Value>, String> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(part).map_err(|_| format!("its {what} is no base64"))?;
    serde_json::from_slice(&bytes).map_err(|_| format!("its {what} is no JSON object"))
}

/// Returns when the token expires.
fn check_claims(claims: &Map<String, Value>, expected: &Expected, now: WallClock) -> Result<i64, String> {
    let now_s = now.0 / 1000;
    let expires_ms = time(claims, "exp")?.ok_or_else(|| wrong(claims, "exp", "a time"))?;
    if now.0.saturating_sub(expected.skew_ms) >= expires_ms {
        return Err(wrong(claims, "exp", format_args!("a time after {now_s}")));
    }
    if let Some(issuer) = &expected.issuer
        && claims.get("iss").and_then(Value::as_str) != Some(issuer.as_str())
    {
        return Err(wrong(claims, "iss", format_args!("{issuer:?}")));
    }
    let is_for =
        |audience: &Value| audience.as_str().is_some_and(|one| expected.audiences.iter().any(|own| own == one));
    let is_for_us = match claims.get("aud") {
        Some(Value::Array(audiences)) => audiences.iter().any(is_for),
        Some(audience) => is_for(audience),
        None => false,
    };
    if !expected.audiences.is_empty() && !is_for_us {
        return Err(wrong(claims, "aud", format_args!("one of {:?}", expected.audiences)));
    }
    Ok(expires_ms)
}

/// Describes a claim for the log. JSON escapes line breaks, so a client cannot forge lines.
fn wrong(claims: &Map<String, Value>, name: &str, expected: impl Display) -> String {
    let found = claims.get(name).map_or_else(|| "nothing".to_owned(), Value::to_string);
    format!("claim {name}: expected {expected}, found {found}")
}

/// Returns a time in milliseconds since the epoch; tokens have seconds, possibly with a fraction.
fn time(claims: &Map<String, Value>, name: &str) -> Result<Option<i64>, String> {
    let Some(value) = claims.get(name) else { return Ok(None) };
    let seconds = value.as_f64().filter(|seconds| *seconds >= 0.0);
    seconds.map(|seconds| Some((seconds * 1000.0) as i64)).ok_or_else(|| wrong(claims, name, "a time"))
}

#[cfg(test)]
mod tests;
