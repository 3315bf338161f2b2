//! Chooses the profile of a command line, and writes it into that line as `--bootstrap-server` and `--command-config`.
//!
//! So no tool knows of profiles, and `--profile` takes no abbreviation away from the options of Kafka's tools.

use super::profiles::{Name, Profiles};
use super::readings::given;
use crate::connection::named_brokers;
use crate::failure::Failure;
use clap::{Arg, ArgMatches, Command};
use std::ffi::OsString;
use std::fmt;

const VARIABLE: &str = "OTTLA_PROFILE";
/// The options by which a command line names a cluster or a login itself.
const CONNECTION: [&str; 8] = [
    "bootstrap_server",
    "bootstrap_controller",
    "command_config",
    "consumer_config",
    "producer_config",
    "admin_config",
    "config_file",
    "server_config",
];
/// The options that take single settings of a client.
const SETTINGS: [&str; 4] = ["command_property", "consumer_property", "producer_property", "overrides"];

/// The name by which the program was called.
#[derive(Clone, Copy, PartialEq)]
pub enum Caller {
    /// Its own.
    Ottla,
    /// That of one of Kafka's scripts. Such a call is written for Kafka, so it gets no profile unless it asks.
    Script,
}

/// The profile that a command uses.
#[derive(Debug)]
pub struct Chosen {
    name: Name,
    brokers: String,
}

impl fmt::Display for Chosen {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Using the profile {} ({}).", self.name, self.brokers)
    }
}

/// Returns the option for the help. The parser meets it only if it is abbreviated or repeated.
pub fn profile_option() -> Arg {
    let refuse = |_: &str| Err::<String, _>("write --profile once and in full");
    let help = "The cluster for a command; without it, that of OTTLA_PROFILE or of `ottla profile use`";
    Arg::new("profile").long("profile").value_name("NAME").value_parser(refuse).help(help)
}

/// Removes `--profile NAME` from the words of a command line, wherever it stands, and returns the name.
pub fn take_profile(words: &mut Vec<OsString>) -> Option<String> {
    let is_option = |word: &OsString| word == "--profile" || word.as_encoded_bytes().starts_with(b"--profile=");
    let at = words.iter().take_while(|word| *word != "--").position(is_option)?;
    Some(match words.remove(at).to_string_lossy().split_once('=') {
        Some((_, name)) => name.to_owned(),
        None if at < words.len() => words.remove(at).to_string_lossy().into_owned(),
        None => String::new(),
    })
}

/// Adds the options of the profile that was `asked` for, or else those of the user's default.
///
/// A profile is used whole or not at all, so that its login never goes to other brokers.
pub fn apply_profile(
    program: &Command,
    words: &mut Vec<OsString>,
    asked: Option<&str>,
    caller: Caller,
) -> Result<Option<Chosen>, Failure> {
    let name = match (asked, obstacle(program, words)) {
        (Some(_), Some(why)) => return Err(Failure::new(format!("--profile cannot be used {why}"))),
        (Some(name), None) => Some(name.parse().map_err(Failure::of)?),
        (None, None) if caller == Caller::Ottla => default()?,
        (None, _) => None,
    };
    let Some(name) = name else { return Ok(None) };
    let profiles = Profiles::of_user()?;
    let file = profiles.file(&name);
    let brokers = named_brokers(&profiles.read(&name)?).map(str::to_owned);
    let brokers = brokers.ok_or_else(|| Failure::new(format!("{} has no bootstrap.servers", file.display())))?;
    words.splice(2..2, ["--bootstrap-server".into(), (&brokers).into(), "--command-config".into(), file.into()]);
    Ok(Some(Chosen { name, brokers }))
}

fn default() -> Result<Option<Name>, Failure> {
    match std::env::var_os(VARIABLE) {
        Some(name) if name.is_empty() => Ok(None),
        Some(name) => {
            name.to_string_lossy().parse().map(Some).map_err(|why| Failure::new(format!("{VARIABLE}: {why}")))
        }
        None => Profiles::of_user().map_or(Ok(None), |profiles| profiles.default()),
    }
}

/// Returns why no profile applies to a command line.
fn obstacle(program: &Command, words: &[OsString]) -> Option<&'static str> {
    const NO_CLIENT: &str = "without a command that connects to a cluster";
    let connects = |tool: &&Command| tool.get_arguments().any(|option| option.get_id() == "bootstrap_server");
    let Some(tool) = words.get(1).and_then(|name| program.find_subcommand(name)).filter(connects) else {
        return Some(NO_CLIENT);
    };
    let lenient = tool.clone().ignore_errors(true).infer_long_args(true);
    let matches = lenient.try_get_matches_from(&words[1..]).ok()?;
    if matches.subcommand().is_some() && tool.is_args_conflicts_with_subcommands_set() {
        return Some(NO_CLIENT);
    }
    names_cluster(&matches).then_some("together with an option that names brokers or a file of client settings")
}

fn names_cluster(matches: &ArgMatches) -> bool {
    let mut settings = SETTINGS.iter().filter_map(|id| matches.try_get_raw(id).ok()?).flatten();
    CONNECTION.iter().any(|id| given(matches, id))
        || settings.any(|it| it.as_encoded_bytes().starts_with(b"bootstrap."))
}
