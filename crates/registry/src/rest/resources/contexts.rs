//! `/contexts`: separate spaces of subjects and ids.

use crate::record::{Key, subject};
use crate::rest::RestError;
use crate::rest::call::{Call, Decided, Outcome};
use crate::rest::options::Listing;
use crate::store::Selection;

pub(in crate::rest) fn list(call: &Call<'_>) -> Decided {
    Ok(call.page(
        Listing::Contexts,
        call.store.contexts().filter(|name| name.starts_with(call.parameter("contextPrefix"))),
    ))
}

pub(in crate::rest) fn delete(call: &Call<'_>) -> Decided {
    let context = name(call.argument("name"))?;
    let scope = subject::join(&context, "");
    if call.store.versions.in_scope(&scope, Selection::All).next().is_some() {
        return Err(RestError::ContextNotEmpty(scope));
    }
    Ok(Outcome::default().after(call.store.tombstones(&Key::Context(context))))
}

/// Reads a context from a path, where `test`, `.test` and `:.test:` are the same.
pub(in crate::rest) fn name(given: &str) -> Result<String, RestError> {
    let name = given.trim_matches(':');
    if name.contains(':') {
        return Err(RestError::BadRequest(format!("Context name '{name}' cannot contain a colon")));
    }
    Ok(format!(".{}", name.strip_prefix('.').unwrap_or(name)))
}
