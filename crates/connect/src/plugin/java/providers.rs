//! The config providers of a worker: the built-in ones, and those that run in Java.

use super::Java;
use super::launch::Launch;
use crate::{Done, Fault, Properties};
use ottla_host::properties::providers::{ForeignTexts, PROVIDERS, ProviderError, Providers, Resolved};
use ottla_host::{CollectTree, Host};
use ottla_java::pattern::matches;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const FETCH_TIMEOUT: Duration = Duration::from_secs(60);
/// Keeps a provider from restarting its tasks without a pause.
const LIFETIME_MIN: Duration = Duration::from_secs(1);

pub(crate) struct Resolver {
    pub(crate) java: Arc<Java>,
    providers: Providers,
    /// The worker's `config.providers.*`.
    settings: Properties,
    /// What Java has last given for each reference. A leaf of the lock order.
    known: Mutex<Fetched>,
}

#[derive(Clone, Default, Deserialize)]
struct Fetched {
    texts: ForeignTexts,
    /// Why a provider has failed, by the reference.
    errors: BTreeMap<String, String>,
    lifetimes_ms: Vec<u64>,
}

impl Resolver {
    /// Takes the worker's settings as they are written. A host halts if the worker is silent for `session`, unless that is zero.
    pub(crate) fn new(host: &Host, worker: &Properties, session: Duration) -> Done<Resolver> {
        let part = |is_wanted: fn(&str) -> bool| -> Properties {
            worker
                .iter()
                .filter(|(name, _)| is_wanted(name))
                .map(|(name, value)| (name.clone(), value.clone()))
                .collect_tree()
        };
        let providers = Providers::with_foreign(worker, matches)?;
        let of_java = providers.resolve(&part(|name| name.starts_with("java.") || name.starts_with("plugin.")))?;
        let java = Java::new(host, &of_java.values, session)?;
        if !java.has_plugins && Launch::find(&java.settings).is_err() {
            // No Java class can be meant, so a class that is not built in is a mistake.
            Providers::new(worker, matches)?;
        }
        Ok(Resolver { java, providers, settings: part(|name| name.starts_with(PROVIDERS)), known: Mutex::default() })
    }

    /// Asks Java's providers for the texts that a config refers to. Returns the time after which the first of them expires.
    pub(crate) async fn fetch(&self, config: &Properties) -> Done<Option<Duration>> {
        let references = self.providers.foreign_references(config);
        if references.is_empty() {
            return Ok(None);
        }
        let fetch = async {
            let lease = self.java.lease().await?;
            let references = Vec::from_iter(references.keys());
            let call = lease.call("resolve", json!({ "providers": self.settings, "references": references }));
            let late = || Fault::Retry(format!("the provider has not returned within {FETCH_TIMEOUT:?}"));
            self.java.host.within(FETCH_TIMEOUT, call).await.ok_or_else(late)?
        };
        let settings = Vec::from_iter(references.values().copied()).join(", ");
        let explain =
            |fault: Fault| fault.map(|why| format!("{settings} cannot be read from a Java config provider: {why}"));
        let Fetched { texts, errors, lifetimes_ms } = fetch.await.map_err(explain)?;
        let mut known = self.known.lock();
        for reference in references.keys() {
            known.texts.remove(*reference);
            known.errors.remove(*reference);
        }
        known.texts.extend(texts);
        known.errors.extend(errors);
        Ok(lifetimes_ms.into_iter().min().map(|ms| Duration::from_millis(ms).max(LIFETIME_MIN)))
    }

    /// Returns whether a config refers to a provider that runs in Java.
    pub(crate) fn needs_java(&self, config: &Properties) -> bool {
        !self.providers.foreign_references(config).is_empty()
    }

    /// Replaces the references. Those to Java's providers need [`Resolver::fetch`] first.
    pub(crate) fn resolve(&self, config: &Properties) -> Result<Resolved, ProviderError> {
        let Fetched { texts, mut errors, .. } = self.known.lock().clone();
        let mut resolved = self.providers.resolve_with(config, &texts);
        if let Err(ProviderError::Value { reference, reason, .. }) = &mut resolved
            && let Some(why) = errors.remove(reference)
        {
            *reason = why;
        }
        resolved
    }
}
