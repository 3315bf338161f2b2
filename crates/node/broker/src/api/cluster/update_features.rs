//! UpdateFeatures: upgrades and downgrades finalized features atomically (KIP-584, KIP-1022).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::voters;
use ottla_messages::update_features::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Command, FeatureStep, FeatureUpdate, Refusal};
use ottla_metadata::features::KRAFT_VERSION;
use ottla_wire::ErrorCode;

/// Responds once this broker has applied the new levels.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, UpdateFeaturesRequest<'a>>,
) -> UpdateFeaturesResponse<'a> {
    let request = &call.request;
    let outcome = if call.may(cx, Resource::Cluster) {
        change(cx, request.feature_updates.iter().map(update).collect(), request.validate_only).await
    } else {
        Err(Refusal::new(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed."))
    };
    match outcome {
        Ok(()) => UpdateFeaturesResponse {
            error_message: None,
            results: request.feature_updates.iter().map(done).collect(),
            ..UpdateFeaturesResponse::default()
        },
        Err(refusal) => UpdateFeaturesResponse {
            error_code: refusal.code.code(),
            error_message: refusal.message.map(Into::into),
            ..UpdateFeaturesResponse::default()
        },
    }
}

/// Applies the updates. The quorum stores `kraft.version` itself, and raises it only if the other updates are valid.
/// Those updates are written only if the raise succeeds.
async fn change(cx: &RequestContext, updates: Vec<FeatureUpdate>, validate_only: bool) -> Result<(), Refusal> {
    let control = &cx.cluster.control;
    let level = control.kraft_version();
    if updates.iter().any(|update| update.name == KRAFT_VERSION && update.level > level) {
        control.submit(&Command::UpdateFeatures { updates: updates.clone(), validate_only: true }).await?;
        voters::record(control, validate_only).await?;
    }
    control.submit(&Command::UpdateFeatures { updates, validate_only }).await.map(drop)
}

/// Version 0 has a flag instead of the kind of step, which Kafka reads and ignores.
fn update(update: &FeatureUpdateKey<'_>) -> FeatureUpdate {
    let step = match update.upgrade_type {
        1 => Some(FeatureStep::Upgrade),
        2 => Some(FeatureStep::SafeDowngrade),
        3 => Some(FeatureStep::UnsafeDowngrade),
        _ => None,
    };
    FeatureUpdate { name: update.feature.to_string(), level: update.max_version_level, step }
}

/// The text is the name of the code, as Kafka writes it here.
fn done<'a>(update: &FeatureUpdateKey<'_>) -> UpdatableFeatureResult<'a> {
    UpdatableFeatureResult {
        feature: update.feature.to_string().into(),
        error_code: ErrorCode::NONE.code(),
        error_message: Some("NONE".into()),
    }
}
