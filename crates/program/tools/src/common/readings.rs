//! The only list of the commands that list or describe. They take `--json`, and do not name their profile.

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command};

/// The id of the option.
pub(super) const JSON: &str = "common_json";

/// Each command with its actions that list or describe: options, subcommands, or the empty one for the command itself.
pub const READINGS: &[(&str, &[&str])] = &[
    ("acls", &["--list"]),
    ("backup", &["--list"]),
    ("broker-api-versions", &[""]),
    ("client-metrics", &["--list", "--describe"]),
    ("cluster", &["cluster-id", "list-endpoints", "api-versions"]),
    ("cluster-mirrors", &["--list", "--describe"]),
    ("configs", &["--describe"]),
    ("connectors", &["list", "status", "config", "validate", "offsets"]),
    ("consumer-groups", &["--list", "--describe"]),
    ("delegation-tokens", &["--describe"]),
    ("explain", &[""]),
    ("features", &["describe", "version-mapping"]),
    ("get-offsets", &[""]),
    ("groups", &["--list"]),
    ("health", &[""]),
    ("log-dirs", &["--describe"]),
    ("metadata-quorum", &["describe"]),
    ("profile", &["list"]),
    ("reassign-partitions", &["--list"]),
    ("schemas", &["list", "show", "check", "compatibility"]),
    ("share-groups", &["--list", "--describe", "--inspect"]),
    ("storage", &["info", "version-mapping"]),
    ("streams-groups", &["--list", "--describe"]),
    ("tables", &[""]),
    ("tier", &[""]),
    ("topics", &["--list", "--describe"]),
    ("transactions", &["list", "describe", "describe-producers", "find-hanging"]),
    ("why-slow", &[""]),
];

/// Gives a command the option `--json` if it lists or describes.
pub fn with_json(tool: Command) -> Command {
    let help = match actions(tool.get_name()) {
        [] => return tool,
        [""] => "Print JSON".to_owned(),
        actions => format!("Print JSON, with {}", actions.join(" or ")),
    };
    let is_global = !tool.is_args_conflicts_with_subcommands_set();
    tool.arg(Arg::new(JSON).long("json").action(ArgAction::SetTrue).global(is_global).help(help))
}

pub(super) fn actions(tool: &str) -> &'static [&'static str] {
    READINGS.iter().find(|(name, _)| *name == tool).map_or(&[], |(_, actions)| actions)
}

/// Returns whether the arguments of a tool choose one of its readings.
pub(super) fn is_reading(tool: &str, matches: &ArgMatches) -> bool {
    actions(tool).iter().any(|action| match action.strip_prefix("--") {
        Some(option) => given(matches, option),
        None => matches.subcommand_name().unwrap_or_default() == *action,
    })
}

/// Returns whether the command line has an option, which the tool need not know.
pub(super) fn given(matches: &ArgMatches, id: &str) -> bool {
    matches.ids().any(|own| own == id) && matches.value_source(id) == Some(ValueSource::CommandLine)
}
