//! `/compatibility`: tests a schema without registering it.

use crate::record::Version;
use crate::rest::RestError;
use crate::rest::call::{Call, Decided, Outcome};
use crate::rest::evolution::Submission;
use crate::store::{LATEST, Selection};
use serde_json::json;

pub(in crate::rest) fn with_subject(call: &Call<'_>) -> Decided {
    test(call, call.store.versions.of(&call.subject(), Selection::Live))
}

pub(in crate::rest) fn with_version(call: &Call<'_>) -> Decided {
    let number = call.number()?;
    match call.store.versions.get(&call.subject(), number, Selection::Live) {
        None if number != LATEST => Err(RestError::NoVersion(number)),
        version => test(call, version.into_iter()),
    }
}

fn test<'v>(call: &Call<'_>, earlier: impl DoubleEndedIterator<Item = &'v Version>) -> Decided {
    let reasons = Submission::of(call)?.parse(call, &call.subject()).and_then(|candidate| {
        candidate.validate(call)?;
        candidate.conflicts(call, earlier)
    });
    if !call.flag("verbose") {
        return Ok(Outcome::json(&json!({ "is_compatible": reasons?.is_empty() })));
    }
    let messages = reasons.unwrap_or_else(|invalid| vec![invalid.to_string()]);
    Ok(Outcome::json(&json!({ "is_compatible": messages.is_empty(), "messages": messages })))
}
