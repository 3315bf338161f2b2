//! `ottla features`: the feature levels of a cluster, as `kafka-features` shows and changes them.

mod update;

use super::levels::{print_dependencies, print_mapping, shown};
use crate::connection::Connection;
use crate::failure::Failure;
use crate::output::{self, json};
use ottla_client::Wait;
use ottla_client::admin::{Versions, VersionsDescription};
use ottla_wire::ids::BrokerId;
use serde_json::json;

/// Describe, upgrade, downgrade and disable features.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Print the levels that are supported and finalized.
    Describe {
        /// The node whose answer is printed; any without it.
        #[arg(long, allow_negative_numbers = true)]
        node_id: Option<i32>,
    },
    /// Raise features.
    Upgrade(update::Arguments),
    /// Lower features.
    Downgrade(update::Downgrade),
    /// Lower features to 0.
    Disable(update::Disable),
    /// Print the levels that belong to a release.
    VersionMapping {
        /// The release, such as 4.0 or 4.4-IV2; the newest without it.
        #[arg(long)]
        release_version: Option<String>,
    },
    /// Print which other features a level needs.
    FeatureDependencies {
        /// A feature with its level, such as metadata.version=5; may be repeated.
        #[arg(long, required = true)]
        feature: Vec<String>,
    },
}

/// Runs one of the commands.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let connection = &arguments.connection;
    match &arguments.command {
        Command::Describe { node_id } => describe(connection, *node_id),
        Command::Upgrade(upgrade) => update::upgrade(connection, upgrade),
        Command::Downgrade(downgrade) => update::downgrade(connection, downgrade),
        Command::Disable(disable) => update::disable(connection, disable),
        Command::VersionMapping { release_version } => print_mapping(release_version.as_deref()),
        Command::FeatureDependencies { feature } => print_dependencies(feature),
    }
}

fn describe(connection: &Connection, node_id: Option<i32>) -> Result<(), Failure> {
    if let Some(id) = node_id.filter(|id| *id < 0) {
        return Err(Failure::new(format!("Invalid node id {id}: must be non-negative.")));
    }
    let node = node_id.map_or_else(Versions::any, |id| Versions::of(BrokerId(id)));
    let node = connection.open()?.describe(node).wait()?;
    for (name, levels) in node.features.iter().filter(|(_, levels)| levels.max > 0) {
        json::item(|| {
            json!({
                "feature": name,
                "supported_min": levels.min,
                "supported_max": levels.max,
                "finalized": levels.finalized,
                "epoch": node.features_epoch,
            })
        });
    }
    lines(&node).iter().for_each(output::line);
    Ok(())
}

fn lines(node: &VersionsDescription) -> Vec<String> {
    let epoch = node.features_epoch.map_or_else(|| "-".to_owned(), |epoch| epoch.to_string());
    // Only features that the node supports are shown.
    let supported = node.features.iter().filter(|(_, levels)| levels.max > 0);
    let lines = supported.map(|(name, levels)| {
        let [min, max, finalized] = [levels.min, levels.max, levels.finalized].map(|level| shown(name, level));
        format!(
            "Feature: {name:40}  SupportedMinVersion: {min:15}  SupportedMaxVersion: {max:15}  \
             FinalizedVersionLevel: {finalized:15}  Epoch: {epoch}"
        )
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::{VersionsDescription, lines};
    use ottla_client::admin::FeatureLevels;

    #[test]
    fn a_feature_has_its_range_and_its_finalized_level() {
        let levels = |finalized, min, max| FeatureLevels { finalized, min, max };
        let features = [
            ("metadata.version", levels(33, 7, 99)),
            ("group.version", levels(0, 0, 1)),
            ("unsupported.version", levels(1, 0, 0)),
        ];
        let features = features.map(|(name, levels)| (name.to_owned(), levels)).into();
        let lines = lines(&VersionsDescription { apis: Vec::new(), features, features_epoch: Some(5) });
        assert_eq!(lines.len(), 2);
        assert!(lines[0].starts_with("Feature: group.version  "), "{lines:?}");
        assert!(lines[0].contains("FinalizedVersionLevel: 0  "), "{lines:?}");
        for part in ["SupportedMinVersion: 3.3-IV3 ", "SupportedMaxVersion: UNKNOWN 99 ", "4.4-IV2", "Epoch: 5"] {
            assert!(lines[1].contains(part), "{part} in {lines:?}");
        }
    }
}
