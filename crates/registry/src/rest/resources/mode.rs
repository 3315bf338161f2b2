//! `/mode`: whether a subject or a context is writable, read-only or importing.

use super::delete::check_unreferenced;
use crate::record::subject::{self, GLOBAL_SCOPE};
use crate::record::{Key, Mode, Record};
use crate::rest::RestError;
use crate::rest::call::{Call, Decided, Outcome};
use crate::store::{Selection, Store};
use serde_json::json;

const UNKNOWN: RestError =
    RestError::InvalidMode("Invalid mode. Valid values are READWRITE, READONLY, IMPORT and FORWARD.");

pub(in crate::rest) fn get(call: &Call<'_>) -> Decided {
    let scope = call.scope();
    let mode = if call.flag("defaultToGlobal") { Some(call.store.mode(&scope)) } else { own(call, &scope) };
    Ok(respond(Some(mode.ok_or(RestError::NoMode(scope))?)))
}

pub(in crate::rest) fn put(call: &Call<'_>) -> Decided {
    let (scope, given) = (call.valid_scope()?, call.body()?.remove("mode").ok_or(UNKNOWN)?);
    check_mutable(call)?;
    if given.is_null() {
        return Ok(respond(None).after(call.store.tombstones(&Key::Mode(scope))));
    }
    let mode = given.as_str().and_then(Mode::named).ok_or(UNKNOWN)?;
    if mode == Mode::Forward && scope != GLOBAL_SCOPE {
        return Err(RestError::InvalidMode("Forward mode only supported on global level"));
    }
    let clears = mode == Mode::Import && call.store.mode(&scope) != Mode::Import && !call.flag("force");
    let mut records = if clears { clear(call.store, &scope)? } else { Vec::new() };
    records.push(Record::mode(&scope, mode));
    Ok(respond(Some(mode)).after(records))
}

pub(in crate::rest) fn delete(call: &Call<'_>) -> Decided {
    let (scope, is_recursive) = (call.scope(), call.flag("recursive"));
    let mode = own(call, &scope);
    if mode.is_none() && !is_recursive {
        return Err(RestError::NoSubject(scope));
    }
    check_mutable(call)?;
    let is_below = |name: &str| is_recursive && scope != GLOBAL_SCOPE && subject::is_in(name, &scope);
    let deleted = call.store.modes.keys().filter(|name| **name == scope || is_below(name));
    Ok(respond(mode).after(deleted.flat_map(|name| call.store.tombstones(&Key::Mode(name.clone()))).collect()))
}

/// Returns the records that remove the soft-deleted versions of a scope before an import.
fn clear(store: &Store, scope: &str) -> Result<Vec<Record>, RestError> {
    if store.versions.cleared_by(scope, Selection::Live).next().is_some() {
        return Err(RestError::NotPermitted("Cannot import since found existing subjects".to_owned()));
    }
    let mut records = Vec::new();
    for version in store.versions.cleared_by(scope, Selection::All) {
        check_unreferenced(version, store.versions.referrers(version, Selection::All))?;
        records.extend(store.erasure(version));
    }
    records.push(Record::clear_subject(scope));
    Ok(records)
}

fn check_mutable(call: &Call<'_>) -> Result<(), RestError> {
    if call.site.options.is_mode_mutable {
        Ok(())
    } else {
        Err(RestError::NotPermitted("Mode changes are not allowed".to_owned()))
    }
}

/// Returns the mode of this very scope. The two top scopes always have one.
fn own(call: &Call<'_>, scope: &str) -> Option<Mode> {
    call.store.modes.get(scope).copied().or(["", GLOBAL_SCOPE].contains(&scope).then_some(Mode::Readwrite))
}

fn respond(mode: Option<Mode>) -> Outcome {
    Outcome::json(&mode.map_or(json!({}), |mode| json!({ "mode": mode })))
}
