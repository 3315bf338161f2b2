//! What a node serves: versions of requests, and levels of features.

use crate::admin::configs::features::FeatureLevels;
use crate::admin::{Admin, Describe, item, read};
use crate::cluster::{RequestError, Route};
use ottla_messages::api_versions::ApiVersionsRequest;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;

/// The versions that a node serves.
#[derive(Clone, Copy, Debug)]
pub struct Versions {
    /// None for any node.
    node: Option<BrokerId>,
    is_retried: bool,
}

/// What a node says that it serves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VersionsDescription {
    /// Its APIs.
    pub apis: Vec<ServedApi>,
    /// Its features. One that is finalized and not supported has the levels 0 to 0.
    pub features: BTreeMap<String, FeatureLevels>,
    /// Epoch of the finalized features, None if the node does not know it yet.
    pub features_epoch: Option<i64>,
}

/// An API of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ServedApi {
    /// Kafka's number of the API. This client may not know it.
    pub key: i16,
    /// Lowest version.
    pub min: i16,
    /// Highest version.
    pub max: i16,
}

impl Versions {
    /// The versions of any node.
    #[must_use]
    pub fn any() -> Versions {
        Versions { node: None, is_retried: true }
    }

    /// The versions of this node.
    #[must_use]
    pub fn of(node: BrokerId) -> Versions {
        Versions { node: Some(node), is_retried: true }
    }

    /// Makes one attempt, so that a node which cannot be reached is an error at once.
    #[must_use]
    pub fn once(self) -> Versions {
        Versions { is_retried: false, ..self }
    }
}

impl Describe for Versions {
    type Description = VersionsDescription;

    async fn describe(self, admin: &Admin) -> Result<VersionsDescription, RequestError> {
        let request = ApiVersionsRequest {
            client_software_name: env!("CARGO_PKG_NAME").into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
            ..ApiVersionsRequest::default()
        };
        let route = self.node.map_or(Route::Any, Route::Broker);
        let reply = if self.is_retried {
            admin.ask(&route, &request).await?
        } else {
            admin.once(None, &route, &request).await?
        };
        let response = read(&reply)?;
        item("the versions", response.error_code, None)?;
        let mut features: BTreeMap<String, FeatureLevels> = BTreeMap::new();
        for feature in &response.supported_features {
            let levels = FeatureLevels { finalized: 0, min: feature.min_version, max: feature.max_version };
            features.insert(feature.name.to_string(), levels);
        }
        for feature in &response.finalized_features {
            features.entry(feature.name.to_string()).or_default().finalized = feature.max_version_level;
        }
        let apis = response.api_keys.iter();
        let apis = apis.map(|api| ServedApi { key: api.api_key, min: api.min_version, max: api.max_version }).collect();
        let features_epoch = Some(response.finalized_features_epoch).filter(|epoch| *epoch >= 0);
        Ok(VersionsDescription { apis, features, features_epoch })
    }
}
