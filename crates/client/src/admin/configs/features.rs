//! Features of the cluster, and the levels on which they stand (KIP-584).

use crate::admin::configs::versions::Versions;
use crate::admin::{Admin, Alter, Describe, item, only, read};
use crate::cluster::{RequestError, Route};
use crate::connection::Layouts;
use ottla_messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use ottla_wire::version::Capability;
use std::collections::BTreeMap;

/// UpdateFeatures' number for a level that is not below the present one.
const UPGRADE: i8 = 1;
/// UpdateFeatures has these numbers from Kafka 3.3 on (KIP-778). Before, it has a flag that allows a safe downgrade.
const UPGRADE_TYPE: Capability = Capability { since: 1 };

/// All features.
#[derive(Clone, Copy, Default, Debug)]
pub struct Features;

/// A feature with its levels.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct FeatureLevels {
    /// Level on which the cluster stands, 0 if the feature is off.
    pub finalized: i16,
    /// Lowest level that the broker supports.
    pub min: i16,
    /// Highest level that the broker supports.
    pub max: i16,
}

/// A feature that is to have another level.
#[derive(Clone, Debug)]
pub struct Feature {
    name: String,
    level: i16,
    how: i8,
}

/// Changes of features that the cluster checks and does not make.
#[derive(Clone, Debug)]
pub struct Rehearsal(pub Vec<Feature>);

/// Whether a lower level may lose metadata.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Downgrade {
    /// Only if nothing is lost.
    Safe = 2,
    /// Also if metadata of the higher level is lost.
    Unsafe = 3,
}

impl Feature {
    /// Raises a feature, such as `metadata.version`, to this level.
    pub fn raise(name: impl Into<String>, level: i16) -> Feature {
        Feature { name: name.into(), level, how: UPGRADE }
    }

    /// Lowers a feature to this level. 0 turns it off.
    pub fn lower(name: impl Into<String>, level: i16, how: Downgrade) -> Feature {
        Feature { name: name.into(), level, how: how as i8 }
    }
}

impl Describe for Features {
    type Description = BTreeMap<String, FeatureLevels>;

    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        Ok(admin.describe(Versions::any()).await?.features)
    }
}

impl Alter for Vec<Feature> {
    type Altered = Vec<Result<(), RequestError>>;

    /// All features change, or none.
    async fn alter(self, admin: &Admin) -> Result<Self::Altered, RequestError> {
        update(admin, &self, false).await
    }
}

impl Alter for Feature {
    type Altered = ();

    async fn alter(self, admin: &Admin) -> Result<(), RequestError> {
        only(vec![self].alter(admin).await?)
    }
}

impl Alter for Rehearsal {
    type Altered = Vec<Result<(), RequestError>>;

    async fn alter(self, admin: &Admin) -> Result<Self::Altered, RequestError> {
        update(admin, &self.0, true).await
    }
}

async fn update(
    admin: &Admin,
    features: &[Feature],
    validate_only: bool,
) -> Result<Vec<Result<(), RequestError>>, RequestError> {
    let update = |feature: &'_ Feature| FeatureUpdateKey {
        feature: feature.name.clone().into(),
        max_version_level: feature.level,
        upgrade_type: feature.how,
        ..FeatureUpdateKey::default()
    };
    let feature_updates = features.iter().map(update).collect();
    let request = UpdateFeaturesRequest { timeout_ms: admin.timeout_ms(), feature_updates, validate_only };
    let request = Layouts::of(UPGRADE_TYPE, request, |older| {
        for update in older.feature_updates.iter_mut().filter(|update| update.upgrade_type == Downgrade::Safe as i8) {
            update.allow_downgrade = true;
            update.upgrade_type = UPGRADE;
        }
    });
    let reply = admin.ask(&Route::Controller, &request).await?;
    let response = read(&reply)?;
    let result = |feature: &Feature| {
        let subject = format!("feature {}", feature.name);
        // From version 2 on, one error stands for all features.
        item(&subject, response.error_code, response.error_message.as_deref())?;
        match response.results.iter().find(|result| result.feature == feature.name) {
            Some(result) => item(&subject, result.error_code, result.error_message.as_deref()),
            None => Ok(()),
        }
    };
    Ok(features.iter().map(result).collect())
}
