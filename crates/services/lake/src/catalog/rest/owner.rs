//! The guard's token as a property of the lake's namespace. The node may have no store apart from those of the tables.

use super::RestCatalog;
use crate::error::TableError;
use bytes::Bytes;
use ottla_guard::TokenHome;
use ottla_host::BoxFuture;
use ottla_net::http::{Method, StatusCode};
use ottla_objects::{Put, StoreError};
use serde_json::{Value as Json, json};
use std::fmt;
use std::sync::Arc;

pub(crate) struct TokenProperty {
    pub(crate) catalog: Arc<RestCatalog>,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl TokenHome for TokenProperty {
    fn read(&self) -> BoxFuture<'_, Result<Bytes, StoreError>> {
        Box::pin(async move {
            let response =
                self.catalog.call(Method::GET, &format!("/namespaces/{}", self.namespace), &Json::Null).await?;
            if response.status() == StatusCode::NOT_FOUND {
                return Err(StoreError::Missing);
            }
            let body = self.catalog.accepted(&response)?;
            Ok(body["properties"][&self.name].as_str().ok_or(StoreError::Missing)?.to_owned().into())
        })
    }

    /// Catalogs need not keep properties of namespaces, and show that in many ways. Each is a refusal.
    fn write(&self, text: String, how: Put) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            if how == Put::Create {
                return self.read().await.and(Err(StoreError::Exists));
            }
            self.catalog.require_namespace(&self.namespace).await?;
            let change = json!({"updates": {&self.name: text}, "removals": []});
            let response =
                self.catalog.call(Method::POST, &format!("/namespaces/{}/properties", self.namespace), &change).await?;
            let unkept = || {
                let status = response.status();
                StoreError::Refused(format!(
                    "the {self} keeps no property ({status}); let the lake's user set those of namespaces"
                ))
            };
            match self.read().await {
                Err(StoreError::Missing) => Err(unkept()),
                read => read.and(self.catalog.accepted(&response).map(drop).map_err(StoreError::from)),
            }
        })
    }
}

impl fmt::Display for TokenProperty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "namespace {} of the catalog {}", self.namespace, self.catalog.settings.uri)
    }
}

impl From<TableError> for StoreError {
    fn from(error: TableError) -> StoreError {
        if error.needs_person() {
            StoreError::Refused(error.to_string())
        } else {
            StoreError::Failed(error.to_string())
        }
    }
}
