//! Public lookups for callers that know no topic. They find only the ids of the context in the registry's URL.

use super::cache::{CacheError, SchemaCache, TopicSchemas};
use super::connection::ClientError;
use super::record_id::PartSchemaId;
use super::schemas::{Fetched, RegistryClient};
use super::stored;
use crate::frame::SchemaId;
use crate::value::Codec;
use ottla_client::data::Part;
use ottla_host::{CollectTree, Host};
use std::collections::BTreeMap;
use std::sync::Arc;

const NO_TOPIC: &str = "";

/// The schemas that were requested by id, or why one cannot be had.
pub type KnownSchemas = BTreeMap<SchemaId, Result<Arc<Codec>, CacheError>>;

impl RegistryClient {
    /// Like [`Self::fetch_in`].
    #[doc(hidden)]
    pub async fn fetch(&self, host: &Host, id: SchemaId) -> Result<Fetched, ClientError> {
        self.fetch_in(host, NO_TOPIC, &PartSchemaId::new(Part::Value, id)).await
    }

    /// Like [`Self::stored_in`].
    #[doc(hidden)]
    pub async fn stored(&self, host: &Host, id: i32) -> Result<stored::Schema, ClientError> {
        self.stored_in(host, (NO_TOPIC, Part::Value), id).await
    }
}

impl SchemaCache {
    /// Like [`Self::reader_in`].
    pub async fn reader(&self, id: SchemaId) -> Result<Arc<Codec>, CacheError> {
        self.reader_in(NO_TOPIC, &PartSchemaId::new(Part::Value, id)).await
    }

    /// Like [`Self::known_in`].
    pub fn known(&self) -> Arc<KnownSchemas> {
        by_id(&self.known_in(NO_TOPIC))
    }

    /// Like [`Self::learn_in`].
    pub async fn learn(&self, ids: &[SchemaId]) -> Option<Arc<KnownSchemas>> {
        let ids = Vec::from_iter(ids.iter().map(|id| PartSchemaId::new(Part::Value, *id)));
        self.learn_in(NO_TOPIC, &ids).await.as_deref().map(by_id)
    }
}

fn by_id(schemas: &TopicSchemas) -> Arc<KnownSchemas> {
    Arc::new(schemas.iter().map(|(named, schema)| (named.id, schema.clone())).collect_tree())
}
