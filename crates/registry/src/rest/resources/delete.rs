//! Deletion of versions and subjects. A soft deletion keeps the id readable, and must come before a permanent one.

use crate::record::{Key, Record, Version};
use crate::rest::RestError;
use crate::rest::call::{Call, Decided, Outcome};
use crate::store::{Selection, Store};

pub(in crate::rest) fn version(call: &Call<'_>) -> Decided {
    let (store, subject, number) = (call.store, call.subject(), call.number()?);
    let missing = || call.missing(&subject, Selection::All, RestError::NoVersion(number));
    let version = store.versions.get(&subject, number, Selection::All).ok_or_else(missing)?;
    call.check_writable(&subject)?;
    check_unreferenced(version, store.versions.referrers(version, affected(call)))?;
    let records = match (call.flag("permanent"), version.deleted) {
        (false, true) => return Err(RestError::VersionDeleted(subject, version.number)),
        (true, false) => return Err(RestError::VersionLive(subject, version.number)),
        (false, false) => vec![Record::version(&Version { deleted: true, ..version.clone() })],
        (true, true) => erase(store, &subject, &[version]),
    };
    Ok(Outcome::json(&version.number).after(records))
}

pub(in crate::rest) fn subject(call: &Call<'_>) -> Decided {
    let (store, subject) = (call.store, call.subject());
    let Some(last) = store.versions.of(&subject, Selection::All).next_back() else {
        return Err(RestError::NoSubject(subject));
    };
    call.check_writable(&subject)?;
    let versions: Vec<&Version> = store.versions.of(&subject, affected(call)).collect();
    for version in &versions {
        let referrers = store.versions.referrers(version, affected(call));
        check_unreferenced(version, referrers.filter(|referrer| referrer.subject != subject))?;
    }
    let records = match (call.flag("permanent"), store.versions.has(&subject, Selection::Live)) {
        (false, false) => return Err(RestError::SubjectDeleted(subject)),
        (true, true) => return Err(RestError::SubjectLive(subject)),
        // Compaction keeps only the last such record, so it also covers the versions that are deleted already.
        (false, true) => vec![Record::delete_subject(&subject, last.number)],
        (true, false) => erase(store, &subject, &versions),
    };
    Ok(Outcome::json(&versions.iter().map(|version| version.number).collect::<Vec<_>>()).after(records))
}

/// Returns the versions that a deletion removes, and whose references prevent it.
fn affected(call: &Call<'_>) -> Selection {
    if call.flag("permanent") { Selection::All } else { Selection::Live }
}

pub(super) fn check_unreferenced<'v>(
    version: &Version,
    mut referrers: impl Iterator<Item = &'v Version>,
) -> Result<(), RestError> {
    referrers.next().map_or(Ok(()), |_| Err(RestError::Referenced(version.subject.clone(), version.number)))
}

/// Erases versions newest first, because they may refer to older ones. Mode and config go with the last version.
fn erase(store: &Store, subject: &str, versions: &[&Version]) -> Vec<Record> {
    let mut records: Vec<Record> = versions.iter().rev().flat_map(|version| store.erasure(version)).collect();
    if versions.len() == store.versions.of(subject, Selection::All).count() {
        let mode = store.modes.get(subject).map(|_| Key::Mode(subject.to_owned()));
        let config = store.configs.get(subject).map(|_| Key::Config(subject.to_owned()));
        records.extend(mode.iter().chain(&config).flat_map(|key| store.tombstones(key)));
    }
    records
}
