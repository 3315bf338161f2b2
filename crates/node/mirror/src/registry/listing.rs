//! Reads all of a registry.
//!
//! Only `GET /subjects` and the calls below it exist everywhere. `GET /schemas` saves most requests, but Redpanda and
//! Confluent before 6.0 lack it. Karapace ignores its pages and leaves out deleted versions, whose ids records still have.
//! A registry without contexts takes `:*:` literally.

use super::facts::{Config, Schemas, Version};
use super::rest::{Registry, scoped};
use crate::status::Trouble;
use ottla_client::try_pipelined;
use ottla_net::http::escape;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The number of entries that a page is asked for. A registry may send fewer.
const PAGE: usize = 1_000;
/// The most entries of a list.
const ENTRIES_MAX: usize = 1_000_000;

/// Returns the content of a registry.
///
/// # Errors
/// The registry fails or refuses a request. A part of its content is never returned.
pub async fn read(registry: &Registry) -> Result<Schemas, Trouble> {
    let mut schemas = Schemas { versions: versions(registry).await?, ..Schemas::default() };
    let scopes: Vec<String> = schemas.scopes().into_iter().map(str::to_owned).collect();
    let configs = try_pipelined(scopes.iter().map(|scope| config(registry, scope))).await?;
    schemas.configs.extend(scopes.iter().cloned().zip(configs).filter(|(_, config)| !config.is_empty()));
    let modes = try_pipelined(scopes.iter().map(|scope| registry.mode(scope))).await?;
    let read_only = scopes.into_iter().zip(modes).filter(|(_, mode)| mode.starts_with("READONLY"));
    schemas.read_only.extend(read_only.map(|(scope, _)| scope));
    Ok(schemas)
}

/// Returns whether a registry lists exactly the live versions of `known`. That takes a few requests, and [`read`] some for
/// each subject.
///
/// # Errors
/// The registry fails or refuses a request.
pub async fn has_same_versions(registry: &Registry, known: &Schemas) -> Result<bool, Trouble> {
    let live = known.versions.iter().filter(|version| !version.is_deleted);
    Ok(live_versions(registry).await?.is_some_and(|listed| listed.values().eq(live)))
}

async fn live_versions(registry: &Registry) -> Result<Option<BTreeMap<(String, i32), Version>>, Trouble> {
    of_all_contexts(registry, "/schemas?deleted=false", |it: &Version| (it.subject.clone(), it.version)).await
}

pub(crate) async fn versions(registry: &Registry) -> Result<Vec<Version>, Trouble> {
    let subjects = of_all_contexts(registry, "/subjects?deleted=true", String::clone).await?;
    let subjects = subjects.ok_or_else(|| registry.trouble(&"it does not serve GET /subjects"))?;
    let listed = live_versions(registry).await?.unwrap_or_default();
    let versions = try_pipelined(subjects.keys().map(|subject| of_subject(registry, subject, &listed))).await?;
    Ok(versions.into_iter().flatten().collect())
}

async fn of_all_contexts<K: Ord, T: DeserializeOwned>(
    registry: &Registry,
    target: &str,
    key: fn(&T) -> K,
) -> Result<Option<BTreeMap<K, T>>, Trouble> {
    match pages(registry, &format!("{target}&subjectPrefix=:*:"), key).await? {
        Some(found) if !found.is_empty() => Ok(Some(found)),
        Some(_) | None => pages(registry, target, key).await,
    }
}

/// Reads pages until one has nothing new. Returns None if the registry lacks the list.
async fn pages<K: Ord, T: DeserializeOwned>(
    registry: &Registry,
    target: &str,
    key: fn(&T) -> K,
) -> Result<Option<BTreeMap<K, T>>, Trouble> {
    let mut entries = BTreeMap::new();
    while entries.len() < ENTRIES_MAX {
        let offset = entries.len();
        let Some(page) = registry.get::<Vec<T>>(&format!("{target}&offset={offset}&limit={PAGE}")).await? else {
            return Ok(None);
        };
        entries.extend(page.into_iter().map(|entry| (key(&entry), entry)));
        if entries.len() == offset {
            return Ok(Some(entries));
        }
    }
    Err(registry.trouble(&format_args!("it lists more than {ENTRIES_MAX} entries")))
}

/// Returns the versions of a subject. `listed` has live versions that need no request.
async fn of_subject(
    registry: &Registry,
    subject: &str,
    listed: &BTreeMap<(String, i32), Version>,
) -> Result<Vec<Version>, Trouble> {
    let path = format!("/subjects/{}/versions", escape(subject));
    let all: Option<BTreeSet<i32>> = registry.get(&format!("{path}?deleted=true")).await?;
    let all = all.ok_or_else(|| registry.trouble(&format_args!("it lists subject {subject}, but not its versions")))?;
    let known = |number: &i32| listed.get(&(subject.to_owned(), *number)).cloned();
    if let Some(versions) = all.iter().map(known).collect() {
        return Ok(versions);
    }
    // In this order, a version that is registered between the two requests does not count as deleted.
    let live: BTreeSet<i32> = registry.get(&path).await?.unwrap_or_default();
    let mut versions = Vec::new();
    for number in all.union(&live) {
        let found = match known(number) {
            None => registry.get(&format!("{path}/{number}?deleted=true")).await?,
            known => known,
        };
        let absent =
            || registry.trouble(&format_args!("it lists version {number} of {subject}, but does not serve it"));
        versions.push(Version { is_deleted: !live.contains(number), ..found.ok_or_else(absent)? });
    }
    Ok(versions)
}

async fn config(registry: &Registry, scope: &str) -> Result<Config, Trouble> {
    let mut config: Config = registry.get(&scoped("/config", scope)).await?.unwrap_or_default();
    if let Some(level) = config.remove("compatibility") {
        config.entry("compatibilityLevel".to_owned()).or_insert(level);
    }
    // Some registries spell out the defaults at the top. Further down, `false` overrides an inherited value.
    config.retain(|_, value| !(value.is_null() || (scope.is_empty() && *value == Value::Bool(false))));
    Ok(config)
}
