//! Which feature levels belong to a release, and what a level needs.

use crate::failure::Failure;
use crate::output::{self, json};
use ottla_metadata::features::{METADATA_VERSION, MetadataVersion};
use serde_json::json;

/// A feature that a release brings with it.
pub(super) struct Feature {
    pub(super) name: &'static str,
    /// The release that begins with each level, from level 1 on.
    since: &'static [MetadataVersion],
    /// The metadata.version without which the highest level cannot be set, if any.
    needs: Option<MetadataVersion>,
}

/// Every feature beside metadata.version, in the order in which Kafka's tool prints them.
pub(super) const FEATURES: [Feature; 6] = [
    Feature { name: "kraft.version", since: &[MetadataVersion(21)], needs: None },
    Feature { name: "transaction.version", since: &[MetadataVersion(24), MetadataVersion(24)], needs: None },
    Feature { name: "group.version", since: &[MetadataVersion(22)], needs: None },
    Feature {
        name: "eligible.leader.replicas.version",
        since: &[MetadataVersion(26)],
        needs: Some(MetadataVersion(23)),
    },
    Feature { name: "share.version", since: &[MetadataVersion(28), MetadataVersion(31)], needs: None },
    Feature { name: "streams.version", since: &[MetadataVersion(29)], needs: None },
];

impl Feature {
    /// The level that a cluster of this release begins with.
    pub(super) fn default_level(&self, release: MetadataVersion) -> i16 {
        self.since.iter().filter(|since| **since <= release).count() as i16
    }
}

/// The metadata.version of a release.
pub(super) fn release(text: &str) -> Result<MetadataVersion, Failure> {
    MetadataVersion::of_release(text).ok_or_else(|| {
        let known = (MetadataVersion::MIN.0..=MetadataVersion::LATEST.0).map(MetadataVersion);
        let known: Vec<&str> = known.filter_map(MetadataVersion::name).collect();
        let known = known.join(", ");
        Failure::new(format!("Unknown metadata.version '{text}'. Supported metadata.version are: {known}"))
    })
}

/// Reads `feature=level`.
pub(super) fn name_and_level(text: &str) -> Result<(&str, i16), Failure> {
    let cannot = format!("Can't parse feature=level string {text}");
    let (name, level) =
        text.split_once('=').ok_or_else(|| Failure::new(format!("{cannot}: equals sign not found.")))?;
    let level = level.trim();
    let parsed = level.parse().map_err(|_| Failure::new(format!("{cannot}: unable to parse {level} as a short.")))?;
    Ok((name.trim(), parsed))
}

/// Prints the levels of a release.
pub fn print_mapping(text: Option<&str>) -> Result<(), Failure> {
    let newest = MetadataVersion::LATEST.name().unwrap_or_default();
    let text = text.unwrap_or(newest);
    let release = release(text)?;
    output::line(format_args!("{METADATA_VERSION}={} ({text})", release.0));
    json::item(|| json!({ "feature": METADATA_VERSION, "level": release.0 }));
    for feature in &FEATURES {
        json::item(|| json!({ "feature": feature.name, "level": feature.default_level(release) }));
        output::line(format_args!("{}={}", feature.name, feature.default_level(release)));
    }
    Ok(())
}

/// Prints what each level needs.
pub fn print_dependencies(features: &[String]) -> Result<(), Failure> {
    for text in features {
        let (name, level) = name_and_level(text)?;
        output::line(dependencies(name, level)?);
    }
    Ok(())
}

fn dependencies(name: &str, level: i16) -> Result<String, Failure> {
    if name == METADATA_VERSION {
        let unknown = || Failure::new(format!("Unknown metadata.version {level}"));
        let release = MetadataVersion(level).name().ok_or_else(unknown)?;
        return Ok(format!("{name}={level} ({release}) has no dependencies."));
    }
    let feature = FEATURES.iter().find(|feature| feature.name == name);
    let feature = feature.ok_or_else(|| Failure::new(format!("Unknown feature: {name}")))?;
    let highest = feature.since.len() as i16;
    if !(0..=highest).contains(&level) {
        return Err(Failure::new(format!("No feature:{name} with feature level {level}")));
    }
    Ok(match feature.needs.filter(|_| level == highest) {
        None => format!("{name}={level} has no dependencies."),
        Some(needs) => {
            let release = shown(METADATA_VERSION, needs.0);
            format!("{name}={level} requires:\n    {METADATA_VERSION}={} ({release})", needs.0)
        }
    })
}

/// A level as people call it: the levels of metadata.version have names.
pub(super) fn shown(feature: &str, level: i16) -> String {
    if feature != METADATA_VERSION {
        return level.to_string();
    }
    MetadataVersion(level).name().map_or_else(|| format!("UNKNOWN {level}"), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::{FEATURES, dependencies, name_and_level, release};
    use ottla_metadata::features::find;

    #[test]
    fn a_release_brings_the_levels_of_its_time() {
        let of = |text: &str| FEATURES.map(|feature| feature.default_level(release(text).unwrap()));
        assert_eq!(of("4.0"), [1, 2, 1, 0, 0, 0]);
        assert_eq!(of("4.3-IV0"), [1, 2, 1, 1, 1, 1]);
        assert_eq!(of("4.4"), [1, 2, 1, 1, 2, 1]);
        assert!(release("9.0").unwrap_err().to_string().contains("'9.0'. Supported metadata.version are: 3.3-IV3, "));
    }

    #[test]
    fn the_highest_levels_are_those_of_the_catalogue() {
        for feature in FEATURES {
            assert_eq!(feature.since.len() as i16, find(feature.name).unwrap().max, "{}", feature.name);
        }
    }

    #[test]
    fn a_level_may_need_a_release() {
        let needs = dependencies("eligible.leader.replicas.version", 1).unwrap();
        assert_eq!(needs, "eligible.leader.replicas.version=1 requires:\n    metadata.version=23 (4.0-IV1)");
        assert_eq!(dependencies("group.version", 1).unwrap(), "group.version=1 has no dependencies.");
        assert_eq!(dependencies("foo", 1).unwrap_err().to_string(), "Unknown feature: foo");
        assert!(dependencies("share.version", 7).is_err());
    }

    #[test]
    fn a_feature_is_given_with_its_level() {
        assert_eq!(name_and_level("metadata.version = 5").unwrap(), ("metadata.version", 5));
        assert!(name_and_level("metadata.version").is_err());
        assert!(name_and_level("metadata.version=x").is_err());
    }
}
