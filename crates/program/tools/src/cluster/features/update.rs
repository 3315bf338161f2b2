//! Changes of feature levels.

use crate::cluster::levels::{FEATURES, name_and_level, release};
use crate::connection::{Connection, Trouble};
use crate::failure::Failure;
use crate::output;
use ottla_client::Wait;
use ottla_client::admin::{self, Rehearsal};
use ottla_metadata::features::METADATA_VERSION;
use std::collections::BTreeMap;

#[derive(clap::Args, Debug)]
pub(super) struct Arguments {
    /// The older way to name a release, for metadata.version alone.
    #[arg(long)]
    metadata: Option<String>,
    /// The release whose levels all features get, such as 4.4-IV2.
    #[arg(long)]
    release_version: Option<String>,
    /// A feature with its new level, such as metadata.version=5; may be repeated.
    #[arg(long)]
    feature: Vec<String>,
    /// Check the change and don't make it.
    #[arg(long)]
    dry_run: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Downgrade {
    #[command(flatten)]
    arguments: Arguments,
    /// Lower the features even if metadata is lost by it.
    #[arg(long = "unsafe")]
    is_unsafe: bool,
}

#[derive(clap::Args, Debug)]
pub(super) struct Disable {
    /// A feature; may be repeated.
    #[arg(long)]
    feature: Vec<String>,
    /// Disable the features even if metadata is lost by it.
    #[arg(long = "unsafe")]
    is_unsafe: bool,
    /// Check the change and don't make it.
    #[arg(long)]
    dry_run: bool,
}

/// What is done to features.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Upgrade,
    SafeDowngrade,
    UnsafeDowngrade,
}

impl Kind {
    fn of(self, feature: &str, level: i16) -> admin::Feature {
        match self {
            Kind::Upgrade => admin::Feature::raise(feature, level),
            Kind::SafeDowngrade => admin::Feature::lower(feature, level, admin::Downgrade::Safe),
            Kind::UnsafeDowngrade => admin::Feature::lower(feature, level, admin::Downgrade::Unsafe),
        }
    }
}

/// How messages call what is done.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Verb {
    Upgrade,
    Downgrade,
    Disable,
}

impl Verb {
    fn name(self) -> &'static str {
        match self {
            Verb::Upgrade => "upgrade",
            Verb::Downgrade => "downgrade",
            Verb::Disable => "disable",
        }
    }
}

/// Levels that features are to have.
struct Change {
    verb: Verb,
    kind: Kind,
    levels: BTreeMap<String, i16>,
    dry_run: bool,
}

/// Raises features.
pub(super) fn upgrade(connection: &Connection, arguments: &Arguments) -> Result<(), Failure> {
    let levels = levels(arguments, Kind::Upgrade)?;
    send(connection, &Change { verb: Verb::Upgrade, kind: Kind::Upgrade, levels, dry_run: arguments.dry_run })
}

/// Lowers features.
pub(super) fn downgrade(connection: &Connection, downgrade: &Downgrade) -> Result<(), Failure> {
    let kind = if downgrade.is_unsafe { Kind::UnsafeDowngrade } else { Kind::SafeDowngrade };
    let levels = levels(&downgrade.arguments, kind)?;
    send(connection, &Change { verb: Verb::Downgrade, kind, levels, dry_run: downgrade.arguments.dry_run })
}

/// Lowers features to 0.
pub(super) fn disable(connection: &Connection, disable: &Disable) -> Result<(), Failure> {
    let kind = if disable.is_unsafe { Kind::UnsafeDowngrade } else { Kind::SafeDowngrade };
    let mut levels = BTreeMap::new();
    for feature in &disable.feature {
        add(&mut levels, feature, 0)?;
    }
    send(connection, &Change { verb: Verb::Disable, kind, levels, dry_run: disable.dry_run })
}

fn add(levels: &mut BTreeMap<String, i16>, feature: &str, level: i16) -> Result<(), Failure> {
    match levels.insert(feature.to_owned(), level) {
        None => Ok(()),
        Some(_) => Err(Failure::new(format!("Feature {feature} was specified more than once."))),
    }
}

/// The levels that the options ask for.
fn levels(arguments: &Arguments, kind: Kind) -> Result<BTreeMap<String, i16>, Failure> {
    let mut levels = BTreeMap::new();
    if let Some(text) = &arguments.release_version {
        if arguments.metadata.is_some() || !arguments.feature.is_empty() {
            return Err(Failure::new("Can not specify `release-version` with other feature flags."));
        }
        let release = release(text)?;
        levels.insert(METADATA_VERSION.to_owned(), release.0);
        let brought = FEATURES.iter().map(|feature| (feature.name.to_owned(), feature.default_level(release)));
        // An upgrade to 0 would be refused.
        levels.extend(brought.filter(|(_, level)| kind != Kind::Upgrade || *level > 0));
        return Ok(levels);
    }
    if let Some(text) = &arguments.metadata {
        output::line(" `metadata` flag is deprecated and may be removed in a future release.");
        add(&mut levels, METADATA_VERSION, release(text)?.0)?;
    }
    for text in &arguments.feature {
        let (name, level) = name_and_level(text)?;
        add(&mut levels, name, level)?;
    }
    Ok(levels)
}

fn send(connection: &Connection, change: &Change) -> Result<(), Failure> {
    if change.levels.is_empty() {
        let text = format!("You must specify at least one feature to {}", change.verb.name());
        return Err(Failure::new(text));
    }
    let features: Vec<_> = change.levels.iter().map(|(feature, level)| change.kind.of(feature, *level)).collect();
    let admin = connection.open()?;
    let results = if change.dry_run { admin.alter(Rehearsal(features)).wait() } else { admin.alter(features).wait() }?;
    let failed = results.iter().filter(|result| result.is_err()).count();
    for ((feature, level), result) in change.levels.iter().zip(results) {
        let error = result.err().map(|error| Trouble::from(error).text());
        output::line(line(change, feature, *level, error.as_deref()));
    }
    if failed > 0 {
        return Err(Failure::new(format!("{failed} out of {} operation(s) failed.", change.levels.len())));
    }
    Ok(())
}

fn line(change: &Change, feature: &str, level: i16, error: Option<&str>) -> String {
    let verb = change.verb.name();
    let to = if change.verb == Verb::Disable { String::new() } else { format!(" to {level}") };
    match (error, change.dry_run) {
        (None, true) => format!("{feature} can be {verb}d{to}."),
        (None, false) => format!("{feature} was {verb}d{to}."),
        (Some(error), true) => format!("Can not {verb} {feature}{to}. {error}"),
        (Some(error), false) => format!("Could not {verb} {feature}{to}. {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::{Change, Kind, Verb, line};
    use std::collections::BTreeMap;

    #[test]
    fn a_line_says_what_was_or_could_be_done() {
        let change = |verb, dry_run| Change { verb, kind: Kind::Upgrade, levels: BTreeMap::new(), dry_run };
        let shown = [
            line(&change(Verb::Upgrade, false), "group.version", 1, None),
            line(&change(Verb::Disable, true), "group.version", 0, None),
            line(&change(Verb::Downgrade, true), "group.version", 0, Some("No.")),
            line(&change(Verb::Disable, false), "group.version", 0, Some("No.")),
        ];
        let wanted = [
            "group.version was upgraded to 1.",
            "group.version can be disabled.",
            "Can not downgrade group.version to 0. No.",
            "Could not disable group.version. No.",
        ];
        assert_eq!(shown, wanted);
    }
}
