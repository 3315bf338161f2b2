//! Where the records of a key are in the topic that a stored query writes.

use super::call::{Call, ok};
use crate::herd::{Outcome, Refusal};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ottla_net::http::Response;
use ottla_web::{Right, Rights};

pub(super) async fn of_key(call: &Call) -> Outcome<Response> {
    let job = call.task_job()?;
    let key = call.query.get("key").and_then(|key| URL_SAFE_NO_PAD.decode(key).ok());
    let key = key.ok_or_else(|| Refusal::Invalid("The parameter key must be base64url without padding".to_owned()))?;
    let locator = call.herd.locator(&job).await?;
    // The response tells whether the key exists.
    let may_read = Rights::of(&call.request).check(locator.topic(), Right::Read).await;
    if !may_read.map_err(|error| Refusal::UnknownRights(error.to_string()))? {
        return Err(Refusal::Forbidden("This takes the right Read on the topic of the query's result."));
    }
    let found = call.herd.offloaded(move || locator.locate(&key)).await.flatten();
    ok(&found
        .ok_or_else(|| Refusal::NotFound(format!("The index of {} cannot tell where this key is", job.connector)))?)
}
