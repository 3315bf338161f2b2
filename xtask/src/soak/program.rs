//! Which build of `ottla` the suites try.

use super::suites::SoakSuite;
use crate::package::binary::target_folder;
use std::path::{Path, PathBuf};
use std::process::Command;

#[derive(Clone, Copy)]
pub(super) enum SoakProgram<'a> {
    Release,
    /// The build of the gate.
    Unoptimized,
    /// A program that exists already, such as that of a package, with its name in the results.
    Given {
        path: &'a str,
        name: &'a str,
    },
}

impl<'a> SoakProgram<'a> {
    /// Reads the first option of the command line, and returns the other words.
    pub(super) fn parse<'w>(words: &'w [&'a str]) -> Result<(SoakProgram<'a>, &'w [&'a str]), String> {
        match words {
            ["--unoptimized"] => Err("--unoptimized needs the names of suites".to_owned()),
            ["--unoptimized", words @ ..] => Ok((SoakProgram::Unoptimized, words)),
            ["--binary", words @ ..] => match words.first().and_then(|given| given.split_once('=')) {
                Some((name, path)) if words.len() > 1 && !name.is_empty() && Path::new(path).is_absolute() => {
                    Ok((SoakProgram::Given { path, name }, &words[1..]))
                }
                _ => Err("--binary needs NAME=PATH with an absolute path, and then the names of suites".to_owned()),
            },
            words => Ok((SoakProgram::Release, words)),
        }
    }

    pub(super) fn build_command(self) -> Option<&'static str> {
        match self {
            SoakProgram::Release => Some("cargo build --release --workspace --features ottla-cli/mongodb --bin ottla"),
            SoakProgram::Unoptimized => Some("cargo build --workspace --features ottla-cli/mongodb --bins --tests"),
            SoakProgram::Given { .. } => None,
        }
    }

    /// Returns the text that follows the commit of a result.
    pub(super) fn label(self) -> String {
        match self {
            SoakProgram::Release => String::new(),
            SoakProgram::Unoptimized => ", unoptimized".to_owned(),
            SoakProgram::Given { name, .. } => format!(", with {name}"),
        }
    }

    /// Fails before a mistake in the command line can replace a result.
    pub(super) fn check(self, suites: &[SoakSuite]) -> Result<(), String> {
        let SoakProgram::Given { path, .. } = self else { return Ok(()) };
        if let Some(suite) = suites.iter().find(|suite| !suite.is_lane()) {
            return Err(format!("the suite {} builds what it tests, so run it without --binary", suite.name));
        }
        let done = Command::new(path).arg("--version").output().map_err(|error| format!("start {path}: {error}"))?;
        done.stdout.starts_with(b"ottla ").then_some(()).ok_or_else(|| format!("{path} is not the program ottla"))
    }

    /// Returns the shell command of a suite, and the value of `OTTLA_BIN` for it.
    pub(super) fn command(self, root: &Path, suite: &SoakSuite) -> (String, Option<PathBuf>) {
        match self {
            SoakProgram::Release => (suite.command.clone(), None),
            SoakProgram::Unoptimized => {
                (suite.command.replace(" --release ", " "), Some(target_folder(root).join("debug/ottla")))
            }
            SoakProgram::Given { path, .. } => (suite.command.clone(), Some(path.into())),
        }
    }
}
