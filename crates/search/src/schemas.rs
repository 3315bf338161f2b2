//! The schemas that records have named, fetched from the registry and kept.

use crate::display::{KnownSchemas, UsableSchema};
use ottla_host::{Host, Monotonic};
use ottla_schema::client::{ClientError, RegistryClient, SchemaId};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// Beyond this, no further schema is requested until the failures have expired.
const SCHEMAS_MAX: usize = 1000;
const FAILURES_KEPT_FOR: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The schemas of one registry.
pub(super) struct Schemas {
    registry: Option<RegistryClient>,
    /// Lock order: a leaf.
    kept: Mutex<Kept>,
}

#[derive(Default)]
struct Kept {
    known: Arc<KnownSchemas>,
    /// Why the registry does not respond. It is not tried again before `expires`.
    outage: Option<String>,
    expires: Monotonic,
}

impl Schemas {
    pub(super) fn new(registry: Option<RegistryClient>) -> Schemas {
        Schemas { registry, kept: Mutex::default() }
    }

    /// Returns what is known.
    pub(super) fn known(&self, now: Monotonic) -> Arc<KnownSchemas> {
        let mut kept = self.kept.lock();
        if now >= kept.expires {
            let is_full = kept.known.values().filter(|schema| schema.is_ok()).count() >= SCHEMAS_MAX;
            Arc::make_mut(&mut kept.known).retain(|_, schema| schema.is_ok() && !is_full);
            (kept.outage, kept.expires) = (None, now + FAILURES_KEPT_FOR);
        }
        kept.known.clone()
    }

    /// Requests schemas, and returns what is known then. Returns None if there is no room for any of them.
    pub(super) async fn learn(&self, host: &Host, ids: &[SchemaId]) -> Option<Arc<KnownSchemas>> {
        if ids.is_empty() || self.kept.lock().known.len() >= SCHEMAS_MAX {
            return None;
        }
        for id in ids {
            let schema = self.request(host, *id).await.map(Arc::new);
            Arc::make_mut(&mut self.kept.lock().known).insert(*id, schema);
        }
        Some(self.kept.lock().known.clone())
    }

    async fn request(&self, host: &Host, id: SchemaId) -> Result<UsableSchema, String> {
        let registry = self.registry.as_ref().ok_or("ottla.console.schema.registry.url names no registry")?;
        if let Some(outage) = &self.kept.lock().outage {
            return Err(outage.clone());
        }
        let outage = match host.within(REQUEST_TIMEOUT, Box::pin(registry.schema_to_read(host, id))).await {
            Some(Ok(schema)) => return UsableSchema::of(schema),
            Some(Err(ClientError::Refused(why))) => return Err(format!("the registry does not serve it ({why})")),
            Some(Err(error @ ClientError::Unavailable(_))) => error.to_string(),
            None => "the schema registry does not respond".to_owned(),
        };
        self.kept.lock().outage = Some(outage.clone());
        Err(outage)
    }
}
