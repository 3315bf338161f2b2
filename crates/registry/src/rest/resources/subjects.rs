//! `/subjects`: reads by subject and version.

use crate::record::{Version, subject};
use crate::rest::RestError;
use crate::rest::call::{Call, Decided, Outcome};
use crate::rest::evolution::Submission;
use crate::rest::options::Listing;
use crate::rest::view::View;
use crate::store::Selection;
use ottla_host::CollectTree;
use std::collections::BTreeSet;

pub(in crate::rest) fn list(call: &Call<'_>) -> Decided {
    let (all, prefix) = (&call.store.versions, call.prefix(subject::ANY_CONTEXT));
    let (deleted_only, selection) = (call.flag("deletedOnly"), call.selection());
    let is_selected = |name| if deleted_only { !all.has(name, Selection::Live) } else { all.has(name, selection) };
    Ok(call.page(
        Listing::Subjects,
        all.subjects().filter(|name| subject::has_prefix(name, &prefix) && is_selected(*name) && call.may_read(name)),
    ))
}

pub(in crate::rest) fn versions(call: &Call<'_>) -> Decided {
    let (subject, negates, deleted_only) = (call.subject(), call.flag("deletedAsNegative"), call.flag("deletedOnly"));
    if !call.store.versions.has(&subject, if deleted_only { Selection::All } else { call.selection() }) {
        return Err(RestError::NoSubject(subject));
    }
    let selection = match (negates, deleted_only) {
        (true, _) => Selection::All,
        (false, true) => Selection::Deleted,
        (false, false) => call.selection(),
    };
    let number = |version: &Version| i64::from(version.number) * if negates && version.deleted { -1 } else { 1 };
    Ok(call.page(Listing::Versions, call.store.versions.of(&subject, selection).map(number)))
}

pub(in crate::rest) fn version(call: &Call<'_>) -> Decided {
    Ok(Outcome::json(&View::formatted(call, find(call, call.selection())?)?))
}

pub(in crate::rest) fn text(call: &Call<'_>) -> Decided {
    Ok(Outcome::text(&View::formatted(call, find(call, call.selection())?)?.schema))
}

pub(in crate::rest) fn referrers(call: &Call<'_>) -> Decided {
    let referrers = call.store.versions.referrers(find(call, Selection::All)?, call.selection());
    let ids: BTreeSet<(&str, i32)> = referrers.map(|referrer| (referrer.context(), referrer.id)).collect_tree();
    Ok(call.page(Listing::Schemas, ids.into_iter().map(|(_, id)| id)))
}

/// Returns the newest version that has all properties of the parameters `key` and `value`.
pub(in crate::rest) fn by_metadata(call: &Call<'_>) -> Decided {
    let (subject, query) = (call.subject(), &call.parts.query);
    let fits = |version: &&Version| {
        let mut wanted = query.all("key").zip(query.all("value"));
        version.metadata.is_some() && wanted.all(|(name, value)| version.property(name) == Some(value))
    };
    let found = call.store.versions.of(&subject, call.selection()).rfind(fits);
    let found = found.ok_or_else(|| call.missing(&subject, call.selection(), RestError::NoSchema))?;
    Ok(Outcome::json(&View::formatted(call, found)?))
}

/// Returns the version that has the schema of the request, as given or with what a registration would inherit.
pub(in crate::rest) fn look_up(call: &Call<'_>) -> Decided {
    let (subject, given, all) = (call.subject(), Submission::of(call)?, &call.store.versions);
    for name in call.store.search_path(&subject).filter(|name| all.has(name, call.selection())) {
        for submission in [given.clone(), given.clone().inherit(call, &name)] {
            let candidate = match submission.parse(call, &name) {
                Ok(candidate) => candidate,
                Err(error) if name == subject => return Err(error),
                // Another context may lack the references.
                Err(_) => break,
            };
            if let Some(found) = candidate.find(call, all.of(&name, call.selection())) {
                return Ok(Outcome::json(&View::formatted(call, found)?));
            }
        }
    }
    Err(call.missing(&subject, call.selection(), RestError::NoSchema))
}

fn find<'a>(call: &Call<'a>, selection: Selection) -> Result<&'a Version, RestError> {
    let (subject, number) = (call.subject(), call.number()?);
    let found = call.store.search_path(&subject).find_map(|name| call.store.versions.get(&name, number, selection));
    found.ok_or_else(|| call.missing(&subject, selection, RestError::NoVersion(number)))
}
