//! Adds the content of a hosted registry to each point. It is read after the records, so it has every id that they use.

use crate::error::BackupError;
use crate::format::state::Point;
use crate::hosted::HostedRegistry;
use crate::settings::REGISTRY_URL;
use ottla_host::{Host, Monotonic};
use ottla_mirror::registry::{self, Registry, Schemas};
use ottla_mirror::status::Trouble;
use std::time::Duration;

/// How often a registry with the same live versions is read as a whole. Only that shows changed settings.
const WHOLE_INTERVAL: Duration = Duration::from_secs(300);

/// The hosted registry of a writer.
pub(super) struct SchemaSource {
    host: Host,
    /// Whether the settings name a registry, or say that there is none.
    is_stated: bool,
    registry: Option<Registry>,
    /// The last whole read.
    known: Option<(Monotonic, Schemas)>,
}

impl SchemaSource {
    pub(super) fn new(host: &Host, hosted: Option<&HostedRegistry>) -> Result<SchemaSource, BackupError> {
        let registry = hosted.map(|hosted| hosted.open(host)).transpose()?.flatten();
        Ok(SchemaSource { host: host.clone(), is_stated: hosted.is_some(), registry, known: None })
    }

    /// Schemas that cannot be read come from the point before, and are named.
    pub(super) async fn add_to(&mut self, point: &mut Point, former: Option<&Point>) {
        let former = former.and_then(|former| former.inventory.schemas.as_ref());
        let lack = match self.read().await {
            Ok(None) if !self.is_stated && former.is_some() => format!(
                "The schemas are those of an earlier point, because the writer lacks {REGISTRY_URL}. An empty value gives them up."
            ),
            Ok(schemas) => {
                point.inventory.schemas = schemas;
                return;
            }
            Err(trouble) => format!("The newest schemas may be missing. {}", trouble.cause),
        };
        point.inventory.schemas = former.cloned();
        point.lacks.push(lack);
    }

    async fn read(&mut self) -> Result<Option<Schemas>, Trouble> {
        let Some(registry) = &self.registry else { return Ok(None) };
        let now = self.host.clock.monotonic();
        if let Some((_, known)) = self.known.as_ref().filter(|(at, _)| now.since(*at) < WHOLE_INTERVAL)
            && Box::pin(registry::has_same_versions(registry, known)).await?
        {
            return Ok(Some(known.clone()));
        }
        let schemas = Box::pin(registry::read(registry)).await?;
        self.known = Some((now, schemas.clone()));
        Ok(Some(schemas))
    }
}
