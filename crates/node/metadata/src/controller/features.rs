//! Finalized features go up and down (KIP-584, KIP-1022), to levels that every node of the cluster works with.

use ottla_host::CollectTree;
use std::collections::BTreeMap;

use ottla_messages::records::metadata::{FeatureLevelRecord, MetadataRecord};
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;

use super::{Answer, Controller, Decision, Refusal, configs};
use crate::features::{self, ELR_VERSION, KRAFT_VERSION, METADATA_VERSION, MetadataVersion, SupportedLevels};
use crate::image::Image;

/// What a change of a feature may do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FeatureStep {
    /// Raise the level.
    Upgrade,
    /// Lower it if no metadata is lost.
    SafeDowngrade,
    /// Lower it even if metadata is lost.
    UnsafeDowngrade,
}

/// A level that a feature shall have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FeatureUpdate {
    /// Name of the feature.
    pub name: String,
    /// Its new level.
    pub level: i16,
    /// What the change may do; None if the request said something that Kafka does not know.
    pub step: Option<FeatureStep>,
}

/// Decides about all updates together: one that is refused refuses the others. `kraft_version` is that of the quorum,
/// whose own records hold it. Of two updates of one feature the later counts.
pub(super) fn update(
    controller: &Controller,
    image: &Image,
    updates: &[FeatureUpdate],
    kraft_version: i16,
) -> Result<Decision, Refusal> {
    let updates: BTreeMap<&str, &FeatureUpdate> = updates.iter().map(|one| (one.name.as_str(), one)).collect_tree();
    let level_after = |name: &str| updates.get(name).map_or_else(|| image.feature(name), |update| update.level);
    let mut records = Vec::new();
    for update in updates.values() {
        let before = match update.name.as_str() {
            METADATA_VERSION => image.metadata_version().0,
            KRAFT_VERSION => kraft_version,
            name => image.feature(name),
        };
        let checked = check_step(update)
            .and_then(|()| check_support(controller.node, image, update))
            .and_then(|()| check_direction(update, before))
            .and_then(|()| check_meaning(update, before, MetadataVersion(level_after(METADATA_VERSION))));
        checked.map_err(|text| {
            let text = format!("The update failed for all features since the following feature had an error: {text}");
            Refusal::new(ErrorCode::INVALID_UPDATE_VERSION, text)
        })?;
        if update.name == ELR_VERSION && before == 0 && update.level > 0 {
            records.extend(configs::prepare_elr(controller, image));
        }
        if update.name != KRAFT_VERSION {
            let record = FeatureLevelRecord { name: update.name.clone().into(), feature_level: update.level };
            records.push(MetadataRecord::FeatureLevel(record));
        }
    }
    Ok(Decision { records, answer: Answer::Done })
}

fn invalid(update: &FeatureUpdate, text: &str) -> String {
    format!("Invalid update version {} for feature {}. {text}", update.level, update.name)
}

fn check_step(update: &FeatureUpdate) -> Result<(), String> {
    if update.step.is_none() {
        return Err(invalid(update, "The controller does not support the given upgrade type."));
    }
    if update.level < 0 {
        return Err(invalid(update, "A feature version cannot be less than 0."));
    }
    Ok(())
}

/// Every node must work with the level. This controller speaks for itself by the table of features.
fn check_support(node: BrokerId, image: &Image, update: &FeatureUpdate) -> Result<(), String> {
    let own = features::advertised().find(|feature| feature.name == update.name);
    let own = own.map(|feature| SupportedLevels { min: feature.min, max: feature.max });
    check_node(update, &format!("Local controller {node}"), own)?;
    for broker in image.brokers() {
        check_node(update, &format!("Broker {}", broker.id), broker.features.get(&update.name).copied())?;
    }
    for controller in image.controllers().filter(|controller| controller.id != node) {
        let levels = controller.features.get(&update.name).copied();
        check_node(update, &format!("Controller {}", controller.id), levels)?;
    }
    Ok(())
}

fn check_node(update: &FeatureUpdate, who: &str, levels: Option<SupportedLevels>) -> Result<(), String> {
    let SupportedLevels { min, max } = levels.unwrap_or(SupportedLevels { min: 0, max: 0 });
    if (min..=max).contains(&update.level) {
        return Ok(());
    }
    Err(match max {
        0 => invalid(update, &format!("{who} does not support this feature.")),
        max if max == min => invalid(update, &format!("{who} only supports versions {min}")),
        max => invalid(update, &format!("{who} only supports versions {min}-{max}")),
    })
}

fn check_direction(update: &FeatureUpdate, before: i16) -> Result<(), String> {
    let is_upgrade = update.step == Some(FeatureStep::Upgrade);
    if update.level < before && is_upgrade {
        let text = "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe \
                    downgrade.";
        return Err(invalid(update, text));
    }
    if update.level > before && !is_upgrade {
        return Err(invalid(update, "Can't downgrade to a newer version."));
    }
    Ok(())
}

/// What the level means for the feature itself, and for the metadata that is stored.
fn check_meaning(update: &FeatureUpdate, before: i16, metadata: MetadataVersion) -> Result<(), String> {
    match update.name.as_str() {
        METADATA_VERSION if update.level < before && MetadataVersion(before).changes_since(metadata) => {
            let why = match update.step {
                Some(FeatureStep::UnsafeDowngrade) => "Unsafe metadata downgrade is not supported in this version.",
                Some(FeatureStep::SafeDowngrade | FeatureStep::Upgrade) | None => {
                    "Refusing to perform the requested downgrade because it might delete metadata information."
                }
            };
            Err(format!("Unsupported metadata.version downgrade from {before} to {}. {why}", update.level))
        }
        METADATA_VERSION => Ok(()),
        KRAFT_VERSION if update.level < before => Err(invalid(update, "Can't downgrade the version of this feature.")),
        // Whether its voters are ready for a higher one is for the quorum to say.
        KRAFT_VERSION => Ok(()),
        name => match features::find(name) {
            None => Err(invalid(update, &format!("Feature {name} not found."))),
            Some(feature) => match feature.depends_on().filter(|needed| update.level > 0 && metadata < *needed) {
                None => Ok(()),
                Some(needed) => Err(invalid(
                    update,
                    &format!(
                        "{name} could not be set to {} because it depends on metadata.version level {}",
                        update.level, needed.0
                    ),
                )),
            },
        },
    }
}
