//! The objects of one cluster in `ottla/`.

use super::saved::{GroupOffset, SavedMetadata};
use crate::storage::archive::{Archive, FOLDER};
use ottla_host::WallClock;
use ottla_messages::records::metadata::MetadataRecord;
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_objects::{Put, StoreError};
use ottla_wire::Uuid;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub(super) const METADATA: &str = "metadata";
pub(super) const OFFSETS: &str = "offsets/";
pub(super) const CLAIM: &str = "claim";
pub(super) const PLAN: &str = "plan";

/// The folder of a cluster.
pub struct Bucket {
    pub(super) archive: Archive,
    cluster_id: String,
}

impl Bucket {
    /// Names the folder, without a request.
    #[must_use]
    pub fn new(archive: &Archive, cluster_id: &str) -> Bucket {
        Bucket { archive: archive.clone(), cluster_id: cluster_id.to_owned() }
    }

    pub(super) fn name(&self, object: &str) -> String {
        format!("{FOLDER}{}/{object}", self.cluster_id)
    }

    /// Replaces the saved metadata. Secrets are left out unless the object is encrypted.
    pub async fn save_metadata(&self, metadata: &SavedMetadata) -> Result<(), StoreError> {
        self.save_as(METADATA, metadata).await
    }

    async fn save_as(&self, object: &str, metadata: &SavedMetadata) -> Result<(), StoreError> {
        let mut metadata = metadata.clone();
        if !self.archive.encrypts() {
            metadata.withhold_secrets();
        }
        self.write(object, &metadata, Put::Replace).await
    }

    /// Returns whether the saved metadata is that of a former cluster with the same id, because its metadata topic has
    /// another id. An object that cannot be read for good counts as missing.
    pub async fn is_of_former(&self, metadata_topic: Uuid) -> Result<bool, StoreError> {
        let saved = match self.read::<SavedMetadata>(METADATA).await {
            Err(StoreError::Refused(_)) => None,
            read => read?,
        };
        Ok(saved.iter().flat_map(|saved| &saved.records).any(|record| {
            matches!(record, MetadataRecord::Topic(topic) if topic.name == REMOTE_LOG_METADATA && topic.topic_id != metadata_topic)
        }))
    }

    /// Returns the saved metadata.
    pub async fn metadata(&self) -> Result<Option<SavedMetadata>, StoreError> {
        self.read(METADATA).await
    }

    /// Keeps the metadata of the former owner beside that of the cluster which has taken the store over.
    pub async fn keep_replaced(&self, metadata: &SavedMetadata, now: WallClock) -> Result<(), StoreError> {
        self.save_as(&format!("{METADATA}-until-{}", now.0), metadata).await
    }

    /// Replaces the saved offsets of a partition of `__consumer_offsets`.
    pub async fn save_offsets(&self, index: i32, offsets: &[GroupOffset]) -> Result<(), StoreError> {
        self.write(&format!("{OFFSETS}{index}"), &offsets, Put::Replace).await
    }

    /// Returns the id of the cluster that was restored from this one, and now owns its segments.
    pub async fn successor(&self) -> Result<Option<String>, StoreError> {
        self.archive.text_if_shown(&self.name(CLAIM)).await
    }

    pub(super) async fn write(&self, object: &str, content: &impl Serialize, how: Put) -> Result<(), StoreError> {
        let name = self.name(object);
        let json = serde_json::to_vec(content).map_err(|error| StoreError::Refused(format!("{name}: {error}")))?;
        self.archive.write(&name, json, how).await
    }

    pub(super) async fn read<T: DeserializeOwned>(&self, object: &str) -> Result<Option<T>, StoreError> {
        let name = self.name(object);
        let content = self.archive.read(&name).await?.map(|json| serde_json::from_slice(&json)).transpose();
        content
            .map_err(|error| StoreError::Refused(format!("the object {name} is malformed at byte {}", error.column())))
    }
}
