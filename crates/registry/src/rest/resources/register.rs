//! `POST /subjects/NAME/versions`.

use crate::record::{Record, Version, subject};
use crate::rest::RestError;
use crate::rest::call::{Call, Decided, Outcome, wrong_mode};
use crate::rest::evolution::{Candidate, Submission, VERSION_PROPERTY};
use crate::rest::view::View;
use crate::store::{Selection, Store};

/// Returns the version that has this schema already. Producers register at each start, so this works in every mode.
pub(in crate::rest) fn registered(call: &Call<'_>) -> Option<Outcome> {
    let (subject, submission) = (call.subject(), Submission::of(call).ok()?);
    let (number, id) = (submission.version, submission.id);
    if call.store.config(&subject).has_defaults_or_overrides() || (number > 0 && id.is_none()) {
        return None;
    }
    let mut versions: Vec<&Version> = match number {
        0 => call.store.versions.of(&subject, Selection::Live).collect(),
        _ => vec![call.store.versions.get(&subject, number, Selection::Live)?],
    };
    versions.retain(|version| id.is_none_or(|id| id == version.id));
    if versions.is_empty() {
        return None;
    }
    respond(call, submission.parse(call, &subject).ok()?.find(call, versions)?).ok()
}

pub(in crate::rest) fn register(call: &Call<'_>) -> Decided {
    if let Some(outcome) = registered(call) {
        return Ok(outcome);
    }
    let (subject, submission) = (call.subject(), Submission::of(call)?);
    check(call, &subject, &submission)?;
    let last = call.store.versions.of(&subject, Selection::All).next_back().map_or(0, |last| last.number.max(0));
    let next = last.checked_add(1).ok_or_else(|| exhausted("version numbers of this subject"))?;
    let (requested, id) = (submission.version, submission.id);
    let submission = if id.is_some() { submission } else { numbered(submission.inherit(call, &subject), next) };
    let candidate = submission.parse(call, &subject)?;
    let live = call.store.versions.of(&subject, Selection::Live).filter(|version| id.is_none_or(|id| id == version.id));
    if requested == 0
        && let Some(found) = candidate.find(call, live)
    {
        return respond(call, found);
    }
    let number = if requested > 0 { requested } else { next };
    if id.is_none() {
        check_evolution(call, &candidate)?;
        if number != next {
            return Err(RestError::InvalidSchema("Version is not one more than previous version".to_owned()));
        }
    }
    candidate.check_readable(call)?;
    add(call, &Version { number, id: choose_id(call.store, &candidate.version, id)?, ..candidate.version })
}

/// Checks subject, rules and mode. Afterwards a request has an id if and only if its subject imports.
fn check(call: &Call<'_>, name: &str, submission: &Submission) -> Result<(), RestError> {
    let is_reserved = name.starts_with(subject::GLOBAL_SCOPE) || name.starts_with(subject::ANY_CONTEXT);
    if is_reserved || !subject::is_valid(name) || subject::split(name).1.is_empty() {
        return Err(RestError::InvalidSubject(name.to_owned()));
    }
    submission.rule_set.iter().try_for_each(|rules| rules.validate()).map_err(RestError::InvalidRuleSet)?;
    call.check_writable(name)?;
    match (submission.id, call.store.mode(name).imports()) {
        (Some(_), false) => Err(wrong_mode(name, "not in import")),
        (None, true) => Err(wrong_mode(name, "not in read-write")),
        (Some(_), true) | (None, false) => Ok(()),
    }
}

/// Sets the version property if the request names a version or has that property.
fn numbered(mut submission: Submission, number: i32) -> Submission {
    let has_property = submission.metadata.iter().any(|metadata| metadata.properties.contains_key(VERSION_PROPERTY));
    if submission.version != 0 || has_property {
        submission.metadata.get_or_insert_default().properties.insert(VERSION_PROPERTY.to_owned(), number.to_string());
    }
    submission
}

fn check_evolution(call: &Call<'_>, candidate: &Candidate) -> Result<(), RestError> {
    candidate.validate(call)?;
    if call.flag("force") {
        return Ok(());
    }
    let subject = candidate.version.subject.clone();
    let reasons = candidate.conflicts(call, call.store.versions.of(&subject, Selection::Live))?;
    if reasons.is_empty() { Ok(()) } else { Err(RestError::Incompatible { subject, reasons }) }
}

/// Equal content shares one id within a context, and other content never gets an id that is in use.
fn choose_id(store: &Store, new: &Version, requested: Option<i32>) -> Result<i32, RestError> {
    let context = new.context();
    let Some(id) = requested else {
        let same = store.versions.with_guid(context, new.guid).find(|stored| stored.has_content_of(new));
        let id = same.map(|same| same.id).or_else(|| store.versions.max_id(context).checked_add(1));
        return id.ok_or_else(|| exhausted("ids of this context"));
    };
    if store.versions.with_id(context, id).next().is_some_and(|stored| !stored.has_content_of(new)) {
        let context = subject::join(context, "");
        return Err(RestError::NotPermitted(format!(
            "Overwrite new schema with id {id} in context {context} is not permitted."
        )));
    }
    Ok(id)
}

fn add(call: &Call<'_>, new: &Version) -> Decided {
    let store = call.store;
    if !call.site.options.encoder_secret.is_empty() && new.metadata.iter().any(|metadata| metadata.has_secrets()) {
        return Err(RestError::Unsupported("Encrypting sensitive metadata (metadata.encoder.secret)"));
    }
    let mut records = Vec::new();
    if !store.contexts().any(|context| context == new.context()) {
        records.push(Record::context(new.context()));
    }
    // An import may replace the version that has the highest id.
    if store.versions.get(&new.subject, new.number, Selection::All).is_some() {
        records.push(Record::max_id(new.context(), store.versions.max_id(new.context())));
    }
    records.push(Record::version(new));
    // Soft-deleted versions with this id go after the new one is written, so that the id is readable all the time.
    for old in store.versions.of(&new.subject, Selection::Deleted) {
        if old.id == new.id && old.number < new.number && store.versions.referrers(old, Selection::All).next().is_none()
        {
            records.extend(store.tombstones(&old.key()));
        }
    }
    Ok(respond(call, new)?.after(records))
}

fn exhausted(what: &str) -> RestError {
    RestError::NotPermitted(format!("The {what} have reached {}; use another one", i32::MAX))
}

fn respond(call: &Call<'_>, version: &Version) -> Decided {
    Ok(Outcome::json(&View { subject: None, ts: None, deleted: None, ..View::formatted(call, version)? }))
}
