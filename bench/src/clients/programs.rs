//! The programs that put the same load on a broker, each by another client.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::Needed;
use crate::failure::{Doing, Failure, Result};
use crate::server::layout;

/// A client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, clap::ValueEnum)]
pub(crate) enum Program {
    /// The Rust client of this repository.
    Ottla,
    /// librdkafka: `cc` has to find its header and library (Debian's librdkafka-dev).
    Librdkafka,
    /// franz-go, built by Go.
    FranzGo,
    /// Apache Kafka's Java client.
    Java,
}

impl Program {
    pub(super) fn name(self) -> &'static str {
        match self {
            Program::Ottla => "ottla",
            Program::Librdkafka => "librdkafka",
            Program::FranzGo => "franz-go",
            Program::Java => "java",
        }
    }

    /// Builds the program in `folder`; returns its command line.
    pub(super) fn built(self, folder: &Path) -> Result<Vec<String>> {
        let sources = layout::repository().join("bench/clients");
        let text = |path: PathBuf| path.display().to_string();
        let program = folder.join(self.name());
        match self {
            Program::Ottla => {
                let own = std::env::current_exe().doing("find this program")?;
                Ok(vec![text(own), "client".to_owned()])
            }
            Program::Librdkafka => {
                let source = sources.join("librdkafka").join("client.c");
                output(Command::new("cc").arg("-O2").arg(source).arg("-o").arg(&program).arg("-lrdkafka"))?;
                Ok(vec![text(program)])
            }
            Program::FranzGo => {
                let build = ["build", "-mod=readonly", "-o"];
                output(Command::new("go").args(build).arg(&program).arg(".").current_dir(sources.join("go")))?;
                Ok(vec![text(program)])
            }
            Program::Java => {
                let java = layout::java("broker")?;
                let mut words: Vec<String> = java.get_args().map(|word| word.to_string_lossy().into_owned()).collect();
                words.extend([text(sources.join("java").join("Client.java"))]);
                Ok([vec!["java".to_owned()], words].concat())
            }
        }
    }
}

/// Runs a program to its end; returns what it has measured of itself.
pub(super) fn run(command: &[String], work: &str, load: &[&str]) -> Result<Needed> {
    let (program, words) = command.split_first().ok_or_else(|| Failure::Said("no command".to_owned()))?;
    let said = output(Command::new(program).args(words).arg(work).args(load))?;
    let numbers: Vec<f64> = said.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    match numbers[..] {
        [seconds, cpu_seconds] => Ok(Needed { seconds, cpu_seconds }),
        _ => Err(Failure::Said(format!("{program} has measured {said:?}"))),
    }
}

/// Runs a command to its end; returns its output, or fails with what it has said of its failure.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let done = command.output().doing(&format!("run {program}"))?;
    if done.status.success() {
        return Ok(String::from_utf8_lossy(&done.stdout).into_owned());
    }
    Err(Failure::Said(format!("{program} ends with {}: {}", done.status, String::from_utf8_lossy(&done.stderr))))
}
