//! Which build of `ottla` the suites try.

use super::suites::SoakSuite;
use crate::package::binary::target_folder;
use std::path::{Path, PathBuf};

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
            ["--binary", path, name, words @ ..] if !words.is_empty() => Ok((SoakProgram::Given { path, name }, words)),
            ["--binary", ..] => {
                Err("--binary needs a path, a name for the results, and the names of suites".to_owned())
            }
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

    /// Returns the shell command of a suite, and the value of `OTTLA_BIN` for it.
    pub(super) fn command(self, root: &Path, suite: &SoakSuite) -> Result<(String, Option<PathBuf>), String> {
        match self {
            SoakProgram::Release => Ok((suite.command.clone(), None)),
            SoakProgram::Unoptimized => {
                Ok((suite.command.replace(" --release", ""), Some(target_folder(root).join("debug/ottla"))))
            }
            SoakProgram::Given { .. } if !suite.command.contains("interop/run") => {
                Err(format!("the suite {} builds what it tests, so run it without --binary", suite.name))
            }
            SoakProgram::Given { path, .. } => {
                let path = Path::new(path).canonicalize().map_err(|error| format!("open {path}: {error}"))?;
                Ok((suite.command.clone(), Some(path)))
            }
        }
    }
}
